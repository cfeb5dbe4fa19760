// Package raft is the subject of the tests for TinyKV, which put single mistakes into it.
//
// It is no solution, and is right only for what raftcheck gives it. It lacks most of the skeleton, so the course's
// tests do not compile with it. It knows no heartbeat, and panics at an entry of more than 20 bytes, which every
// request of raftstore has. Keep it that way.
package raft

import (
	"errors"
	"fmt"
	"math/rand"

	pb "github.com/pingcap-incubator/tinykv/proto/pkg/eraftpb"
)

const (
	StateFollower = iota
	StateCandidate
	StateLeader
)

type Progress struct{ Match, Next uint64 }

type Raft struct {
	id, Term, Vote, Lead, leadTransferee uint64
	State                                int
	RaftLog                              *RaftLog
	Prs                                  map[uint64]*Progress
	votes                                map[uint64]bool
	msgs                                 []pb.Message
	electionTimeout, electionElapsed     int
}

func (r *Raft) setMembers(ids []uint64) {
	r.Prs = map[uint64]*Progress{}
	for _, id := range ids {
		r.Prs[id] = &Progress{}
	}
}

func (r *Raft) send(m pb.Message) {
	m.From, m.Term = r.id, r.Term
	r.msgs = append(r.msgs, m)
}

func (r *Raft) tick() {
	r.electionElapsed++
	isLate := r.electionElapsed > r.electionTimeout+rand.Intn(r.electionTimeout)
	if r.State == StateLeader {
		if isLate {
			r.leadTransferee = 0
		}
		r.broadcast()
	} else if isLate {
		r.campaign()
	}
}

func (r *Raft) becomeFollower(term uint64) {
	if term > r.Term {
		r.Vote = 0
	}
	r.State, r.Term, r.votes, r.leadTransferee, r.electionElapsed = StateFollower, term, nil, 0, 0
	for _, progress := range r.Prs {
		*progress = Progress{}
	}
}

func (r *Raft) campaign() {
	if r.Prs[r.id] == nil {
		return
	}
	fmt.Println(r.id, "campaigns")
	r.becomeFollower(r.Term + 1)
	r.State, r.Vote, r.votes = StateCandidate, r.id, map[uint64]bool{}
	last := r.RaftLog.LastIndex()
	for id := range r.Prs {
		if id != r.id {
			r.send(pb.Message{MsgType: pb.MessageType_MsgRequestVote, To: id, Index: last,
				LogTerm: r.RaftLog.term(last)})
		}
	}
	r.countVote(r.id)
}

func (r *Raft) countVote(from uint64) {
	r.votes[from] = true
	if 2*len(r.votes) > len(r.Prs) {
		r.becomeLeader()
	}
}

func (r *Raft) becomeLeader() {
	r.State, r.votes = StateLeader, nil
	for _, progress := range r.Prs {
		progress.Next = r.RaftLog.LastIndex() + 1
	}
	_ = r.propose(pb.Entry{})
}

func (r *Raft) Step(m pb.Message) error {
	if m.Term > r.Term {
		r.becomeFollower(m.Term)
	}
	isMember := r.Prs[m.From] != nil
	switch kind := m.MsgType; {
	case kind == pb.MessageType_MsgHup:
		r.campaign()
	case kind == pb.MessageType_MsgBeat:
		r.broadcast()
	case m.Term < r.Term && kind == pb.MessageType_MsgAppend:
		// Only this reply deposes a leader whose raftstore drops the messages of its successor, a removed server.
		r.reject(m)
	case m.Term < r.Term:
	case kind == pb.MessageType_MsgTimeoutNow:
		r.campaign()
	case kind == pb.MessageType_MsgRequestVote:
		r.handleRequestVote(m)
	case kind == pb.MessageType_MsgRequestVoteResponse && r.State == StateCandidate && isMember:
		r.countVote(m.From)
	case kind == pb.MessageType_MsgAppend:
		r.handleAppendEntries(m)
	case kind == pb.MessageType_MsgSnapshot:
		r.handleSnapshot(m)
	case kind == pb.MessageType_MsgAppendResponse && r.State == StateLeader && isMember:
		r.handleAppendResponse(m)
	}
	return nil
}

func (r *Raft) handleRequestVote(m pb.Message) {
	last := r.RaftLog.LastIndex()
	isUpToDate := m.LogTerm > r.RaftLog.term(last) || m.LogTerm == r.RaftLog.term(last) && m.Index >= last
	if isUpToDate && (r.Vote == 0 || r.Vote == m.From) {
		r.Vote = m.From
		r.send(pb.Message{MsgType: pb.MessageType_MsgRequestVoteResponse, To: m.From})
	}
}

