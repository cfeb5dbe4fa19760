//! The searches for the harm of a wrong step, and their order.
//!
//! Small clusters with only what the step needs come first. Then come searches in *two legs*: random runs find a short way
//! to a step that is wrong in the same way, and a second search goes on from there. Random runs in wide clusters come last,
//! and at the very end they accept an auxiliary invariant.
//! Every search is limited by a count, so the same code gets the same report on any machine.

use itertools::Itertools as _;
use raft_checker::check::trace;
use raft_checker::cluster::budget::ANY;
use raft_checker::config::{BoundedConfig, Network};
use raft_checker::control::Control;
use raft_checker::evidence::damage::{self, Harm, Search};
use raft_checker::evidence::mutants::Mutant;
use raft_checker::evidence::symptoms::{self, Symptom};
use raft_core::LeaderStability;
use raft_steps::{Failure as WrongStep, Fault};
use raft_trace::{Action, ApplyMode, ClusterTrace, DiskMode};

use super::clusters::Needs;

/// The limits of the searches for an unsafe run. Each takes about a second, but the random runs in a wide cluster several.
const MAX_STATES: u64 = 50_000;
const MAX_STATES_OF_LEG: u64 = 20_000;
const MAX_STEPS_OF_LEG: u64 = 100_000;
const MAX_STEPS: u64 = 400_000;

/// The limits of the searches for a stall, which examine the fair runs from every state.
const MAX_STATES_FOR_STALL: u64 = 20_000;
const MAX_STEPS_FOR_STALL: u64 = 20_000;
const MAX_STATES_FOR_SYMPTOM: usize = 10_000;

/// A run with harm.
pub(super) enum Found {
    Violation(Harm, ClusterTrace),
    Symptom(Symptom),
}

/// One search in one cluster.
#[derive(PartialEq)]
pub(super) struct Attempt {
    pub(super) config: BoundedConfig,
    harm: Harm,
    method: Method,
}

#[derive(Clone, Copy, PartialEq)]
enum Method {
    Exhaustive,
    TwoLegs { seed: u64 },
    Random,
}

/// The searches for one wrong step.
pub(super) struct Plan<'a> {
    fault: Fault,
    needs: Needs,
    mutant: Option<&'a Mutant>,
}

