//! The steps of the search with a monitor.

use rustc_hash::FxHashSet;

use super::vertex::{Move, Sent, Vertex, VertexKey, union};
use crate::any_network::state::{Messages, Tuple};
use crate::concurrent_map::ConcurrentMap;
use crate::intern::{number, pair};
use crate::message_set::{MessageId, SetId};
use crate::monitor::Judged;
use crate::system::{Findings, Input, MAX_SERVERS, RunStep, System};
use crate::transition_cache::{Cache, Label, Transition, UsedId};

/// A property of states or of runs that does not depend on the messages in flight.
pub trait Monitor<S: System>: Sync {
    /// Begins to look at a state.
    fn look<'a>(
        &'a self,
        servers: &[&S::Server],
        history: &S::History,
        memory: u32,
    ) -> Box<dyn Look<S> + 'a>;
}

/// A monitor in one state.
pub trait Look<S: System> {
    /// Returns whether the state satisfies the property. It is asked once.
    fn admits(&mut self) -> bool;

    /// Judges a step, given the server and the history after it if the step changes them. It is called once for each
    /// step.
    ///
    /// The unbounded network model has no steps that lose or duplicate a message. This method is still called with both
    /// for each message, so that a monitor which reacts to them can end the search.
    fn step(
        &mut self,
        step: RunStep<S>,
        server: Option<&S::Server>,
        history: Option<&S::History>,
    ) -> Judged;
}

/// The result of expanding the waiting states of a vertex.
#[derive(Default)]
pub(super) struct Expanded {
    /// The messages of these states, saturated.
    pub(super) saturated: Vec<Sent>,
    pub(super) judged: Messages,
    pub(super) exceptions: Vec<(Move, Judged)>,
    pub(super) successors: Vec<Successor>,
    pub(super) findings: Findings,
    pub(super) violation: Option<(u32, Option<Move>)>,
}

pub(super) struct Successor {
    pub(super) key: VertexKey,
    pub(super) messages: Messages,
    /// The number of the state before it.
    pub(super) from: u32,
    pub(super) step: Move,
    pub(super) transition: u32,
    pub(super) needs_check: bool,
}

fn judgement(key: &VertexKey, exceptions: &[(Move, Judged)], step: Move) -> Judged {
    exceptions.iter().find(|it| it.0 == step).map_or(Judged::Taken(key.memory), |it| it.1)
}

/// A step that a server can take.
struct Possible<'c, S: System> {
    step: Move,
    number: u32,
    transition: &'c Transition<S>,
    /// The budgets after it.
    used: UsedId,
    /// Whether it only sends messages, as far as the system is concerned.
    is_idle: bool,
}

pub(super) struct Stepper<S: System> {
    pub(super) cache: Cache<S>,
    /// A cache: for a server and a set of messages, the subset that is not dead.
    relevant: ConcurrentMap,
    /// A cache: for such a subset and the places of the servers that refusals cannot affect, the subset without the
    /// messages whose only effect is a refusal to those servers.
    unrefused: ConcurrentMap,
    /// By server and budgets, the position in `actions`.
    action_ids: ConcurrentMap,
    actions: boxcar::Vec<Vec<(Label, UsedId)>>,
}

impl<S: System> Stepper<S> {
    pub(super) fn new(cache: Cache<S>) -> Stepper<S> {
        let [relevant, unrefused, action_ids] = std::array::from_fn(|_| ConcurrentMap::new());
        Stepper { cache, relevant, unrefused, action_ids, actions: boxcar::Vec::new() }
    }

    pub(super) fn initial(&self, memory: u32) -> (VertexKey, Messages, Findings) {
        let (cache, initial) = (&self.cache, self.cache.system.initial());
        let (mut servers, mut messages) = ([0; MAX_SERVERS], [SetId::EMPTY; MAX_SERVERS]);
        for (id, server) in servers.iter_mut().zip(&initial.servers) {
            *id = cache.intern_server(server);
        }
        let sent: Vec<_> = initial.sent.iter().map(|it| cache.intern_message(it)).collect();
        self.send(&mut messages, &cache.by_receiver(&sent));
        let (used, history) =
            (cache.intern_used(initial.used), cache.intern_history(&initial.history));
        (VertexKey { tuple: Tuple { servers, used, history }, memory }, messages, initial.findings)
    }

    pub(super) fn is_endless(&self) -> bool {
        self.cache.system.is_endless()
    }

    pub(super) fn progress(&self, VertexKey { tuple, .. }: &VertexKey) -> u64 {
        self.cache.system.progress(&self.servers(tuple), self.cache.used(tuple.used))
    }

    fn servers(&self, tuple: &Tuple) -> Vec<&S::Server> {
        tuple.servers[..self.cache.server_count()].iter().map(|it| self.cache.server(*it)).collect()
    }