func (r *Raft) propose(entry pb.Entry) error {
	if len(entry.Data) > 20 {
		panic("this is no solution")
	}
	if r.leadTransferee != 0 {
		return errors.New("the leader hands over")
	}
	entry.Term, entry.Index = r.Term, r.RaftLog.LastIndex()+1
	r.RaftLog.entries = append(r.RaftLog.entries, entry)
	r.maybeCommit()
	r.broadcast()
	return nil
}

func (r *Raft) broadcast() {
	for id := range r.Prs {
		if id != r.id {
			r.sendAppend(id)
		}
	}
}

func (r *Raft) sendAppend(to uint64) {
	l, before := r.RaftLog, r.Prs[to].Next-1
	if before < l.first() {
		if snapshot, err := l.storage.Snapshot(); err == nil {
			r.send(pb.Message{MsgType: pb.MessageType_MsgSnapshot, To: to, Snapshot: &snapshot})
		}
		return
	}
	m := pb.Message{MsgType: pb.MessageType_MsgAppend, To: to, Index: before, LogTerm: l.term(before),
		Commit: l.committed}
	entries := l.between(before, l.LastIndex())
	for i := range entries {
		m.Entries = append(m.Entries, &entries[i])
	}
	r.send(m)
}

func (r *Raft) handleAppendEntries(m pb.Message) {
	r.becomeFollower(m.Term)
	l := r.RaftLog
	if m.Index < l.committed || !l.has(m.Index, m.LogTerm) {
		r.reject(m)
		return
	}
	for _, entry := range m.Entries {
		if !l.has(entry.Index, entry.Term) {
			l.entries = append(l.entries[:entry.Index-l.first()], *entry)
			l.stabled = min(l.stabled, entry.Index-1)
		}
	}
	last := m.Index + uint64(len(m.Entries))
	l.committed = max(l.committed, min(m.Commit, last))
	r.send(pb.Message{MsgType: pb.MessageType_MsgAppendResponse, To: m.From, Index: last})
}

func (r *Raft) reject(m pb.Message) {
	r.send(pb.Message{MsgType: pb.MessageType_MsgAppendResponse, To: m.From, Index: r.RaftLog.committed, Reject: true})
}

// handleAppendResponse relies on a refusal naming the follower's commit index, up to which the logs agree.
func (r *Raft) handleAppendResponse(m pb.Message) {
	progress := r.Prs[m.From]
	progress.Match = max(progress.Match, m.Index)
	progress.Next = progress.Match + 1
	r.maybeCommit()
}

func (r *Raft) maybeCommit() {
	l := r.RaftLog
	for index := l.committed + 1; index <= l.LastIndex(); index++ {
		holders := 0
		for id, progress := range r.Prs {
			if id == r.id || progress.Match >= index {
				holders++
			}
		}
		if 2*holders > len(r.Prs) && l.term(index) == r.Term {
			l.committed = index
		}
	}
}

func (r *Raft) handleSnapshot(m pb.Message) {
	r.becomeFollower(m.Term)
	l, meta := r.RaftLog, m.Snapshot.Metadata
	if meta.Index > l.committed && !l.has(meta.Index, meta.Term) {
		l.entries, l.pendingSnapshot = []pb.Entry{{Index: meta.Index, Term: meta.Term}}, *m.Snapshot
		l.committed, l.applied, l.stabled = meta.Index, meta.Index, meta.Index
		r.setMembers(meta.ConfState.Nodes)
	}
	r.send(pb.Message{MsgType: pb.MessageType_MsgAppendResponse, To: m.From, Index: meta.Index})
}

func (r *Raft) transfer(to uint64) {
	r.leadTransferee, r.electionElapsed = to, 0
	r.send(pb.Message{MsgType: pb.MessageType_MsgTimeoutNow, To: to})
}

func (r *Raft) hasPendingChange() bool {
	for _, entry := range r.RaftLog.between(r.RaftLog.applied, r.RaftLog.LastIndex()) {
		if entry.EntryType == pb.EntryType_EntryConfChange {
			return true
		}
	}
	return false
}

func (r *Raft) changeMembers(change pb.ConfChange) {
	if change.ChangeType == pb.ConfChangeType_AddNode {
		r.Prs[change.NodeId] = &Progress{Next: 1}
	} else {
		delete(r.Prs, change.NodeId)
	}
	if r.State == StateLeader {
		r.maybeCommit()
	}
}
