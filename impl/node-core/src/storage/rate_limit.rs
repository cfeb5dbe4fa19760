//! The rate limit at which snapshots are written and read, so that the log keeps its share of the disk.

use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use super::directory::File;

/// The number of bytes of a snapshot that are written between two syncs. Small parts keep the
/// disk's queue short, so that the syncs of the log stay fast.
const SYNC_EVERY: u64 = 256 << 10;

/// The number of bytes of a snapshot that may pass at four times the rate. So a small snapshot is
/// finished soon, and the log can be compacted soon.
const BURST: u64 = 128 << 20;
const BURST_FACTOR: u64 = 4;

/// The time by which a reader or writer may be ahead of its rate without sleeping, and behind it without losing the credit.
const SLACK: (Duration, Duration) = (Duration::from_millis(1), Duration::from_millis(100));

/// A limit on the rate of bytes. The first `BURST` bytes may pass at four times the rate.
#[derive(Debug)]
pub struct RateLimit {
    /// The rate, in bytes per second.
    rate: u64,
    /// The rate that the log needs at the moment. It counts if it is higher.
    needed: Arc<AtomicU64>,
    burst: u64,
    pub(crate) passed: u64,
    /// A number of bytes that have passed, and the time at which the rate permits them.
    due: (u64, Instant),
}

impl RateLimit {
    pub(crate) fn new(rate: u64) -> RateLimit {
        RateLimit::at_least(rate, Arc::default())
    }

    /// Creates a limit of `rate` bytes a second, or of `needed` while that is higher.
    pub fn at_least(rate: u64, needed: Arc<AtomicU64>) -> RateLimit {
        RateLimit { rate: rate.max(1), needed, burst: BURST, passed: 0, due: (0, Instant::now()) }
    }

    /// Keeps the rate of the first bytes to the end. No client waits for the log of a server that catches up.
    pub(crate) fn for_catching_up(self) -> RateLimit {
        RateLimit { burst: u64::MAX, ..self }
    }

    /// Waits until the rate permits the bytes that have passed.
    pub(crate) fn wait(&mut self) {
        let pause = self.pause(Instant::now());
        if pause > SLACK.0 {
            std::thread::sleep(pause);
        }
    }

    fn pause(&mut self, now: Instant) -> Duration {
        let (counted, time) = self.due;
        let least = self.rate.saturating_mul(if counted < self.burst { BURST_FACTOR } else { 1 });
        let rate = least.max(self.needed.load(Relaxed));
        let nanoseconds = u128::from(self.passed - counted) * 1_000_000_000 / u128::from(rate);
        let time = now.checked_sub(SLACK.1).map_or(time, |earliest| time.max(earliest));
        self.due = (self.passed, time + Duration::from_nanos_u128(nanoseconds));
        self.due.1.saturating_duration_since(now)
    }
}

/// A file that is written at a limited rate, and synced as it grows.
#[derive(Debug)]
pub(crate) struct RateLimitedFile {
    pub(crate) file: File,
    pub(crate) checksum: crc32fast::Hasher,
    pub(crate) length: u64,
    /// How a write has failed. A state machine may hide that in an error of its own.
    pub(crate) failure: Option<io::ErrorKind>,
    unsynced: u64,
    limit: RateLimit,
    /// The number of bytes that all such files may still take.
    allowed: Arc<AtomicU64>,
}

impl RateLimitedFile {
    pub(crate) fn new(file: File, limit: RateLimit, allowed: Arc<AtomicU64>) -> RateLimitedFile {
        let checksum = crc32fast::Hasher::new();
        RateLimitedFile { file, checksum, length: 0, failure: None, unsynced: 0, limit, allowed }
    }

    fn append(&mut self, data: &[u8]) -> io::Result<usize> {
        let take = |allowed: u64| allowed.checked_sub(data.len() as u64);
        self.allowed.try_update(Relaxed, Relaxed, take).map_err(|_| io::ErrorKind::StorageFull)?;
        self.file.write(self.length, data)?;
        self.checksum.update(data);
        self.length += data.len() as u64;
        self.limit.passed += data.len() as u64;
        self.unsynced += data.len() as u64;
        if self.unsynced >= SYNC_EVERY {
            self.file.sync_data()?;
            self.unsynced = 0;
            self.limit.wait();
        }
        Ok(data.len())
    }
}

impl Write for RateLimitedFile {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        self.append(data).inspect_err(|error| self.failure = Some(error.kind()))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the seconds that 1 GiB takes, of which the second half at a rate that the log needs.
    fn seconds(mut limit: RateLimit, needed: u64) -> u64 {
        let (began, mut now) = (limit.due.1, limit.due.1);
        for mebibytes in 1..=1024 {
            limit.needed.store(if mebibytes > 512 { needed } else { 0 }, Relaxed);
            limit.passed = mebibytes << 20;
            now += limit.pause(now);
        }
        (now - began).as_secs()
    }

    #[test]
    fn a_snapshot_in_progress_speeds_up_when_the_log_needs_that() {
        assert_eq!(seconds(RateLimit::new(16 << 20), 0), 2 + 24 + 32);
        assert_eq!(seconds(RateLimit::new(16 << 20), 512 << 20), 2 + 24 + 1);
    }

    #[test]
    fn the_time_to_catch_up_is_in_proportion_to_the_size() {
        assert_eq!(seconds(RateLimit::new(16 << 20).for_catching_up(), 0), 16);
    }
}
