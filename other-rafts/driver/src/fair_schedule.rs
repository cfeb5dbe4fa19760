//! Bounded liveness under a fair schedule: **can recover** and **a transfer ends**.
//!
//! The schedule is that of raft-checker's `can_recover`, in the inputs of a driver. A majority is up, and all earlier
//! messages are lost. In each round, open calls fail, leaders send heartbeats, and every message arrives. While nobody
//! leads the newest term, the servers take turns at election timeouts. A leader gets a new command, which all members
//! that are up have to apply. Then, where transfers are explored, the leader has to transfer leadership to each voter.

use std::sync::Arc;

use raft_core::{Membership, NodeId};
use raft_view::properties::liveness;

use crate::interface::view::{Role, View};
use crate::learning::event::{LAST_COMMAND, command};
use crate::stall::{MAX_TIMEOUTS, Stall};

/// A Raft gets this many times as many rounds as raft-core. Many Rafts repair one entry for each heartbeat.
const RECOVERY_ROUNDS_FACTOR: usize = 3;

/// What the schedule does to a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Prompt {
    /// It starts again.
    Restart,
    /// Its open calls fail.
    FailCalls,
    /// Its heartbeat timer runs out.
    Heartbeat,
    /// It checks whether a majority has answered.
    CheckQuorum,
    /// It notices that its leader is silent.
    LeaderSilent,
    /// Its election timer runs out.
    ElectionTimeout,
    /// It gets the new command, `z`.
    Propose,
    /// It is asked to transfer leadership to this server.
    Transfer(u64),
    /// The time for its transfer is over.
    EndTransfer,
}

/// Servers on a network that loses nothing between them. They are known by their places, from 0 on.
pub trait Majority {
    /// What ends an attempt without a result.
    type Error;

    /// Returns the numbers of the servers.
    fn servers(&self) -> &[u64];

    /// Returns the view of a server.
    fn view(&self, place: usize) -> &Arc<View>;

    /// Returns the configurations that a server may have at an index of its log, and those after it.
    fn configurations(&self, place: usize, index: u64) -> Vec<Membership>;

    /// Prompts a server, and delivers all messages that follow from that.
    ///
    /// # Errors
    ///
    /// If the attempt cannot go on.
    fn give(&mut self, place: usize, prompt: Prompt) -> Result<(), Self::Error>;
}

/// The schedule, at work on some servers.
pub struct FairSchedule<'m, M> {
    up: &'m mut M,
    rounds: usize,
    trusts_views: bool,
    is_quiet: bool,
}

impl<'m, M: Majority> FairSchedule<'m, M> {
    /// Returns the schedule for a majority of a cluster of so many servers. It gives up after a round that changes no
    /// view.
    pub fn new(up: &'m mut M, servers: usize) -> Self {
        let rounds = RECOVERY_ROUNDS_FACTOR * liveness::rounds_to_recover(servers);
        FairSchedule { up, rounds, trusts_views: true, is_quiet: false }
    }

    /// Returns a schedule with more rounds, which takes them all: a server may count where its view does not show it.
    pub fn patient(self) -> Self {
        FairSchedule { rounds: RECOVERY_ROUNDS_FACTOR * self.rounds, trusts_views: false, ..self }
    }

    /// Returns a schedule in which heartbeats alone have to bring a leader's last entry to all members, before it gets
    /// the new command. A leader without an entry of its own term may wait for one (paper, 5.4.2).
    pub fn quiet(self) -> Self {
        FairSchedule { is_quiet: true, ..self }
    }

    /// Does what [`FairSchedule::recover_or_stall`] does, for a caller that only shows the reason.
    ///
    /// # Errors
    ///
    /// Those of [`Majority::give`].
    pub fn recover(&mut self) -> Result<Result<usize, String>, M::Error> {
        Ok(self.recover_or_stall()?.map_err(|stall| stall.to_string()))
    }

