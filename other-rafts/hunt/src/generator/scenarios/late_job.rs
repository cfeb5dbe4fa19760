//! The late-job scenario: a background job outlasts elections, membership changes and installed snapshots.
//!
//! The job then finishes with outdated assumptions. Random delays rarely achieve this: the delay must be set up before the
//! job starts, and must survive every random chance to finish the job.

use itertools::Itertools as _;
use raft_driver::{HostInput, Input};

use crate::generator::walk::{Group, Stop, Walk};

/// The number of attempts to make the chosen server start a background job.
const TRIES: usize = 3;

impl Walk<'_, '_> {
    /// Delays one kind of job at a random server, and runs the cluster until such a job is pending. Returns the server.
    pub(crate) fn begin_late_job(&mut self) -> Result<Option<u64>, Stop> {
        let all = self.cluster.ids().collect_vec();
        let Some(leader) = self.leader_among(&all, Group::ALL)? else { return Ok(None) };
        self.admit(leader)?;
        self.propose(leader)?;
        self.settle(leader, Group::ALL)?;
        let (server, kinds) = (self.any_server(), &self.capabilities.offers.jobs);
        let kind = kinds[self.rng.usize(..kinds.len())].clone();
        self.give(server, HostInput::Hold { kind })?;
        self.late_job_at = Some(server);
        for _ in 0..TRIES {
            if self.features.snapshots && self.rng.bool() {
                self.give(server, Input::Snapshot)?;
            }
            if self.has_job(server) {
                break;
            }
            self.episode(server)?;
        }
        Ok(Some(server))
    }

    pub(crate) fn has_job(&self, server: u64) -> bool {
        !self.cluster.host(server).jobs.is_empty()
    }

    /// Plays a cluster event that may start a job at `server` or make one obsolete: a commit, an election or an isolation.
    pub(crate) fn episode(&mut self, server: u64) -> Result<(), Stop> {
        match (self.rng.u8(..8), self.newest_leader(Group::ALL)) {
            (0..2, Some(leader)) => self.commit_request(leader),
            (2, _) if !self.cluster.leads(server) => self.election_of(server).map(drop),
            (2 | 3, _) => self.any_move(),
            _ => {
                let absent = self.chance(75).then_some(server);
                let isolation = self.isolation(absent)?;
                isolation.map_or(Ok(()), |it| self.reconnect(it).map(drop))
            }
        }
    }

    /// Finishes one delayed job of a server, or all of them.
    pub(crate) fn end_late_job(&mut self, server: u64) -> Result<(), Stop> {
        let job = self.rng.choice(&self.cluster.host(server).jobs).cloned();
        let job = job.filter(|_| self.rng.bool());
        self.give(server, job.map_or(HostInput::Release, |job| HostInput::Finish { job }))?;
        if self.rng.bool() { self.deliver_all(Group::ALL) } else { Ok(()) }
    }
}
