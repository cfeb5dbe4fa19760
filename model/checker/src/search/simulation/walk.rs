//! One run of a simulation. Its steps, bounds and checks are those of the exhaustive searches.

use std::collections::BTreeMap;
use std::mem::discriminant;
use std::rc::Rc;

use itertools::Itertools as _;
use raft_core::Term;
use raft_explore::{Findings, Initial, Input, ServerStep, System as _};
use raft_trace::{Action, Envelope};
use raft_view::history::History;

use crate::cluster::budget::Used;
use crate::cluster::rename::PLACES;
use crate::cluster::server::Server;
use crate::cluster::viewed_server::ViewedServer;
use crate::cluster::{Cluster, place};
use crate::query::closeness::Closeness;
use crate::query::evaluation::State;
use crate::runs::choice::Kinds;
use crate::runs::generator::{Partition, Phase, kind};
use crate::runs::lenient::{Marks, Variable, nearest};
use crate::search::bounded_cluster::{BoundedCluster, NumberedAction};

/// The maximum number of steps in a run. It bounds the time that shrinking takes.
pub(super) const MAX_RUN_LENGTH: usize = 1000;

/// A run that starts after the configuration's script (a fixed prefix of actions). Clones share their servers and their
/// earlier steps, so they are cheap.
#[derive(Clone)]
pub(super) struct Walk {
    servers: Vec<Rc<ViewedServer>>,
    /// If the protocol is known to depend on ids: for each server, the number of its block of interchangeable servers.
    pub(super) blocks: [u8; PLACES],
    network: BTreeMap<Rc<Envelope>, usize>,
    history: Rc<History>,
    used: Used,
    last: Option<Rc<Step>>,
    /// The last server that took a step, as it was before that step.
    actor: Option<Rc<ViewedServer>>,
    /// The network partition in effect during the run's most recent stretch of random steps.
    partition: Partition,
    /// The invariants of the whole cluster that the last state breaks, as bits.
    pub(super) broken_in_state: u64,
    /// In a property test: the test's history variable, and the result of its condition for the last step.
    pub(super) variable: Variable,
    pub(super) marks: Marks,
}

struct Step {
    action: Action,
    number: usize,
    before: Option<Rc<Step>>,
}

impl Walk {
    pub(super) fn start(system: &BoundedCluster) -> (Walk, Findings) {
        let Initial { servers, sent, mut used, history, findings } = system.initial();
        used.duplicates = system.duplicates_of_script();
        let servers = servers.into_iter().map(Rc::new).collect();
        let mut blocks = [0; PLACES];
        for (number, block) in (0..).zip(&system.config().blocks) {
            for server in block {
                blocks[place(*server)] = number;
            }
        }
        let mut walk = Walk {
            servers,
            blocks,
            network: BTreeMap::new(),
            history: history.into(),
            used,
            last: None,
            actor: None,
            partition: Partition::default(),
            broken_in_state: 0,
            variable: None,
            marks: Marks::default(),
        };
        walk.send(sent);
        (walk, findings)
    }

    pub(super) fn servers(&self) -> impl Iterator<Item = &ViewedServer> {
        self.servers.iter().map(Rc::as_ref)
    }

    pub(super) fn len(&self) -> usize {
        self.last.as_ref().map_or(0, |it| it.number)
    }

    /// Returns a bit for each kind of message that is in flight, and not of an earlier term than its receiver.
    pub(super) fn current_messages(&self) -> u8 {
        let is_current =
            |it: &&Rc<Envelope>| it.message.term() >= self.servers[place(it.to)].view.term;
        self.network.keys().filter(is_current).fold(0, |all, it| all | kind(&it.message))
    }

    pub(super) fn cluster(&self) -> Cluster {
        Cluster {
            servers: self.servers().map(|it| it.server.clone()).collect(),
            network: self.network.iter().map(|(it, copies)| ((**it).clone(), *copies)).collect(),
            history: (*self.history).clone(),
        }
    }

    pub(super) fn last_action(&self) -> Option<&Action> {
        Some(&self.last.as_ref()?.action)
    }

    /// Returns the last step and its server's state before it, or `None` if it was a step of the network.
    pub(super) fn last_step(&self) -> Option<(&Server, &Action)> {
        let action = self.last_action()?;
        action.server().and(Some((&self.actor.as_ref()?.server, action)))
    }

    pub(super) fn actions(&self) -> Vec<Action> {
        let steps = std::iter::successors(self.last.as_ref(), |it| it.before.as_ref());
        let mut actions = steps.map(|it| it.action.clone()).collect_vec();
        actions.reverse();
        actions
    }

    pub(super) fn begin_phase(&mut self, system: &BoundedCluster, seed: u64) -> Phase {
        let phase =
            Phase::new(seed, &system.config().settings, self.len(), self.partition, Kinds::ALL);
        self.partition = phase.partition;
        phase
    }

    /// Takes the next step of `phase`, a stretch of random steps under one network partition. Returns the results of
    /// that step's checks, or `None` at the end of the phase.
    pub(super) fn go_on(&mut self, system: &BoundedCluster, phase: &mut Phase) -> Option<Findings> {
        loop {
            let (servers, in_flight) =
                (self.servers().map(|it| &it.server), self.network.keys().map(Rc::as_ref));
            let rules = (&system.config().settings, system.protocol());
            let action = phase.next_action(rules, servers, in_flight, self.len())?;
            if let Some(findings) = self.act(system, action) {
                return Some(findings);
            }
        }
    }

