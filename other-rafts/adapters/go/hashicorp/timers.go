package main

import (
	"reflect"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	rd "raftdriver"
)

// The library's timers are random, and none may run out but by its input. Each of these times is far longer than
// the one before it, so that one can pass many times without the next.
const (
	longestBackoff = 11 * time.Second
	electionTime   = 10 * time.Hour // also that of a transfer
	leaseTime      = 1000 * time.Hour
	never          = 1_000_000 * time.Hour

	// checkInterval passes at a check of the quorum. A contact counts at one check, and no longer at the next.
	checkInterval = leaseTime * 6 / 10
)

func stopTimers(c *raft.Config) {
	c.HeartbeatTimeout, c.ElectionTimeout, c.CommitTimeout, c.SnapshotInterval = never, never, never, never
	c.LeaderLeaseTimeout = leaseTime
}

// shortenElections comes after the start, which refuses an ElectionTimeout below the HeartbeatTimeout.
func (s *server) shortenElections() {
	stored := rd.Field(s.node, "conf").Addr().Interface().(*atomic.Value)
	c := stored.Load().(raft.Config)
	c.ElectionTimeout = electionTime
	stored.Store(c)
}

func endBackoffs() { time.Sleep(longestBackoff) }

// timeOut lets the timer of a follower or a candidate run out.
func (s *server) timeOut() {
	switch s.node.State() {
	case raft.Candidate:
		term := s.node.CurrentTerm() // it sends nothing if it is the only voter, or fails to store its vote
		s.host.PassTime(2*electionTime, func() bool { return s.host.Sends() > 0 || s.node.CurrentTerm() > term })
	case raft.Follower:
		// After a heartbeat on the fast path, the first call only ends the loop of the former role.
		for i := 0; i < 2 && s.node.State() == raft.Follower; i++ {
			rd.Field(s.node, "lastContact").SetZero()
			wake(rd.Field(s.node, "followerNotifyCh"))
			rd.Rest()
		}
	}
}

// forgetLeader is a timeout whose requests for pre-votes are lost. Only a timeout lets a follower vote again.
func (s *server) forgetLeader() {
	if *preVote && s.node.State() == raft.Follower && s.node.Leader() != "" {
		s.net.losesPreVotes = true
		s.timeOut()
		s.net.losesPreVotes = false
	}
}

// beat wakes the code that a leader's timers for heartbeats and for the commit index run.
func (s *server) beat() {
	for _, follower := range s.leaderState("replState").Seq2() {
		wake(rd.Field(follower, "triggerCh"))
		wake(rd.Field(follower, "notifyCh"))
	}
}

func (s *server) checkQuorum() {
	if *lease && s.leads() {
		s.net.failCalls(timeoutKind) // the time of a transfer passes too
		time.Sleep(checkInterval)
	} else {
		wake(s.leaderState("stepDown"))
	}
}

func (s *server) endTransfer() {
	if s.isTransferring() && !s.net.failCalls(timeoutKind) {
		time.Sleep(electionTime)
	}
}

func (s *server) isTransferring() bool {
	return s.leaderState("leadershipTransferInProgress").Int() != 0
}

func (s *server) leaderState(field string) reflect.Value {
	return rd.Field(s.node, "leaderState", field)
}

// wake reports whether a goroutine was waiting for a channel. One that is busy misses it, as it would miss its timer.
func wake(channel reflect.Value) bool {
	return channel.TrySend(reflect.ValueOf(struct{}{})) && !drain(channel)
}

// drain reports whether a channel had something.
func drain(channel reflect.Value) bool {
	_, had := channel.TryRecv()
	return had
}
