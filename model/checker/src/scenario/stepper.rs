//! Interactive stepping: lists what can happen after a run that the user builds one action at a time, and why the rest cannot.
//!
//! The stepper is stateless. A run is a list of actions from the first state, so it can be shared as text, and undo is a
//! request with an earlier list. A run is untrusted input, so its sizes are validated here before it is replayed.
//!
//! For a configuration over any network, the bounds on messages and heartbeats do not apply.

use raft_core::{Paper, Term};
use raft_trace::{Action, Settings};
use raft_view::protocol::Protocol;
use raft_view::verdict::Network;

use crate::cluster::budget::{self, Bounds, Members, Used};
use crate::cluster::local_action::LocalAction;
use crate::cluster::server::Server;
use crate::cluster::{Cluster, is_for_role};
use crate::config::{BoundedConfig, MAX_LAYERED_SERVERS};
use crate::runs::replay::ReplayError;
use crate::scenario::file::Scenario;

/// The maximum number of steps in a run. A page holds the servers after each of them.
pub const MAX_STEPS: usize = 2000;

/// The maximum length of a client command, in bytes. A command is displayed in every log that contains it.
const MAX_COMMAND_BYTES: usize = 64;

/// A cluster, its bounds, and the script with which its runs begin.
#[derive(Clone, Debug)]
pub struct Stepper {
    /// The settings of the cluster.
    pub settings: Settings,
    /// The fixed first steps of the configuration or scenario.
    pub script: Vec<Action>,
    /// The scenario, if any. It has the first state, and restrictions such as a partition, which apply after the script.
    pub scenario: Option<Scenario>,
    bounds: Bounds,
}

/// An action that a user may want to take next.
#[derive(Clone, Debug)]
pub struct Choice {
    /// The action.
    pub action: Action,
    /// The reason why it cannot be taken, if there is one.
    pub obstacle: Option<Obstacle>,
}

/// The reason why an action cannot be taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// The script has not ended.
    Script,
    /// The server is down.
    Down,
    /// Only a leader does this, or only a server that does not lead.
    Role,
    /// The server has reached the highest term of the bounds.
    LastTerm(u64),
    /// The bounds allow no further action of this kind.
    Budget,
    /// The scenario rules it out.
    Scenario,
    /// The server has applied nothing since its last snapshot, or is still storing that.
    NothingToCompact,
    /// The bounded network has no room for the messages that it would send.
    NetworkFull,
    /// It would change nothing.
    NoEffect,
}

/// The reason why a run cannot be shown.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StepperError {
    /// A cluster with these settings cannot be explored.
    #[error(
        "a cluster needs 1 to {MAX_LAYERED_SERVERS} servers, and batch and window must be at least 1"
    )]
    Settings,
    /// There are too many steps.
    #[error("the run has {0} steps, but the limit is {MAX_STEPS}")]
    TooLong(usize),
    /// A command is too long.
    #[error("the command of step {0} is longer than {MAX_COMMAND_BYTES} bytes")]
    LongCommand(usize),
    /// A step is not possible.
    #[error(transparent)]
    Impossible(#[from] ReplayError),
}

impl Stepper {
    /// Creates a stepper for a configuration.
    pub fn new(config: &BoundedConfig) -> Stepper {
        let bounds = match config.network {
            Network::Bounded => config.bounds.clone(),
            Network::Any => config.bounds.for_any_network(),
        };
        let script = config.script().start(&Paper).actions;
        Stepper { settings: config.settings.clone(), bounds, script, scenario: None }
    }

    /// Creates a stepper for a scenario. The scenario's restrictions apply after its script.
    pub fn of_scenario(scenario: &Scenario) -> Stepper {
        Stepper {
            settings: scenario.config.settings.clone(),
            bounds: scenario.config.bounds.clone(),
            script: scenario.after_script(&Paper).actions,
            scenario: Some(scenario.clone()),
        }
    }

    /// Creates a stepper for a run that has no configuration. The bounds are wide enough for all of `actions`, and
    /// leave room for more actions of each kind.
    ///
    /// # Errors
    ///
    /// [`StepperError::Settings`] if the number of servers is out of range, or the batch or window size is 0.
    pub fn of_run(settings: &Settings, actions: &[Action]) -> Result<Stepper, StepperError> {
        let Settings { servers, limits, .. } = settings;
        let known = 1..=MAX_LAYERED_SERVERS as u64;
        if !known.contains(servers) || limits.batch == 0 || limits.window == 0 {
            return Err(StepperError::Settings);
        }
        let more = u8::MAX;
        let bounds = Bounds {
            max_term: election_timeouts(actions) as u64 + 3,
            proposals: more,
            heartbeats: more,
            reads: more,
            crashes: more,
            duplicates: more,
            snapshots: more,
            transfers: more,
            changes: more,
            members: actions.iter().filter_map(members).collect(),
            pending_writes: None,
            in_flight: usize::MAX,
        };
        Ok(Stepper { settings: settings.clone(), bounds, script: Vec::new(), scenario: None })
    }

