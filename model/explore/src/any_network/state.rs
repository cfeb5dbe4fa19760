//! States over any network: servers, budgets, history, and the sent messages by receiver. Every state is
//! saturated with idle steps.

use serde::{Deserialize, Serialize};

use super::inbox::{InboxId, Inboxes};
use crate::hash::mix;
use crate::message_set::SetId;
use crate::system::{Findings, MAX_SERVERS, System};
use crate::transition_cache::{HistoryId, ServerId, UsedId};

/// Everything in a state except its messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Tuple {
    /// The servers by place; unused places are 0.
    pub(crate) servers: [ServerId; MAX_SERVERS],
    pub(crate) used: UsedId,
    pub(crate) history: HistoryId,
}

/// The sent messages that can still make a difference, by the place of their receiver.
pub(crate) type Messages = [SetId; MAX_SERVERS];

/// A state: servers with their messages, budgets and history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct State {
    pub(crate) inboxes: [InboxId; MAX_SERVERS],
    pub(crate) used: UsedId,
    pub(crate) history: HistoryId,
}

impl State {
    /// Returns the same state with another inbox at a place.
    pub(crate) fn with(mut self, place: usize, inbox: InboxId) -> State {
        self.inboxes[place] = inbox;
        self
    }
}

/// A step of one server that is not idle.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EnabledStep {
    pub(crate) place: usize,
    pub(crate) transition: u32,
    /// The inbox of the server after the step, without messages that the step sends.
    pub(crate) next: InboxId,
    /// The budgets after the step.
    pub(crate) used: UsedId,
}

impl<S: System> Inboxes<S> {
    /// Returns the number of servers.
    pub(crate) fn count(&self) -> usize {
        self.cache.server_count()
    }

    /// Returns the initial state, saturated with idle steps.
    pub(crate) fn initial(&self, findings: &mut Findings) -> State {
        let initial = self.cache.system.initial();
        findings.extend(initial.findings);
        let sent = initial.sent.iter().map(|message| self.cache.intern_message(message));
        let mut messages = [SetId::EMPTY; MAX_SERVERS];
        for (to, set) in self.cache.by_receiver(&sent.collect::<Vec<_>>()) {
            messages[usize::from(to)] = set;
        }
        let (mut inboxes, mut without_messages) = ([0; MAX_SERVERS], [0; MAX_SERVERS]);
        for (place, server) in initial.servers.iter().enumerate() {
            let server = self.cache.intern_server(server);
            inboxes[place] = self.of(server, messages[place], findings);
            without_messages[place] = self.of(server, SetId::EMPTY, findings);
        }
        let used = self.cache.intern_used(initial.used);
        let history = self.cache.intern_history(&initial.history);
        let mut state = State { inboxes, used, history };
        let all = (1 << self.count()) - 1;
        self.saturate(&mut state, without_messages, &[], (all, all), findings);
        state
    }

    /// Returns the state of a tuple with these messages.
    pub(crate) fn state(&self, tuple: &Tuple, messages: &Messages) -> State {
        let mut inboxes = [0; MAX_SERVERS];
        let known = &mut Findings::default();
        let parts = tuple.servers.iter().zip(messages).take(self.count());
        for (inbox, (server, messages)) in inboxes.iter_mut().zip(parts) {
            *inbox = self.of_relevant(*server, *messages, known);
        }
        State { inboxes, used: tuple.used, history: tuple.history }
    }

