//! Reconstructs and shrinks a counterexample: a run of real steps that breaks a property, of which none can be
//! left out.
//!
//! The search stores only the parent of each state, up to renaming. It leaves out idle steps and
//! messages that make no difference. This module rebuilds the run from the initial state with all
//! messages, and then removes the steps that are not needed.

use std::collections::HashSet;

use raft_support::shrink::sweep;

use super::inbox::Inboxes;
use super::state::{EnabledStep, State, Tuple};
use super::symmetry_reduction::Canonical;
use crate::control::Control;
use crate::message_set::MessageId;
use crate::system::{Findings, Input, MAX_SERVERS, RunStep, System};
use crate::transition_cache::{Cache, HistoryId, Label, ServerId, UsedId};

/// The attempts to shorten a run after the search was stopped. They suffice for a run of usual length.
const REPLAYS_AFTER_A_STOP: u32 = 300;

/// An input, with the place of the server that takes it.
type Move = (usize, Label);

/// Returns a run that follows a chain of states and breaks the property with this bit, either in the chain's last state
/// or in one further step. Returns `None` if there is no such run.
///
/// The states of the chain are known only up to renaming. A property may depend on the names of servers, so the run is
/// tried under each renaming.
pub(crate) fn find<S: System>(
    inboxes: &Inboxes<S>,
    chain: &[State],
    broken: u64,
    control: &Control,
) -> Option<Vec<RunStep<S>>> {
    let cache = &inboxes.cache;
    // The initial state can be costly, for example after a script.
    let start = Run::new(cache);
    let (run, state) = along(inboxes, start.clone(), chain)?;
    let breaking = |steps: &[Move]| {
        (0..cache.renamings.len()).find_map(|by| replay(&start, &renamed(cache, by, steps), broken))
    };
    let steps = breaking(&run.taken).or_else(|| {
        inboxes.step_sequences(&state).iter().find_map(|(steps, _)| {
            let mut run = run.clone();
            run.follow(steps);
            breaking(&run.taken)
        })
    })?;
    let step = |(place, label): Move| match cache.input(label) {
        Input::Receive(message) => RunStep::Receive(message.clone()),
        Input::Act(action) => RunStep::Act(place, action),
    };
    Some(minimal(&start, steps, broken, control).into_iter().map(step).collect())
}

/// Returns a run along a chain of canonical states, including idle steps, and the state at its end.
fn along<'a, S: System>(
    inboxes: &Inboxes<S>,
    mut run: Run<'a, S>,
    chain: &[State],
) -> Option<(Run<'a, S>, State)> {
    let mut state = inboxes.initial(&mut Findings::default());
    run.take_idle_steps();
    for wanted in chain.iter().skip(1) {
        let wanted = inboxes.canonical(wanted);
        let is_wanted = |it: Canonical| it.tuple == wanted.tuple && it.variants == wanted.variants;
        let mut sequences = inboxes.step_sequences(&state).into_iter();
        let (steps, next) = sequences.find(|(_, next)| is_wanted(inboxes.canonical(next)))?;
        run.follow(&steps);
        state = next;
    }
    Some((run, state))
}

fn renamed<S: System>(cache: &Cache<S>, renaming: usize, steps: &[Move]) -> Vec<Move> {
    let step = |(place, label): &Move| {
        let label = match label.message() {
            Some(message) => Label::receive(cache.rename_message(renaming, message)),
            None => *label,
        };
        (cache.renamings[renaming][*place], label)
    };
    steps.iter().map(step).collect()
}

/// Shrinks a run: removes steps one by one, as long as the remaining steps still break the property.
fn minimal<S: System>(
    start: &Run<'_, S>,
    mut steps: Vec<Move>,
    broken: u64,
    control: &Control,
) -> Vec<Move> {
    let mut grace = REPLAYS_AFTER_A_STOP;
    while let Ok(Some(_)) = sweep(steps.len(), 1, 1, |range| {
        if control.stopped().is_some() {
            grace = grace.checked_sub(1).ok_or(())?;
        }
        let fewer = [&steps[..range.start], &steps[range.end..]].concat();
        Ok::<_, ()>(replay(start, &fewer, broken).map(|shorter| {
            steps = shorter;
            steps.len()
        }))
    }) {}
    steps
}

/// Replays the steps up to the first that breaks the property, and skips any that are not possible. Returns the steps
/// taken, which are none if the initial state breaks the property. Returns `None` if the property is not broken.
fn replay<S: System>(start: &Run<'_, S>, steps: &[Move], broken: u64) -> Option<Vec<Move>> {
    let mut run = start.clone();
    if run.findings.broken & broken != 0 {
        return Some(Vec::new());
    }
    for (place, label) in steps {
        run.take(*place, *label);
        if run.findings.broken & broken != 0 {
            return Some(run.taken);
        }
    }
    None
}

/// An unfinished run, with every message that was sent.
struct Run<'a, S: System> {
    cache: &'a Cache<S>,
    tuple: Tuple,
    sent: HashSet<MessageId>,
    /// The messages by receiver, in the order of their sending.
    inboxes: [Vec<MessageId>; MAX_SERVERS],
    taken: Vec<Move>,
    findings: Findings,
}

impl<S: System> Clone for Run<'_, S> {
    fn clone(&self) -> Self {
        let Run { sent, inboxes, taken, .. } = self;
        Run { sent: sent.clone(), inboxes: inboxes.clone(), taken: taken.clone(), ..*self }
    }
}

