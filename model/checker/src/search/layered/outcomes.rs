//! Computes the outcomes of one action in one state, for every value of the leader's
//! [guesses](crate::cluster::guesses).
//!
//! A leader's *guesses* are its `next_index` and its `Pace` (how it sends entries) for each follower, and the set of
//! followers that have answered lately. The search normally does not store them. It takes an action once, and then
//! again for the other values of each guess that raft-core has read.
//!
//! Most steps change nothing, or have the same result as an earlier step: thousands of old messages are refused alike.
//! So an action is taken in up to two stages:
//!
//! 1. The *raw step* gives the input to raft-core alone, which is cheap.
//! 2. The *checked step* runs the model's runtime (disk, outbox and state machine) and all checks. It is skipped if the
//!    raw result is known already, or if the step is *idle*: it leaves the node unchanged and only sends messages.

use std::cell::Cell;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use raft_core::{
    Config, Effect, HaltReason, Index, Input, Mark, Message, Node, NodeId, PersistentState,
};
use raft_trace::{Action, Envelope};
use raft_view::protocol::{Memory, Protocol, are_equal};

use super::alarm::{Alarm, Condition, unless_broken};
use super::ghost::is_grant;
use super::label::Taken;
use super::prophecy::{self, Prophecy};
use crate::cluster::guesses::{self, Flaw, Guesses, Reads, Values};
use crate::cluster::rename::{Alike, Renaming};
use crate::cluster::server::{Process, Server};
use crate::cluster::symmetry_check::{Before, SymmetryCheck, Volatile};
use crate::cluster::{input_of, is_for_role, is_refusal};
use crate::node_properties::no_captive_leader;
use crate::node_properties::property_checks::{check_idle_step, is_unchecked_request};

/// The settings that determine how the search takes a step.
#[derive(Clone, Copy)]
pub(super) struct Method<'a> {
    pub(super) prophecy: Prophecy<'a>,
    pub(super) symmetry: &'a SymmetryCheck,
    /// Whether each step is tried with every value of the guesses. Otherwise the guesses are stored as part of the
    /// state.
    pub(super) has_all_guesses: bool,
}

/// The result of a raw step: raft-core's new node and its effects, which the runtime has not carried out.
pub(super) struct Raw {
    /// The node after the step, or `None` if it is unchanged. Guesses that the search does not store are reset.
    pub(super) changed: Option<Box<Volatile>>,
    pub(super) effects: Vec<Effect>,
}

impl Raw {
    pub(super) fn has_node_of(&self, other: &Raw) -> bool {
        match (&self.changed, &other.changed) {
            (Some(a), Some(b)) => are_equal((&a.0, &a.1), (&b.0, &b.1)),
            (a, b) => a.is_none() && b.is_none(),
        }
    }

    /// Returns whether two results are equal apart from the `AppendEntries` and `InstallSnapshot` requests that they
    /// send.
    fn is_like(&self, other: &Raw) -> bool {
        let others = |it: &&Effect| request(it).is_none();
        self.effects.iter().filter(others).eq(other.effects.iter().filter(others))
            && self.has_node_of(other)
    }
}

/// Returns the receiver and the message if the effect sends an `AppendEntries` or `InstallSnapshot` request without
/// waiting for a write. No check and no ghost variable reads these requests when they are sent.
fn request(effect: &Effect) -> Option<(NodeId, &Message)> {
    match effect {
        Effect::Send { to, message, after: None } if is_unchecked_request(message) => {
            Some((*to, message))
        }
        _ => None,
    }
}

/// The outcomes of an action.
pub(super) enum Outcomes<T> {
    /// The caller has seen the same raw result before. This is the value that its `recognise` function returned.
    Known(T),
    /// The outcomes of the action, and its raw result. The raw result is `Some` only if it alone determines the
    /// outcomes, so that the caller can reuse them when it sees the same raw result again.
    New(Vec<Taken>, Option<Raw>),
}

/// Takes actions in one state of a server, and reuses its buffers from one action to the next.
pub(super) struct Actor<'a> {
    method: Method<'a>,
    server: &'a Server,
    /// The state's `Memo::is_settled`: whether the checks that depend only on the state have passed. Once it is set,
    /// idle steps can skip the checked step.
    is_settled: &'a AtomicBool,
    guesses: Option<Guesses>,
    /// A copy of the node for raw steps to run on. It is reused until a step changes it.
    scratch: Option<Box<Volatile>>,
    effects: Vec<Effect>,
    /// The work list of the current action. Each item gives a value to every guess, and the action has yet to be tried
    /// with those values.
    open: Vec<Values>,
    /// The inputs of the raw steps so far. When the actor is dropped, it passes them to `SymmetryCheck`, which verifies
    /// that raft-core treats all servers alike. The list stays empty if that check is not needed.
    inputs: Vec<Input>,
    /// The number of steps that were tried.
    pub(super) tried: u64,
}