    /// Adds messages to a state, and takes every idle step. An idle step only sends messages; it
    /// changes neither server nor history nor budgets. So every step that was possible before is
    /// still possible after it. At the end, messages are removed whose refusals make no difference.
    ///
    /// `saturated` are the inboxes at the last saturation: the messages that their idle arrivals send were sent
    /// then. `arrive` has a bit for each place whose inbox has changed since. `act` has a bit for each
    /// place whose possible actions may have changed.
    fn saturate(
        &self,
        state: &mut State,
        mut saturated: [InboxId; MAX_SERVERS],
        sent: &[(u8, SetId)],
        (mut arrive, mut act): (u32, u32),
        findings: &mut Findings,
    ) {
        let State { inboxes, used, .. } = state;
        let mut pending = [SetId::EMPTY; MAX_SERVERS];
        self.send(&mut pending, sent);
        loop {
            for (place, id) in inboxes.iter().enumerate().take(self.count()) {
                let inbox = self.get(*id);
                if arrive & 1 << place != 0 {
                    let before = self.get(std::mem::replace(&mut saturated[place], *id));
                    if !inbox.has_same_idle_sends(before) {
                        self.send(&mut pending, self.idle_sends_of(inbox));
                    }
                }
                if act & 1 << place != 0 {
                    let actions = self.actions(inbox.server, *used, findings);
                    self.send(&mut pending, &actions.idle_sends);
                }
            }
            (arrive, act) = (0, 0);
            for (place, (inbox, sent)) in inboxes.iter_mut().zip(&mut pending).enumerate() {
                if *sent != SetId::EMPTY {
                    let next = self.add(*inbox, std::mem::take(sent), findings);
                    arrive |= u32::from(next != *inbox) << place;
                    *inbox = next;
                }
            }
            if arrive == 0 {
                break;
            }
        }
        self.remove_refused(&mut inboxes[..self.count()], findings);
    }

    fn send(&self, pending: &mut Messages, sent: &[(u8, SetId)]) {
        for (to, sent) in sent {
            let pending = &mut pending[usize::from(*to)];
            *pending = self.cache.union(*pending, *sent);
        }
    }

    /// Calls `take` with every step of a state that is not idle.
    pub(crate) fn steps(
        &self,
        state: &State,
        findings: &mut Findings,
        mut take: impl FnMut(EnabledStep),
    ) {
        for place in 0..self.count() {
            self.steps_at(state, place, findings, &mut take);
        }
    }

    /// Calls `take` with every step of one server that is not idle.
    pub(crate) fn steps_at(
        &self,
        state: &State,
        place: usize,
        findings: &mut Findings,
        mut take: impl FnMut(EnabledStep),
    ) {
        let id = state.inboxes[place];
        let used = state.used;
        for arrival in self.arrivals(id, findings) {
            let (transition, next) = (arrival.transition, arrival.next);
            take(EnabledStep { place, transition, next, used });
        }
        for (transition, used) in &self.actions(self.get(id).server, used, findings).steps {
            let next = self.after_action(id, *transition, findings);
            take(EnabledStep { place, transition: *transition, next, used: *used });
        }
    }

    /// Returns the state after a step, saturated with idle steps.
    pub(crate) fn after(&self, state: &State, step: EnabledStep, findings: &mut Findings) -> State {
        let EnabledStep { place, transition: id, next, used } = step;
        let transition = self.cache.listed_transition(id);
        let (history, by_history) = self.cache.history_step(state.history, id, &transition.facts);
        findings.extend(transition.findings);
        findings.extend(by_history);
        let mut after = State { used, history, ..*state };
        after.inboxes[place] = next;
        after.history = self.cache.observe(|| after.inboxes.map(|id| self.get(id).server), history);
        findings.extend(self.cache.check_step(|| {
            [state, &after].map(|it| (it.inboxes.map(|id| self.get(id).server), it.history))
        }));
        // All servers share the budgets: a change can affect the actions of every server.
        let all = (1 << self.count()) - 1;
        let act = if used == state.used { 1 << place } else { all };
        self.saturate(&mut after, state.inboxes, &transition.sends, (1 << place, act), findings);
        after
    }

    /// Returns a hash that decides which process owns a tuple. It depends only on a part of the tuple,
    /// which most steps leave as it is. So most states after a step belong to the same process.
    pub(crate) fn partition(&self, tuple: &Tuple) -> u64 {
        mix(self.cache.tuple_hash(&tuple.servers[..1], tuple.used, tuple.history))
    }

    /// Returns whether every message of `part` is also in `whole`.
    pub(crate) fn is_subset(&self, part: &Messages, whole: &Messages) -> bool {
        part.iter().zip(whole).all(|(part, whole)| self.cache.sets.is_subset(*part, *whole))
    }
}
