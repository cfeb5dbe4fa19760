//! Shows the consequence of a wrong step: searches one configuration for a run that breaks Figure 3 or harms a client.
//!
//! The other searches stop at the first violated property, which is usually an auxiliary invariant that fails long before
//! users would notice. These continue past such violations. Their limits are counts and they use one thread, so their
//! results are reproducible.

use std::sync::Arc;

use raft_core::{Config, Effect, HaltReason, Index, Input, Node, Paper, PersistentState};
use raft_explore::any_network;
use raft_explore::bounded_network::level_bfs::{self, Goal};
use raft_explore::bounded_network::path;
use raft_explore::control::Control;
use raft_steps::{Case, Fault};
use raft_trace::{Action, ClusterTrace};
use raft_view::notation::describe_action;
use raft_view::properties::{Property, PropertySet};
use raft_view::protocol::{Memory, Protocol, SharedProtocol};
use raft_view::verdict::Network;

use crate::cluster::Cluster;
use crate::cluster::budget::{Bounds, Used};
use crate::cluster::symmetry_check::SymmetryCheck;
use crate::config::BoundedConfig;
use crate::evidence::mutants::Mutant;
use crate::fair_runs::Fairness;
use crate::runs::replay::{Replay, ReplayError};
use crate::search::bounded_cluster::{BoundedCluster, model_of};
use crate::search::fair_graphs::FairGraphs;
use crate::search::run_translation::actions;
use crate::search::simulation::{Aim, Simulation};

/// A kind of harm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Harm {
    /// A property of Figure 3 is violated, a read is wrong, or a server halts.
    Unsafe,
    /// That, or a committed entry is on too few disks. It is an auxiliary invariant, but only an election away from a loss.
    Danger,
    /// A client waits for ever, or a working leader is deposed.
    Stall,
    /// A violation of any property.
    Any,
}

impl Harm {
    fn properties(self) -> PropertySet {
        use Property as P;
        let all = PropertySet::all();
        let stalls = [
            P::CanRecover,
            P::RecoversOnAnyGraph,
            P::TransferEnds,
            P::NoCaptiveLeader,
            P::Undisturbed,
        ];
        match self {
            Harm::Unsafe => all.without(all.auxiliary()).without(stalls.into_iter().collect()),
            Harm::Danger => {
                Harm::Unsafe.properties().iter().chain([P::CommittedOnMajority]).collect()
            }
            Harm::Stall => stalls.into_iter().collect(),
            Harm::Any => all,
        }
    }
}

/// A search for one kind of harm in one configuration. The runs that it finds begin with the configuration's script.
pub struct Search<'a> {
    properties: PropertySet,
    config: &'a BoundedConfig,
    protocol: SharedProtocol,
    /// A mutant may restart in a state that differs from its disk.
    restarts_apart: bool,
    control: &'a Control,
}

