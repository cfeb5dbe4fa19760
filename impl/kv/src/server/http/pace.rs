//! How fast clients send or read, and which of them gives way when a shared limit is reached.
//!
//! No transfer has a time limit, because its link may be slow. But at a limit, ending the slowest old transfer is a lesser
//! harm than refusing everybody else for as long as it likes to take.

use std::time::Duration;

use tokio::time::Instant;

/// The age from which a transfer can be made to give way. Its speed is averaged over about this time too.
const OLD: Duration = Duration::from_secs(2);

/// The bytes per second below which a transfer trickles. A link of 100 kbit/s is above that.
const TRICKLE: f64 = 8000.0;

/// The time between two evictions of transfers that do not trickle. Without it, the retries of too many slow clients would
/// evict each other, and none would finish.
const EVICTION_INTERVAL: Duration = Duration::from_secs(1);

/// The recent speed of a transfer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pace {
    began: Instant,
    measured: Instant,
    bytes_per_second: f64,
}

impl Pace {
    pub(crate) fn new() -> Pace {
        let now = Instant::now();
        Pace { began: now, measured: now, bytes_per_second: 0.0 }
    }

    /// Counts bytes that have just been transferred.
    pub(crate) fn note(&mut self, bytes: usize) {
        let (now, bytes) = (Instant::now(), f64::from(u32::try_from(bytes).unwrap_or(u32::MAX)));
        (self.bytes_per_second, self.measured) = (self.at(now) + bytes / OLD.as_secs_f64(), now);
    }

    /// Earlier bytes count less and less, so a quick beginning does not excuse a trickle.
    fn at(&self, now: Instant) -> f64 {
        self.bytes_per_second * (-(now - self.measured).div_duration_f64(OLD)).exp()
    }
}

/// The evictions at one limit.
#[derive(Debug, Default)]
pub(crate) struct Evictions {
    latest: Option<Instant>,
}

impl Evictions {
    /// Returns the transfer that has to give way now, if any.
    pub(crate) fn choose<T>(&mut self, transfers: impl Iterator<Item = (T, Pace)>) -> Option<T> {
        let now = Instant::now();
        let old = transfers.filter(|(_, pace)| now - pace.began >= OLD);
        let speeds = old.map(|(it, pace)| (it, pace.at(now)));
        let (slowest, speed) = speeds.min_by(|one, other| one.1.total_cmp(&other.1))?;
        if speed >= TRICKLE && self.latest.is_some_and(|it| now - it < EVICTION_INTERVAL) {
            return None;
        }
        self.latest = Some(now);
        metrics::counter!("http_evicted_transfers_total").increment(1);
        Some(slowest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns transfers that begin with some bytes, and then have so many in each of 20 seconds.
    async fn paces<const N: usize>(transfers: [(usize, usize); N]) -> [Pace; N] {
        let mut paces = [Pace::new(); N];
        for second in 0..=20 {
            for (pace, (first, later)) in paces.iter_mut().zip(transfers) {
                pace.note(if second == 0 { first } else { later });
            }
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        paces
    }

    #[tokio::test(start_paused = true)]
    async fn a_young_transfer_never_gives_way() {
        assert_eq!(Evictions::default().choose([((), Pace::new())].into_iter()), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_trickle_gives_way_before_a_slow_link_however_quickly_it_began() {
        let paces = paces([(0, 12_500), (1 << 20, 1)]).await;
        assert_eq!(Evictions::default().choose(paces.into_iter().enumerate()), Some(1));
    }

    #[tokio::test(start_paused = true)]
    async fn trickles_give_way_all_at_once_and_slow_links_one_in_a_second() {
        let [slow, trickle] = paces([(0, 12_500), (0, 100)]).await;
        let mut evictions = Evictions::default();
        let mut count =
            |pace| (0..9).filter_map(|_| evictions.choose([((), pace)].into_iter())).count();
        assert_eq!([count(slow), count(trickle)], [1, 9]);
    }
}
