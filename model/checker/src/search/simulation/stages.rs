//! Searches for a run that shows the harm of a known bug. The bug is given as a *wrong step*: a step of one server that
//! violates an obligation. The run starts from empty disks, takes such a step, and goes on until a property fails.
//!
//! A random run seldom takes a rare step, and seldom turns it into harm afterwards. So the search divides the way into
//! [stages](Stage): the servers come to resemble the server of the wrong step, a wrong step is taken, and auxiliary
//! invariants break. Each stage has its own archives of runs, runs of later stages are resumed more often, and reaching
//! a new stage extends the search's allowance of steps. So each stage has to be reached only once, and the search gives
//! up early on a cluster in which the bug cannot show.

use std::collections::BTreeMap;
use std::convert::Infallible;

use fastrand::Rng;
use raft_explore::control::Control;
use raft_support::shrink::delta_debug;
use raft_trace::Action;
use raft_view::properties::{Property, PropertySet};

use super::archive::Detail;
use super::guidance::Guidance;
use super::walk::Walk;
use crate::cluster::Cluster;
use crate::cluster::server::Server;
use crate::runs::generator::Phase;
use crate::search::bounded_cluster::{BoundedCluster, broken_properties};

/// How many more steps the search may take after it has reached a new stage, at an `effort` of 1. `STEPS_BEFORE`
/// applies to the stages before a wrong step, and `STEPS_AFTER` to the others.
const STEPS_BEFORE: u64 = 12_000;
const STEPS_AFTER: u64 = 40_000;

/// How many more steps the search spends on finding a shorter run, each time that it has found a new shortest run.
const STEPS_FOR_SHORTER_RUN: u64 = 15_000;
/// The search ends after it has shrunk this many runs with the expected harm.
const MAX_SHRUNK_RUNS: usize = 16;

/// The maximum number of steps in a run. A longer run has usually used up its bounds, and is slow to shrink.
const MAX_RUN_LENGTH: usize = 150;

/// The consequence of a wrong step in a run. The variants are ordered from the worst to the mildest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Harm {
    /// A property of Figure 3 is violated, a read is wrong, or a server halts.
    Unsafe,
    /// A client waits for ever, or a working leader is deposed.
    Stall,
    /// Only an auxiliary invariant is violated.
    Auxiliary,
}

impl Harm {
    /// Returns the harm of violating a property.
    pub fn of(property: Property) -> Harm {
        match property {
            Property::CanRecover
            | Property::RecoversOnAnyGraph
            | Property::TransferEnds
            | Property::NoCaptiveLeader
            | Property::Undisturbed => Harm::Stall,
            _ if property.is_auxiliary() => Harm::Auxiliary,
            _ => Harm::Unsafe,
        }
    }

    pub(crate) fn worst(broken: PropertySet) -> Option<Harm> {
        broken.iter().map(Harm::of).min()
    }
}

/// What the search knows of the bug.
pub(crate) trait Bug {
    /// Returns a number that grows as the servers come to resemble those of the known wrong step.
    fn likeness(&self, servers: &mut dyn Iterator<Item = &Server>) -> u32;

    fn is_wrong(&mut self, server: &Server, action: &Action) -> bool;

    /// Returns whether the cluster makes no progress from this state on. This test costs as much as hundreds of steps.
    fn stalls(&mut self, cluster: &Cluster) -> bool;

    /// Returns the harm that ends the search. Runs with less harm are only remembered.
    fn expected_harm(&self) -> Harm;
}

/// How far a run has come. Later stages compare greater.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    /// No step was wrong yet. The number is the [likeness](Bug::likeness).
    Approach(u32),
    AfterWrongStep,
    /// The last step was wrong. Later steps often repair its damage, so these states are kept apart.
    AtWrongStep,
    /// This many auxiliary invariants, with these bits, are broken in the last state or by the last step.
    Broken(u32, u64),
}

/// A search in one cluster.
pub(crate) struct StagedSearch<'a> {
    system: &'a BoundedCluster,
    bug: &'a mut dyn Bug,
    control: &'a Control,
    start: Walk,
    stages: BTreeMap<Stage, Guidance>,
    /// How often each stage has been reached.
    arrivals: BTreeMap<Stage, u64>,
    /// The factor by which the steps that a stage earns are multiplied.
    effort: u64,
    steps: u64,
    /// The search ends at this number of steps, unless it reaches a new stage before.
    last_step: u64,
    /// The shortest run for each harm.
    runs: BTreeMap<Harm, Vec<Action>>,
    shrunk_runs: usize,
}

