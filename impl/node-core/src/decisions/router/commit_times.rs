//! When which index was committed. That dates the [idempotency keys](crate::decisions::key_table).
//!
//! No two clocks are compared. A server measures durations on its own, and learns [ages](CommitAges) from its peers and
//! from its former process. The time for which those travel or lie on a disk counts as zero, so keys can only seem younger
//! than they are.

use std::collections::VecDeque;
use std::time::Duration;

use raft_core::Index;

use crate::messages::health_report::{CommitAges, MAX_AGES};

/// The number of samples in a key's lifetime.
const SAMPLES: u32 = 90;

/// Added to the time since the start, so that a commit from before the start has a time too.
const PAST: Duration = Duration::from_hours(1000 * 24);

#[derive(Clone, Debug, Default, Hash)]
pub(super) struct CommitTimes {
    /// Indexes with times by which they were committed, less than a lifetime ago. Both increase.
    samples: VecDeque<(Duration, Index)>,
    expired: Index,
}

/// Returns the time between two samples.
pub(super) fn resolution(lifetime: Duration) -> Duration {
    (lifetime / SAMPLES).clamp(Duration::from_nanos(1), PAST)
}

impl CommitTimes {
    /// Notes that an index was committed at least `age` ago.
    pub(super) fn note(&mut self, now: Duration, age: Duration, index: Index, lifetime: Duration) {
        let now = now + PAST;
        let is_old = |(time, _): &mut (Duration, Index)| now.saturating_sub(*time) >= lifetime;
        while let Some((_, index)) = self.samples.pop_front_if(is_old) {
            self.expired = self.expired.max(index);
        }
        if age >= lifetime {
            self.expired = self.expired.max(index);
        }
        // Rounding up bounds the number of samples.
        let step = resolution(lifetime).as_nanos();
        let time = (now.saturating_sub(age).as_nanos() / step + 1) * step;
        let time = Duration::from_nanos_u128(time);
        if index > self.committed_by(time) {
            self.samples.retain(|it| it.0 < time || it.1 > index);
            self.samples.insert(self.samples.partition_point(|it| it.0 < time), (time, index));
        }
    }

    fn committed_by(&self, time: Duration) -> Index {
        let latest = self.samples.iter().rfind(|it| it.0 <= time);
        latest.map_or(self.expired, |it| it.1.max(self.expired))
    }

    /// Returns an index that was committed at least a lifetime ago.
    pub(super) fn expired(&self) -> Index {
        self.expired
    }

    /// Returns what was committed a lifetime ago, and at some steps since. That stays the same once nothing is committed.
    pub(super) fn ages(&self, now: Duration, lifetime: Duration) -> CommitAges {
        let ages = (1..=MAX_AGES).rev().map(|steps| lifetime / MAX_AGES * steps);
        let with_index = |age| (age, self.committed_by((now + PAST).saturating_sub(age)));
        let mut ages: CommitAges = ages.map(with_index).filter(|it| it.1 > Index::ZERO).collect();
        ages.dedup_by_key(|(_, index)| *index);
        ages
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIFETIME: Duration = Duration::from_secs(90);

    fn time(tenths: u64) -> Duration {
        Duration::from_millis(100 * tenths)
    }

    /// One commit in each tenth of a second, and then none.
    fn committed(tenths: u64) -> Index {
        Index(tenths.min(2345))
    }

    fn lags_by_at_most(times: &CommitTimes, tenths: u64, lag: u64) -> bool {
        let [earliest, latest] = [900 + lag, 900].map(|ago| committed(tenths.saturating_sub(ago)));
        (earliest..=latest).contains(&times.expired())
    }

    #[test]
    fn an_index_expires_after_a_lifetime_and_at_most_one_sample_later() {
        let mut times = CommitTimes::default();
        for tenths in 0..4000 {
            times.note(time(tenths), Duration::ZERO, committed(tenths), LIFETIME);
            assert!(lags_by_at_most(&times, tenths, 10), "at {tenths}");
            assert!(times.samples.len() <= SAMPLES as usize + 1);
        }
    }

    #[test]
    fn a_process_that_learns_the_ages_of_another_lags_by_a_tenth_of_a_lifetime_and_never_leads() {
        for restart in [1, 450, 1234, 2400, 3500] {
            let (mut times, mut start) = (CommitTimes::default(), 0);
            for tenths in 0..4000 {
                if tenths == restart {
                    let ages = std::mem::take(&mut times).ages(time(tenths), LIFETIME);
                    for (age, index) in ages {
                        times.note(time(0), age, index, LIFETIME);
                    }
                    start = tenths;
                }
                times.note(time(tenths - start), Duration::ZERO, committed(tenths), LIFETIME);
                assert!(lags_by_at_most(&times, tenths, 110), "at {tenths} after {restart}");
            }
        }
    }

    #[test]
    fn servers_that_pass_ages_back_and_forth_make_no_key_older() {
        let mut servers = [CommitTimes::default(), CommitTimes::default()];
        for tenths in 0..4000 {
            servers.swap(0, 1);
            let [own, other] = &mut servers;
            own.note(time(tenths), Duration::ZERO, committed(tenths), LIFETIME);
            for (age, index) in other.ages(time(tenths), LIFETIME) {
                own.note(time(tenths), age, index, LIFETIME);
            }
            assert!(lags_by_at_most(own, tenths, 20), "at {tenths}");
            assert!(own.samples.len() <= SAMPLES as usize + 1);
        }
    }
}
