package main

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	rd "raftdriver"
)

// checkInvariants checks two rules of Raft about the state of one server, which the hunt does not know.
func (s *server) checkInvariants() {
	base := s.base()
	latest := shownMembers(base.Configuration)
	last, holder := rd.Position{Index: base.Index, Term: base.Term}, "snapshot"
	for _, entry := range s.logAfter(base.Index) {
		if shown := shownEntry(entry); len(shown.Voters) > 0 {
			latest = shown
		}
		last, holder = rd.Position{Index: entry.Index, Term: entry.Term}, "log"
	}
	// A server uses the latest configuration in its log (thesis, 4.1).
	if used := s.members(); !slices.Equal(used.Voters, latest.Voters) || !slices.Equal(used.Learners, latest.Learners) {
		s.host.BrokenCheck("members-follow-log", fmt.Sprintf(
			"n%d uses the voters %v and the non-voters %v. The latest configuration in its log has %v and %v.",
			s.host.ID, used.Voters, used.Learners, latest.Voters, latest.Learners))
	}
	// Entries come from a leader whose term is at least theirs, and the receiver takes that term (paper, 5.1).
	if term := s.node.CurrentTerm(); last.Term > term {
		s.host.BrokenCheck("term-covers-"+holder,
			fmt.Sprintf("n%d is in term %d, and its %s ends at %v.", s.host.ID, term, holder, last))
	}
}

// checkPreVote checks a refused pre-vote. It asks whether the server would vote (thesis, 9.6), so it may be refused
// only for a reason for which requestVote would refuse too.
func (s *server) checkPreVote(request *raft.RequestPreVoteRequest) {
	candidate, leader, voters := number(request.ID), number(s.node.Leader()), s.members().Voters
	index, term := s.raftState("lastLogIndex"), s.raftState("lastLogTerm")
	if index < s.raftState("lastSnapshotIndex") {
		index, term = s.raftState("lastSnapshotIndex"), s.raftState("lastSnapshotTerm")
	}
	switch {
	case request.Term <= s.node.CurrentTerm(): // it is stale, or the server may have voted
	case leader != 0 && leader != candidate:
	case len(voters) > 0 && !slices.Contains(voters, candidate):
	case cmp.Or(cmp.Compare(request.LastLogTerm, term), cmp.Compare(request.LastLogIndex, index)) < 0:
	default:
		s.host.BrokenCheck("pre-vote-foretells-vote", fmt.Sprintf(
			"n%d refuses n%d a pre-vote for term %d, and has no reason to refuse the vote.",
			s.host.ID, candidate, request.Term))
	}
}
