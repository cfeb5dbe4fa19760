//! One server without a cluster, and what can happen to it.

use raft_core::{Entry, Index, Input, Mark, Node, Term};
use raft_view::obligations::Stored;
use raft_view::obligations::whole_log::up_to;
use raft_view::snapshot_data::decode;

/// A node, with the entries that its snapshot has replaced.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LoneServer {
    /// The node.
    pub node: Node,
    /// Its whole log.
    pub log: Vec<Entry>,
}

/// What happens to a server.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Stimulus {
    /// It gets an input. With AppendEntries or InstallSnapshot come the entries that the request stands for: the
    /// sender's whole log, up to the last entry that the request covers.
    Input(Input, Vec<Entry>),
    /// It starts from a disk that has its term, its vote and its log. Its state machine has kept the entries up to
    /// its commit index.
    Restart,
}

impl LoneServer {
    /// Returns the server of a node whose snapshot has the [data of the model](raft_view::snapshot_data).
    pub fn of(node: Node) -> LoneServer {
        let mut log = decode(&node.log.snapshot().handle);
        log.extend_from_slice(node.log.entries());
        LoneServer { node, log }
    }
}

/// Returns the least that a node believes a crash to leave: one state for its newest durable write, and one for each
/// write in flight.
///
/// A real disk has more, such as an earlier term, or entries that are being overwritten. No obligation is harder to
/// keep for that, so the worst disk stands for all.
pub(crate) fn least_disk<'s>(node: &Node, log: &'s [Entry]) -> impl Iterator<Item = Stored<'s>> {
    let disk = &node.disk;
    (disk.durable.0..=disk.issued.0).map(Mark).map(move |mark| {
        let has_vote = disk.unsynced_vote.is_none_or(|written| written <= mark);
        let lost = disk.unsynced.iter().find(|part| part.mark > mark);
        Stored {
            term: if has_vote { node.current_term } else { Term(0) },
            voted_for: node.voted_for.filter(|_| has_vote),
            log: lost.map_or(log, |part| up_to(log, Index(part.first.0.saturating_sub(1)))),
            snapshot: node.log.snapshot().last_included_index,
        }
    })
}
