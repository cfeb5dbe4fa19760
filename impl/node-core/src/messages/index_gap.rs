//! Tells the history of a restored cluster from the former one, by the [gap](crate::storage::index_gap) between their indexes.

use raft_core::{Index, Log, Message};

use crate::types::SnapshotName;

/// The smallest gap. A cluster that writes 10,000 entries a second needs three years for it.
pub(crate) const GAP: u64 = 1_000_000_000_000;

/// Returns whether a message is from a leader or a candidate of another history than that of `log`, which may have
/// begun with a `backup`. Earlier entries would be acknowledged here, because their indexes count as compacted. A later
/// snapshot would replace the state.
///
/// A server that has joined does not know where its history began. But no server of it is half a gap away.
pub(crate) fn is_foreign(message: &Message, log: &Log, backup: Option<SnapshotName>) -> bool {
    let index = match message {
        Message::AppendEntries(request) => request.leader_commit,
        Message::InstallSnapshot(request) => request.snapshot.last_included_index,
        Message::RequestVote(request) => request.last_log.index,
        Message::PreVote(request) => request.last_log.index,
        _ => return false,
    };
    let last = log.last_index();
    backup.is_some_and(|first| index < first.last_included.index)
        || (last > Index::ZERO && index.0.abs_diff(last.0) > GAP / 2)
}

/// Returns whether there is a gap between two logs that end at these indexes. An empty log belongs to no history yet.
pub fn separates(one: Index, other: Index) -> bool {
    one.min(other) > Index::ZERO && one.0.abs_diff(other.0) > GAP / 2
}

#[cfg(test)]
mod tests {
    use raft_core::{LogPosition, PreVote, Snapshot, Term};

    use super::*;

    #[test]
    fn a_server_that_has_joined_ignores_other_histories_as_soon_as_it_has_one() {
        let ignores = |own, theirs| {
            let base = Snapshot { last_included_index: Index(own), ..Snapshot::none() };
            let last_log = LogPosition { term: Term(9), index: Index(theirs) };
            let message = Message::PreVote(PreVote { term: Term(9), last_log });
            is_foreign(&message, &Log::new(base, Vec::new()), None)
        };
        assert!(ignores(GAP, 1200) && ignores(GAP, 2 * GAP));
        assert!(
            !ignores(0, GAP) && !ignores(GAP + 1_000_000, GAP) && !ignores(GAP, GAP + 1_000_000)
        );
    }
}
