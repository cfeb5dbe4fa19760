//! The random walk: the single steps from which moves and scenarios are built. Each step updates the coverage.

use std::sync::Arc;

use fastrand::Rng;
use itertools::Itertools as _;
use raft_core::{Membership, NodeId};
use raft_driver::{DriverError, Input, View};

use crate::cluster::{Capabilities, Cluster, Delivery, Feature, FeatureSet, Optional, Stimulus};
use crate::coverage::transitions::{self, TransitionCorpus};
use crate::coverage::{Activity, Pair, Reach};
use crate::fuzz_target::{Packet, Response, Target, hash};
use crate::generator::fault_rates::{FaultRates, Order};
use crate::generator::step_faults::{FaultChooser, errors};
use crate::safety_oracle::time::forces_timer;
use crate::script::Trigger;

/// Limits per run, which keep logs short.
const MAX_COMMANDS: usize = 8;
const MAX_READS: u64 = 6;
const MAX_CHANGES: usize = 6;

/// The reason why a sequence of steps ends early.
pub(crate) enum Stop {
    Driver(DriverError),
    /// The run has reached its [`Goal`], or the cluster can take no more steps.
    Found,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Goal {
    /// Search for a root cause: the run stops at its first violation that is worse than `Harm::Slip`.
    Cause,
    /// Search for the failure that a violated proof obligation leads to: the run continues past the violation.
    Damage,
}

impl Goal {
    pub(crate) fn ends(self, cluster: &Cluster) -> bool {
        cluster.is_over || (self == Goal::Cause && cluster.violations.cause().is_some())
    }
}

/// One side of a network partition. Links may be one-way.
#[derive(Clone, Copy)]
pub(crate) struct Group {
    /// Bit sets of the servers that can send and that can receive.
    senders: u8,
    receivers: u8,
}

impl Group {
    pub(crate) const ALL: Group = Group { senders: u8::MAX, receivers: u8::MAX };

    pub(crate) fn of(servers: impl IntoIterator<Item = u64>) -> Group {
        let set = servers.into_iter().fold(0, |set, id| set | 1 << id);
        Group { senders: set, receivers: set }
    }

    pub(crate) fn with_mute(self, server: u64) -> Group {
        Group { senders: self.senders & !(1 << server), ..self }
    }

    pub(crate) fn with_deaf(self, server: u64) -> Group {
        Group { receivers: self.receivers & !(1 << server), ..self }
    }

    pub(crate) fn only_to(self, server: u64) -> Group {
        Group { receivers: 1 << server, ..self }
    }

    pub(crate) fn has(self, server: u64) -> bool {
        self.receivers >> server & 1 == 1
    }

    fn carries(self, packet: &Packet) -> bool {
        self.senders >> packet.from & 1 == 1 && self.has(packet.to)
    }
}

pub(crate) struct Walk<'w, 'd> {
    pub(crate) cluster: &'w mut Cluster,
    pub(crate) target: &'w mut Target<'d>,
    pub(crate) capabilities: &'w Capabilities,
    pub(crate) reach: &'w mut Reach,
    pub(crate) rng: &'w mut Rng,
    pub(crate) transitions: &'w mut TransitionCorpus,
    /// Clusters with more steps are not added to the corpus.
    pub(crate) max_steps: usize,
    pub(crate) rates: FaultRates,
    pub(crate) goal: Goal,
    pub(crate) features: FeatureSet,
    /// A hash salt that decides which background jobs and which clocks are slow in this run.
    pub(crate) salt: u64,
    /// The server whose jobs the late-job scenario is delaying. `finish_job` skips this server.
    pub(crate) late_job_at: Option<u64>,
    /// The activities (reads, elections, ...) begun since the last commit. A new activity counts as overlapping them.
    pub(crate) ongoing: Vec<Activity>,
}

impl Walk<'_, '_> {
    pub(crate) fn chance(&mut self, percent: u8) -> bool {
        percent > 0 && self.rng.u8(..100) < percent
    }

    pub(crate) fn pick<T: Copy>(&mut self, of: &[T]) -> T {
        of[self.rng.usize(..of.len())]
    }

    pub(crate) fn any_server(&mut self) -> u64 {
        self.rng.u64(self.cluster.ids())
    }

    pub(crate) fn has(&self, feature: Feature) -> bool {
        self.capabilities.has(feature)
    }

    pub(crate) fn restart(&mut self, server: u64) -> Result<(), Stop> {
        self.give(server, Input::Restart { writes: None })
    }

