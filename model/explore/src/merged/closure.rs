//! Computes the *closure* of one server in a cell: applies every message and action to every state in the server's set,
//! and adds the successors until nothing is new. Steps that change the cell's key are not followed, but are collected
//! as *exits*.

use std::hash::BuildHasher as _;
use std::sync::{Arc, Mutex};

use itertools::Itertools as _;
use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};

use super::group::{RENAMING_BITS, Renaming};
use super::local_steps::{LocalSteps, Renamed, State, Step};
use super::messages::{MessageId, RenamedMessages, for_each_bit, look_up};
use super::partition::Partition;
use super::state_sets::{SetId, StateSets};
use crate::control::Control;
use crate::intern::number;
use crate::lock::lock;
use crate::system::System;

/// The closures of sets with fewer states are not cached, because recomputing them is as fast as a lookup.
const MIN_CACHED_STATES: usize = 12;

const SHARDS: usize = 64;

/// The number of states to process before checking again whether the search was stopped.
const STOP_INTERVAL: usize = 1024;

/// The inputs that determine a closure. They are the key of the closure cache.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Situation {
    pub(super) place: usize,
    pub(super) states: SetId,
    /// The messages addressed to the server, as a bit set.
    pub(super) inbox: Box<[u64]>,
    pub(super) used: u32,
    pub(super) history: u32,
}

pub(super) struct Closure {
    pub(super) states: SetId,
    /// The messages sent by the steps that stay within the cell.
    pub(super) sent: Vec<MessageId>,
    pub(super) exits: Vec<Exit>,
    /// The transitions to pass to `System::check_step`, as (state before, state after, history after). Empty if the
    /// system does not check steps.
    pub(super) moves: Vec<(State, State, u32)>,
    pub(super) broken: u64,
}

/// A group of steps that leave the cell, and that all change the key in the same way.
pub(super) struct Exit {
    pub(super) change: u32,
    pub(super) used: u32,
    pub(super) history: u32,
    /// The states after these steps.
    pub(super) states: SetId,
    pub(super) sent: Vec<MessageId>,
}

/// A bit set that also lists its members, so that clearing it takes time proportional to their number.
#[derive(Default)]
struct Marks {
    words: Vec<u64>,
    marked: Vec<Renamed>,
}

impl Marks {
    /// Inserts a number, and returns whether it was absent before.
    #[inline]
    fn insert(&mut self, number: Renamed) -> bool {
        let (word, bit) = (number.0 as usize / 64, 1 << (number.0 % 64));
        if self.words.get(word).is_some_and(|it| it & bit != 0) {
            return false;
        }
        self.words.resize(self.words.len().max(word + 1), 0);
        self.words[word] |= bit;
        self.marked.push(number);
        true
    }

    fn clear(&mut self) {
        for number in self.marked.drain(..) {
            self.words[number.0 as usize / 64] = 0;
        }
    }
}

/// The buffers of one thread.
#[derive(Default)]
pub(super) struct Scratch {
    pub(super) renamed: RenamedMessages,
    seen: Marks,
    sent: Marks,
    /// The inbox translated for a class's representative: element `r` is the inbox under the inverse of renaming `r`.
    /// The elements are filled on demand.
    inboxes: Vec<Vec<u32>>,
    /// The steps that leave the cell, as (step, renaming, budgets after, history after).
    exits: FxHashSet<(Step, Renaming, u32, u32)>,
}

/// The cache of closures.
pub(super) struct Closures(Vec<Mutex<FxHashMap<Situation, Arc<Closure>>>>);

impl Closures {
    pub(super) fn new() -> Closures {
        Closures(std::iter::repeat_with(Mutex::default).take(SHARDS).collect())
    }

    pub(super) fn count(&self) -> usize {
        self.0.iter().map(|it| lock(it).len()).sum()
    }

    fn shard(&self, situation: &Situation) -> &Mutex<FxHashMap<Situation, Arc<Closure>>> {
        &self.0[usize::from(FxBuildHasher.hash_one(situation).to_le_bytes()[4]) % SHARDS]
    }
}

pub(super) struct Closer<'s, 'a, S: System, P: Partition<S>> {
    pub(super) steps: &'s LocalSteps<'a, S, P>,
    pub(super) sets: &'s StateSets,
    pub(super) closures: &'s Closures,
    pub(super) control: &'s Control,
    /// Returns the id of a state's view. `System::check_step` cannot distinguish states with the same view.
    pub(super) view: &'s dyn Fn(State) -> u32,
}

impl<S: System, P: Partition<S>> Closer<'_, '_, S, P> {
    /// Returns the closure, or `None` if the search was stopped. If a step violates a property, the closure may be
    /// incomplete.
    pub(super) fn close(
        &self,
        situation: &Situation,
        scratch: &mut Scratch,
    ) -> Option<Arc<Closure>> {
        let is_large = |states| self.sets.get(states).len() >= MIN_CACHED_STATES;
        let known = is_large(situation.states)
            .then(|| lock(self.closures.shard(situation)).get(situation).cloned());
        if let Some(known) = known.flatten() {
            return Some(known);
        }
        let closure = Arc::new(self.compute(situation, scratch)?);
        // A closed set is its own closure, so cache the result under the closed set as well as the original set.
        for states in
            [situation.states, closure.states].into_iter().dedup().filter(|it| is_large(*it))
        {
            let situation = Situation { states, ..situation.clone() };
            lock(self.closures.shard(&situation)).insert(situation, Arc::clone(&closure));
        }
        Some(closure)
    }

