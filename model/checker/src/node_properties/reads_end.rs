//! The clause of the [**reads**](raft_view::properties::reads) property that cannot be checked on views: a read that a
//! leader has accepted is served or refused, unless its server stops.

use raft_view::history::Fact;

use crate::cluster::server::Server;

/// Returns whether a step dropped a pending read without serving or refusing it.
pub fn forgotten(before: &Server, after: &Server, facts: &[Fact]) -> bool {
    before.pending_reads().any(|read| {
        let ended = |fact: &Fact| {
            matches!(fact, Fact::ReadServed(id, _) | Fact::ReadEnded(id) if *id == read)
        };
        after.pending_reads().all(|waiting| waiting != read) && !facts.iter().any(ended)
    })
}
