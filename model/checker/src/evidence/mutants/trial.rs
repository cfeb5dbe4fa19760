//! Model-checks one mutant on the configurations that should expose its bug, over the bounded network and over any
//! network.
//!
//! A mutant is *killed* when a search finds a property violation. It *survives* a configuration only if that
//! configuration was explored completely without a violation.

use std::sync::Arc;

use raft_explore::any_network::{self, Options, Order};
use raft_explore::bounded_network::level_bfs::{self, Goal};
use raft_explore::bounded_network::path;
use raft_explore::control::Control;
use raft_trace::{Action, ClusterTrace};
use raft_view::properties::{Property, PropertySet};
use raft_view::protocol::SharedProtocol;
use raft_view::verdict::Network;
use serde::Serialize;

use super::Mutant;
use crate::check::trace;
use crate::cluster::symmetry_check::SymmetryCheck;
use crate::config::BoundedConfig;
use crate::search::bounded_cluster::{BoundedCluster, bounded_model, broken_properties, model_of};
use crate::search::run_translation::{actions, any_network_actions};

/// The result of model-checking one mutant.
#[derive(Clone, Debug, Serialize)]
pub struct Trial {
    /// The mutant's id.
    pub id: String,
    /// The first violation that was found over the bounded network.
    pub killed: Option<Kill>,
    /// The first violation of the property that the mutant is expected to violate, if another property failed first.
    pub named: Option<Kill>,
    /// The configurations that were explored completely over the bounded network without a violation, each with its
    /// number of states.
    pub survived: Vec<(String, u64)>,
    /// The result over any network.
    pub any_network: AnyNetworkTrial,
    /// Whether the trial was stopped early, for example by a time limit.
    pub cut: bool,
}

/// The result of model-checking one mutant over any network.
#[derive(Clone, Debug, Default, Serialize)]
pub struct AnyNetworkTrial {
    /// The first violation that was found.
    pub killed: Option<Kill>,
    /// The configurations that were explored completely without a violation, each with the number of states stored.
    pub survived: Vec<(String, u64)>,
}

/// The maximum number of states that the initial breadth-first search for a short counterexample expands.
const MAX_BREADTH_FIRST_STATES: u64 = 50_000;

/// A property violation that kills a mutant, with its counterexample.
#[derive(Clone, Debug, Serialize)]
pub struct Kill {
    /// The configuration.
    pub config: String,
    /// The violated properties.
    pub properties: Vec<Property>,
    /// The number of steps, after the configuration's script.
    pub depth: u64,
    /// Like `depth`, but without syncs, applies and message drops. Other Raft models may lack these steps, so this
    /// number is more comparable with theirs.
    pub essential: usize,
    /// The number of steps in the configuration's script, which runs before the search.
    pub script: usize,
    /// The number of states visited before the violation. For a breadth-first search, these are the states of the
    /// earlier levels.
    pub states: u64,
    /// Whether a server rejected a message in the explored states or in the counterexample.
    pub rejected: bool,
    /// Whether a server halted.
    pub halted: bool,
    /// The counterexample.
    #[serde(skip)]
    pub trace: ClusterTrace,
}

impl Kill {
    /// Records a counterexample. `broken` is the bit set of properties that its last step violates, and `noted` is the
    /// bit set of properties violated anywhere in the search.
    fn of(
        mutant: &Mutant,
        config: &BoundedConfig,
        actions: &[Action],
        broken: u64,
        noted: u64,
        states: u64,
    ) -> Kill {
        let script = config.script().start(mutant).actions.len();
        let steps = &actions[script..];
        let noted = broken_properties(noted);
        Kill {
            config: config.name.clone(),
            properties: broken_properties(broken).iter().collect(),
            depth: steps.len() as u64,
            essential: steps.iter().filter(|action| is_essential(action)).count(),
            script,
            states,
            rejected: noted.contains(Property::NothingRejected),
            halted: noted.contains(Property::NobodyHalts),
            trace: trace(config, actions.to_vec(), mutant.wrong),
        }
    }
}

