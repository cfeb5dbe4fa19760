// A driver for etcd's raft 3.5. It is a host as the library's manual describes it: store, send, apply, advance.
package main

import (
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"math"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"

	"go.etcd.io/etcd/raft/v3"
	pb "go.etcd.io/etcd/raft/v3/raftpb"
	"go.etcd.io/etcd/raft/v3/tracker"

	rd "raftdriver"
)

const electionTicks = 1 << 20 // more than a run has heartbeats

var (
	preVote     = flag.Bool("pre-vote", false, "set Config.PreVote")
	checkQuorum = flag.Bool("check-quorum", false, "set Config.CheckQuorum")
	snapshots   = flag.Bool("snapshots", false, "take snapshots when the checker asks for them")
	forgetVote  = flag.Bool("forget-vote", false, "a host's mistake: do not store the vote")
	sendFirst   = flag.Bool("send-first", false, "a host's mistake: send before storing")

	logger = &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)}
	roles  = []rd.Role{raft.StateFollower: rd.Follower, raft.StatePreCandidate: rd.PreCandidate,
		raft.StateCandidate: rd.Candidate, raft.StateLeader: rd.Leader}
)

func main() {
	flag.Parse()
	name := strings.Join(append([]string{"etcd's raft", version()}, os.Args[1:]...), " ")
	limits := []string{"members change by one server at a time"}
	if !*snapshots {
		limits = append(limits, "no snapshots")
	}
	rd.Serve(rd.Driver{Name: name, Limits: limits, Start: start, WholeSteps: !*sendFirst})
}

// version returns the version of the library that is linked in.
func version() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, module := range info.Deps {
			if module.Path == "go.etcd.io/etcd/raft/v3" && module.Replace == nil {
				return strings.TrimPrefix(module.Version, "v")
			}
		}
	}
	return "(version unknown)"
}

// stored is what the host writes for a Ready, atomically.
type stored struct {
	hard     pb.HardState
	snapshot pb.Snapshot
	log      []pb.Entry
}

type server struct {
	*raft.MemoryStorage
	stored
	host     *rd.Host
	node     *raft.RawNode
	members  pb.ConfState
	commands []string
}

func start(host *rd.Host) rd.Server {
	s := &server{MemoryStorage: raft.NewMemoryStorage(), stored: rd.Load[stored](host, "raft"), host: host}
	s.members.Voters = host.Servers
	s.restore(s.snapshot)
	rd.Check(s.Append(s.log))
	s.node = rd.Must(raft.NewRawNode(&raft.Config{
		ID: host.ID, Storage: s, Logger: logger, ElectionTick: electionTicks, HeartbeatTick: 1,
		MaxSizePerMsg: math.MaxUint64, MaxInflightMsgs: 256, PreVote: *preVote, CheckQuorum: *checkQuorum,
	}))
	s.work()
	return s
}

// InitialState lets a cluster begin with its members and an empty log.
func (s *server) InitialState() (pb.HardState, pb.ConfState, error) { return s.hard, s.members, nil }

// Step ignores the errors of the node: they say that it has refused the input.
func (s *server) Step(in rd.Input) {
	switch in.Kind {
	case rd.Receive:
		var m pb.Message
		rd.Check(m.Unmarshal(rd.Must(base64.StdEncoding.DecodeString(in.Message))))
		_ = s.node.Step(m)
	case rd.ElectionTimeout:
		_ = s.node.Campaign()
	case rd.Heartbeat:
		for _, id := range s.host.Servers { // a snapshot that has no answer by now is lost
			s.node.ReportSnapshot(id, raft.SnapshotFailure)
		}
		s.node.Tick()
	case rd.LeaderSilent, rd.CheckQuorum, rd.EndTransfer: // one timer serves all three
		rd.Field(s.node, "raft", "electionElapsed").SetInt(electionTicks)
		if in.Kind != rd.LeaderSilent {
			s.node.Tick()
		}
	case rd.Propose:
		_ = s.node.Propose([]byte(in.Command))
	case rd.Read:
		s.node.ReadIndex(fmt.Append(nil, in.ID))
	case rd.Transfer:
		s.node.TransferLeader(in.To)
	case rd.ChangeMembers:
		s.changeMembers(rd.Entry{Voters: in.Voters, Learners: in.Learners, WhenApplied: true})
	case rd.Snapshot:
		if *snapshots && s.hard.Commit > s.snapshot.Metadata.Index {
			s.snapshot = rd.Must(s.CreateSnapshot(s.hard.Commit, &s.members, rd.Must(json.Marshal(s.commands))))
			rd.Check(s.Compact(s.hard.Commit))
			s.store(raft.Ready{})
		}
	}
	s.work()
}

