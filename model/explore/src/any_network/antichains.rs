//! Subsumption: the visited set is one antichain for each tuple, the states whose message sets are maximal.
//!
//! A state *subsumes* one with the same tuple and a subset of its messages: it can do everything that the other one
//! can. So a subsumed state need not be visited.

use std::sync::{Mutex, MutexGuard};

use hashbrown::HashTable;
use serde::{Deserialize, Serialize};

use super::id_translation::{Defined, Definitions, Translation};
use super::inbox::Inboxes;
use super::state::{Messages, State, Tuple};
use super::symmetry_reduction::Canonical;
use crate::hash::mix;
use crate::intern::number;
use crate::lock::lock;
use crate::parallel;
use crate::system::{Findings, System};
use crate::transition_cache::Cache;

/// The id of a kept state: its process, its shard, and its place in the shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct StateId(u64);

impl StateId {
    /// The parent of the initial state.
    pub(crate) const NONE: StateId = StateId(u64::MAX);

    fn new(process: usize, shard: usize, place: usize) -> StateId {
        StateId((process as u64) << 48 | (shard as u64) << 40 | place as u64)
    }

    pub(crate) fn process(self) -> usize {
        usize::try_from(self.0 >> 48).unwrap_or(usize::MAX)
    }

    fn shard(self) -> usize {
        usize::try_from(self.0 >> 40 & 0xff).unwrap_or(usize::MAX)
    }

    fn place(self) -> usize {
        usize::try_from(self.0 & ((1 << 40) - 1)).unwrap_or(usize::MAX)
    }
}

/// The kept states of one process.
pub(crate) struct Antichains {
    process: usize,
    shards: Box<[Mutex<Shard>]>,
}

#[derive(Default)]
struct Shard {
    /// The places of the tuples.
    places: HashTable<u32>,
    tuples: Vec<TupleStates>,
    states: Vec<KeptState>,
}

#[derive(Clone, Serialize, Deserialize)]
struct TupleStates {
    tuple: Tuple,
    progress: u64,
    /// The number of tuples that are equal up to renaming, this one included.
    orbit: u32,
    /// The places of the states of this tuple that no other one subsumes.
    kept: Vec<u32>,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
struct KeptState {
    tuple: u32,
    messages: Messages,
    parent: StateId,
}

/// The content of one shard, in the numbers of its writer.
#[derive(Serialize, Deserialize)]
pub(crate) struct ShardContent {
    tuples: Vec<TupleStates>,
    states: Vec<KeptState>,
}

/// The numbers of kept tuples, states and steps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kept {
    /// The number of distinct tuples of servers, budgets and history, up to renaming.
    pub tuples: u64,
    /// The number of these tuples without symmetry reduction.
    pub unfolded_tuples: u64,
    /// The number of states with maximal message sets, up to renaming.
    pub states: u64,
    /// The number of these states without symmetry reduction.
    pub unfolded: u64,
    /// The number of steps from these states, without idle steps.
    pub steps: u64,
    /// The largest number of states of one tuple.
    pub widest: u64,
    /// A hash of all of these states, which does not depend on their order.
    pub hash: u64,
}

/// Returns the numbers of two disjoint parts together.
pub(crate) fn add(a: Kept, b: Kept) -> Kept {
    Kept {
        tuples: a.tuples + b.tuples,
        unfolded_tuples: a.unfolded_tuples + b.unfolded_tuples,
        states: a.states + b.states,
        unfolded: a.unfolded + b.unfolded,
        steps: a.steps + b.steps,
        widest: a.widest.max(b.widest),
        hash: a.hash.wrapping_add(b.hash),
    }
}

impl TupleStates {
    fn count_roughly(&self) -> Kept {
        let (orbit, states) = (u64::from(self.orbit), self.kept.len() as u64);
        let (unfolded_tuples, unfolded) = (orbit, orbit * states);
        Kept { tuples: 1, unfolded_tuples, states, unfolded, widest: states, steps: 0, hash: 0 }
    }
}

