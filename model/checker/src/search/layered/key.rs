//! The key of a cell. It has no disk.
//!
//! Soundness needs the history, the budgets, the winner and the barred servers. The rest only keeps runs apart whose mixture
//! would raise a false alarm.

use raft_core::Entry;
use raft_view::history::History;

use super::ghost::MAX_SERVERS;
use super::label::Share;
use super::sets::{Id, SetId};
use crate::cluster::budget::Used;
use crate::cluster::interner::Interner;

/// What the key says about one server. The servers of a block that agree on it share one set.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct Slot {
    /// Whether it has won this term, and whether the winner has counted its vote.
    pub(super) is_winner: bool,
    pub(super) has_voted: bool,
    /// Its share of the latest commit in each epoch of the voters, modulo their number.
    shares: [Share; 8],
    /// Whether it takes no further step, because it was in the term of a served read after that read began. All its steps
    /// in later terms follow the start of the read. So if the others can commit without it, the read can be stale.
    pub(super) is_barred: bool,
}

impl Slot {
    pub(super) fn note_commit(&mut self, epoch: u8, share: Share) {
        let epoch = usize::from(epoch) % self.shares.len();
        self.shares[epoch] = share;
        // A joint quorum includes a quorum of the voters before it.
        if epoch % 2 == 1 {
            self.shares[epoch - 1] = Share::Nothing;
        }
    }
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(super) struct Key {
    pub(super) history: Id,
    pub(super) used: Used,
    /// The log of this term's winner, and the logs of the winners of all earlier terms.
    pub(super) log: Option<Id>,
    earlier_logs: Option<Id>,
    /// The reads that this term's winner has accepted, as bits.
    pub(super) accepted: u8,
    pub(super) slots: [Slot; MAX_SERVERS],
}

/// The values that keys refer to. They outlast the terms.
#[derive(Default)]
pub(super) struct Values {
    pub(super) histories: Interner<History>,
    pub(super) logs: Interner<Vec<Entry>>,
    earlier_logs: Interner<(Option<Id>, Option<Id>)>,
}

impl Key {
    pub(super) fn initial(history: History, values: &mut Values) -> Key {
        Key { history: values.histories.add(history), ..Key::default() }
    }

    pub(super) fn winner(&self) -> Option<usize> {
        self.slots.iter().position(|it| it.is_winner)
    }

    /// Returns whether the cell only asks whether a served read can be stale.
    pub(super) fn follows_read(&self) -> bool {
        self.slots.iter().any(|it| it.is_barred)
    }

    /// Returns the key with which the next term begins. It forgets the election, and the pending reads.
    pub(super) fn in_next_term(self, values: &mut Values) -> Key {
        let mut history = values.histories[self.history].clone();
        history.reads.clear();
        Key {
            history: values.histories.add(history),
            used: self.used,
            log: None,
            earlier_logs: Some(values.earlier_logs.add((self.earlier_logs, self.log))),
            accepted: 0,
            slots: self.slots.map(|it| Slot { is_winner: false, has_voted: false, ..it }),
        }
    }

    /// Orders the keys of a term so that a step rarely leads to an earlier one, and few cells are expanded twice.
    pub(super) fn rank(&self, values: &Values) -> [usize; 4] {
        let Used { proposals, reads, crashes, snapshots, transfers, changes, .. } = self.used;
        [
            self.winner().is_some().into(),
            [proposals, reads, crashes, snapshots, transfers, changes]
                .map(usize::from)
                .iter()
                .sum(),
            self.log.map_or(0, |it| values.logs[it].len()),
            values.histories[self.history].decided.len(),
        ]
    }
}

/// Every combination of one element for each server, with all of these letters and all older messages in flight.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Cell {
    pub(super) sets: [SetId; MAX_SERVERS],
    pub(super) letters: SetId,
}
