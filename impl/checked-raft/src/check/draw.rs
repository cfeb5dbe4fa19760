//! Random runs. Each has its own share of each kind of step, and most repeat a few commands. A bug needs few of
//! them, and the others only make it less likely (Groce et al., Swarm Testing, 2012).

use std::collections::HashMap;
use std::fmt::Debug;

use proptest::strategy::{BoxedStrategy, Strategy, ValueTree};
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt, SeedableRng};
use serde::Serialize;

use super::cluster::FOUNDERS;
use super::step::{At, CatchUp, Event, Fault, SHORT, Step};
use crate::encoding::encode;

/// The bytes of commands at which a long run stops growing.
const GROWTH_BYTES: usize = 4 << 20;

/// A step, and the simpler forms of its command or query.
pub(super) struct Drawn<C, Q> {
    pub(super) step: Step<C, Q>,
    pub(super) simpler: Option<Simpler<Step<C, Q>>>,
}

/// Draws a value again, to simplify it. Few ever are.
type Simpler<T> = Box<dyn Fn() -> Box<dyn ValueTree<Value = T>>>;

impl<C, Q> From<Step<C, Q>> for Drawn<C, Q> {
    fn from(step: Step<C, Q>) -> Drawn<C, Q> {
        Drawn { step, simpler: None }
    }
}

pub(super) struct Source<C, Q> {
    commands: BoxedStrategy<C>,
    queries: BoxedStrategy<Q>,
    /// The commands of this run, with their seeds. Without any, each command is new.
    pool: Vec<([u8; 16], C)>,
    pub(super) random: SmallRng,
}

impl<C: Clone + Debug + Serialize + 'static, Q: Clone + Debug + 'static> Source<C, Q> {
    pub(super) fn new(commands: BoxedStrategy<C>, queries: BoxedStrategy<Q>, seed: u64) -> Self {
        Source { commands, queries, pool: Vec::new(), random: SmallRng::seed_from_u64(seed) }
    }

    fn call(&mut self, at: At, is_command: bool) -> Drawn<C, Q> {
        let strategy = if is_command {
            self.commands.clone().prop_map(move |command| Step::Command(at, command)).boxed()
        } else {
            self.queries.clone().prop_map(move |query| Step::Query(at, query)).boxed()
        };
        let pooled = self.pool.choose(&mut self.random).filter(|_| is_command);
        let seed = pooled.map_or_else(|| self.random.random(), |(seed, _)| *seed);
        let step = match pooled {
            Some((_, command)) => Step::Command(at, command.clone()),
            None => tree(&strategy, seed).current(),
        };
        Drawn { step, simpler: Some(Box::new(move || tree(&strategy, seed))) }
    }

    fn fill_pool(&mut self, size: usize) {
        let seeds = (0..size).map(|_| self.random.random());
        self.pool = seeds.map(|seed| (seed, tree(&self.commands, seed).current())).collect();
    }

    /// Begins a run. Returns the kinds `0..count`, each as often as its weight in it.
    fn swarm(&mut self, count: u32) -> Vec<u32> {
        let pooled = *[0, 0, 3, 5, 8, 12].choose(&mut self.random).unwrap_or(&0);
        self.fill_pool(pooled);
        let times = |kind| std::iter::repeat_n(kind, self.random.random_range(0..3));
        (0..count).flat_map(times).collect()
    }

    pub(super) fn alone(&mut self, length: usize) -> Vec<Drawn<C, Q>> {
        let (kinds, rarity) = (self.swarm(6), self.random.random_range(3..8));
        let mut step = |_| {
            let kind =
                kinds.choose(&mut self.random).filter(|_| self.random.random_ratio(1, rarity));
            let event = match kind {
                None => {
                    let is_command = self.random.random_ratio(4, 5);
                    return self.call(None, is_command);
                }
                Some(0) => Event::Blank { changes_members: self.random.random() },
                Some(1) => Event::Apply,
                Some(2) => Event::Sync,
                Some(3) => Event::Snapshot,
                Some(4) => Event::Install,
                Some(_) => {
                    Event::Crash { loses_power: self.random.random(), chance: self.random.random() }
                }
            };
            Step::Alone(event).into()
        };
        (0..length).map(&mut step).collect()
    }

