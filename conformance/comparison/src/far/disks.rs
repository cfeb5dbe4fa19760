//! Restarts from the disk of a far state, and writes to it.

use std::sync::Arc;

use raft_comparison_case::Case;
use raft_core::{
    DISK_LIMIT, Entry, Index, Log, LogWrite, Node, Payload, PersistentState, Term, VoteRecord,
    Write,
};

use super::dice::Dice;
use super::offers::{damage, index};
use super::states::{entries, snapshot};

pub(super) fn stored(node: &Node) -> PersistentState {
    let (current_term, voted_for) = (node.current_term, node.voted_for);
    PersistentState::new(current_term, voted_for, node.log.clone())
}

/// Returns a restart. Half of them have one thing changed, which is mostly wrong then.
pub(super) fn restart(dice: &mut Dice, node: &Node) -> Case {
    let (mut config, mut disk) = (node.config.clone(), stored(node));
    let (mut snapshot, mut entries) = (node.log.snapshot().clone(), node.log.entries().to_vec());
    let mut applied = dice.within(node.log.base().index.0, node.log.last_index().0);
    let limit = dice.mostly(40, DISK_LIMIT).min(DISK_LIMIT + DISK_LIMIT / 2);
    match dice.uniform(0, 27) {
        0 => config.id = dice.one_of([]),
        1 => config.limits.batch = 0,
        2 => config.limits.window = 0,
        3 => disk.current_term = Term(dice.beside(node.log.last().term.0)),
        4 => disk.current_term = Term(limit),
        5 => (snapshot.last_included_index, applied) = (Index(limit), limit),
        6 => snapshot.last_included_term = Term(dice.beside(snapshot.last_included_term.0)),
        7 => snapshot.membership = Some(Arc::default()),
        8 => {
            entries.push(Entry { term: Term(limit), payload: Payload::Noop });
            disk.current_term = Term(limit);
        }
        9 => (snapshot.last_included_index, applied) = (Index::ZERO, 0),
        10 | 11 if !entries.is_empty() => damage(dice, &mut entries),
        12 | 13 => applied = index(dice, node),
        _ => {}
    }
    disk.log = Log::new(snapshot, entries);
    Case::Restart { config, disk, applied: Index(applied) }
}

/// Returns any write, also one that no step would issue.
pub(super) fn write(dice: &mut Dice, node: &Node) -> Case {
    let voted_for = dice.percent(50).then(|| dice.server());
    let vote = dice.percent(50).then(|| VoteRecord::new(Term(dice.any()), voted_for));
    let (place, term, count) = (Index(index(dice, node)), node.current_term, dice.size(u64::MAX));
    let log = match dice.uniform(0, 6) {
        0 => None,
        1 => Some(LogWrite::Install(snapshot(dice, place, term))),
        2 | 3 => Some(LogWrite::Compact(snapshot(dice, place, term))),
        _ => {
            let entries = entries(dice, count, term.0, 0, term.0);
            Some(LogWrite::Append { first: place.next(), entries })
        }
    };
    Case::Write { disk: stored(node), write: Write { vote, log } }
}