impl<'a, S: System> Run<'a, S> {
    fn new(cache: &'a Cache<S>) -> Run<'a, S> {
        let initial = cache.system.initial();
        let mut servers = [0; MAX_SERVERS];
        for (id, server) in servers.iter_mut().zip(&initial.servers) {
            *id = cache.intern_server(server);
        }
        let used = cache.intern_used(initial.used);
        let history = cache.intern_history(&initial.history);
        let tuple = Tuple { servers, used, history };
        let (sent, inboxes, taken) = Default::default();
        let mut run = Run { cache, tuple, sent, inboxes, taken, findings: initial.findings };
        for message in initial.sent {
            run.send(cache.intern_message(&message));
        }
        run.check();
        run
    }

    fn send(&mut self, message: MessageId) -> bool {
        let new = self.sent.insert(message);
        if new {
            self.inboxes[self.cache.receiver(message)].push(message);
        }
        new
    }

    /// Returns the budgets after a step; none if the message was not sent or the budgets do not
    /// allow the action.
    fn permits(&self, place: usize, label: Label) -> Option<UsedId> {
        if let Some(message) = label.message() {
            return self.sent.contains(&message).then_some(self.tuple.used);
        }
        let actions = self.cache.action_list(self.tuple.servers[place], self.tuple.used);
        actions.into_iter().find_map(|(action, after)| (action == label).then_some(after))
    }

    /// Returns the inputs that a server can get now: the messages to it, and then its actions.
    fn inputs(&self, place: usize) -> Vec<Label> {
        let actions = self.cache.action_list(self.tuple.servers[place], self.tuple.used);
        let arrivals = self.inboxes[place].iter().copied().map(Label::receive);
        arrivals.chain(actions.into_iter().map(|(label, _)| label)).collect()
    }

    /// Takes a step if it is possible.
    fn take(&mut self, place: usize, label: Label) {
        let Some(used) = self.permits(place, label) else {
            return;
        };
        let Some((server, history, findings, sent)) = self.outcome(place, label) else {
            return;
        };
        let changes = server != self.tuple.servers[place]
            || history != self.tuple.history
            || used != self.tuple.used;
        let before = (self.tuple.servers, self.tuple.history);
        self.tuple.servers[place] = server;
        let history = self.cache.observe(|| self.tuple.servers, history);
        self.tuple.history = history;
        self.tuple.used = used;
        self.findings.extend(findings);
        self.findings.extend(self.cache.check_step(|| [before, (self.tuple.servers, history)]));
        let mut sends = false;
        for message in sent {
            sends |= self.send(message);
        }
        self.check();
        if changes || sends || findings.broken != 0 {
            self.taken.push((place, label));
        }
    }

    fn outcome(
        &self,
        place: usize,
        label: Label,
    ) -> Option<(ServerId, HistoryId, Findings, Vec<MessageId>)> {
        let (id, transition) = self.cache.transition(self.tuple.servers[place], label);
        let transition = transition?;
        let (history, by_history) =
            self.cache.history_step(self.tuple.history, id, &transition.facts);
        let mut findings = transition.findings;
        findings.extend(by_history);
        let sets = transition.sends.iter().map(|(_, set)| self.cache.sets.messages(*set));
        Some((transition.server, history, findings, sets.flatten().copied().collect()))
    }

    /// Takes steps like those of the search, and the idle steps after each.
    fn follow(&mut self, steps: &[EnabledStep]) {
        for step in steps {
            self.take_like(step);
            self.take_idle_steps();
        }
    }

    /// Takes a step with the same effect as a step of the search: a possible delivery or action
    /// that changes the server and the history in the same way. The message of the search's step
    /// may be one that replaces others, and need not have been sent in this run.
    fn take_like(&mut self, step: &EnabledStep) {
        let wanted = self.cache.listed_transition(step.transition);
        let (history, _) =
            self.cache.history_step(self.tuple.history, step.transition, &wanted.facts);
        let wanted = (wanted.server, history);
        let server = self.tuple.servers[step.place];
        let mut possible = self.inputs(step.place);
        possible.retain(|label| self.permits(step.place, *label) == Some(step.used));
        let is_same = |label: &&Label| self.cache.transition(server, **label).0 == step.transition;
        let is_like = |label: &&Label| {
            self.outcome(step.place, **label).is_some_and(|o| (o.0, o.1) == wanted)
        };
        let like = possible.iter().find(is_same).or_else(|| possible.iter().find(is_like)).copied();
        if let Some(label) = like {
            self.take(step.place, label);
        }
    }

    /// Takes every idle step that sends something new.
    fn take_idle_steps(&mut self) {
        loop {
            let before = self.sent.len();
            for place in 0..self.cache.server_count() {
                for label in self.inputs(place) {
                    if self.is_idle(place, label) {
                        self.take(place, label);
                    }
                }
            }
            if self.sent.len() == before {
                return;
            }
        }
    }

    fn is_idle(&self, place: usize, label: Label) -> bool {
        let server = self.tuple.servers[place];
        self.cache.known(server, label).1.is_idle
            && self.permits(place, label) == Some(self.tuple.used)
    }

    fn check(&mut self) {
        let servers = &self.tuple.servers[..self.cache.server_count()];
        self.findings.extend(self.cache.check_and_examine(servers, self.tuple.history));
    }
}
