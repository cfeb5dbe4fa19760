//! Exhaustive search over a bounded network, which limits the number of messages in flight and the number of
//! duplicates. [`Model`] defines the states and transitions. The `stateright` module and [`level_bfs`] search them.
//!
//! A state contains a multiset of messages, each of which can be delivered, lost or duplicated. An action is disabled
//! if it would send more messages than the network has room for. States are compared by 64-bit fingerprints.
//!
//! A *local transition* is the step of one server state on one input. It is computed once and then cached, and the
//! properties of a single step are checked at that time. Properties that span servers are checked after every
//! transition that can affect them.

pub mod level_bfs;
#[cfg(feature = "stateright")]
#[doc(hidden)]
pub mod monitored;
pub mod path;
mod state;
#[cfg(feature = "stateright")]
pub mod stateright;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::concurrent_map::ConcurrentMap;
use crate::hash::mix;
use crate::intern::pair;
use crate::message_set::MessageId;
use crate::system::{Findings, Initial, Input, MAX_SERVERS, RunStep, System};
use crate::transition_cache::{Cache, Label, Removed, ServerId, Transition, UsedId};
#[doc(hidden)]
pub use level_bfs as level;
pub use state::MAX_IN_FLIGHT;
use state::{Action, Network, State};

/// The bounds of the network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// The maximum number of messages in flight. It must not exceed [`MAX_IN_FLIGHT`].
    pub in_flight: usize,
    /// The maximum number of duplications in a run.
    pub repeats: u8,
}

/// The statistics of a search. They are exact if the search was complete.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Visited states.
    pub distinct: u64,
    /// The number of states that the visited states represent under symmetry reduction.
    pub orbit: u64,
    /// The number of enabled actions in visited states, excluding actions that have no effect.
    pub transitions: u64,
    /// A hash of the visited states, which does not depend on their order.
    pub hash: u64,
    /// The greatest distance of any state from the initial state. Only a level-order search knows it.
    pub depth: Option<u64>,
}

/// A system over a bounded network.
pub struct Model<S: System> {
    bounds: Bounds,
    cache: Cache<S>,
    /// Maps a server state and the used budgets to the index of its enabled actions in `actions`.
    action_ids: ConcurrentMap,
    actions: boxcar::Vec<Box<[(Label, UsedId)]>>,
    observed: Observed,
    /// A direct-mapped cache of the fingerprints (of servers and history) for which [`System::examine`] found no
    /// violation. Empty if its result also depends on the messages in flight.
    examined: Box<[AtomicU64]>,
}

/// The size of [`Model::examined`].
const EXAMINED: usize = 1 << 17;

/// The findings and the count of blocked actions, accumulated over the whole search.
#[derive(Default)]
struct Observed {
    witnessed: AtomicU64,
    broken: AtomicU64,
    blocked: AtomicU64,
}

/// The result of an action.
pub(crate) enum Next {
    /// The action changes nothing, so it is no transition.
    Idle,
    /// The network is full.
    Blocked,
    /// The next state, with the findings of the step to it. The findings include properties whose
    /// violation does not end the search.
    State(State, Findings),
}

impl<S: System> Model<S> {
    /// Makes the model of a system.
    pub fn new(system: Arc<S>, bounds: Bounds, symmetry: bool) -> Model<S> {
        let cached = if system.examines() && !system.examines_messages() { EXAMINED } else { 0 };
        Model {
            examined: std::iter::repeat_with(AtomicU64::default).take(cached).collect(),
            bounds,
            cache: Cache::new(system, symmetry, false),
            action_ids: ConcurrentMap::new(),
            actions: boxcar::Vec::new(),
            observed: Observed::default(),
        }
    }

    /// Returns the system.
    pub fn system(&self) -> &S {
        &self.cache.system
    }

    /// Returns one local transition, a server and its input, for each class. With symmetry reduction, transitions that
    /// differ only by a renaming of the servers form one class, and thread timing decides which of them is returned.
    pub fn local_transitions(&self) -> Vec<(&S::Server, Input<'_, S>)> {
        self.cache.describe(&self.cache.classes(Removed::LeftOut))
    }

    /// Returns the findings of all transitions, including violations that do not end a search.
    pub fn findings(&self) -> Findings {
        Findings {
            broken: self.observed.broken.load(Ordering::Relaxed),
            witnessed: self.observed.witnessed.load(Ordering::Relaxed),
        }
    }

    /// Returns how often a full network made an action impossible.
    pub fn blocked(&self) -> u64 {
        self.observed.blocked.load(Ordering::Relaxed)
    }

