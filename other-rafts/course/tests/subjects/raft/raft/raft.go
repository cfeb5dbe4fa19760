// Package raft is the subject of the tests, which put single mistakes into it.
//
// The course asks that no solution be published, and this is none. It is right only for what raftcheck gives it.
// Its disk holds nothing but numbers of 15 bits, so it panics at most commands of the course's tests, and at all of
// the later labs. It cannot be killed, and repairs logs too slowly for those tests. Keep it that way.
package raft

import (
	"math/rand"
	"slices"
	"sync"
	"time"

	"6.5840/labrpc"
)

const (
	follower = iota
	candidate
	leader
)

const nobody = -1

type Entry struct {
	Term    int
	Command any
}

type Raft struct {
	mu        sync.Mutex
	committed *sync.Cond
	peers     []*labrpc.ClientEnd
	persister *Persister
	me        int
	timer     *time.Timer

	role, currentTerm, votedFor int
	log                         []Entry // log[0] stands for the entry at base
	base                        int
	snapshot                    []byte
	commitIndex, lastApplied    int
	nextIndex, matchIndex       []int
}

type VoteArgs struct{ Term, CandidateId, LastLogIndex, LastLogTerm int }

type AppendArgs struct {
	Term, PrevLogIndex, PrevLogTerm, LeaderCommit int
	Entries                                       []Entry
}

type SnapshotArgs struct {
	Term, LastIncludedIndex, LastIncludedTerm int
	Data                                      []byte
}

type VoteReply struct {
	Term        int
	VoteGranted bool
}

type Reply struct {
	Term    int
	Success bool
}

func Make(peers []*labrpc.ClientEnd, me int, persister *Persister, applyCh chan ApplyMsg) *Raft {
	rf := &Raft{peers: peers, me: me, persister: persister, votedFor: nobody, log: []Entry{{}}}
	rf.committed, rf.timer = sync.NewCond(&rf.mu), time.NewTimer(electionTimeout())
	if data := persister.ReadRaftState(); data != nil {
		s := decode(data)
		rf.currentTerm, rf.votedFor, rf.base, rf.log = s.Term, s.Vote, s.Base, s.Log
		rf.snapshot = persister.ReadSnapshot()
		rf.commitIndex, rf.lastApplied = s.Base, s.Base
	}
	go rf.ticker()
	go rf.applier(applyCh)
	return rf
}

func electionTimeout() time.Duration { return time.Duration(300+rand.Intn(300)) * time.Millisecond }

func (rf *Raft) last() int            { return rf.base + len(rf.log) - 1 }
func (rf *Raft) termAt(index int) int { return rf.log[index-rf.base].Term }

func (rf *Raft) persist() {
	data := encode(stored{rf.currentTerm, rf.votedFor, rf.base, rf.log})
	rf.persister.Save(data, rf.snapshot)
}

func (rf *Raft) GetState() (int, bool) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	return rf.currentTerm, rf.role == leader
}

func (rf *Raft) Start(command any) (int, int, bool) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	if rf.role != leader {
		return -1, -1, false
	}
	rf.log = append(rf.log, Entry{rf.currentTerm, command})
	rf.persist() // the command
	return rf.last(), rf.currentTerm, true
}

func (rf *Raft) Snapshot(index int, data []byte) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	if index > rf.base {
		rf.compact(index, rf.termAt(index), data)
	}
}

func (rf *Raft) compact(index, term int, data []byte) {
	log := []Entry{{Term: term}}
	if index <= rf.last() && rf.termAt(index) == term {
		log = append(log, rf.log[index-rf.base+1:]...)
	}
	rf.log, rf.base, rf.snapshot = log, index, data
	rf.persist()
}

func (rf *Raft) ticker() {
	for range rf.timer.C {
		rf.mu.Lock()
		if rf.role == leader {
			rf.broadcast()
		} else {
			rf.campaign()
		}
		rf.mu.Unlock()
	}
}

func (rf *Raft) applier(applyCh chan ApplyMsg) {
	for {
		rf.mu.Lock()
		for rf.lastApplied >= rf.commitIndex {
			rf.committed.Wait()
		}
		message := ApplyMsg{SnapshotValid: true, Snapshot: rf.snapshot, SnapshotIndex: rf.base, SnapshotTerm: rf.log[0].Term}
		if rf.lastApplied = max(rf.lastApplied+1, rf.base); rf.lastApplied > rf.base {
			message = ApplyMsg{CommandValid: true, CommandIndex: rf.lastApplied, Command: rf.log[rf.lastApplied-rf.base].Command}
		}
		rf.mu.Unlock()
		applyCh <- message
	}
}

// see takes a higher term, and returns the current one.
func (rf *Raft) see(term int) int {
	if term > rf.currentTerm {
		rf.role, rf.currentTerm, rf.votedFor = follower, term, nobody
		rf.persist()
	}
	return rf.currentTerm
}

