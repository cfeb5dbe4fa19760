//! An attempt of a cluster to recover, under the fair schedule of raft-driver, and to go on working afterwards.

mod reads;

use std::sync::Arc;

use itertools::Itertools as _;
use raft_core::{Index, Membership, NodeId};
use raft_driver::parts::{FairSchedule, Majority, Prompt, Stall, counts_when_applied};
use raft_driver::{DriverError, HostInput, Input, Role, View};
use raft_view::properties::Property;

use crate::breach::{Breach, Check};
use crate::cluster::capabilities::{Capabilities, Feature};
use crate::cluster::conventions::Conventions;
use crate::cluster::network::Fate;
use crate::cluster::{Cluster, Stimulus};
use crate::safety_oracle::ledger::{decided_log, log};
use crate::target::Hosts;
use crate::target::path::place;

/// The most messages that arrive after one input. Some Rafts repeat a refused request at once, without end.
const MOST_ARRIVALS: usize = 100;

/// How often a leader is asked for a change before it counts as stuck.
const REQUESTS_FOR_A_CHANGE: usize = 8;

/// The election timeouts within which a majority recovers by its own timers, unless its driver says otherwise. Where one
/// server of three can win, and is the first to campaign in a third of all rounds, a right Raft needs more once in 10^10.
const TIMEOUTS_TO_RECOVER: u16 = 60;

/// The most passages of time in one attempt. Timers that are finer than this allows get no verdict.
const MOST_PASSAGES: usize = 20_000;

/// What a cluster is asked to do.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Trial {
    /// The servers that are up, in the order in which they campaign.
    pub(crate) up: Vec<u64>,
    /// Whether the leader then has to change the members and to hand over, where the driver offers that.
    pub(crate) goes_on: bool,
    /// Whether the schedule is [patient](FairSchedule::patient). Only then is a failure reported.
    pub(crate) is_patient: bool,
    pub(crate) manner: Manner,
}

/// How servers have to recover. Each way misses stalls that another one shows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Manner {
    /// A leader gets a command at once.
    #[default]
    Busy,
    /// Heartbeats alone have to bring all up to date [first](FairSchedule::quiet).
    Quiet,
    /// By their own timers.
    Timed,
}

impl Manner {
    /// Returns those in which the servers of a driver can be asked to recover.
    pub(crate) fn all(conventions: Conventions) -> impl Iterator<Item = Manner> {
        let quiet = conventions.recovers_quietly.then_some(Manner::Quiet);
        [Some(Manner::Busy), quiet, conventions.timing.map(|_| Manner::Timed)].into_iter().flatten()
    }
}

/// Returns all trials that a cluster has to pass, those with the most servers first.
///
/// The servers that are up have a majority of the latest committed configuration, and of every later one that one of
/// them may use. A server that lags behind has to follow them (thesis, 4.1), unless members count when applied.
pub(crate) fn trials(cluster: &Cluster) -> Vec<Trial> {
    let ledger = &cluster.ledger;
    let decided = decided_log(&ledger.history);
    let used = |id: &u64| {
        let server = &ledger.servers[place(*id)];
        let lags = counts_when_applied(ledger.latest(&decided));
        let known =
            if lags { server.commit.min(server.applied) } else { ledger.decided_in(log(server)) };
        ledger.from(log(server), known).skip(usize::from(!lags))
    };
    let suffices = |up: &Vec<u64>| {
        let mut used = up.iter().flat_map(used).chain([ledger.latest(&decided)]);
        used.all(|members| members.has_majority(|id| up.contains(&id.0)))
    };
    let all = cluster.ids().powerset().filter(|up| !ledger.members_are_hidden && suffices(up));
    let trial =
        |up: Vec<u64>| Trial { goes_on: up.len() == ledger.servers.len(), up, ..Trial::default() };
    all.map(trial).sorted_by_key(|trial| std::cmp::Reverse(trial.up.len())).collect()
}

/// Returns the trials in which each server is needed, and the one in which all have to catch up.
pub(crate) fn hardest_trials(cluster: &Cluster) -> Vec<Trial> {
    let all = trials(cluster);
    let has_spare = |Trial { up, .. }: &Trial| {
        all.iter().any(|it| it.up.len() < up.len() && it.up.iter().all(|id| up.contains(id)))
    };
    all.iter().filter(|trial| trial.goes_on || !has_spare(trial)).cloned().collect()
}

/// Returns whether a cluster has to pass a trial with these servers.
pub(crate) fn is_fair(cluster: &Cluster, trial: &Trial) -> bool {
    trials(cluster).iter().any(|it| it.up.iter().eq(trial.up.iter().sorted()))
}