    /// Returns the state in which the search begins.
    pub(crate) fn init(&self) -> State {
        let cache = &self.cache;
        let Initial { servers, sent, used, history, findings } = cache.system.initial();
        let mut ids = [0; MAX_SERVERS];
        for (id, server) in ids.iter_mut().zip(&servers) {
            *id = cache.intern_server(server);
        }
        let history = cache.intern_history(&history);
        let mut network = Network::EMPTY;
        for message in &sent {
            // A system may start with more messages than the bound allows. The network drops the excess.
            network.put(cache.intern_message(message), self.bounds.in_flight);
        }
        let mut state = State {
            servers: ids,
            network,
            history,
            used: cache.intern_used(used),
            repeats: 0,
            broken: findings.broken & cache.system.ends_search(),
            orbit: 1,
            sum: 0,
            fingerprint: 0,
        };
        let servers = self.server_ids(&state).iter().map(|id| cache.server_hashes(*id)[0]);
        let messages = state.network.messages().iter().map(|id| cache.message_hashes(*id)[0]);
        state.sum = servers.chain(messages).fold(0, u64::wrapping_add);
        self.set_fingerprint(&mut state);
        state
    }

    /// Adds all actions that can happen in a state to `actions`. Some of them may turn out to
    /// change nothing.
    pub(crate) fn enabled(&self, state: &State, actions: &mut Vec<Action>) {
        for (server, id) in (0..).zip(self.server_ids(state)) {
            let possible = self.actions(*id, state.used).iter();
            actions.extend(possible.map(|&(label, used)| Action::Act { server, label, used }));
        }
        let messages = state.network.messages();
        for (place, message) in messages.iter().copied().enumerate() {
            if place > 0 && messages[place - 1] == message {
                continue;
            }
            actions.push(Action::Deliver(message));
            actions.push(Action::Drop(message));
            if state.repeats < self.bounds.repeats {
                actions.push(Action::Duplicate(message));
            }
        }
    }

    fn actions(&self, server: ServerId, used: UsedId) -> &[(Label, UsedId)] {
        let id = self.action_ids.get_or_compute(pair(server, used), || {
            let list = self.cache.action_list(server, used).into();
            crate::intern::number(self.actions.push(list))
        });
        &self.actions[id as usize]
    }

    /// Computes the successor of a state under an action.
    pub(crate) fn next(&self, state: &State, action: Action) -> Next {
        let mut next = state.clone();
        let mut findings = Findings::default();
        match action {
            Action::Drop(message) => {
                next.network.take(message);
                next.sum = next.sum.wrapping_sub(self.cache.message_hashes(message)[0]);
            }
            Action::Duplicate(message) => {
                if !next.network.put(message, self.bounds.in_flight) {
                    return Next::Blocked;
                }
                next.repeats += 1;
                next.sum = next.sum.wrapping_add(self.cache.message_hashes(message)[0]);
            }
            Action::Deliver(message) => {
                let server = self.cache.receiver(message);
                let (id, transition) =
                    self.cache.transition(state.servers[server], Label::receive(message));
                let Some(transition) = transition else { return Next::Idle };
                next.network.take(message);
                next.sum = next.sum.wrapping_sub(self.cache.message_hashes(message)[0]);
                if !self.react(&mut next, server, id, transition, &mut findings) {
                    return Next::Blocked;
                }
            }
            Action::Act { server, label, used } => {
                let server = usize::from(server);
                let (id, transition) = self.cache.transition(state.servers[server], label);
                let Some(transition) = transition else { return Next::Idle };
                if self.changes_nothing(state, server, id, transition) {
                    return Next::Idle;
                }
                if !self.react(&mut next, server, id, transition, &mut findings) {
                    return Next::Blocked;
                }
                next.used = used;
            }
        }
        self.set_fingerprint(&mut next);
        Next::State(next, findings)
    }

    /// Returns whether an action leaves the server, the network and the history unchanged, and violates nothing. The
    /// last condition matters for a server that refuses to start, and for one that serves a stale read at once.
    fn changes_nothing(
        &self,
        state: &State,
        place: usize,
        id: u32,
        transition: &Transition<S>,
    ) -> bool {
        transition.server == state.servers[place]
            && transition.sent.is_empty()
            && transition.findings.broken == 0
            && matches!(
                self.cache.history_step(state.history, id, &transition.facts),
                (history, Findings { broken: 0, .. }) if history == state.history
            )
    }

    /// Applies a server's local transition to `next`, and checks the affected properties. Returns false if the network
    /// has no room for the messages that the server sends.
    fn react(
        &self,
        next: &mut State,
        place: usize,
        id: u32,
        transition: &Transition<S>,
        findings: &mut Findings,
    ) -> bool {
        let hash = |id: ServerId| self.cache.server_hashes(id)[0];
        for message in &transition.sent {
            if !next.network.put(*message, self.bounds.in_flight) {
                return false;
            }
            next.sum = next.sum.wrapping_add(self.cache.message_hashes(*message)[0]);
        }
        let (before, whole_before) = (next.servers[place], (next.servers, next.history));
        if transition.server != before {
            next.sum = next.sum.wrapping_sub(hash(before)).wrapping_add(hash(transition.server));
            next.servers[place] = transition.server;
        }
        findings.extend(transition.findings);
        if !transition.facts.is_empty() {
            let (history, by_history) =
                self.cache.history_step(next.history, id, &transition.facts);
            next.history = history;
            findings.extend(by_history);
        }
        next.history = self.cache.observe(|| next.servers, next.history);
        if transition.affects_check {
            findings.extend(self.check(next));
        }
        findings.extend(self.cache.check_step(|| [whole_before, (next.servers, next.history)]));
        next.broken = findings.broken & self.cache.system.ends_search();
        true
    }

