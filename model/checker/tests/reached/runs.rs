//! The states and steps of random runs. They come from the plain cluster, which shares no reduction with the searches.

use std::fmt;
use std::rc::Rc;

use fastrand::Rng;
use itertools::Itertools as _;
use raft_checker::cluster::Cluster;
use raft_checker::cluster::server::Server;
use raft_checker::config::Network;
use raft_checker::runs::lenient::Test;
use raft_checker::runs::scope::Scope;
use raft_checker::search::bounded_cluster::script;
use raft_core::{ReadId, Term};
use raft_trace::{Action, ClusterTrace, Envelope};
use raft_view::history::History;
use raft_view::notation::{describe_action, describe_server};
use raft_view::properties::{Property, PropertySet, Witness};
use rustc_hash::{FxHashMap, FxHashSet};

use super::cases::Case;
use super::facts::{entries, log};
use super::reordering::reordered;
use crate::samples::hash;

/// The phases of a run. Each is about one election, or one round of replication.
const PHASES: usize = 16;

/// The servers and the history at some time.
#[derive(Clone, Hash)]
pub(super) struct Moment {
    pub(super) servers: Vec<Rc<Server>>,
    pub(super) history: History,
}

/// A state, with the step and the run that lead to it.
#[derive(Clone)]
pub(super) struct State {
    pub(super) before: Rc<Moment>,
    pub(super) now: Rc<Moment>,
    /// The run, which may go on after this state. Each action has the term of its server after the step.
    run: Rc<[(Action, Term)]>,
    steps: usize,
}

/// The distinct steps of some runs.
pub(super) struct Reached {
    /// They are grouped by their logs, leaders and commits. The second list has those whose requests are in the order of
    /// their terms.
    groups: [Vec<Vec<State>>; 2],
    pub(super) broken: PropertySet,
}

impl Reached {
    pub(super) fn of(case: &Case, runs: usize, rng: &mut Rng) -> Reached {
        let (config, protocol) = (&case.config, case.protocol());
        let (settings, bounds) = (config.settings.clone(), config.bounds.clone());
        let scope = Scope { settings, bounds, script: script(config) };
        let scope = if config.network == Network::Any { scope.over_any_network() } else { scope };
        let test = Test { checks_built_in: false, ..Test::of(&*protocol) };
        let (mut seen, mut broken) = (FxHashSet::default(), PropertySet::default());
        let mut groups: [FxHashMap<_, Vec<_>>; 2] = Default::default();
        for _ in 0..runs {
            let seeds = std::iter::repeat_with(|| rng.u64(..)).take(PHASES).collect_vec();
            let mut actions = test.run_phases_within(&scope, rng.u64(..), &seeds).actions;
            if config.network == Network::Any {
                actions = reordered(case, &actions, scope.script.len(), rng);
            }
            let states = replay(case, &actions, &|step| step, &mut broken);
            for state in states.into_iter().skip(scope.script.len()) {
                if seen.insert(hash((&state.before, &state.now))) {
                    let groups = &mut groups[usize::from(state.has_sorted_requests())];
                    groups.entry(state.now.group()).or_default().push(state);
                }
            }
        }
        Reached { groups: groups.map(|it| it.into_values().collect()), broken }
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &State> {
        self.groups.iter().flatten().flatten()
    }

    /// Draws states. Each list has the same chance, and so has each of its groups, because runs spend most of their steps in a
    /// few common ones.
    pub(super) fn sample(&self, count: usize, rng: &mut Rng) -> Vec<&State> {
        let lists = self.groups.iter().filter(|it| !it.is_empty()).cycle().take(count);
        let groups = lists.filter_map(|it| rng.choice(it)).collect_vec();
        groups.into_iter().filter_map(|it| rng.choice(it)).collect()
    }
}

impl Moment {
    fn group(&self) -> u64 {
        let log = |it: &Rc<Server>| hash((entries(log(it)), it.is_leader()));
        hash((self.servers.iter().map(log).sorted().collect_vec(), &self.history.decided))
    }
}

impl State {
    fn actions(&self) -> Vec<Action> {
        self.run[..self.steps].iter().map(|it| it.0.clone()).collect()
    }

    pub(super) fn trace(&self, case: &Case) -> ClusterTrace {
        raft_checker::check::trace(&case.config, self.actions(), "")
    }