    /// Determines which messages of a state are live. If the system's claims about dead messages are wrong, too many
    /// states are merged, but no step is lost.
    pub(super) fn sent(&self, tuple: &Tuple, all: Messages) -> Sent {
        let (cache, mut live) = (&self.cache, all);
        let servers = &tuple.servers[..cache.server_count()];
        let deaf = (0..).zip(servers).filter(|(_, it)| !cache.learns_from_refusals(**it));
        let deaf: u8 = deaf.map(|(place, _): (u8, _)| 1 << place).sum();
        for (server, set) in servers.iter().zip(&mut live) {
            let relevant = || cache.relevant(*server, *set, &mut Findings::default()).0;
            let relevant = self.relevant.get_or_compute(pair(*server, set.0), relevant);
            let unrefused = || cache.without_refused(*server, SetId(relevant), deaf).0;
            let key = pair(server << MAX_SERVERS | u32::from(deaf), relevant);
            *set = SetId(self.unrefused.get_or_compute(key, unrefused));
        }
        Sent { all, live }
    }

    fn has(&self, set: SetId, message: MessageId) -> bool {
        self.cache.sets.messages(set).binary_search(&message).is_ok()
    }

    fn send(&self, messages: &mut Messages, sends: &[(u8, SetId)]) {
        for (to, sent) in sends {
            let set = &mut messages[usize::from(*to)];
            *set = self.cache.union(*set, *sent);
        }
    }