impl Shard {
    /// Adds the last tuple to `places`. Returns its place.
    fn index_last_tuple<S: System>(&mut self, cache: &Cache<S>) -> u32 {
        let Shard { places, tuples, .. } = self;
        let hash = |place: &u32| {
            let Tuple { servers, used, history } = &tuples[*place as usize].tuple;
            cache.tuple_hash(&servers[..cache.server_count()], *used, *history)
        };
        let last = number(tuples.len() - 1);
        places.insert_unique(hash(&last), last, hash);
        last
    }

    fn count<S: System>(&self, tuple: &TupleStates, inboxes: &Inboxes<S>) -> Kept {
        let mut count = Kept { unfolded: 0, ..tuple.count_roughly() };
        for state in &tuple.kept {
            let messages = self.states[*state as usize].messages;
            let state = inboxes.state(&tuple.tuple, &messages);
            inboxes.steps(&state, &mut Findings::default(), |_| count.steps += 1);
            let canonical = inboxes.canonical(&state);
            count.unfolded += u64::from(tuple.orbit) * canonical.variants.len() as u64;
            count.hash = count.hash.wrapping_add(inboxes.state_hash(&canonical));
        }
        count
    }
}

/// The number of shards. Its numbers fit into 8 bits of a [`StateId`].
pub(crate) const SHARDS: usize = 256;

impl Antichains {
    pub(crate) fn new(process: usize) -> Antichains {
        Antichains { process, shards: (0..SHARDS).map(|_| Mutex::default()).collect() }
    }

