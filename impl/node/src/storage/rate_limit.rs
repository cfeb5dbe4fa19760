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

/// A limit on the rate of bytes. The first [`BURST`] bytes may pass at four times the rate.
#[derive(Debug)]
pub(crate) struct RateLimit {
    /// The rate, in bytes per second.
    rate: u64,
    began: Instant,
    pub(crate) passed: u64,
}

impl RateLimit {
    pub(crate) fn new(rate: u64) -> RateLimit {
        RateLimit { rate: rate.max(1), began: Instant::now(), passed: 0 }
    }

    /// Waits until the rate permits the bytes that have passed.
    pub(crate) fn wait(&self) {
        let burst = self.passed.min(BURST);
        let quarters = 4 * u128::from(self.passed - burst) + u128::from(burst);
        let nanoseconds = quarters * 250_000_000 / u128::from(self.rate);
        let due = Duration::from_nanos(u64::try_from(nanoseconds).unwrap_or(u64::MAX));
        std::thread::sleep(due.saturating_sub(self.began.elapsed()));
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
    pub(crate) fn new(file: File, rate: u64, allowed: Arc<AtomicU64>) -> RateLimitedFile {
        let checksum = crc32fast::Hasher::new();
        RateLimitedFile {
            file,
            checksum,
            length: 0,
            failure: None,
            unsynced: 0,
            limit: RateLimit::new(rate),
            allowed,
        }
    }

    fn append(&mut self, data: &[u8]) -> io::Result<usize> {
        let take = |allowed: u64| allowed.checked_sub(data.len() as u64);
        self.allowed
            .fetch_update(Relaxed, Relaxed, take)
            .map_err(|_| io::ErrorKind::StorageFull)?;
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