    /// Returns the leader under which the servers have recovered, or the reason why they do not.
    ///
    /// # Errors
    ///
    /// Those of [`Majority::give`].
    pub fn recover_or_stall(&mut self) -> Result<Result<usize, Stall>, M::Error> {
        self.give_to(|view| view.role == Role::Leader, Prompt::EndTransfer)?;
        let (mut turn, mut accepted_in) = (0, None);
        // It is told only if the command mends it. Any other stall is worse.
        let (mut is_quiet, mut idleness) = (self.is_quiet, None);
        for _ in 0..self.rounds {
            self.give_to(|view| view.role == Role::Stopped, Prompt::Restart)?;
            let before = self.views();
            self.heartbeats()?;
            if let Some(leader) = self.leader() {
                if self.has_recovered(leader) {
                    return Ok(idleness.map_or(Ok(leader), Err));
                }
                if std::mem::take(&mut is_quiet) {
                    idleness = self.catch_up_quietly(leader)?;
                    if self.leader() != Some(leader) {
                        continue;
                    }
                }
                let view = Arc::clone(self.up.view(leader));
                if accepted_in != Some(view.term) {
                    self.up.give(leader, Prompt::Propose)?;
                    accepted_in = self.has_accepted(&view, leader).then_some(view.term);
                }
                if self.trusts_views && self.views() == before {
                    break;
                }
            } else {
                for place in self.places() {
                    if self.up.view(place).role == Role::Leader && !self.has_majority(place) {
                        self.up.give(place, Prompt::CheckQuorum)?;
                    }
                }
                self.give_to(|view| view.role != Role::Leader, Prompt::LeaderSilent)?;
                let (cycle, place) = (turn / self.places().len(), turn % self.places().len());
                // Later turns of a patient schedule come in other orders, as those of random timers would.
                let is_late = !self.trusts_views && turn > self.rounds / RECOVERY_ROUNDS_FACTOR;
                let place =
                    if is_late { (turn * turn / 7 + cycle) % self.places().len() } else { place };
                self.campaign(place, 1 + cycle % MAX_TIMEOUTS)?;
                turn += 1;
            }
        }
        Ok(Err(self.stall(accepted_in.is_some())))
    }

    /// Returns whether all members that are up have applied the new command, outside a joint configuration.
    pub fn has_recovered(&self, leader: usize) -> bool {
        self.members_without_command(leader).is_empty() && !self.is_joint(leader)
    }

    /// Gives heartbeats until no member lags behind a leader. Returns the stall if some still do.
    fn catch_up_quietly(&mut self, leader: usize) -> Result<Option<Stall>, M::Error> {
        for _ in 0..self.rounds {
            let before = self.views();
            if self.idleness(leader).is_none() {
                break;
            }
            self.heartbeats()?;
            if self.trusts_views && self.views() == before {
                break;
            }
        }
        Ok(self.idleness(leader))
    }

    /// Returns the stall that a cluster has if its members stay as far behind a leader as they are.
    fn idleness(&self, leader: usize) -> Option<Stall> {
        let view = self.up.view(leader);
        let last_term = view.log.last().map_or(view.snapshot.term, |entry| entry.term);
        if last_term != view.term || self.leader() != Some(leader) {
            return None;
        }
        let index = view.last_index();
        // Not every state machine gets the entries without a command.
        let entries = (view.snapshot.index + 1..).zip(&view.log);
        let last_command = entries.filter(|(_, it)| it.command.is_some()).last();
        let lags = |it: &View| {
            it.role != Role::Stopped
                && (it.commit.max(it.snapshot.index) < index
                    || it.applied < last_command.map_or(0, |(index, _)| index)
                    || it.commands.len() < view.commands.len())
        };
        let members = self.members(leader, true).into_iter().filter(|it| lags(self.up.view(*it)));
        let lacking: Vec<u64> = members.map(|it| self.up.servers()[it]).collect();
        let leader = self.up.servers()[leader];
        (!lacking.is_empty()).then_some(Stall::OnlyByCommand { leader, index, lacking })
    }

    /// Returns whether a leader that had this view has taken up the new command.
    fn has_accepted(&self, before: &View, leader: usize) -> bool {
        let after = self.up.view(leader);
        let shows_log = after.last_index() > 0;
        if shows_log && !self.trusts_views {
            after.last_index() > before.last_index()
        } else {
            **after != *before
        }
    }

    /// Lets a server campaign until it leads, or has had some timeouts in terms that no other one has. Not every Raft
    /// learns the newest term from refusals, and some drop the request that shows them a new one.
    fn campaign(&mut self, place: usize, mut timeouts: usize) -> Result<(), M::Error> {
        let newest = self.views().iter().map(|view| view.term).max().unwrap_or(0);
        while timeouts > 0 && self.up.view(place).role != Role::Leader {
            let before = self.up.view(place).term;
            self.up.give(place, Prompt::ElectionTimeout)?;
            let catches_up = (before + 1..=newest).contains(&self.up.view(place).term);
            timeouts -= usize::from(!catches_up);
        }
        Ok(())
    }