/// Makes a trial. A stall is noted as a breach at the step before the attempt.
pub(crate) fn attempt(
    cluster: &mut Cluster,
    hosts: &mut Hosts<'_>,
    capabilities: &Capabilities,
    trial: &Trial,
) -> Result<(), DriverError> {
    let step = cluster.steps;
    // The members may turn out to need a server that is down: a stopped server may have stored a change in its last
    // step, and any server may pass on an earlier request only now.
    let may_surprise =
        capabilities.conventions.asks_any_server || cluster.ledger.has_stopped.contains(&true);
    let mut attempt = Attempt { cluster, hosts, capabilities, trial, load: Load::None };
    match attempt.release().and_then(|()| attempt.lose_messages()).and_then(|()| attempt.run()) {
        Ok(()) | Err(End::Over) => Ok(()),
        Err(End::Driver(error)) => Err(error),
        Err(End::Stall(_)) if may_surprise && !is_fair(cluster, trial) => Ok(()),
        Err(End::Stall(breach)) => {
            cluster.violations.all.push(Arc::new(Breach { step, ..breach }));
            cluster.is_over = true;
            Ok(())
        }
    }
}

enum End {
    Driver(DriverError),
    /// A step has ended the run.
    Over,
    Stall(Breach),
}

impl End {
    fn of(stall: &Stall) -> End {
        End::Stall(Breach::new(Property::CanRecover, stall.to_string()).by(stall.name()))
    }
}

struct Attempt<'a, 'd> {
    cluster: &'a mut Cluster,
    hosts: &'a mut Hosts<'d>,
    capabilities: &'a Capabilities,
    trial: &'a Trial,
    /// What goes on during the present transfer.
    load: Load,
}

/// What a leader that hands over has to cope with (thesis, 3.10).
#[derive(Clone, Copy, PartialEq, Eq)]
enum Load {
    None,
    /// A client proposes a command before any message has arrived.
    Command,
    /// The target has jobs for a command still waiting. They end as soon as all messages have arrived.
    SlowTarget,
}

