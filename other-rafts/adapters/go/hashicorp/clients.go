package main

import (
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	rd "raftdriver"
)

// patience is how long an operator waits for the leader to begin a change.
const patience = time.Millisecond

func (s *server) propose(command string) {
	future := s.node.Apply([]byte(command), 0)
	if !*outcomes {
		return
	}
	s.proposals[command] = true
	go func() {
		defer delete(s.proposals, command)
		switch err := future.Error(); {
		case err == nil:
			s.host.Done(command)
		case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
			s.host.Refused(command)
		default: // ErrLeadershipLost, or an error of the log store
			s.host.Unknown(command)
		}
	}()
}

// takeSnapshot asks only an idle state machine: a busy one would choose between the request and its entries by chance.
// The library refuses if nothing is new, and during a transfer.
func (s *server) takeSnapshot() {
	if *snapshots && s.machine.applying == nil && s.machine.saving == nil {
		s.node.Snapshot()
	}
}

func (s *server) beginRead(id uint64) {
	var future raft.Future
	switch {
	case *barrier:
		future = s.node.Barrier(0)
	case *reads && s.hasAppliedOwnEntry():
		s.net.reads++
		future = s.node.VerifyLeader()
	default:
		s.host.RefuseRead(id)
		return
	}
	s.reads[id] = true
	go func() {
		defer delete(s.reads, id)
		if future.Error() == nil {
			s.host.AnswerRead(id, s.applied())
		} else {
			s.host.RefuseRead(id)
		}
	}()
	rd.Rest()
	s.net.failCalls(kindsThatFailAtRead()...)
}

// hasAppliedOwnEntry is what a host learns from one Barrier in each term.
func (s *server) hasAppliedOwnEntry() bool {
	return s.leads() && s.applied() >= rd.Field(s.leaderState("commitment"), "startIndex").Uint()
}

// applied returns the index up to which the state machine reflects the log. AppliedIndex counts what is queued for it.
func (s *server) applied() uint64 {
	if waiting := s.machine.applying; waiting != nil {
		return waiting.Index - 1
	}
	return s.node.AppliedIndex()
}

// change asks for other members, if they differ in one server: the library has no other changes.
func (s *server) change(voters, nonVoters []uint64) {
	if !*members || (len(nonVoters) > 0 && !*learners) {
		return
	}
	now := s.members()
	all := slices.Concat(voters, nonVoters, now.Voters, now.Learners)
	slices.Sort(all)
	different := slices.DeleteFunc(slices.Compact(all), func(id uint64) bool {
		return slices.Contains(voters, id) == slices.Contains(now.Voters, id) &&
			slices.Contains(nonVoters, id) == slices.Contains(now.Learners, id)
	})
	if len(different) != 1 {
		return
	}
	switch id, it := different[0], member(different[0]); {
	case slices.Contains(voters, id):
		s.node.AddVoter(it.ID, it.Address, 0, patience)
	case !slices.Contains(nonVoters, id):
		s.node.RemoveServer(it.ID, 0, patience)
	case slices.Contains(now.Voters, id):
		s.node.DemoteVoter(it.ID, 0, patience)
	default:
		s.node.AddNonvoter(it.ID, it.Address, 0, patience)
	}
}

// members returns those by which the node counts.
func (s *server) members() rd.Entry { return shownMembers(s.node.GetConfiguration().Configuration()) }

// transfer takes only a voter that has caught up. With a pipeline, the library would spin until it has.
func (s *server) transfer(id uint64) {
	if to := member(id); s.followers()[id].Next > s.node.LastIndex() {
		s.node.LeadershipTransferToServer(to.ID, to.Address)
	}
}
