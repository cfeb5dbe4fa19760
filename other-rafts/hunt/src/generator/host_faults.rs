//! What a long run does to the hosts of its servers: jobs that wait, retries, and time that passes.

use itertools::Itertools as _;
use raft_core::NodeId;
use raft_driver::{HostInput, Input, Role};

use crate::cluster::capabilities::Feature;
use crate::generator::step_faults::RARE;
use crate::generator::walk::{Group, Stop, Walk};
use crate::safety_oracle::time::TIMEOUTS_TO_CAMPAIGN;
use crate::target::path::hash;

/// A server waits for at least this part of an election timeout in one step. Many timers only count ticks.
const PARTS_OF_A_TIMEOUT: u64 = 20;

impl Walk<'_, '_> {
    /// Lets a server hold a kind of jobs, now and then, before a step with this outline.
    pub(crate) fn may_hold(&mut self, server: u64, outline: u64) -> Result<(), Stop> {
        let (mix, kinds) = (self.mix.host, &self.capabilities.offers.jobs);
        if mix.hold == 0 {
            return Ok(());
        }
        let kind = kinds[self.rng.usize(..kinds.len())].clone();
        let delay = hash(&(outline, &kind));
        let is_rare = mix.favours_rare_steps && self.situations.occurrences(delay) < RARE;
        if !self.chance(mix.hold.max(if is_rare { 30 } else { 0 })) {
            return Ok(());
        }
        self.situations.count(delay);
        let others = kinds.iter().filter(|_| self.rng.u8(..4) == 0).cloned().collect_vec();
        others
            .into_iter()
            .chain([kind])
            .try_for_each(|kind| self.give(server, HostInput::Hold { kind }))
    }

    /// Lets a job end at a server of a group, unless it is left waiting. Returns whether one has.
    pub(crate) fn finish_job(&mut self, group: Group) -> Result<bool, Stop> {
        let busy = self.cluster.up().filter(|id| group.has(*id) && self.stalled != Some(*id));
        let jobs = busy.flat_map(|id| self.cluster.host(id).jobs.iter().map(move |job| (id, job)));
        // Some kinds lag at some servers for a whole run, so that the others get on.
        let (lag, salt) = (u64::from(self.mix.host.lag), self.salt);
        let lags = |id: u64, job: &str| hash(&(salt, id, job.split(' ').next())) % 100 < lag;
        let all = jobs.map(|(id, job)| (id, job.clone(), lags(id, job))).collect_vec();
        if all.is_empty() {
            return Ok(false);
        }
        let is_lucky = self.chance(8);
        let due = all.iter().filter(|(.., lags)| is_lucky || !lags).collect_vec();
        let Some((server, job, _)) = self.rng.choice(due).cloned() else { return Ok(false) };
        // A server that stays slow makes a run long.
        let may_release =
            !all.iter().any(|(id, _, lags)| *id == server && *lags) && self.chance(20);
        let input = if may_release { HostInput::Release } else { HostInput::Finish { job } };
        self.give(server, input)?;
        Ok(true)
    }

    /// Lets the faults of the host happen at a server, between two steps.
    pub(crate) fn disturb_host(&mut self, server: u64) -> Result<(), Stop> {
        let mix = self.mix.host;
        if !self.cluster.host(server).jobs.is_empty() {
            if self.chance(mix.cut) {
                self.restart(server)?;
            } else if self.chance(20) {
                self.finish_job(Group::of([server]))?;
            }
        }
        if self.chance(mix.stray) {
            match self.rng.u8(..8) {
                0 if self.mix.change > 0 => self.change(server, None)?,
                1 if self.mix.transfer > 0 => self.transfer(server)?,
                2..5 => self.read(server)?,
                _ => self.propose(server)?,
            }
        }
        if self.is_timed && self.has(Feature::Leases) {
            // A lease is wrong only for a short time, so a client has to be there.
            let decided = self.cluster.ledger.decided().0;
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

    /// Lets a leader add a server that has started outside the cluster, if there is one.
    pub(crate) fn admit(&mut self, leader: u64) -> Result<(), Stop> {
        let (members, founders) = (self.cluster.members(leader), self.cluster.roster.founders);
        let joiner = self.cluster.ids().find(|id| *id > founders && !members.is_voter(NodeId(*id)));
        let Some(joiner) = joiner.map(NodeId) else { return Ok(()) };
        let mut members = members.clone();
        let may_learn = self.has(Feature::Learners) && self.rng.bool();
        if members.learners.remove(&joiner) || !may_learn {
            members.voters.insert(joiner);
        } else {
            members.learners.insert(joiner);
        }
        self.change_to(leader, &members)
    }

    /// In a timed run: lets time pass until a server's timer fires, in the place of an input that would fire it by hand.
    pub(crate) fn await_timer(&mut self, server: u64, input: &Input) -> Result<(), Stop> {
        let Some(timeout) = self.cluster.clocks.map(|it| it.timeout()) else { return Ok(()) };
        match input {
            Input::Heartbeat | Input::ElectionTimeout => self.wait_for_action(server, timeout)?,
            Input::EndTransfer => self.give(server, HostInput::Wait { ms: timeout })?,
            _ => {}
        }
        self.end_passage()
    }

    /// Lets one server wait until it sends a message, or for so many ms.
    fn wait_for_action(&mut self, server: u64, most: u64) -> Result<(), Stop> {
        let (letters, role) = (self.cluster.network.letters.len(), self.cluster.view(server).role);
        let (least, mut waited) = (most.div_ceil(PARTS_OF_A_TIMEOUT), 0);
        while waited < most
            && (self.cluster.network.letters.len(), self.cluster.view(server).role)
                == (letters, role)
        {
            let ms = self.cluster.host(server).timer.map_or(most, |timer| timer.clamp(least, most));
            self.give(server, HostInput::Wait { ms })?;
            waited += ms;
        }
        Ok(())
    }

    /// In a timed run: lets some time pass, up to an election timeout, in which no message arrives.
    pub(crate) fn pass_time(&mut self, server: u64) -> Result<(), Stop> {
        let Some(timeout) = self.cluster.clocks.map(|it| it.timeout()) else { return Ok(()) };
        let most = timeout.div_ceil(self.pick(&[1, 3, 10]));
        let ms = self.rng.u64(1..=most);
        self.give(server, HostInput::Wait { ms })?;
        self.end_passage()
    }

    /// Lets as much time pass on all servers as on those that have waited. The clocks of leaders are mostly the slow ones:
    /// that is worst for a lease.
    pub(crate) fn end_passage(&mut self) -> Result<(), Stop> {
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

    /// Lets a server that hears nobody ask another one for its pre-vote, again and again, while time passes there.
    pub(crate) fn pester(&mut self) -> Result<(), Stop> {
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
