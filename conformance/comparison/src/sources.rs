//! The three sources of cases. Each is cut into parts, which do not depend on each other or on the threads.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Mutex, PoisonError};

use raft_comparison_case::Case;
use raft_core::{Config, Effect, HaltReason, Index, Input, Node, Paper, PersistentState};
use raft_simulation::simulate::{self, Length};
use raft_steps::{Scale, Size, Watch, enumerate_shard, sample, slices};
use raft_support::shard::Shard;
use raft_trace::NodeRecord;
use raft_view::protocol::{Memory, Protocol};

use crate::{far, megabytes};

/// Takes a case, and returns whether it wants more.
pub(crate) type Visit<'v> = &'v mut (dyn FnMut(&Case) -> bool + Send);

/// The random states of each slice in the sample.
const STATES_OF_A_SLICE: u64 = 512;

/// The parts of a whole slice.
const SHARDS: u64 = 8;

/// The far states of a part.
const FAR_STATES: u64 = 250;

/// The states with a log of production size.
const LONG_LOGS: u64 = 12;

/// A source of cases.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Source {
    /// The slices of `raftcheck steps`.
    Slices,
    /// Large states and large numbers, made directly.
    Far,
    /// The steps of production servers in simulated clusters.
    Simulated,
}

/// How much of a source is compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Amount {
    /// What the gate has time for.
    Sample,
    /// What the night has time for.
    All,
}

/// A part of the cases of a source.
#[derive(Clone, Copy, Debug)]
pub struct Part(Work);

#[derive(Clone, Copy, Debug)]
enum Work {
    SampleOfSlice(Size),
    ShardOfSlice(Size, Shard),
    Far { first_seed: u64 },
    Megabytes { first_seed: u64, length: usize },
    LongLog { seed: u64 },
    FullLog { first_seed: u64 },
    Cluster { seed: u64 },
}

impl Source {
    /// All sources. Those with the plainest states come first, so that a difference is shown in one of these.
    pub const ALL: [Source; 3] = [Source::Slices, Source::Far, Source::Simulated];

    /// Returns its name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Source::Slices => "slices",
            Source::Far => "far",
            Source::Simulated => "simulated",
        }
    }

    /// Returns what is in it, in a few words.
    pub fn about(self) -> &'static str {
        match self {
            Source::Slices => "the small states of `raftcheck steps`",
            Source::Far => "large states, large numbers, all features",
            Source::Simulated => "production servers under faults",
        }
    }

    /// Returns its parts.
    pub fn parts(self, amount: Amount) -> Vec<Part> {
        let sizes = slices(Scale::DEFAULT).into_iter().map(|slice| slice.size);
        let shards = |size| {
            let all = (1..=SHARDS).filter_map(|number| format!("{number}/{SHARDS}").parse().ok());
            all.map(move |shard| Work::ShardOfSlice(size, shard))
        };
        let far = |parts, lengths: &[usize]| {
            let large = (0..).zip(lengths).map(|(it, &length)| Work::Megabytes {
                first_seed: it * megabytes::STATES,
                length,
            });
            (0..parts).map(|it| Work::Far { first_seed: it * FAR_STATES }).chain(large).collect()
        };
        let clusters = |seeds| (0..seeds).map(|seed| Work::Cluster { seed }).collect();
        let work: Vec<Work> = match (self, amount) {
            (Source::Slices, Amount::Sample) => sizes.map(Work::SampleOfSlice).collect(),
            (Source::Slices, Amount::All) => sizes.flat_map(shards).collect(),
            (Source::Far, Amount::Sample) => far(50, &[1_100_000]),
            (Source::Far, Amount::All) => {
                far(600, &[300_000, 700_000, 1_100_000, 2_200_000, 4_400_000])
            }
            (Source::Simulated, Amount::Sample) => clusters(4),
            (Source::Simulated, Amount::All) => clusters(100),
        };
        let is_whole = (self, amount) == (Source::Far, Amount::All);
        work.into_iter().map(Part).chain(Part::of_production_size().filter(|_| is_whole)).collect()
    }
}

