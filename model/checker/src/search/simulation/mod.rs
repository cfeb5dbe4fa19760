//! Guided random simulation of a configuration, for bounds that are too large for an exhaustive search.
//!
//! The steps come from the [generator](crate::runs::generator) of the property tests. Each iteration extends an earlier
//! run, which the [guidance] chooses, by a few phases (stretches of random steps, each under one network partition). So
//! a prefix that is hard to reach has to be found only once.
//!
//! Each thread has its own seed and archives, so its runs do not depend on timing.

mod archive;
mod guidance;
pub(super) mod guided_test;
pub(crate) mod stages;
mod walk;

use std::convert::Infallible;
use std::mem::discriminant;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use fastrand::Rng;
use itertools::Itertools as _;
use raft_explore::Findings;
use raft_explore::control::Control;
use raft_support::shrink::delta_debug;
use raft_trace::Action;
use raft_view::properties::Witness;

use crate::cluster::server::Server;
use crate::runs::generator::Phase;
use crate::search::bounded_cluster::BoundedCluster;
use archive::Detail;
use guidance::{FIRST_ROUND, Guidance};
use walk::{MAX_RUN_LENGTH, Walk};

/// The number of iterations between two checks of the [`Aim`].
const AIM_INTERVAL: u64 = 32;

/// The result of a simulation.
#[derive(Default)]
pub(crate) struct Simulated {
    pub(crate) steps: u64,
    pub(crate) findings: Findings,
    /// The number of steps that had been taken when the latest new witness was found.
    pub(crate) steps_at_witness: u64,
    /// For each violated property or query, identified by its bit in `Findings`, a shrunk run that violates it. The run
    /// starts after the configuration's script (the fixed prefix of every run).
    pub(crate) runs: Vec<(u64, Vec<Action>)>,
    /// One step of each kind that took effect, and one that served a read, each with the server before it.
    effective: Vec<(Server, Action)>,
}

impl Simulated {
    pub(crate) fn effective_steps(&self) -> Vec<(&Server, Action)> {
        self.effective.iter().map(|(server, action)| (server, action.clone())).collect()
    }
}

/// The conditions under which a simulation that has found no violation ends before its limits.
#[derive(Clone, Copy)]
pub(crate) struct Aim<'a> {
    /// The most steps that all threads take together.
    pub(crate) max_steps: u64,
    /// Whether the layered search has raised an alarm. If so, some of the steps go to short runs from the initial
    /// state, which find races that the guided runs tend to miss.
    pub(crate) has_alarm: bool,
    pub(crate) is_enough: &'a (dyn Fn(&Simulated) -> bool + Sync),
}

/// A search by random runs.
pub(crate) struct Simulation<'a> {
    /// The system. It uses the bounded network, possibly with bounds so large that they have no effect.
    pub(crate) system: &'a BoundedCluster,
    /// The bits in `Findings` that stand for reachability queries. Satisfying such a query records an example run, but
    /// does not end the search.
    pub(crate) examples: u64,
    pub(crate) aim: Option<Aim<'a>>,
    pub(crate) control: &'a Control,
}

