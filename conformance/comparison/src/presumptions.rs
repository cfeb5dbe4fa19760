//! The states that the model is for. Raft-core searches in what is ordered, and the model looks at every item, so
//! they may differ in a state that no server can be in.

use itertools::Itertools as _;
use raft_comparison_case::Case;
use raft_core::{Index, Node, Role};

/// Decides whether the node of a step has the shape that a restart gives it and that every step keeps. A restart and
/// a write take any arguments.
pub fn is_presumed(case: &Case) -> bool {
    let Case::Step { node, .. } = case else { return true };
    let Node { config, log, commit_index, last_applied, apply_requested, .. } = node;
    let indexes = [log.base().index, *apply_requested, *commit_index, log.last_index()];
    let terms = log.entries().iter().map(|entry| entry.term);
    [log.base().term].into_iter().chain(terms).chain([node.current_term]).is_sorted()
        && (log.base().index.0 == 0) == (log.base().term.0 == 0)
        && log.entries().iter().all(|entry| entry.term.0 > 0)
        && indexes.is_sorted()
        && last_applied <= apply_requested
        && config.limits.batch.min(config.limits.window) > 0
        && node.membership == config.membership_at(log, log.last_index())
        && writes_ascend(node)
        && role_fits(node)
}

fn writes_ascend(node: &Node) -> bool {
    let disk = &node.disk;
    let parts = || disk.unsynced.iter();
    let mut marks = parts().map(|part| part.mark).chain(disk.unsynced_vote);
    disk.durable <= disk.issued
        && marks.all(|mark| disk.durable < mark && mark <= disk.issued)
        && parts().tuple_windows().all(|(one, next)| one.first < next.first && one.mark < next.mark)
        && parts().all(|part| Index::ZERO < part.first && part.first <= node.log.last_index())
}

fn role_fits(node: &Node) -> bool {
    let has_own_vote = node.voted_for == Some(node.id()) && node.current_term.0 > 0;
    match &node.role {
        Role::Follower { .. } | Role::PreCandidate { .. } => true,
        Role::Candidate { .. } => has_own_vote,
        Role::Leader(leadership) => {
            has_own_vote
                && !node.membership.voters.is_empty()
                && leadership.followers.keys().copied().eq(node.peers())
                && leadership.followers.values().all(|it| it.match_index < *it.next_index)
        }
    }
}
