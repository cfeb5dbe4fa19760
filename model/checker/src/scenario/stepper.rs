//! Interactive stepping: shows a run that the user builds one action at a time, and the actions enabled at each step.
//!
//! The stepper is stateless. A run is a list of actions, and every [`Screen`] is recomputed from the whole list, so a
//! run can be shared as text, and undo is a request with an earlier list. A run is untrusted input, so its sizes are
//! validated here before it is replayed.
//!
//! For a configuration over any network, the bounds on messages and heartbeats do not apply.
//!
//! The user's actions begin after the script of a configuration or scenario. For a trace, they begin with a freshly
//! booted cluster.

use raft_core::Paper;
use raft_explore::MAX_SERVERS;
use raft_trace::{Action, Settings};
use raft_view::diagram::{Theme, svg};
use raft_view::notation::{describe_action, describe_entry, describe_envelope, describe_server};
use raft_view::properties::Property;
use raft_view::server_state::{EntryState, ServerState};
use raft_view::verdict::Network;
use serde::Serialize;

use crate::cluster::Cluster;
use crate::cluster::asked_rules::Answer;
use crate::cluster::budget::{self, Bounds, Members, Used};
use crate::cluster::server::Server;
use crate::cluster::server_view::describe_server_in_detail;
use crate::config::BoundedConfig;
use crate::runs::replay::{self, Replay, ReplayError};
use crate::scenario::file::Scenario;

/// The maximum number of steps in a run, including the script.
pub const MAX_STEPS: usize = 200;

/// The maximum length of a client command, in bytes. A command is displayed in every log that contains it.
const MAX_COMMAND_BYTES: usize = 64;

/// A cluster, its bounds, and the fixed script that runs before the user's first action.
#[derive(Clone, Debug)]
pub struct Stepper {
    settings: Settings,
    bounds: Bounds,
    /// The cluster before the script.
    start: Cluster,
    script: Vec<Action>,
    /// The scenario, if any. Its restrictions, such as a partition, apply after the script.
    scenario: Option<Scenario>,
}

/// The data needed to display a run, with the cluster's state at one selected step.
#[derive(Clone, Debug, Serialize)]
pub struct Screen {
    /// The number of leading steps that come from the script and cannot be undone.
    pub script: usize,
    /// The selected step; 0 is the initial state.
    pub at: usize,
    /// The names of the servers.
    pub servers: Vec<String>,
    /// The servers before the first step, in the compact notation of a run's table.
    pub start: Vec<String>,
    /// All steps of the run.
    pub steps: Vec<ShownStep>,
    /// A detailed description of each server after the selected step.
    pub now: Vec<String>,
    /// A detailed description of each server before the selected step.
    pub before: Vec<String>,
    /// The structured state of each server after the selected step.
    pub states: Vec<ServerState>,
    /// The structured state of each server before the selected step.
    pub states_before: Vec<ServerState>,
    /// The messages in flight after the selected step.
    pub messages: Vec<Waiting>,
    /// A description of each entry that leaders have committed up to the selected step, in log order.
    pub committed: Vec<String>,
    /// The entries of `committed` as structured data.
    pub committed_entries: Vec<EntryState>,
    /// The actions that are enabled after the selected step and would change the state. Empty before the script ends.
    pub possible: Vec<Possible>,
    /// The status of each property over the whole run.
    pub properties: Vec<PropertyState>,
    /// A sequence diagram of the whole run as SVG.
    pub svg: String,
}

/// A step of a run.
#[derive(Clone, Debug, Serialize)]
pub struct ShownStep {
    /// A description of the action.
    pub action: String,
    /// The servers after the step, in the compact notation of a run's table.
    pub servers: Vec<String>,
    /// The properties that the step violates.
    pub broken: Vec<Property>,
    /// The protocol rules that raft-core evaluated during the step.
    pub rules: Vec<AskedRule>,
}

