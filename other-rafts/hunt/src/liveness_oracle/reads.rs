//! Checks that a cluster which has recovered serves or refuses reads.
//!
//! A correct Raft may drop any single read, for example during a leader change. The client therefore retries, and a stall
//! is reported only if an up-to-date server under a stable leader answers none of the reads.

use raft_core::NodeId;
use raft_driver::parts::{Majority as _, Prompt};
use raft_driver::{Input, Role};

use super::{Attempt, End, TIMEOUTS_TO_RECOVER};
use crate::breach::{Breach, Check};
use crate::cluster::MemberRole;

/// The number of reads sent to each server, except when confirming a stall, which sends `TIMEOUTS_TO_RECOVER` reads.
const TRIES: u16 = 4;

/// An election timeout is split into this many waits, so that heartbeats arrive in time.
const PARTS_OF_A_TIMEOUT: u64 = 10;

/// Proposed if reads hang, because a leader may be waiting for a commit in its own term (thesis, 6.4).
const COMMAND: &str = "o";

impl Attempt<'_, '_> {
    /// Checks that each running member answers reads. `leader` is an index into the running servers.
    pub(super) fn read_everywhere(&mut self, leader: usize) -> Result<(), End> {
        // The leader goes first, because reads at all other servers depend on it.
        let others = (0..self.recovery.up.len()).filter(|it| *it != leader);
        for place in std::iter::once(leader).chain(others) {
            let role = self.role(leader, place).filter(|it| self.capabilities.readers.contains(it));
            // New reads may queue behind a lost request. Without virtual time, only a leader has a timer to resend it.
            let may_queue = place != leader
                && self.cluster.clocks.is_none()
                && self.cluster.open_reads.iter().any(|(at, _)| *at == self.recovery.up[place]);
            if let Some(role) = role.filter(|_| !may_queue) {
                self.retry_reads(leader, place, role)?;
            }
        }
        Ok(())
    }

    /// Returns the role of the running member at `place`, or `None` if `leader` is no longer both the leader and a voter.
    fn role(&mut self, leader: usize, place: usize) -> Option<MemberRole> {
        let leads = self.schedule().leader() == Some(leader);
        let members = self.cluster.members(self.recovery.up[leader]);
        let id = |place: usize| NodeId(self.recovery.up[place]);
        match self.view(place).role {
            _ if !leads || !members.voters.contains(&id(leader)) => None,
            Role::Stopped => None,
            _ if place == leader => Some(MemberRole::Leader),
            _ if members.voters.contains(&id(place)) => Some(MemberRole::Follower),
            _ => members.learners.contains(&id(place)).then_some(MemberRole::Learner),
        }
    }

    fn retry_reads(&mut self, leader: usize, place: usize, role: MemberRole) -> Result<(), End> {
        let (server, term) = (self.recovery.up[place], self.view(leader).term);
        let tries = if self.recovery.is_patient { TIMEOUTS_TO_RECOVER } else { TRIES };
        let mut asked = Vec::new();
        for round in 0..tries {
            let Some(id) = self.cluster.next_read() else { return Ok(()) };
            asked.push((server, id));
            let has_ended = |it: &Self| !asked.iter().all(|r| it.cluster.open_reads.contains(r));
            self.take(server, Input::Read { id }.into())?;
            if !has_ended(self) {
                self.help_reads(leader, round)?;
            }
            let is_stable =
                self.view(leader).term == term && self.role(leader, place) == Some(role);
            if has_ended(self) || !is_stable {
                return Ok(());
            }
        }
        // If the server has not applied `COMMAND`, replication is stuck, and reads are not to blame.
        if !self.view(place).commands.iter().any(|it| it == COMMAND) {
            return Ok(());
        }
        let reason = format!("n{server} applies commands, but neither serves nor refuses reads.");
        Err(End::Stall(Breach::new(Check::ReadEnds, reason).by(role.name())))
    }

    /// Tries to unblock a read: fails pending RPCs and sends a heartbeat. Round 1 also proposes; later rounds let time pass.
    fn help_reads(&mut self, leader: usize, round: u16) -> Result<(), End> {
        match (round, self.cluster.clocks) {
            (1, _) => {
                let command = COMMAND.to_owned();
                self.take(self.recovery.up[leader], Input::Propose { command }.into())?;
            }
            (2.., Some(clocks)) => {
                let ms = clocks.timeout().div_ceil(PARTS_OF_A_TIMEOUT);
                (0..PARTS_OF_A_TIMEOUT).try_for_each(|_| self.pass_time(ms))?;
            }
            _ => {}
        }
        (0..self.recovery.up.len()).try_for_each(|place| self.give(place, Prompt::FailCalls))?;
        self.give(leader, Prompt::Heartbeat)
    }
}
