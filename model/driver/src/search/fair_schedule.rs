//! Bounded liveness under a fair schedule: **can recover** and **a transfer ends**, for learned servers.
//!
//! The schedule is that of raft-checker's `can_recover`, in the inputs of a driver. A majority is up, and all earlier
//! messages are lost. In each round, open calls fail, leaders send heartbeats, and every message arrives. While nobody
//! leads the newest term, the servers take turns at election timeouts. A leader gets a new command, which all members
//! that are up have to apply. Then, where transfers are explored, the leader has to hand over to each voter.

use std::collections::VecDeque;

use itertools::Itertools as _;
use raft_core::NodeId;
use raft_view::properties::{Property, PropertySet, liveness};

use crate::interface::output::Broken;
use crate::interface::view::{Role, View};
use crate::learning::automaton::{Automaton, Problem};
use crate::learning::event::{Cause, LAST_COMMAND, Local, command};
use crate::learning::symmetry::place;
use crate::learning::transitions::{State, StateId};
use crate::search::membership::KnownMembers;

/// A Raft gets this many times as many rounds as raft-core. Many Rafts repair one entry for each heartbeat.
const PATIENCE: usize = 3;

/// The most messages that arrive after one input. Some Rafts repeat a refused request at once, without end.
const MOST_ARRIVALS: usize = 100;

/// The most election timeouts of one server in a row.
const MOST_TIMEOUTS: usize = 4;

/// An attempt that fails.
pub(crate) struct Failure {
    pub(crate) property: Property,
    pub(crate) reason: String,
    /// Whether its last step breaks the property. Otherwise the servers are stuck.
    pub(crate) ends_in_violation: bool,
    /// Its steps, each with the state before it.
    pub(crate) steps: Vec<(StateId, Cause)>,
}

/// Returns whether one of these properties is checked by an [`attempt`] to recover.
pub(crate) fn needs_recovery(properties: PropertySet) -> bool {
    properties.contains(Property::CanRecover) || properties.contains(Property::TransferEnds)
}

/// Lets some servers recover alone. Returns how that fails, if it does.
pub(crate) fn attempt(
    automaton: &Automaton<'_, '_>,
    known: &KnownMembers,
    up: Vec<StateId>,
) -> Result<Option<Failure>, Problem> {
    let mut schedule = FairSchedule { automaton, known, up, steps: Vec::new(), broken: None };
    let leader = match schedule.recover()? {
        Ok(leader) => leader,
        Err(reason) => return Ok(Some(schedule.fail(Property::CanRecover, reason))),
    };
    if automaton.pool.bounds.transfers == 0 {
        return Ok(None);
    }
    let voters = schedule.members(leader, false);
    for target in voters.into_iter().filter(|target| *target != leader) {
        let mut schedule = schedule.clone();
        if !schedule.transfer(leader, target)? {
            let (from, to) = (schedule.state(leader).server, schedule.state(target).server);
            let reason = format!(
                "n{from} hands over to n{to}, which has its whole log, and n{to} is not elected."
            );
            return Ok(Some(schedule.fail(Property::TransferEnds, reason)));
        }
    }
    Ok(None)
}

/// Servers on a network that loses nothing between them. They are known by their places in `up`.
#[derive(Clone)]
struct FairSchedule<'a, 'p, 'd> {
    automaton: &'a Automaton<'p, 'd>,
    known: &'a KnownMembers,
    up: Vec<StateId>,
    steps: Vec<(StateId, Cause)>,
    /// The first panic, or other violation that the driver has reported.
    broken: Option<Broken>,
}

impl<'a> FairSchedule<'a, '_, '_> {
    /// Returns the leader under which the servers have recovered, or the reason why they do not.
    fn recover(&mut self) -> Result<Result<usize, String>, Problem> {
        let bounds = self.automaton.pool.bounds;
        self.give_to(|view| view.role == Role::Stopped, Local::Restart)?;
        self.give_to(|view| view.role == Role::Leader && bounds.transfers > 0, Local::EndTransfer)?;
        let rounds = PATIENCE * liveness::rounds_to_recover(place(bounds.servers) + 1);
        let (mut turn, mut accepted_in) = (0, None);
        for _ in 0..rounds {
            let before = self.views();
            self.heartbeats()?;
            if let Some(leader) = self.leader() {
                let all_have_applied = self.members_without_command(leader).is_empty();
                if all_have_applied && !self.is_joint(leader) && self.broken.is_none() {
                    return Ok(Ok(leader));
                }
                let view = &self.state(leader).view;
                if accepted_in != Some(view.term) {
                    self.give(leader, Cause::Local(Local::Propose(LAST_COMMAND)))?;
                    accepted_in = (self.state(leader).view != *view).then_some(view.term);
                }
                if self.views() == before {
                    break;
                }
            } else {
                let notices = |view: &View| view.role != Role::Leader && bounds.check_quorum;
                self.give_to(notices, Local::LeaderSilent)?;
                let (cycle, place) = (turn / self.up.len(), turn % self.up.len());
                self.campaign(place, 1 + cycle % MOST_TIMEOUTS)?;
                turn += 1;
            }
        }
        Ok(Err(self.reason(accepted_in.is_some())))
    }

