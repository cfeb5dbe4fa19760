//! The main loop of the merged search. It repeatedly expands all queued cells of the lowest rank, in parallel, until it
//! reaches a fixed point in which no cell grows.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};

use itertools::Itertools as _;
use rustc_hash::FxHashMap;

use super::cells::{CellId, Cells, Content, FullKey, Size};
use super::checks::{Checks, Closed};
use super::closure::{Closer, Closure, Closures, Scratch, Situation};
use super::group::Renaming;
use super::local_steps::LocalSteps;
use super::messages::{RenamedMessages, look_up};
use super::partition::{Partition, Rank};
use super::state_sets::{SetId, StateSets};
use crate::control::Control;
use crate::lock::lock;
use crate::parallel::{self, in_pool};
use crate::system::{Findings, Input, MAX_SERVERS, System};

/// The maximum number of cells that are expanded between two calls of `free_memory`.
const BATCH: usize = 1 << 12;

/// The sets of states are garbage-collected once they take at least this many bytes, and at least twice as many as
/// after the previous collection.
const MIN_COLLECTED_BYTES: usize = 128 << 20;

/// The capacity of the cache of closures.
const MAX_CLOSURES: usize = 1 << 18;

/// The options of a search.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The number of threads.
    pub threads: usize,
    /// Whether cells that differ by a renaming of the servers count as one.
    pub symmetry: bool,
}

/// The result of a search. The result of a complete search does not depend on the number of threads.
#[derive(Clone, Debug)]
pub struct Outcome<K> {
    /// The number of cells.
    pub cells: u64,
    /// The number of cells without symmetry reduction.
    pub unfolded: u64,
    /// The number of steps from one cell to another.
    pub transitions: u64,
    /// The number of distinct (server state, input) pairs that were executed, up to symmetry.
    pub local_transitions: u64,
    /// The violations and witnesses found in any combination of any cell. They may be spurious, because the cells
    /// over-approximate the reachable states.
    pub findings: Findings,
    /// The keys of the first cells in which a property is violated. Such an alarm ends the search.
    pub alarms: Vec<K>,
    /// Whether every cell was expanded without an alarm.
    pub complete: bool,
}

/// An expanded cell.
pub struct Cell<'c, S: System> {
    /// The states of each server.
    pub servers: Vec<Vec<S::Server>>,
    /// The budgets that have been used.
    pub used: S::Used,
    /// The history.
    pub history: &'c S::History,
}

/// A callback that is invoked each time a cell is expanded. It slows the search down, and is meant for tests.
pub type Look<'l, S> = dyn Fn(Cell<'_, S>) + Sync + 'l;

/// A search that has ended.
pub struct Merged<'a, S: System, P: Partition<S>> {
    /// The result.
    pub outcome: Outcome<P::Key>,
    steps: LocalSteps<'a, S, P>,
}

impl<S: System, P: Partition<S>> Merged<'_, S, P> {
    /// Calls `look` with every (server state, input) pair that the search executed, up to symmetry. After a complete
    /// search, these pairs include the local transitions of all real runs. Message deliveries are skipped for server
    /// states for which `gets_messages` returns false.
    pub fn for_each_input<'s>(
        &'s self,
        gets_messages: impl Fn(&S::Server) -> bool,
        look: impl FnMut(&'s S::Server, Input<'_, S>),
    ) {
        self.steps.for_each_input(gets_messages, look);
    }
}

/// Computes cells that contain every state which the system can reach over any network.
///
/// # Panics
///
/// If no threads can be started.
pub fn search<'a, S: System, P: Partition<S>>(
    system: &'a S,
    partition: &'a P,
    options: Options,
    control: &Control,
    look: Option<&Look<'_, S>>,
) -> Merged<'a, S, P> {
    let mut search = Search {
        steps: LocalSteps::new(system, partition, options.symmetry),
        sets: StateSets::new(),
        closures: Closures::new(),
        checks: Checks::new(),
        cells: Cells::new(),
        scratch: std::iter::repeat_with(Mutex::default).take(options.threads.max(1)).collect(),
        alarms: Mutex::default(),
        collect_at: MIN_COLLECTED_BYTES,
        control,
        look,
    };
    let complete = in_pool(&parallel::pool(options.threads), || search.run());
    let Size { cells, unfolded, exits } = search.cells.size();
    let (broken, alarms) = std::mem::take(&mut *lock(&search.alarms));
    let findings = Findings { broken, witnessed: search.steps.witnessed.load(Relaxed) };
    let local_transitions = search.steps.count();
    let outcome = Outcome {
        cells,
        unfolded,
        transitions: exits,
        local_transitions,
        findings,
        alarms,
        complete,
    };
    Merged { outcome, steps: search.steps }
}

