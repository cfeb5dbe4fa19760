//! The clocks of a run: whether they keep to the drift that a lease allows, and whether election timers run out.
//!
//! Each server waits in a step of its own. The waits between two other steps are one *passage* of time.

use raft_driver::{Input, Timing};

use crate::breach::{Breach, Check};
use crate::target::path::{MOST_SERVERS, place};

/// A follower has so many election timeouts to campaign. Some look at their clock only once in each.
pub(crate) const TIMEOUTS_TO_CAMPAIGN: u64 = 2;

/// The step, from 1 on, at which a run stops being timed.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub(crate) enum Jump {
    #[error("step {0} fires a timer without waiting for it")]
    ByHand(usize),
    #[error("the waits before step {0} differ by more than the drift")]
    BeyondDrift(usize),
}

#[derive(Clone, Copy)]
pub(crate) struct Clocks {
    pub(crate) timing: Timing,
    /// How long each server has waited in the present passage, in ms.
    passage: [u64; MOST_SERVERS],
    /// The first one of the run.
    jump: Option<Jump>,
    /// How long each server has had no reason to put off its election, in ms.
    silence: [u64; MOST_SERVERS],
}

/// Returns whether an input fires a timer that is not due.
pub(crate) fn is_by_hand(input: &Input) -> bool {
    use Input::{CheckQuorum, ElectionTimeout, EndTransfer, Heartbeat, LeaderSilent};
    matches!(input, ElectionTimeout | Heartbeat | CheckQuorum | LeaderSilent | EndTransfer)
}

impl Clocks {
    pub(crate) fn new(timing: Timing) -> Clocks {
        Clocks { timing, passage: [0; MOST_SERVERS], jump: None, silence: [0; MOST_SERVERS] }
    }

    /// Returns the longest election timeout, in ms.
    pub(crate) fn timeout(&self) -> u64 {
        self.timing.election_timeout.into()
    }

    /// Returns the most that one server may wait while another one waits so long.
    pub(crate) fn at_most(&self, ms: u64) -> u64 {
        ms.saturating_mul(self.percent()) / 100
    }

    /// Returns the least that one server has to wait while another one waits so long.
    pub(crate) fn at_least(&self, ms: u64) -> u64 {
        ms.saturating_mul(100).div_ceil(self.percent())
    }

    fn percent(&self) -> u64 {
        100 + u64::from(self.timing.drift.unwrap_or(0))
    }

    /// Returns how long a server has waited in the present passage.
    pub(crate) fn waited(&self, server: u64) -> u64 {
        self.passage[place(server)]
    }

    pub(crate) fn is_timed(&self) -> bool {
        self.jump.is_none()
    }

    /// Returns the reason why a stale read does not count. A lease is no promise to a run whose clocks jump.
    pub(crate) fn voids_lease(&self) -> Option<Jump> {
        self.timing.drift.and(self.jump)
    }

    pub(crate) fn wait(&mut self, server: u64, ms: u64) {
        for clock in [&mut self.passage, &mut self.silence] {
            clock[place(server)] = clock[place(server)].saturating_add(ms);
        }
    }

    /// Ends the passage before an input that is no wait, with these servers up.
    pub(crate) fn end_passage(
        &mut self,
        step: usize,
        input: &Input,
        up: impl Iterator<Item = u64> + Clone,
    ) {
        let waits = up.map(|server| self.waited(server));
        let (least, most) = (waits.clone().min().unwrap_or(0), waits.max().unwrap_or(0));
        let drifts = (most > self.at_most(least)).then_some(Jump::BeyondDrift(step));
        self.jump = self.jump.or(drifts).or(is_by_hand(input).then_some(Jump::ByHand(step)));
        self.passage = [0; MOST_SERVERS];
    }

    /// Judges a server after a step. `is_idle` if that has given it no reason to put off its election.
    pub(crate) fn timer_runs_out(&mut self, server: u64, is_idle: bool) -> Result<(), Breach> {
        let (timeout, silence) = (self.timeout(), &mut self.silence[place(server)]);
        *silence *= u64::from(is_idle);
        if *silence <= TIMEOUTS_TO_CAMPAIGN * timeout {
            return Ok(());
        }
        let detail = format!(
            "For {silence} ms, n{server} has heard from no leader and granted no vote, but starts \
             no election. Its election timeout is at most {timeout} ms."
        );
        Err(Breach::new(Check::TimerRunsOut, detail))
    }
}
