//! The end of a server that is asked to stop. A leader hands over first, so that the cluster need not wait for an
//! election timeout.

use std::time::Duration;

use super::Replica;
use super::effect::IdleWorkers;
use crate::types::ProposeError;

/// The time limit for stopping, in longest election timeouts. A transfer of the leadership ends after two.
const STOPPING: u32 = 3;

impl Replica {
    /// Begins to stop, unless it has begun already.
    pub fn begin_to_stop(&mut self, now: Duration) {
        if self.is_stopping() {
            return;
        }
        self.stop_until = Some(now + self.timers.timing().election_max * STOPPING);
        self.drain(true);
        if self.leads() && self.stepper.node().peers().next().is_some() {
            // The outcome is logged, and nobody waits for it.
            self.transfer(now, None);
        }
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.stop_until.is_some()
    }

    /// Returns whether the server was asked to stop and may stop now: its disk is at rest, it does not hand over, and
    /// no client waits for a command, here or `at_another_server`. After a time, only the disk counts.
    pub fn may_stop(
        &self,
        now: Duration,
        idle: IdleWorkers,
        at_another_server: impl FnOnce() -> bool,
    ) -> bool {
        let Some(until) = self.stop_until else { return false };
        let at_rest = !self.is_handing_over() && self.commands() == 0 && !at_another_server();
        idle.disk && (at_rest || now >= until)
    }

    /// Returns why a leader that is about to leave takes no command.
    pub(super) fn refusal_before_leaving(&self) -> Option<ProposeError> {
        if !self.leads() {
            None
        } else if self.differs {
            // Its answers would come from a wrong state.
            Some(ProposeError::NotLeader { leader: None })
        } else {
            // If nobody takes over, a command that is proposed now might not be answered in time.
            (self.is_stopping() && !self.is_handing_over()).then_some(ProposeError::Overloaded)
        }
    }
}