impl Drop for Actor<'_> {
    fn drop(&mut self) {
        if let Some(Process { node, memory, .. }) = &self.server.process
            && !self.inputs.is_empty()
        {
            self.method.note_steps(node, memory, self.inputs.drain(..));
        }
    }
}

impl Method<'_> {
    /// Records a node and its inputs in `SymmetryCheck`. That check later repeats these steps under every renaming, to
    /// verify that raft-core treats all servers alike.
    fn note_steps(&self, node: &Node, memory: &Memory, inputs: impl IntoIterator<Item = Input>) {
        let mut node = node.clone();
        if self.has_all_guesses {
            guesses::forget(&mut node);
        }
        let has_all_guesses = self.has_all_guesses && node.is_leader();
        self.symmetry
            .note_steps(Before { volatile: (node, memory.clone()), has_all_guesses }, inputs);
    }
}

impl<'a> Actor<'a> {
    pub(super) fn new(method: Method<'a>, server: &'a Server, is_settled: &'a AtomicBool) -> Self {
        let servers = method.prophecy.system.servers();
        let node = server.node().filter(|_| method.has_all_guesses);
        let guesses = node.map(|it| Guesses::of(it, servers));
        let (scratch, effects, open, inputs, tried) = Default::default();
        Actor { method, server, is_settled, guesses, scratch, effects, open, inputs, tried }
    }

    /// Takes an action with every value of the guesses that it reads. `alike` tells which peers are interchangeable, so
    /// that values which differ only by a swap of such peers can be skipped.
    ///
    /// If the raw step reads no guess and is not idle, `recognise` is called with the raw result. If `recognise`
    /// returns a value, the checked step is skipped.
    pub(super) fn take<T>(
        &mut self,
        action: &Action,
        alike: &Alike,
        recognise: impl Fn(&Raw) -> Option<T>,
    ) -> Result<Outcomes<T>, Alarm> {
        // A pair for each checked step so far: its raw result, if that alone determines the outcomes, and the outcomes.
        let mut found = Vec::<(Option<Raw>, Vec<Taken>)>::new();
        let (mut idle, mut all_reads) = (Taken::default(), 0);
        self.open.clear();
        self.open.push(Values::default());
        while let Some(values) = self.open.pop() {
            let (raw, mut reads) = self.raw_step(action, &values);
            all_reads |= reads;
            let is_new = match &raw {
                Some(raw) if self.is_idle(action, raw) => {
                    self.add_idle(action, raw, &mut idle);
                    false
                }
                Some(raw) if all_reads == 0 => match recognise(raw) {
                    Some(known) => return Ok(Outcomes::Known(known)),
                    None => true,
                },
                Some(raw) => !Actor::add_requests(self.server.id, raw, &mut found),
                None => true,
            };
            if is_new {
                let (taken, of_all_steps) = self.checked_step(action, &values, raw.as_ref())?;
                (reads, all_reads) = (reads | of_all_steps.all, all_reads | of_all_steps.all);
                found.push((raw.filter(|_| of_all_steps.later == 0), taken));
            } else if let Some(raw) = raw {
                self.effects = raw.effects;
            }
            self.guesses.as_ref().inspect(|it| it.add_others(values, reads, alike, &mut self.open));
        }
        let raw = found.first_mut().filter(|_| all_reads == 0).and_then(|it| it.0.take());
        let idle = (idle != Taken::default()).then_some(idle);
        Ok(Outcomes::New(found.into_iter().flat_map(|it| it.1).chain(idle).collect(), raw))
    }