    /// Returns how close the last state is to satisfying each formula for which the queries need a run, such as a
    /// negated invariant.
    pub(super) fn closeness(&self, system: &BoundedCluster) -> Vec<Closeness> {
        let servers = self.servers().collect_vec();
        system.goals().closeness(State::new(&servers, &self.history))
    }

    /// Returns the highest term of any server. Runs exhaust the bound on terms before the other bounds.
    pub(super) fn term(&self) -> Term {
        self.servers().map(|it| it.server.current_term()).max().unwrap_or(Term::ZERO)
    }

    /// Takes the enabled step that best matches an action of another run, and returns its findings.
    pub(super) fn follow(&mut self, system: &BoundedCluster, action: &Action) -> Option<Findings> {
        self.act(system, nearest(action, self.network.keys().map(Rc::as_ref)))
    }

    /// Performs an action and returns its findings. Returns `None`, and leaves the run unchanged, if the action is not
    /// enabled within the bounds or has no effect.
    fn act(&mut self, system: &BoundedCluster, mut action: Action) -> Option<Findings> {
        let bounds = &system.config().bounds;
        let mut room = bounds.in_flight.saturating_sub(self.network.values().sum());
        let findings = match &action {
            Action::Deliver(it) | Action::Drop(it) | Action::Duplicate(it)
                if !self.network.contains_key(it) =>
            {
                return None;
            }
            Action::Drop(envelope) => {
                self.take(envelope);
                Findings::default()
            }
            Action::Duplicate(envelope) => {
                (room > 0 && bounds.allow(self.used, &action)).then_some(())?;
                self.used = bounds.count(self.used, &action);
                self.send([envelope.clone()]);
                Findings::default()
            }
            Action::Deliver(envelope) => {
                room = room.saturating_add(1);
                let step = system.step(&self.servers[place(envelope.to)], Input::Receive(envelope));
                let step = step.filter(|it| it.sent.len() <= room)?;
                self.take(envelope);
                self.react(system, step)
            }
            wanted => {
                let id = wanted.server()?;
                let (server, (local, used)) =
                    (&self.servers[place(id)], self.local(system, wanted)?);
                let step =
                    system.step(server, Input::Act(local)).filter(|it| it.sent.len() <= room)?;
                let is_idle =
                    step.server == **server && step.sent.is_empty() && step.facts.is_empty();
                (!is_idle || step.findings.broken != 0).then_some(())?;
                (action, self.used) = (local.of(id), used);
                self.react(system, step)
            }
        };
        let number = self.len() + 1;
        self.last = Some(Rc::new(Step { action, number, before: self.last.take() }));
        Some(findings)
    }

    /// Returns the enabled local action that matches `wanted`, and the budgets used after it. The bounds determine the
    /// commands, read ids and memberships, so for those actions any enabled action of the same kind matches.
    fn local(&self, system: &BoundedCluster, wanted: &Action) -> Option<(NumberedAction, Used)> {
        let id = wanted.server()?;
        let server = &self.servers[place(id)].server;
        let mut possible = system.allowed_actions(server, self.used);
        possible.retain(|(it, _)| {
            discriminant(&it.of(id)) == discriminant(wanted)
                && system.offers(server, system.protocol(), &it.of(id))
        });
        let same = possible.iter().position(|(it, _)| it.of(id) == *wanted);
        let is_named_by_bounds = matches!(
            wanted,
            Action::Propose { .. } | Action::Read { .. } | Action::ChangeMembers { .. }
        );
        let other = || self.len().checked_rem(possible.len()).filter(|_| is_named_by_bounds);
        same.or_else(other).map(|it| possible[it])
    }

    fn react(&mut self, system: &BoundedCluster, step: ServerStep<BoundedCluster>) -> Findings {
        let ServerStep { server, sent, facts, mut findings } = step;
        let (at, old_history) = (place(server.server.id), Rc::clone(&self.history));
        let before = std::mem::replace(&mut self.servers[at], Rc::new(server));
        self.actor = Some(Rc::clone(&before));
        self.send(sent);
        for fact in &facts {
            findings.extend(system.record(Rc::make_mut(&mut self.history), fact));
        }
        if facts.is_empty() && before == self.servers[at] {
            return findings;
        }
        let (now, history) = (self.servers.iter().map(Rc::as_ref).collect_vec(), &*self.history);
        if !facts.is_empty() || system.affects_check(&before, now[at]) {
            let of_state = system.check(&now, history);
            self.broken_in_state = of_state.broken;
            findings.extend(of_state);
        }
        if system.examines() {
            let copies = self.network.iter().flat_map(|(it, n)| std::iter::repeat_n(&**it, *n));
            findings.extend(system.examine(&now, &copies.collect_vec(), history));
        }
        if system.checks_steps() {
            let mut old = now.clone();
            old[at] = &before;
            findings.extend(system.check_step((&old, &old_history), (&now, history)));
        }
        findings
    }

    fn send(&mut self, envelopes: impl IntoIterator<Item = Envelope>) {
        for envelope in envelopes {
            *self.network.entry(Rc::new(envelope)).or_default() += 1;
        }
    }

    fn take(&mut self, envelope: &Envelope) {
        match self.network.get_mut(envelope) {
            Some(copies) if *copies > 1 => *copies -= 1,
            _ => drop(self.network.remove(envelope)),
        }
    }
}
