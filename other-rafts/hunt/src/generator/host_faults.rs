//! Chooses the faults outside the protocol: delayed background jobs, misdirected requests, and clock drift.

use itertools::Itertools as _;
use raft_core::NodeId;
use raft_driver::{HostInput, Input, Role};

use crate::cluster::Feature;
use crate::fuzz_target::hash;
use crate::generator::step_faults::RARE;
use crate::generator::walk::{Group, Stop, Walk};
use crate::safety_oracle::time::TIMEOUTS_TO_CAMPAIGN;

/// The shortest wait for a timer is the election timeout divided by this, so that frequent ticks do not cost a step each.
const PARTS_OF_A_TIMEOUT: u64 = 20;

impl Walk<'_, '_> {
    /// Sometimes makes a server delay a kind of background job. `signature` is the coverage signature of its next step.
    pub(crate) fn may_hold(&mut self, server: u64, signature: u64) -> Result<(), Stop> {
        let (rates, kinds) = (self.rates.host, &self.capabilities.offers.jobs);
        if rates.hold == 0 {
            return Ok(());
        }
        let kind = kinds[self.rng.usize(..kinds.len())].clone();
        let delay = hash(&(signature, &kind));
        let is_rare = rates.favours_rare_steps && self.transitions.occurrences(delay) < RARE;
        if !self.chance(rates.hold.max(if is_rare { 30 } else { 0 })) {
            return Ok(());
        }
        self.transitions.count(delay);
        let others = kinds.iter().filter(|_| self.rng.u8(..4) == 0).cloned().collect_vec();
        let mut held = others.into_iter().chain([kind]);
        held.try_for_each(|kind| self.give(server, HostInput::Hold { kind }))
    }

    /// Finishes a random pending job within a group. Returns whether it did.
    pub(crate) fn finish_job(&mut self, group: Group) -> Result<bool, Stop> {
        let busy = self.cluster.up().filter(|id| group.has(*id) && self.late_job_at != Some(*id));
        let jobs = busy.flat_map(|id| self.cluster.host(id).jobs.iter().map(move |job| (id, job)));
        // Some job kinds stay slow at some servers for the whole run, so that other work overtakes them.
        let (lag, salt) = (u64::from(self.rates.host.lag), self.salt);
        let lags = |id: u64, job: &str| hash(&(salt, id, job.split(' ').next())) % 100 < lag;
        let all = jobs.map(|(id, job)| (id, job.clone(), lags(id, job))).collect_vec();
        if all.is_empty() {
            return Ok(false);
        }
        let is_lucky = self.chance(8);
        let due = all.iter().filter(|(.., lags)| is_lucky || !lags).collect_vec();
        let Some((server, job, _)) = self.rng.choice(due).cloned() else { return Ok(false) };
        // Sometimes stop delaying, since every delayed job costs extra steps.
        let may_release =
            !all.iter().any(|(id, _, lags)| *id == server && *lags) && self.chance(20);
        let input = if may_release { HostInput::Release } else { HostInput::Finish { job } };
        self.give(server, input)?;
        Ok(true)
    }

    pub(crate) fn inject_host_faults(&mut self, server: u64) -> Result<(), Stop> {
        let rates = self.rates.host;
        if !self.cluster.host(server).jobs.is_empty() {
            if self.chance(rates.cut) {
                self.restart(server)?;
            } else if self.chance(20) {
                self.finish_job(Group::of([server]))?;
            }
        }
        if self.chance(rates.stray) {
            match self.rng.u8(..8) {
                0 if self.rates.change > 0 => self.change(server, None)?,
                1 if self.rates.transfer > 0 => self.transfer(server)?,
                2..5 => self.read(server)?,
                _ => self.propose(server)?,
            }
        }
        if self.features.is_timed && self.has(Feature::Leases) {
            // A lease bug allows stale reads only briefly, so read often at a leader whose commit index is out of date.
            let decided = self.cluster.ghost.decided().0;
            let is_stale =
                |id: &u64| self.cluster.leads(*id) && self.cluster.view(*id).commit < decided;
            if let Some(stale) = self.cluster.ids().find(is_stale)
                && self.chance(40)
            {
                self.read(stale)?;
            }
        }
        Ok(())
    }

