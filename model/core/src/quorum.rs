//! Majorities, computed in the simplest way (paper, section 5.2 and Figure 2).
//!
//! While the cluster changes its members, every decision needs a majority of the old voters and one of the
//! new voters (section 6). No other file counts servers.

use std::collections::BTreeSet;

use crate::node::Role;
use crate::rules::Rule;
use crate::step::Step;
use crate::types::{Index, Membership, NodeId};
use crate::variant::Variant;

/// Returns how many of `voters` servers are a majority. Any two majorities share a server.
pub fn majority(voters: usize) -> usize {
    voters / 2 + 1
}

/// What a quorum of the voters decides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
    /// A candidate becomes leader.
    Election,
    /// An entry is committed.
    Commit,
}

impl Variant {
    /// Returns how many of `voters` servers make a decision.
    pub fn quorum(&self, decision: Decision, voters: usize) -> usize {
        match decision {
            Decision::Election | Decision::Commit => majority(voters),
        }
    }

    /// Returns whether the members that agree can make a decision. The properties of clusters ask only this function, so
    /// they follow a variant with other quorums.
    pub fn is_quorum(
        &self,
        decision: Decision,
        members: &Membership,
        agrees: impl Fn(NodeId) -> bool,
    ) -> bool {
        let enough = |voters: &BTreeSet<NodeId>| {
            voters.iter().filter(|id| agrees(**id)).count() >= self.quorum(decision, voters.len())
        };
        enough(&members.voters) && (!members.is_joint() || enough(&members.old_voters))
    }
}

/// Returns the highest index that at least `quorum` of the given match indexes have reached; 0 if
/// fewer than `quorum` are given.
pub fn reached_by(quorum: usize, match_indexes: impl IntoIterator<Item = Index>) -> Index {
    let mut sorted: Vec<Index> = match_indexes.into_iter().collect();
    sorted.sort_unstable_by(|a, b| b.cmp(a));
    quorum.checked_sub(1).and_then(|place| sorted.get(place)).copied().unwrap_or(Index::ZERO)
}

impl Membership {
    /// Returns whether a majority of the voters agrees, and in a joint configuration a majority of the old
    /// voters as well.
    pub fn has_majority(&self, agrees: impl Fn(NodeId) -> bool) -> bool {
        let enough = |voters: &BTreeSet<NodeId>| {
            voters.iter().filter(|id| agrees(**id)).count() >= majority(voters.len())
        };
        enough(&self.voters) && (!self.is_joint() || enough(&self.old_voters))
    }
}

impl Step<'_> {
    /// Decides whether votes, or pre-votes, suffice. `number` is the rule that prescribes their number.
    pub(crate) fn are_enough_votes(&self, number: Rule, votes: &BTreeSet<NodeId>) -> bool {
        let enough = |voters: &BTreeSet<NodeId>| {
            let quorum = self.node.config.variant.quorum(Decision::Election, voters.len());
            voters.intersection(votes).count() as u64 >= self.value(number, quorum as u64)
        };
        let Membership { voters, old_voters, .. } = &*self.node.membership;
        if !self.node.membership.is_joint() {
            return enough(voters);
        }
        self.holds(Rule::NewMajorityElects, enough(voters))
            && self.holds(Rule::OldMajorityElects, enough(old_voters))
    }

    /// Returns the highest index that is known to be on the disks of a majority.
    pub(crate) fn index_on_majority(&self) -> Index {
        let node = &*self.node;
        let Role::Leader(leadership) = &node.role else { return Index::ZERO };
        let own = Index(self.value(Rule::LeaderCountsItsDisk, node.durable_index().0));
        let reached = |voters: &BTreeSet<NodeId>| {
            let others = leadership.followers.iter().filter(|(id, _)| voters.contains(id));
            let others = others.map(|(_, progress)| progress.match_index);
            let counts =
                voters.contains(&node.id()) || !self.holds(Rule::OutsideLeaderDoesNotCount, true);
            let quorum = node.config.variant.quorum(Decision::Commit, voters.len());
            let quorum = self.value(Rule::CommitQuorum, quorum as u64);
            let quorum = usize::try_from(quorum).unwrap_or(usize::MAX);
            reached_by(quorum, others.chain(counts.then_some(own)))
        };
        let Membership { voters, old_voters, .. } = &*node.membership;
        let by_new = reached(voters);
        if !node.membership.is_joint() {
            return by_new;
        }
        let by_old = reached(old_voters);
        if !self.holds(Rule::NewMajorityCommits, true) {
            by_old
        } else if !self.holds(Rule::OldMajorityCommits, true) {
            by_new
        } else {
            by_new.min(by_old)
        }
    }

    /// Returns whether this leader and the followers that fulfil a condition are a majority.
    pub(crate) fn leads_majority(&self, fulfils: impl Fn(NodeId) -> bool) -> bool {
        let own = self.node.id();
        self.node.membership.has_majority(|id| id == own || fulfils(id))
    }
}