struct Search<'a, 'c, S: System, P: Partition<S>> {
    steps: LocalSteps<'a, S, P>,
    sets: StateSets,
    closures: Closures,
    checks: Checks<S, P>,
    cells: Cells<P::Key>,
    /// Reusable buffers, one set per thread.
    scratch: Vec<Mutex<Scratch>>,
    /// The violated properties as a bit mask, and the keys of the cells that violate them.
    alarms: Mutex<(u64, Vec<P::Key>)>,
    collect_at: usize,
    control: &'c Control,
    look: Option<&'c Look<'c, S>>,
}

/// Cells that have to be expanded.
type Queued = Vec<(Rank, CellId)>;

impl<S: System, P: Partition<S>> Search<'_, '_, S, P> {
    /// Returns whether the search is complete.
    fn run(&mut self) -> bool {
        let (mut queue, mut waiting, mut stage) = (BTreeMap::<Rank, Vec<CellId>>::new(), 0, 0);
        let mut new = self.begin();
        loop {
            waiting += new.len();
            new.drain(..).for_each(|(rank, cell)| queue.entry(rank).or_default().push(cell));
            self.control.progress.queue.store(waiting as u64, Relaxed);
            // Alarms are checked only after a whole rank has been expanded, so that the same alarms are found with any
            // number of threads.
            if self.is_stopped() || lock(&self.alarms).0 != 0 {
                return false;
            }
            let Some((rank, cells)) = queue.pop_first() else { return true };
            if rank.stage > std::mem::replace(&mut stage, rank.stage) {
                self.cells.free_below(stage);
            }
            waiting -= cells.len();
            for batch in cells.chunks(BATCH) {
                self.free_memory();
                new.extend(
                    parallel::map(batch, |cell| self.expand(*cell, stage))
                        .into_iter()
                        .flatten()
                        .flatten(),
                );
            }
        }
    }

    fn is_stopped(&self) -> bool {
        self.control.stopped().is_some() || self.steps.system.is_endless()
    }

    fn begin(&self) -> Queued {
        let initial = self.steps.system.initial();
        let (used, history) =
            (self.steps.used_id(initial.used), self.steps.history_id(&initial.history));
        let key = FullKey { key: self.steps.partition.initial_key(&initial), used, history };
        self.note(initial.findings, &key);
        let mut content = Content::default();
        for (place, server) in initial.servers.iter().enumerate() {
            content.states[place] = self.sets.of_sorted(&[self.steps.state(server, place)]);
        }
        initial.sent.iter().for_each(|it| _ = content.network.insert(self.steps.message(it)));
        let (mut renamed, mut queued) = (RenamedMessages::default(), Vec::new());
        renamed.update(&self.steps.messages);
        let (renaming, key) = self.least(&key);
        self.arrive(&key, &self.renamed(&content, renaming, &renamed), &mut queued);
        queued
    }