// changeMembers proposes a change of one server. Its context is the entry for the view.
func (s *server) changeMembers(to rd.Entry) {
	change := pb.ConfChangeV2{Context: rd.Must(json.Marshal(to))}
	for _, id := range s.host.Servers {
		if kind := place(id, to.Voters, to.Learners); kind != place(id, s.members.Voters, s.members.Learners) {
			change.Changes = append(change.Changes, pb.ConfChangeSingle{Type: kind, NodeID: id})
		}
	}
	if len(change.Changes) == 1 {
		_ = s.node.ProposeConfChange(change)
	}
}

func place(id uint64, voters, learners []uint64) pb.ConfChangeType {
	if slices.Contains(voters, id) {
		return pb.ConfChangeAddNode
	} else if slices.Contains(learners, id) {
		return pb.ConfChangeAddLearnerNode
	}
	return pb.ConfChangeRemoveNode
}

func (s *server) work() {
	for s.node.HasReady() {
		ready := s.node.Ready()
		if *sendFirst {
			s.send(ready.Messages)
			s.store(ready)
		} else {
			s.store(ready)
			s.send(ready.Messages)
		}
		for _, e := range ready.CommittedEntries {
			if e.Type == pb.EntryConfChangeV2 {
				s.members = *s.node.ApplyConfChange(changeIn(e))
			} else if len(e.Data) > 0 {
				s.commands = append(s.commands, string(e.Data))
			}
		}
		for _, read := range ready.ReadStates {
			s.host.AnswerRead(rd.Must(strconv.ParseUint(string(read.RequestCtx), 10, 64)), read.Index)
		}
		s.node.Advance(ready)
	}
}

func (s *server) store(ready raft.Ready) {
	s.restore(ready.Snapshot)
	rd.Check(s.Append(ready.Entries))
	s.log = nil
	if first, last := rd.Must(s.FirstIndex()), rd.Must(s.LastIndex()); first <= last {
		s.log = slices.Clone(rd.Must(s.Entries(first, last+1, math.MaxUint64)))
	}
	if !raft.IsEmptyHardState(ready.HardState) {
		s.hard = ready.HardState
	}
	if *forgetVote {
		s.hard.Vote = raft.None
	}
	s.host.Store("raft", s.stored)
}

func (s *server) restore(snapshot pb.Snapshot) {
	if !raft.IsEmptySnap(snapshot) {
		s.snapshot, s.members = snapshot, snapshot.Metadata.ConfState
		rd.Check(s.ApplySnapshot(snapshot))
		rd.Check(json.Unmarshal(snapshot.Data, &s.commands))
	}
}

func (s *server) send(messages []pb.Message) {
	for _, m := range messages {
		if !s.host.Replaying() {
			wire := base64.StdEncoding.EncodeToString(rd.Must(m.Marshal()))
			s.host.Send(rd.Sent{To: m.To, Message: wire, Term: min(m.Term, s.node.BasicStatus().Term), Text: text(m)})
		}
	}
}

