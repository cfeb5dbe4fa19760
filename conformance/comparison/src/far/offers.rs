//! What a leader could offer a far state: entries or a snapshot. Some of it is wrong in one place.

use std::sync::Arc;

use raft_core::{
    AppendEntries, Entry, Index, InstallSnapshot, LogPosition, Membership, Node, Payload,
    ReadRound, Term, TermAt,
};

use super::dice::{Dice, length};
use super::states::{MAX_LOOKUPS, entries, last_change, snapshot};

/// Returns an index at which something begins or ends in a node, or one between or beside those.
pub(super) fn index(dice: &mut Dice, node: &Node) -> u64 {
    let (base, commit, last) =
        (node.log.base().index.0, node.commit_index.0, node.log.last_index().0);
    let landmarks = [base, commit, last, last, node.durable_index().0, node.last_applied.0];
    let landmark = match dice.uniform(0, 19) {
        0..=3 => return dice.within(base, last),
        4..=7 => return dice.within(commit, last),
        8 => return dice.within(0, base),
        9 | 10 => last_change(&node.log),
        _ => dice.pick(&landmarks),
    };
    dice.mostly(70, landmark)
}

/// Returns a position of a log of a server in `term`. It is mostly one of the node's log.
pub(super) fn position(dice: &mut Dice, node: &Node, index: u64, term: Term) -> LogPosition {
    let (base, last) = (node.log.base().term.0, node.log.last().term.0);
    let fitting = match node.log.term_at(Index(index)) {
        _ if index == 0 => 0,
        TermAt::Present(own) if dice.percent(70) => own.0,
        TermAt::Present(own) if dice.percent(50) => {
            let (lower, higher) = (dice.within(1, own.0), dice.within(own.0, term.0));
            dice.pick(&[lower, higher])
        }
        TermAt::Present(_) => {
            let other = dice.within(node.log.base().index.0, node.log.last_index().0);
            let other = node.log.entry(Index(other)).map_or(base, |entry| entry.term.0);
            dice.mostly(50, other).min(term.0).max(1)
        }
        TermAt::Compacted => dice.within(1, base),
        TermAt::Beyond => dice.within(last.max(1), term.0),
    };
    LogPosition { term: Term(dice.mostly(96, fitting)), index: Index(index) }
}

pub(super) fn append_entries(dice: &mut Dice, node: &Node, term: Term) -> AppendEntries {
    let (log, base) = (&node.log, node.log.base());
    let prev = match dice.uniform(0, 9) {
        0 => base.index.0.saturating_sub(dice.size(u64::MAX)),
        _ => index(dice, node),
    };
    let prev_log = position(dice, node, prev, term);
    let mut entries = known_entries(dice, node, prev);
    let end = Index(prev).plus(entries.len());
    let newest = entries.last().map_or(prev_log.term, |entry| entry.term).0.clamp(1, u64::MAX / 2);
    let replaced = log.entry(end.next()).map(|entry| entry.term.0);
    let first_term = match replaced {
        Some(own) if own > newest && dice.percent(30) => dice.within(newest, own - 1),
        Some(own) if own < term.0 => dice.within(own + 1, term.0).min(u64::MAX / 2),
        _ => dice.within(newest, term.0).min(u64::MAX / 2),
    };
    // Entries of the term that the log has there are looked up too.
    let max = if replaced == Some(first_term) { lookups(dice, node) } else { u64::MAX };
    let count = if dice.percent(25) { 0 } else { dice.size(max).max(1) };
    let rises = dice.distance(count);
    entries.extend(self::entries(dice, count, first_term, rises, term.0));
    if !entries.is_empty() && dice.percent(10) {
        damage(dice, &mut entries);
    }
    let last_new = Index(prev).plus(entries.len()).0;
    let leader_commit = match dice.uniform(0, 2) {
        0 => index(dice, node),
        1 => dice.within(prev, last_new),
        _ => dice.mostly(50, last_new),
    };
    let (leader_commit, read_round) = (Index(leader_commit), ReadRound(dice.any()));
    AppendEntries { term, prev_log, entries, leader_commit, read_round }
}

/// Returns how many entries of a request may be in the log already. Now and then it may take long.
fn lookups(dice: &mut Dice, node: &Node) -> u64 {
    dice.weighted(&[(MAX_LOOKUPS, 7), (16 * MAX_LOOKUPS, 1)])
        / (node.log.entries().len() as u64 + 1)
}

/// Returns entries after `prev` that the node has already, in its snapshot or in its log.
fn known_entries(dice: &mut Dice, node: &Node, prev: u64) -> Vec<Entry> {
    let (log, base) = (&node.log, node.log.base());
    let compacted = base.index.since(Index(prev));
    let noop = Entry { term: base.term, payload: Payload::Noop };
    if compacted > dice.scale {
        return vec![noop; length(dice.size(u64::MAX))];
    }
    let (all, committed) =
        (log.last_index().since(Index(prev)), node.commit_index.since(Index(prev)));
    let count = match dice.uniform(0, 9) {
        0 => dice.within(0, all),
        1 | 2 => all,
        _ => dice.within(committed, all),
    };
    let from_log = count.saturating_sub(compacted).min(lookups(dice, node));
    let from_log = log.entries_from(Index(prev).max(base.index).next(), length(from_log));
    [&vec![noop; length(compacted.min(count))], from_log].concat()
}

/// Makes entries wrong at any one place.
pub(super) fn damage(dice: &mut Dice, entries: &mut [Entry]) {
    let place = length(dice.within(0, entries.len() as u64 - 1));
    let (term, other) = (entries[place].term, Term(dice.beside(entries[place].term.0)));
    match dice.uniform(0, 3) {
        0 => entries[place].payload = Payload::Membership(Arc::new(Membership::default())),
        1 => entries[place].term = other,
        // The terms still ascend, and contradict those of the log from here on.
        _ => entries[place..].iter_mut().for_each(|it| it.term = it.term.max(term.next())),
    }
}

pub(super) fn install_snapshot(dice: &mut Dice, node: &Node, term: Term) -> InstallSnapshot {
    let last = node.log.last_index().0;
    let index = match dice.uniform(0, 3) {
        0 => last.saturating_add(dice.distance(u64::MAX / 8)),
        _ => index(dice, node),
    };
    let end = position(dice, node, index, term);
    let mut snapshot = snapshot(dice, end.index, end.term);
    if dice.percent(3) {
        snapshot.membership = Some(Arc::default());
    }
    InstallSnapshot { term, snapshot, read_round: ReadRound(dice.any()) }
}
