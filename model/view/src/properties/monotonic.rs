//! **Monotonic** (paper, Figure 2, State): some numbers increase monotonically, and some must stay
//! in order.
//!
//! Exactly: the term on the disk never decreases; the term, `commit_index` and `last_applied` of a
//! process never do; `match_index` never does within a leadership, and `next_index` is above it;
//! `commit_index` is at most the last index; the snapshot reaches at most to `commit_index`.
//!
//! Witness: a leader received an acknowledgement of less than it already knew.

use raft_core::{AppendOutcome, Message};
use raft_trace::{Action, Envelope};

use crate::view::{Progress, View};

/// Returns whether a disk went back to an earlier term.
pub fn disk_broken(before: &View<'_>, after: &View<'_>) -> bool {
    after.term < before.term
}

/// Returns whether a number of a process decreased or got out of order.
pub fn broken(before: &View<'_>, after: &View<'_>) -> bool {
    violation(before, after).is_some()
}

/// Says in a sentence which number of a process decreased or got out of order. Tables do not show all of them.
pub fn violation(before: &View<'_>, after: &View<'_>) -> Option<String> {
    let own = [
        ("term", before.term.0, after.term.0),
        ("commit index", before.commit.0, after.commit.0),
        ("applied index", before.applied.0, after.applied.0),
    ];
    if let Some((name, was, is)) = own.into_iter().find(|(_, was, is)| is < was) {
        return Some(format!("The {name} decreases from {was} to {is}."));
    }
    for &Progress { follower, match_index, next_index, .. } in &after.followers {
        let earlier = before.progress(follower).filter(|_| after.still_leads(before));
        if let Some(was) = earlier.map(|it| it.match_index).filter(|was| match_index < *was) {
            return Some(format!(
                "The match index of {follower} decreases from {was} to {match_index}."
            ));
        }
        if next_index <= match_index {
            let side = if next_index < match_index { "below" } else { "at" };
            return Some(format!(
                "The next index of {follower} is {next_index}, {side} its match index {match_index}."
            ));
        }
    }
    let (base, commit, last) = (after.log.base.index, after.commit, after.log.last().index);
    if commit < base {
        return Some(format!("The commit index is {commit}, but the snapshot ends at {base}."));
    }
    (commit > last).then(|| format!("The commit index is {commit}, but the log ends at {last}."))
}

/// Returns whether an acknowledgement came late.
pub fn witnessed(before: &View<'_>, action: &Action) -> bool {
    let Action::Deliver(Envelope { from, message: Message::AppendEntriesReply(reply), .. }) =
        action
    else {
        return false;
    };
    let AppendOutcome::Matched { match_index } = reply.outcome else {
        return false;
    };
    reply.term == before.term
        && before.progress(*from).is_some_and(|known| match_index < known.match_index)
}