func (s *server) View() rd.View {
	status, inner := s.node.BasicStatus(), rd.Field(s.node, "raft")
	view := rd.View{
		Term: status.Term, VotedFor: status.Vote, Role: roles[status.RaftState], Leader: status.Lead,
		Snapshot: end(s.snapshot), Log: entries(s.log), Commit: status.Commit, Applied: status.Applied,
		Commands: s.commands, Followers: map[uint64]rd.Progress{}, More: map[string]string{},
	}
	view.Disk = fmt.Sprint(s.hard.Term, s.hard.Vote, s.hard.Commit, view.Snapshot, view.Log)
	more := func(name string, matters bool, value any) {
		if matters {
			view.More[name] = rd.Text(value)
		}
	}
	votes, early := rd.Field(inner, "prs", "Votes"), rd.Field(inner, "pendingReadIndexMessages")
	reads, change := rd.Field(inner, "readOnly"), rd.Field(inner, "pendingConfIndex").Uint()
	more("votes", votes.Len() > 0, votes)
	more("early reads", early.Len() > 0, early)
	more("reads", rd.Field(reads, "readIndexQueue").Len() > 0, reads)
	more("no change before", change > status.Applied, change)
	more("hands over to", status.LeadTransferee != 0, status.LeadTransferee)
	more("in contact", *checkQuorum && status.Lead != 0, rd.Field(inner, "electionElapsed").Int() < electionTicks)
	// The window of messages in flight is left out: no run has the entries to fill it.
	s.node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if view.Role == rd.Leader && id != status.ID {
			view.Followers[id] = rd.Progress{Match: p.Match, Next: p.Next}
			name := fmt.Sprint("n", id)
			view.More[name] = rd.Text(p, rd.Named("Match", "Next", "Inflights", "RecentActive", "IsLearner"))
			more(name+" active", *checkQuorum || *snapshots, p.RecentActive)
		}
	})
	if !raft.IsEmptySnap(s.snapshot) {
		view.Disk += rd.Text(s.snapshot)
	}
	return view
}

func end(s pb.Snapshot) rd.Position {
	return rd.Position{Index: s.Metadata.Index, Term: s.Metadata.Term}
}

func changeIn(e pb.Entry) (change pb.ConfChangeV2) {
	rd.Check(change.Unmarshal(e.Data))
	return change
}

func entries(log []pb.Entry) []rd.Entry {
	shown := make([]rd.Entry, len(log))
	for i, e := range log {
		if e.Type == pb.EntryConfChangeV2 {
			rd.Check(json.Unmarshal(changeIn(e).Context, &shown[i]))
		} else {
			shown[i].Command = string(e.Data)
		}
		shown[i].Term = e.Term
	}
	return shown
}

var words = map[pb.MessageType]string{
	pb.MsgVote: "vote?", pb.MsgVoteResp: "vote", pb.MsgPreVote: "pre-vote?", pb.MsgPreVoteResp: "pre-vote",
	pb.MsgApp: "append", pb.MsgHeartbeat: "heartbeat", pb.MsgHeartbeatResp: "ack heartbeat",
	pb.MsgSnap: "snapshot", pb.MsgTimeoutNow: "timeout now",
}

func text(m pb.Message) string {
	text, at := fmt.Sprint(words[m.Type], " t", m.Term), rd.Position{Index: m.Index, Term: m.LogTerm}
	switch {
	case m.Type == pb.MsgAppResp && m.Reject:
		text = fmt.Sprintf("no %d, try after %v t%d", m.Index, rd.Position{Index: m.RejectHint, Term: m.LogTerm}, m.Term)
	case m.Type == pb.MsgAppResp:
		text = fmt.Sprintf("ack %d t%d", m.Index, m.Term)
	case m.Type == pb.MsgApp:
		text += fmt.Sprintf(" %v+%v c%d", at, entries(m.Entries), m.Commit)
	case m.Type == pb.MsgVote || m.Type == pb.MsgPreVote:
		text += fmt.Sprint(" log ", at)
	case m.Type == pb.MsgHeartbeat:
		text += fmt.Sprint(" c", m.Commit)
	case m.Type == pb.MsgSnap:
		text += fmt.Sprint(" ", end(m.Snapshot))
	case m.Reject:
		text = "no " + text
	}
	return strings.TrimSpace(text + " " + string(m.Context)) // the number of a read, or the mark of a transfer
}