impl<'a> Plan<'a> {
    pub(super) fn new(wrong: &WrongStep, mutant: Option<&'a Mutant>) -> Plan<'a> {
        Plan { fault: wrong.fault, needs: Needs::of(wrong, damage::protocol(mutant)), mutant }
    }

    /// Returns the searches in order: the cheap ones first, and first for the harm that the fault suggests.
    pub(super) fn attempts(&self) -> Vec<Attempt> {
        let (needs, sizes) = (&self.needs, self.needs.sizes());
        let plain = needs.without_commands();
        let of_step = [(&plain, 2), (needs, 2), (&plain, 3)].into_iter().cartesian_product(&sizes);
        let of_step = of_step.map(|((needs, terms), size)| needs.small_cluster(*size, terms));
        let with_crashes = sizes.iter().map(|it| plain.with_crashes().small_cluster(*it, 2));
        let narrow = of_step.chain(with_crashes).collect_vec();
        let with_more =
            [needs.with_slow_disk().small_cluster(sizes[0].min(2), 2), plain.small_cluster(4, 2)];
        let stable = [2, 3].map(|terms| plain.with_stable_leader().small_cluster(3, terms));
        let mut wide = sizes.iter().map(|it| needs.wide_cluster_of_step(*it)).collect_vec();
        wide.push(needs.wide_cluster(3));
        wide.push(needs.with_every_feature().wide_cluster(3));
        let with_five = [&wide[..], &[needs.wide_cluster(5)]].concat();
        let (danger, stall, legs) = (Harm::Danger, Harm::Stall, |seed| Method::TwoLegs { seed });
        let stages: &[(Harm, Method, &[BoundedConfig])] = if let Fault::Stalls(..) = self.fault {
            &[
                (stall, Method::Exhaustive, &narrow),
                (stall, Method::Exhaustive, &stable),
                (stall, legs(0), &wide),
                // The step is safe, but may drop a read.
                (danger, Method::Exhaustive, if needs.reads > 0 { &narrow } else { &[] }),
                (stall, legs(1), &wide),
                (stall, Method::Random, &wide),
            ]
        } else {
            &[
                (danger, Method::Exhaustive, &narrow),
                (danger, legs(0), &with_five),
                (danger, Method::Exhaustive, &with_more),
                (stall, Method::Exhaustive, &narrow),
                (danger, legs(1), &with_five),
                (danger, Method::Random, &with_five),
                (stall, legs(0), &wide),
                (Harm::Any, Method::Random, &with_five),
            ]
        };
        let mut all = Vec::new();
        for &(harm, method, clusters) in stages {
            for attempt in clusters.iter().map(|it| Attempt { config: it.clone(), harm, method }) {
                if !all.contains(&attempt) {
                    all.push(attempt);
                }
            }
        }
        all
    }

    pub(super) fn run(&self, attempt: &Attempt, control: &Control) -> Option<Found> {
        let Attempt { ref config, harm, method } = *attempt;
        let searches = Searches { plan: self, harm, control };
        let found = match (method, harm) {
            (Method::Exhaustive, Harm::Stall) => searches.for_stall(&with_instant_work(config)),
            (Method::Exhaustive, _) => searches.with(config, |it| it.over_any_network(MAX_STATES)),
            (Method::Random, Harm::Stall) => {
                let config = BoundedConfig { recover: true, ..with_instant_work(config) };
                searches.with(&config, |it| it.at_random(0, MAX_STEPS_FOR_STALL))
            }
            (Method::Random, Harm::Any) => {
                searches.with(config, |it| it.at_random(0, MAX_STEPS_OF_LEG))
            }
            (Method::Random, _) => searches.with(config, |it| it.at_random(0, MAX_STEPS)),
            (Method::TwoLegs { seed }, _) => {
                let to_wrong_step =
                    Search::new(harm, config, self.mutant, control).for_wrong_step(self.fault);
                searches.second_leg(config, &to_wrong_step.at_random(seed, MAX_STEPS_OF_LEG)?, seed)
            }
        };
        match found? {
            Found::Violation(Harm::Danger, run) => {
                Some(Searches { harm: Harm::Unsafe, ..searches }.after_danger(config, run))
            }
            other => Some(other),
        }
    }
}

/// The searches of one attempt.
struct Searches<'a> {
    plan: &'a Plan<'a>,
    harm: Harm,
    control: &'a Control,
}

