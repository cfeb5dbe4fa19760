package main

import (
	"fmt"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	rd "raftdriver"
)

// The kinds of jobs: the work of the two threads of AsyncStorageWrites.
const (
	writeJob = "write"
	applyJob = "apply"
)

// route hands each message to a thread or to the network, as doc.go does with AsyncStorageWrites.
func (s *server) route(messages []*pb.Message) {
	for _, m := range messages {
		switch m.GetTo() {
		case raft.LocalAppendThread:
			s.queue(writeJob, m, func() { s.write(m) })
		case raft.LocalApplyThread:
			s.queue(applyJob, m, func() { s.apply(m.GetEntries()) })
		case s.host.ID:
			_ = s.node.Step(m)
		default:
			s.send(m)
		}
	}
}

// queue begins a job, after which the responses of its message are delivered.
func (s *server) queue(kind string, m *pb.Message, work func()) {
	s.queues[kind] = append(s.queues[kind], m)
	s.host.Job(kind+" "+contents(m), func() {
		if s.disk.hasFailed {
			return
		}
		s.queues[kind] = s.queues[kind][1:]
		if work(); !s.disk.hasFailed {
			s.route(m.GetResponses())
			s.work()
		}
	})
}

// write does a MsgStorageAppend. One without responses need not be durable.
func (s *server) write(m *pb.Message) {
	ready := raft.Ready{
		HardState: &pb.HardState{Term: m.Term, Vote: m.Vote, Commit: m.Commit},
		Entries:   m.GetEntries(), Snapshot: m.GetSnapshot(), MustSync: len(m.GetResponses()) > 0,
	}
	if s.disk.store(ready); !s.disk.hasFailed {
		s.stored(ready)
	}
}

// contents names what a job stores or applies.
func contents(m *pb.Message) string {
	switch entries := m.GetEntries(); {
	case m.GetSnapshot() != nil:
		return fmt.Sprint("snapshot ", end(m.GetSnapshot()))
	case len(entries) > 1:
		return fmt.Sprint(entries[0].GetIndex(), "..", entries[len(entries)-1].GetIndex())
	case len(entries) == 1:
		return fmt.Sprint(entries[0].GetIndex())
	case m.GetTerm() > 0:
		return fmt.Sprintf("state t%d c%d", m.GetTerm(), m.GetCommit())
	}
	return "nothing"
}

// incomingSnapshot returns a leader's snapshot that the node has taken and the state machine has not, or nil.
func (s *server) incomingSnapshot() *pb.Snapshot {
	return rd.Field(s.node, "raft", "raftLog", "unstable", "snapshot").Interface().(*pb.Snapshot)
}