    fn stall(&self, accepted: bool) -> Stall {
        let Some(place) = self.leader() else { return Stall::NoLeader };
        let (leader, term) = (self.up.servers()[place], self.up.view(place).term);
        let lacking = self.members_without_command(place);
        if lacking.is_empty() {
            Stall::JointConfiguration { leader, term }
        } else if !self.members(place, true).contains(&place) {
            Stall::RemovedLeader { leader }
        } else if accepted {
            let lacking = lacking.into_iter().map(|it| self.up.servers()[it]).collect();
            Stall::NoProgress { leader, term, lacking }
        } else {
            Stall::NoCommand { leader, term }
        }
    }

    /// Returns the members that are up and have not applied the new command.
    fn members_without_command(&self, leader: usize) -> Vec<usize> {
        let mut members = self.members(leader, true);
        members.retain(|it| !self.up.view(*it).commands.contains(&command(LAST_COMMAND)));
        members
    }

    /// Asks a leader that has recovered to transfer leadership. Returns the reason if the target does not come to lead.
    ///
    /// # Errors
    ///
    /// Those of [`Majority::give`].
    pub fn transfer(&mut self, leader: usize, target: usize) -> Result<Option<String>, M::Error> {
        let (from, to) = (self.up.servers()[leader], self.up.servers()[target]);
        self.up.give(leader, Prompt::Transfer(to))?;
        for _ in 0..liveness::ROUNDS_TO_TRANSFER {
            if self.up.view(target).role == Role::Leader {
                return Ok(None);
            }
            self.heartbeats()?;
        }
        Ok(Some(format!(
            "n{from} transfers leadership to n{to}, which is up to date, but n{to} is not elected."
        )))
    }

    /// Returns the servers that are up and surely members in the eyes of a leader.
    pub fn members(&self, leader: usize, with_learners: bool) -> Vec<usize> {
        let possible = self.up.configurations(leader, self.up.view(leader).last_index());
        let is_member = |place: &usize| {
            let id = &NodeId(self.up.servers()[*place]);
            possible
                .iter()
                .all(|it| it.voters.contains(id) || (with_learners && it.learners.contains(id)))
        };
        self.places().filter(is_member).collect()
    }

    fn places(&self) -> std::ops::Range<usize> {
        0..self.up.servers().len()
    }

    fn views(&self) -> Vec<Arc<View>> {
        self.places().map(|place| Arc::clone(self.up.view(place))).collect()
    }

    fn is_joint(&self, leader: usize) -> bool {
        let latest = self.up.view(leader).log.iter().rfind(|entry| entry.voters.is_some());
        latest.is_some_and(|entry| !entry.old_voters.is_empty())
    }

    /// Returns the server that leads the newest term of its members. During a change, the former voters count too.
    pub fn leader(&self) -> Option<usize> {
        let term = |place: usize| self.up.view(place).term;
        let leads =
            |place: &usize| self.up.view(*place).role == Role::Leader && self.has_majority(*place);
        let leader = self.places().filter(leads).max_by_key(|place| term(*place))?;
        let view = self.up.view(leader);
        let used = self.up.configurations(leader, view.commit.min(view.applied));
        let mut entries = (view.snapshot.index + 1..).zip(&view.log);
        let is_changing = entries.any(|(index, it)| index > view.applied && it.voters.is_some());
        let is_needed = |place: &usize| {
            is_changing && used.iter().any(|it| it.is_voter(NodeId(self.up.servers()[*place])))
        };
        let mut members =
            self.members(leader, true).into_iter().chain(self.places().filter(is_needed));
        members.all(|member| term(member) <= term(leader)).then_some(leader)
    }

    /// Returns whether the servers that are up are a majority in the eyes of one. A deposed leader may have stale members.
    fn has_majority(&self, place: usize) -> bool {
        let possible = self.up.configurations(place, self.up.view(place).last_index());
        possible.iter().any(|members| members.has_majority(|id| self.up.servers().contains(&id.0)))
    }

    fn heartbeats(&mut self) -> Result<(), M::Error> {
        self.give_to(|view| !view.calls.is_empty(), Prompt::FailCalls)?;
        self.give_to(|view| view.role == Role::Leader, Prompt::Heartbeat)
    }

    fn give_to(&mut self, gets: impl Fn(&View) -> bool, prompt: Prompt) -> Result<(), M::Error> {
        for place in self.places() {
            if gets(self.up.view(place)) {
                self.up.give(place, prompt)?;
            }
        }
        Ok(())
    }
}
