//! Detects stalls. Once faults stop, a majority must *recover*: elect a leader, commit and serve requests. See [`attempt`].
//!
//! Invariants, which prevent false alarms:
//! - Only servers that form a majority of every membership in use are required to recover.
//! - The schedule is fair: raft-driver's [`FairSchedule`] delivers their messages and gives each a turn to campaign.
//! - Random runs use a short schedule. A stall is reported only if the long, *patient* schedule confirms it.

mod reads;

use std::sync::Arc;

use itertools::Itertools as _;
use raft_core::{Index, Membership, NodeId};
use raft_driver::parts::{FairSchedule, Majority, Prompt, Stall, counts_when_applied};
use raft_driver::{DriverError, HostInput, Input, Role, View};
use raft_view::properties::Property;

use crate::breach::{Breach, Check};
use crate::cluster::{Capabilities, Cluster, Conventions, Delivery, Feature, Stimulus};
use crate::fuzz_target::{Target, place};
use crate::safety_oracle::ghost_state::{decided_log, log};

/// The maximum number of deliveries after one input. Some Rafts retry a rejected request immediately, forever.
const MAX_ARRIVALS: usize = 100;

/// A leader that ignores this many requests for a membership change is reported as stalled.
const REQUESTS_FOR_A_CHANGE: usize = 8;

/// The default number of election timeouts allowed for a recovery in virtual time. If only one server of three can
/// win, and it campaigns first in a third of the rounds, a correct Raft exceeds this about once in 10^10 attempts.
const TIMEOUTS_TO_RECOVER: u16 = 60;

/// The maximum number of clock advances in one attempt. If the timers need more, the attempt ends without a verdict.
const MAX_INTERVALS: usize = 20_000;

/// The parameters of one recovery attempt.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Recovery {
    /// The servers that are up, in the order in which they campaign.
    pub(crate) up: Vec<u64>,
    /// Whether the leader must then also change the membership and transfer leadership, if the driver supports that.
    pub(crate) does_admin: bool,
    /// Whether to use the [long schedule](FairSchedule::patient), which must confirm a stall before it is reported.
    pub(crate) is_patient: bool,
    pub(crate) workload: Workload,
}

/// What drives a recovery. Each workload exposes stalls that the others miss.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Workload {
    /// A client proposes a command as soon as there is a leader.
    #[default]
    Busy,
    /// Heartbeats alone must bring all servers up to date [before any command](FairSchedule::quiet).
    Quiet,
    /// Virtual time passes, and the servers' own timers must elect a leader.
    Timed,
}

impl Workload {
    pub(crate) fn all(conventions: Conventions) -> impl Iterator<Item = Workload> {
        let quiet = conventions.recovers_quietly.then_some(Workload::Quiet);
        [Some(Workload::Busy), quiet, conventions.timing.map(|_| Workload::Timed)]
            .into_iter()
            .flatten()
    }
}

/// Returns one recovery attempt for each set of servers that must be able to recover, largest set first.
///
/// Each set is a majority of the latest committed configuration, and of every later one that its servers may use. A lagging
/// server must follow a leader outside its older configuration (thesis, 4.1), unless changes take effect only when applied.
pub(crate) fn recoveries(cluster: &Cluster) -> Vec<Recovery> {
    let ghost = &cluster.ghost;
    let decided = decided_log(&ghost.history);
    let used = |id: &u64| {
        let server = &ghost.servers[place(*id)];
        let lags = counts_when_applied(ghost.latest(&decided));
        let known =
            if lags { server.commit.min(server.applied) } else { ghost.decided_in(log(server)) };
        ghost.from(log(server), known).skip(usize::from(!lags))
    };
    let suffices = |up: &Vec<u64>| {
        let mut used = up.iter().flat_map(used).chain([ghost.latest(&decided)]);
        used.all(|members| members.has_majority(|id| up.contains(&id.0)))
    };
    let all = cluster.ids().powerset().filter(|up| !ghost.members_are_hidden && suffices(up));
    let recovery = |up: Vec<u64>| Recovery {
        does_admin: up.len() == ghost.servers.len(),
        up,
        ..Recovery::default()
    };
    all.map(recovery).sorted_by_key(|recovery| std::cmp::Reverse(recovery.up.len())).collect()
}

/// Returns the recovery attempts in which no running server is redundant, and the attempt with all servers running.
pub(crate) fn hardest_recoveries(cluster: &Cluster) -> Vec<Recovery> {
    let all = recoveries(cluster);
    let has_spare = |Recovery { up, .. }: &Recovery| {
        all.iter().any(|it| it.up.len() < up.len() && it.up.iter().all(|id| up.contains(id)))
    };
    all.iter().filter(|recovery| recovery.does_admin || !has_spare(recovery)).cloned().collect()
}

