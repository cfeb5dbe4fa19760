//! Turns the local transitions that the checker found into paths that begin with a first start.
//!
//! Of all transitions that differ only by a renaming of the servers, the checker keeps one. Here,
//! these transitions become a graph. Its nodes are the states of one server up to renaming, and
//! each node has a shortest path from a server's first start. Production reaches each state by the
//! actions on this path. The state is never written into the server directly.

use std::collections::{BTreeMap, HashMap, HashSet};

use raft_checker::cluster::Cluster;
use raft_checker::cluster::rename::Renaming;
use raft_checker::cluster::server::Server;
use raft_checker::config::BoundedConfig;
use raft_checker::control::Control;
use raft_checker::search::bounded_cluster::script;
use raft_core::{NodeId, Paper};
use raft_trace::{Action, Settings};

use super::fault_variant::{is_batch, is_possible_batch, stable_hash};

/// All local transitions that the checker found in a configuration.
#[derive(Debug)]
pub struct Paths {
    states: Vec<State>,
    steps: Vec<LocalTransition>,
    /// The number of the checker's transitions that begin in a state to which no path leads.
    pub unreached: usize,
    renamings: Vec<Renaming>,
    /// The actions of each server before the configuration begins.
    scripts: BTreeMap<NodeId, Vec<Action>>,
}

/// A state of one server, as it was first reached.
#[derive(Debug)]
struct State {
    server: Server,
    /// The step that first led to this state; `None` at the beginning of the configuration.
    from: Option<usize>,
    /// The steps that begin here.
    steps: Vec<usize>,
}

/// An action of a server in one of its states.
#[derive(Clone, Debug)]
pub struct LocalTransition {
    /// The state before the action.
    state: usize,
    /// The action.
    pub action: Action,
    /// The state after the action, and the renaming from the server after the action to the server
    /// that represents this state.
    to: Option<(usize, Renaming)>,
}

/// One in this many idle steps (steps that do not change the server) is tested as the successor of another step.
const IDLE_STEPS: u64 = 8;

impl LocalTransition {
    /// Returns whether the step leaves the server as it is.
    fn is_idle(&self) -> bool {
        self.to.as_ref().is_some_and(|(state, _)| *state == self.state)
    }
}

/// The equivalence classes of server states under renaming of the servers, keyed by canonical form.
struct Classes {
    renamings: Vec<Renaming>,
    /// The state of each canonical form, and the number of the renaming from its representative to that form.
    known: HashMap<Server, (usize, usize)>,
}

impl Classes {
    /// Returns the canonical form of a server, and the number of the renaming that leads to it.
    fn canonical(&self, server: &Server) -> (Server, usize) {
        let renamed = self.renamings.iter().map(|renaming| renaming.server(server));
        // Any order will do, as long as it does not depend on the current ids of the servers.
        let least = renamed.enumerate().min_by_key(|(_, server)| stable_hash(server));
        least.map_or_else(|| (server.clone(), 0), |(place, server)| (server, place))
    }

    /// Returns the canonical form of a server and of its action. Which of several symmetric transitions the checker
    /// keeps depends on thread scheduling; the canonical form does not.
    fn canonical_step(&self, server: &Server, action: &Action) -> (Server, Action) {
        let renamed = self.renamings.iter().map(|by| (by.server(server), by.action(action)));
        let least =
            renamed.min_by_key(|(server, action)| (stable_hash(server), stable_hash(action)));
        least.unwrap_or_else(|| (server.clone(), action.clone()))
    }
}

/// Paths under construction.
pub(super) struct PathsBuilder<'a> {
    config: &'a BoundedConfig,
    classes: Classes,
    /// The inputs of each server, in canonical form.
    samples: HashMap<Server, HashSet<Action>>,
}

