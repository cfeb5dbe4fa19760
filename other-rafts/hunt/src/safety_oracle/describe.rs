//! Formats servers and entries for violation messages.

use itertools::Itertools as _;
use raft_core::{Entry, Index, Membership, NodeId};
use raft_view::notation::describe_entry;
use raft_view::obligations::whole_log::up_to;

use crate::safety_oracle::ghost_state::Step;

pub(crate) fn servers(servers: impl IntoIterator<Item = NodeId>) -> String {
    let list = servers.into_iter().join(", ");
    if list.is_empty() { "nobody".to_owned() } else { list }
}

pub(crate) fn voters(members: &Membership) -> String {
    let new = servers(members.voters.iter().copied());
    if members.is_joint() {
        format!("{} jointly with {new}", servers(members.old_voters.iter().copied()))
    } else {
        new
    }
}

/// Describes the entry at `index` of a log that starts at index 1, for example `a2 at index 3`.
pub(crate) fn entry(log: &[Entry], index: Index) -> String {
    let entry = up_to(log, index).last().filter(|_| index.0 <= log.len() as u64);
    entry.map_or(format!("index {index}"), |it| format!("{} at index {index}", describe_entry(it)))
}

/// Returns the verb for a step in which a server lost its unsynced state.
pub(crate) fn after_loss(step: &Step<'_>) -> &'static str {
    if step.restarts { "restarts" } else { "continues" }
}