    fn possible(&self, tuple: &Tuple, step: Move, used: UsedId) -> Option<Possible<'_, S>> {
        let (number, known) = self.cache.known(tuple.servers[usize::from(step.0)], step.1);
        let is_idle = known.is_idle && used == tuple.used;
        Some(Possible { step, number, transition: known.transition.as_ref()?, used, is_idle })
    }

    /// Calls `is_idle` once with each step of a state. If it returns true, the messages that the step sends are added
    /// to the state, which may enable further steps.
    fn saturate<'c>(
        &'c self,
        tuple: &Tuple,
        messages: &mut Messages,
        mut is_idle: impl FnMut(Possible<'c, S>) -> bool,
    ) {
        let mut offer = |messages: &mut Messages, step, used| {
            let Some(possible) = self.possible(tuple, step, used) else { return };
            let sends = &possible.transition.sends;
            if is_idle(possible) {
                self.send(messages, sends);
            }
        };
        for (place, server) in (0..).zip(&tuple.servers[..self.cache.server_count()]) {
            let list = || number(self.actions.push(self.cache.action_list(*server, tuple.used)));
            let at = self.action_ids.get_or_compute(pair(*server, tuple.used), list);
            for (label, used) in &self.actions[at as usize] {
                offer(messages, (place, *label), *used);
            }
        }
        let mut shown = [SetId::EMPTY; MAX_SERVERS];
        while let Some(place) =
            (0..).zip(&shown).find(|(at, it)| **it != messages[usize::from(*at)]).map(|it| it.0)
        {
            let all = messages[usize::from(place)];
            let old = std::mem::replace(&mut shown[usize::from(place)], all);
            for message in self.cache.sets.messages(all).iter().filter(|it| !self.has(old, **it)) {
                offer(messages, (place, Label::receive(*message)), tuple.used);
            }
        }
    }

    pub(super) fn expand(&self, monitor: &dyn Monitor<S>, vertex: &Vertex) -> Expanded {
        let (key @ VertexKey { tuple, memory }, cache) = (&vertex.key, &self.cache);
        let mut look = None;
        let begin = || monitor.look(&self.servers(tuple), cache.history(tuple.history), *memory);
        let mut done = Expanded { exceptions: vertex.exceptions.to_vec(), ..Expanded::default() };
        let mut judged = vertex.judged;
        for state in vertex.waiting() {
            if judged.is_none() {
                if vertex.needs_check || cache.system.examines() {
                    let servers = &tuple.servers[..cache.server_count()];
                    done.findings.extend(cache.check_and_examine(servers, tuple.history));
                }
                if done.findings.broken != 0 || !look.get_or_insert_with(begin).admits() {
                    return Expanded { violation: Some((state.number, None)), ..done };
                }
            }
            let (mut messages, first) = (state.sent.all, done.successors.len());
            self.saturate(tuple, &mut messages, |it| {
                let (place, label) = it.step;
                let is_new = judged.is_none_or(|all| {
                    label.message().is_some_and(|it| !self.has(all[usize::from(place)], it))
                });
                if is_new {
                    let answer = self.ask(&mut **look.get_or_insert_with(begin), key, &it);
                    done.exceptions
                        .extend((answer != Judged::Taken(*memory)).then_some((it.step, answer)));
                }
                self.follow((key, state.number), &it, &mut done)
            });
            for successor in &mut done.successors[first..] {
                successor.messages = messages;
                self.send(
                    &mut successor.messages,
                    &cache.listed_transition(successor.transition).sends,
                );
            }
            done.saturated.push(self.sent(tuple, messages));
            done.judged = union(cache, &judged.unwrap_or_default(), &messages);
            judged = Some(done.judged);
        }
        done
    }

    fn ask(&self, look: &mut dyn Look<S>, key: &VertexKey, it: &Possible<'_, S>) -> Judged {
        let (Possible { step, number, transition, .. }, cache) = (it, &self.cache);
        if let Some(message) = step.1.message().map(|it| cache.message(it)) {
            let mut objects = |step| look.step(step, None, None) == Judged::Violation;
            if objects(RunStep::Lose(message.clone())) || objects(RunStep::Repeat(message.clone()))
            {
                return Judged::Violation;
            }
        }
        let (history, _) = cache.history_step(key.tuple.history, *number, &transition.facts);
        let changes = transition.server != key.tuple.servers[usize::from(step.0)];
        look.step(
            self.run_step(*step),
            changes.then(|| cache.server(transition.server)),
            (history != key.tuple.history).then(|| cache.history(history)),
        )
    }

    /// Notes what a judged step leads to. Returns whether it only sends messages.
    fn follow(
        &self,
        (key, from): (&VertexKey, u32),
        it: &Possible<'_, S>,
        done: &mut Expanded,
    ) -> bool {
        let Possible { step, number, transition, used, is_idle } = *it;
        let memory = match judgement(key, &done.exceptions, step) {
            Judged::Taken(memory) => memory,
            Judged::Forbidden => return false,
            Judged::Violation => {
                done.violation.get_or_insert((from, Some(step)));
                return false;
            }
        };
        let (mut findings, before) = (transition.findings, &key.tuple);
        let only_sends = is_idle && memory == key.memory;
        if !only_sends {
            let (history, found) =
                self.cache.history_step(before.history, number, &transition.facts);
            let mut tuple = Tuple { used, history, ..*before };
            tuple.servers[usize::from(step.0)] = transition.server;
            findings.extend(found);
            findings.extend(
                self.cache.check_step(|| [before, &tuple].map(|it| (it.servers, it.history))),
            );
            done.successors.push(Successor {
                key: VertexKey { tuple, memory },
                messages: Messages::default(),
                from,
                step,
                transition: number,
                needs_check: transition.affects_check,
            });
        }
        done.findings.extend(findings);
        if findings.broken != 0 {
            done.violation.get_or_insert((from, Some(step)));
        }
        only_sends
    }

    fn run_step(&self, (place, label): Move) -> RunStep<S> {
        match self.cache.input(label) {
            Input::Receive(message) => RunStep::Receive(message.clone()),
            Input::Act(action) => RunStep::Act(place.into(), action),
        }
    }

    /// Returns `step` if it is possible with these messages, and otherwise an equivalent step that is. In a merged
    /// state, the message that `step` delivers may have come from another run.
    fn stand_in(&self, vertex: &Vertex, messages: &Messages, step: Move) -> Option<Move> {
        let (Vertex { key, exceptions, .. }, set) = (vertex, messages[usize::from(step.0)]);
        let Some(message) = step.1.message().filter(|it| !self.has(set, *it)) else {
            return Some(step);
        };
        let server = key.tuple.servers[usize::from(step.0)];
        let others = self.cache.sets.messages(set).iter();
        others
            .filter(|it| self.cache.do_the_same(server, message, **it))
            .map(|it| (step.0, Label::receive(*it)))
            .find(|it| judgement(key, exceptions, *it) == judgement(key, exceptions, step))
    }

    /// Returns the run that leaves each vertex by its step, with the idle steps whose messages it delivers. It ends
    /// early at a step that only merging has made possible.
    pub(super) fn run_along<'v>(
        &self,
        chain: impl Iterator<Item = (&'v Vertex, Option<Move>)>,
    ) -> Vec<RunStep<S>> {
        // Each step, and if it is idle, the messages that it is the first to send.
        let mut steps = Vec::<(Move, Option<Vec<MessageId>>)>::new();
        let mut messages = self.initial(0).1;
        let mut sent: FxHashSet<MessageId> =
            messages.iter().flat_map(|it| self.cache.sets.messages(*it)).copied().collect();
        for (vertex @ Vertex { key, exceptions, .. }, step) in chain {
            let Some(step) = step else { break };
            self.saturate(&key.tuple, &mut messages, |it| {
                let is_idle =
                    it.is_idle && judgement(key, exceptions, it.step) == Judged::Taken(key.memory);
                let new =
                    it.transition.sent.iter().copied().filter(|it| is_idle && sent.insert(*it));
                steps.push((it.step, Some(new.collect())));
                is_idle
            });
            let Some(step) = self.stand_in(vertex, &messages, step) else { break };
            let taken = self.possible(&key.tuple, step, key.tuple.used).expect("it was taken");
            self.send(&mut messages, &taken.transition.sends);
            sent.extend(&taken.transition.sent);
            steps.push((step, None));
        }
        let (mut delivered, mut run) = (FxHashSet::default(), Vec::new());
        for (step, new) in steps.into_iter().rev() {
            if new.is_none_or(|all| all.iter().any(|it| delivered.contains(it))) {
                delivered.extend(step.1.message());
                run.push(self.run_step(step));
            }
        }
        run.reverse();
        run
    }
}
