//! The random steps of a long run: messages that arrive, and the faults of its mix between them.

use std::sync::Arc;

use fastrand::Rng;
use itertools::Itertools as _;
use raft_core::{Membership, NodeId};
use raft_driver::{DriverError, Input, View};

use crate::cluster::capabilities::{Capabilities, Feature, Optional};
use crate::cluster::network::Fate;
use crate::cluster::{Cluster, Stimulus};
use crate::coverage::pairs::{Activity, Pair};
use crate::coverage::reach::Reach;
use crate::coverage::transitions::{self, Situations};
use crate::generator::fault_rates::{Mix, Order};
use crate::generator::step_faults::{Choice, errors};
use crate::safety_oracle::time::is_by_hand;
use crate::script::Trigger;
use crate::target::Hosts;
use crate::target::packet::Packet;
use crate::target::path::hash;
use crate::target::response::Reaction;

/// The most commands, reads and changes of the members in a run.
const MOST_COMMANDS: usize = 8;
const MOST_READS: u64 = 6;
const MOST_CHANGES: usize = 6;

/// The reason why a move ends early.
pub(crate) enum Stop {
    Driver(DriverError),
    /// The run has found what it was looking for, or cannot go on.
    Found,
}

/// What a run looks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Goal {
    /// The first wrong step.
    Cause,
    /// What follows from it.
    Damage,
}

impl Goal {
    pub(crate) fn ends(self, cluster: &Cluster) -> bool {
        cluster.is_over || (self == Goal::Cause && cluster.violations.cause().is_some())
    }
}

/// Servers that can talk to each other, or only in one direction.
#[derive(Clone, Copy)]
pub(crate) struct Group {
    /// The servers that are heard, and those that hear, as sets of bits.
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
    pub(crate) hosts: &'w mut Hosts<'d>,
    pub(crate) capabilities: &'w Capabilities,
    pub(crate) reach: &'w mut Reach,
    pub(crate) rng: &'w mut Rng,
    pub(crate) situations: &'w mut Situations,
    /// The most steps of a cluster that is kept.
    pub(crate) longest: usize,
    pub(crate) mix: Mix,
    pub(crate) goal: Goal,
    /// Whether timers fire only because time passes.
    pub(crate) is_timed: bool,
    /// A number that decides which jobs and which clocks are slow in this run.
    pub(crate) salt: u64,
    /// The server with a [late job](crate::generator::scenarios::late_job). None of its held jobs ends by chance.
    pub(crate) stalled: Option<u64>,
    /// The activities since the last commit.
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

    /// Gives a server a stimulus, if the protocol allows that now, and notes its situation.
    pub(crate) fn give(&mut self, server: u64, stimulus: impl Into<Stimulus>) -> Result<(), Stop> {
        let stimulus = stimulus.into();
        let input =
            if let Stimulus::Local(input) = &stimulus { Some(Arc::clone(input)) } else { None };
        if input.as_ref().is_some_and(|it| !self.capabilities.takes(it))
            || !self.cluster.allows(server, &stimulus)
        {
            return Ok(());
        }
        if let Some(input) = input.as_ref().filter(|it| self.is_timed && is_by_hand(it)) {
            return self.await_timer(server, input);
        }
        let mut outline = transitions::before(self.cluster, server, &stimulus);
        if !matches!(stimulus, Stimulus::Host(_)) {
            self.may_hold(server, outline)?;
            // A server may stop at any input.
            if !self.cluster.allows(server, &stimulus) {
                return Ok(());
            }
        }
        let before = Arc::clone(self.cluster.view(server));
        self.situations.count(outline);
        let (activity, ledger) =
            (Activity::of(self.cluster, server, &stimulus), &self.cluster.ledger);
        let (decided, reigns) = (ledger.decided(), ledger.reigns.len());
        let mut mishap = None;
        let errors = if self.mix.host.error > 0 { errors(self.cluster) } else { Vec::new() };
        let choose = |reaction: &Reaction| {
            outline = hash(&(outline, transitions::reaction(&before, reaction)));
            let mut choice = Choice { mix: self.mix, situations: self.situations, rng: self.rng };
            mishap = choice
                .error(reaction, outline, (server, &errors))
                .or_else(|| choice.crash(reaction, outline));
            mishap.clone()
        };
        let reaction =
            self.cluster.take(self.hosts, server, stimulus, choose).map_err(Stop::Driver)?;
        self.reach.note(self.cluster.host(server));
        let election = (self.cluster.ledger.reigns.len() > reigns).then_some(Activity::Election);
        activity.into_iter().chain(election).for_each(|it| self.meet(it));
        self.ongoing.retain(|_| self.cluster.ledger.decided() == decided);
        if let Some(optional) = input.as_deref().and_then(Optional::of) {
            *self.reach.effects.entry(optional).or_default() |= shows_effect(&before, &reaction);
        }
        if self.goal.ends(self.cluster) {
            return Err(Stop::Found);
        }
        let is_timeout = input.as_deref() == Some(&Input::ElectionTimeout);
        let step =
            transitions::Step { server, before: &before, reaction: &reaction, is_timeout, mishap };
        let situation = step.situation(self.cluster, outline);
        if situation.outline != outline {
            self.situations.count(outline);
        }
        if self.cluster.steps <= self.longest {
            self.situations.note(situation, self.cluster, server, self.rng);
        }
        Ok(())
    }

    /// Counts the meetings of a new activity with those that go on.
    pub(crate) fn meet(&mut self, second: Activity) {
        for &first in &self.ongoing {
            self.reach.pairs.add(Pair { first, second, timed: self.is_timed }, 1);
        }
        if !self.ongoing.contains(&second) {
            self.ongoing.push(second);
        }
    }

