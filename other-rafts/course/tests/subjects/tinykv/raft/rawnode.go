package raft

import (
	"errors"
	"slices"

	pb "github.com/pingcap-incubator/tinykv/proto/pkg/eraftpb"
)

var ErrCompacted, ErrSnapshotTemporarilyUnavailable = errors.New("compacted"), errors.New("unavailable")

type Storage interface {
	InitialState() (pb.HardState, pb.ConfState, error)
	Entries(low, high uint64) ([]pb.Entry, error)
	Term(index uint64) (uint64, error)
	FirstIndex() (uint64, error)
	LastIndex() (uint64, error)
	Snapshot() (pb.Snapshot, error)
}

type Config struct {
	ID, Applied                 uint64
	ElectionTick, HeartbeatTick int
	Storage                     Storage
}

type Ready struct {
	pb.HardState
	Entries, CommittedEntries []pb.Entry
	Snapshot                  pb.Snapshot
	Messages                  []pb.Message
}

// RaftLog begins with a placeholder for the last entry that is compacted.
type RaftLog struct {
	storage                     Storage
	entries                     []pb.Entry
	committed, applied, stabled uint64
	pendingSnapshot             pb.Snapshot
}

func (l *RaftLog) first() uint64 { return l.entries[0].Index }

func (l *RaftLog) LastIndex() uint64 { return l.first() + uint64(len(l.entries)) - 1 }

func (l *RaftLog) term(index uint64) uint64 { return l.entries[index-l.first()].Term }

func (l *RaftLog) has(index, term uint64) bool {
	return index <= l.LastIndex() && l.term(index) == term
}

func (l *RaftLog) between(after, last uint64) []pb.Entry {
	return slices.Clone(l.entries[after+1-l.first() : last+1-l.first()])
}

type RawNode struct {
	Raft  *Raft
	saved pb.HardState
}

func NewRawNode(c *Config) (*RawNode, error) {
	hard, members, _ := c.Storage.InitialState()
	first, _ := c.Storage.FirstIndex()
	last, _ := c.Storage.LastIndex()
	term, _ := c.Storage.Term(first - 1)
	entries, _ := c.Storage.Entries(first, last+1)
	entries = append([]pb.Entry{{Index: first - 1, Term: term}}, entries...)
	log := &RaftLog{storage: c.Storage, entries: entries, committed: hard.Commit, applied: c.Applied, stabled: last}
	r := &Raft{id: c.ID, Term: hard.Term, Vote: hard.Vote, RaftLog: log, electionTimeout: c.ElectionTick}
	r.setMembers(members.Nodes)
	return &RawNode{r, hard}, nil
}

func (n *RawNode) Tick() { n.Raft.tick() }

func (n *RawNode) Step(m pb.Message) error { return n.Raft.Step(m) }

func (n *RawNode) Campaign() error { return n.Step(pb.Message{MsgType: pb.MessageType_MsgHup}) }

func (n *RawNode) Propose(data []byte) error { return n.Raft.propose(pb.Entry{Data: data}) }

func (n *RawNode) ProposeConfChange(change pb.ConfChange) error {
	if n.Raft.hasPendingChange() {
		return errors.New("a change is pending")
	}
	return n.Raft.propose(pb.Entry{EntryType: pb.EntryType_EntryConfChange, Data: change.Marshal()})
}

func (n *RawNode) ApplyConfChange(change pb.ConfChange) { n.Raft.changeMembers(change) }

func (n *RawNode) TransferLeader(to uint64) { n.Raft.transfer(to) }

func (n *RawNode) hardState() pb.HardState {
	return pb.HardState{Term: n.Raft.Term, Vote: n.Raft.Vote, Commit: n.Raft.RaftLog.committed}
}

func (n *RawNode) HasReady() bool {
	l := n.Raft.RaftLog
	return len(n.Raft.msgs) > 0 || n.hardState() != n.saved || l.stabled < l.LastIndex() || l.applied < l.committed
}

func (n *RawNode) Ready() Ready {
	l, messages := n.Raft.RaftLog, n.Raft.msgs
	n.Raft.msgs = nil
	return Ready{n.hardState(), l.between(l.stabled, l.LastIndex()), l.between(l.applied, l.committed),
		l.pendingSnapshot, messages}
}

func (n *RawNode) Advance(ready Ready) {
	l := n.Raft.RaftLog
	n.saved, l.pendingSnapshot = ready.HardState, pb.Snapshot{}
	l.stabled += uint64(len(ready.Entries))
	l.applied += uint64(len(ready.CommittedEntries))
	first, _ := l.storage.FirstIndex()
	l.entries = l.entries[first-1-l.first():]
}