impl<'a> Search<'a> {
    /// Creates a search that runs the mutant if given, and raft-core otherwise.
    pub fn new(
        harm: Harm,
        config: &'a BoundedConfig,
        mutant: Option<&Mutant>,
        control: &'a Control,
    ) -> Search<'a> {
        let protocol = mutant.map_or(Arc::new(Paper) as SharedProtocol, |it| Arc::new(it.clone()));
        Search {
            properties: harm.properties(),
            config,
            protocol,
            restarts_apart: mutant.is_some(),
            control,
        }
    }

    /// Searches for a step that violates the same obligation as `fault`, instead of for harm.
    #[must_use]
    pub fn for_wrong_step(self, fault: Fault) -> Search<'a> {
        let protocol = Arc::new(HaltsAtWrongStep { protocol: self.protocol, fault });
        Search { properties: [Property::NobodyHalts].into_iter().collect(), protocol, ..self }
    }

    /// Finds a run among the first `max_states` states over any network, and shrinks it.
    pub fn over_any_network(&self, max_states: u64) -> Option<Vec<Action>> {
        let run = self.with_checked_symmetry(|check, symmetry| {
            let system = self.system(self.config.clone(), Network::Any, symmetry);
            let system = if self.restarts_apart { system.with_restarts_apart() } else { system };
            let system = Arc::new(system.watched_by(check, symmetry).watching_growth());
            let how = any_network::Options {
                threads: 1,
                symmetry,
                max_expanded: max_states,
                ..Default::default()
            };
            let (steps, _) = any_network::explore(&system, how, self.control).outcome.violation?;
            Some(system.plain_actions(steps))
        });
        run.map(|it| self.shrunk(it))
    }

    /// Finds a shortest run over the bounded network, in the levels that begin among the first `max_states` states.
    pub fn in_level_order(&self, max_states: u64) -> Option<Vec<Action>> {
        let goal = Goal::Breaks(self.properties.bits());
        self.with_checked_symmetry(|check, symmetry| {
            let system =
                || self.system(self.config.for_shortest_runs(), Network::Bounded, symmetry);
            let model = model_of(system().watched_by(check, symmetry), symmetry);
            let depth =
                level_bfs::search_within(&model, goal, max_states, 1, self.control).found_at?;
            check.holds(self.control).then_some(())?;
            let steps =
                path::shortest(&model_of(system(), symmetry), goal, depth, self.control)?.steps;
            Some(actions(self.config, &*self.protocol, steps))
        })
    }

    /// Finds a run among about `max_steps` random steps over any network, and shrinks it.
    pub fn at_random(&self, seed: u64, max_steps: u64) -> Option<Vec<Action>> {
        let (system, aim) = (
            &self.unlimited(self.config.script.clone()),
            Some(Aim { max_steps, has_alarm: false, is_enough: &|_| false }),
        );
        let simulated = Simulation { system, examples: 0, aim, control: self.control }.run(seed, 1);
        let (_, run) = simulated.runs.into_iter().next()?;
        Some(self.shrunk([actions(self.config, &*self.protocol, Vec::new()), run].concat()))
    }

    /// Searches with symmetry reduction, and again without it if the steps depend on the ids of the servers.
    fn with_checked_symmetry<T>(
        &self,
        search: impl Fn(&Arc<SymmetryCheck>, bool) -> Option<T>,
    ) -> Option<T> {
        let check = |group| self.config.symmetry_check(Some(Arc::clone(&self.protocol)), group, 1);
        let of_all = check(self.config.renamings());
        let found = search(&of_all, true);
        if of_all.holds(self.control) { found } else { search(&check(Vec::new()), false) }
    }

    fn shrunk(&self, run: Vec<Action>) -> Vec<Action> {
        let system = &self.unlimited(Vec::new());
        Simulation { system, examples: 0, aim: None, control: self.control }
            .shrunk(run, self.properties.bits())
    }

    /// Returns the system for single runs, whose network has no limits.
    fn unlimited(&self, script: Vec<String>) -> BoundedCluster {
        let config = BoundedConfig {
            bounds: self.config.bounds.for_any_network(),
            script,
            ..self.config.clone()
        };
        self.system(config, Network::Bounded, false)
    }

    fn system(&self, config: BoundedConfig, network: Network, symmetry: bool) -> BoundedCluster {
        let graphs = FairGraphs::of_attempt(&config, symmetry);
        let system = BoundedCluster::running(config, network, Arc::clone(&self.protocol));
        let system =
            system.with_fair_graphs(graphs, Fairness::default()).looking_for(self.properties);
        if self.properties.contains(Property::CanRecover) {
            system
        } else {
            system.without_futures()
        }
    }
}

/// Turns a wrong step into a halt, which every search can look for.
struct HaltsAtWrongStep {
    protocol: SharedProtocol,
    fault: Fault,
}

impl HaltsAtWrongStep {
    fn is_wrong(&self, case: &Case) -> bool {
        fault_of(case, &*self.protocol).is_some_and(|it| it.name() == self.fault.name())
    }
}