    /// Returns what can happen after a run. The basic actions of each server and the delivery of each message are always
    /// listed, with their obstacle if they have one, and in an order that does not depend on the state.
    ///
    /// # Errors
    ///
    /// [`StepperError`] if the run is too long, or a step is not possible.
    pub fn choices(
        &self,
        run: &[Action],
        protocol: &dyn Protocol,
    ) -> Result<Vec<Choice>, StepperError> {
        check_sizes(run)?;
        let mut cluster = match &self.scenario {
            Some(scenario) => scenario.start.clone(),
            None => Cluster::boot(&self.settings, protocol),
        };
        for (step, action) in (1..).zip(run) {
            cluster
                .act(&self.settings, protocol, action)
                .map_err(|reason| ReplayError { step, reason })?;
        }
        let used = run.iter().fold(Used::default(), |used, it| self.bounds.count(used, it));
        let within_bounds =
            budget::possible(&cluster, &self.settings, protocol, &self.bounds, used);
        let obstacle = |action: &Action| match run.get(self.script.len()..) {
            None => Some(Obstacle::Script),
            Some(_) if !within_bounds.contains(action) => {
                Some(self.beyond_bounds(&cluster, used, action))
            }
            Some(chosen) => self.obstacle(&cluster, protocol, election_timeouts(chosen), action),
        };
        let basic =
            cluster.servers.iter().flat_map(|it| self.basic_actions(it, used, &within_bounds));
        let basic: Vec<Action> =
            basic.chain(cluster.network.keys().cloned().map(Action::Deliver)).collect();
        let others =
            within_bounds.iter().filter(|it| !basic.contains(it) && obstacle(it).is_none());
        Ok(basic
            .iter()
            .chain(others)
            .map(|it| Choice { action: it.clone(), obstacle: obstacle(it) })
            .collect())
    }

    fn basic_actions(&self, server: &Server, used: Used, within_bounds: &[Action]) -> Vec<Action> {
        let is_crash =
            |it: &&Action| matches!(it, Action::Crash { server: id, .. } if *id == server.id);
        let crash =
            LocalAction::Crash { writes_kept: 0, applied_kept: server.disk.log.base().index };
        let last = match within_bounds.iter().find(is_crash) {
            Some(crash) => crash.clone(),
            None => used.complete(
                server.id,
                if server.node().is_some() { crash } else { LocalAction::Restart },
            ),
        };
        let others = [LocalAction::ElectionTimeout, LocalAction::Heartbeat, LocalAction::Propose];
        let others = others.into_iter().chain((self.bounds.reads > 0).then_some(LocalAction::Read));
        others
            .chain([LocalAction::StartSnapshot])
            .map(|it| used.complete(server.id, it))
            .chain([last])
            .collect()
    }

    /// Explains why the model does not offer an action.
    fn beyond_bounds(&self, cluster: &Cluster, used: Used, action: &Action) -> Obstacle {
        let Some(node) = action.server().and_then(|id| cluster.server(id)?.node()) else {
            return Obstacle::Down;
        };
        match action {
            _ if !is_for_role(node, action) => Obstacle::Role,
            _ if !self.bounds.allow(used, action) => Obstacle::Budget,
            Action::ElectionTimeout { .. } if node.current_term >= Term(self.bounds.max_term) => {
                Obstacle::LastTerm(self.bounds.max_term)
            }
            Action::StartSnapshot { .. } => Obstacle::NothingToCompact,
            _ => Obstacle::NoEffect,
        }
    }

    /// Returns what keeps the user from an action that the model offers.
    fn obstacle(
        &self,
        cluster: &Cluster,
        protocol: &dyn Protocol,
        election_timeouts: usize,
        action: &Action,
    ) -> Option<Obstacle> {
        let mut after = cluster.clone();
        if self.scenario.as_ref().is_some_and(|it| !it.permits(action, election_timeouts)) {
            Some(Obstacle::Scenario)
        } else if after.act(&self.settings, protocol, action).is_err() || after == *cluster {
            Some(Obstacle::NoEffect)
        } else {
            (after.in_flight().count() > self.bounds.in_flight).then_some(Obstacle::NetworkFull)
        }
    }
}

fn members(action: &Action) -> Option<Members> {
    let Action::ChangeMembers { voters, learners, .. } = action else { return None };
    Some(Members { voters: voters.clone(), learners: learners.clone() })
}

fn election_timeouts(actions: &[Action]) -> usize {
    actions.iter().filter(|action| matches!(action, Action::ElectionTimeout { .. })).count()
}

/// Enforces the limits on the length of a run and of its commands, because the replay does not.
///
/// # Errors
///
/// The limit that the run exceeds.
pub fn check_sizes(actions: &[Action]) -> Result<(), StepperError> {
    if actions.len() > MAX_STEPS {
        return Err(StepperError::TooLong(actions.len()));
    }
    let too_long = actions.iter().position(|action| {
        matches!(action, Action::Propose { command, .. } if command.as_slice().len() > MAX_COMMAND_BYTES)
    });
    too_long.map_or(Ok(()), |place| Err(StepperError::LongCommand(place + 1)))
}