    /// Lets a server campaign until it leads, or has had some timeouts in terms that no other one has. Not every Raft
    /// learns the newest term from refusals, and some drop the request that shows them a new one.
    fn campaign(&mut self, place: usize, mut timeouts: usize) -> Result<(), Problem> {
        let newest = self.views().iter().map(|view| view.term).max().unwrap_or(0);
        while timeouts > 0 && self.state(place).view.role != Role::Leader {
            let before = self.state(place).view.term;
            self.give(place, Cause::Local(Local::ElectionTimeout))?;
            let catches_up = (before + 1..=newest).contains(&self.state(place).view.term);
            timeouts -= usize::from(!catches_up);
        }
        Ok(())
    }

    fn reason(&self, accepted: bool) -> String {
        let Some(leader) = self.leader() else {
            return format!(
                "No leader is elected and stays, with up to {MOST_TIMEOUTS} timeouts of each server in a row."
            );
        };
        let (server, term) = (self.state(leader).server, self.state(leader).view.term);
        let lacking = self.members_without_command(leader).into_iter();
        let lacking = lacking.map(|place| format!("n{}", self.state(place).server)).join(" and ");
        if lacking.is_empty() {
            format!("n{server} leads term {term}, but never leaves the joint configuration.")
        } else if !self.members(leader, true).contains(&leader) {
            format!(
                "n{server} is removed and still leads. It commits nothing, and keeps the others from electing."
            )
        } else if accepted {
            format!(
                "n{server} leads term {term}, but its new command is never applied by {lacking}."
            )
        } else {
            format!("n{server} leads term {term}, but accepts no command.")
        }
    }

    /// Returns the members that are up and have not applied the new command.
    fn members_without_command(&self, leader: usize) -> Vec<usize> {
        let mut members = self.members(leader, true);
        members.retain(|it| !self.state(*it).view.commands.contains(&command(LAST_COMMAND)));
        members
    }

    fn transfer(&mut self, leader: usize, target: usize) -> Result<bool, Problem> {
        self.give(leader, Cause::Local(Local::Transfer(self.state(target).server)))?;
        for _ in 0..liveness::ROUNDS_TO_TRANSFER {
            if self.state(target).view.role == Role::Leader {
                return Ok(true);
            }
            self.heartbeats()?;
        }
        Ok(false)
    }

    fn fail(self, property: Property, reason: String) -> Failure {
        let ends_in_violation = self.broken.is_some();
        let (property, reason) =
            self.broken.map_or((property, reason), |it| (it.property, it.text));
        Failure { property, reason, ends_in_violation, steps: self.steps }
    }

    fn state(&self, place: usize) -> &'a State {
        self.automaton.table.state(self.up[place])
    }

    fn views(&self) -> Vec<&'a View> {
        (0..self.up.len()).map(|place| &*self.state(place).view).collect()
    }

    /// Returns the servers that are up and surely members in the eyes of a leader.
    fn members(&self, leader: usize, with_learners: bool) -> Vec<usize> {
        let view = &self.state(leader).view;
        let bounds = self.automaton.pool.bounds;
        let possible = self.known.configurations(view, view.last_index(), bounds);
        let is_member = |place: &usize| {
            let id = &NodeId(self.state(*place).server);
            possible
                .iter()
                .all(|it| it.voters.contains(id) || (with_learners && it.learners.contains(id)))
        };
        (0..self.up.len()).filter(is_member).collect()
    }

    fn is_joint(&self, leader: usize) -> bool {
        let latest = self.state(leader).view.log.iter().rfind(|entry| entry.voters.is_some());
        latest.is_some_and(|entry| !entry.old_voters.is_empty())
    }

    /// Returns the server that leads the newest term of its members.
    fn leader(&self) -> Option<usize> {
        let term = |place: usize| self.state(place).view.term;
        let leads = |place: &usize| self.state(*place).view.role == Role::Leader;
        let leader = (0..self.up.len()).filter(leads).max_by_key(|place| term(*place))?;
        let members = self.members(leader, true);
        members.into_iter().all(|member| term(member) <= term(leader)).then_some(leader)
    }

    fn heartbeats(&mut self) -> Result<(), Problem> {
        for place in 0..self.up.len() {
            for call in &self.state(place).calls {
                self.give(place, Cause::Fail(*call))?;
            }
        }
        self.give_to(|view| view.role == Role::Leader, Local::Heartbeat)
    }

    fn give_to(&mut self, gets: impl Fn(&View) -> bool, input: Local) -> Result<(), Problem> {
        for place in 0..self.up.len() {
            if gets(&self.state(place).view) {
                self.give(place, Cause::Local(input))?;
            }
        }
        Ok(())
    }

    /// Gives a server an input, and delivers all messages that follow from it.
    fn give(&mut self, place: usize, cause: Cause) -> Result<(), Problem> {
        let table = &self.automaton.table;
        let mut inputs = VecDeque::from([(place, cause)]);
        for _ in 0..=MOST_ARRIVALS {
            let Some((place, cause)) = inputs.pop_front().filter(|_| self.broken.is_none()) else {
                break;
            };
            if !table.reaches(self.up[place], cause) {
                continue;
            }
            let transition = self.automaton.step(self.up[place], cause.into())?;
            self.steps.push((self.up[place], cause));
            self.up[place] = transition.to;
            self.broken = transition.broken().cloned();
            for message in transition.messages() {
                let to = table.message(message).sent.to;
                let receiver = self.up.iter().position(|state| table.state(*state).server == to);
                inputs.extend(receiver.map(|place| (place, Cause::Receive(message))));
            }
        }
        Ok(())
    }
}