impl Trial {
    /// Returns the first violation over the network that is needed to expose this mutant's bug.
    pub fn kill(&self, mutant: &Mutant) -> Option<&Kill> {
        match mutant.network {
            Network::Bounded => self.killed.as_ref(),
            Network::Any => self.any_network.killed.as_ref(),
        }
    }

    /// Returns whether the mutant violated its expected property, or any property if it names none.
    pub fn is_killed_as_named(&self, mutant: &Mutant) -> bool {
        let mut kills = self.kill(mutant).into_iter().chain(&self.named);
        match mutant.breaks {
            Some(named) => kills.any(|kill| kill.properties.contains(&named)),
            None => kills.next().is_some(),
        }
    }

    /// Returns whether the trial finished with the result that the mutant declares. A mutant with a reason to survive
    /// must survive over both networks. Any other mutant must be killed over any network, and also over the bounded
    /// network exactly if it declares that network.
    pub fn is_explained(&self, mutant: &Mutant) -> bool {
        let dies = mutant.survives.is_none();
        let bounded = self.killed.is_some() == (dies && mutant.network == Network::Bounded);
        !self.cut && bounded && self.any_network.killed.is_some() == dies
    }

    /// Creates an empty result, before any configuration has been tried.
    pub fn new(mutant: &Mutant) -> Trial {
        Trial {
            id: mutant.id.clone(),
            killed: None,
            named: None,
            survived: Vec::new(),
            any_network: AnyNetworkTrial::default(),
            cut: false,
        }
    }

    /// Continues the trial with `configs`, in order and over both networks, until a configuration kills the mutant. If
    /// the mutant is expected to violate a specific property, the trial over the bounded network continues until that
    /// property is violated.
    pub fn go_on(
        &mut self,
        mutant: &Mutant,
        configs: &[BoundedConfig],
        threads: usize,
        control: &Control,
    ) {
        let was_killed = self.killed.is_some();
        for config in configs {
            // Any network reaches every state that the bounded network reaches, so a mutant that is expected to survive
            // needs only the search over any network.
            let is_covered = mutant.survives.is_some() && config.network == Network::Any;
            if self.killed.is_none() && !is_covered {
                self.killed = first_violation(self, mutant, config, threads, control);
            }
            let named = mutant.breaks.filter(|_| !self.is_killed_as_named(mutant));
            if let Some(named) = named.filter(|_| self.killed.is_some()) {
                let goal = Goal::Breaks(named.bit());
                self.named = kill(mutant, config, goal, threads, control).ok().flatten();
            }
            if self.is_killed_as_named(mutant) || control.stopped().is_some() {
                break;
            }
        }
        if !was_killed {
            self.go_on_over_any_network(mutant, configs, control);
        }
        self.cut = control.stopped().is_some();
    }

    /// Continues the trial over any network. A mutant that was killed over the bounded network is tried only on the
    /// configuration that killed it. Other mutants are tried on every configuration that specifies any network.
    fn go_on_over_any_network(
        &mut self,
        mutant: &Mutant,
        configs: &[BoundedConfig],
        control: &Control,
    ) {
        let killer = self.killed.as_ref().map(|kill| &kill.config);
        if killer.is_some() {
            self.any_network = AnyNetworkTrial::default();
        }
        let chosen = configs.iter().filter(|config| match killer {
            Some(killer) => config.name == *killer,
            None => config.network == Network::Any,
        });
        let AnyNetworkTrial { killed, survived } = &mut self.any_network;
        for config in chosen {
            if killed.is_some() || control.stopped().is_some() {
                break;
            }
            *killed = kill_over_any_network(survived, mutant, config, control);
        }
    }
}

fn first_violation(
    trial: &mut Trial,
    mutant: &Mutant,
    config: &BoundedConfig,
    threads: usize,
    control: &Control,
) -> Option<Kill> {
    match kill(mutant, config, Goal::Violation, threads, control) {
        Ok(found) => found,
        Err((states, noted)) => {
            // Rejected messages and halts do not stop a search, but they are violations too. Search again for a run
            // that leads to the first such property.
            if let Some(property) = noted.iter().next() {
                return kill(mutant, config, Goal::Breaks(property.bit()), threads, control)
                    .ok()
                    .flatten();
            }
            if control.stopped().is_none() {
                trial.survived.push((config.name.clone(), states));
            }
            None
        }
    }
}

