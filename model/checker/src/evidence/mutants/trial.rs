//! The trial of one mutant on the configurations that should expose it.

use std::sync::Arc;

use raft_explore::any_network::{self, Options, Order};
use raft_explore::bounded_network::level_bfs::{self, Goal};
use raft_explore::bounded_network::path;
use raft_explore::control::Control;
use raft_trace::{Action, ClusterTrace};
use raft_view::properties::{Property, PropertySet};
use raft_view::verdict::Network;
use serde::Serialize;

use super::Mutant;
use crate::check::trace;
use crate::config::BoundedConfig;
use crate::search::bounded_cluster::{
    BoundedCluster, actions, any_network_actions, bounded_model, broken_properties,
};

/// The result of a mutant's trial.
#[derive(Clone, Debug, Serialize)]
pub struct Trial {
    /// The mutant.
    pub id: String,
    /// The first violation that was found over the bounded network.
    pub killed: Option<Kill>,
    /// The first violation of the property that the mutant has to break, if that is another one.
    pub named: Option<Kill>,
    /// The configurations that it survived over the bounded network, explored to the end, with
    /// their numbers of states.
    pub survived: Vec<(String, u64)>,
    /// The result over any network.
    pub any_network: AnyNetworkTrial,
    /// Whether a limit cut the trial short.
    pub cut: bool,
}

/// The result of a mutant's trial over any network.
#[derive(Clone, Debug, Default, Serialize)]
pub struct AnyNetworkTrial {
    /// The first violation that was found.
    pub killed: Option<Kill>,
    /// The configurations that it survived, explored to the end, with the numbers of states that
    /// were kept.
    pub survived: Vec<(String, u64)>,
}

/// The number of states that the breadth-first search for a short run expands.
const SHORT: u64 = 50_000;

/// A violation.
#[derive(Clone, Debug, Serialize)]
pub struct Kill {
    /// The configuration.
    pub config: String,
    /// The properties that are broken.
    pub properties: Vec<Property>,
    /// The number of steps, after the configuration's script.
    pub depth: u64,
    /// The same number without the steps that another model need not have: writes becoming durable,
    /// entries being applied, messages being lost.
    pub essential: usize,
    /// The number of steps in the script that the search began with.
    pub script: usize,
    /// The number of states in the levels before.
    pub states: u64,
    /// Whether a server rejected a message within these levels or on the way.
    pub rejected: bool,
    /// Whether a server halted.
    pub halted: bool,
    /// The run.
    #[serde(skip)]
    pub trace: ClusterTrace,
}

impl Kill {
    /// Makes the record of a run. `broken` are the properties that its last step breaks, and `noted`
    /// those that were broken in all that was explored, as bits.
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
    /// Returns the first violation that was found over the network that the mutant needs.
    pub fn kill(&self, mutant: &Mutant) -> Option<&Kill> {
        match mutant.network {
            Network::Bounded => self.killed.as_ref(),
            Network::Any => self.any_network.killed.as_ref(),
        }
    }

    /// Returns whether it broke the property that it has to break.
    pub fn is_killed_as_named(&self, mutant: &Mutant) -> bool {
        let mut kills = self.kill(mutant).into_iter().chain(&self.named);
        match mutant.breaks {
            Some(named) => kills.any(|kill| kill.properties.contains(&named)),
            None => kills.next().is_some(),
        }
    }

    /// Returns whether the result is as the mutant's author says: it dies over both networks, unless
    /// it needs the one without bounds, or states a reason why it survives.
    pub fn is_explained(&self, mutant: &Mutant) -> bool {
        let dies = mutant.survives.is_none();
        let bounded = self.killed.is_some() == (dies && mutant.network == Network::Bounded);
        !self.cut && bounded && self.any_network.killed.is_some() == dies
    }

    /// Returns the trial of a mutant before its first configuration.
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

    /// Goes on with more configurations over both networks, in order, until one kills the mutant. If the
    /// mutant has to break a certain property, the trial over the bounded network goes on until that
    /// property is broken.
    pub fn go_on(
        &mut self,
        mutant: &Mutant,
        configs: &[BoundedConfig],
        threads: usize,
        control: &Control,
    ) {
        let was_killed = self.killed.is_some();
        for config in configs {
            // Any network reaches all that the bounded one reaches, so it is enough for a mutant that has to survive.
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

    /// Tries a mutant over any network: one that died over the bounded network on the configuration
    /// that killed it, and any other on all configurations that are explored over any network.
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
            // Rejections and halts do not end a search, but they are violations as well.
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

/// Explores any network until a property is broken, on one thread, so that the same run is found each
/// time. A limited breadth-first search comes before the full one, because most runs are short.
fn kill_over_any_network(
    survived: &mut Vec<(String, u64)>,
    mutant: &Mutant,
    config: &BoundedConfig,
    control: &Control,
) -> Option<Kill> {
    let system = Arc::new(BoundedCluster::new(config.clone(), Network::Any, mutant.clone()));
    let all = Options::default();
    let few = Options {
        order: Order::Breadth,
        most_expanded: if mutant.survives.is_none() { SHORT } else { 0 },
        ..all
    };
    let mut outcome = any_network::search(&system, few, control);
    if outcome.violation.is_none() && !outcome.complete {
        outcome = any_network::search(&system, all, control);
    }
    if !outcome.removals_hold {
        // The mutant uses messages that Raft ignores, so the removal of dead messages is not sound for it.
        outcome = any_network::search(&system, Options { prune: false, ..all }, control);
    }
    let Some((steps, bit)) = outcome.violation else {
        if outcome.complete && outcome.findings.broken == 0 {
            survived.push((config.name.clone(), outcome.kept.states));
        }
        return None;
    };
    let actions = any_network_actions(config, mutant, steps);
    Some(Kill::of(mutant, config, &actions, bit, outcome.findings.broken, outcome.kept.states))
}

/// Whether other models have such a step.
fn is_essential(action: &Action) -> bool {
    !matches!(action, Action::Sync { .. } | Action::Apply { .. } | Action::Drop(_))
}

/// Finds a shortest run to the goal. If there is none, returns the number of visited states and the
/// properties that were noted in them.
fn kill(
    mutant: &Mutant,
    config: &BoundedConfig,
    goal: Goal,
    threads: usize,
    control: &Control,
) -> Result<Option<Kill>, (u64, PropertySet)> {
    let model = || bounded_model(config, true, mutant.clone());
    let outcome = level_bfs::search(&model(), goal, threads, control);
    let Some(depth) = outcome.found_at else {
        return Err((outcome.counts.distinct, broken_properties(outcome.noted)));
    };
    let Some(run) = path::shortest(&model(), goal, depth, control) else {
        return Ok(None);
    };
    let actions = actions(config, mutant, run.steps);
    let (broken, noted) = (run.broken, outcome.noted | run.broken);
    Ok(Some(Kill::of(mutant, config, &actions, broken, noted, outcome.counts.distinct)))
}
