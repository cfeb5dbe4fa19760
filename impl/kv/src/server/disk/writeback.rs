//! Writing the changes of a large file to the disk in portions.
//!
//! One sync of the store can give the disk work for seconds. The store would apply nothing meanwhile, and every sync
//! of a log on that disk would wait. So a thread writes ahead what has changed densely, and a sync writes the rest
//! portion by portion. Before a sync that clients will wait for, the thread writes scattered changes too.

use std::collections::BTreeMap;
use std::fs::File;
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use std::{io, thread};

use memmap2::MmapOptions;
use raft_node_core::threads::lock::Locked as _;

/// The unit in which writes are counted, and about the number of changed bytes in a portion.
const PORTION: u64 = 1 << 20;

/// The time after which the rest is left to one sync. Each portion costs a sync, and on some disks that is slow.
const MAX_WRITEBACK_TIME: Duration = Duration::from_secs(10);

/// After a portion, the thread rests this many times as long as it took.
const REST: u32 = 4;

/// The time between two looks of a thread that has nothing to write.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Where a file was written since its last sync.
#[derive(Debug)]
pub(crate) struct Writeback {
    file: File,
    /// The number of written bytes, by the offset of their unit.
    written: Mutex<BTreeMap<u64, u64>>,
    /// Whether the thread writes all changes, and not only dense ones.
    is_eager: AtomicBool,
    /// A moving average of the time that a portion takes. None if the file system cannot write one.
    portion_time: Mutex<Option<Duration>>,
    /// How a portion has failed. A later sync might not report that again. Locked while one is written.
    failure: Mutex<Option<io::Error>>,
}

impl Writeback {
    /// Starts the thread, which ends when the result is dropped.
    pub(crate) fn start(path: &Path) -> io::Result<Arc<Writeback>> {
        let writeback =
            Arc::new(Writeback::new(File::options().read(true).write(true).open(path)?));
        let weak = Arc::downgrade(&writeback);
        thread::Builder::new().name("writeback".to_owned()).spawn(move || {
            while let Some(pause) = weak.upgrade().and_then(|it| it.write_ahead()) {
                thread::sleep(pause);
            }
        })?;
        Ok(writeback)
    }

    fn new(file: File) -> Writeback {
        let (written, is_eager, failure) = Default::default();
        let portion_time = Mutex::new(Some(Duration::ZERO));
        Writeback { file, written, is_eager, portion_time, failure }
    }

    /// Says whether a sync is to come soon. Otherwise scattered changes wait, because many of them will change again.
    pub(crate) fn expect_sync(&self, soon: bool) {
        self.is_eager.store(soon, Ordering::Relaxed);
    }

    /// Returns the bytes that a sync has to write.
    pub(crate) fn unsynced(&self) -> u64 {
        self.written.locked().values().map(|bytes| PORTION.min(*bytes)).sum()
    }

    /// Estimates the time that the disk takes for this many bytes. It is zero until a portion has been written.
    pub(crate) fn time_for(&self, bytes: u64) -> Duration {
        let portions = u32::try_from(bytes.div_ceil(PORTION)).unwrap_or(u32::MAX);
        self.portion_time.locked().map_or(Duration::MAX, |time| time.saturating_mul(portions))
    }

    /// Begins to measure the disk anew, if it can be measured.
    pub(crate) fn forget_speed(&self) {
        if let Some(average) = &mut *self.portion_time.locked() {
            *average = Duration::ZERO;
        }
    }

    pub(crate) fn note(&self, offset: u64, length: usize) {
        let end = offset + length as u64;
        let mut written = self.written.locked();
        for unit in (offset / PORTION..end.div_ceil(PORTION)).map(|number| number * PORTION) {
            *written.entry(unit).or_default() += end.min(unit + PORTION) - offset.max(unit);
        }
    }

    /// Does most of the work of a sync, which has to follow. An error counts as one of that sync.
    pub(crate) fn prepare_sync(&self) -> io::Result<()> {
        let began = Instant::now();
        for portion in self.take_portions() {
            if began.elapsed() >= MAX_WRITEBACK_TIME || !self.sync_portion(portion)? {
                break;
            }
        }
        self.unless_failed(|| Ok(()))
    }

    /// Makes the length of the file durable, and returns whether this system can do that without a whole sync. Linux
    /// treats the sync of a part like `fdatasync`.
    pub(crate) fn sync_length(&self) -> io::Result<bool> {
        let length = self.file.metadata()?.len();
        Ok(cfg!(target_os = "linux") && length > 0 && self.sync(length - 1..length)?)
    }

    /// Writes a portion if there is one. Returns the pause before the next call, if that is of any use.
    fn write_ahead(&self) -> Option<Duration> {
        let scattered = || self.is_eager.load(Ordering::Relaxed).then(|| self.take_portion())?;
        let Some(portion) = self.take_dense().or_else(scattered) else {
            return Some(POLL_INTERVAL);
        };
        let began = Instant::now();
        self.sync_portion(portion).ok()?.then(|| began.elapsed() * REST)
    }