    fn compute(&self, situation: &Situation, scratch: &mut Scratch) -> Option<Closure> {
        let Situation { place, states, ref inbox, used, history } = *situation;
        let (steps, checks_steps) = (self.steps, self.steps.system.checks_steps());
        scratch.begin(steps);
        let Scratch { renamed, seen, sent, inboxes, exits } = scratch;
        let mut reached = self.sets.get(states).to_vec();
        for state in &reached {
            seen.insert(*state);
        }
        let (given, mut next, mut broken, mut moves) = (reached.len(), 0, 0, FxHashMap::default());
        // A bug in the system can make the set infinite. So after the first violation, only the states that were given
        // at the start are still expanded.
        while let Some(&from) = reached.get(next).filter(|_| broken == 0 || next < given) {
            next += 1;
            if next % STOP_INTERVAL == 0
                && (self.control.stopped().is_some() || steps.system.is_endless())
            {
                return None;
            }
            let (renaming, own_inbox) =
                (from.renaming(), &mut inboxes[usize::from(from.renaming())]);
            if own_inbox.is_empty() {
                rename_inbox(place, inbox, renamed.table(steps.group.inverse(renaming)), own_inbox);
            }
            let rename = steps.group.followed_by(renaming);
            steps.for_each_step(from, own_inbox, used, |step, used_after| {
                let (history_after, by_history) =
                    if step.facts == 0 { (history, 0) } else { steps.record(history, step.facts) };
                broken |= step.broken | by_history;
                let to = step.next.then(rename);
                if checks_steps {
                    let to = steps.least(to);
                    moves.insert(
                        ((self.view)(from), (self.view)(to), history_after),
                        (from, to, history_after),
                    );
                }
                if (step.change, used_after, history_after) != (0, used, history) {
                    exits.insert((*step, renaming, used_after, history_after));
                    return;
                }
                // Non-canonical encodings are marked as seen too, so that each is canonicalized only once.
                if seen.insert(to) {
                    let least = steps.least(to);
                    reached.extend((least == to || seen.insert(least)).then_some(least));
                }
                sent.insert(Renamed::new(step.sent, renaming));
            });
        }
        renamed.update(&steps.messages);
        Some(Closure {
            states: if reached.len() == given { states } else { self.sets.of(&mut reached) },
            sent: self.messages(sent.marked.iter().copied(), renamed),
            exits: self.exits(exits, renamed),
            moves: moves.into_values().collect(),
            broken,
        })
    }

    /// Applies each list's renaming to its messages, and returns the union of all lists, sorted.
    fn messages(
        &self,
        lists: impl Iterator<Item = Renamed>,
        renamed: &RenamedMessages,
    ) -> Vec<MessageId> {
        let mut all = Vec::new();
        for list in lists {
            let table = renamed.table(list.renaming());
            all.extend(self.steps.sent(list.number()).iter().map(|it| look_up(table, *it)));
        }
        all.sort_unstable();
        all.dedup();
        all
    }

    fn exits(
        &self,
        steps: &FxHashSet<(Step, Renaming, u32, u32)>,
        renamed: &RenamedMessages,
    ) -> Vec<Exit> {
        let exit = |&(step, renaming, used, history): &(Step, Renaming, u32, u32)| {
            let to = self.steps.least(step.next.then(self.steps.group.followed_by(renaming)));
            (
                (self.steps.renamed_change(step.change, renaming), used, history),
                to,
                Renamed::new(step.sent, renaming),
            )
        };
        let mut all = steps.iter().map(exit).collect_vec();
        all.sort_unstable();
        let alike = all.chunk_by(|a, b| a.0 == b.0).map(|alike| {
            let (change, used, history) = alike[0].0;
            let states = self.sets.of_sorted(&alike.iter().map(|it| it.1).dedup().collect_vec());
            Exit {
                change,
                used,
                history,
                states,
                sent: self.messages(alike.iter().map(|it| it.2).dedup(), renamed),
            }
        });
        alike.collect()
    }
}

impl Scratch {
    fn begin<S: System, P: Partition<S>>(&mut self, steps: &LocalSteps<'_, S, P>) {
        self.renamed.update(&steps.messages);
        self.inboxes.resize(1 << RENAMING_BITS, Vec::new());
        for state in &self.seen.marked {
            self.inboxes[usize::from(state.renaming())].clear();
        }
        self.seen.clear();
        self.sent.clear();
        // Clearing a hash set takes time proportional to its capacity, and most closures have few exits. So drop a set
        // that has grown large.
        if self.exits.capacity() > 64 {
            self.exits = FxHashSet::default();
        }
        self.exits.clear();
    }
}

fn rename_inbox(place: usize, inbox: &[u64], table: &[MessageId], numbers: &mut Vec<u32>) {
    for (block, word) in inbox.iter().enumerate() {
        for_each_bit(*word, |bit| {
            numbers.push(number(look_up(table, MessageId::new(place, 64 * block + bit)).number()));
        });
    }
}