    /// Returns many commands that grow the state, and then a short run. Some variants are left out of the former,
    /// because one that removes or clears would keep the state small.
    pub(super) fn long(&mut self, length: usize) -> Vec<Drawn<C, Q>> {
        let pooled = *[0, 0, 0, 2].choose(&mut self.random).unwrap_or(&0);
        self.fill_pool(pooled);
        let (mut steps, mut is_drawn, mut bytes) = (Vec::new(), HashMap::new(), 0);
        let (growth, share) = (length.saturating_sub(SHORT), self.random.random_range(0..=3));
        // The variants that are left may be rare.
        for _ in 0..3 * growth {
            if steps.len() + 1 >= growth || bytes > GROWTH_BYTES {
                break;
            }
            let drawn = self.call(None, true);
            let decide = || steps.is_empty() || self.random.random_ratio(share, 4);
            if *is_drawn.entry(drawn.step.variant()).or_insert_with(decide)
                && let Step::Command(_, command) = &drawn.step
            {
                bytes += encode(command).map_or(0, |it| it.as_slice().len());
                steps.push(drawn);
            }
        }
        steps.push(Step::Alone(Event::Apply).into());
        steps.extend(self.alone(SHORT));
        steps
    }

    /// Returns commands, and queries that race with them.
    pub(super) fn with_races(&mut self, length: usize) -> Vec<Drawn<C, Q>> {
        self.swarm(0);
        let step = |left: usize| match self.call(None, !left.is_multiple_of(length.div_ceil(3))) {
            Drawn { step: Step::Query(_, query), .. } => {
                let installs = self.random.random_ratio(1, 3);
                let way = if installs { CatchUp::Install } else { CatchUp::Apply };
                Step::QueryDuring(way, query).into()
            }
            command => command,
        };
        (0..length).rev().map(step).collect()
    }

    /// Returns calls with one pause, which is the first step half of the time.
    pub(super) fn with_pause(&mut self, length: usize) -> Vec<Drawn<C, Q>> {
        self.swarm(0);
        let mut steps: Vec<_> = (1..=length).map(|place| self.call(None, place % 4 != 0)).collect();
        let place =
            if self.random.random() { 0 } else { self.random.random_range(0..length.max(1)) };
        steps.insert(place, Step::Alone(Event::Pause).into());
        steps
    }

    pub(super) fn cluster(&mut self, length: usize) -> Vec<Drawn<C, Q>> {
        let mut kinds = self.swarm(9);
        // Faults end in every run, and snapshots are taken.
        kinds.extend([0, 0, 9, 9, 9]);
        let mut servers = FOUNDERS;
        let mut step = |_| {
            let server = self.random.random_range(1..=servers);
            let fault = match self.random.random_range(0..10) {
                0..4 => return self.call(Some(server), true),
                4..6 => return self.call(Some(server), false),
                6..8 => {
                    let max = *[10, 100, 600].choose(&mut self.random).unwrap_or(&0);
                    Fault::Wait { milliseconds: self.random.random_range(0..max) }
                }
                _ => match kinds.choose(&mut self.random) {
                    Some(0) => Fault::Snapshot(server),
                    Some(1) => Fault::Kill(server),
                    Some(2) => Fault::LosePower(server),
                    Some(3) => Fault::Isolate(server),
                    Some(4) => Fault::Mute(server),
                    Some(5) => Fault::StallState(server),
                    Some(6) => Fault::Disturb,
                    Some(7) => Fault::HandOver,
                    Some(8) if servers == FOUNDERS => {
                        servers += 1;
                        Fault::Join
                    }
                    Some(8) => Fault::Remove(server.min(FOUNDERS)),
                    _ => Fault::Heal,
                },
            };
            Step::Cluster(fault).into()
        };
        (0..length).map(&mut step).collect()
    }
}

fn tree<T: Debug>(strategy: &BoxedStrategy<T>, seed: [u8; 16]) -> Box<dyn ValueTree<Value = T>> {
    let rng = TestRng::from_seed(RngAlgorithm::XorShift, &seed);
    let mut runner = TestRunner::new_with_rng(Config::default(), rng);
    strategy.new_tree(&mut runner).expect("the strategy has a value")
}
