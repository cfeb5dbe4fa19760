package main

import (
	"encoding/base64"
	"fmt"
	"io"
	"log"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	rd "raftdriver"
)

// quiet is a logger that does not spend time on formatting the usual lines. It still panics where the library asks.
type quiet struct{ raft.Logger }

func (quiet) Debugf(string, ...any) {}
func (quiet) Infof(string, ...any)  {}

var logger = quiet{&raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)}}

// server is a node of the library with its storage, its state machine and its clients.
type server struct {
	machine
	host      *rd.Host
	disk      disk
	storage   *raft.MemoryStorage
	node      *raft.RawNode
	queues    map[string][]*pb.Message // the open jobs of each kind
	proposals map[string]bool          // the commands whose clients wait
	reads     map[uint64]bool          // the reads whose clients wait
	confirmed []raft.ReadState         // reads that wait for the state machine
	sinceTick uint64                   // in ms
}

// start fills a MemoryStorage from the disk, as the README does for a restart.
func start(host *rd.Host) rd.Server {
	s := &server{host: host, disk: openDisk(host), storage: raft.NewMemoryStorage(),
		queues: map[string][]*pb.Message{}, proposals: map[string]bool{}, reads: map[uint64]bool{}}
	snapshot := s.disk.snapshot
	if snapshot == nil { // No entry names the founders, so a joiner has to be told too.
		snapshot = &pb.Snapshot{Metadata: &pb.SnapshotMetadata{ConfState: &pb.ConfState{Voters: host.Servers}}}
	}
	s.stored(raft.Ready{Snapshot: snapshot, Entries: s.disk.log})
	rd.Check(s.storage.SetHardState(s.disk.state))
	s.node = rd.Must(raft.NewRawNode(config(host.ID, s.storage)))
	s.work()
	return s
}

// Step ignores the errors of the node: they say that it has refused the input.
func (s *server) Step(in rd.Input) {
	if s.disk.hasFailed {
		return
	}
	switch in.Kind {
	case rd.Receive:
		m := new(pb.Message)
		rd.Check(proto.Unmarshal(rd.Must(base64.StdEncoding.DecodeString(in.Message)), m))
		_ = s.node.Step(m)
	case rd.ElectionTimeout:
		s.electionElapsed().SetInt(electionTicks) // also for a server that may not campaign
		_ = s.node.Campaign()
	case rd.LeaderSilent:
		s.electionElapsed().SetInt(electionTicks)
	case rd.Heartbeat:
		s.beat()
	case rd.CheckQuorum, rd.EndTransfer: // one timer serves both
		s.electionElapsed().SetInt(electionTicks)
		if s.leads() {
			s.node.Tick()
		}
	case rd.Propose:
		s.propose(in.Command)
	case rd.Read:
		s.reads[in.ID] = true
		s.node.ReadIndex(fmt.Append(nil, in.ID))
	case rd.Transfer:
		s.node.TransferLeader(in.To)
	case rd.ChangeMembers:
		// A change lists differences, and a follower may not know the present members.
		if change := s.changeTo(in.Voters, in.Learners); change != nil && s.leads() {
			_ = s.node.ProposeConfChange(change)
		}
	case rd.Snapshot:
		s.takeSnapshot()
	}
	s.work()
}

func (s *server) leads() bool { return s.node.BasicStatus().RaftState == raft.StateLeader }

// work handles each Ready, until the node is at rest or a write has failed.
func (s *server) work() {
	for s.node.HasReady() && !s.disk.hasFailed {
		ready := s.node.Ready()
		s.confirmed = append(s.confirmed, ready.ReadStates...)
		if *async {
			s.route(ready.Messages)
		} else {
			s.handle(ready)
		}
	}
	if !s.disk.hasFailed {
		s.answerReads()
		s.renewSnapshot()
	}
}

// handle takes the steps of the README: store, send, apply, advance.
func (s *server) handle(ready raft.Ready) {
	sendsFirst := *sendFirst || *parallelLeader && s.leads()
	if sendsFirst {
		s.send(ready.Messages...)
	}
	if s.disk.store(ready); s.disk.hasFailed {
		return
	}
	if !sendsFirst {
		s.send(ready.Messages...)
	}
	s.stored(ready)
	s.apply(ready.CommittedEntries)
	s.node.Advance(ready)
}

// stored passes what the disk has got on to the node's storage, and a snapshot to the state machine too.
func (s *server) stored(ready raft.Ready) {
	if ready.Snapshot != nil {
		rd.Check(s.storage.ApplySnapshot(ready.Snapshot))
		s.machine = machineIn(ready.Snapshot)
	}
	rd.Check(s.storage.Append(ready.Entries))
}

func (s *server) send(messages ...*pb.Message) {
	if s.host.Replaying() {
		return
	}
	term := s.node.BasicStatus().GetTerm() // that of a pre-vote is in the future
	for _, m := range messages {
		wire := base64.StdEncoding.EncodeToString(rd.Must(proto.MarshalOptions{Deterministic: true}.Marshal(m)))
		s.host.Send(rd.Sent{To: m.GetTo(), Message: wire, Term: min(m.GetTerm(), term), Text: text(m)})
	}
}