    /// Returns the letters that are under way within a group.
    pub(crate) fn within(&self, group: Group) -> Vec<usize> {
        let network = &self.cluster.network;
        network.under_way().filter(|letter| group.carries(network.packet(*letter))).collect()
    }

    /// Lets one message within a group arrive, or be lost; or else a job end. Returns whether there was one.
    pub(crate) fn deliver(&mut self, group: Group) -> Result<bool, Stop> {
        let letters = self.within(group);
        let Some(&first) = letters.first() else { return self.finish_job(group) };
        let letter = match (self.mix.order, self.pick(&letters)) {
            (Order::Sent, _) => first,
            (Order::OfConnections, any) => self.cluster.network.first_beside(any),
            (Order::Any, any) => any,
        };
        if self.chance(self.mix.loss) {
            self.lose(letter)?;
        } else {
            self.hand_in(letter)?;
        }
        Ok(true)
    }

    /// Lets a letter arrive. It is lost if its receiver does not take it.
    pub(crate) fn hand_in(&mut self, letter: usize) -> Result<(), Stop> {
        self.give(self.cluster.network.packet(letter).to, Stimulus::Arrival(letter))?;
        self.cluster.network.lose(letter);
        Ok(())
    }

    /// Loses a letter. On an ordered network its connection breaks.
    pub(crate) fn lose(&mut self, letter: usize) -> Result<(), Stop> {
        let network = &mut self.cluster.network;
        let (from, to) = (network.packet(letter).from, network.packet(letter).to);
        if !network.is_ordered {
            network.lose(letter);
        } else if network.letters[letter].fate == Fate::UnderWay {
            self.give(to, Input::broken_connection(from))?;
        }
        Ok(())
    }

    pub(crate) fn lose_within(&mut self, group: Group) -> Result<(), Stop> {
        self.within(group).into_iter().try_for_each(|letter| self.lose(letter))
    }

    /// Gives a server a new command, or an earlier one again.
    pub(crate) fn propose(&mut self, leader: u64) -> Result<(), Stop> {
        let proposed = self.cluster.count(|it| matches!(it, Input::Propose { .. }));
        let mut command = ('a'..='z').take(MOST_COMMANDS).nth(proposed).map(String::from);
        if command.is_some() && self.chance(self.mix.host.retry) {
            let earlier = self.cluster.events.iter().filter_map(|event| match &event.trigger {
                Trigger::Local(input) if let Input::Propose { command } = &**input => Some(command),
                _ => None,
            });
            command = self.rng.choice(earlier.collect_vec()).cloned().or(command);
        }
        command.map_or(Ok(()), |command| self.give(leader, Input::Propose { command }))
    }

    pub(crate) fn read(&mut self, leader: u64) -> Result<(), Stop> {
        let id = self.cluster.next_read().filter(|id| *id <= MOST_READS);
        id.map_or(Ok(()), |id| self.give(leader, Input::Read { id }))
    }

    /// Asks a leader for [other members](Walk::changed_members).
    pub(crate) fn change(&mut self, leader: u64, about: Option<u64>) -> Result<(), Stop> {
        let members = self.changed_members(leader, about);
        self.change_to(leader, &members)
    }

    /// Returns a leader's members with a random change: mostly one server more or less, which may be a given one.
    pub(crate) fn changed_members(&mut self, leader: u64, mut about: Option<u64>) -> Membership {
        let mut members = self.cluster.members(leader).clone();
        for _ in 0..if about.is_some() { 1 } else { self.pick(&[1, 1, 1, 1, 1, 2, 2, 3]) } {
            // A server that is gone comes back more often than by chance.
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
        if members.voters.is_empty() || asked >= MOST_CHANGES {
            return Ok(());
        }
        let [voters, learners] =
            [&members.voters, &members.learners].map(|ids| ids.iter().map(|id| id.0).collect());
        self.give(leader, Input::ChangeMembers { voters, learners })
    }

    /// Asks a leader to hand over. Half of the time its messages are lost, and the time for that runs out.
    pub(crate) fn transfer(&mut self, leader: u64) -> Result<(), Stop> {
        let to = self.any_server();
        self.give(leader, Input::Transfer { to })?;
        if to == leader || self.rng.bool() {
            self.lose_within(Group::of([leader, to]))?;
            self.give(leader, Input::EndTransfer)?;
        }
        Ok(())
    }

    /// Lets some open calls of a server into a group fail.
    pub(crate) fn fail_calls(&mut self, server: u64, group: Group) -> Result<(), Stop> {
        for call in self.cluster.calls(server) {
            if group.has(self.cluster.network.packet(call).to) {
                self.give(server, Stimulus::Failure(call))?;
            }
        }
        Ok(())
    }

    /// Takes one step, at any server.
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
        } else if self.chance(self.mix.change) {
            self.change(server, None)?;
        } else if self.chance(self.mix.transfer) {
            self.transfer(server)?;
        } else if self.chance(40) {
            self.propose(server)?;
        } else {
            self.give(server, Input::Heartbeat)?;
        }
        self.disturb()
    }
}

/// Returns whether others can see that a step has happened.
fn shows_effect(before: &View, reaction: &Reaction) -> bool {
    let Reaction::Done { view, sent, output, .. } = reaction else { return true };
    let outline =
        |it: &View| (it.term, it.role, it.leader, it.snapshot, it.last_index(), it.commit);
    !sent.is_empty() || !output.reads.is_empty() || outline(view) != outline(before)
}