    /// Returns the place of the server that has taken the last step, unless the network has.
    pub(super) fn actor(&self) -> Option<usize> {
        let id = self.run[self.steps - 1].0.server()?;
        self.now.servers.iter().position(|it| it.id == id)
    }

    fn has_sorted_requests(&self) -> bool {
        self.run[..self.steps].iter().filter(|it| is_request(&it.0)).map(|it| it.1).is_sorted()
    }

    /// Returns the same state with the names that its commands and reads get if the run is sorted by term.
    pub(super) fn sorted_by_term(&self, case: &Case) -> Rc<Moment> {
        if self.has_sorted_requests() {
            return Rc::clone(&self.now);
        }
        let order = |step: usize| (self.run[step].1, step);
        replay(case, &self.actions(), &order, &mut PropertySet::default()).pop().unwrap().now
    }
}

fn is_request(action: &Action) -> bool {
    matches!(action, Action::Propose { .. } | Action::Read { .. })
}

/// Takes the steps of a run again. Its commands become `a`, `b` and so on, and its reads 1, 2 and so on, as in a search.
/// `order` maps the number of a step to its place in the order of these names.
fn replay<K: Ord>(
    case: &Case,
    actions: &[Action],
    order: &dyn Fn(usize) -> K,
    broken: &mut PropertySet,
) -> Vec<State> {
    let (settings, protocol) = (&case.config.settings, &*case.protocol());
    let mut cluster = Cluster::boot(settings, protocol);
    let (mut original, mut messages) = (cluster.servers.clone(), FxHashMap::default());
    let servers = cluster.servers.iter().cloned().map(Rc::new).collect();
    let mut moments = vec![Rc::new(Moment { servers, history: cluster.history.clone() })];
    let mut run = Vec::new();
    for (step, action) in actions.iter().enumerate() {
        let is_alike = |it: &Action| std::mem::discriminant(it) == std::mem::discriminant(action);
        let earlier = actions.iter().positions(is_alike).filter(|it| order(*it) < order(step));
        let renamed = renamed(action, || earlier.count().try_into().unwrap(), &messages);
        let seen = cluster.act(settings, protocol, &renamed).unwrap();
        let (mut now, mut term) = (Moment::clone(&moments[step]), Term::ZERO);
        if let Some(at) = original.iter().position(|it| Some(it.id) == action.server()) {
            let sent = original[at].run(settings, protocol, action).unwrap().sent;
            messages.extend(sent.into_iter().zip(seen.sent));
            now.servers[at] = Rc::new(cluster.servers[at].clone());
            term = now.servers[at].current_term();
        }
        let is_served = seen.witnessed.contains(Witness::ReadServed);
        let is_stale = is_served && seen.broken.contains(Property::Reads);
        now.history = History {
            read_served: now.history.read_served || is_served,
            stale_read_served: now.history.stale_read_served || is_stale,
            ..cluster.history.clone()
        };
        broken.extend(seen.broken);
        moments.push(Rc::new(now));
        run.push((renamed, term));
    }
    let run: Rc<[_]> = run.into();
    let steps = moments.into_iter().tuple_windows().zip(1..);
    steps.map(|((before, now), steps)| State { before, now, run: Rc::clone(&run), steps }).collect()
}

/// Gives a request its name, which `earlier` requests of its kind precede, and a message the names that it carries now.
fn renamed(
    action: &Action,
    earlier: impl FnOnce() -> u8,
    messages: &FxHashMap<Envelope, Envelope>,
) -> Action {
    let mut renamed = action.clone();
    match &mut renamed {
        Action::Propose { command, .. } => *command = [b'a' + earlier()][..].into(),
        Action::Read { id, .. } => *id = ReadId(u64::from(earlier()) + 1),
        Action::Deliver(it) | Action::Drop(it) | Action::Duplicate(it) => {
            *it = messages[it].clone();
        }
        _ => {}
    }
    renamed
}

impl fmt::Display for State {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(out, "{}", self.actions().iter().map(describe_action).join("\n"))?;
        let servers = self.now.servers.iter().map(|it| describe_server(&**it)).join(" | ");
        write!(out, "{servers}\n{:?}", self.now.history.decided)
    }
}
