//! Runs the searches that visit real states: exhaustive over the bounded network (with stateright or in level order),
//! exhaustive over any network, or a simulation. All of them return an [`Explored`]. After a violation, this
//! module also searches for a shortest counterexample.

use std::sync::Arc;

use itertools::Itertools as _;
use raft_core::Rule;
use raft_explore::any_network::{self, Kept, Scale, SearchError};
use raft_explore::bounded_network::level_bfs::{self, Goal};
use raft_explore::bounded_network::path::{self, Path};
use raft_explore::bounded_network::{Counts, stateright};
use raft_explore::control::Phase;
use raft_explore::{Findings, System as _};
use raft_trace::Action;
use raft_view::properties::PropertySet;
use raft_view::verdict::Network;

use super::options::Options;
use super::task::Task;
use crate::cluster::asked_rules::Noting;
use crate::cluster::fingerprint::fingerprint;
use crate::cluster::server::Server;
use crate::fair_runs::Outcome;
use crate::query::goals::{Goals, MAX_GOALS};
use crate::query::{Kind, Query};
use crate::search::bounded_cluster::{
    BoundedCluster, BoundedModel, as_actions, broken_properties, down_within_steps, model_of,
};
use crate::search::fair_graphs::recorded_outcome;
use crate::search::run_translation::actions;
use crate::search::simulation::{Aim, Simulated, Simulation};

/// The states in which a shorter counterexample is sought, while the user waits for one that is known. They take a few seconds.
const MAX_STATES_FOR_SHORTER_RUN: u64 = 1_000_000;

/// Receives the local transitions of a complete search.
pub(super) type Look<'a> = dyn FnMut(&mut dyn Iterator<Item = (&Server, Action)>) + 'a;

/// A run that a search has found. It starts at the first boot of the cluster, so it includes the script.
#[derive(Clone)]
pub(super) struct FoundRun {
    pub(super) actions: Vec<Action>,
    /// The properties and invariants that its last step breaks, as bits.
    pub(super) broken: u64,
    /// Whether it is known to be a shortest one.
    pub(super) shortest: bool,
}

/// The result of a search, whichever engine ran it.
#[derive(Clone)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(super) struct Explored {
    pub(super) network: Network,
    pub(super) counts: Counts,
    pub(super) kept: Option<Kept>,
    pub(super) local_transitions: u64,
    pub(super) findings: Findings,
    pub(super) blocked: u64,
    pub(super) rules_asked: Option<Vec<Rule>>,
    /// Whether a property is violated. `run` may still be `None`, if the limits left no time to find a counterexample.
    pub(super) violated: bool,
    pub(super) run: Option<FoundRun>,
    /// Further runs that may decide a query.
    pub(super) other_runs: Vec<Vec<Action>>,
    pub(super) complete: bool,
    /// Whether the counts are the steps of random runs.
    pub(super) is_random: bool,
    /// Whether a step of one of several processes depends on the names of the servers.
    pub(super) is_asymmetric: bool,
    /// The field of a server that grows without bound, if the search detected one.
    pub(super) growing_counter: Option<String>,
    /// What other processes, or this search before its checkpoint, have found in the fair runs of any property.
    pub(super) outcome_elsewhere: Outcome,
}

impl Explored {
    /// Returns the result of a search that has found nothing yet.
    pub(super) fn nothing(network: Network) -> Explored {
        Explored {
            network,
            counts: Counts::default(),
            kept: None,
            local_transitions: 0,
            findings: Findings::default(),
            blocked: 0,
            rules_asked: None,
            violated: false,
            run: None,
            other_runs: Vec::new(),
            complete: false,
            is_random: false,
            is_asymmetric: false,
            growing_counter: None,
            outcome_elsewhere: Outcome::REACHED,
        }
    }
}

