//! Cells and their keys.
//!
//! All runs that arrive at the same key share one cell, in which their servers' states combine freely. So a key with
//! more detail is more precise, and a key with less detail needs fewer cells. The servers' terms, votes and disks are
//! not in the key, but in the states of the sets.
//!
//! For soundness, the key needs only the history, the budgets, the winner and the barred servers. Its other fields
//! separate runs whose states would raise a false alarm if they were combined.
//!
//! # Stale reads
//!
//! A read is stale if it misses an entry that was committed before the read began. Sorting by term hides this: it moves
//! a deposed leader's read before the commit of the later term. So each served read also starts a *read branch* of
//! cells. In that branch, the leader and the peers that confirmed the read are *barred*: they take no further step.
//! They were still in the read's term after the read began, so a later term's commit in which one of them takes part
//! cannot precede the read. A commit without them can precede it, and so raises an alarm.

use raft_core::Entry;
use raft_view::history::History;

use super::ghost::MAX_SERVERS;
use super::label::Share;
use super::sets::{Id, SetId};
use crate::cluster::budget::Used;
use crate::cluster::interner::Interner;

/// The part of the key that describes one server. Servers of one block that have equal slots are interchangeable, and
/// share one set of states.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct Slot {
    /// Whether the server has won the election of this term.
    pub(super) is_winner: bool,
    /// Whether the winner has counted this server's vote.
    pub(super) has_voted: bool,
    /// For each *epoch*: how many entries of that epoch's latest commit the server has acknowledged. An epoch is a
    /// stretch of the log with the same voters. Epochs are numbered from 0, and a joint configuration has an odd
    /// number. The array is indexed by that number modulo its length.
    shares: [Share; 8],
    /// Whether the server takes no further step, because it has served or confirmed the read of this read branch.
    pub(super) is_barred: bool,
}

impl Slot {
    /// Records how much of a commit in `epoch` the server has acknowledged.
    pub(super) fn note_commit(&mut self, epoch: u8, share: Share) {
        let epoch = usize::from(epoch) % self.shares.len();
        self.shares[epoch] = share;
        // A quorum of a joint configuration includes a quorum of the old voters, so this commit supersedes the latest
        // commit of the preceding epoch.
        if epoch % 2 == 1 {
            self.shares[epoch - 1] = Share::Nothing;
        }
    }
}

/// The values that all combinations of states in a cell share.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(super) struct Key {
    pub(super) history: Id,
    pub(super) used: Used,
    /// The log of this term's winner, as an id in `Values::logs`. `None` while the term has no winner.
    pub(super) log: Option<Id>,
    /// The logs of the winners of all earlier terms, as an id in `Values::earlier_logs`.
    earlier_logs: Option<Id>,
    /// The reads that this term's winner has accepted, as bits.
    pub(super) accepted: u8,
    pub(super) slots: [Slot; MAX_SERVERS],
}

/// The interned values that keys refer to by id. They are kept from one term to the next.
#[derive(Default)]
pub(super) struct Values {
    pub(super) histories: Interner<History>,
    pub(super) logs: Interner<Vec<Entry>>,
    /// Linked lists of the winners' logs. Each pair stands for one term: it holds the id of the list for the earlier
    /// terms, and the id of the log of this term's winner.
    earlier_logs: Interner<(Option<Id>, Option<Id>)>,
}

impl Key {
    pub(super) fn initial(history: History, values: &mut Values) -> Key {
        Key { history: values.histories.add(history), ..Key::default() }
    }

    pub(super) fn winner(&self) -> Option<usize> {
        self.slots.iter().position(|it| it.is_winner)
    }

    /// Returns whether the cell is in a read branch, whose purpose is to find out whether a served read can be stale.
    pub(super) fn follows_read(&self) -> bool {
        self.slots.iter().any(|it| it.is_barred)
    }

    /// Returns the key that this cell has when the next term begins. That key has no winner, no counted votes and no
    /// pending reads.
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

    /// Returns the cell's position in the order of expansion. A step rarely leads to a cell of a lower rank. So a cell
    /// seldom grows after it has been expanded, and seldom has to be expanded again.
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

/// The content of a cell. It stands for every combination of one element from each server's set. In each combination,
/// all of the cell's letters are in flight, and so are Raft's messages of all earlier terms.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Cell {
    /// The set of elements of each server, by place.
    pub(super) sets: [SetId; MAX_SERVERS],
    pub(super) letters: SetId,
}