impl<'a> PathsBuilder<'a> {
    pub(super) fn new(config: &'a BoundedConfig) -> PathsBuilder<'a> {
        let renamings = config.renamings();
        let classes = Classes { renamings, known: HashMap::new() };
        PathsBuilder { config, classes, samples: HashMap::new() }
    }

    /// Adds local transitions that the checker has reached, unless the check is interrupted.
    pub(super) fn add<'t>(
        &mut self,
        transitions: impl Iterator<Item = (&'t Server, Action)>,
        control: &Control,
    ) {
        for (server, action) in transitions {
            if control.is_interrupted() {
                return;
            }
            let (canonical, action) = self.classes.canonical_step(server, &action);
            self.samples.entry(canonical).or_default().insert(action);
        }
    }

    /// Returns the paths to all transitions, or to some of them if interrupted.
    pub(super) fn finish(self, control: &Control) -> Paths {
        let PathsBuilder { config, mut classes, mut samples } = self;
        let mut paths = Paths {
            states: Vec::new(),
            steps: Vec::new(),
            unreached: 0,
            renamings: Vec::new(),
            scripts: BTreeMap::new(),
        };
        for (server, prefix) in beginnings(config) {
            paths.scripts.insert(server.id, prefix);
            paths.add_state(&mut classes, server, None);
        }
        // A breadth-first search: each new state is appended to the list.
        let mut state = 0;
        while state < paths.states.len() && !control.is_interrupted() {
            let (canonical, representative) = classes.canonical(&paths.states[state].server);
            let back = classes.renamings[representative].inverse();
            let mut here: Vec<Action> = samples.remove(&canonical).into_iter().flatten().collect();
            here.sort_by_cached_key(|action| stable_hash(action));
            for action in here {
                paths.add_step(&mut classes, config, state, back.action(&action));
            }
            state += 1;
        }
        paths.unreached = samples.values().map(HashSet::len).sum();
        paths.renamings = classes.renamings;
        paths
    }
}

impl Paths {
    /// Adds the state of a server unless it is known. Returns the state, and the renaming from this
    /// server to the one that represents the state.
    fn add_state(
        &mut self,
        classes: &mut Classes,
        server: Server,
        from: Option<usize>,
    ) -> (usize, Renaming) {
        let (canonical, there) = classes.canonical(&server);
        if let Some((state, representative)) = classes.known.get(&canonical) {
            let back = classes.renamings[*representative].inverse();
            return (*state, classes.renamings[there].then(&back));
        }
        let number = self.states.len();
        classes.known.insert(canonical, (number, there));
        self.states.push(State { server, from, steps: Vec::new() });
        (number, classes.renamings[0].clone())
    }

    /// Adds a step, and the state to which it leads.
    fn add_step(
        &mut self,
        classes: &mut Classes,
        config: &BoundedConfig,
        state: usize,
        action: Action,
    ) {
        let number = self.steps.len();
        let mut server = self.states[state].server.clone();
        let possible = server.run(&config.settings, &Paper, &action).is_ok();
        self.states[state].steps.push(number);
        let to = possible.then(|| self.add_state(classes, server, Some(number)));
        self.steps.push(LocalTransition { state, action, to });
    }

    /// Returns the number of states.
    pub fn states(&self) -> usize {
        self.states.len()
    }

    /// Returns whether a step is the first one found that leads to its next state.
    pub fn is_first_way(&self, number: usize) -> bool {
        let to = self.steps.get(number).and_then(|step| step.to.as_ref());
        to.is_some_and(|(state, _)| self.states[*state].from == Some(number))
    }

    /// Returns whether a step is the first of all steps that begin in its state.
    pub fn is_first_of_its_state(&self, number: usize) -> bool {
        let step = self.steps.get(number);
        step.is_some_and(|step| self.states[step.state].steps.first() == Some(&number))
    }

    /// Returns whether a step changes the state of the state machine.
    pub fn changes_state_machine(&self, number: usize) -> bool {
        let Some(LocalTransition { state, to: Some((to, _)), .. }) = self.steps.get(number) else {
            return false;
        };
        // The server after the step may have another name there, and so may the members in its entries. So
        // only the lengths are compared: no step replaces entries by as many others.
        let applied = |state: usize| self.states[state].server.state_machine.len();
        applied(*state) != applied(*to)
    }

    /// Returns all renamings of the servers.
    pub fn renamings(&self) -> &[Renaming] {
        &self.renamings
    }