impl Part {
    /// Returns the far states with 500,000 entries, and those with 64 MiB of commands. [`Amount::All`] includes them.
    #[doc(hidden)]
    pub fn of_production_size() -> impl Iterator<Item = Part> {
        let long = (0..LONG_LOGS).map(|seed| Work::LongLog { seed });
        long.chain([Work::FullLog { first_seed: 0 }]).map(Part)
    }

    /// Returns the part with other random states and clusters; 0 changes nothing. Slices stay as they are.
    #[doc(hidden)]
    pub fn with_seed(self, added: u32) -> Part {
        let added = u64::from(added);
        Part(match self.0 {
            Work::Far { first_seed } => Work::Far { first_seed: first_seed + added },
            Work::Cluster { seed } => Work::Cluster { seed: seed + added },
            Work::LongLog { seed } => Work::LongLog { seed: seed + added },
            Work::FullLog { first_seed } => Work::FullLog { first_seed: first_seed + added },
            Work::Megabytes { first_seed, length } => {
                Work::Megabytes { first_seed: first_seed + added, length }
            }
            of_slice => of_slice,
        })
    }

    /// Shows its cases to `visit`, as long as that returns true.
    pub fn each_case(self, visit: Visit<'_>) {
        match self.0 {
            Work::SampleOfSlice(size) => {
                let spy = Spy::new(visit);
                sample(&size, (STATES_OF_A_SLICE, 0), &spy, 1, &spy.watch);
            }
            Work::ShardOfSlice(size, shard) => {
                let spy = Spy::new(visit);
                enumerate_shard(&size, &spy, (1, shard), &spy.watch);
            }
            Work::Far { first_seed } => {
                (first_seed..first_seed + FAR_STATES).all(|seed| far::walk(seed, visit));
            }
            Work::Megabytes { first_seed, length } => megabytes::walk(first_seed, length, visit),
            Work::LongLog { seed } => drop(far::walk_long_log(seed, visit)),
            Work::FullLog { first_seed } => megabytes::walk_full_logs(first_seed, visit),
            Work::Cluster { seed } => {
                let logs = simulate::node_logs(seed, 3 + 2 * (seed % 4), Length::default());
                logs.into_values().all(|log| replay(log, visit));
            }
        }
    }
}

/// Raft-core, with every call that the enumeration makes of it shown to a visitor.
struct Spy<'v> {
    visit: Mutex<Visit<'v>>,
    watch: Watch,
}

impl<'v> Spy<'v> {
    fn new(visit: Visit<'v>) -> Spy<'v> {
        Spy { visit: Mutex::new(visit), watch: Watch::default() }
    }

    fn show(&self, case: &Case) {
        let mut visit = self.visit.lock().unwrap_or_else(PoisonError::into_inner);
        if !self.watch.stop.load(Relaxed) && !visit(case) {
            self.watch.stop.store(true, Relaxed);
        }
    }
}

impl Protocol for Spy<'_> {
    fn step(&self, node: &mut Node, memory: &mut Memory, input: Input, effects: &mut Vec<Effect>) {
        self.show(&Case::Step { node: node.clone(), input: input.clone() });
        Paper.step(node, memory, input, effects);
    }

    fn restart(
        &self,
        config: Config,
        disk: PersistentState,
        applied: Index,
    ) -> Result<Node, HaltReason> {
        self.show(&Case::Restart { config: config.clone(), disk: disk.clone(), applied });
        Paper.restart(config, disk, applied)
    }
}

/// Shows the starts and the steps in the log of a server. Returns whether the visitor wants more.
fn replay(log: Vec<NodeRecord>, visit: Visit<'_>) -> bool {
    let mut running = None;
    for record in log {
        let case = match (record, running.take()) {
            (NodeRecord::Start { config, state, applied }, _) => {
                Case::Restart { config, disk: state, applied }
            }
            (NodeRecord::Step { input, .. }, Some(node)) => Case::Step { node, input },
            (NodeRecord::Step { .. }, None) => continue,
        };
        if !visit(&case) {
            return false;
        }
        running = far::next(case).map(|(node, _)| node);
    }
    true
}
