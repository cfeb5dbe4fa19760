//! Tries all cases of a size, or random ones, on several threads.
//!
//! The work is a list of numbered tasks. Among the most informative failures, the failure of the lowest task is
//! reported, so the result does not depend on the threads. A broken obligation is the most informative failure, so only
//! that ends the work. A step that only stalls is kept apart, and the search for an unsafe one goes on.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash as _, Hasher as _};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Mutex, PoisonError};

use fastrand::Rng;
use raft_core::NodeId;
use raft_support::shard::Shard;
use raft_view::protocol::Protocol;
use rustc_hash::FxHasher;

use crate::case::Case;
use crate::choices::{Choices, Odometer};
use crate::inputs::stimulus;
use crate::judge::{Fault, Judge};
use crate::lone_server::Stimulus;
use crate::moved::difference;
use crate::offsets::Offsets;
use crate::progress;
use crate::size::Size;
use crate::states::{Beginning, beginning, server};

/// The inputs that a random state gets. A state is more work to make than a step.
const INPUTS_OF_A_SAMPLE: u64 = 16;

/// One step of so many is also taken with its numbers moved far up.
const STEPS_FOR_A_MOVED_ONE: u32 = 16;

/// One step of so many is also judged with other names for its servers. The number is prime, so that it is not always
/// the same input of a state.
const STEPS_FOR_A_RENAMED_ONE: u64 = 23;

/// The names are drawn from at least so many servers.
const NAMES: u64 = 5;

/// The number of shards whose outputs are hashed apart, so that a step that differs is sought only in a part of a slice.
const HASHED_SHARDS: usize = 16;

/// The means to watch an enumeration, and to stop it.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Watch {
    /// The tasks that are finished.
    pub done: AtomicU64,
    /// All tasks; 0 while they are counted.
    pub all: AtomicU64,
    /// The steps so far.
    pub steps: AtomicU64,
    /// Ends the enumeration early, when it is set.
    pub stop: AtomicBool,
}

/// A wrong step.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Failure {
    /// The state and the input.
    pub case: Case,
    /// What is wrong.
    pub fault: Fault,
}

/// The result of an enumeration.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Outcome {
    /// The number of states that were tried. After a failure it depends on the threads.
    pub states: u64,
    /// The number of steps, likewise.
    pub steps: u64,
    /// The first step that the safety proof does not cover.
    pub failure: Option<Failure>,
    /// The first step that breaks a progress obligation. After a `failure` it depends on the threads.
    pub stall: Option<Failure>,
    /// Whether it was stopped before its end.
    pub stopped: bool,
    /// How many of the steps were also taken with their numbers moved far up.
    pub moved: u64,
    /// A hash of the nodes and effects that the steps yield, for each of so many [shards](Shard). It does not depend on
    /// the threads, but means nothing after a failure or a stop.
    #[doc(hidden)]
    pub output_hashes: [u32; HASHED_SHARDS],
}

/// Judges every step of a size.
pub fn enumerate(
    size: &Size,
    protocol: &(dyn Protocol + Sync),
    threads: usize,
    watch: &Watch,
) -> Outcome {
    enumerate_shard(size, protocol, (threads, Shard::default()), watch)
}

/// Judges a shard of the steps of a size. All shards together judge what [`enumerate`] does.
pub fn enumerate_shard(
    size: &Size,
    protocol: &(dyn Protocol + Sync),
    (threads, shard): (usize, Shard),
    watch: &Watch,
) -> Outcome {
    let mut tasks = 0;
    Choices::each(|choices| {
        tasks += u64::from(beginning(choices, size).is_some());
        !watch.stop.load(Relaxed)
    });
    watch.all.store(tasks, Relaxed);
    let beginnings = Mutex::new((0, Odometer::default()));
    let next = || {
        let (number, odometer) = &mut *beginnings.lock().unwrap_or_else(PoisonError::into_inner);
        *number += 1;
        let first = |choices: &mut Choices<'_>| {
            Some((beginning(choices, size)?, choices.answers().collect()))
        };
        let mut all = std::iter::from_fn(|| odometer.turn(first));
        Some((*number, all.find_map(|first| first)?))
    };
    share(threads, watch, &|| {
        let (number, first) = next()?;
        let task = Task::new(size, number);
        let outcome =
            shard.has(number).then(|| all_states(task, &first, protocol, watch).finish(number));
        Some((number, outcome.unwrap_or_default()))
    })
}

