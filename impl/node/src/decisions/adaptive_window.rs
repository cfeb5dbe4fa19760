//! Admission control by time: how much work may be in flight, so that it ends before its deadline.
//!
//! If `n` commands in flight took the time `t`, about `n * budget / t` fit into a budget (Little's law). That holds
//! whether the bottleneck is a disk, a link or the state machine. Commands beyond that window wait outside the log, where
//! they can still be rejected without effect.

use std::time::Duration;

/// The window before anything is measured.
const INITIAL: usize = 64;

/// A window grows to at most this multiple of what was in flight, because a few quick commands say little about many.
const GROWTH: usize = 4;

/// Two long round trips. With a short timeout, the network alone would otherwise use up the budget.
const NETWORK: Duration = Duration::from_millis(700);

/// The number of items that fit into a time budget. It is at least 1, so measurements never stop.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) struct Window(usize);

impl Default for Window {
    fn default() -> Window {
        Window(INITIAL)
    }
}

impl Window {
    pub(crate) fn size(self) -> usize {
        self.0
    }

    pub(crate) fn limit_to(&mut self, most: usize) {
        self.0 = self.0.min(most).max(1);
    }

    /// Learns that `count` items took `time`.
    pub(crate) fn resize(&mut self, count: usize, time: Duration, budget: Duration) {
        let fitting = (count as u128 * budget.as_micros()).div_ceil(time.as_micros().max(1));
        let most = self.0.max(INITIAL).max(count * GROWTH);
        self.0 = usize::try_from(fitting).unwrap_or(most).clamp(1, most);
    }
}

/// The window for commands, which may spend one of `PARTS` parts of the request timeout behind each other.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(crate) struct Admission<const PARTS: u32> {
    window: Window,
    needed_time: Duration,
}

impl<const PARTS: u32> Admission<PARTS> {
    /// Returns how many more commands may begin.
    pub(crate) fn room(&self, in_flight: usize) -> usize {
        self.window.size().saturating_sub(in_flight)
    }

    /// Returns the time that a waiting command must have left. Without this, an overloaded service would work only on
    /// commands whose time ends on the way.
    pub(crate) fn needed_time(&self) -> Duration {
        self.needed_time
    }

    /// Learns the latency of a command that began as the last of `in_flight`. The `base_latency` does not depend on the
    /// load: a smaller window would not make an fsync faster, and would only waste group commit.
    pub(crate) fn observe(
        &mut self,
        in_flight: usize,
        latency: Duration,
        base_latency: Duration,
        timeout: Duration,
    ) {
        let base = base_latency.min(timeout / 8 * 7);
        let (spare, before) = (timeout.saturating_sub(base), self.window.size());
        let budget = (spare / PARTS).max(NETWORK.min(timeout / 2).saturating_sub(base));
        self.window.resize(in_flight, latency.saturating_sub(base), budget);
        if base > budget {
            // The variation of slow fsyncs hides the cost of the commands, so only small steps are safe.
            self.window.limit_to(before.max(in_flight + in_flight.div_ceil(2)));
        }
        // One stall, such as an election, must not get all commands rejected that have waited for its end.
        let most = base + spare / 2 + spare / (2 * PARTS);
        self.needed_time = latency.saturating_mul(2).min(most);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    /// Returns the window of a saturated service whose commands take `fixed` together, and `each` one by one.
    fn settled(fixed: Duration, each: Duration) -> usize {
        let mut admission = Admission::<4>::default();
        for _ in 0..10 {
            let count = admission.room(0);
            admission.observe(count, fixed + each * count.try_into().unwrap(), fixed, 5000 * MS);
        }
        admission.room(0)
    }

    #[test]
    fn the_window_settles_at_what_fits_into_its_part_of_the_timeout() {
        assert_eq!(
            [MS, 10 * MS, 60_000 * MS].map(|each| settled(Duration::ZERO, each)),
            [1250, 125, 1]
        );
    }

    #[test]
    fn a_slow_fsync_does_not_close_the_window() {
        assert_eq!(settled(4000 * MS, MS), 250);
    }

    #[test]
    fn a_long_round_trip_does_not_close_the_window() {
        let mut admission = Admission::<4>::default();
        for _ in 0..10 {
            admission.observe(admission.room(0), 300 * MS, Duration::ZERO, 1000 * MS);
        }
        assert!(admission.room(0) > 1000);
    }

    #[test]
    fn one_quick_command_does_not_open_the_window_for_thousands() {
        let mut window = Window::default();
        window.resize(1, Duration::ZERO, Duration::MAX);
        assert_eq!(window.size(), INITIAL);
    }
}