/// Runs a simulation. With an aim, it also looks for the premises of the queries.
pub(super) fn by_simulation(
    task: &Task<'_>,
    (seed, threads): (u64, usize),
    aim: Option<Aim<'_>>,
) -> (Explored, Simulated) {
    let (mut config, network, control) = (task.config.clone(), task.network(), task.control);
    control.progress.enter(Phase::RandomRuns);
    if network == Network::Any {
        config.bounds = config.bounds.for_any_network();
    }
    // The simulation must produce a run for every query, so reachability queries are targets too. The invariants come
    // first, so that they have the same bits as in the other searches.
    let of_kind = |kind| task.config.queries.iter().filter(move |it| it.kind == kind);
    let targets =
        of_kind(Kind::Invariant).chain(of_kind(Kind::Reachable)).map(|it| it.goal.clone());
    let witnesses = |it: &Query| if aim.is_some() { it.witnesses() } else { Vec::new() };
    // The simulation is guided only towards targets.
    let targets = targets.chain(of_kind(Kind::Invariant).flat_map(witnesses)).take(MAX_GOALS);
    let goals =
        Goals::new(targets.collect(), task.config.queries.iter().flat_map(witnesses).collect());
    let goals = goals.with_liveness(Query::all_liveness(&task.config.queries));
    let examples = goals.targets() & !Query::goals(&task.config.queries).targets();
    let within = Task { config: config.clone(), ..task.clone() };
    let system = within.system_with_goals(Network::Bounded, task.protocol(), goals);
    let system = &system.watched_by(&task.symmetry, false);
    let mut simulated = Simulation { system, examples, aim, control }.run(seed, threads);
    let (steps, mut findings, runs) =
        (simulated.steps, simulated.findings, std::mem::take(&mut simulated.runs));
    findings.broken &= !examples;
    let script = actions(&config, &*task.protocol(), Vec::new());
    let runs =
        runs.into_iter().map(|(bit, run)| (bit, [script.clone(), run].concat())).collect_vec();
    let run = runs.iter().find(|(bit, _)| bit & PropertySet::all().bits() != 0);
    let explored = Explored {
        counts: Counts { distinct: steps, orbit: steps, transitions: steps, ..Counts::default() },
        findings,
        violated: findings.broken != 0,
        run: run.cloned().map(|(broken, actions)| FoundRun { actions, broken, shortest: false }),
        is_random: true,
        other_runs: runs.into_iter().map(|(_, run)| run).collect(),
        ..Explored::nothing(network)
    };
    (explored, simulated)
}

/// Runs the exact search over any network, which gives up after expanding `max_states`.
pub(super) fn over_any_network(
    task: &Task<'_>,
    max_states: u64,
    look: &mut Look<'_>,
) -> Result<Explored, SearchError> {
    let (Options { threads, symmetry, ref scale, skipped, .. }, control) =
        (task.options.clone(), task.control);
    // The identity ensures that a checkpoint or another process belongs to the same program and configuration.
    let identity = fingerprint((scale.identity, format!("{:?}", (&task.config, skipped))));
    let scale = Scale { identity, ..scale.clone() };
    let rules = Noting::default();
    let system = || Arc::new(task.system(Network::Any, Arc::new(rules.clone())).watching_growth());
    let how = any_network::Options {
        threads,
        symmetry,
        max_expanded: max_states,
        ..any_network::Options::default()
    };
    let mut explored = any_network::explore_at_scale(&system(), how, &scale, control)?;
    if explored.outcome.is_symmetric
        && !explored.outcome.removals_hold
        && task.symmetry.holds(control)
    {
        // Pruning dead messages proved unsound for this protocol, so search again and keep all messages. The
        // checkpoints belong to the pruned search and cannot be reused.
        let all = any_network::Options { prune: false, ..how };
        let scale = Scale { checkpoints: None, ..scale.clone() };
        explored = any_network::explore_at_scale(&system(), all, &scale, control)?;
    }
    if !explored.outcome.is_symmetric {
        return Ok(Explored { is_asymmetric: true, ..Explored::nothing(Network::Any) });
    }
    if explored.outcome.complete {
        let transitions = explored.local_transitions();
        let down = down_within_steps(
            &task.config,
            if explored.system().fuses_restarts() { &transitions } else { &[] },
        );
        let restarts = down.iter().map(|server| (server, Action::Restart { server: server.id }));
        look(&mut as_actions(transitions).chain(restarts.clone()));
        // Only these searches reach one transition of each class that conformance knows.
        let is_usual = symmetry && task.config.blocks.is_empty() && task.config.queries.is_empty();
        if let Some(show) = task.options.on_all_transitions
            && is_usual
            && task.options.mutant.is_none()
            && !is_partial(&scale)
            && task.symmetry.holds(control)
        {
            show(&as_actions(explored.all_local_transitions()).chain(restarts).collect_vec());
        }
    }
    let violation = explored.outcome.violation.take();
    let (outcome, system) = (&explored.outcome, explored.system());
    let broken = broken_properties(outcome.findings.broken);
    let mut run = violation.map(|(steps, broken)| FoundRun {
        actions: system.plain_actions(steps),
        broken,
        shortest: false,
    });
    let is_first = scale.place().0 == 0;
    if is_first && !broken.is_empty() {
        // If the violation also occurs over the bounded network, a level-order search there gives a shortest run.
        let shorter = Task { config: task.config.for_shortest_runs(), ..task.clone() };
        let limit = if run.is_some() { MAX_STATES_FOR_SHORTER_RUN } else { u64::MAX };
        let goal = if broken.that_end_search().is_empty() {
            Goal::Breaks(broken.bits())
        } else {
            Goal::Violation
        };
        control.progress.enter(Phase::States);
        run = shortest_run(&shorter, goal, limit).or(run);
    }
    // This process does not know which rules were consulted in other processes, or before a checkpoint.
    let rules_asked = (!is_partial(&scale)).then(|| rules.asked());
    Ok(Explored {
        counts: Counts {
            distinct: outcome.kept.states,
            orbit: outcome.kept.unfolded,
            transitions: outcome.kept.steps,
            hash: outcome.kept.hash,
            depth: None,
        },
        kept: Some(outcome.kept),
        local_transitions: outcome.local_transitions,
        findings: outcome.findings,
        rules_asked,
        violated: outcome.findings.broken & system.ends_search() != 0,
        run,
        complete: outcome.complete,
        growing_counter: system.growing_counter().map(str::to_owned),
        outcome_elsewhere: if is_partial(&scale) {
            recorded_outcome(outcome.findings)
        } else {
            Outcome::REACHED
        },
        ..Explored::nothing(Network::Any)
    })
}

