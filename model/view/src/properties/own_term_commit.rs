//! **Own-term commit** (paper, section 5.4.2 and Figure 8): only log entries from the leader's
//! current term are committed by counting replicas.
//!
//! Exactly: if a server leads the same term before and after a step, the step moves `commit_index`
//! only onto an entry of that term. (Entries before it are committed with it.) A violation loses
//! data only many steps later, as in Figure 8; the property reports it at once.
//!
//! Witness: a leader knew an older term's entry to be on a majority and did not commit it.

use raft_core::{Index, Membership, TermAt};

use crate::view::View;

/// Returns whether a leader moved its commit index onto another term's entry.
pub fn broken(before: &View<'_>, after: &View<'_>) -> bool {
    after.still_leads(before)
        && after.commit != before.commit
        && after.log.term_at(after.commit) != TermAt::Present(after.term)
}

/// Returns whether a leader holds back an entry of another term that a majority of the members has. Its own log is
/// durable up to the index `durable`.
pub fn witnessed(leader: &View<'_>, members: &Membership, durable: Index) -> bool {
    let held_back = leader.commit.next();
    leader.leads().is_some()
        && members.has_majority(|id| leader.knows_replica(id, durable, held_back))
        && leader.log.term_at(held_back) != TermAt::Present(leader.term)
}
