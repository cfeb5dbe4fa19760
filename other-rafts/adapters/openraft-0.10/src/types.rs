//! The types that openraft runs with, and how the checker sees them.

use std::collections::BTreeSet;

use openraft::impls::leader_id_std::LeaderId;
use openraft::{EmptyNode, EntryPayload, alias};

use crate::raftdriver::{self, Members};
use crate::runtime::Runtime;

openraft::declare_raft_types!(
    /// With this leader id, a term has at most one leader, as in the paper.
    pub(crate) Types: R = (), Node = EmptyNode, LeaderId = LeaderId<u64, u64>, AsyncRuntime = Runtime
);

pub(crate) type Entry = alias::EntryOf<Types>;
pub(crate) type LogId = alias::LogIdOf<Types>;
pub(crate) type Membership = openraft::Membership<u64, EmptyNode>;
pub(crate) type Vote = alias::VoteOf<Types>;

/// Returns the index of an entry. That of the first members is 0, which the checker takes for the start of the log.
pub(crate) fn index(id: Option<LogId>) -> u64 {
    id.map_or(0, |id| id.index)
}

pub(crate) fn shown_entry(entry: &Entry) -> raftdriver::Entry {
    let mut shown = raftdriver::Entry { term: entry.log_id.leader_id.term, ..Default::default() };
    match &entry.payload {
        EntryPayload::Blank => {}
        EntryPayload::Normal(command) => shown.command = Some(command.clone()),
        EntryPayload::Membership(members) => shown.members = Some(shown_members(members)),
    }
    shown
}

pub(crate) fn shown_members(members: &Membership) -> Members {
    let mut sets = members.get_joint_config().iter().rev().map(|set| set.iter().copied().collect());
    Members {
        voters: sets.next().unwrap_or_default(),
        old_voters: sets.next().unwrap_or_default(),
        learners: members.non_write_voter_ids().collect(),
    }
}

/// Returns a configuration that is not joint.
pub(crate) fn uniform(voters: BTreeSet<u64>, learners: &[u64]) -> Membership {
    Membership::new_with_defaults(vec![voters], learners.iter().copied())
}
