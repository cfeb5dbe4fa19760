//! When this server saw which index committed. That dates the [idempotency keys](crate::decisions::key_table).
//!
//! Only durations on this server's own clock count. A restart forgets them, so keys can only seem younger than they are.

use std::collections::VecDeque;
use std::time::Duration;

use raft_core::Index;

/// The number of samples in a key's lifetime.
const SAMPLES: u32 = 90;

#[derive(Clone, Debug, Default, Hash)]
pub(super) struct CommitTimes {
    /// The commit indexes that were seen less than a lifetime ago, with their times, the oldest first.
    samples: VecDeque<(Duration, Index)>,
    expired: Index,
}

impl CommitTimes {
    pub(super) fn note(&mut self, now: Duration, committed: Index, lifetime: Duration) {
        let is_old = |(time, _): &mut (Duration, Index)| now.saturating_sub(*time) >= lifetime;
        while let Some((_, index)) = self.samples.pop_front_if(is_old) {
            self.expired = index;
        }
        let (time, index) = self.samples.back().copied().unwrap_or((Duration::ZERO, self.expired));
        if committed > index && now.saturating_sub(time) >= lifetime / SAMPLES {
            self.samples.push_back((now, committed));
        }
    }

    /// Returns an index that was committed at least a lifetime ago.
    pub(super) fn expired(&self) -> Index {
        self.expired
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_index_expires_after_a_lifetime_and_at_most_two_samples_later() {
        let (mut times, lifetime) = (CommitTimes::default(), Duration::from_secs(90));
        for tenths in 0..3000 {
            // One commit in each tenth of a second, and then none.
            let committed = |tenths: u64| Index(tenths.min(1234));
            times.note(Duration::from_millis(100 * tenths), committed(tenths), lifetime);
            let [earliest, latest] = [920, 900].map(|ago| committed(tenths.saturating_sub(ago)));
            assert!((earliest..=latest).contains(&times.expired()), "at {tenths}");
            assert!(times.samples.len() <= SAMPLES as usize + 1);
        }
    }
}