    fn sync_portion(&self, portion: Range<u64>) -> io::Result<bool> {
        let began = Instant::now();
        let is_written = self.sync(portion)?;
        let mut average = self.portion_time.locked();
        *average = is_written.then(|| (average.unwrap_or_default() * 15 + began.elapsed()) / 16);
        Ok(is_written)
    }

    /// Syncs a part of the file. The portable way is to map it. Returns false if the file system cannot do that.
    fn sync(&self, Range { start, end }: Range<u64>) -> io::Result<bool> {
        let length = usize::try_from(end - start).unwrap_or(usize::MAX);
        let Ok(part) = MmapOptions::new().offset(start).len(length).map_raw(&self.file) else {
            return Ok(false);
        };
        self.unless_failed(|| part.flush()).map(|()| true)
    }

    /// Does a sync, and fails if this or an earlier one has.
    fn unless_failed(&self, sync: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        let mut failure = self.failure.locked();
        if let Err(error) = sync() {
            *failure = Some(error);
        }
        failure
            .as_ref()
            .map_or(Ok(()), |error| Err(io::Error::new(error.kind(), error.to_string())))
    }

    fn take_dense(&self) -> Option<Range<u64>> {
        let mut written = self.written.locked();
        let (&unit, _) = written.iter().rfind(|(_, bytes)| **bytes >= PORTION * 3 / 4)?;
        written.remove(&unit);
        Some(unit..unit + PORTION)
    }

    /// Takes the first changes, if there are enough for a portion.
    fn take_portion(&self) -> Option<Range<u64>> {
        let (mut written, mut sum) = (self.written.locked(), 0);
        let (&last, _) = written.iter().find(|(_, bytes)| {
            sum += **bytes;
            sum >= PORTION
        })?;
        let first = *written.keys().next()?;
        written.extract_if(..=last, |_, _| true).for_each(drop);
        Some(first..last + PORTION)
    }

    /// Takes all changes. Those behind the last portion are left to the sync.
    fn take_portions(&self) -> Vec<Range<u64>> {
        let portions = std::iter::from_fn(|| self.take_portion()).collect();
        self.written.locked().clear();
        portions
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns an empty file, of which half of each of these units is said to be written.
    fn half_written(units: &[u64]) -> Writeback {
        let writeback = Writeback::new(tempfile::tempfile().unwrap());
        for unit in units {
            writeback.note(unit * PORTION + 4096, 512 << 10);
        }
        writeback
    }

    #[test]
    fn a_portion_reaches_as_far_as_it_takes_to_fill_it_and_is_written_once() {
        let writeback = half_written(&[90, 0, 7, 0, 95]);
        assert_eq!(writeback.take_portions(), [0..PORTION, 7 * PORTION..91 * PORTION]);
        assert_eq!(writeback.take_portions(), []);
    }

    #[test]
    fn only_what_has_changed_densely_is_written_ahead() {
        let writeback = half_written(&[7]);
        writeback.note(PORTION / 2, 2 << 20);
        assert_eq!(writeback.take_dense(), Some(PORTION..2 * PORTION));
        assert_eq!(writeback.take_dense(), None);
    }

    #[test]
    fn scattered_changes_are_written_ahead_when_a_sync_is_expected() {
        let writeback = half_written(&[1, 3, 5, 7]);
        for (soon, left) in [(false, 4), (true, 2), (true, 0)] {
            writeback.expect_sync(soon);
            writeback.write_ahead().unwrap();
            assert_eq!(writeback.written.locked().len(), left);
        }
    }

    #[test]
    fn a_unit_that_is_written_again_and_again_counts_once() {
        assert_eq!(half_written(&[1, 3, 3, 3, 3, 5]).unsynced(), 2 * PORTION);
    }

    #[test]
    fn a_sync_measures_the_disk() {
        let writeback = half_written(&[1, 3]);
        assert!(writeback.time_for(PORTION).is_zero());
        writeback.prepare_sync().unwrap();
        assert!(writeback.time_for(2 * PORTION) > writeback.time_for(PORTION));
    }

    #[test]
    fn a_file_that_was_shortened_after_its_writes_can_be_synced() {
        half_written(&[3, 4, 5, 6]).prepare_sync().unwrap();
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn a_length_counts_as_durable_only_after_a_sync() {
        let writeback = half_written(&[]);
        writeback.file.set_len(PORTION).unwrap();
        assert!(writeback.sync_length().unwrap());
        writeback.unless_failed(|| Err(io::Error::other("the disk fails"))).unwrap_err();
        assert!(writeback.sync_length().is_err());
    }

    #[test]
    fn a_portion_that_has_failed_fails_every_later_sync() {
        let writeback = half_written(&[3, 4]);
        writeback.unless_failed(|| Err(io::Error::other("the disk fails"))).unwrap_err();
        assert!(writeback.prepare_sync().is_err() && writeback.prepare_sync().is_err());
    }
}