    /// Expands a cell: closes it under the steps that leave its key unchanged, checks the properties, and merges the
    /// results of the key-changing steps into their target cells. Returns the cells to queue, or `None` if the search
    /// was stopped or a step violated a property.
    fn expand(&self, id: CellId, stage: u64) -> Option<Queued> {
        (!self.is_stopped()).then_some(())?;
        let scratch = &mut *lock(
            &self.scratch[rayon::current_thread_index().unwrap_or(0) % self.scratch.len()],
        );
        let (key, mut content) = self.cells.take(id, stage);
        scratch.renamed.update(&self.steps.messages);
        let symmetries = self.symmetries(&key.key);
        let arrived = content.clone();
        for renaming in &symmetries[1..] {
            content.extend(&self.renamed(&arrived, *renaming, &scratch.renamed), &self.sets);
        }
        let closures = self.close(&key, &mut content, scratch)?;
        let broken = closures.iter().fold(0, |all, it| all | it.broken);
        if broken != 0 {
            self.note(Findings { broken, witnessed: 0 }, &key);
            return None;
        }
        self.check(&key, &content, &closures);
        let unfolded = (self.steps.group.all().count() / symmetries.len()) as u64;
        let exits = closures.iter().map(|it| it.exits.len() as u64).sum();
        self.cells.store(id, &content, Size { cells: 1, unfolded, exits }, &self.sets);
        self.control.progress.add(0, exits);
        // If a symmetry of the cell maps a server to a lower index, both servers have the same exits up to renaming. So
        // only the lowest server of each orbit needs to be processed.
        let is_least = |place: &usize| {
            symmetries.iter().all(|it| self.steps.group.places(*it)[*place] >= *place)
        };
        let (mut queued, mut variants) = (Vec::new(), Vec::new());
        scratch.renamed.update(&self.steps.messages);
        for place in (0..closures.len()).filter(is_least) {
            self.leave(
                (&key, &content),
                (place, &closures[place]),
                &scratch.renamed,
                &mut variants,
                &mut queued,
            );
        }
        Some(queued)
    }

    /// Adds to `content` all states and messages that are reachable by steps that leave the key unchanged. Returns the
    /// final closure of each server.
    fn close(
        &self,
        key: &FullKey<P::Key>,
        content: &mut Content,
        scratch: &mut Scratch,
    ) -> Option<Vec<Arc<Closure>>> {
        let view = &|state| self.checks.view(&self.steps, state);
        let closer = Closer {
            steps: &self.steps,
            sets: &self.sets,
            closures: &self.closures,
            control: self.control,
            view,
        };
        let mut closures = vec![None; self.steps.group.server_count()];
        // Close the largest sets last. By then their inboxes are as full as possible, so they are closed again less
        // often.
        let order = (0..closures.len())
            .sorted_by_key(|place| self.sets.get(content.states[*place]).len())
            .collect_vec();
        while let Some(&place) = order.iter().find(|place| closures[**place].is_none()) {
            let (states, inbox) = (content.states[place], content.network.inbox(place));
            let closure = closer.close(
                &Situation { place, states, inbox, used: key.used, history: key.history },
                scratch,
            )?;
            if closure.broken != 0 {
                return Some(vec![closure]);
            }
            (content.states[place], closures[place]) = (closure.states, Some(Arc::clone(&closure)));
            for message in closure.sent.iter().filter(|it| content.network.insert(**it)) {
                closures[message.receiver()] = None;
            }
        }
        Some(closures.into_iter().flatten().collect())
    }

    fn check(&self, key: &FullKey<P::Key>, content: &Content, closures: &[Arc<Closure>]) {
        let moves = &closures.iter().map(|it| &it.moves[..]).collect_vec();
        let cell =
            Closed { states: &content.states[..closures.len()], history: key.history, moves };
        self.note(self.checks.findings(&self.steps, &self.sets, &cell, self.control), key);
        if let Some(look) = self.look {
            let servers =
                |set: &SetId| self.sets.get(*set).iter().map(|it| self.steps.server(*it)).collect();
            let (used, history) = (self.steps.used(key.used), self.steps.history(key.history));
            look(Cell { servers: cell.states.iter().map(servers).collect(), used, history });
        }
    }

    fn note(&self, findings: Findings, key: &FullKey<P::Key>) {
        self.steps.witness(findings.witnessed);
        if findings.broken != 0 {
            let (broken, keys) = &mut *lock(&self.alarms);
            *broken |= findings.broken;
            keys.push(key.key.clone());
        }
    }

