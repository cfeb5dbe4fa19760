//! A run that somebody makes step by step, and the actions that are possible at one of its steps.
//!
//! A run is a list of actions, and every [`Screen`] is computed from the whole list. So there is no state
//! to keep between two screens, a run can be sent around as text, and to undo is to send an earlier list.
//! Every number that a run brings along is checked here, because a run may come from anywhere.
//!
//! Over any network, the bounds on messages and heartbeats do not hold.
//!
//! A run starts at the end of the script of a configuration or of a scenario, or at the first start of the
//! cluster of a trace.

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

/// The most steps of a run.
pub const MOST_STEPS: usize = 200;

/// The longest command of a client, in bytes. It is shown as a part of every log that has it.
const LONGEST_COMMAND: usize = 64;

/// A cluster with its bounds, and the steps before the first one that can be chosen.
#[derive(Clone, Debug)]
pub struct Stepper {
    settings: Settings,
    bounds: Bounds,
    /// The cluster before the script.
    start: Cluster,
    script: Vec<Action>,
    /// The scenario, whose conditions hold after the script.
    scenario: Option<Scenario>,
}

/// A run, with the cluster at one of its steps.
#[derive(Clone, Debug, Serialize)]
pub struct Screen {
    /// The number of steps that belong to the configuration or the scenario and cannot be undone.
    pub script: usize,
    /// The step that is shown; 0 is the start.
    pub at: usize,
    /// The names of the servers.
    pub servers: Vec<String>,
    /// The servers before the first step, in the words of a run's table.
    pub start: Vec<String>,
    /// The steps.
    pub steps: Vec<ShownStep>,
    /// The servers after the step that is shown, in detail.
    pub now: Vec<String>,
    /// The servers before it, in detail.
    pub before: Vec<String>,
    /// The servers after the step that is shown, as data.
    pub states: Vec<ServerState>,
    /// The servers before it, as data.
    pub states_before: Vec<ServerState>,
    /// The messages on the network, after the step that is shown.
    pub messages: Vec<Waiting>,
    /// The entries that are committed then, from index 1 on.
    pub committed: Vec<String>,
    /// The same entries as data.
    pub committed_entries: Vec<EntryState>,
    /// The actions that are possible then and change something. None within the script.
    pub possible: Vec<Possible>,
    /// The properties, in the whole run.
    pub properties: Vec<PropertyState>,
    /// A sequence diagram of the whole run as SVG.
    pub svg: String,
}

/// A step of a run.
#[derive(Clone, Debug, Serialize)]
pub struct ShownStep {
    /// The action in words.
    pub action: String,
    /// The servers after it, in the words of a run's table.
    pub servers: Vec<String>,
    /// The properties that it breaks.
    pub broken: Vec<Property>,
    /// The rules that were asked.
    pub rules: Vec<AskedRule>,
}

/// A rule that was asked in a step.
#[derive(Clone, Debug, Serialize)]
pub struct AskedRule {
    /// Its name.
    pub name: String,
    /// The first answer.
    pub answer: String,
    /// Its sentence.
    pub sentence: &'static str,
    /// The place of the sentence in the paper or the thesis.
    pub source: &'static str,
}

/// A message on the network.
#[derive(Clone, Debug, Serialize)]
pub struct Waiting {
    /// The message in words.
    pub text: String,
    /// The number of copies.
    pub copies: usize,
}

/// An action that is possible.
#[derive(Clone, Debug, Serialize)]
pub struct Possible {
    /// The server that acts, or that receives the message; null for the network.
    pub server: Option<String>,
    /// The message that it is about, in the words of [`Waiting`].
    pub message: Option<String>,
    /// The action in words.
    pub text: String,
    /// The action.
    pub action: Action,
}

/// The state of a property in a run.
#[derive(Clone, Debug, Serialize)]
pub struct PropertyState {
    /// Its name.
    pub name: &'static str,
    /// Its sentence.
    pub sentence: &'static str,
    /// The step that breaks it, from 1 on.
    pub broken_at: Option<usize>,
    /// The situation without which it is not tested.
    pub witness: &'static str,
    /// The step that reaches this situation first, from 1 on.
    pub witnessed_at: Option<usize>,
}

/// The reason why a run cannot be shown.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StepperError {
    /// A cluster with these settings cannot be explored.
    #[error("a cluster needs 1 to {MAX_SERVERS} servers, and batch and window must be at least 1")]
    Settings,
    /// There are too many steps.
    #[error("the run has {0} steps, but the limit is {MOST_STEPS}")]
    TooLong(usize),
    /// A command is too long.
    #[error("the command of step {0} is longer than {LONGEST_COMMAND} bytes")]
    LongCommand(usize),
    /// A step is not possible.
    #[error(transparent)]
    Impossible(#[from] ReplayError),
}

impl Stepper {
    /// Makes the stepper of a configuration.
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

    /// Makes the stepper of a scenario. Its conditions hold after its script.
    pub fn of_scenario(scenario: &Scenario) -> Stepper {
        Stepper {
            settings: scenario.config.settings.clone(),
            bounds: scenario.config.bounds.clone(),
            start: scenario.start.clone(),
            script: scenario.after_script(&Paper).actions,
            scenario: Some(scenario.clone()),
        }
    }

    /// Makes the stepper of a run that belongs to no configuration: every action of it stays within
    /// the bounds, and there is room for more of each kind.
    ///
    /// # Errors
    ///
    /// [`StepperError::Settings`].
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
            in_flight: usize::MAX,
        };
        let (start, settings) = (Cluster::boot(settings, &Paper), settings.clone());
        Ok(Stepper { settings, bounds, start, script: Vec::new(), scenario: None })
    }

    /// Returns the steps that belong to the configuration or to the scenario.
    pub fn script(&self) -> &[Action] {
        &self.script
    }

    /// Returns a run with the cluster after the step `at`, from 1 on; 0 is the start, and a number
    /// beyond the run is its last step.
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

    /// Returns the actions that are possible within the bounds and change something.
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
        let all = budget::possible(cluster, &self.settings, &self.bounds, used).into_iter();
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

/// Checks the length of a run and of its commands, which a replay does not check.
fn check_sizes(actions: &[Action]) -> Result<(), StepperError> {
    if actions.len() > MOST_STEPS {
        return Err(StepperError::TooLong(actions.len()));
    }
    let too_long = actions.iter().position(|action| {
        matches!(action, Action::Propose { command, .. } if command.as_slice().len() > LONGEST_COMMAND)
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
    // Whether the cluster recovers is asked at the end of a run only.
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
