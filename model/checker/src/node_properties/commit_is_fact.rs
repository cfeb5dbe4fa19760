//! **Commit is a fact** (paper, Figure 2, State): `commit_index` is the highest log entry *known to
//! be committed*.
//!
//! Exactly: according to the [history](raft_view::history), some leader has committed the entry at each server's
//! `commit_index`, and therefore, by Log Matching, all entries before it. This catches bugs earlier than State Machine
//! Safety, which is violated only once two servers disagree.
//!
//! Witness: a server other than a leader has a `commit_index` above 0.

use raft_view::history::History;

use crate::cluster::unfolded_server::UnfoldedServer;

/// Returns whether a server's commit index points to an entry that no leader has committed.
pub fn broken(view: &UnfoldedServer, history: &History) -> bool {
    let Some(place) = view.commit.0.checked_sub(1) else {
        return false;
    };
    let place = usize::try_from(place).unwrap_or(usize::MAX);
    let decided = history.decided.get(place).filter(|decided| decided.committed_in.is_some());
    decided.is_none_or(|decided| !view.log.view().has(view.commit, &decided.entry))
}

/// Returns whether a server other than a leader has a commit index above 0.
pub fn witnessed(view: &UnfoldedServer) -> bool {
    view.leads.is_none() && view.commit.0 > 0
}
