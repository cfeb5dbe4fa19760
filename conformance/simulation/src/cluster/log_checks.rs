//! Log Matching and Leader Append-Only, by what a step has changed. To compare whole logs after every step would take
//! longer than the simulation.

use std::collections::BTreeMap;

use raft_core::{Effect, Entry, Index, Log, LogPosition, LogWrite, NodeId, Term, TermAt, Write};

/// Returns the first index that a step may have changed in a log that ended at `last`.
pub(super) fn first_changed(last: LogPosition, effects: &[Effect]) -> Index {
    let written = effects.iter().filter_map(|effect| match effect {
        Effect::Persist { write: Write { log: Some(write), .. }, .. } => match write {
            LogWrite::Append { first, .. } => Some(*first),
            LogWrite::Compact(_) | LogWrite::Install(_) => None,
        },
        _ => None,
    });
    written.fold(last.index.next(), Index::min)
}

/// Returns an index at which a step has overwritten or removed an entry of a log that ended at `last`.
pub(super) fn changed_by_leader(last: LogPosition, first: Index, log: &Log) -> Option<Index> {
    let is_kept = match log.term_at(last.index) {
        TermAt::Compacted => true,
        TermAt::Present(term) => term == last.term,
        TermAt::Beyond => false,
    };
    (first <= last.index || !is_kept).then_some(first.min(last.index))
}

/// Every entry that a log has had, with the term before it and the first server that had it. If all logs agree in
/// these, Log Matching follows by induction (paper, section 5.3).
#[derive(Debug, Default)]
pub(super) struct KnownEntries(BTreeMap<LogPosition, (Entry, Term, NodeId)>);

impl KnownEntries {
    /// Compares the entries of a log from `first` on with the known ones, and adds those that are new.
    pub(super) fn compare(&mut self, id: NodeId, log: &Log, first: Index) -> Result<(), String> {
        let mut index = first.max(log.base().index.next());
        while let Some(entry) = log.entry(index)
            && let TermAt::Present(follows) = log.term_at(index.prev())
        {
            let known = self.0.entry(LogPosition { term: entry.term, index });
            let (known, known_follows, other) =
                known.or_insert_with(|| (entry.clone(), follows, id));
            if (&*known, *known_follows) != (entry, follows) {
                return Err(format!(
                    "at {index} {id} has {entry:?} after an entry of term {follows}, and {other} had {known:?} \
                     after one of term {known_follows}"
                ));
            }
            index = index.next();
        }
        Ok(())
    }
}
