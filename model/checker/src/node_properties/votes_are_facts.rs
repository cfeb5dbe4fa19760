//! **Votes are facts** (paper, section 5.2): a candidate wins with the votes of a majority *for the
//! same term*, and a vote is on the voter's disk.
//!
//! Exactly: if a candidate has counted a server's vote, that server's disk has either that vote in that term, or a
//! later term. For every leader, the same is true of a majority of the voters in the configuration in which it was
//! elected, or of both majorities if that configuration was joint. And if a disk records a vote for a candidate in a
//! term, the candidate's disk has reached that term.
//!
//! This catches bugs earlier than Election Safety, which needs two leaders: a single leader that was not properly
//! elected is enough. It also protects the purpose of an election, since a leader that no majority accepted may lack
//! committed entries.
//!
//! Witness: a server leads while the disk of another server is in a later term.

use raft_core::quorum::Decision;
use raft_core::{Membership, NodeId, Term, Variant};

use crate::cluster::unfolded_server::UnfoldedServer;

/// Returns whether a candidate or a leader relies on a vote that is not on the voter's disk, or a disk has a vote for a
/// server that has not reached that term.
pub fn broken(views: &[&UnfoldedServer], variant: &Variant) -> bool {
    failed_clause(views, variant).is_some()
}

pub(crate) fn failed_clause(views: &[&UnfoldedServer], variant: &Variant) -> Option<&'static str> {
    views.iter().find_map(|view| {
        let counted = |voter: NodeId| {
            let voter = views.iter().find(|view| view.id == voter);
            voter.is_some_and(|voter| has_voted(voter, view.term, view.id))
        };
        let is_elected = |it: &Membership| variant.is_quorum(Decision::Election, it, counted);
        if view.votes.iter().any(|voter| !counted(*voter)) {
            Some("a candidate counts a vote that is not on the voter's disk")
        } else if view.elected_in.as_ref().is_some_and(|membership| !is_elected(membership)) {
            Some("the votes for a leader are not on the disks of a majority")
        } else {
            votes_for_nobody(view, views)
                .then_some("a disk has a vote for a server that has not entered that term")
        }
    })
}

fn has_voted(voter: &UnfoldedServer, term: Term, candidate: NodeId) -> bool {
    voter.disk_term > term || (voter.disk_term == term && voter.disk_vote == Some(candidate))
}

fn votes_for_nobody(voter: &UnfoldedServer, views: &[&UnfoldedServer]) -> bool {
    voter.disk_vote.is_some_and(|candidate| {
        let candidate = views.iter().find(|view| view.id == candidate);
        candidate.is_none_or(|candidate| candidate.disk_term < voter.disk_term)
    })
}

/// Returns whether a server leads while the disk of another server is in a later term.
pub fn witnessed(views: &[&UnfoldedServer]) -> bool {
    let leads = |term: Term| views.iter().any(|view| view.leads.is_some_and(|leads| leads < term));
    views.iter().any(|view| leads(view.disk_term))
}
