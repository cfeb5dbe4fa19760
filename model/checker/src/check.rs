//! One configuration from start to verdict.

use std::sync::Arc;
use std::time::{Duration, Instant};

use itertools::Itertools as _;
use raft_core::{Paper, Rule};
use raft_explore::any_network::{self, Kept, Scale, SearchError};
use raft_explore::bounded_network::level_bfs::{self, Goal};
use raft_explore::bounded_network::path::{self, Path};
use raft_explore::bounded_network::{Counts, stateright};
use raft_explore::control::{Control, StopReason};
use raft_trace::{Action, ClusterTrace};
use raft_view::bounds::ANY;
use raft_view::properties::{Property, PropertySet, Witness, WitnessSet};
use raft_view::verdict::Network;
pub use raft_view::verdict::{Report, Verdict, Violation};

use crate::asked_rules::Noting;
use crate::bounded_cluster::{
    BoundedCluster, BoundedModel, actions, any_network_actions, as_actions, bounded_model,
    broken_properties, down_within_steps, reached_witnesses,
};
use crate::cluster::server::Server;
use crate::config::BoundedConfig;
use crate::fingerprint::fingerprint;

/// The way to go through the states.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Strategy {
    /// A breadth-first search, level by level.
    Level,
    /// One of stateright's strategies.
    Stateright(stateright::Strategy),
}

/// The options of a check.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The way to go through the states.
    pub strategy: Strategy,
    /// The number of threads.
    pub threads: usize,
    /// Whether to use symmetry reduction: states that differ by a renaming of the servers count as one.
    pub symmetry: bool,
    /// The network, if it is not the one of the configuration.
    pub network: Option<Network>,
}

/// A receiver of the local transitions of an exploration that has come to its end: one of each class
/// that differs only by a renaming of the servers.
pub type Look<'a> = dyn FnMut(&mut dyn Iterator<Item = (&Server, Action)>) + 'a;

/// Checks one configuration under the paper's rules.
///
/// # Panics
///
/// If no threads can be started.
pub fn check(config: &BoundedConfig, options: Options, control: &Control) -> Report {
    check_and_look(config, options, control, &mut |_| {})
}

/// Checks one configuration, and shows what its servers did.
///
/// # Panics
///
/// If no threads can be started.
pub fn check_and_look(
    config: &BoundedConfig,
    options: Options,
    control: &Control,
    look: &mut Look<'_>,
) -> Report {
    let started = Instant::now();
    let explored = match options.network.unwrap_or(config.network) {
        Network::Any => {
            let alone = over_any_network(config, options, &Scale::default(), control, look);
            alone.expect("without other processes and checkpoints nothing fails")
        }
        Network::Bounded => over_bounded_network(config, options, control, look),
    };
    report(config, options, explored, control, started.elapsed())
}

/// Checks one configuration over any network, with other processes or with checkpoints. The identity
/// in `scale` is that of the program.
///
/// # Errors
///
/// If a process is lost, or if a checkpoint cannot be written or read.
///
/// # Panics
///
/// If no threads can be started.
pub fn check_at_scale(
    config: &BoundedConfig,
    options: Options,
    scale: &Scale,
    control: &Control,
) -> Result<Report, SearchError> {
    let started = Instant::now();
    let options = Options { network: Some(Network::Any), ..options };
    let explored = over_any_network(config, options, scale, control, &mut |_| {})?;
    Ok(report(config, options, explored, control, started.elapsed()))
}

/// A run from the first start of the cluster on.
struct FoundRun {
    actions: Vec<Action>,
    /// The properties that its last step breaks.
    broken: PropertySet,
    /// Whether it is known to be a shortest one.
    shortest: bool,
}

/// What an exploration has found.
struct Explored {
    network: Network,
    counts: Counts,
    kept: Option<Kept>,
    local_transitions: u64,
    witnessed: WitnessSet,
    noted: PropertySet,
    blocked: u64,
    rules_asked: Option<Vec<Rule>>,
    /// Whether a property is broken. `run` may still be none, if the limits left no time to find it.
    violated: bool,
    run: Option<FoundRun>,
    complete: bool,
    /// The part of a server that grows without end.
    growing_counter: Option<String>,
}