impl Protocol for HaltsAtWrongStep {
    fn step(&self, node: &mut Node, memory: &mut Memory, input: Input, effects: &mut Vec<Effect>) {
        if self.is_wrong(&Case::of(node.clone(), input.clone())) {
            effects.push(Effect::Halt(HaltReason::BadConfig));
        } else {
            self.protocol.step(node, memory, input, effects);
        }
    }

    fn restart(
        &self,
        config: Config,
        disk: PersistentState,
        applied: Index,
    ) -> Result<Node, HaltReason> {
        if Case::of_restart(config.clone(), disk.clone(), applied)
            .is_some_and(|it| self.is_wrong(&it))
        {
            return Err(HaltReason::BadConfig);
        }
        self.protocol.restart(config, disk, applied)
    }
}

fn fault_of(case: &Case, protocol: &dyn Protocol) -> Option<Fault> {
    case.judge(protocol).err().or_else(|| case.judge_progress(protocol).err())
}

/// Returns the configuration whose script is a run of `config`, and whose bounds permit only what that run has used. If
/// `loses_messages`, the script ends with the loss of those in flight.
pub fn after_run(
    config: &BoundedConfig,
    run: &[Action],
    loses_messages: bool,
    protocol: &dyn Protocol,
) -> BoundedConfig {
    let (mut cluster, mut used) = (Cluster::boot(&config.settings, protocol), Used::default());
    let counting = Bounds { crashes: 0, snapshots: 0, transfers: 0, ..config.bounds.clone() };
    for action in run {
        if cluster.act(&config.settings, protocol, action).is_ok() {
            used = counting.count(used, action);
        }
    }
    let losses = cluster.in_flight().filter(|_| loses_messages).cloned().map(Action::Drop);
    let script = run.iter().cloned().chain(losses).map(|it| describe_action(&it)).collect();
    let Used { proposals, heartbeats, reads, crashes, duplicates, snapshots, transfers, changes } =
        used;
    let max_term = cluster.servers.iter().map(|it| it.current_term().0).fold(1, u64::max);
    let bounds = Bounds {
        max_term,
        proposals,
        heartbeats,
        reads,
        crashes,
        duplicates,
        snapshots,
        transfers,
        changes,
        ..counting
    };
    BoundedConfig { bounds, script, ..config.clone() }
}

/// Returns the mutant if given, and unmodified raft-core otherwise.
pub fn protocol(mutant: Option<&Mutant>) -> &(dyn Protocol + Sync) {
    mutant.map_or(&Paper, |mutant| mutant)
}

/// Replays a trace, reporting only one kind of harm in its steps.
///
/// # Errors
///
/// If a step of the trace is not possible.
pub fn replay(
    harm: Harm,
    trace: &ClusterTrace,
    mutant: Option<&Mutant>,
) -> Result<Replay, ReplayError> {
    let ClusterTrace { settings, actions, .. } = trace;
    let mut replay = match mutant {
        Some(mutant) => Replay::run_of_mutant(mutant, settings, actions)?,
        None => Replay::run(settings, actions)?,
    };
    let others = PropertySet::all().without(harm.properties());
    for step in &mut replay.steps {
        step.broken = step.broken.without(others);
    }
    Ok(replay)
}

/// Returns the steps of a run that violate an obligation, counted from 0.
pub fn faults(trace: &ClusterTrace, protocol: &dyn Protocol) -> Vec<(usize, Fault)> {
    let ClusterTrace { settings, actions, .. } = trace;
    let (mut cluster, mut faults) = (Cluster::boot(settings, protocol), Vec::new());
    for (place, action) in actions.iter().enumerate() {
        let server = action.server().and_then(|id| cluster.server(id));
        let cases = server.map_or_default(|it| it.cases(settings, protocol, action));
        faults.extend(cases.iter().filter_map(|it| Some((place, fault_of(it, protocol)?))));
        if cluster.act(settings, protocol, action).is_err() {
            break;
        }
    }
    faults
}
