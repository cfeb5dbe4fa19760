//! **The latest members decide** (paper, section 6): a server always uses the latest configuration in its
//! log, regardless of whether the entry is committed.
//!
//! Exactly: after each step and each start, a server's members are those of the last configuration in its log
//! or snapshot, or the founders if there is none. An overwritten configuration has no effect any more.
//!
//! Two servers with different members can decide alone several steps later (Figure 10); one server with the
//! wrong members is enough to break this property.
//!
//! Witness: a server uses a configuration that it does not know to be committed.

use raft_core::{Entry, Membership, Node};

/// Returns whether a server uses other members than the latest ones in its log.
pub fn broken(node: &Node) -> bool {
    let entries = node.log.entries().iter();
    let named =
        entries.rev().find_map(Entry::membership).or(node.log.snapshot().membership.as_ref());
    match named {
        Some(named) => node.membership != *named,
        None => *node.membership != Membership::of_voters(node.config.voters.clone()),
    }
}

/// Returns whether a server uses a configuration that it does not know to be committed.
pub fn witnessed(node: &Node) -> bool {
    let uncommitted = node.log.entries_from(node.commit_index.next(), usize::MAX);
    uncommitted.iter().any(|entry| entry.membership().is_some())
}