fn all_states<'s>(
    mut task: Task<'s>,
    (first, first_answers): &(Beginning, Vec<u64>),
    protocol: &dyn Protocol,
    watch: &Watch,
) -> Task<'s> {
    Choices::each(|choices| {
        if let Some(server) = server(choices, task.size, first) {
            let judge = Judge::new(protocol, &server);
            task.outcome.states += 1;
            Choices::each(|input| {
                let before = task.outcome.steps;
                let goes_on = task.try_input(input, &judge);
                if task.outcome.steps > before && before.is_multiple_of(STEPS_FOR_A_RENAMED_ONE) {
                    let answers = first_answers.iter().copied().chain(choices.answers());
                    task.try_renamed(&mut answers.chain(input.answers()), protocol);
                }
                goes_on && !task.outcome.is_final()
            });
        }
        !task.outcome.is_final() && !watch.stop.load(Relaxed)
    });
    task
}

/// Judges random steps from about `states` random states of a size. The same seed gives the same steps.
pub fn sample(
    size: &Size,
    (states, seed): (u64, u64),
    protocol: &(dyn Protocol + Sync),
    threads: usize,
    watch: &Watch,
) -> Outcome {
    sample_shard(size, (states, seed), protocol, (threads, Shard::default()), watch)
}

/// Judges a shard of the steps of a [`sample`].
pub fn sample_shard(
    size: &Size,
    (states, seed): (u64, u64),
    protocol: &(dyn Protocol + Sync),
    (threads, shard): (usize, Shard),
    watch: &Watch,
) -> Outcome {
    const STATES_OF_A_TASK: u64 = 256;
    let (next, tasks) = (AtomicU64::new(0), states.div_ceil(STATES_OF_A_TASK));
    watch.all.store(tasks, Relaxed);
    share(threads, watch, &|| {
        let number = Some(next.fetch_add(1, Relaxed)).filter(|number| *number < tasks)?;
        let mut random = Rng::with_seed(seed.rotate_left(32) ^ number);
        let mut task = Task::new(size, !random.get_seed());
        let mut draw = || random.u64(..);
        let choices = &mut Choices::Drawn(&mut draw);
        while shard.has(number)
            && task.outcome.states < STATES_OF_A_TASK
            && !task.outcome.is_final()
        {
            let first = beginning(choices, size);
            let Some(server) = first.and_then(|it| server(choices, size, &it)) else { continue };
            let judge = Judge::new(protocol, &server);
            task.outcome.states += 1;
            (0..INPUTS_OF_A_SAMPLE).all(|_| task.try_input(choices, &judge));
        }
        Some((number, if shard.has(number) { task.finish(number) } else { task.outcome }))
    })
}

/// A task in progress.
struct Task<'s> {
    size: &'s Size,
    /// Chooses the steps that are moved, and their offsets. Each task has its own, so the threads decide nothing.
    random: Rng,
    /// Chooses the other names.
    names: Rng,
    outcome: Outcome,
    /// Hashes the outputs of the steps, in their order.
    outputs: FxHasher,
}