/// A protocol rule that raft-core evaluated during a step.
#[derive(Clone, Debug, Serialize)]
pub struct AskedRule {
    /// The rule's name.
    pub name: String,
    /// The result of the rule's first evaluation in the step.
    pub answer: String,
    /// The rule, stated as a sentence.
    pub sentence: &'static str,
    /// Where the Raft paper or thesis states the rule.
    pub source: &'static str,
}

/// A message in flight.
#[derive(Clone, Debug, Serialize)]
pub struct Waiting {
    /// A description of the message.
    pub text: String,
    /// The number of copies.
    pub copies: usize,
}

/// An action that the user can choose next.
#[derive(Clone, Debug, Serialize)]
pub struct Possible {
    /// The server that acts or receives the message; `None` for an action of the network.
    pub server: Option<String>,
    /// The message that the action delivers, drops or duplicates, with the same text as in [`Waiting`].
    pub message: Option<String>,
    /// A description of the action.
    pub text: String,
    /// The action.
    pub action: Action,
}

/// The status of a property in a run.
#[derive(Clone, Debug, Serialize)]
pub struct PropertyState {
    /// The property's name.
    pub name: &'static str,
    /// The property, stated as a sentence.
    pub sentence: &'static str,
    /// The first step that violates the property, counted from 1.
    pub broken_at: Option<usize>,
    /// The name of the property's witness: the situation that a run must reach, or the property holds only vacuously.
    pub witness: &'static str,
    /// The first step that reaches the witness, counted from 1.
    pub witnessed_at: Option<usize>,
}

