//! Random runs. Each has its own share of each kind of step, and most repeat a few commands. A mistake needs few of
//! them, and the others only make it less likely (Groce et al., Swarm Testing, 2012).

use std::fmt::Debug;

use proptest::strategy::{BoxedStrategy, Strategy, ValueTree};
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt, SeedableRng};

use super::cluster::FOUNDERS;
use super::step::{At, Event, Fault, Step};

/// A step, and the simpler forms of its command or query.
pub(super) struct Drawn<C, Q> {
    pub(super) step: Step<C, Q>,
    pub(super) simpler: Option<Box<dyn ValueTree<Value = Step<C, Q>>>>,
}

impl<C, Q> From<Step<C, Q>> for Drawn<C, Q> {
    fn from(step: Step<C, Q>) -> Drawn<C, Q> {
        Drawn { step, simpler: None }
    }
}

pub(super) struct Source<C, Q> {
    commands: BoxedStrategy<C>,
    queries: BoxedStrategy<Q>,
    /// The seeds of the commands of this run. Without any, each command is new.
    pool: Vec<[u8; 16]>,
    pub(super) random: SmallRng,
}

impl<C: Clone + Debug + 'static, Q: Clone + Debug + 'static> Source<C, Q> {
    pub(super) fn new(commands: BoxedStrategy<C>, queries: BoxedStrategy<Q>, seed: u64) -> Self {
        Source { commands, queries, pool: Vec::new(), random: SmallRng::seed_from_u64(seed) }
    }

    fn call(&mut self, at: At, is_command: bool) -> Drawn<C, Q> {
        let strategy = if is_command {
            self.commands.clone().prop_map(move |command| Step::Command(at, command)).boxed()
        } else {
            self.queries.clone().prop_map(move |query| Step::Query(at, query)).boxed()
        };
        let pooled = self.pool.choose(&mut self.random).copied().filter(|_| is_command);
        let seed = pooled.unwrap_or_else(|| self.random.random());
        let rng = TestRng::from_seed(RngAlgorithm::XorShift, &seed);
        let mut runner = TestRunner::new_with_rng(Config::default(), rng);
        let tree = strategy.new_tree(&mut runner).expect("the strategy has a value");
        Drawn { step: tree.current(), simpler: Some(tree) }
    }

    /// Begins a run. Returns the kinds `0..count`, each as often as its weight in it.
    fn swarm(&mut self, count: u32) -> Vec<u32> {
        let pooled = *[0, 0, 3, 5, 8, 12].choose(&mut self.random).unwrap_or(&0);
        self.pool = (0..pooled).map(|_| self.random.random()).collect();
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

    /// Returns calls with one pause, which is the first step half of the time.
    pub(super) fn with_pause(&mut self, length: usize) -> Vec<Drawn<C, Q>> {
        self.swarm(0);
        let mut steps: Vec<_> = (1..=length).map(|place| self.call(None, place % 4 != 0)).collect();
        let place = if self.random.random() { 0 } else { self.random.random_range(0..length) };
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
                    let most = *[10, 100, 600].choose(&mut self.random).unwrap_or(&0);
                    Fault::Wait { milliseconds: self.random.random_range(0..most) }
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
