//! A background job that outlasts elections, membership changes and installed snapshots.
//!
//! Such a job ends with assumptions that no longer hold. Random holds seldom get there: they must begin before the job
//! does, and the job must then miss every chance to end.

use itertools::Itertools as _;
use raft_driver::{HostInput, Input};

use crate::cluster::capabilities::Theme;
use crate::generator::walk::{Group, Stop, Walk};

/// The most episodes in which a job can begin.
const TRIES: usize = 3;

impl Walk<'_, '_> {
    /// Lets a server hold one kind of jobs, and the cluster work until one waits. Returns that server.
    pub(crate) fn begin_late_job(&mut self, theme: Theme) -> Result<Option<u64>, Stop> {
        let all = self.cluster.ids().collect_vec();
        let Some(leader) = self.leader_among(&all, Group::ALL)? else { return Ok(None) };
        self.admit(leader)?;
        self.propose(leader)?;
        self.settle(leader, Group::ALL)?;
        let (server, kinds) = (self.any_server(), &self.capabilities.offers.jobs);
        let kind = kinds[self.rng.usize(..kinds.len())].clone();
        self.give(server, HostInput::Hold { kind })?;
        self.stalled = Some(server);
        for _ in 0..TRIES {
            if theme.snapshots && self.rng.bool() {
                self.give(server, Input::Snapshot)?;
            }
            if self.has_job(server) {
                break;
            }
            self.episode(server, theme)?;
        }
        Ok(Some(server))
    }

    pub(crate) fn has_job(&self, server: u64) -> bool {
        !self.cluster.host(server).jobs.is_empty()
    }

    /// Lets something happen that may start a job at a server, or make one obsolete.
    pub(crate) fn episode(&mut self, server: u64, theme: Theme) -> Result<(), Stop> {
        match (self.rng.u8(..8), self.newest_leader(Group::ALL)) {
            (0..2, Some(leader)) => self.commit_request(leader, theme),
            (2, _) if !self.cluster.leads(server) => self.election_of(server).map(drop),
            (2 | 3, _) => self.any_move(),
            _ => {
                let absent = self.chance(75).then_some(server);
                let absence = self.absence(theme, absent)?;
                absence.map_or(Ok(()), |it| self.return_of(it).map(drop))
            }
        }
    }

    /// Ends one waiting job of a server, or all of them.
    pub(crate) fn end_late_job(&mut self, server: u64) -> Result<(), Stop> {
        let job = self.rng.choice(&self.cluster.host(server).jobs).cloned();
        let job = job.filter(|_| self.rng.bool());
        self.give(server, job.map_or(HostInput::Release, |job| HostInput::Finish { job }))?;
        if self.rng.bool() { self.deliver_all(Group::ALL) } else { Ok(()) }
    }
}
