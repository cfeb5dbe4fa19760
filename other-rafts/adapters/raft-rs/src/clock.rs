//! Time, as ticks.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use raft::StateRole;
use raft_driver::Output;

use crate::Host;

const TICK_MS: u64 = 100;

/// By default, the crate draws its election timeouts from 20 to 39 ticks.
pub(crate) const LONGEST_TIMEOUT_MS: u32 = 4000;

#[derive(Default)]
pub(crate) struct Clock {
    /// The time since the last tick, in ms.
    phase: u64,
    /// The number of election timeouts since the start.
    timeouts: u64,
}

impl Host {
    pub(crate) fn wait(&mut self, ms: u64, out: &mut Output) {
        self.clock.phase += ms;
        while self.clock.phase >= TICK_MS && !self.jobs.is_stopped {
            self.clock.phase -= TICK_MS;
            if self.node.raft.state == StateRole::Leader {
                self.give_up_snapshots();
                self.node.tick();
            } else {
                // The crate draws from the generator of the thread, and only a tick looks at the result.
                let timeout = self.election_timeout();
                self.node.raft.set_randomized_election_timeout(timeout);
                self.clock.timeouts += u64::from(self.node.tick());
            }
            self.settle(out);
        }
    }

    /// Returns the time until a leader's next heartbeat, or a voter's election timeout.
    pub(crate) fn timer(&self) -> Option<u64> {
        let raft = &self.node.raft;
        let ticks = match raft.state {
            StateRole::Leader => 1,
            _ if raft.promotable() => self.election_timeout().saturating_sub(raft.election_elapsed),
            _ => return None,
        };
        Some(ticks.max(1) as u64 * TICK_MS - self.clock.phase)
    }

    /// Returns the present election timeout, in ticks. It differs between servers, terms and attempts.
    fn election_timeout(&self) -> usize {
        let (raft, hasher) = (&self.node.raft, BuildHasherDefault::<DefaultHasher>::default());
        let random = hasher.hash_one((raft.id, raft.term, self.clock.timeouts));
        raft.election_timeout() + usize::from(random.to_le_bytes()[0]) % raft.election_timeout()
    }
}