    /// Merges the key-changing steps (exits) of one server into their target cells. `variants` caches the renamed
    /// copies of `content`.
    fn leave(
        &self,
        (key, content): (&FullKey<P::Key>, &Content),
        (place, closure): (usize, &Closure),
        renamed: &RenamedMessages,
        variants: &mut Vec<(Renaming, Content)>,
        queued: &mut Queued,
    ) {
        let mut next = Content::default();
        for exit in &closure.exits {
            let mut after =
                FullKey { key: key.key.clone(), used: exit.used, history: exit.history };
            if let Some(change) = self.steps.change(exit.change) {
                self.steps.partition.apply(&mut after.key, place, change);
            }
            let (renaming, after) = self.least(&after);
            let position = variants.iter().position(|it| it.0 == renaming).unwrap_or_else(|| {
                variants.push((renaming, self.renamed(content, renaming, renamed)));
                variants.len() - 1
            });
            next.states = variants[position].1.states;
            next.network.copy_from(&variants[position].1.network);
            next.states[self.steps.group.places(renaming)[place]] =
                self.renamed_set(exit.states, renaming);
            exit.sent
                .iter()
                .for_each(|it| _ = next.network.insert(look_up(renamed.table(renaming), *it)));
            self.arrive(&after, &next, queued);
        }
    }

    fn arrive(&self, key: &FullKey<P::Key>, content: &Content, queued: &mut Queued) {
        if let Some((id, is_new)) = self.cells.merge(key, content, &self.sets) {
            let (used, history) = (self.steps.used(key.used), self.steps.history(key.history));
            queued.push((self.steps.partition.rank(&key.key, used, history), id));
            self.control.progress.distinct.fetch_add(is_new.into(), Relaxed);
        }
    }

    /// Returns the candidates for the canonical form of a key: the renamed key and the renaming, for each renaming that
    /// puts the servers' signatures into the lexicographically smallest order.
    fn sorted_keys<'s>(&'s self, key: &'s P::Key) -> impl Iterator<Item = (P::Key, Renaming)> + 's {
        let LocalSteps { partition, group, .. } = &self.steps;
        let mut signatures = [0; MAX_SERVERS];
        let signatures = &mut signatures[..group.server_count()];
        signatures
            .iter_mut()
            .enumerate()
            .for_each(|(place, it)| *it = partition.signature(key, place));
        let rename = move |it| {
            if it == 0 { key.clone() } else { partition.rename_key(key, group.places(it)) }
        };
        group.sorting(signatures).iter().map(move |it| (rename(*it), *it))
    }

    /// Returns a renaming that maps a key to its canonical form under symmetry, and that canonical key.
    fn least(&self, key: &FullKey<P::Key>) -> (Renaming, FullKey<P::Key>) {
        let (least, renaming) = self.sorted_keys(&key.key).min().expect("some renaming sorts best");
        (renaming, FullKey { key: least, used: key.used, history: key.history })
    }

    /// Returns the renamings that map a canonical key to itself (its stabilizer), in ascending order.
    fn symmetries(&self, key: &P::Key) -> Vec<Renaming> {
        let all = self.sorted_keys(key).filter(|it| it.0 == *key).map(|it| it.1).collect_vec();
        assert_eq!(all.first(), Some(&0), "the key of a cell is the least of its renamings");
        all
    }

    fn renamed_set(&self, set: SetId, renaming: Renaming) -> SetId {
        let table = self.steps.group.followed_by(renaming);
        self.sets.renamed(set, renaming, |state| self.steps.least(state.then(table)))
    }

    fn renamed(
        &self,
        content: &Content,
        renaming: Renaming,
        messages: &RenamedMessages,
    ) -> Content {
        if renaming == 0 {
            return content.clone();
        }
        let mut states = [0; MAX_SERVERS];
        for (set, to) in content.states.iter().zip(self.steps.group.places(renaming)) {
            states[*to] = self.renamed_set(*set, renaming);
        }
        Content { states, network: content.network.renamed(messages.table(renaming)) }
    }

    /// Clears the cache of closures if it is full, and garbage-collects the sets of states that no cell refers to.
    fn free_memory(&mut self) {
        self.sets.free_old_maps();
        let collects = self.sets.bytes() >= self.collect_at;
        if collects || self.closures.count() >= MAX_CLOSURES {
            self.closures = Closures::new();
        }
        if collects {
            let (kept, mut moved) = (StateSets::new(), FxHashMap::default());
            for set in self.cells.sets_mut() {
                *set = *moved.entry(*set).or_insert_with(|| kept.of_sorted(self.sets.get(*set)));
            }
            (self.collect_at, self.sets) = (MIN_COLLECTED_BYTES.max(2 * kept.bytes()), kept);
        }
    }
}
