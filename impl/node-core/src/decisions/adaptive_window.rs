//! Admission control by time: how much work may be in flight, so that it ends before its deadline.
//!
//! If `n` commands in flight took the time `t`, about `n * budget / t` fit into a budget (Little's law). That holds
//! whether the bottleneck is a disk, a link or the state machine. Commands beyond that window wait outside the log, where
//! they can still be rejected without effect.
//!
//! The window grows once per round trip (slow start). Between distant servers, a burst would so wait for several round trips
//! while all servers are idle. There, [several windows](Baseline::depth) may be in flight at once.

use std::time::Duration;

/// The window before anything is measured.
const INITIAL: usize = 64;

/// A window grows to at most this multiple of what was in flight, because a few quick commands say little about many.
const GROWTH: usize = 4;

/// Two long round trips. With a short timeout, the network alone would otherwise use up the budget.
const NETWORK: Duration = Duration::from_millis(700);

/// The time in which a window passes through a cluster in one data centre, and the limit on the windows in flight.
const LOCAL_ROUND: Duration = Duration::from_millis(5);
const MAX_DEPTH: usize = 8;

/// What a command costs without any load.
#[derive(Clone, Copy, Debug, Default)]
pub struct Baseline {
    /// The wait for the disks of a quorum and for the leader's state machine.
    pub(crate) latency: Duration,
    /// The time in the network.
    pub(crate) round_trip: Duration,
    /// The time that the leader's state machine takes for a command.
    pub(crate) apply: Duration,
}

impl Baseline {
    /// Returns how many windows fill the network, as far as the state machine can apply them within half of the budget.
    fn depth(self, budget: Duration) -> usize {
        let in_network = fitting(1, LOCAL_ROUND, self.round_trip);
        in_network.min(fitting(1, self.apply, budget / 2) / INITIAL).clamp(1, MAX_DEPTH)
    }
}

/// Returns how many items fit into a budget if `count` of them take `time`.
fn fitting(count: usize, time: Duration, budget: Duration) -> usize {
    let fitting = (count as u128 * budget.as_micros()).div_ceil(time.as_micros().max(1));
    usize::try_from(fitting).unwrap_or(usize::MAX).max(1)
}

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

    pub(crate) fn limit_to(&mut self, max: usize) {
        self.0 = self.0.min(max).max(1);
    }

    /// Learns that `count` items took `time`.
    pub(crate) fn resize(&mut self, count: usize, time: Duration, budget: Duration) {
        self.0 = fitting(count, time, budget).min(self.0.max(INITIAL).max(count * GROWTH));
    }
}

/// The window for commands, which may spend one of `PARTS` parts of the request timeout behind each other.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(crate) struct Admission<const PARTS: u32> {
    window: Window,
    /// The commands beyond the window that fit into the network.
    in_network: usize,
    needed_time: Duration,
}

impl<const PARTS: u32> Admission<PARTS> {
    /// Returns how many more commands may begin.
    pub(crate) fn room(&self, in_flight: usize) -> usize {
        (self.window.size() + self.in_network).saturating_sub(in_flight)
    }

    /// Returns the time that a waiting command must have left. Without this, an overloaded service would work only on
    /// commands whose time ends on the way.
    pub(crate) fn needed_time(&self) -> Duration {
        self.needed_time
    }

    /// Learns the latency of a command that began as the last of `in_flight`. The baseline does not depend on the
    /// load: a smaller window would not make an fsync faster, and would only waste group commit.
    pub(crate) fn observe(
        &mut self,
        in_flight: usize,
        latency: Duration,
        baseline: Baseline,
        timeout: Duration,
    ) {
        let base = baseline.latency.min(timeout / 8 * 7);
        let (spare, before) = (timeout.saturating_sub(base), self.window.size());
        let budget = (spare / PARTS).max(NETWORK.min(timeout / 2).saturating_sub(base));
        let under_load = latency.saturating_sub(base).saturating_sub(baseline.round_trip);
        self.window.resize(in_flight, under_load, budget);
        let size = self.window.size();
        self.in_network =
            fitting(in_flight, under_load, budget).min(size * baseline.depth(budget)) - size;
        if base > budget {
            // The variation of slow fsyncs hides the cost of the commands, so only small steps are safe.
            self.window.limit_to(before.max(in_flight + in_flight.div_ceil(2)));
            self.in_network = 0;
        }
        // One stall, such as an election, must not get all commands rejected that have waited for its end.
        let max = base + spare / 2 + spare / (2 * PARTS);
        self.needed_time = latency.saturating_mul(2).min(max);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    /// Returns the window of a saturated service whose commands take `fixed` together, and `each` one by one.
    fn settled(fixed: Duration, each: Duration) -> usize {
        let baseline = Baseline { latency: fixed, ..Baseline::default() };
        let mut admission = Admission::<4>::default();
        for _ in 0..10 {
            let count = admission.room(0);
            admission.observe(count, fixed + each * count.try_into().unwrap(), baseline, 5000 * MS);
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
            admission.observe(admission.room(0), 300 * MS, Baseline::default(), 1000 * MS);
        }
        assert!(admission.room(0) > 1000);
    }

    #[test]
    fn one_quick_command_does_not_open_the_window_for_thousands() {
        let mut window = Window::default();
        window.resize(1, Duration::ZERO, Duration::MAX);
        assert_eq!(window.size(), INITIAL);
    }

    #[test]
    fn one_command_opens_the_window_for_a_burst_only_if_its_time_was_spent_in_the_network() {
        let room = |round_trip, apply, link| {
            let (mut admission, latency) = (Admission::<4>::default(), 2 * apply * MS);
            let baseline = Baseline { latency, round_trip: round_trip * MS, apply: apply * MS };
            admission.observe(1, (round_trip + apply + link) * MS, baseline, 5000 * MS);
            admission.room(0)
        };
        assert_eq!(
            [room(40, 0, 0), room(1, 0, 0), room(40, 10, 0), room(40, 0, 50)],
            [512, 64, 64, 25]
        );
    }
}
