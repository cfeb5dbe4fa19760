//! The reference search: stateright's depth-first search over explicit message sets, without reductions.
//!
//! The reductions are compared with this search. It visits every reachable state. Two different states
//! count as one only if their 64-bit hashes are equal.

use std::collections::{HashMap, HashSet};
use std::hash::{Hash, Hasher};
use std::ops::Deref;
use std::sync::{Arc, Mutex};

use itertools::Itertools as _;
use stateright::{Checker, Model, Property};

use crate::hash::content_hash;
use crate::lock::lock;
use crate::system::{Findings, Initial, Input, ServerStep, System};

/// Servers, budgets and history.
type Tuple<S> = (Vec<<S as System>::Server>, <S as System>::Used, <S as System>::History);

/// The result of a plain search.
pub struct Visited<S: System> {
    /// The number of distinct states.
    pub states: usize,
    /// Their distinct tuples of servers, budgets and history.
    pub tuples: HashSet<Tuple<S>>,
    /// All properties that were broken and situations that occurred.
    pub findings: Findings,
}

/// Visits every state of a system, depth first.
pub fn search<S: System + 'static>(system: S) -> Visited<S>
where
    S::Message: Ord,
{
    let model = ExplicitNetwork { system, visited: Mutex::default(), arrivals: Mutex::default() };
    let checker = model.checker().spawn_dfs().join();
    let states = checker.unique_state_count();
    let (shared, findings) = std::mem::take(&mut *lock(&checker.model().visited));
    let tuples = shared.iter().map(|(servers, used, history)| {
        (servers.iter().map(|server| (**server).clone()).collect(), *used, (**history).clone())
    });
    Visited { states, tuples: tuples.collect(), findings }
}

struct ExplicitNetwork<S: System> {
    system: S,
    visited: Mutex<(HashSet<SharedTuple<S>>, Findings)>,
    /// The steps of servers at the arrival of messages. Each is computed once.
    arrivals: Mutex<Arrivals<S>>,
}

type Arrivals<S> = HashMap<
    (Shared<<S as System>::Server>, Shared<<S as System>::Message>),
    Option<Arc<SharedStep<S>>>,
>;

/// A [`ServerStep`] whose parts are shared.
struct SharedStep<S: System> {
    server: Shared<S::Server>,
    sent: Vec<Shared<S::Message>>,
    facts: Vec<S::Fact>,
    findings: Findings,
}

/// A tuple, and all messages that were sent, in ascending order.
type State<S> = (SharedTuple<S>, Vec<Shared<<S as System>::Message>>);

/// A [`Tuple`] whose parts are shared.
type SharedTuple<S> =
    (Vec<Shared<<S as System>::Server>>, <S as System>::Used, Shared<<S as System>::History>);

impl<S: System> ExplicitNetwork<S> {
    /// Returns the step of a server at the arrival of a message; none if the server cannot receive it.
    fn arrival(
        &self,
        server: &Shared<S::Server>,
        message: &Shared<S::Message>,
    ) -> Option<Arc<SharedStep<S>>> {
        let mut arrivals = lock(&self.arrivals);
        let step = || self.step(server, Input::Receive(&**message));
        arrivals.entry((server.clone(), message.clone())).or_insert_with(step).clone()
    }

    fn step(&self, server: &S::Server, input: Input<S>) -> Option<Arc<SharedStep<S>>> {
        let ServerStep { server, sent, facts, findings } = self.system.step(server, input)?;
        let sent = sent.into_iter().map(Shared::new).collect();
        Some(Arc::new(SharedStep { server: Shared::new(server), sent, facts, findings }))
    }

    /// Returns the actions of all servers within the bounds, each with the place of its server and
    /// the budgets after it.
    fn possible_actions(&self, tuple: &SharedTuple<S>) -> Vec<(usize, S::Action, S::Used)> {
        let (servers, used, _) = tuple;
        let actions = servers.iter().enumerate().flat_map(|(place, server)| {
            let actions = self.system.actions(server, *used).into_iter();
            actions.map(move |(action, used)| (place, action, used))
        });
        actions.collect()
    }