impl Simulation<'_> {
    /// Generates runs until one violates a property or an invariant, or until `control` stops the search.
    pub(crate) fn run(&self, seed: u64, threads: usize) -> Simulated {
        let (mut seeds, is_found) = (Rng::with_seed(seed), &AtomicBool::new(false));
        let parts = std::thread::scope(|scope| {
            let spawn = |_| {
                let mut rng = seeds.fork();
                scope.spawn(move || self.search(&mut rng, threads.max(1), is_found))
            };
            let threads = (0..threads.max(1)).map(spawn).collect_vec();
            let joined = threads.into_iter().map(std::thread::ScopedJoinHandle::join);
            joined
                .map(|it| it.unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
                .collect_vec()
        });
        let mut all = Simulated::default();
        for part in parts {
            all.steps += part.steps;
            all.steps_at_witness += part.steps_at_witness;
            all.findings.extend(part.findings);
            all.runs.extend(part.runs);
            all.effective.extend(part.effective);
        }
        all.runs.sort_by_key(|(_, run)| run.len());
        all
    }

    fn search(&self, rng: &mut Rng, threads: usize, is_found: &AtomicBool) -> Simulated {
        let (start, findings) = Walk::start(self.system);
        let mut seen = Simulated::default();
        self.note(&start, findings, &mut seen);
        // All states in an archive may have lost a message that the bug needs, so each round starts from scratch.
        for round in 0.. {
            let mut guidance = Guidance::new(self.system, &Detail::ALL, &start, rng);
            for iteration in 0..FIRST_ROUND << round.min(10) {
                if seen.findings.broken & !self.examples != 0 {
                    is_found.store(true, Relaxed);
                }
                let has_met = |aim: Aim<'_>| {
                    seen.steps * threads as u64 >= aim.max_steps || (aim.is_enough)(&seen)
                };
                // If no step is possible, the count of steps would never reach its limit.
                let is_stuck = self.aim.is_some() && round > 0 && seen.steps == 0;
                let is_done =
                    is_stuck || iteration % AIM_INTERVAL == 0 && self.aim.is_some_and(has_met);
                if is_done || is_found.load(Relaxed) || self.control.stopped().is_some() {
                    return seen;
                }
                self.extend(&mut guidance, rng, &mut seen);
                if self.aim.is_some_and(|it| it.has_alarm) {
                    self.race(start.clone(), rng, &mut seen);
                }
            }
        }
        seen
    }

    /// Continues an earlier run for a few phases: stretches of random steps, each under one network partition.
    fn extend(&self, guidance: &mut Guidance, rng: &mut Rng, seen: &mut Simulated) {
        let (mut walk, before) = (guidance.choose(rng), seen.steps);
        'phases: loop {
            let mut phase = walk.begin_phase(self.system, rng.u64(..));
            while let Some(findings) = walk.go_on(self.system, &mut phase) {
                seen.steps += 1;
                self.note(&walk, findings, seen);
                if findings.broken & !self.examples != 0 || walk.len() >= MAX_RUN_LENGTH {
                    break 'phases;
                }
                guidance.visit(self.system, &walk, rng);
            }
            if rng.u8(..3) == 0 {
                break;
            }
        }
        self.control.progress.add(seen.steps - before, seen.steps - before);
    }

    fn race(&self, mut walk: Walk, rng: &mut Rng, seen: &mut Simulated) {
        let mut phase = Phase::of_races(rng.u64(..), &self.system.config().settings);
        while seen.findings.broken & !self.examples == 0
            && let Some(findings) = walk.go_on(self.system, &mut phase)
        {
            seen.steps += 1;
            self.note(&walk, findings, seen);
        }
    }

    fn note(&self, walk: &Walk, findings: Findings, seen: &mut Simulated) {
        let new = findings.broken & !seen.findings.broken;
        let serves_first_read =
            findings.witnessed & !seen.findings.witnessed & Witness::ReadServed.bit() != 0;
        if let Some((server, action)) = walk.last_step() {
            let is_alike = |(_, other): &(Server, Action)| match (action, other) {
                (
                    Action::ChangeMembers { voters, learners, .. },
                    Action::ChangeMembers { voters: v, learners: l, .. },
                ) => (voters, learners) == (v, l),
                _ => discriminant(action) == discriminant(other),
            };
            if serves_first_read || !seen.effective.iter().any(is_alike) {
                seen.effective.push((server.clone(), action.clone()));
            }
        }
        if findings.witnessed & !seen.findings.witnessed != 0 {
            seen.steps_at_witness = seen.steps;
        }
        seen.findings.extend(findings);
        if new != 0 {
            let bits = (0..u64::BITS).map(|bit| 1 << bit).filter(|bit| new & bit != 0);
            seen.runs.extend(bits.map(|bit| (bit, self.shrunk(walk.actions(), bit))));
        }
    }

    /// Shrinks a run by delta debugging. The result stays within the bounds, violates the same property or query, and
    /// has no removable action.
    fn shrunk(&self, mut actions: Vec<Action>, bit: u64) -> Vec<Action> {
        let (start, _) = Walk::start(self.system);
        loop {
            let before = actions.len();
            let Ok(()) = delta_debug(before, |range| {
                let (mut walk, rest) = (start.clone(), &actions[range.end..]);
                let breaks =
                    |it| walk.follow(self.system, it).is_some_and(|it| it.broken & bit != 0);
                let is_broken = !self.control.is_interrupted()
                    && actions[..range.start].iter().chain(rest).any(breaks);
                if is_broken {
                    actions = walk.actions();
                }
                Ok::<_, Infallible>(is_broken.then_some(actions.len()))
            });
            if actions.len() == before {
                return actions;
            }
        }
    }
}
