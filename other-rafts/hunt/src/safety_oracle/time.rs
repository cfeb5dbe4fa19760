//! Virtual clocks: checks that election timers fire, and tracks whether clock drift stays within the bound that leases need.
//!
//! Each server's clock advances in a separate wait step. Consecutive waits represent one *interval* of real time.

use raft_driver::{Input, Timing};

use crate::breach::{Breach, Check};
use crate::fuzz_target::{MAX_SERVERS, place};

/// A follower must campaign within this many election timeouts. Some Rafts poll their clock only once per timeout.
pub(crate) const TIMEOUTS_TO_CAMPAIGN: u64 = 2;

/// A step, counted from 1, at which the run itself (not the Raft) breaks the clock assumptions.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub(crate) enum Jump {
    #[error("step {0} fires a timer without waiting for it")]
    ForcedTimer(usize),
    #[error("the waits before step {0} differ by more than the drift")]
    BeyondDrift(usize),
}

#[derive(Clone, Copy)]
pub(crate) struct Clocks {
    pub(crate) timing: Timing,
    /// How long each server has waited in the current interval, in ms.
    interval: [u64; MAX_SERVERS],
    /// The run's first violation of the clock assumptions.
    jump: Option<Jump>,
    /// How long each server has had no reason to reset its election timer, in ms.
    silence: [u64; MAX_SERVERS],
}

/// Returns whether an input fires a timer directly, without waiting for it to expire.
pub(crate) fn forces_timer(input: &Input) -> bool {
    use Input::{CheckQuorum, ElectionTimeout, EndTransfer, Heartbeat, LeaderSilent};
    matches!(input, ElectionTimeout | Heartbeat | CheckQuorum | LeaderSilent | EndTransfer)
}

impl Clocks {
    pub(crate) fn new(timing: Timing) -> Clocks {
        Clocks { timing, interval: [0; MAX_SERVERS], jump: None, silence: [0; MAX_SERVERS] }
    }

    /// Returns the longest election timeout, in ms.
    pub(crate) fn timeout(&self) -> u64 {
        self.timing.election_timeout.into()
    }

    /// Returns how far the fastest allowed clock advances while the slowest advances by `ms`.
    pub(crate) fn at_most(&self, ms: u64) -> u64 {
        ms.saturating_mul(self.percent()) / 100
    }

    /// Returns how far the slowest allowed clock advances while the fastest advances by `ms`.
    pub(crate) fn at_least(&self, ms: u64) -> u64 {
        ms.saturating_mul(100).div_ceil(self.percent())
    }

    fn percent(&self) -> u64 {
        100 + u64::from(self.timing.drift.unwrap_or(0))
    }

    pub(crate) fn waited(&self, server: u64) -> u64 {
        self.interval[place(server)]
    }

    pub(crate) fn is_timed(&self) -> bool {
        self.jump.is_none()
    }

    /// Returns the violation of the clock assumptions that has invalidated leases, if the Raft uses leases.
    pub(crate) fn voids_lease(&self) -> Option<Jump> {
        self.timing.drift.and(self.jump)
    }

    pub(crate) fn wait(&mut self, server: u64, ms: u64) {
        for clock in [&mut self.interval, &mut self.silence] {
            clock[place(server)] = clock[place(server)].saturating_add(ms);
        }
    }

    /// Ends the current interval before `input`, and checks the drift between the running servers.
    pub(crate) fn end_interval(
        &mut self,
        step: usize,
        input: &Input,
        up: impl Iterator<Item = u64> + Clone,
    ) {
        let waits = up.map(|server| self.waited(server));
        let (least, most) = (waits.clone().min().unwrap_or(0), waits.max().unwrap_or(0));
        let drifts = (most > self.at_most(least)).then_some(Jump::BeyondDrift(step));
        self.jump = self.jump.or(drifts).or(forces_timer(input).then_some(Jump::ForcedTimer(step)));
        self.interval = [0; MAX_SERVERS];
    }

    /// Checks a server's election timer. `is_idle` means that its last step gave it no reason to reset the timer.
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
