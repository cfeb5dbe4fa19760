//! **The latest members decide** (paper, section 6): a server always uses the latest configuration in its
//! log, regardless of whether the entry is committed.
//!
//! Exactly: after each step and each restart, a server's membership is the last configuration in its log or snapshot,
//! or the initial members if there is none. A configuration entry that was overwritten has no effect any more.
//!
//! Servers with different memberships can form disjoint majorities several steps later (Figure 10). This property
//! catches the bug as soon as one server has the wrong membership.
//!
//! Witness: a server uses a configuration that it does not know to be committed.

use raft_core::{Entry, Membership, Node};

/// Returns whether a node's membership differs from the latest configuration in its log.
pub fn broken(node: &Node) -> bool {
    let entries = node.log.entries().iter();
    let named =
        entries.rev().find_map(Entry::membership).or(node.log.snapshot().membership.as_ref());
    if let Some(named) = named {
        return node.membership != *named;
    }
    // Every step runs this, so it builds no membership to compare with.
    let Membership { voters, old_voters, learners, context } = &*node.membership;
    let is_plain = old_voters.is_empty() && learners.is_empty() && context.as_slice().is_empty();
    !is_plain || *voters != node.config.voters
}

/// Returns whether a server uses a configuration that it does not know to be committed.
pub fn witnessed(node: &Node) -> bool {
    let uncommitted = node.log.entries_from(node.commit_index.next(), usize::MAX);
    uncommitted.iter().any(|entry| entry.membership().is_some())
}