    fn visit(&self, tuple: &SharedTuple<S>, findings: Findings) {
        let (tuples, all_findings) = &mut *lock(&self.visited);
        all_findings.extend(findings);
        if !tuples.contains(tuple) {
            let (servers, _, history) = tuple;
            let servers: Vec<&S::Server> = servers.iter().map(Deref::deref).collect();
            all_findings.extend(self.system.check(&servers, history));
            if self.system.examines() {
                all_findings.extend(self.system.examine(&servers, &[], history));
            }
            tuples.insert(tuple.clone());
        }
    }
}

impl<S: System + 'static> Model for ExplicitNetwork<S>
where
    S::Message: Ord,
{
    type State = State<S>;
    /// The place of a message among those that were sent, or after them that of an action.
    type Action = usize;

    fn init_states(&self) -> Vec<State<S>> {
        let Initial { servers, sent, used, history, findings } = self.system.initial();
        let tuple = (servers.into_iter().map(Shared::new).collect(), used, Shared::new(history));
        self.visit(&tuple, findings);
        let sent: Vec<_> = sent.into_iter().map(Shared::new).collect();
        vec![(tuple, with(&[], &sent))]
    }

    fn actions(&self, (tuple, sent): &State<S>, actions: &mut Vec<usize>) {
        actions.extend(0..sent.len() + self.possible_actions(tuple).len());
    }

    fn next_state(&self, state: &State<S>, choice: usize) -> Option<State<S>> {
        let (tuple @ (servers, used, history), sent) = state;
        let (place, step, used) = if let Some(message) = sent.get(choice) {
            let place = self.system.receiver(message);
            (place, self.arrival(&servers[place], message)?, *used)
        } else {
            let (place, action, after) =
                self.possible_actions(tuple).swap_remove(choice - sent.len());
            (place, self.step(&servers[place], Input::Act(action))?, after)
        };
        let (mut servers, mut history) = (servers.clone(), history.clone());
        servers[place] = step.server.clone();
        let mut findings = step.findings;
        if !step.facts.is_empty() {
            let mut after = (*history).clone();
            for fact in &step.facts {
                findings.extend(self.system.record(&mut after, fact));
            }
            history = Shared::new(after);
        }
        if self.system.observes() {
            let seen = servers.iter().map(Deref::deref).collect_vec();
            history = Shared::new(self.system.observe(&seen, &history));
        }
        let next = ((servers, used, history), with(sent, &step.sent));
        if self.system.checks_steps() {
            let [before, after] =
                [tuple, &next.0].map(|it| (it.0.iter().map(Deref::deref).collect_vec(), &*it.2));
            findings.extend(self.system.check_step((&before.0, before.1), (&after.0, after.1)));
        }
        // Most messages change nothing when they arrive again.
        if next == *state {
            lock(&self.visited).1.extend(findings);
            return None;
        }
        self.visit(&next.0, findings);
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        // Without a property, stateright explores nothing.
        vec![Property::always("explored", |_, _| true)]
    }
}

/// Adds messages to those that were sent.
fn with<M: Clone + Ord>(sent: &[Shared<M>], more: &[Shared<M>]) -> Vec<Shared<M>> {
    let mut all = sent.to_vec();
    for message in more {
        if let Err(place) = all.binary_search_by(|other| (**other).cmp(message)) {
            all.insert(place, message.clone());
        }
    }
    all
}

/// A part of states. All states that have it share it, so that a copy of a state costs little.
#[derive(Clone, PartialEq, Eq)]
struct Shared<T> {
    /// It comes first, because it decides most comparisons.
    hash: u64,
    content: Arc<T>,
}

impl<T: Hash> Shared<T> {
    fn new(content: T) -> Shared<T> {
        let hash = content_hash(&content);
        Shared { hash, content: Arc::new(content) }
    }
}

impl<T> Deref for Shared<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.content
    }
}

impl<T> Hash for Shared<T> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.hash.hash(hasher);
    }
}
