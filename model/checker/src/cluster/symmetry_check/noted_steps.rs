//! The distinct steps and restarts that raft-core has taken in a search.

use std::hash::{BuildHasher as _, Hash};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Mutex, MutexGuard, PoisonError};

use fixedbitset::FixedBitSet;
use raft_core::{Index, Input, Node, NodeId, PersistentState};
use raft_view::protocol::Memory;
use rustc_hash::FxBuildHasher;

use crate::cluster::interner::Interner;

/// The size of the cache of recent steps, which spares the threads the lock.
const RECENT: usize = 1 << 16;

/// All that a step of raft-core reads and changes.
pub(crate) type Volatile = (Node, Memory);

/// The state in which steps were taken.
#[derive(PartialEq, Eq, Hash)]
pub(crate) struct Before {
    pub(crate) volatile: Volatile,
    /// Whether it stands for every value of its [guesses](crate::cluster::guesses).
    pub(crate) has_all_guesses: bool,
}

/// A server, its disk, and the index that its state machine has applied.
pub(super) type Restart = (NodeId, PersistentState, Index);

/// The inputs of one state, by their numbers.
#[derive(Default)]
pub(super) struct Inputs {
    noted: FixedBitSet,
    pub(super) unchecked: FixedBitSet,
}

#[derive(Default)]
pub(super) struct Table {
    pub(super) states: Interner<Before>,
    pub(super) inputs: Interner<Input>,
    /// By the number of the state.
    pub(super) steps: Vec<Inputs>,
    pub(super) restarts: Interner<Restart>,
    pub(super) checked_restarts: usize,
}

impl Table {
    pub(super) fn add(&mut self, before: Before, inputs: impl IntoIterator<Item = Input>) {
        let state = self.states.add(before) as usize;
        self.steps.resize_with(self.states.len(), Inputs::default);
        let Inputs { noted, unchecked } = &mut self.steps[state];
        for input in inputs.into_iter().map(|it| self.inputs.add(it) as usize) {
            if !noted.contains(input) {
                noted.grow_and_insert(input);
                unchecked.grow_and_insert(input);
            }
        }
    }
}

pub(super) struct NotedSteps {
    recent: Box<[AtomicU64]>,
    table: Mutex<Table>,
}

impl NotedSteps {
    pub(super) fn new(is_used: bool) -> NotedSteps {
        let recent =
            std::iter::repeat_with(AtomicU64::default).take(if is_used { RECENT } else { 0 });
        NotedSteps { recent: recent.collect(), table: Mutex::default() }
    }

    pub(super) fn table(&self) -> MutexGuard<'_, Table> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn forget(&self) {
        self.recent.iter().for_each(|slot| slot.store(0, Relaxed));
        *self.table() = Table::default();
    }

    /// Returns false if a step with the same 64-bit hash was seen recently. Every step of a search pays for this, so it is
    /// not the checker's usual hash, which takes five times as long.
    pub(super) fn may_be_new(&self, step: impl Hash) -> bool {
        let step = FxBuildHasher.hash_one(step);
        let slot = &self.recent[usize::try_from(step % RECENT as u64).unwrap_or_default()];
        slot.load(Relaxed) != step && slot.swap(step, Relaxed) != step
    }
}