/// Returns whether this set of servers is required to recover.
pub(crate) fn is_required(cluster: &Cluster, recovery: &Recovery) -> bool {
    recoveries(cluster).iter().any(|it| it.up.iter().eq(recovery.up.iter().sorted()))
}

/// Attempts a recovery. If it fails, records a stall at the last step before the attempt.
pub(crate) fn attempt(
    cluster: &mut Cluster,
    target: &mut Target<'_>,
    capabilities: &Capabilities,
    recovery: &Recovery,
) -> Result<(), DriverError> {
    let step = cluster.steps;
    // The membership may change during the attempt, and then need a server that is down: a stopped server may have
    // persisted a change in its last step, and any server may belatedly forward an old request for a change.
    let may_surprise =
        capabilities.conventions.asks_any_server || cluster.ghost.has_stopped.contains(&true);
    let mut attempt = Attempt { cluster, target, capabilities, recovery, load: Load::None };
    match attempt.release().and_then(|()| attempt.lose_messages()).and_then(|()| attempt.run()) {
        Ok(()) | Err(End::Over) => Ok(()),
        Err(End::Driver(error)) => Err(error),
        Err(End::Stall(_)) if may_surprise && !is_required(cluster, recovery) => Ok(()),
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
    target: &'a mut Target<'d>,
    capabilities: &'a Capabilities,
    recovery: &'a Recovery,
    load: Load,
}

/// The concurrent work during a leadership transfer (thesis, 3.10).
#[derive(Clone, Copy, PartialEq, Eq)]
enum Load {
    None,
    /// A client proposes a command before any message has arrived.
    Command,
    /// The transfer target's background jobs for a command are delayed until all messages are delivered.
    SlowTarget,
}

impl Attempt<'_, '_> {
    fn schedule(&mut self) -> FairSchedule<'_, Self> {
        let (size, is_patient) = (self.cluster.ghost.servers.len(), self.recovery.is_patient);
        let is_quiet = self.recovery.workload == Workload::Quiet;
        let schedule = FairSchedule::new(self, size);
        let schedule = if is_quiet { schedule.quiet() } else { schedule };
        if is_patient { schedule.patient() } else { schedule }
    }

    fn run(&mut self) -> Result<(), End> {
        let capabilities = self.capabilities;
        if self.recovery.workload == Workload::Timed {
            return self.recover_in_time();
        }
        let leader = self.recover()?;
        self.read_everywhere(leader)?;
        if self.recovery.does_admin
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
            if self.recovery.does_admin
                && capabilities.has(Feature::Transfers)
                && capabilities.has(feature)
            {
                self.load = load;
                self.transfer()?;
            }
        }
        Ok(())
    }

    /// Checks that leadership can be transferred, once all voters have applied the leader's whole log.
    fn transfer(&mut self) -> Result<(), End> {
        let leader = self.recover()?;
        let voters = self.schedule().members(leader, false);
        let is_caught_up = |view: &View| view.applied == self.view(leader).last_index();
        if !voters.contains(&leader) || !voters.iter().all(|voter| is_caught_up(self.view(*voter)))
        {
            return Ok(());
        }
        let Some(&successor) = voters.iter().find(|voter| **voter != leader) else { return Ok(()) };
        let (from, to) = (self.recovery.up[leader], self.recovery.up[successor]);
        let (tenures, members) =
            (self.cluster.ghost.tenures.len(), self.cluster.members(from).clone());
        let Some(reason) = self.schedule().transfer(leader, successor)? else { return Ok(()) };
        // An old client request, forwarded late, may have undone or prevented the transfer.
        let has_led = self.cluster.ghost.tenures.iter().skip(tenures).any(|it| it.leader.0 == to);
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

    fn ask_for_transfer(&mut self, leader: u64, to: u64) -> Result<(), End> {
        let transfer = Stimulus::from(Input::Transfer { to });
        match self.load {
            Load::None => self.take(leader, transfer),
            Load::Command => {
                let first = self.first_new_envelope();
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

    /// Advances all running servers' clocks equally, from one timer to the next. Messages take no time.
    fn recover_in_time(&mut self) -> Result<(), End> {
        // If the driver does not report its next timer, all timers fire together, and any Raft splits its votes.
        let Some(clocks) = self.cluster.clocks.filter(|_| self.target.shows_timers) else {
            return Ok(());
        };
        let stated = u64::from(clocks.timing.recovery.unwrap_or(TIMEOUTS_TO_RECOVER));
        let timeouts = if self.recovery.is_patient { stated } else { stated.div_ceil(3) };
        let (mut now, mut next_retry, mut asked_in) = (0, 0, None);
        for _ in 0..MAX_INTERVALS {
            // Once per election timeout, pending RPCs fail, stopped servers restart, and the client retries.
            if now >= next_retry {
                for place in 0..self.recovery.up.len() {
                    self.give(place, Prompt::FailCalls)?;
                    if self.view(place).role == Role::Stopped {
                        self.give(place, Prompt::Restart)?;
                    }
                }
                (next_retry, asked_in) = (now + clocks.timeout(), None);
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
                // If the cluster is stuck even with timers fired directly, report that stall instead.
                self.recover()?;
                // Report the full limit even after a short attempt: confirming the stall does wait that long.
                return Err(End::of(&Stall::TooLate { timeouts: stated }));
            }
            let timers = self.recovery.up.iter().filter_map(|id| self.cluster.host(*id).timer);
            let ms = timers.fold(next_retry - now, u64::min);
            self.pass_time(ms)?;
            now += ms;
        }
        Ok(())
    }

    /// Advances the clocks of all running servers by `ms`, and delivers the messages that they send.
    fn pass_time(&mut self, ms: u64) -> Result<(), End> {
        let first = self.first_new_envelope();
        self.recovery.up.iter().try_for_each(|id| self.step(*id, HostInput::Wait { ms }.into()))?;
        self.deliver_from(first)
    }

    /// Checks that a follower can be removed, if there are at least three voters. Calibration showed that removal works.
    fn change(&mut self) -> Result<(), End> {
        let mut asked: Option<(u64, Membership)> = None;
        for command in ('a'..='y').rev().take(REQUESTS_FOR_A_CHANGE) {
            let place = self.recover()?;
            let (leader, members) =
                (self.recovery.up[place], self.configurations(place, u64::MAX).remove(0));
            let other = members.voters.iter().rfind(|id| id.0 != leader);
            let is_asked = members.voters.len() >= 3 && members.voters.contains(&NodeId(leader));
            if !is_asked || asked.as_ref().is_some_and(|(_, before)| *before != members) {
                return Ok(());
            }
            let voters =
                members.voters.iter().filter(|id| Some(*id) != other).map(|id| id.0).collect();
            let learners = members.learners.iter().map(|id| id.0).collect();
            if asked.is_some() {
                // A leader may refuse changes until it has committed an entry in its own term.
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

    /// Finishes all delayed jobs, since faults stop during a recovery.
    fn release(&mut self) -> Result<(), End> {
        self.recovery.up.iter().try_for_each(|id| self.step(*id, HostInput::Release.into()))
    }

    fn lose_messages(&mut self) -> Result<(), End> {
        for envelope in self.cluster.network.in_flight().collect_vec() {
            let network = &mut self.cluster.network;
            let (from, to) = (network.packet(envelope).from, network.packet(envelope).to);
            if !network.is_ordered {
                network.lose(envelope);
            } else if network.in_flight().contains(&envelope) && self.recovery.up.contains(&to) {
                self.step(to, Input::Disconnect { peer: from }.into())?;
            }
        }
        Ok(())
    }

    fn step(&mut self, server: u64, stimulus: Stimulus) -> Result<(), End> {
        if self.cluster.allows(server, &stimulus) {
            self.cluster.take(self.target, server, stimulus, |_| None).map_err(End::Driver)?;
        }
        if self.cluster.is_over { Err(End::Over) } else { Ok(()) }
    }

    /// Takes a step, and delivers all messages that follow from it.
    fn take(&mut self, server: u64, stimulus: Stimulus) -> Result<(), End> {
        let first = self.first_new_envelope();
        self.step(server, stimulus)?;
        self.deliver_from(first)
    }

    /// Returns the message index at which delivery starts after the next step: 0 if older messages must arrive first.
    fn first_new_envelope(&self) -> usize {
        let network = &self.cluster.network;
        if network.is_ordered { 0 } else { network.envelopes.len() }
    }

    /// Delivers the messages from index `next` on, including those that they trigger.
    fn deliver_from(&mut self, mut next: usize) -> Result<(), End> {
        let mut arrivals = 0;
        while let Some(envelope) =
            self.cluster.network.envelopes.get(next).filter(|_| arrivals < MAX_ARRIVALS)
        {
            let (from, to, up) = (envelope.packet.from, envelope.packet.to, &self.recovery.up);
            if envelope.delivery == Delivery::InFlight && up.contains(&from) && up.contains(&to) {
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
        &self.recovery.up
    }

    fn view(&self, place: usize) -> &Arc<View> {
        self.cluster.view(self.recovery.up[place])
    }

    fn configurations(&self, at: usize, index: u64) -> Vec<Membership> {
        let log = self.cluster.log(self.recovery.up[at]);
        self.cluster.ghost.from(log, Index(index)).cloned().collect()
    }

    fn give(&mut self, place: usize, prompt: Prompt) -> Result<(), End> {
        let server = self.recovery.up[place];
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
                self.recovery.is_patient || self.capabilities.has(Feature::LeaderSilent)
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