/// The reason why a run cannot be shown.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StepperError {
    /// A cluster with these settings cannot be explored.
    #[error("a cluster needs 1 to {MAX_SERVERS} servers, and batch and window must be at least 1")]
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
        let settings = config.settings.clone();
        let script = config.script().start(&Paper).actions;
        let start = Cluster::boot(&settings, &Paper);
        Stepper { settings, bounds, start, script, scenario: None }
    }

    /// Creates a stepper for a scenario. The scenario's restrictions apply after its script.
    pub fn of_scenario(scenario: &Scenario) -> Stepper {
        Stepper {
            settings: scenario.config.settings.clone(),
            bounds: scenario.config.bounds.clone(),
            start: scenario.start.clone(),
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
        let known = 1..=MAX_SERVERS as u64;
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
        let (start, settings) = (Cluster::boot(settings, &Paper), settings.clone());
        Ok(Stepper { settings, bounds, start, script: Vec::new(), scenario: None })
    }

    /// Returns the script: the fixed steps of the configuration or scenario.
    pub fn script(&self) -> &[Action] {
        &self.script
    }

    /// Replays the script followed by `actions`, and shows the cluster after step `at`. Steps count from 1 and include
    /// the script; 0 selects the initial state, and a number past the end selects the last step.
    ///
    /// # Errors
    ///
    /// [`StepperError`] if the run is too long, or a step is not possible.
    pub fn view(&self, actions: &[Action], at: usize) -> Result<Screen, StepperError> {
        let all: Vec<Action> = self.script.iter().chain(actions).cloned().collect();
        check_sizes(&all)?;
        let replay = Replay::run_from(self.start.clone(), &self.settings, &all)?;
        let at = at.min(all.len());
        let after = |step: usize| {
            step.checked_sub(1).map_or(&replay.start, |place| &replay.steps[place].after)
        };
        let now = after(at);
        let before = after(at.saturating_sub(1));
        let states = |cluster: &Cluster| cluster.servers.iter().map(ServerState::of).collect();
        let decided = now.history.decided.iter().filter(|d| d.committed_in.is_some());
        let committed = decided.map(|decided| &decided.entry);
        let waiting = now.network.iter();
        let possible = || {
            let count = |used, action| self.bounds.count(used, action);
            let used = all[..at].iter().fold(Used::default(), count);
            let chosen = &all[self.script.len()..at];
            self.possible(now, used, election_timeouts(chosen))
        };
        Ok(Screen {
            script: self.script.len(),
            at,
            servers: now.servers.iter().map(|server| server.id.to_string()).collect(),
            start: describe(&replay.start, describe_server),
            steps: replay.steps.iter().map(step).collect(),
            now: describe(now, describe_server_in_detail),
            before: describe(before, describe_server_in_detail),
            states: states(now),
            states_before: states(before),
            messages: waiting
                .map(|(e, copies)| Waiting { text: describe_envelope(e), copies: *copies })
                .collect(),
            committed: committed.clone().map(describe_entry).collect(),
            committed_entries: committed.map(EntryState::of).collect(),
            possible: if at < self.script.len() { Vec::new() } else { possible() },
            properties: Property::ALL.map(|property| state_of(&replay, property)).to_vec(),
            svg: svg(&replay, "", Theme::Auto),
        })
    }

    /// Returns the actions that are enabled within the bounds and would change the cluster's state.
    fn possible(&self, cluster: &Cluster, used: Used, election_timeouts: usize) -> Vec<Possible> {
        let permitted = |action: &Action| {
            let scenario = self.scenario.as_ref();
            scenario.is_none_or(|scenario| scenario.permits(action, election_timeouts))
        };
        let changes = |action: &Action| {
            let mut after = cluster.clone();
            let is_possible = after.act(&self.settings, &Paper, action).is_ok();
            is_possible && after != *cluster && after.in_flight().count() <= self.bounds.in_flight
        };
        let all = budget::possible(cluster, &self.settings, &Paper, &self.bounds, used).into_iter();
        all.filter(permitted).filter(changes).map(possible).collect()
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
fn check_sizes(actions: &[Action]) -> Result<(), StepperError> {
    if actions.len() > MAX_STEPS {
        return Err(StepperError::TooLong(actions.len()));
    }
    let too_long = actions.iter().position(|action| {
        matches!(action, Action::Propose { command, .. } if command.as_slice().len() > MAX_COMMAND_BYTES)
    });
    too_long.map_or(Ok(()), |place| Err(StepperError::LongCommand(place + 1)))
}

fn describe(cluster: &Cluster, server: fn(&Server) -> String) -> Vec<String> {
    cluster.servers.iter().map(server).collect()
}

fn step(step: &replay::ReplayedStep) -> ShownStep {
    let rule = |(rule, answer): &(raft_core::Rule, Answer)| AskedRule {
        name: rule.name(),
        answer: answer.text(),
        sentence: rule.text().sentence,
        source: rule.text().source,
    };
    ShownStep {
        action: describe_action(&step.action),
        servers: describe(&step.after, describe_server),
        broken: step.broken.iter().collect(),
        rules: step.asked.iter().map(rule).collect(),
    }
}

fn possible(action: Action) -> Possible {
    let message = match &action {
        Action::Deliver(envelope) | Action::Drop(envelope) | Action::Duplicate(envelope) => {
            Some(describe_envelope(envelope))
        }
        _ => None,
    };
    Possible {
        server: action.server().map(|id| id.to_string()),
        message,
        text: describe_action(&action),
        action,
    }
}

fn state_of(replay: &Replay, property: Property) -> PropertyState {
    let witness = property.witness();
    let first = |reached: &dyn Fn(&replay::ReplayedStep) -> bool| {
        replay.steps.iter().position(reached).map(|place| place + 1)
    };
    // The recovery properties are checked only in the final state of a run, not after each step.
    let is_stuck = match property {
        Property::CanRecover => replay.stuck.is_some(),
        Property::RecoversOnAnyGraph => replay.unsettled.is_some(),
        _ => false,
    };
    let broken_at = first(&|step| step.broken.contains(property));
    PropertyState {
        name: property.name(),
        sentence: property.sentence(),
        broken_at: broken_at.or_else(|| is_stuck.then_some(replay.steps.len())),
        witness: witness.name(),
        witnessed_at: first(&|step| step.witnessed.contains(witness)),
    }
}