    /// Executes one step if it is allowed now, perhaps with an injected fault, and records its coverage.
    pub(crate) fn give(&mut self, server: u64, stimulus: impl Into<Stimulus>) -> Result<(), Stop> {
        let stimulus = stimulus.into();
        let input =
            if let Stimulus::Local(input) = &stimulus { Some(Arc::clone(input)) } else { None };
        if input.as_ref().is_some_and(|it| !self.capabilities.takes(it))
            || !self.cluster.allows(server, &stimulus)
        {
            return Ok(());
        }
        if let Some(input) = input.as_ref().filter(|it| self.features.is_timed && forces_timer(it))
        {
            return self.await_timer(server, input);
        }
        let mut signature = transitions::before(self.cluster, server, &stimulus);
        if !matches!(stimulus, Stimulus::Host(_)) {
            self.may_hold(server, signature)?;
            // The `Hold` input that `may_hold` sends may have stopped the server.
            if !self.cluster.allows(server, &stimulus) {
                return Ok(());
            }
        }
        let before = Arc::clone(self.cluster.view(server));
        self.transitions.count(signature);
        let (activity, ghost) =
            (Activity::of(self.cluster, server, &stimulus), &self.cluster.ghost);
        let (decided, tenures) = (ghost.decided(), ghost.tenures.len());
        let mut fault = None;
        let errors = if self.rates.host.error > 0 { errors(self.cluster) } else { Vec::new() };
        let choose = |response: &Response| {
            signature = hash(&(signature, transitions::response(&before, response)));
            let mut choice =
                FaultChooser { rates: self.rates, transitions: self.transitions, rng: self.rng };
            fault = choice
                .error(response, signature, (server, &errors))
                .or_else(|| choice.crash(response, signature));
            fault.clone()
        };
        let response =
            self.cluster.take(self.target, server, stimulus, choose).map_err(Stop::Driver)?;
        self.reach.note(self.cluster.host(server));
        let election = (self.cluster.ghost.tenures.len() > tenures).then_some(Activity::Election);
        activity.into_iter().chain(election).for_each(|it| self.meet(it));
        self.ongoing.retain(|_| self.cluster.ghost.decided() == decided);
        if let Some(optional) = input.as_deref().and_then(Optional::of) {
            *self.reach.effects.entry(optional).or_default() |= shows_effect(&before, &response);
        }
        if self.goal.ends(self.cluster) {
            return Err(Stop::Found);
        }
        let is_timeout = input.as_deref() == Some(&Input::ElectionTimeout);
        let step =
            transitions::Step { server, before: &before, response: &response, is_timeout, fault };
        let transition = step.transition(self.cluster, signature);
        if transition.signature != signature {
            self.transitions.count(signature);
        }
        if self.cluster.steps <= self.max_steps {
            self.transitions.note(transition, self.cluster, server, self.rng);
        }
        Ok(())
    }

    /// Records in the pair coverage that `second` overlaps each ongoing activity, and marks it as ongoing too.
    pub(crate) fn meet(&mut self, second: Activity) {
        for &first in &self.ongoing {
            self.reach.pairs.add(Pair { first, second, timed: self.features.is_timed }, 1);
        }
        if !self.ongoing.contains(&second) {
            self.ongoing.push(second);
        }
    }

    /// Returns the messages in flight within a group.
    pub(crate) fn within(&self, group: Group) -> Vec<usize> {
        let network = &self.cluster.network;
        network.in_flight().filter(|envelope| group.carries(network.packet(*envelope))).collect()
    }

    /// Delivers or drops one message within a group, or else finishes a job. Returns whether anything happened.
    pub(crate) fn deliver(&mut self, group: Group) -> Result<bool, Stop> {
        let envelopes = self.within(group);
        let Some(&first) = envelopes.first() else { return self.finish_job(group) };
        let envelope = match (self.rates.order, self.pick(&envelopes)) {
            (Order::Sent, _) => first,
            (Order::OfConnections, any) => self.cluster.network.head_of_connection(any),
            (Order::Any, any) => any,
        };
        if self.chance(self.rates.loss) {
            self.lose(envelope)?;
        } else {
            self.deliver_one(envelope)?;
        }
        Ok(true)
    }

    /// Delivers a message. It is lost if its receiver cannot accept it.
    pub(crate) fn deliver_one(&mut self, envelope: usize) -> Result<(), Stop> {
        self.give(self.cluster.network.packet(envelope).to, Stimulus::Arrival(envelope))?;
        self.cluster.network.lose(envelope);
        Ok(())
    }

    /// Drops a message. On an ordered network, this breaks its connection.
    pub(crate) fn lose(&mut self, envelope: usize) -> Result<(), Stop> {
        let network = &mut self.cluster.network;
        let (from, to) = (network.packet(envelope).from, network.packet(envelope).to);
        if !network.is_ordered {
            network.lose(envelope);
        } else if network.envelopes[envelope].delivery == Delivery::InFlight {
            self.give(to, Input::Disconnect { peer: from })?;
        }
        Ok(())
    }

    pub(crate) fn lose_within(&mut self, group: Group) -> Result<(), Stop> {
        self.within(group).into_iter().try_for_each(|envelope| self.lose(envelope))
    }