// call makes a call in the background, and handles its reply under the lock.
func (rf *Raft) call(peer int, method string, args, reply any, handle func()) {
	go func() {
		if peer != rf.me && rf.peers[peer].Call(method, args, reply) {
			rf.mu.Lock()
			defer rf.mu.Unlock()
			handle()
		}
	}()
}

func (rf *Raft) campaign() {
	rf.role, rf.currentTerm, rf.votedFor = candidate, rf.currentTerm+1, rf.me
	rf.persist() // its own vote
	rf.timer.Reset(electionTimeout())
	args, votes := &VoteArgs{rf.currentTerm, rf.me, rf.last(), rf.termAt(rf.last())}, 1
	for peer := range rf.peers {
		reply := new(VoteReply)
		rf.call(peer, "Raft.RequestVote", args, reply, func() {
			if rf.see(reply.Term) == args.Term && rf.role == candidate && reply.VoteGranted {
				if votes++; votes > len(rf.peers)/2 {
					rf.lead()
				}
			}
		})
	}
}

func (rf *Raft) RequestVote(args *VoteArgs, reply *VoteReply) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	reply.Term = rf.see(args.Term)
	isFree := rf.votedFor == nobody || rf.votedFor == args.CandidateId
	lastTerm := rf.termAt(rf.last())
	isUpToDate := args.LastLogTerm > lastTerm || (args.LastLogTerm == lastTerm && args.LastLogIndex >= rf.last())
	if args.Term == rf.currentTerm && isFree && isUpToDate {
		rf.votedFor, reply.VoteGranted = args.CandidateId, true
		rf.persist() // the vote
		rf.timer.Reset(electionTimeout())
	}
}

func (rf *Raft) lead() {
	rf.role = leader
	rf.nextIndex = slices.Repeat([]int{rf.last() + 1}, len(rf.peers))
	rf.matchIndex = make([]int, len(rf.peers))
	rf.broadcast()
}

func (rf *Raft) broadcast() {
	rf.timer.Reset(100 * time.Millisecond)
	for peer := range rf.peers {
		rf.replicate(peer)
	}
}

func (rf *Raft) replicate(peer int) {
	term, prev, reply := rf.currentTerm, rf.nextIndex[peer]-1, new(Reply)
	method, args, covered := "Raft.InstallSnapshot", any(&SnapshotArgs{term, rf.base, rf.log[0].Term, rf.snapshot}), rf.base
	if prev >= rf.base {
		entries := slices.Clone(rf.log[prev-rf.base+1:])
		method, args, covered = "Raft.AppendEntries", &AppendArgs{term, prev, rf.termAt(prev), rf.commitIndex, entries}, rf.last()
	}
	rf.call(peer, method, args, reply, func() {
		if rf.see(reply.Term) != term {
			return
		}
		if reply.Success {
			rf.matchIndex[peer] = max(rf.matchIndex[peer], covered)
			rf.nextIndex[peer] = rf.matchIndex[peer] + 1
			rf.countReplicas()
		} else {
			rf.nextIndex[peer] = max(prev, rf.matchIndex[peer]+1)
		}
	})
}

func (rf *Raft) countReplicas() {
	matches := slices.Clone(rf.matchIndex)
	matches[rf.me] = rf.last()
	slices.Sort(matches)
	if n := matches[(len(matches)-1)/2]; n > rf.commitIndex && rf.termAt(n) == rf.currentTerm {
		rf.commit(n)
	}
}

func (rf *Raft) commit(index int) {
	rf.commitIndex = max(rf.commitIndex, index)
	rf.committed.Signal()
}

// follows reports whether a request is from the leader of the current term.
func (rf *Raft) follows(term int, reply *Reply) bool {
	if reply.Term = rf.see(term); term < rf.currentTerm {
		return false
	}
	rf.role = follower
	rf.timer.Reset(electionTimeout())
	return true
}

func (rf *Raft) AppendEntries(args *AppendArgs, reply *Reply) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	prev := args.PrevLogIndex
	if !rf.follows(args.Term, reply) || prev > rf.last() || (prev > rf.base && rf.termAt(prev) != args.PrevLogTerm) {
		return
	}
	for i, entry := range args.Entries {
		if index := prev + 1 + i; index > rf.base && (index > rf.last() || rf.termAt(index) != entry.Term) {
			rf.log = append(rf.log[:index-rf.base], args.Entries[i:]...)
			rf.persist() // the entries
			break
		}
	}
	rf.commit(min(args.LeaderCommit, prev+len(args.Entries)))
	reply.Success = true
}

func (rf *Raft) InstallSnapshot(args *SnapshotArgs, reply *Reply) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	if reply.Success = rf.follows(args.Term, reply); reply.Success && args.LastIncludedIndex > rf.commitIndex {
		rf.compact(args.LastIncludedIndex, args.LastIncludedTerm, args.Data)
		rf.commit(rf.base)
	}
}