    /// Takes the raw step: gives the action's first input to raft-core alone. Returns the result and the guesses that
    /// were read. The result is `None` if the checked step has to run in any case.
    fn raw_step(&mut self, action: &Action, values: &Values) -> (Option<Raw>, Reads) {
        self.tried += 1;
        let input = match action {
            Action::Sync { writes, .. } => Some(Input::Durable { mark: Mark(*writes as u64) }),
            _ => input_of(action),
        };
        let Some((process, input)) = self.server.process.as_ref().zip(input) else {
            return (None, 0);
        };
        if self.method.symmetry.is_needed() && *values == Values::default() {
            self.inputs.push(input.clone());
        }
        let (mut effects, protocol) =
            (std::mem::take(&mut self.effects), self.method.prophecy.system.protocol());
        effects.clear();
        let copy = || Box::new((process.node.clone(), process.memory.clone()));
        let (node, memory) = &mut **self.scratch.get_or_insert_with(copy);
        let (mut reads, mut is_plain) = (0, true);
        if let Some(guesses) = self.guesses.as_ref().filter(|_| node.is_leader()) {
            guesses.fill(node, values, &Renaming::IDENTITY);
            ((), reads) = guesses.watch(|| protocol.step(node, memory, input, &mut effects));
            is_plain = guesses.left(node, reads, &Renaming::IDENTITY).is_ok()
                && values.has_no_answers()
                && !no_captive_leader::broken(&process.node, node, action);
            guesses::forget(node);
        } else {
            protocol.step(node, memory, input, &mut effects);
            // A step that makes the node leader creates guesses, and only the checked step verifies that they are in
            // range.
            is_plain &= self.guesses.is_none() || !node.is_leader();
        }
        let stays = || are_equal((node, memory), (&process.node, &process.memory));
        let (stays, stray_reads) =
            self.guesses.as_ref().map_or_else(|| (stays(), 0), |it| it.watch(stays));
        let changed = self.scratch.take_if(|_| !stays || stray_reads != 0);
        if let Some(((node, _), guesses)) = changed.as_deref().zip(self.guesses.as_ref()) {
            is_plain &= !process.node.is_leader() || !guesses.has_strays(node);
        }
        (is_plain.then_some(Raw { changed, effects }), reads)
    }

    /// Returns whether a step is idle, so that [`check_idle_step`] can replace the checked step.
    fn is_idle(&self, action: &Action, raw: &Raw) -> bool {
        let Some(Process { node, .. }) =
            self.server.process.as_ref().filter(|_| raw.changed.is_none())
        else {
            return false;
        };
        // If Raft has no rule for this action in the node's role, as for a proposal to a follower, the action is not a
        // step of the model, provided that the node does nothing but refuse it.
        if !is_for_role(node, action) {
            return raw.effects.iter().all(is_refusal);
        }
        let only_sends = |effect: &Effect| match effect {
            Effect::Send { message, after, .. } => {
                let has_effect = is_grant(message) || matches!(message, Message::RequestVote(_));
                !has_effect && *after <= Some(node.disk.issued)
            }
            _ => *effect == Effect::ResetElectionTimer,
        };
        self.is_settled.load(Relaxed)
            && matches!(action, Action::Deliver(_) | Action::Heartbeat { .. })
            && raw.effects.iter().all(only_sends)
    }

    /// Checks an idle step, and adds its messages and violations to `idle`, which combines all idle outcomes of the
    /// action.
    fn add_idle(&self, action: &Action, raw: &Raw, idle: &mut Taken) {
        let Some(process) = self.server.process.as_ref().filter(|it| is_for_role(&it.node, action))
        else {
            return;
        };
        let (mut sent, mut waiting) = (Vec::new(), Vec::new());
        for effect in &raw.effects {
            if let Effect::Send { to, message, after } = effect {
                let leaves = *after <= Some(prophecy::kept(process));
                let envelope = Envelope { from: self.server.id, to: *to, message: message.clone() };
                if leaves { &mut sent } else { &mut waiting }.push(envelope);
            }
        }
        let broken = check_idle_step(self.server, action, &sent, &waiting);
        idle.broken |= self.method.prophecy.system.reported(broken.bits());
        if idle.sent.is_empty() {
            idle.sent = sent;
        } else {
            sent.retain(|it| !idle.sent.contains(it));
            idle.sent.append(&mut sent);
        }
    }

    /// Looks in `found` for a raw result that differs from `raw` only in its `AppendEntries` and `InstallSnapshot`
    /// requests, as results for different guesses often do. If there is one, adds the requests of `raw` to that
    /// result's outcomes and returns true, which saves a checked step.
    fn add_requests(from: NodeId, raw: &Raw, found: &mut [(Option<Raw>, Vec<Taken>)]) -> bool {
        let is_like = |it: &&mut (Option<Raw>, _)| it.0.as_ref().is_some_and(|it| it.is_like(raw));
        let Some((_, all)) = found.iter_mut().find(is_like) else { return false };
        for (to, message) in raw.effects.iter().filter_map(request) {
            let is_sent = |it: &Envelope| it.to == to && it.message == *message;
            for taken in all.iter_mut().filter(|it| !it.sent.iter().any(is_sent)) {
                taken.sent.push(Envelope { from, to, message: message.clone() });
            }
        }
        true
    }