fn over_any_network(
    config: &BoundedConfig,
    options: Options,
    scale: &Scale,
    control: &Control,
    look: &mut Look<'_>,
) -> Result<Explored, SearchError> {
    // A checkpoint or another process has to belong to the same program and the same configuration.
    let identity = fingerprint((scale.identity, format!("{config:?}")));
    let scale = Scale { identity, ..scale.clone() };
    let rules = Noting::default();
    let system = BoundedCluster::new(config.clone(), Network::Any, rules.clone());
    let system = Arc::new(system.watching_growth());
    let Options { threads, symmetry, .. } = options;
    let how = any_network::Options { threads, symmetry, ..any_network::Options::default() };
    let mut explored = any_network::explore_at_scale(&system, how, &scale, control)?;
    if !explored.outcome.removals_hold {
        // The removal of dead messages is not sound for this code, so the search keeps all messages.
        // The checkpoints are those of the search that removes messages.
        let all = any_network::Options { prune: false, ..how };
        let scale = Scale { checkpoints: None, ..scale.clone() };
        explored = any_network::explore_at_scale(&system, all, &scale, control)?;
    }
    if explored.outcome.complete {
        let transitions = explored.local_transitions();
        let down = down_within_steps(config, &transitions);
        let restarts = down.iter().map(|server| (server, Action::Restart { server: server.id }));
        look(&mut as_actions(transitions).chain(restarts));
    }
    let outcome = explored.outcome;
    let broken = broken_properties(outcome.findings.broken);
    let mut run = outcome.violation.map(|(steps, bit)| {
        let actions = any_network_actions(config, &Paper, steps);
        FoundRun { actions, broken: broken_properties(bit), shortest: false }
    });
    let is_first = scale.hosts.as_ref().is_none_or(|hosts| hosts.place().0 == 0);
    if is_first && !broken.is_empty() {
        // If the bounded network is enough to break a property, it gives a shortest run.
        let level = Options { strategy: Strategy::Level, ..options };
        run = over_bounded_network(config, level, control, &mut |_| {}).run.or(run);
    }
    let is_part = scale.hosts.is_some()
        || scale.checkpoints.is_some_and(|c| c.start != any_network::Start::Beginning);
    // This process does not know the rules that were asked in other processes, or before a checkpoint.
    let rules_asked = (!is_part).then(|| rules.asked());
    Ok(Explored {
        network: Network::Any,
        counts: Counts {
            distinct: outcome.kept.states,
            orbit: outcome.kept.unfolded,
            transitions: outcome.kept.steps,
            hash: outcome.kept.hash,
            depth: None,
        },
        kept: Some(outcome.kept),
        local_transitions: outcome.local_transitions,
        witnessed: reached_witnesses(outcome.findings.witnessed),
        noted: broken,
        blocked: 0,
        rules_asked,
        violated: !broken.that_end_search().is_empty(),
        run,
        complete: outcome.complete,
        growing_counter: system.growing_counter().map(str::to_owned),
    })
}

fn over_bounded_network(
    config: &BoundedConfig,
    options: Options,
    control: &Control,
    look: &mut Look<'_>,
) -> Explored {
    let rules = Noting::default();
    let model = Arc::new(bounded_model(config, options.symmetry, rules.clone()));
    let (counts, complete, violated, run) = match options.strategy {
        Strategy::Level => {
            let outcome = level_bfs::search(&model, Goal::Violation, options.threads, control);
            let run = |depth| run_of_depth(config, Goal::Violation, depth, options, control);
            let found_at = outcome.found_at;
            (outcome.counts, outcome.complete, found_at.is_some(), found_at.and_then(run))
        }
        Strategy::Stateright(strategy) => {
            let outcome = stateright::search(&model, strategy, options.threads, control);
            // A run of stateright need not be a shortest one. Look for one, as far as the limits allow.
            let run = outcome.violation.map(|path| {
                let shortest = shortest_run(config, Goal::Violation, options, control);
                shortest.unwrap_or_else(|| run_of_path(config, path, false))
            });
            (outcome.counts, outcome.complete, run.is_some(), run)
        }
    };
    let noted = broken_properties(model.findings().broken);
    // A rejection or a halt does not end a search. It gets a run if no other property is broken.
    let run = run.or_else(|| {
        let property = noted.iter().next().filter(|_| complete)?;
        shortest_run(config, Goal::Breaks(property.bit()), options, control)
    });
    if complete {
        look(&mut as_actions(model.local_transitions()));
    }
    Explored {
        network: Network::Bounded,
        counts,
        kept: None,
        local_transitions: model.local_transitions().len() as u64,
        witnessed: reached_witnesses(model.findings().witnessed),
        noted,
        blocked: model.blocked(),
        rules_asked: Some(rules.asked()),
        violated,
        run,
        complete,
        growing_counter: None,
    }
}

/// Finds a shortest run to a goal, by a search in level order.
fn shortest_run(
    config: &BoundedConfig,
    goal: Goal,
    options: Options,
    control: &Control,
) -> Option<FoundRun> {
    let outcome = level_bfs::search(&fresh(config, options), goal, options.threads, control);
    run_of_depth(config, goal, outcome.found_at?, options, control)
}

/// Finds a run to a goal that a search in level order has reached at this depth.
fn run_of_depth(
    config: &BoundedConfig,
    goal: Goal,
    depth: u64,
    options: Options,
    control: &Control,
) -> Option<FoundRun> {
    let path = path::shortest(&fresh(config, options), goal, depth, control)?;
    Some(run_of_path(config, path, true))
}

