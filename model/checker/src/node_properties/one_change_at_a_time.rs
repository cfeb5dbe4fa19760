//! **One change at a time** (paper, section 6; thesis, section 4.3): the voters change only through joint consensus,
//! and a new configuration is appended only after the previous configuration is committed.
//!
//! Exactly: when a leader appends a configuration, it has committed all earlier configurations in its log. A non-joint
//! configuration is followed by a configuration with the same voters, or by a joint configuration that has them as its
//! old voters. A joint configuration is followed by the configuration of its new voters. So the majorities of two
//! consecutive configurations always overlap.
//!
//! Witness: a leader committed a joint configuration.

use raft_core::{Entry, Index, Membership, Node};
use raft_view::View;

/// Returns whether a leader appends a configuration before the previous configuration is committed, or appends a
/// configuration that is not a valid successor.
pub fn broken(before: &Node, after: &Node) -> bool {
    failed_clause(before, after).is_some()
}

pub(crate) fn failed_clause(before: &Node, after: &Node) -> Option<&'static str> {
    if !View::of_node(after).still_leads(&View::of_node(before)) {
        return None;
    }
    let first_new = before.log.last_index().next();
    let mut new = after.log.entries_from(first_new, usize::MAX).iter();
    let appended = new.find_map(Entry::membership)?;
    let first_uncommitted = after.commit_index.next();
    let earlier = before.log.entries_from(first_uncommitted, usize::MAX);
    if earlier.iter().any(|entry| entry.membership().is_some()) {
        return Some("the leader appends a configuration before it has committed the one before");
    }
    (!may_follow(&before.membership, appended))
        .then_some("the voters change without a joint configuration of the old and the new ones")
}

fn may_follow(before: &Membership, after: &Membership) -> bool {
    if after.is_joint() {
        !before.is_joint() && after.old_voters == before.voters
    } else {
        after.voters == before.voters
    }
}

/// Returns whether a leader has committed a joint configuration.
pub fn witnessed(after: &Node) -> bool {
    let committed = |place: usize| after.log.base().index.plus(place + 1) <= after.commit_index;
    let mut entries = after.log.entries().iter().enumerate();
    after.is_leader()
        && after.commit_index > Index::ZERO
        && entries.any(|(place, entry)| {
            entry.membership().is_some_and(|membership| membership.is_joint()) && committed(place)
        })
}