impl Attempt<'_, '_> {
    fn schedule(&mut self) -> FairSchedule<'_, Self> {
        let (size, is_patient) = (self.cluster.ledger.servers.len(), self.trial.is_patient);
        let is_quiet = self.trial.manner == Manner::Quiet;
        let schedule = FairSchedule::new(self, size);
        let schedule = if is_quiet { schedule.quiet() } else { schedule };
        if is_patient { schedule.patient() } else { schedule }
    }

    fn run(&mut self) -> Result<(), End> {
        let capabilities = self.capabilities;
        if self.trial.manner == Manner::Timed {
            return self.recover_in_time();
        }
        let leader = self.recover()?;
        self.read_everywhere(leader)?;
        if self.trial.goes_on
            && capabilities.has(Feature::Members)
            && !capabilities.conventions.hides_members
        {
            self.change()?;
        }
        let loads = [
            (Load::None, Feature::Transfers),
            (Load::Command, Feature::Outcomes),
            (Load::SlowTarget, Feature::Jobs),
        ];
        for (load, feature) in loads {
            if self.trial.goes_on
                && capabilities.has(Feature::Transfers)
                && capabilities.has(feature)
            {
                self.load = load;
                self.transfer()?;
            }
        }
        Ok(())
    }

    /// Asks the leader to hand over, once all voters have its whole log.
    fn transfer(&mut self) -> Result<(), End> {
        let leader = self.recover()?;
        let voters = self.schedule().members(leader, false);
        let is_calm = |view: &View| view.applied == self.view(leader).last_index();
        if !voters.contains(&leader) || !voters.iter().all(|voter| is_calm(self.view(*voter))) {
            return Ok(());
        }
        let Some(&target) = voters.iter().find(|voter| **voter != leader) else { return Ok(()) };
        let (from, to) = (self.trial.up[leader], self.trial.up[target]);
        let (reigns, members) =
            (self.cluster.ledger.reigns.len(), self.cluster.members(from).clone());
        let Some(reason) = self.schedule().transfer(leader, target)? else { return Ok(()) };
        // An earlier request that was passed on only now may have undone or prevented it.
        let has_led = self.cluster.ledger.reigns.iter().skip(reigns).any(|it| it.leader.0 == to);
        if self.capabilities.conventions.asks_any_server
            && (has_led || *self.cluster.members(from) != members)
        {
            return Ok(());
        }
        let fails = |when| {
            format!("n{from} transfers leadership to n{to} while {when}, but n{to} is not elected.")
        };
        let (variety, reason) = match self.load {
            Load::None => ("", reason),
            Load::Command => ("with a command", fails("a client proposes")),
            Load::SlowTarget => ("slow target", fails("the target's jobs are pending")),
        };
        Err(End::Stall(Breach::new(Property::TransferEnds, reason).by(variety)))
    }

    /// Gives a leader the request to hand over, with the present load.
    fn ask_for_transfer(&mut self, leader: u64, to: u64) -> Result<(), End> {
        let transfer = Stimulus::from(Input::Transfer { to });
        match self.load {
            Load::None => self.take(leader, transfer),
            Load::Command => {
                let first = self.first_new_letter();
                self.step(leader, transfer)?;
                self.step(leader, Input::Propose { command: "p".to_owned() }.into())?;
                self.deliver_from(first)
            }
            Load::SlowTarget => {
                for kind in self.capabilities.offers.jobs.iter().cloned() {
                    self.step(to, HostInput::Hold { kind }.into())?;
                }
                self.take(leader, Input::Propose { command: "q".to_owned() }.into())?;
                self.take(leader, transfer)?;
                self.take(to, HostInput::Release.into())
            }
        }
    }

    fn recover(&mut self) -> Result<usize, End> {
        self.schedule().recover_or_stall()?.map_err(|stall| End::of(&stall))
    }

    /// Lets time pass from one timer to the next, the same on all servers that are up. Messages take no time.
    fn recover_in_time(&mut self) -> Result<(), End> {
        // Without `timer`, all timers would fire together, and any Raft would split its votes.
        let Some(clocks) = self.cluster.clocks.filter(|_| self.hosts.shows_timers) else {
            return Ok(());
        };
        let stated = u64::from(clocks.timing.recovery.unwrap_or(TIMEOUTS_TO_RECOVER));
        let timeouts = if self.trial.is_patient { stated } else { stated.div_ceil(3) };
        let (mut now, mut next_care, mut asked_in) = (0, 0, None);
        for _ in 0..MOST_PASSAGES {
            // Once in each election timeout, calls time out, stopped servers start, and the client asks again.
            if now >= next_care {
                for place in 0..self.trial.up.len() {
                    self.give(place, Prompt::FailCalls)?;
                    if self.view(place).role == Role::Stopped {
                        self.give(place, Prompt::Restart)?;
                    }
                }
                (next_care, asked_in) = (now + clocks.timeout(), None);
            }
            if let Some(leader) = self.schedule().leader() {
                let term = self.view(leader).term;
                if self.schedule().has_recovered(leader) {
                    break;
                } else if asked_in.replace(term) != Some(term) {
                    self.give(leader, Prompt::Propose)?;
                    continue;
                }
            }
            if now >= timeouts * clocks.timeout() {
                // Timers are to blame only if the servers can recover at all.
                self.recover()?;
                // No stall is reported before a patient trial has waited the whole time.
                return Err(End::of(&Stall::TooLate { timeouts: stated }));
            }
            let timers = self.trial.up.iter().filter_map(|id| self.cluster.host(*id).timer);
            let ms = timers.fold(next_care - now, u64::min);
            self.pass_time(ms)?;
            now += ms;
        }
        Ok(())
    }

    /// Lets all servers that are up wait, and delivers what they send.
    fn pass_time(&mut self, ms: u64) -> Result<(), End> {
        let first = self.first_new_letter();
        self.trial.up.iter().try_for_each(|id| self.step(*id, HostInput::Wait { ms }.into()))?;
        self.deliver_from(first)
    }

    /// Asks for the removal of a follower, as long as there are three voters. That has worked in a calm cluster.
    fn change(&mut self) -> Result<(), End> {
        let mut asked: Option<(u64, Membership)> = None;
        for command in ('a'..='y').rev().take(REQUESTS_FOR_A_CHANGE) {
            let place = self.recover()?;
            let (leader, members) =
                (self.trial.up[place], self.configurations(place, u64::MAX).remove(0));
            let other = members.voters.iter().rfind(|id| id.0 != leader);
            let is_asked = members.voters.len() >= 3 && members.voters.contains(&NodeId(leader));
            if !is_asked || asked.as_ref().is_some_and(|(_, before)| *before != members) {
                return Ok(());
            }
            let voters =
                members.voters.iter().filter(|id| Some(*id) != other).map(|id| id.0).collect();
            let learners = members.learners.iter().map(|id| id.0).collect();
            if asked.is_some() {
                // A leader may wait for a commit in its own term.
                self.take(leader, Input::Propose { command: command.to_string() }.into())?;
                self.take(leader, Input::Heartbeat.into())?;
            }
            self.take(leader, Input::ChangeMembers { voters, learners }.into())?;
            asked = Some((leader, members));
        }
        let leader = asked.map_or(0, |(leader, _)| leader);
        let reason = format!("n{leader} leads and commits, but refuses to remove a server.");
        Err(End::Stall(Breach::new(Check::MembersCanChange, reason)))
    }

    /// Lets all jobs end: no fault goes on in a recovery.
    fn release(&mut self) -> Result<(), End> {
        self.trial.up.iter().try_for_each(|id| self.step(*id, HostInput::Release.into()))
    }

    fn lose_messages(&mut self) -> Result<(), End> {
        for letter in self.cluster.network.under_way().collect_vec() {
            let network = &mut self.cluster.network;
            let (from, to) = (network.packet(letter).from, network.packet(letter).to);
            if !network.is_ordered {
                network.lose(letter);
            } else if network.under_way().contains(&letter) && self.trial.up.contains(&to) {
                self.step(to, Input::broken_connection(from).into())?;
            }
        }
        Ok(())
    }

    fn step(&mut self, server: u64, stimulus: Stimulus) -> Result<(), End> {
        if self.cluster.allows(server, &stimulus) {
            self.cluster.take(self.hosts, server, stimulus, |_| None).map_err(End::Driver)?;
        }
        if self.cluster.is_over { Err(End::Over) } else { Ok(()) }
    }

    /// Takes a step, and delivers all messages that follow from it.
    fn take(&mut self, server: u64, stimulus: Stimulus) -> Result<(), End> {
        let first = self.first_new_letter();
        self.step(server, stimulus)?;
        self.deliver_from(first)
    }

    /// Returns the first letter to deliver after the next step. An ordered network loses nothing, so it may still have
    /// letters of an earlier one.
    fn first_new_letter(&self) -> usize {
        let network = &self.cluster.network;
        if network.is_ordered { 0 } else { network.letters.len() }
    }

    /// Delivers the letters from this one on, and those that follow from them.
    fn deliver_from(&mut self, mut next: usize) -> Result<(), End> {
        let mut arrivals = 0;
        while let Some(letter) =
            self.cluster.network.letters.get(next).filter(|_| arrivals < MOST_ARRIVALS)
        {
            let (from, to, up) = (letter.packet.from, letter.packet.to, &self.trial.up);
            if letter.fate == Fate::UnderWay && up.contains(&from) && up.contains(&to) {
                self.step(to, Stimulus::Arrival(next))?;
                self.cluster.network.lose(next);
                arrivals += 1;
            }
            next += 1;
        }
        Ok(())
    }
}