    /// Asks a leader to add a server that started outside the cluster, if there is one.
    pub(crate) fn admit(&mut self, leader: u64) -> Result<(), Stop> {
        let (members, initial) = (self.cluster.members(leader), self.cluster.topology.initial);
        let outsider =
            self.cluster.ids().find(|id| *id > initial && !members.is_voter(NodeId(*id)));
        let Some(outsider) = outsider.map(NodeId) else { return Ok(()) };
        let mut members = members.clone();
        let may_learn = self.has(Feature::Learners) && self.rng.bool();
        if members.learners.remove(&outsider) || !may_learn {
            members.voters.insert(outsider);
        } else {
            members.learners.insert(outsider);
        }
        self.change_to(leader, &members)
    }

    /// In virtual time, replaces an `input` that would fire a timer directly: advances the clocks until that timer is due.
    pub(crate) fn await_timer(&mut self, server: u64, input: &Input) -> Result<(), Stop> {
        let Some(timeout) = self.cluster.clocks.map(|it| it.timeout()) else { return Ok(()) };
        match input {
            Input::Heartbeat | Input::ElectionTimeout => self.wait_for_action(server, timeout)?,
            Input::EndTransfer => self.give(server, HostInput::Wait { ms: timeout })?,
            _ => {}
        }
        self.end_interval()
    }

    /// Advances one server's clock until the server sends a message or changes its role, or about `most` ms have passed.
    fn wait_for_action(&mut self, server: u64, most: u64) -> Result<(), Stop> {
        let (envelopes, role) =
            (self.cluster.network.envelopes.len(), self.cluster.view(server).role);
        let (least, mut waited) = (most.div_ceil(PARTS_OF_A_TIMEOUT), 0);
        while waited < most
            && (self.cluster.network.envelopes.len(), self.cluster.view(server).role)
                == (envelopes, role)
        {
            let ms = self.cluster.host(server).timer.map_or(most, |timer| timer.clamp(least, most));
            self.give(server, HostInput::Wait { ms })?;
            waited += ms;
        }
        Ok(())
    }

    /// In a timed run, advances the clocks by up to an election timeout without delivering messages.
    pub(crate) fn pass_time(&mut self, server: u64) -> Result<(), Stop> {
        let Some(timeout) = self.cluster.clocks.map(|it| it.timeout()) else { return Ok(()) };
        let most = timeout.div_ceil(self.pick(&[1, 3, 10]));
        let ms = self.rng.u64(1..=most);
        self.give(server, HostInput::Wait { ms })?;
        self.end_interval()
    }

    /// Lets the other clocks catch up with the server that waited longest, keeping fast and slow clocks as far apart as the
    /// allowed drift permits. Leaders usually get a slow clock, which is the worst case for a lease.
    pub(crate) fn end_interval(&mut self) -> Result<(), Stop> {
        let Some(clocks) = self.cluster.clocks else { return Ok(()) };
        let slow = if self.salt.is_multiple_of(4) {
            Group::of(self.cluster.ids().filter(|id| hash(&(self.salt, id)).is_multiple_of(2)))
        } else {
            Group::of(self.cluster.ids().filter(|id| self.cluster.leads(*id)))
        };
        let on_slow_clock =
            |id| if slow.has(id) { clocks.waited(id) } else { clocks.at_least(clocks.waited(id)) };
        let least = self.cluster.up().map(on_slow_clock).max().unwrap_or(0);
        for server in self.cluster.ids() {
            let all = if slow.has(server) { least } else { clocks.at_most(least) };
            if let Some(ms) = all.checked_sub(clocks.waited(server)).filter(|ms| *ms > 0) {
                self.give(server, HostInput::Wait { ms })?;
            }
        }
        Ok(())
    }

    /// Sends a follower repeated pre-vote requests while its clock advances. They must not reset its election timer.
    pub(crate) fn repeat_pre_votes(&mut self) -> Result<(), Stop> {
        let Some(timeout) = self.cluster.clocks.map(|it| it.timeout()) else { return Ok(()) };
        let (candidate, follower) = (self.any_server(), self.any_server());
        self.depose(candidate, Group::ALL)?;
        for _ in 0..=8 * TIMEOUTS_TO_CAMPAIGN {
            self.give(candidate, Input::ElectionTimeout)?;
            let roles = [candidate, follower].map(|id| self.cluster.view(id).role);
            if roles != [Role::PreCandidate, Role::Follower] {
                break;
            }
            self.deliver_all(Group::of([candidate]).only_to(follower))?;
            self.give(follower, HostInput::Wait { ms: timeout.div_ceil(8) })?;
        }
        Ok(())
    }
}
