//! The clock and its timers. Times are in ms.

use raft_driver::Role;

use crate::node::Node;
use crate::parts::Timer;

pub(crate) const SHORTEST_TIMEOUT: u32 = 100;
pub(crate) const LONGEST_TIMEOUT: u32 = 2 * SHORTEST_TIMEOUT;
const HEARTBEAT: u32 = 40;

impl Node {
    /// Ends a step: exactly the timers that the server needs now are running.
    pub(crate) fn set_timers(&mut self) {
        let (leads, shortest) = (self.leads(), u64::from(SHORTEST_TIMEOUT));
        let runs = self.switches.clock && self.role != Role::Stopped;
        for (timer, is_needed, time) in [
            (Timer::LeaderSilent, self.leader.is_some() || self.backs_lease, shortest),
            (Timer::Election, !leads, shortest + self.random() % shortest),
            (Timer::Transfer, self.successor.is_some(), shortest),
            (Timer::CheckQuorum, leads && self.switches.pre_vote, LONGEST_TIMEOUT.into()),
            (Timer::Heartbeat, leads, HEARTBEAT.into()),
        ] {
            if runs && is_needed {
                self.clock.left.entry(timer).or_insert(time);
            } else {
                self.clock.reset(timer);
            }
        }
    }

    pub(crate) fn wait(&mut self, mut ms: u64) {
        loop {
            let next = self.clock.left.iter().min_by_key(|(_, left)| **left);
            let due = next.map(|(timer, left)| (*timer, *left)).filter(|(_, left)| *left <= ms);
            let passed = due.map_or(ms, |(_, left)| left);
            self.clock.left.values_mut().for_each(|left| *left -= passed);
            self.age_lease(passed);
            ms -= passed;
            let Some((timer, _)) = due else { return };
            self.clock.elections += u64::from(timer == Timer::Election);
            self.fire(timer);
            self.set_timers();
        }
    }

    /// A timer runs out, by the clock or by hand.
    pub(crate) fn fire(&mut self, timer: Timer) {
        self.clock.reset(timer);
        match timer {
            Timer::LeaderSilent => (self.leader, self.backs_lease) = (None, false),
            Timer::Election => self.election_timeout(),
            Timer::Transfer => self.successor = None,
            Timer::CheckQuorum if self.leads() => self.check_quorum(),
            Timer::Heartbeat if self.leads() => {
                self.heartbeat();
                self.renew_lease();
            }
            Timer::CheckQuorum | Timer::Heartbeat => {}
        }
    }

    /// Mixes the server, its term and its count of elections by the finalizer of `SplitMix64`.
    fn random(&self) -> u64 {
        let mut bits = self.id << 48 ^ self.term << 24 ^ self.clock.elections;
        bits = (bits ^ bits >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        bits = (bits ^ bits >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        bits ^ bits >> 31
    }
}
