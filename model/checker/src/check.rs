//! One configuration from start to verdict.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::{Duration, Instant};

use raft_core::{Paper, Rule};
use raft_explore::any_network::{self, Kept, Scale, SearchError};
use raft_explore::bounded_network::level_bfs::{self, Goal};
use raft_explore::bounded_network::{Counts, path, stateright};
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

/// The way to go through the states.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Strategy {
    /// This crate's search in level order.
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
    /// Whether states that differ by a renaming of the servers count as one.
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
    /// Whether a property is broken; there need not have been time to make a run of it.
    violated: bool,
    /// The run, the properties that it breaks, and whether it is known to be a shortest one.
    run: Option<(FoundRun, bool)>,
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
    let identity = identity(config, scale.identity);
    let scale = Scale { identity, ..scale.clone() };
    let rules = Noting::default();
    let system = BoundedCluster::new(config.clone(), Network::Any, rules.clone());
    let system = Arc::new(system.watching_growth());
    let Options { threads, symmetry, .. } = options;
    let how = any_network::Options { threads, symmetry, ..any_network::Options::default() };
    let mut explored = any_network::explore_at_scale(&system, how, &scale, control)?;
    if !explored.outcome.removals_hold {
        // The code was changed such that Raft's rules about old messages do not hold in it.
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
        (FoundRun { actions, broken: broken_properties(bit) }, false)
    });
    let is_first = scale.hosts.as_ref().is_none_or(|hosts| hosts.place().0 == 0);
    if is_first && !broken.is_empty() {
        // The bounded network has shorter runs, if it is enough to break something.
        let level = Options { strategy: Strategy::Level, ..options };
        run = over_bounded_network(config, level, control, &mut |_| {}).run.or(run);
    }
    let is_part = scale.hosts.is_some()
        || scale.checkpoints.is_some_and(|c| c.start != any_network::Start::Beginning);
    // Nobody knows what other processes have asked, or this one before it was stopped.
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

/// Returns the identity of the exploration of a configuration by a program.
fn identity(config: &BoundedConfig, program: u64) -> u64 {
    let mut hasher = DefaultHasher::new();
    (program, format!("{config:?}")).hash(&mut hasher);
    hasher.finish()
}

fn over_bounded_network(
    config: &BoundedConfig,
    options: Options,
    control: &Control,
    look: &mut Look<'_>,
) -> Explored {
    let rules = Noting::default();
    let model = Arc::new(bounded_model(config, options.symmetry, rules.clone()));
    let found = match options.strategy {
        Strategy::Level => by_level(config, &model, options, control),
        Strategy::Stateright(strategy) => {
            let outcome = stateright::search(&model, strategy, options.threads, control);
            let run = outcome.violation.map(|path| run_from_the_start(config, path));
            let run = run.map(|run| search_shortest(config, run, options, control));
            let (counts, complete) = (outcome.counts, outcome.complete);
            Found { counts, violated: run.is_some(), run, complete }
        }
    };
    let noted = broken_properties(model.findings().broken);
    let run = found.run.or_else(|| {
        let noted = noted.iter().next().filter(|_| found.complete);
        noted.and_then(|property| trace_noted(config, property, options, control))
    });
    if found.complete {
        look(&mut as_actions(model.local_transitions()));
    }
    Explored {
        network: Network::Bounded,
        counts: found.counts,
        kept: None,
        local_transitions: model.local_transitions().len() as u64,
        witnessed: reached_witnesses(model.findings().witnessed),
        noted,
        blocked: model.blocked(),
        rules_asked: Some(rules.asked()),
        violated: found.violated,
        run,
        complete: found.complete,
        growing_counter: None,
    }
}

struct Found {
    counts: Counts,
    violated: bool,
    run: Option<(FoundRun, bool)>,
    complete: bool,
}

fn by_level(
    config: &BoundedConfig,
    model: &BoundedModel,
    options: Options,
    control: &Control,
) -> Found {
    let outcome = level_bfs::search(model, Goal::Violation, options.threads, control);
    let run = outcome
        .found_at
        .and_then(|depth| shortest(config, Goal::Violation, depth, options, control));
    let (violated, complete) = (outcome.found_at.is_some(), outcome.complete);
    Found { counts: outcome.counts, violated, run: run.map(|run| (run, true)), complete }
}

fn shortest(
    config: &BoundedConfig,
    goal: Goal,
    depth: u64,
    options: Options,
    control: &Control,
) -> Option<FoundRun> {
    let path = path::shortest(&fresh(config, options), goal, depth, control)?;
    Some(run_from_the_start(config, path))
}