    /// Takes the checked step: runs the action with the model's runtime and all checks, for one value of the guesses.
    fn checked_step(
        &self,
        action: &Action,
        values: &Values,
        raw: Option<&Raw>,
    ) -> Result<(Vec<Taken>, StepReads), Alarm> {
        let (Method { prophecy, .. }, guesses) = (self.method, self.guesses.as_ref());
        let mut server = Box::new(self.server.clone());
        if let Some((guesses, process)) = guesses.zip(server.process.as_mut()) {
            guesses.fill(&mut process.node, values, &Renaming::IDENTITY);
        }
        let observed = || Observed { method: self.method, guesses, seen: Cell::default() };
        let (trial, protocol) = (observed(), observed());
        if !prophecy.system.offers(&server, &trial, action) {
            return Ok((Vec::new(), StepReads { later: Reads::MAX, ..trial.seen.get() }));
        }
        // `no-captive-leader` compares the set of followers that have answered before the step with that set after it.
        // The set is a guess, so the server before the step must be given the value that is being tried too.
        let filled = (!values.has_no_answers()).then(|| server.clone());
        let mut all =
            prophecy.act(&protocol, (filled.as_deref().unwrap_or(self.server), server), action)?;
        let mut reads = protocol.seen.get();
        for taken in &mut all {
            let process = taken.after.as_mut().and_then(|it| it.process.as_mut());
            if let Some(Process { node, .. }) = process.filter(|_| self.method.has_all_guesses) {
                guesses::forget(node);
                if self.server.is_leader() && guesses.is_some_and(|it| it.has_strays(node)) {
                    reads.flaw = Some(Flaw::Moved);
                }
            }
            taken.after.take_if(|it| **it == *self.server);
        }
        if let Some(flaw) = reads.flaw {
            all.iter().try_for_each(|it| unless_broken(it.broken))?;
            return Err(Alarm::Unsortable(match flaw {
                Flaw::OutOfRange => Condition::GuessInRange,
                Flaw::Moved => Condition::GuessStaysInPlace,
            }));
        }
        if raw.is_some_and(|it| it.changed.is_none())
            && matches!(&all[..], [Taken { after: None, broken: 0, .. }])
        {
            self.is_settled.store(true, Relaxed);
        }
        Ok((all, reads))
    }
}

/// The guesses that raft-core has read during one action. An action can call raft-core's `step` several times.
#[derive(Clone, Copy, Default)]
struct StepReads {
    /// The number of calls so far.
    steps: u8,
    /// The guesses that any call has read.
    all: Reads,
    /// The guesses that the calls after the first have read. The raw step makes only the first call, and so misses
    /// these.
    later: Reads,
    flaw: Option<Flaw>,
}

/// A wrapper of the protocol for checked steps. It notes which guesses each call of raft-core's `step` reads, and
/// records each call in `SymmetryCheck` (see `Method::note_steps`).
struct Observed<'a> {
    method: Method<'a>,
    guesses: Option<&'a Guesses>,
    seen: Cell<StepReads>,
}

impl Protocol for Observed<'_> {
    fn step(&self, node: &mut Node, memory: &mut Memory, input: Input, effects: &mut Vec<Effect>) {
        if self.method.symmetry.is_needed() {
            self.method.note_steps(node, memory, [input.clone()]);
        }
        let step = || self.method.prophecy.system.protocol().step(node, memory, input, effects);
        let Some(guesses) = self.guesses else { return step() };
        let (((), reads), mut seen) = (guesses.watch(step), self.seen.get());
        seen.all |= reads;
        seen.later |= if seen.steps > 0 { reads } else { 0 };
        seen.flaw = seen.flaw.or(guesses.left(node, seen.all, &Renaming::IDENTITY).err());
        self.seen.set(StepReads { steps: seen.steps.saturating_add(1), ..seen });
    }

    fn restart(
        &self,
        config: Config,
        disk: PersistentState,
        applied: Index,
    ) -> Result<Node, HaltReason> {
        self.method.symmetry.note_restart(config.id, &disk, applied);
        self.method.prophecy.system.protocol().restart(config, disk, applied)
    }
}