/// Returns whether this process does only part of the search, because the search is distributed or resumes from a
/// checkpoint.
pub(super) fn is_partial(scale: &Scale) -> bool {
    let resumes =
        scale.checkpoints.as_ref().is_some_and(|it| it.start != any_network::Start::Beginning);
    scale.processes.is_some() || resumes
}

/// Runs one of stateright's searches, or by default the search in level order.
pub(super) fn over_bounded_network(
    task: &Task<'_>,
    stateright: Option<stateright::Strategy>,
    look: &mut Look<'_>,
) -> Explored {
    let Task { options, control, .. } = task;
    control.progress.enter(Phase::States);
    let rules = Noting::default();
    let model = Arc::new(model_of(
        task.system(Network::Bounded, Arc::new(rules.clone())),
        options.symmetry,
    ));
    let (counts, complete, violated, run) = match stateright {
        None => {
            let outcome = level_bfs::search(&model, Goal::Violation, options.threads, control);
            let run = |depth| run_of_depth(task, Goal::Violation, depth);
            let found_at = outcome.found_at;
            (outcome.counts, outcome.complete, found_at.is_some(), found_at.and_then(run))
        }
        Some(strategy) => {
            let outcome = stateright::search(&model, strategy, options.threads, control);
            // Stateright's counterexample need not be a shortest run, so search for one as far as the limits allow.
            let run = outcome.violation.map(|path| {
                let shortest = shortest_run(task, Goal::Violation, MAX_STATES_FOR_SHORTER_RUN);
                shortest.unwrap_or_else(|| run_of_path(task, path, false))
            });
            (outcome.counts, outcome.complete, run.is_some(), run)
        }
    };
    let mut findings = model.findings();
    findings.extend(model.system().initial().findings);
    let noted = broken_properties(findings.broken);
    // A rejected input or a halted server does not end a search, so it has no counterexample yet. Find one if no other
    // property is violated.
    let run = run.or_else(|| {
        let property = noted.iter().next().filter(|_| complete)?;
        shortest_run(task, Goal::Breaks(property.bit()), u64::MAX)
    });
    if complete {
        look(&mut as_actions(model.local_transitions()));
    }
    Explored {
        counts,
        local_transitions: model.local_transitions().len() as u64,
        findings,
        blocked: model.blocked(),
        rules_asked: Some(rules.asked()),
        violated,
        run,
        complete,
        ..Explored::nothing(Network::Bounded)
    }
}

/// Finds a shortest run to a goal, in the levels that begin among the first `max_states` states.
fn shortest_run(task: &Task<'_>, goal: Goal, max_states: u64) -> Option<FoundRun> {
    let (model, threads) = (&fresh_model(task), task.options.threads);
    let outcome = level_bfs::search_within(model, goal, max_states, threads, task.control);
    run_of_depth(task, goal, outcome.found_at?)
}

/// Finds a run to a goal that a search in level order has reached at this depth.
pub(super) fn run_of_depth(task: &Task<'_>, goal: Goal, depth: u64) -> Option<FoundRun> {
    let path = path::shortest(&fresh_model(task), goal, depth, task.control)?;
    Some(run_of_path(task, path, true))
}

fn run_of_path(task: &Task<'_>, path: Path<BoundedCluster>, shortest: bool) -> FoundRun {
    let actions = actions(&task.config, &*task.protocol(), path.steps);
    FoundRun { actions, broken: path.broken, shortest }
}

/// Builds a new model over the bounded network, with empty caches and no findings.
pub(super) fn fresh_model(task: &Task<'_>) -> BoundedModel {
    model_of(task.system(Network::Bounded, task.protocol()), task.options.symmetry)
}
