//! Checks that a cluster which has recovered serves or refuses reads.
//!
//! A correct Raft may drop any single read, for example during a leader change. So a client retries with new reads, and
//! only the silence of a server that is up to date under a stable leader counts.

use raft_core::NodeId;
use raft_driver::parts::{Majority as _, Prompt};
use raft_driver::{Input, Role};

use super::{Attempt, End, TIMEOUTS_TO_RECOVER};
use crate::breach::{Breach, Check};
use crate::cluster::capabilities::Seat;

/// The reads at one server in a trial that is not patient.
const TRIES: u16 = 4;

/// An election timeout passes in so many parts, so that heartbeats arrive in time.
const PARTS_OF_A_TIMEOUT: u64 = 10;

/// The command that a leader gets if reads do not end. It may wait for a commit in its own term (thesis, 6.4).
const COMMAND: &str = "o";

impl Attempt<'_, '_> {
    /// Reads at each member that is up. `leader` is a place.
    pub(super) fn read_everywhere(&mut self, leader: usize) -> Result<(), End> {
        // The leader goes first, because the reads of all others depend on it.
        let others = (0..self.trial.up.len()).filter(|it| *it != leader);
        for place in std::iter::once(leader).chain(others) {
            let seat = self.seat(leader, place).filter(|it| self.capabilities.readers.contains(it));
            // New reads may queue behind a lost request. Without a clock, only a leader has a timer to repeat that.
            let may_queue = place != leader
                && self.cluster.clocks.is_none()
                && self.cluster.open_reads.iter().any(|(at, _)| *at == self.trial.up[place]);
            if let Some(seat) = seat.filter(|_| !may_queue) {
                self.read_until_one_ends(leader, place, seat)?;
            }
        }
        Ok(())
    }

    /// Returns the seat of a running member, as long as the leader leads and votes.
    fn seat(&mut self, leader: usize, place: usize) -> Option<Seat> {
        let leads = self.schedule().leader() == Some(leader);
        let members = self.cluster.members(self.trial.up[leader]);
        let id = |place: usize| NodeId(self.trial.up[place]);
        match self.view(place).role {
            _ if !leads || !members.voters.contains(&id(leader)) => None,
            Role::Stopped => None,
            _ if place == leader => Some(Seat::Leader),
            _ if members.voters.contains(&id(place)) => Some(Seat::Follower),
            _ => members.learners.contains(&id(place)).then_some(Seat::Learner),
        }
    }

    fn read_until_one_ends(&mut self, leader: usize, place: usize, seat: Seat) -> Result<(), End> {
        let (server, term) = (self.trial.up[place], self.view(leader).term);
        let tries = if self.trial.is_patient { TIMEOUTS_TO_RECOVER } else { TRIES };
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
                self.view(leader).term == term && self.seat(leader, place) == Some(seat);
            if has_ended(self) || !is_stable {
                return Ok(());
            }
        }
        // If replication is stuck, reads are not to blame.
        if !self.view(place).commands.iter().any(|it| it == COMMAND) {
            return Ok(());
        }
        let reason = format!("n{server} applies commands, but neither serves nor refuses reads.");
        Err(End::Stall(Breach::new(Check::ReadEnds, reason).by(seat.name())))
    }

    /// Provides what a read may wait for, the cheapest first: a heartbeat, a commit, and then time.
    fn help_reads(&mut self, leader: usize, round: u16) -> Result<(), End> {
        match (round, self.cluster.clocks) {
            (1, _) => {
                let command = COMMAND.to_owned();
                self.take(self.trial.up[leader], Input::Propose { command }.into())?;
            }
            (2.., Some(clocks)) => {
                let ms = clocks.timeout().div_ceil(PARTS_OF_A_TIMEOUT);
                (0..PARTS_OF_A_TIMEOUT).try_for_each(|_| self.pass_time(ms))?;
            }
            _ => {}
        }
        (0..self.trial.up.len()).try_for_each(|place| self.give(place, Prompt::FailCalls))?;
        self.give(leader, Prompt::Heartbeat)
    }
}