fn run_of_path(config: &BoundedConfig, path: Path<BoundedCluster>, shortest: bool) -> FoundRun {
    let actions = actions(config, &Paper, path.steps);
    FoundRun { actions, broken: broken_properties(path.broken), shortest }
}

fn fresh(config: &BoundedConfig, options: Options) -> BoundedModel {
    bounded_model(config, options.symmetry, Paper)
}

fn report(
    config: &BoundedConfig,
    options: Options,
    explored: Explored,
    control: &Control,
    elapsed: Duration,
) -> Report {
    let Explored { network, counts, complete, violated, noted, run, .. } = explored;
    let tested = PropertySet::tested_by(explored.witnessed);
    let missed = config.properties.filter(|_| complete).unwrap_or_default().without(tested);
    let verdict = if violated || !noted.is_empty() {
        Verdict::Violated
    } else if !complete {
        Verdict::Incomplete
    } else if missed.is_empty() {
        Verdict::Holds
    } else {
        Verdict::Vacuous
    };
    let mut all = run.as_ref().map(|run| run.broken).unwrap_or_default();
    all.extend(noted);
    let mut all = all.iter();
    Report {
        name: config.name.clone(),
        verdict,
        incomplete_because: (verdict == Verdict::Incomplete)
            .then(|| why_incomplete(explored.growing_counter.as_deref(), options, control)),
        network,
        any_crashes: config.bounds.crashes == ANY && network == config.network,
        server_tuples: explored.kept.map(|kept| kept.tuples),
        states_hash: (complete && !violated).then(|| format!("{:016x}", counts.hash)),
        distinct_states: counts.distinct,
        symmetry: options.symmetry.then_some("servers"),
        orbit_states: counts.orbit,
        transitions: counts.transitions,
        local_transitions: explored.local_transitions,
        depth: counts.depth.filter(|_| verdict != Verdict::Incomplete),
        seconds: elapsed.as_secs_f64(),
        peak_bytes: 0,
        blocked_by_in_flight: explored.blocked,
        collision_odds: match network {
            // Its states are compared as they are.
            Network::Any => 0.0,
            Network::Bounded => collision_odds(counts.distinct),
        },
        witnesses: explored.witnessed.iter().collect(),
        properties_required: config.properties.map(|properties| properties.iter().collect()),
        properties_tested: tested.iter().collect(),
        properties_not_tested: PropertySet::all().without(tested).iter().collect(),
        properties_missed: missed.iter().collect(),
        property: all.next(),
        also_broken: all.collect(),
        trace: None,
        rules_asked: explored.rules_asked,
        violation: run.map(|FoundRun { actions, broken, shortest }| {
            let names = broken.iter().map(Property::name).join(", ");
            let about = format!("{} breaks {names}", config.name);
            Violation { trace: trace(config, actions, &about), shortest }
        }),
    }
}

fn why_incomplete(growing: Option<&str>, options: Options, control: &Control) -> &'static str {
    if let Some(counter) = growing {
        let advice = "bound the action that raises it, or use --network bounded";
        // Reports hold static texts, so this one is leaked, once for a check.
        return format!("{counter} grows without end; {advice}").leak();
    }
    let is_simulation =
        matches!(options.strategy, Strategy::Stateright(stateright::Strategy::Simulation { .. }));
    match control.stopped() {
        Some(StopReason::Interrupted) => StopReason::Interrupted.sentence(),
        _ if is_simulation => "a simulation visits states again, and never all of them",
        Some(reason) => reason.sentence(),
        None => "the search did not come to its end",
    }
}

/// Returns the probability that two of `n` fingerprints of 64 bits are equal: n^2 / 2^65.
fn collision_odds(distinct: u64) -> f64 {
    #[expect(clippy::cast_precision_loss, reason = "odds need two digits")]
    let distinct = distinct as f64;
    distinct * distinct / 2f64.powi(65)
}

/// Makes a trace of a run of a configuration.
pub fn trace(config: &BoundedConfig, actions: Vec<Action>, about: &str) -> ClusterTrace {
    ClusterTrace { settings: config.settings.clone(), about: about.to_owned(), actions }
}

/// Finds a shortest run that reaches a witness. Returns `None` if no run within the bounds reaches
/// it.
///
/// # Errors
///
/// The reason why the search was stopped.
pub fn witness_run(
    config: &BoundedConfig,
    witness: Witness,
    options: Options,
    control: &Control,
) -> Result<Option<ClusterTrace>, StopReason> {
    let goal = Goal::Witness(witness.bit());
    let outcome = level_bfs::search(&fresh(config, options), goal, options.threads, control);
    if let Some(reason) = control.stopped() {
        return Err(reason);
    }
    let run =
        outcome.found_at.and_then(|depth| run_of_depth(config, goal, depth, options, control));
    // The search for the path may have been interrupted.
    if control.is_interrupted() {
        return Err(StopReason::Interrupted);
    }
    let about = format!("{} reaches {}", config.name, witness.name());
    Ok(run.map(|run| trace(config, run.actions, &about)))
}