impl Task<'_> {
    fn new(size: &Size, seed: u64) -> Task<'_> {
        let (outcome, outputs) = Default::default();
        Task { size, random: Rng::with_seed(seed), names: Rng::with_seed(!seed), outcome, outputs }
    }

    /// Returns the outcome of the task with this number.
    #[expect(clippy::cast_possible_truncation, reason = "any bits of a hash will do")]
    fn finish(mut self, number: u64) -> Outcome {
        // The hashes of tasks are added up, and the fast hash is too linear for that.
        let hash = BuildHasherDefault::<DefaultHasher>::default()
            .hash_one((number, self.outputs.finish()));
        self.outcome.output_hashes[number as usize % HASHED_SHARDS] = hash as u32;
        self.outcome
    }

    /// Judges the step that the choices lead to, if they lead to one. Returns whether the work goes on.
    fn try_input(&mut self, choices: &mut Choices<'_>, judge: &Judge<'_>) -> bool {
        let Some(stimulus) = stimulus(choices, self.size, judge.server) else { return true };
        let Err(fault) = self.take(&stimulus, judge) else { return true };
        self.note(Failure { case: Case::new(judge.server.clone(), stimulus), fault });
        !self.outcome.is_final()
    }

    /// Judges the step of these answers with random names. It need not do the same as with the usual names, but it has
    /// to be right.
    fn try_renamed(&mut self, answers: &mut dyn Iterator<Item = u64>, protocol: &dyn Protocol) {
        let mut names: Vec<_> = (1..=self.size.servers.max(NAMES)).map(NodeId).collect();
        self.names.shuffle(&mut names);
        let Some(case) = Case::choose(&mut Choices::Renamed(answers, &names), self.size) else {
            return;
        };
        let (server, stimulus) = (&case.server, &case.stimulus);
        let taken = Judge::new(protocol, server).take(stimulus, &mut |_| {});
        match taken.and_then(|it| progress::judge(protocol, server, stimulus, &it)) {
            Ok(()) => {}
            Err(fault @ Fault::Stalls(..)) => {
                self.outcome.stall.get_or_insert(Failure { case, fault });
            }
            Err(fault) => self.note(Failure { case, fault }),
        }
    }

    fn note(&mut self, failure: Failure) {
        if self.outcome.failure.as_ref().is_none_or(|it| rank(failure.fault) < rank(it.fault)) {
            self.outcome.failure = Some(failure);
        }
    }

    fn take(&mut self, stimulus: &Stimulus, judge: &Judge<'_>) -> Result<(), Fault> {
        self.outcome.steps += 1;
        let small = judge.take(stimulus, &mut |_| {})?;
        small.hash(&mut self.outputs);
        if self.outcome.stall.is_none()
            && let Err(fault) = progress::judge(judge.protocol, judge.server, stimulus, &small)
        {
            let case = Case::new(judge.server.clone(), stimulus.clone());
            self.outcome.stall = Some(Failure { case, fault });
        }
        if self.random.u32(..STEPS_FOR_A_MOVED_ONE) > 0 {
            return Ok(());
        }
        self.outcome.moved += 1;
        let offsets = Offsets::draw(self.size, &mut || self.random.u64(..));
        let differs = difference(judge.protocol, &judge.server.node, stimulus, small, offsets);
        differs.map_or(Ok(()), |_| Err(Fault::Moved(offsets)))
    }
}

impl Outcome {
    fn is_final(&self) -> bool {
        matches!(self.failure, Some(Failure { fault: Fault::Broken(..), .. }))
    }
}

/// Returns the rank of a fault's kind. The most informative kind comes first.
fn rank(fault: Fault) -> u8 {
    match fault {
        Fault::Broken(..) => 0,
        Fault::IllFormed(_) => 1,
        Fault::Moved(_) => 2,
        Fault::Stalls(..) => 3,
    }
}

/// Does tasks on several threads until there are none, or one has broken an obligation. `next` does a task, and
/// returns its number.
fn share(
    threads: usize,
    watch: &Watch,
    next: &(dyn Fn() -> Option<(u64, Outcome)> + Sync),
) -> Outcome {
    let total = Mutex::new(((u8::MAX, u64::MAX), u64::MAX, Outcome::default()));
    let work = || {
        while !watch.stop.load(Relaxed)
            && let Some((number, outcome)) = next()
        {
            watch.done.fetch_add(1, Relaxed);
            watch.steps.fetch_add(outcome.steps, Relaxed);
            let (failed, stalled, total) =
                &mut *total.lock().unwrap_or_else(PoisonError::into_inner);
            total.states += outcome.states;
            total.steps += outcome.steps;
            total.moved += outcome.moved;
            for (sum, hash) in total.output_hashes.iter_mut().zip(outcome.output_hashes) {
                *sum = sum.wrapping_add(hash);
            }
            if let Some(failure) = outcome.failure
                && (rank(failure.fault), number) < *failed
            {
                (*failed, total.failure) = ((rank(failure.fault), number), Some(failure));
            }
            if outcome.stall.is_some() && number < *stalled {
                (*stalled, total.stall) = (number, outcome.stall);
            }
            if total.is_final() {
                return;
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 1..threads {
            scope.spawn(work);
        }
        work();
    });
    let (.., total) = total.into_inner().unwrap_or_else(PoisonError::into_inner);
    Outcome { stopped: watch.stop.load(Relaxed), ..total }
}