impl Searches<'_> {
    fn with(
        &self,
        config: &BoundedConfig,
        search: impl Fn(Search<'_>) -> Option<Vec<Action>>,
    ) -> Option<Found> {
        let run = search(Search::new(self.harm, config, self.plan.mutant, self.control))?;
        let about = format!("the harm of a step that violates {}", self.plan.fault.name());
        Some(Found::Violation(self.harm, trace(config, run, &about)))
    }

    /// The fair runs depend on the messages in flight, so this search has a bounded network.
    fn for_stall(&self, config: &BoundedConfig) -> Option<Found> {
        let mut config =
            BoundedConfig { network: Network::Bounded, recover: true, ..config.clone() };
        config.bounds.limit_free_actions(1);
        let is_stable = config.settings.stability == LeaderStability::default();
        config.recover_on_any_graph =
            is_stable && config.settings.servers == 3 && config.bounds.changes == 0;
        self.with(&config, |it| it.in_level_order(MAX_STATES_FOR_STALL))
            .or_else(|| self.for_symptom(&config))
    }

    fn for_symptom(&self, config: &BoundedConfig) -> Option<Found> {
        let protocol = damage::protocol(self.plan.mutant);
        symptoms::search(config, protocol, MAX_STATES_FOR_SYMPTOM, self.control).map(Found::Symptom)
    }

    /// Goes on from a committed entry on too few disks, until it is lost. Returns the run itself if that fails.
    fn after_danger(&self, config: &BoundedConfig, run: ClusterTrace) -> Found {
        let replay = damage::replay(Harm::Unsafe, &run, self.plan.mutant);
        if replay.is_ok_and(|it| it.steps.iter().any(|step| !step.broken.is_empty())) {
            return Found::Violation(Harm::Unsafe, run);
        }
        self.second_leg(config, &run.actions, 0).unwrap_or(Found::Violation(Harm::Danger, run))
    }

    /// Searches on from the end of a run: exhaustively with little more than it has used, and then at random.
    fn second_leg(&self, config: &BoundedConfig, first_leg: &[Action], seed: u64) -> Option<Found> {
        let (needs, is_for_stall) = (&self.plan.needs, self.harm == Harm::Stall);
        let mut near =
            damage::after_run(config, first_leg, is_for_stall, damage::protocol(self.plan.mutant));
        let bounds = &mut near.bounds;
        bounds.max_term += 1;
        bounds.reads += u8::from(needs.reads > 0);
        if is_for_stall {
            bounds.in_flight = usize::try_from(config.settings.servers).unwrap_or(0).max(2);
            (bounds.crashes, bounds.heartbeats) = (bounds.crashes + 1, bounds.heartbeats + 1);
            return self.for_stall(&near);
        }
        bounds.crashes = if needs.crashes { ANY } else { bounds.crashes };
        let exhaustive =
            |config: &BoundedConfig| self.with(config, |it| it.over_any_network(MAX_STATES_OF_LEG));
        let mut with_two_terms = near.clone();
        with_two_terms.bounds.max_term += 1;
        exhaustive(&near).or_else(|| exhaustive(&with_two_terms)).or_else(|| {
            let (mut far, max_term) = (
                BoundedConfig { script: near.script.clone(), ..config.clone() },
                near.bounds.max_term + 2,
            );
            (far.bounds.max_term, far.bounds.crashes) = (max_term, ANY);
            self.with(&far, |it| it.at_random(seed, MAX_STEPS_OF_LEG))
        })
    }
}

/// Slow disks and state machines multiply the fair runs, and seldom matter for a stall.
fn with_instant_work(config: &BoundedConfig) -> BoundedConfig {
    let mut config = config.clone();
    (config.settings.disk, config.settings.apply) = (DiskMode::Atomic, ApplyMode::AtOnce);
    config
}

#[cfg(test)]
mod tests {
    use raft_core::{Config, Effect, HaltReason, Index, Input, Node, Paper, PersistentState};
    use raft_steps::{Scale, Watch, enumerate, slices};
    use raft_trace::Settings;
    use raft_view::protocol::{Memory, Protocol};

    use super::*;

    /// A leader that sends no heartbeats if its settings meet a condition.
    struct Silent(fn(&Config) -> bool);

    impl Protocol for Silent {
        fn step(
            &self,
            node: &mut Node,
            memory: &mut Memory,
            input: Input,
            effects: &mut Vec<Effect>,
        ) {
            if input != Input::Heartbeat || !self.0(&node.config) {
                Paper.step(node, memory, input, effects);
            }
        }

        fn restart(
            &self,
            config: Config,
            disk: PersistentState,
            applied: Index,
        ) -> Result<Node, HaltReason> {
            Paper.restart(config, disk, applied)
        }
    }

    fn settings_of_attempts(protocol: &Silent) -> Vec<Settings> {
        let slice =
            slices(Scale::DEFAULT).into_iter().find(|it| it.name == "stable-probes").unwrap();
        let wrong = enumerate(&slice.size, protocol, 1, &Watch::default()).stall.unwrap();
        let plan = Plan { fault: wrong.fault, needs: Needs::of(&wrong, protocol), mutant: None };
        let all = plan.attempts();
        assert!(!all.is_empty());
        all.into_iter().map(|it| it.config.settings).collect()
    }

    #[test]
    fn every_cluster_has_check_quorum_if_the_wrong_step_needs_it() {
        let all = settings_of_attempts(&Silent(|it| it.stability.check_quorum));
        assert!(all.iter().all(|it| it.stability.check_quorum));
    }

    #[test]
    fn every_cluster_has_batches_if_the_wrong_step_needs_them() {
        assert!(
            settings_of_attempts(&Silent(|it| it.limits.batch > 1))
                .iter()
                .all(|it| it.limits.batch > 1)
        );
    }
}
