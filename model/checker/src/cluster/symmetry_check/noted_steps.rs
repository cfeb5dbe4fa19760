//! The distinct steps that raft-core has taken in a search. Their parts are numbered by their 64-bit fingerprints.

use std::hash::{BuildHasher as _, Hash};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Mutex, MutexGuard, PoisonError};

use raft_core::{Effect, Input, Node};
use raft_view::protocol::{Memory, Protocol};
use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};

/// The size of the cache of recent steps, which spares the threads the lock.
const RECENT: usize = 1 << 16;

/// All that a step of raft-core reads and changes.
pub(crate) type Volatile = (Node, Memory);

/// Every step of a search pays for this, so it is not the checker's usual hash, which takes five times as long.
pub(super) fn fingerprint(value: impl Hash) -> u64 {
    FxBuildHasher.hash_one(value)
}

/// A step, as positions in the lists of a [`Table`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Step {
    pub(super) before: usize,
    pub(super) input: usize,
    pub(super) after: usize,
    pub(super) effects: usize,
}

pub(super) struct Numbered<T> {
    pub(super) items: Vec<T>,
    positions: FxHashMap<u64, usize>,
}

impl<T> Default for Numbered<T> {
    fn default() -> Numbered<T> {
        Numbered { items: Vec::new(), positions: FxHashMap::default() }
    }
}

impl<T> Numbered<T> {
    fn position(&mut self, fingerprint: u64, make: impl FnOnce() -> T) -> usize {
        *self.positions.entry(fingerprint).or_insert_with(|| {
            self.items.push(make());
            self.items.len() - 1
        })
    }
}

#[derive(Default)]
pub(super) struct Table {
    pub(super) nodes: Numbered<Volatile>,
    pub(super) inputs: Numbered<Input>,
    pub(super) effects: Numbered<Vec<Effect>>,
    /// The node and the input of every step, checked or not.
    known: FxHashSet<(usize, usize)>,
    pub(super) unchecked: Vec<Step>,
}

impl Table {
    fn node(&mut self, fingerprint: u64, node: &Node, memory: &Memory) -> usize {
        self.nodes.position(fingerprint, || (node.clone(), memory.clone()))
    }

    /// Returns the position of an input, unless its step from this node is known.
    fn begin(&mut self, before: usize, fingerprint: u64, input: &Input) -> Option<usize> {
        let input = self.inputs.position(fingerprint, || input.clone());
        self.known.insert((before, input)).then_some(input)
    }

    fn end(
        &mut self,
        (before, input): (usize, usize),
        (node, memory): (&Node, &Memory),
        effects: &[Effect],
    ) {
        let after = self.node(fingerprint((node, memory)), node, memory);
        let effects = self.effects.position(fingerprint(effects), || effects.to_vec());
        self.unchecked.push(Step { before, input, after, effects });
    }

    /// Takes a step that the search may have left out.
    pub(super) fn add(&mut self, protocol: &dyn Protocol, before: usize, input: Input) {
        if let Some(position) = self.begin(before, fingerprint(&input), &input) {
            let ((mut node, mut memory), mut effects) =
                (self.nodes.items[before].clone(), Vec::new());
            protocol.step(&mut node, &mut memory, input, &mut effects);
            self.end((before, position), (&node, &memory), &effects);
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

    /// Returns false if this fingerprint was seen recently.
    pub(super) fn may_be_new(&self, step: u64) -> bool {
        let slot = &self.recent[usize::try_from(step % RECENT as u64).unwrap_or_default()];
        slot.load(Relaxed) != step && slot.swap(step, Relaxed) != step
    }

    /// Takes a step of a search, and notes it.
    pub(super) fn take(
        &self,
        protocol: &dyn Protocol,
        (node, memory): (&mut Node, &mut Memory),
        input: Input,
        effects: &mut Vec<Effect>,
    ) {
        let (of_node, of_input) = (fingerprint((&*node, &*memory)), fingerprint(&input));
        let begin = || {
            let mut table = self.table();
            let before = table.node(of_node, node, memory);
            Some((before, table.begin(before, of_input, &input)?))
        };
        let new = self.may_be_new(fingerprint((of_node, of_input))).then(begin).flatten();
        let earlier = effects.len();
        protocol.step(node, memory, input, effects);
        if let Some(step) = new {
            self.table().end(step, (node, memory), &effects[earlier..]);
        }
    }
}