impl Majority for Attempt<'_, '_> {
    type Error = End;

    fn servers(&self) -> &[u64] {
        &self.trial.up
    }

    fn view(&self, place: usize) -> &Arc<View> {
        self.cluster.view(self.trial.up[place])
    }

    fn configurations(&self, at: usize, index: u64) -> Vec<Membership> {
        let log = self.cluster.log(self.trial.up[at]);
        self.cluster.ledger.from(log, Index(index)).cloned().collect()
    }

    fn give(&mut self, place: usize, prompt: Prompt) -> Result<(), End> {
        let server = self.trial.up[place];
        let input = match prompt {
            Prompt::FailCalls => {
                let mut calls = self.cluster.calls(server).into_iter();
                return calls.try_for_each(|call| self.take(server, Stimulus::Failure(call)));
            }
            Prompt::Restart => Input::Restart { writes: None },
            Prompt::Heartbeat => Input::Heartbeat,
            Prompt::CheckQuorum => Input::CheckQuorum,
            Prompt::LeaderSilent => Input::LeaderSilent,
            Prompt::ElectionTimeout => Input::ElectionTimeout,
            Prompt::Propose => Input::Propose { command: "z".to_owned() },
            Prompt::Transfer(to) => return self.ask_for_transfer(server, to),
            Prompt::EndTransfer => Input::EndTransfer,
        };
        let is_needed = match input {
            Input::EndTransfer => self.cluster.count(|it| matches!(it, Input::Transfer { .. })) > 0,
            Input::LeaderSilent => {
                self.trial.is_patient || self.capabilities.has(Feature::LeaderSilent)
            }
            _ => true,
        };
        if is_needed && self.capabilities.takes(&input) {
            self.take(server, input.into())
        } else {
            Ok(())
        }
    }
}