    #[inline]
    fn lock(&self, shard: usize) -> MutexGuard<'_, Shard> {
        lock(&self.shards[shard])
    }

    /// Keeps a state, unless a kept one subsumes it. Returns its id and the progress of its servers. Calls
    /// `first` with a new tuple to get that progress.
    pub(crate) fn insert<S: System>(
        &self,
        inboxes: &Inboxes<S>,
        canonical: &Canonical,
        parent: StateId,
        first: impl FnOnce(&Tuple) -> u64,
    ) -> Option<(StateId, u64)> {
        let Canonical { tuple, hash, variants, alike } = canonical;
        let index = usize::try_from(mix(*hash) % SHARDS as u64).unwrap_or(0);
        let mut shard = self.lock(index);
        let shard = &mut *shard;
        let same = |place: &u32| shard.tuples[*place as usize].tuple == *tuple;
        let place = shard.places.find(*hash, same).copied().unwrap_or_else(|| {
            let orbit = number(inboxes.cache.renamings.len() / alike);
            let progress = first(tuple);
            shard.tuples.push(TupleStates { tuple: *tuple, progress, orbit, kept: Vec::new() });
            shard.index_last_tuple(&inboxes.cache)
        });
        let entry = &mut shard.tuples[place as usize];
        let states = &mut shard.states;
        let covered = entry.kept.iter().any(|kept| {
            let kept = &states[*kept as usize].messages;
            variants.iter().any(|variant| inboxes.is_subset(variant, kept))
        });
        if covered {
            return None;
        }
        entry.kept.retain(|kept| {
            let kept = &states[*kept as usize].messages;
            !variants.iter().any(|variant| inboxes.is_subset(kept, variant))
        });
        let id = states.len();
        entry.kept.push(number(id));
        states.push(KeptState { tuple: place, messages: variants[0], parent });
        Some((StateId::new(self.process, index, id), entry.progress))
    }

    /// Returns a state, unless another one has subsumed it since.
    pub(crate) fn maximal<S: System>(&self, inboxes: &Inboxes<S>, id: StateId) -> Option<State> {
        let (tuple, messages) = {
            let shard = self.lock(id.shard());
            let state = &shard.states[id.place()];
            let TupleStates { tuple, kept, .. } = &shard.tuples[state.tuple as usize];
            kept.contains(&number(id.place())).then_some((*tuple, state.messages))?
        };
        Some(inboxes.state(&tuple, &messages))
    }

    /// Returns the tuple and the messages of a state of this process, and the state's parent.
    pub(crate) fn get(&self, id: StateId) -> (Tuple, Messages, StateId) {
        let shard = self.lock(id.shard());
        let state = &shard.states[id.place()];
        (shard.tuples[state.tuple as usize].tuple, state.messages, state.parent)
    }

    /// Counts the kept tuples, states and steps, and hashes the states.
    pub(crate) fn count<S: System>(&self, inboxes: &Inboxes<S>) -> Kept {
        let counts = parallel::map(&self.shards, |shard| {
            let shard = lock(shard);
            shard.tuples.iter().map(|tuple| shard.count(tuple, inboxes)).fold(Kept::default(), add)
        });
        counts.into_iter().fold(Kept::default(), add)
    }

    /// Counts only tuples and states, without the steps and the hash. A search that was stopped has
    /// no time for more.
    pub(crate) fn count_roughly(&self) -> Kept {
        let shards = (0..SHARDS).map(|shard| {
            let shard = self.lock(shard);
            shard.tuples.iter().map(TupleStates::count_roughly).fold(Kept::default(), add)
        });
        shards.fold(Kept::default(), add)
    }

    /// Returns whether every parent of a state is the state of some process.
    pub(crate) fn parents_exist(&self) -> bool {
        let lengths: Vec<usize> = (0..SHARDS).map(|shard| self.lock(shard).states.len()).collect();
        let exists = |id: StateId| {
            id == StateId::NONE || id.process() != self.process || id.place() < lengths[id.shard()]
        };
        (0..SHARDS).all(|shard| self.lock(shard).states.iter().all(|state| exists(state.parent)))
    }

    /// Returns whether this process has a state with this id.
    pub(crate) fn has(&self, id: StateId) -> bool {
        id.process() == self.process && id.place() < self.lock(id.shard()).states.len()
    }

    /// Returns the content of one shard, for a checkpoint, and the definitions that its reader lacks.
    pub(crate) fn content<S: System>(
        &self,
        shard: usize,
        cache: &Cache<S>,
        defined: &mut Defined,
    ) -> (ShardContent, Definitions<S>) {
        let Shard { tuples, states, .. } = &*self.lock(shard);
        let messages = states.iter().map(|state| &state.messages);
        let definitions = defined.define(cache, tuples.iter().map(|it| &it.tuple), messages);
        (ShardContent { tuples: tuples.clone(), states: states.clone() }, definitions)
    }

    /// Fills a shard with the content of a checkpoint. Returns `None` if the content contradicts
    /// itself.
    pub(crate) fn restore<S: System>(
        &self,
        shard: usize,
        content: ShardContent,
        cache: &Cache<S>,
        translation: &Translation,
    ) -> Option<()> {
        let count = cache.server_count();
        let mut shard = lock(self.shards.get(shard)?);
        let ShardContent { tuples, mut states } = content;
        for state in &mut states {
            state.messages = translation.messages(&state.messages, count)?;
            tuples.get(state.tuple as usize)?;
        }
        for (place, mut tuple) in tuples.into_iter().enumerate() {
            tuple.tuple = translation.tuple(&tuple.tuple, count)?;
            let own =
                |kept: &u32| states.get(*kept as usize).is_some_and(|s| s.tuple as usize == place);
            tuple.kept.iter().all(own).then_some(())?;
            shard.tuples.push(tuple);
            shard.index_last_tuple(cache);
        }
        shard.states = states;
        Some(())
    }

    /// Returns all tuples that were reached.
    pub(crate) fn tuples(&self) -> Vec<Tuple> {
        let of =
            |shard| self.lock(shard).tuples.iter().map(|entry| entry.tuple).collect::<Vec<_>>();
        (0..SHARDS).flat_map(of).collect()
    }
}