    /// Proposes a new command, or retries an earlier one.
    pub(crate) fn propose(&mut self, leader: u64) -> Result<(), Stop> {
        let proposed = self.cluster.count(|it| matches!(it, Input::Propose { .. }));
        let mut command = ('a'..='z').take(MAX_COMMANDS).nth(proposed).map(String::from);
        if command.is_some() && self.chance(self.rates.host.retry) {
            let earlier = self.cluster.events.iter().filter_map(|event| match &event.trigger {
                Trigger::Local(input) if let Input::Propose { command } = &**input => Some(command),
                _ => None,
            });
            command = self.rng.choice(earlier.collect_vec()).cloned().or(command);
        }
        command.map_or(Ok(()), |command| self.give(leader, Input::Propose { command }))
    }

    pub(crate) fn read(&mut self, leader: u64) -> Result<(), Stop> {
        let id = self.cluster.next_read().filter(|id| *id <= MAX_READS);
        id.map_or(Ok(()), |id| self.give(leader, Input::Read { id }))
    }

    /// Proposes a [random membership change](Walk::changed_members).
    pub(crate) fn change(&mut self, leader: u64, about: Option<u64>) -> Result<(), Stop> {
        let members = self.changed_members(leader, about);
        self.change_to(leader, &members)
    }

    /// Returns a leader's membership with a random change, usually of one server. If `about` is set, it is that server.
    pub(crate) fn changed_members(&mut self, leader: u64, mut about: Option<u64>) -> Membership {
        let mut members = self.cluster.members(leader).clone();
        for _ in 0..if about.is_some() { 1 } else { self.pick(&[1, 1, 1, 1, 1, 2, 2, 3]) } {
            // Draw two servers and prefer a non-voter, so that removed servers tend to be added back.
            let ids = [self.any_server(), self.any_server()].map(NodeId);
            let id = ids.into_iter().find(|id| !members.voters.contains(id)).unwrap_or(ids[0]);
            let id = about.take().map_or(id, NodeId);
            let learns = self.has(Feature::Learners)
                && self.chance(if members.voters.contains(&id) { 40 } else { 20 });
            let (votes, learned) = (members.voters.remove(&id), members.learners.remove(&id));
            if learns && !learned {
                members.learners.insert(id);
            } else if !votes && !learns {
                members.voters.insert(id);
            }
        }
        members
    }

    pub(crate) fn change_to(&mut self, leader: u64, members: &Membership) -> Result<(), Stop> {
        let asked = self.cluster.count(|it| matches!(it, Input::ChangeMembers { .. }));
        if members.voters.is_empty() || asked >= MAX_CHANGES {
            return Ok(());
        }
        let [voters, learners] =
            [&members.voters, &members.learners].map(|ids| ids.iter().map(|id| id.0).collect());
        self.give(leader, Input::ChangeMembers { voters, learners })
    }

    /// Starts a leadership transfer. Half of the time its messages are lost, and it times out.
    pub(crate) fn transfer(&mut self, leader: u64) -> Result<(), Stop> {
        let to = self.any_server();
        self.give(leader, Input::Transfer { to })?;
        if to == leader || self.rng.bool() {
            self.lose_within(Group::of([leader, to]))?;
            self.give(leader, Input::EndTransfer)?;
        }
        Ok(())
    }

    /// Fails a server's open RPCs to the members of a group.
    pub(crate) fn fail_calls(&mut self, server: u64, group: Group) -> Result<(), Stop> {
        for call in self.cluster.calls(server) {
            if group.has(self.cluster.network.packet(call).to) {
                self.give(server, Stimulus::Failure(call))?;
            }
        }
        Ok(())
    }

    /// Takes one random action, such as a delivery, a timeout or a client request, and then injects random faults.
    pub(crate) fn single_step(&mut self) -> Result<(), Stop> {
        let server = self.any_server();
        if self.chance(80) && self.deliver(Group::ALL)? {
        } else if !self.cluster.view(server).calls.is_empty() && self.chance(30) {
            let peer = self.any_server();
            self.fail_calls(server, Group::of([peer]))?;
        } else if !self.cluster.leads(server) {
            if self.chance(40) {
                self.give(server, Input::ElectionTimeout)?;
            }
        } else if self.chance(self.rates.change) {
            self.change(server, None)?;
        } else if self.chance(self.rates.transfer) {
            self.transfer(server)?;
        } else if self.chance(40) {
            self.propose(server)?;
        } else {
            self.give(server, Input::Heartbeat)?;
        }
        self.inject_faults()
    }
}

/// Returns whether a step had a visible effect.
fn shows_effect(before: &View, response: &Response) -> bool {
    let Response::Done { view, sent, output, .. } = response else { return true };
    let signature =
        |it: &View| (it.term, it.role, it.leader, it.snapshot, it.last_index(), it.commit);
    !sent.is_empty() || !output.reads.is_empty() || signature(view) != signature(before)
}
