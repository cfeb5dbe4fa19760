//! The well-formed states: the invariant of one server. `states.rs` makes all of them up to a size.
//!
//! It asks for as little as the obligations need, so that a harmless change of raft-core keeps it. Most of these
//! states cannot be reached.

use itertools::Itertools as _;
use raft_core::{
    Effect, Entry, Index, Leadership, Membership, Message, Node, Role, Snapshot, Term, Variant,
};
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
    /// in flight.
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
    need([Term(1)].into_iter().chain(terms).is_sorted(), "terms decrease along the server's log")?;
    need(end.term <= node.current_term, "the server has an entry of a later term than its own")?;
    let replaced = &log[..log.len().saturating_sub(node.log.entries().len())];
    snapshot(node.log.snapshot(), replaced)?;
    need(node.commit_index <= end.index, "the server's commit index is beyond its log")?;
    let base = last(replaced).index;
    need(
        base.max(node.last_applied) <= node.apply_requested
            && node.apply_requested <= node.commit_index,
        "the last index sent to the state machine is not between the snapshot and the commit index",
    )?;
    members(node, log)?;
    writes(node, end.index)?;
    role(node, log)
}

/// Checks that a variant with its default settings adds nothing. The steps have none of its states, messages and inputs, so
/// they would not cover it.
pub(crate) fn variant_is_off(node: &Node, effects: &[Effect]) -> Formed {
    let (variant, id) = (&node.config.variant, node.id());
    let sends = |it: &Effect| matches!(it, Effect::Send { message: Message::Variant { .. }, .. });
    let is_off = || {
        node.variant_durable.is_unused()
            && node.variant_volatile.is_unused()
            && !effects.iter().any(sends)
            && variant.inputs(&[id]).is_empty()
            && variant.keeps_commands(id)
            && variant.applies(id)
    };
    need(
        *variant != Variant::default() || is_off(),
        "the variant has an effect although its settings have their defaults",
    )
}

/// Checks that a snapshot names the last entry and the latest configuration of its data.
pub(crate) fn snapshot(snapshot: &Snapshot, data: &[Entry]) -> Formed {
    let end = last(data);
    let named = (snapshot.last_included_index, snapshot.last_included_term);
    need(
        named == (end.index, end.term),
        "a snapshot's last index or term does not match its contents",
    )?;
    need(
        snapshot.membership.as_ref() == configurations(data).next_back(),
        "a snapshot's configuration is not the latest in its contents",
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
    need(is_latest, "the server does not use the latest configuration in its log")
}

fn writes(node: &Node, last_index: Index) -> Formed {
    let disk = &node.disk;
    let is_in_flight = |mark| disk.durable < mark && mark <= disk.issued;
    let mut marks = disk.unsynced.iter().map(|part| part.mark).chain(disk.unsynced_vote);
    need(marks.all(is_in_flight), "the server waits for a write that is not in flight")?;
    need(
        disk.unsynced_vote.is_none() || node.current_term > Term(0),
        "the server waits for a write of term 0",
    )?;
    let parts = || disk.unsynced.iter();
    need(
        parts().tuple_windows().all(|(one, next)| one.first < next.first && one.mark < next.mark)
            && parts().all(|part| Index(0) < part.first && part.first <= last_index),
        "the log ranges with pending writes are out of order, or outside the log",
    )
}

fn role(node: &Node, log: &[Entry]) -> Formed {
    let (id, stability) = (node.config.id, node.config.stability);
    let has_own_vote = node.voted_for == Some(id) && node.current_term > Term(0);
    match &node.role {
        Role::Follower { leader, .. } => {
            need(*leader != Some(id), "a follower records itself as the leader")
        }
        Role::PreCandidate { .. } => {
            need(stability.pre_vote, "the server is a pre-candidate although pre-vote is off")
        }
        Role::Candidate { votes } => {
            need(has_own_vote, "a candidate has not voted for itself")?;
            need(
                last(log).term < node.current_term,
                "a candidate already has an entry of its current term",
            )?;
            let is_early = votes.contains(&id) && node.disk.unsynced_vote.is_some();
            need(!is_early, "a candidate counts its own vote before the vote is durable")
        }
        Role::Leader(leadership) => {
            need(has_own_vote, "the leader has not voted for itself")?;
            leader(node, leadership, last(log).index)
        }
    }
}

fn leader(node: &Node, leadership: &Leadership, last_index: Index) -> Formed {
    let Leadership { followers, read_round, reads, answered, transfer } = leadership;
    let Membership { voters, old_voters, learners, .. } = &*node.membership;
    need(!voters.is_empty(), "the leader has no configuration")?;
    let id = node.config.id;
    let is_member = |it| voters.contains(it) || old_voters.contains(it) || learners.contains(it);
    let mut members = voters.iter().chain(old_voters).chain(learners);
    need(
        followers.keys().all(|it| *it != id && is_member(it))
            && members.all(|it| *it == id || followers.contains_key(it)),
        "the followers that the leader tracks are not exactly the other members",
    )?;
    for progress in followers.values() {
        need(
            progress.match_index < *progress.next_index
                && progress.next_index.0 <= last_index.0 + 1,
            "a next index is not between the match index and the end of the leader's log",
        )?;
        need(
            progress.acked_round <= *read_round,
            "a follower is credited with a read round that the leader has not started",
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
        "the leader records a check-quorum reply from a non-follower, or with check quorum off",
    )?;
    need(*transfer != Some(id), "the leader transfers leadership to itself")
}

/// Checks that the disk has all that the node believes it to have.
pub(crate) fn beliefs(node: &Node, log: &[Entry], disk: &[Stored<'_>]) -> Formed {
    let in_flight = node.disk.issued.0.checked_sub(node.disk.durable.0);
    need(in_flight.map(|it| it + 1) == Some(disk.len() as u64), "the server miscounts its writes")?;
    for (believed, real) in least_disk(node, log).zip(disk) {
        need(
            believed.term == Term(0)
                || (believed.term, believed.voted_for) == (real.term, real.voted_for),
            "the server treats its term and vote as durable before they are",
        )?;
        need(
            real.log.starts_with(believed.log),
            "the server treats entries as durable before they are",
        )?;
    }
    Ok(())
}
