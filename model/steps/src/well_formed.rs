//! The well-formed states: the invariant of one server. `states.rs` makes all of them up to a size.
//!
//! It asks for as little as the obligations need, so that a harmless change of raft-core keeps it. Most of these
//! states cannot be reached.

use itertools::Itertools as _;
use raft_core::{Entry, Index, Leadership, Membership, Node, Role, Snapshot, Term};
use raft_view::obligations::Stored;
use raft_view::obligations::whole_log::{configurations, last};

use crate::lone_server::{LoneServer, least_disk};

/// Nothing, or what is wrong with the server.
pub(crate) type Formed = Result<(), &'static str>;

pub(crate) fn need(holds: bool, otherwise: &'static str) -> Formed {
    if holds { Ok(()) } else { Err(otherwise) }
}

impl LoneServer {
    /// Decides whether the server is well-formed beside a disk: the durable state, then the state after each write
    /// under way.
    ///
    /// # Errors
    ///
    /// What is wrong, as a clause about "it".
    pub fn is_well_formed(&self, disk: &[Stored<'_>]) -> Result<(), &'static str> {
        server(&self.node, &self.log)?;
        beliefs(&self.node, &self.log, disk)
    }
}

/// Checks a node by itself. `log` is its whole log.
pub(crate) fn server(node: &Node, log: &[Entry]) -> Formed {
    let end = last(log);
    let terms = log.iter().map(|entry| entry.term);
    need([Term(1)].into_iter().chain(terms).is_sorted(), "the terms of its log fall")?;
    need(end.term <= node.current_term, "it has an entry of a later term than its own")?;
    let replaced = &log[..log.len().saturating_sub(node.log.entries().len())];
    snapshot(node.log.snapshot(), replaced)?;
    need(node.commit_index <= end.index, "its commit index is beyond its log")?;
    let base = last(replaced).index;
    need(
        base.max(node.last_applied) <= node.apply_requested
            && node.apply_requested <= node.commit_index,
        "what it has handed to its state machine is not between its snapshot and its commit index",
    )?;
    members(node, log)?;
    writes(node, end.index)?;
    role(node, log)
}

/// Checks that a snapshot names the last entry and the latest configuration of its data.
pub(crate) fn snapshot(snapshot: &Snapshot, data: &[Entry]) -> Formed {
    let end = last(data);
    let named = (snapshot.last_included_index, snapshot.last_included_term);
    need(named == (end.index, end.term), "a snapshot names another last entry than it has")?;
    need(
        snapshot.membership.as_ref() == configurations(data).next_back(),
        "a snapshot names another configuration than the latest that it has",
    )
}

fn members(node: &Node, log: &[Entry]) -> Formed {
    let is_valid = |it: &Membership| !it.voters.is_empty() && it.voters.is_disjoint(&it.learners);
    need(
        configurations(log).all(|it| is_valid(it)),
        "a configuration has no voter, or a voter that is a learner",
    )?;
    let Membership { voters, old_voters, learners, .. } = &*node.membership;
    let is_latest = match configurations(log).next_back() {
        Some(latest) => *latest == node.membership,
        None => *voters == node.config.voters && old_voters.is_empty() && learners.is_empty(),
    };
    need(is_latest, "it does not use the latest configuration in its log")
}

fn writes(node: &Node, last_index: Index) -> Formed {
    let disk = &node.disk;
    let is_under_way = |mark| disk.durable < mark && mark <= disk.issued;
    let mut marks = disk.unsynced.iter().map(|part| part.mark).chain(disk.unsynced_vote);
    need(marks.all(is_under_way), "it waits for a write that is not under way")?;
    need(
        disk.unsynced_vote.is_none() || node.current_term > Term(0),
        "it waits for the write of term 0",
    )?;
    let parts = || disk.unsynced.iter();
    need(
        parts().tuple_windows().all(|(one, next)| one.first < next.first && one.mark < next.mark)
            && parts().all(|part| Index(0) < part.first && part.first <= last_index),
        "the parts of its log that wait for writes are out of order, or outside the log",
    )
}

fn role(node: &Node, log: &[Entry]) -> Formed {
    let (id, stability) = (node.config.id, node.config.stability);
    let has_own_vote = node.voted_for == Some(id) && node.current_term > Term(0);
    match &node.role {
        Role::Follower { leader, .. } => need(*leader != Some(id), "it follows itself"),
        Role::PreCandidate { .. } => need(stability.pre_vote, "it is a pre-candidate without need"),
        Role::Candidate { votes } => {
            need(has_own_vote, "it campaigns without its own vote")?;
            need(last(log).term < node.current_term, "it campaigns with an entry of its term")?;
            let is_early = votes.contains(&id) && node.disk.unsynced_vote.is_some();
            need(!is_early, "it counts its own vote while that is being written")
        }
        Role::Leader(leadership) => {
            need(has_own_vote, "it leads without its own vote")?;
            leader(node, leadership, last(log).index)
        }
    }
}

fn leader(node: &Node, leadership: &Leadership, last_index: Index) -> Formed {
    let Leadership { followers, read_round, reads, answered, transfer } = leadership;
    let Membership { voters, old_voters, learners, .. } = &*node.membership;
    need(!voters.is_empty(), "it leads without a configuration")?;
    let id = node.config.id;
    let is_member = |it| voters.contains(it) || old_voters.contains(it) || learners.contains(it);
    let mut members = voters.iter().chain(old_voters).chain(learners);
    need(
        followers.keys().all(|it| *it != id && is_member(it))
            && members.all(|it| *it == id || followers.contains_key(it)),
        "its followers are not the other members",
    )?;
    for progress in followers.values() {
        need(
            progress.match_index < progress.next_index && progress.next_index.0 <= last_index.0 + 1,
            "a next index is not between the match index and the end of its log",
        )?;
        need(
            progress.acked_round <= *read_round,
            "a follower is in a round that it has not begun",
        )?;
    }
    need(
        reads.iter().all(|read| read.read_index <= node.commit_index)
            && reads.iter().all(|read| 0 < read.round.0 && read.round <= *read_round),
        "a read waits for an index that is not committed, or a round that has not begun",
    )?;
    let checks = node.config.stability.check_quorum;
    need(
        answered.iter().all(|it| checks && followers.contains_key(it)),
        "it notes the answer of a server that is no follower, or without need",
    )?;
    need(*transfer != Some(id), "it hands over to itself")
}

/// Checks that the disk has all that the node believes it to have.
pub(crate) fn beliefs(node: &Node, log: &[Entry], disk: &[Stored<'_>]) -> Formed {
    let under_way = node.disk.issued.0.checked_sub(node.disk.durable.0);
    need(under_way.map(|it| it + 1) == Some(disk.len() as u64), "it miscounts its writes")?;
    for (believed, real) in least_disk(node, log).zip(disk) {
        need(
            believed.term == Term(0)
                || (believed.term, believed.voted_for) == (real.term, real.voted_for),
            "it takes its term and its vote for durable before they are",
        )?;
        need(real.log.starts_with(believed.log), "it takes entries for durable before they are")?;
    }
    Ok(())
}
