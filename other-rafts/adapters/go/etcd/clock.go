package main

import (
	"math/rand/v2"
	"reflect"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	rd "raftdriver"
)

const (
	tickMs = 100
	// electionTicks is Config.ElectionTick. A leader sends heartbeats at every tick.
	electionTicks = 5
)

// Timer returns the time until the next tick at which the node may do something.
func (s *server) Timer() uint64 {
	if s.disk.hasFailed {
		return 0
	}
	ticks := int64(1)
	if !s.leads() {
		ticks = max(1, s.randomTimeout()-s.electionElapsed().Int())
	}
	return uint64(ticks)*tickMs - s.sinceTick
}

// Wait ticks the node.
func (s *server) Wait(ms uint64) {
	for s.sinceTick += ms; s.sinceTick >= tickMs && !s.disk.hasFailed; s.sinceTick -= tickMs {
		rd.Field(s.node, "raft", "randomizedElectionTimeout").SetInt(s.randomTimeout())
		s.tick()
		s.work()
	}
}

// randomTimeout replaces the number of ticks that the library draws from crypto/rand, by one of the same range.
func (s *server) randomTimeout() int64 {
	return electionTicks + rand.New(rand.NewPCG(s.host.ID, s.node.BasicStatus().GetTerm())).Int64N(electionTicks)
}

func (s *server) tick() {
	s.node.WithProgress(func(id uint64, _ raft.ProgressType, _ tracker.Progress) {
		s.node.ReportSnapshot(id, raft.SnapshotFailure) // a snapshot that has no answer by now is lost
	})
	s.node.Tick()
}

// beat is a tick of a leader that does not count towards its check of the quorum.
func (s *server) beat() {
	if elapsed := s.electionElapsed(); s.leads() {
		defer elapsed.SetInt(elapsed.Int())
		elapsed.SetInt(0)
		s.tick()
	}
}

func (s *server) electionElapsed() reflect.Value { return rd.Field(s.node, "raft", "electionElapsed") }