/// Returns a run from the first start of the cluster on.
fn run_from_the_start(config: &BoundedConfig, path: path::Path<BoundedCluster>) -> FoundRun {
    let actions = actions(config, &Paper, path.steps);
    FoundRun { actions, broken: broken_properties(path.broken) }
}

fn fresh(config: &BoundedConfig, options: Options) -> BoundedModel {
    bounded_model(config, options.symmetry, Paper)
}

/// Looks for a shorter run in level order, as far as the limits allow, because stateright's runs
/// need not be shortest.
fn search_shortest(
    config: &BoundedConfig,
    run: FoundRun,
    options: Options,
    control: &Control,
) -> (FoundRun, bool) {
    let model = fresh(config, options);
    let outcome = level_bfs::search(&model, Goal::Violation, options.threads, control);
    let found = outcome
        .found_at
        .and_then(|depth| shortest(config, Goal::Violation, depth, options, control));
    found.map_or((run, false), |shortest| (shortest, true))
}

/// Finds a shortest run to a rejection or a halt, when no other property was broken.
fn trace_noted(
    config: &BoundedConfig,
    property: Property,
    options: Options,
    control: &Control,
) -> Option<(FoundRun, bool)> {
    let goal = Goal::Breaks(property.bit());
    let outcome = level_bfs::search(&fresh(config, options), goal, options.threads, control);
    Some((shortest(config, goal, outcome.found_at?, options, control)?, true))
}

fn report(
    config: &BoundedConfig,
    options: Options,
    explored: Explored,
    control: &Control,
    elapsed: Duration,
) -> Report {
    let Explored { network, counts, complete, violated, noted, run, .. } = explored;
    let broken = run.as_ref().map(|(run, _)| run.broken);
    let tested = PropertySet::tested_by(explored.witnessed);
    let missed = if complete {
        config.properties.unwrap_or_default().without(tested)
    } else {
        PropertySet::default()
    };
    let verdict = if violated || !noted.is_empty() {
        Verdict::Violated
    } else if !complete {
        Verdict::Incomplete
    } else if missed.is_empty() {
        Verdict::Holds
    } else {
        Verdict::Vacuous
    };
    let mut all: PropertySet = broken.into_iter().flat_map(PropertySet::iter).collect();
    all.extend(noted);
    let mut all = all.iter();
    Report {
        name: config.name.clone(),
        verdict,
        incomplete_because: (verdict == Verdict::Incomplete).then(|| {
            explored
                .growing_counter
                .as_deref()
                .map_or_else(|| why_incomplete(options, control), why_endless)
        }),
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
        violation: run.map(|(run, shortest)| Violation {
            trace: trace(config, run.actions, &describe(config, run.broken)),
            shortest,
        }),
    }
}

fn why_incomplete(options: Options, control: &Control) -> &'static str {
    match control.stopped() {
        Some(StopReason::Interrupted) => StopReason::Interrupted.sentence(),
        _ if is_simulation(options) => "a simulation visits states again, and never all of them",
        Some(reason) => reason.sentence(),
        None => "the search did not come to its end",
    }
}

/// Reports hold static texts, so this one is leaked, once for a check.
fn why_endless(counter: &str) -> &'static str {
    let advice = "bound the action that raises it, or use --network bounded";
    format!("{counter} grows without end; {advice}").leak()
}

fn is_simulation(options: Options) -> bool {
    matches!(options.strategy, Strategy::Stateright(stateright::Strategy::Simulation { .. }))
}

/// Returns the probability that two of `n` fingerprints of 64 bits are equal: n^2 / 2^65.
fn collision_odds(distinct: u64) -> f64 {
    #[expect(clippy::cast_precision_loss, reason = "odds need two digits")]
    let distinct = distinct as f64;
    distinct * distinct / 2f64.powi(65)
}

fn describe(config: &BoundedConfig, broken: PropertySet) -> String {
    let names: Vec<&str> = broken.iter().map(Property::name).collect();
    format!("{} breaks {}", config.name, names.join(", "))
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
    let run = outcome.found_at.and_then(|depth| shortest(config, goal, depth, options, control));
    // The search for the path may have been interrupted.
    if control.is_interrupted() {
        return Err(StopReason::Interrupted);
    }
    let about = format!("{} reaches {}", config.name, witness.name());
    Ok(run.map(|run| trace(config, run.actions, &about)))
}