/// Searches over any network until a property is violated. It uses one thread, so that the counterexample is
/// reproducible. A limited breadth-first search precedes the full search, because most counterexamples are short.
fn kill_over_any_network(
    survived: &mut Vec<(String, u64)>,
    mutant: &Mutant,
    config: &BoundedConfig,
    control: &Control,
) -> Option<Kill> {
    let search = |config: &BoundedConfig, check: &Arc<SymmetryCheck>| {
        let system = BoundedCluster::new(config.clone(), Network::Any, mutant.clone());
        search_any_network(&Arc::new(system.watched_by(check, true)), mutant, control)
    };
    let (_, outcome) = config
        .with_checked_symmetry((shared(mutant), 1, control), search, |it| it.violation.is_some());
    let Some((steps, bit)) = outcome.violation else {
        if outcome.complete && outcome.findings.broken == 0 && control.stopped().is_none() {
            survived.push((config.name.clone(), outcome.kept.states));
        }
        return None;
    };
    let actions = any_network_actions(config, mutant, steps);
    Some(Kill::of(mutant, config, &actions, bit, outcome.findings.broken, outcome.kept.states))
}

#[expect(clippy::unnecessary_wraps, reason = "`None` would stand for raft-core")]
fn shared(mutant: &Mutant) -> Option<SharedProtocol> {
    Some(Arc::new(mutant.clone()))
}

fn search_any_network(
    system: &Arc<BoundedCluster>,
    mutant: &Mutant,
    control: &Control,
) -> any_network::Outcome<BoundedCluster> {
    let all = Options::default();
    let few = Options {
        order: Order::Breadth,
        max_expanded: if mutant.survives.is_none() { MAX_BREADTH_FIRST_STATES } else { 0 },
        ..all
    };
    let mut outcome = any_network::search(system, few, control);
    if outcome.violation.is_none() && !outcome.complete {
        outcome = any_network::search(system, all, control);
    }
    if !outcome.removals_hold {
        // The mutant reacts to messages that correct Raft ignores, so pruning them as dead is unsound. Search again
        // without pruning.
        outcome = any_network::search(system, Options { prune: false, ..all }, control);
    }
    outcome
}

/// Returns whether an action counts towards [`Kill::essential`]. Other Raft models may lack syncs, applies and drops.
fn is_essential(action: &Action) -> bool {
    !matches!(action, Action::Sync { .. } | Action::Apply { .. } | Action::Drop(_))
}

/// Finds a shortest run to the goal. If the search finds no such run, the error contains the number of visited states
/// and the properties that were violated without stopping the search.
fn kill(
    mutant: &Mutant,
    config: &BoundedConfig,
    goal: Goal,
    threads: usize,
    control: &Control,
) -> Result<Option<Kill>, (u64, PropertySet)> {
    let search = |config: &BoundedConfig, check: &Arc<SymmetryCheck>| {
        let system =
            BoundedCluster::new(config.for_shortest_runs(), Network::Bounded, mutant.clone());
        level_bfs::search(&model_of(system.watched_by(check, true), true), goal, threads, control)
    };
    let how = (shared(mutant), threads, control);
    let (config, outcome) = &config.with_checked_symmetry(how, search, |it| it.found_at.is_some());
    let Some(depth) = outcome.found_at else {
        return Err((outcome.counts.distinct, broken_properties(outcome.noted)));
    };
    let Some(run) =
        path::shortest(&bounded_model(config, true, mutant.clone()), goal, depth, control)
    else {
        return Ok(None);
    };
    let actions = actions(config, mutant, run.steps);
    let (broken, noted) = (run.broken, outcome.noted | run.broken);
    Ok(Some(Kill::of(mutant, config, &actions, broken, noted, outcome.counts.distinct)))
}