    fn check(&self, state: &State) -> Findings {
        let ids = self.server_ids(state);
        let mut servers = [self.cache.server(state.servers[0]); MAX_SERVERS];
        for (server, id) in servers.iter_mut().zip(ids) {
            *server = self.cache.server(*id);
        }
        self.cache.system.check(&servers[..ids.len()], self.cache.history(state.history))
    }

    /// Computes the fingerprint of a state and, with symmetry reduction, the size of its orbit: the number of states
    /// that it represents.
    fn set_fingerprint(&self, state: &mut State) {
        let rest = mix(self.cache.used_hash(state.used).wrapping_add(u64::from(state.repeats)))
            .wrapping_add(self.cache.history_hash(state.history))
            .wrapping_add(mix(state.broken));
        let renamings = self.cache.renamings.len();
        if renamings == 1 {
            state.fingerprint = mix(state.sum.wrapping_add(rest));
            return;
        }
        let servers = self.server_ids(state).iter().map(|id| self.cache.server_hashes(*id));
        let messages = state.network.messages().iter().map(|id| self.cache.message_hashes(*id));
        let mut sums = [rest; RENAMINGS];
        let sums = &mut sums[..renamings];
        for hashes in servers.chain(messages) {
            for (sum, hash) in sums.iter_mut().zip(hashes) {
                *sum = sum.wrapping_add(*hash);
            }
        }
        // A sum over all renamings is the same for all states of an orbit. Unlike a minimum, it
        // keeps all bits.
        let total = sums.iter().fold(0u64, |total, sum| total.wrapping_add(mix(*sum)));
        let unmoved = sums.iter().filter(|sum| **sum == sums[0]).count();
        state.fingerprint = mix(total);
        state.orbit = u16::try_from(sums.len() / unmoved).unwrap_or(u16::MAX);
    }

    fn server_ids<'s>(&self, state: &'s State) -> &'s [ServerId] {
        &state.servers[..self.cache.server_count()]
    }

    /// Decodes an action into a step of a run.
    ///
    /// # Panics
    ///
    /// If the action was made for another model.
    pub(crate) fn step(&self, action: Action) -> RunStep<S> {
        let message = |id: MessageId| self.cache.message(id).clone();
        match action {
            Action::Deliver(id) => RunStep::Receive(message(id)),
            Action::Drop(id) => RunStep::Lose(message(id)),
            Action::Duplicate(id) => RunStep::Repeat(message(id)),
            Action::Act { server, label, .. } => match self.cache.input(label) {
                Input::Act(action) => RunStep::Act(usize::from(server), action),
                Input::Receive(_) => unreachable!("an action has the label of an action"),
            },
        }
    }

    /// Examines a state on its first visit. Returns the violations that end a search, both from the step that led to
    /// the state and from [`System::examine`]. Adds all findings of [`System::examine`] to `findings`.
    pub(crate) fn examine(&self, state: &State, findings: &mut Findings) -> u64 {
        let system = &self.cache.system;
        if !system.examines() {
            return state.broken;
        }
        let key = state.tuple_key();
        let slot = usize::try_from(key % EXAMINED as u64).ok().and_then(|it| self.examined.get(it));
        if slot.is_some_and(|it| it.load(Ordering::Relaxed) == key) {
            return state.broken;
        }
        let servers = self.server_ids(state).iter().map(|id| self.cache.server(*id));
        let in_flight = state.network.messages().iter().map(|id| self.cache.message(*id));
        let (servers, in_flight): (Vec<_>, Vec<_>) = (servers.collect(), in_flight.collect());
        let examined = system.examine(&servers, &in_flight, self.cache.history(state.history));
        findings.extend(examined);
        if let Some(slot) = slot.filter(|_| examined.broken == 0) {
            slot.store(key, Ordering::Relaxed);
        }
        state.broken | examined.broken & system.ends_search()
    }

    /// Records the findings of a transition.
    pub(crate) fn note(&self, findings: Findings) {
        let note = |all: &AtomicU64, bits: u64| {
            if all.load(Ordering::Relaxed) & bits != bits {
                all.fetch_or(bits, Ordering::Relaxed);
            }
        };
        note(&self.observed.witnessed, findings.witnessed);
        note(&self.observed.broken, findings.broken);
    }

    /// Records that a full network made actions impossible.
    pub(crate) fn note_blocked(&self, count: u64) {
        self.observed.blocked.fetch_add(count, Ordering::Relaxed);
    }
}

/// The number of renamings of [`MAX_SERVERS`] servers.
const RENAMINGS: usize = 120;

const _: () = assert!(MAX_SERVERS == 5, "5! renamings");