impl<'a> StagedSearch<'a> {
    /// Creates a search. `system` must use the bounded network, with network bounds so large that they have no effect.
    pub(crate) fn new(
        system: &'a BoundedCluster,
        bug: &'a mut dyn Bug,
        effort: u64,
        control: &'a Control,
    ) -> StagedSearch<'a> {
        let (start, stages, runs) = (Walk::start(system).0, BTreeMap::new(), BTreeMap::new());
        StagedSearch {
            system,
            bug,
            control,
            start,
            stages,
            arrivals: BTreeMap::new(),
            effort,
            steps: 0,
            last_step: 0,
            runs,
            shrunk_runs: 0,
        }
    }

    /// Returns a shrunk run with the worst harm that it finds.
    pub(crate) fn run(mut self, seed: u64) -> Option<(Harm, Vec<Action>)> {
        let rng = &mut Rng::with_seed(seed);
        self.visit(Stage::Approach(0), &self.start.clone(), rng);
        let stall_interval = if self.bug.expected_harm() == Harm::Stall { 150 } else { 2000 };
        let mut next_look = 0;
        while self.steps < self.last_step && self.control.stopped().is_none() {
            let (stage, walk) = self.choose(rng);
            if self.steps >= next_look && self.would_keep(Harm::Stall, &walk) {
                next_look = self.steps + stall_interval;
                if self.bug.stalls(&walk.cluster()) {
                    self.note(Harm::Stall, &walk, rng);
                }
            }
            let before = self.steps;
            self.extend(stage, walk, rng);
            // Count an attempt to extend a run even if no step was possible, so that the loop ends.
            self.steps += 1;
            self.control.progress.add(self.steps - before, self.steps - before);
        }
        let (harm, run) = self.runs.pop_first()?;
        Some((harm, self.shrunk_to_harm(harm, run)))
    }

    /// Chooses a run to resume, most often from the latest stages.
    fn choose(&mut self, rng: &mut Rng) -> (Stage, Walk) {
        let all = self.stages.len();
        let rank = rng.usize(..all).min(rng.usize(..all)) >> rng.u8(..2);
        let (stage, guidance) =
            self.stages.iter_mut().nth_back(rank).expect("the rank is in range");
        (*stage, guidance.choose(rng))
    }

    /// Continues a run for a few phases.
    fn extend(&mut self, mut stage: Stage, mut walk: Walk, rng: &mut Rng) {
        loop {
            let mut phase = match rng.u8(..8) {
                0 | 1 => Phase::of_any_kind(rng.u64(..)),
                2 => Phase::of_races(rng.u64(..), &self.system.config().settings),
                _ => walk.begin_phase(self.system, rng.u64(..)),
            };
            while let Some(findings) = walk.go_on(self.system, &mut phase) {
                self.steps += 1;
                let harm = Harm::worst(broken_properties(findings.broken));
                if let Some(harm) = harm {
                    self.note(harm, &walk, rng);
                }
                if harm.is_some_and(|it| it <= self.bug.expected_harm())
                    || walk.len() >= self.max_length()
                {
                    return;
                }
                stage = self.stage_after(stage, &walk, findings.broken);
                self.visit(stage, &walk, rng);
                self.shorten_way(stage, &walk, rng);
            }
            if rng.u8(..3) == 0 {
                return;
            }
        }
    }

    fn stage_after(&mut self, before: Stage, walk: &Walk, broken_by_step: u64) -> Stage {
        let broken = broken_by_step | walk.broken_in_state;
        if broken != 0 {
            Stage::Broken(broken.count_ones(), broken)
        } else if walk.last_step().is_some_and(|(server, it)| self.bug.is_wrong(server, it)) {
            Stage::AtWrongStep
        } else if before >= Stage::AfterWrongStep {
            Stage::AfterWrongStep
        } else {
            Stage::Approach(self.bug.likeness(&mut walk.servers().map(|it| &it.server)))
        }
    }

    fn visit(&mut self, stage: Stage, walk: &Walk, rng: &mut Rng) {
        if let Some(guidance) = self.stages.get_mut(&stage) {
            return guidance.visit(self.system, walk, rng);
        }
        self.stages.insert(stage, Guidance::new(self.system, &Detail::OF_TESTS, walk, rng));
        if self.shrunk_runs == 0 {
            let earned = if stage >= Stage::AfterWrongStep { STEPS_AFTER } else { STEPS_BEFORE };
            self.last_step = self.last_step.max(self.steps + earned * self.effort);
        }
    }

    /// Shrinks and archives the 1st, 4th, 16th and so on of the runs that arrive at a wrong step or a broken invariant.
    /// A long run has often used up the terms that it would still need to reach the harm.
    fn shorten_way(&mut self, stage: Stage, walk: &Walk, rng: &mut Rng) {
        let arrivals = self.arrivals.entry(stage).and_modify(|it| *it += 1).or_insert(1);
        if stage < Stage::AtWrongStep || !arrivals.is_power_of_two() || arrivals.ilog2() % 2 == 1 {
            return;
        }
        let arrives = |search: &mut Self, walk: &Walk, broken| {
            search.stage_after(stage, walk, broken) == stage
        };
        let run = self.shrunk(walk.actions(), &arrives, false);
        self.archive(&run, rng);
    }

    fn archive(&mut self, run: &[Action], rng: &mut Rng) {
        let (mut stage, mut walk) = (Stage::Approach(0), self.start.clone());
        for action in run {
            let broken = walk.follow(self.system, action).map_or(0, |it| it.broken);
            stage = self.stage_after(stage, &walk, broken);
            self.visit(stage, &walk, rng);
        }
    }

    /// Returns the length beyond which a run is of no interest. Once a run with the expected harm is known, another run
    /// matters only if shrinking may make it shorter than that run.
    fn max_length(&self) -> usize {
        let found = self.runs.range(..=self.bug.expected_harm()).next();
        found.map_or(MAX_RUN_LENGTH, |(_, run)| 2 * run.len())
    }

    fn would_keep(&self, harm: Harm, walk: &Walk) -> bool {
        let is_expected = harm <= self.bug.expected_harm();
        is_expected && walk.len() <= self.max_length() || !self.runs.contains_key(&harm)
    }

    /// Remembers a run if it is the first with its harm, or the shortest with the expected harm. A run with the
    /// expected harm is shrunk first, and is also archived, so that the search tries variations of it.
    fn note(&mut self, harm: Harm, walk: &Walk, rng: &mut Rng) {
        if !self.would_keep(harm, walk) {
            return;
        }
        if harm > self.bug.expected_harm() {
            self.runs.insert(harm, walk.actions());
            return;
        }
        self.shrunk_runs += 1;
        let run = self.shrunk_to_harm(harm, walk.actions());
        if self.runs.get(&harm).is_none_or(|it| run.len() < it.len()) {
            self.last_step = self.steps + STEPS_FOR_SHORTER_RUN;
            self.archive(&run[..run.len().saturating_sub(1)], rng);
            self.runs.insert(harm, run);
        }
        if self.shrunk_runs >= MAX_SHRUNK_RUNS {
            self.last_step = 0;
        }
    }

    fn shrunk_to_harm(&mut self, harm: Harm, run: Vec<Action>) -> Vec<Action> {
        let harms =
            |_: &mut Self, _: &Walk, broken| Harm::worst(broken_properties(broken)) == Some(harm);
        self.shrunk(run, &harms, harm == Harm::Stall)
    }

    /// Shrinks a run by delta debugging. The result ends at the first step for which `arrives` is true. `arrives` gets
    /// the run so far, and the properties that its last step violates, as bits. If `may_stall` is true, the result may
    /// instead end in a state in which the cluster stalls.
    fn shrunk(
        &mut self,
        mut actions: Vec<Action>,
        arrives: &dyn Fn(&mut Self, &Walk, u64) -> bool,
        may_stall: bool,
    ) -> Vec<Action> {
        let Ok(()) = delta_debug(actions.len(), |range| {
            if self.control.is_interrupted() {
                return Ok(None);
            }
            let (mut walk, rest) = (self.start.clone(), &actions[range.end..]);
            let step =
                |it| walk.follow(self.system, it).is_some_and(|it| arrives(self, &walk, it.broken));
            let fails = actions[..range.start].iter().chain(rest).any(step)
                || may_stall && self.bug.stalls(&walk.cluster());
            if fails {
                actions = walk.actions();
            }
            Ok::<_, Infallible>(fails.then_some(actions.len()))
        });
        actions
    }
}
