//! A sharded hash table of the cells that are queued for expansion or may still grow, indexed by key.

use std::hash::{BuildHasher as _, Hash};
use std::sync::{Mutex, PoisonError};

use hashbrown::HashTable;
use rustc_hash::FxBuildHasher;

use super::messages::Network;
use super::state_sets::{SetId, StateSets};
use crate::lock::lock;
use crate::system::MAX_SERVERS;

const SHARDS: usize = 256;

/// The complete key of a cell: the partition's key, and the ids of the used budgets and of the history.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct FullKey<K> {
    pub(super) key: K,
    pub(super) used: u32,
    pub(super) history: u32,
}

#[derive(Clone, Default)]
pub(super) struct Content {
    pub(super) states: [SetId; MAX_SERVERS],
    pub(super) network: Network,
}

impl Content {
    /// Adds the states and messages of `other`, and returns whether any of them is new.
    pub(super) fn extend(&mut self, other: &Content, sets: &StateSets) -> bool {
        let before = self.states;
        self.states = std::array::from_fn(|place| sets.union(before[place], other.states[place]));
        self.network.extend(&other.network) || self.states != before
    }
}

struct Stored<K> {
    key: FullKey<K>,
    content: Content,
    stage: u64,
    is_waiting: bool,
    /// The cell's contribution to the statistics, as of its last expansion.
    size: Size,
}

/// The statistics of one cell, or their sum over many cells.
#[derive(Clone, Copy, Default)]
pub(super) struct Size {
    pub(super) cells: u64,
    /// The number of cells without symmetry reduction.
    pub(super) unfolded: u64,
    pub(super) exits: u64,
}

impl Size {
    fn add(&mut self, other: Size) {
        *self = Size {
            cells: self.cells + other.cells,
            unfolded: self.unfolded + other.unfolded,
            exits: self.exits + other.exits,
        };
    }
}

/// The location of a cell in the table. It is valid until the cell's stage is freed.
#[derive(Clone, Copy)]
pub(super) struct CellId {
    shard: u32,
    slot: u32,
}

struct Shard<K> {
    /// The hash of each key, and the slot of its cell.
    table: HashTable<(u64, u32)>,
    slots: Vec<Option<Box<Stored<K>>>>,
    free: Vec<u32>,
}

impl<K> Shard<K> {
    fn get(&mut self, slot: u32) -> &mut Stored<K> {
        self.slots[slot as usize].as_mut().expect("a cell is freed after its last expansion")
    }
}

pub(super) struct Cells<K> {
    shards: Vec<Mutex<Shard<K>>>,
    freed: Size,
}

impl<K: Clone + Eq + Hash> Cells<K> {
    pub(super) fn new() -> Cells<K> {
        let shard =
            || Mutex::new(Shard { table: HashTable::new(), slots: Vec::new(), free: Vec::new() });
        Cells {
            shards: std::iter::repeat_with(shard).take(SHARDS).collect(),
            freed: Size::default(),
        }
    }

    /// Merges `content` into the cell with this key, and creates the cell if necessary. If the caller must queue the
    /// cell, because it is new or has grown and is not queued yet, returns its id and whether it is new.
    pub(super) fn merge(
        &self,
        key: &FullKey<K>,
        content: &Content,
        sets: &StateSets,
    ) -> Option<(CellId, bool)> {
        let hash = FxBuildHasher.hash_one(key);
        let number = u32::from(hash.to_le_bytes()[4]);
        let shard = &mut *lock(&self.shards[number as usize % SHARDS]);
        let is_it = |(other, slot): &(u64, u32)| {
            *other == hash && shard.slots[*slot as usize].as_ref().is_some_and(|it| it.key == *key)
        };
        if let Some(&(_, slot)) = shard.table.find(hash, is_it) {
            let cell = shard.get(slot);
            let has_grown = cell.content.extend(content, sets);
            return (has_grown && !std::mem::replace(&mut cell.is_waiting, true))
                .then_some((CellId { shard: number, slot }, false));
        }
        let slot = shard.free.pop().unwrap_or_else(|| {
            shard.slots.push(None);
            crate::intern::number(shard.slots.len() - 1)
        });
        let size = Size { cells: 1, unfolded: 1, exits: 0 };
        let cell = Stored {
            key: key.clone(),
            content: content.clone(),
            stage: u64::MAX,
            is_waiting: true,
            size,
        };
        shard.slots[slot as usize] = Some(Box::new(cell));
        shard.table.insert_unique(hash, (hash, slot), |it| it.0);
        Some((CellId { shard: number, slot }, true))
    }

    /// Marks a cell as no longer queued, and returns a copy of it for expansion. If the cell grows after this call, it
    /// is queued again.
    pub(super) fn take(&self, id: CellId, stage: u64) -> (FullKey<K>, Content) {
        let shard = &mut *lock(&self.shards[id.shard as usize % SHARDS]);
        let cell = shard.get(id.slot);
        (cell.is_waiting, cell.stage) = (false, stage);
        (cell.key.clone(), cell.content.clone())
    }

    /// Adds the result of closing a cell to the stored cell. A later merge of states and messages that the closure
    /// already contains then does not queue the cell again.
    pub(super) fn store(&self, id: CellId, closed: &Content, size: Size, sets: &StateSets) {
        let shard = &mut *lock(&self.shards[id.shard as usize % SHARDS]);
        let cell = shard.get(id.slot);
        cell.content.extend(closed, sets);
        cell.size = size;
    }

    /// Frees the expanded cells of all stages below this one.
    pub(super) fn free_below(&mut self, stage: u64) {
        for shard in &mut self.shards {
            let Shard { table, slots, free } =
                shard.get_mut().unwrap_or_else(PoisonError::into_inner);
            table.retain(|(_, slot)| {
                let done = slots[*slot as usize].take_if(|it| it.stage < stage && !it.is_waiting);
                done.inspect(|it| {
                    self.freed.add(it.size);
                    free.push(*slot);
                })
                .is_none()
            });
        }
    }

    fn stored(&mut self) -> impl Iterator<Item = &mut Box<Stored<K>>> {
        self.shards.iter_mut().flat_map(|it| {
            it.get_mut().unwrap_or_else(PoisonError::into_inner).slots.iter_mut().flatten()
        })
    }

    /// Returns a mutable reference to every set id in the stored cells, so that garbage collection can renumber the
    /// sets.
    pub(super) fn sets_mut(&mut self) -> impl Iterator<Item = &mut SetId> {
        self.stored().flat_map(|it| &mut it.content.states)
    }

    /// Returns the size of all cells so far, including the freed ones.
    pub(super) fn size(&mut self) -> Size {
        let mut all = self.freed;
        self.stored().for_each(|it| all.add(it.size));
        all
    }
}
