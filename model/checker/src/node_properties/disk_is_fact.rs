//! **The disk is a fact** (paper, Figure 2, "Persistent state on all servers"): a server knows the contents of its
//! disk, and all its persistent state is either on the disk or in a pending write.
//!
//! Exactly, for a server that is up: applying the pending writes to the disk yields the node's current term, vote and
//! log. Also, the log on disk matches the node's log up to the index that the node considers durable. The second clause
//! fails if the node credits a completed write to entries that have since overwritten the written ones (an ABA
//! problem).
//!
//! Witness: a write that appends to the log is pending.

use raft_core::{Log, LogWrite, TermAt};

use crate::cluster::server::Server;

/// Returns whether a node's state disagrees with its disk and its pending writes.
pub fn broken(server: &Server) -> bool {
    failed_clause(server).is_some()
}

pub(crate) fn failed_clause(server: &Server) -> Option<&'static str> {
    let process = server.process.as_ref()?;
    let node = &process.node;
    let mut image = server.disk.clone();
    process.writes.iter().for_each(|(_, write)| image.write(write));
    if image.variant != node.variant_durable {
        return Some("the variant's durable state is neither on the disk nor being written");
    }
    let written = image.current_term == node.current_term
        && image.voted_for == node.voted_for
        && image.log == node.log;
    if !written {
        return Some("the term, the vote or the log is neither on the disk nor being written");
    }
    (!agree_up_to_durable(&node.log, &server.disk.log, node.durable_index().0))
        .then_some("the server takes entries for durable that its disk lacks")
}

/// Returns whether two logs have the same terms up to the index `durable`. Entries that either log has compacted were
/// committed, and are not compared.
fn agree_up_to_durable(log: &Log, disk: &Log, durable: u64) -> bool {
    let from = log.base().index.max(disk.base().index).0;
    (from..=durable).map(raft_core::Index).all(|index| match log.term_at(index) {
        // The log is a snapshot that is not durable yet, so the node claims nothing about the disk.
        TermAt::Compacted => true,
        TermAt::Present(_) => log.term_at(index) == disk.term_at(index),
        TermAt::Beyond => false,
    })
}

/// Returns whether a write that appends to the log is pending.
pub fn witnessed(server: &Server) -> bool {
    let mut writes = server.process.iter().flat_map(|process| &process.writes);
    writes.any(|(_, write)| matches!(write.log, Some(LogWrite::Append { .. })))
}
