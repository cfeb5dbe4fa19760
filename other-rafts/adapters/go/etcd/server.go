package main

import (
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"math"
	"reflect"
	"strconv"
	"strings"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	rd "raftdriver"
)

// electionTicks is more than a run has heartbeats, so that only an input ends an election timeout.
const electionTicks = 1 << 20

// quiet is a logger that does not spend time on formatting the usual lines. It still panics where the library asks.
type quiet struct{ raft.Logger }

func (quiet) Debugf(string, ...any) {}
func (quiet) Infof(string, ...any)  {}

var logger = quiet{&raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)}}

// server is a node of the library with its storage and its state machine.
type server struct {
	host     *rd.Host
	disk     disk
	storage  *raft.MemoryStorage
	node     *raft.RawNode
	members  *pb.ConfState // as of the applied entries
	commands []string
}

// start fills a MemoryStorage from the disk, as the README does for a restart.
func start(host *rd.Host) rd.Server {
	s := &server{host: host, disk: openDisk(host), storage: raft.NewMemoryStorage()}
	snapshot := s.disk.snapshot
	if snapshot == nil {
		snapshot = &pb.Snapshot{Metadata: &pb.SnapshotMetadata{ConfState: &pb.ConfState{Voters: host.Servers}}}
	}
	s.restore(snapshot)
	rd.Check(s.storage.SetHardState(s.disk.state))
	rd.Check(s.storage.Append(s.disk.log))
	config := raft.Config{
		ID: host.ID, Storage: s.storage, Logger: logger, ElectionTick: electionTicks, HeartbeatTick: 1,
		MaxSizePerMsg: math.MaxUint64, MaxCommittedSizePerReady: math.MaxUint64, MaxInflightMsgs: int(*window),
		PreVote: *preVote, CheckQuorum: *checkQuorum, StepDownOnRemoval: *stepDown,
	}
	if *oneEntry {
		config.MaxSizePerMsg = 0
	}
	s.node = rd.Must(raft.NewRawNode(&config))
	s.work()
	return s
}

// Step ignores the errors of the node: they say that it has refused the input.
func (s *server) Step(in rd.Input) {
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
		for _, id := range s.host.Servers { // a snapshot that has no answer by now is lost
			s.node.ReportSnapshot(id, raft.SnapshotFailure)
		}
		s.tickLeader()
	case rd.CheckQuorum, rd.EndTransfer: // one timer serves both
		s.electionElapsed().SetInt(electionTicks)
		s.tickLeader()
	case rd.Propose:
		_ = s.node.Propose([]byte(in.Command))
	case rd.Read:
		s.node.ReadIndex(fmt.Append(nil, in.ID))
	case rd.Transfer:
		s.node.TransferLeader(in.To)
	case rd.ChangeMembers:
		if change := changeTo(in.Voters, in.Learners, s.members, s.host.Servers); change != nil {
			_ = s.node.ProposeConfChange(change)
		}
	case rd.Snapshot:
		s.takeSnapshot()
	}
	s.work()
}

func (s *server) electionElapsed() reflect.Value { return rd.Field(s.node, "raft", "electionElapsed") }

// tickLeader leaves other servers alone: their timeouts are random.
func (s *server) tickLeader() {
	if s.node.BasicStatus().RaftState == raft.StateLeader {
		s.node.Tick()
	}
}

func (s *server) takeSnapshot() {
	if applied := s.node.BasicStatus().Applied; *snapshots && applied > end(s.disk.snapshot).Index {
		s.disk.compact(rd.Must(s.storage.CreateSnapshot(applied, s.members, []byte(strings.Join(s.commands, " ")))))
		rd.Check(s.storage.Compact(applied))
	}
}

func (s *server) restore(snapshot *pb.Snapshot) {
	rd.Check(s.storage.ApplySnapshot(snapshot))
	s.members, s.commands = snapshot.GetMetadata().GetConfState(), strings.Fields(string(snapshot.GetData()))
}

// work handles each Ready, until the node is at rest.
func (s *server) work() {
	for s.node.HasReady() {
		ready := s.node.Ready()
		if *sendFirst || *parallelLeader && s.node.BasicStatus().RaftState == raft.StateLeader {
			s.send(ready.Messages)
			s.disk.store(ready)
		} else {
			s.disk.store(ready)
			s.send(ready.Messages)
		}
		if !raft.IsEmptySnap(ready.Snapshot) {
			s.restore(ready.Snapshot)
		}
		rd.Check(s.storage.Append(ready.Entries))
		s.apply(ready.CommittedEntries)
		for _, read := range ready.ReadStates { // all that is committed is applied by now
			s.host.AnswerRead(rd.Must(strconv.ParseUint(string(read.RequestCtx), 10, 64)), read.Index)
		}
		s.node.Advance(ready)
	}
}

func (s *server) apply(entries []*pb.Entry) {
	for _, e := range entries {
		if e.GetType() == pb.EntryConfChangeV2 {
			s.members = s.node.ApplyConfChange(changeIn(e))
		} else if len(e.GetData()) > 0 {
			s.commands = append(s.commands, string(e.GetData()))
		}
	}
}

func (s *server) send(messages []*pb.Message) {
	if s.host.Replaying() {
		return
	}
	term := s.node.BasicStatus().GetTerm() // that of a pre-vote is in the future
	for _, m := range messages {
		wire := base64.StdEncoding.EncodeToString(rd.Must(proto.MarshalOptions{Deterministic: true}.Marshal(m)))
		s.host.Send(rd.Sent{To: m.GetTo(), Message: wire, Term: min(m.GetTerm(), term), Text: text(m)})
	}
}