    /// Returns the numbers of the steps that begin in a state; none if there is no such state.
    pub fn steps_from(&self, state: usize) -> Option<&[usize]> {
        self.states.get(state).map(|state| state.steps.as_slice())
    }

    pub(crate) fn scripts(&self) -> &BTreeMap<NodeId, Vec<Action>> {
        &self.scripts
    }

    /// Returns all steps.
    pub fn steps(&self) -> &[LocalTransition] {
        &self.steps
    }

    /// Returns the server before a step.
    pub fn server(&self, step: &LocalTransition) -> &Server {
        &self.states[step.state].server
    }

    /// Returns the id of a step's server, and the actions of this server from its first start up to
    /// and including the step.
    pub fn path(&self, step: &LocalTransition) -> (NodeId, Vec<Action>) {
        let (mut actions, mut state) = (vec![step.action.clone()], step.state);
        while let Some(from) = self.states[state].from {
            actions.push(self.steps[from].action.clone());
            state = self.steps[from].state;
        }
        actions.extend(self.scripts[&self.states[state].server.id].iter().rev().cloned());
        actions.reverse();
        (self.states[step.state].server.id, actions)
    }

    /// Returns the actions to test after a step. All successors that change the server are included. Most successors
    /// are messages that the server only replies to, and these are sampled.
    pub fn next(&self, step: &LocalTransition) -> impl Iterator<Item = Action> + '_ {
        self.following(step, true)
    }

    /// Returns the successors of a step that are selected for testing if `tried` is true, and the skipped successors
    /// otherwise.
    pub(crate) fn following(
        &self,
        step: &LocalTransition,
        tried: bool,
    ) -> impl Iterator<Item = Action> + use<'_> {
        let action = step.action.clone();
        let is_wanted = move |next: &&LocalTransition| {
            tried
                == (!next.is_idle()
                    || stable_hash((&action, &next.action)).is_multiple_of(IDLE_STEPS))
        };
        step.to.clone().into_iter().flat_map(move |(state, renaming)| {
            // From the server that represents the state to the server after the step.
            let renaming = renaming.inverse();
            let steps = self.states[state].steps.iter().map(|number| &self.steps[*number]);
            steps.filter(is_wanted.clone()).map(move |step| renaming.action(&step.action))
        })
    }

    /// Returns up to `longest` actions that can follow a step in one batch with it. This is one of
    /// many possible sequences, and each run chooses the same one.
    pub fn run(&self, settings: &Settings, step: &LocalTransition, longest: usize) -> Vec<Action> {
        let mut run = Vec::new();
        let Some((mut state, renaming)) = step.to.clone() else { return run };
        // From the server that represents the state to the server after the step.
        let mut renaming = renaming.inverse();
        let mut last = step.action.clone();
        while run.len() < longest {
            let steps = self.states[state].steps.iter().map(|number| &self.steps[*number]);
            let named = steps.map(|step| (step, renaming.action(&step.action)));
            let fitting = named.filter(|(_, action)| is_batch(&last, action));
            let picked =
                fitting.min_by_key(|(_, action)| stable_hash((&step.action, &run, action)));
            let Some((next, action)) = picked else { break };
            let batch = std::iter::once(&step.action).chain(&run).chain([&action]);
            if !is_possible_batch(settings, self.server(step), batch) {
                break;
            }
            last = action.clone();
            run.push(action);
            let Some((to, there)) = &next.to else { break };
            renaming = there.inverse().then(&renaming);
            state = *to;
        }
        run
    }
}

/// Returns each server in the initial state of a configuration, with the scripted actions that led it there.
fn beginnings(config: &BoundedConfig) -> Vec<(Server, Vec<Action>)> {
    let prefix = script(config);
    let mut cluster = Cluster::boot(&config.settings, &Paper);
    for action in &prefix {
        // Each action is possible, because the checker has performed them before.
        let _ = cluster.act(&config.settings, &Paper, action);
    }
    let own = |id| prefix.iter().filter(move |action| action.server() == Some(id));
    let with_past = |server: Server| {
        let past = own(server.id).cloned().collect();
        (server, past)
    };
    cluster.servers.into_iter().map(with_past).collect()
}
