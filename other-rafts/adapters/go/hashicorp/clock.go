package main

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/raft"

	rd "raftdriver"
)

// The times of raft.DefaultConfig, in ms.
const (
	timeoutMs = 1000 // HeartbeatTimeout and ElectionTimeout
	beatMs    = timeoutMs / 10
	// checkMs is the checkInterval of a LeaderLeaseTimeout of 500 ms.
	checkMs = 300
	// longestSilenceMs is a contact that is just young enough at one look of a follower, and the time until the next.
	longestSilenceMs = 3 * timeoutMs
)

// clock fires the library's timers in virtual time.
//
// Their own durations cannot be used: the goroutines of a leader draw them from one generator, in the order of a map.
// So the clock sets each timer where the library does, for a time of the same range.
type clock struct {
	now      uint64    // in ms since the start
	due      uint64    // the timer of the present role
	since    uint64    // when that role began
	role     string    // with the term, unless it is a follower's
	heard    uint64    // when LastContact has changed
	lastSeen time.Time // LastContact
}

// Timer returns the time until the next timer.
func (s *server) Timer() uint64 {
	if s.node == nil {
		return 0
	}
	return s.clock.due - s.clock.now
}

// Wait moves the clock on, and fires the timer if it is due.
func (s *server) Wait(ms uint64) {
	c := &s.clock
	if c.now += ms; s.node == nil || c.now < c.due {
		return
	}
	switch s.node.State() {
	case raft.Leader:
		if (c.now-c.since)%checkMs == 0 {
			s.Step(rd.Input{Kind: rd.CheckQuorum})
		}
		s.Step(rd.Input{Kind: rd.Heartbeat})
	case raft.Follower:
		if s.silence() >= timeoutMs {
			s.Step(rd.Input{Kind: rd.ElectionTimeout})
		}
	default:
		s.Step(rd.Input{Kind: rd.ElectionTimeout})
	}
	s.setTimer()
}

// silence returns the age of LastContact, up to the age at which a follower times out.
func (s *server) silence() uint64 {
	if s.node.LastContact().IsZero() {
		return timeoutMs
	}
	return min(s.clock.now-s.clock.heard, timeoutMs)
}

// followClock notes what an input has done to the timers.
func (s *server) followClock() {
	c := &s.clock
	if contact := s.node.LastContact(); !contact.Equal(c.lastSeen) {
		c.heard, c.lastSeen = c.now, contact
		time.Sleep(time.Nanosecond) // so that the next contact differs
	}
	role := string(s.shownRole())
	if s.node.State() != raft.Follower {
		role += fmt.Sprint(s.node.CurrentTerm())
	}
	if role != c.role {
		c.role, c.since = role, c.now
		s.setTimer()
	}
}

func (s *server) setTimer() {
	c := &s.clock
	if s.leads() {
		c.due = c.now + beatMs
	} else {
		c.due = c.now + timeoutMs + rand.New(rand.NewPCG(s.host.ID, s.node.CurrentTerm()<<32|c.now)).Uint64N(timeoutMs)
	}
}

func (s *server) showClock(more map[string]string) {
	c := s.clock
	more["clock"] = fmt.Sprintf("%d ms, timer at %d, silent for %d", c.now, c.due, s.silence())
	if s.leads() {
		more["leads since"] = fmt.Sprint(c.since, " ms")
	}
}
