//! The check of every page that the storage engine reads, so that damage decides no answer and gets into no snapshot.
//!
//! The engine reaches a page only through the one that [links](super::page) to it. So the checksum of a page that was
//! in the file at the start is known before its first read. From then on, and for pages that this process has written,
//! a CRC-32 in memory takes its place.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, Weak};
use std::task::{Poll, Waker};

use raft_node_core::storage::directory::{Directory, File, RandomAccessFile};
use raft_node_core::threads::lock::Locked as _;

use super::error::{Mismatch, StoreError};
use super::page::{self, HEADER, Link, PAGE};

const LOG_TARGET: &str = "raft_kv::store::page_check";

/// The name of an empty file which says that the file in use was found damaged. Without it, the next start would serve
/// until it comes across the damage again.
pub(super) const DAMAGE_FILE: &str = "damaged";

/// Where the files of a store report damage.
#[derive(Clone, Debug)]
pub(super) struct DamageSignal {
    directory: Arc<dyn Directory>,
    state: Arc<Mutex<DamageState>>,
}

#[derive(Debug, Default)]
struct DamageState {
    is_raised: bool,
    /// The tasks that wait for damage.
    waiting: Vec<Waker>,
}

impl DamageSignal {
    pub(super) fn new(directory: Arc<dyn Directory>) -> DamageSignal {
        DamageSignal { directory, state: Arc::default() }
    }

    fn raise(&self, mismatch: Mismatch) -> io::Error {
        tracing::error!(target: LOG_TARGET, "the store is corrupt: {mismatch}");
        if let Err(error) = self.directory.create(DAMAGE_FILE).and_then(|_| self.directory.sync()) {
            tracing::warn!(
                target: LOG_TARGET,
                %error,
                "cannot record the store corruption for the next startup; the server stops, and a \
                 restart may not detect the corruption at once. Check the disk, and remove \
                 `state.redb` before restarting: the server rebuilds it"
            );
        }
        let raised = DamageState { is_raised: true, waiting: Vec::new() };
        let before = std::mem::replace(&mut *self.state.locked(), raised);
        before.waiting.into_iter().for_each(Waker::wake);
        io::Error::other(mismatch)
    }
}

/// What the pages of a file have to be.
#[derive(Debug, Default)]
struct Expected {
    /// The links to pages that have not been read yet, by their offsets.
    unread: BTreeMap<u64, Link>,
    /// Their offsets, and obsolete ones. The [`Scrubber`] takes the newest first, so that few links wait.
    found: Vec<u64>,
    /// The CRC-32 of each [`PAGE`] bytes that were read or written.
    sums: Vec<Option<u32>>,
}

impl Expected {
    fn add(&mut self, links: Vec<Link>) {
        self.found.extend(links.iter().rev().map(|link| link.offset));
        self.unread.extend(links.into_iter().map(|link| (link.offset, link)));
    }

    fn next_unread(&mut self) -> Option<Link> {
        std::iter::from_fn(|| self.found.pop()).find_map(|offset| self.unread.get(&offset).copied())
    }

    /// Compares a page with what is known of it, and learns from it.
    fn admit(&mut self, offset: u64, bytes: &[u8]) -> Result<(), Mismatch> {
        if let Some(link) = self.unread.get(&offset) {
            let links = link.verify(bytes).ok_or(Mismatch { offset })?;
            self.unread.remove(&offset);
            self.add(links);
        }
        // The header is shorter than a page, and has checksums that the engine compares.
        for (place, bytes) in (place(offset)..).zip(bytes.as_chunks::<PAGE>().0) {
            if self.sums.len() <= place {
                self.sums.resize(place + 1, None);
            }
            let sum = crc32fast::hash(bytes);
            if *self.sums[place].get_or_insert(sum) != sum {
                return Err(Mismatch { offset });
            }
        }
        Ok(())
    }

    /// Forgets the pages in a range that the engine uses for something else.
    fn forget(&mut self, range: Range<u64>) {
        while let Some((&offset, link)) = self.unread.range(..range.end).next_back()
            && offset + link.length as u64 > range.start
        {
            self.unread.remove(&offset);
        }
        let end = place(range.end).min(self.sums.len());
        self.sums[place(range.start).min(end)..end].fill(None);
    }
}

fn place(offset: u64) -> usize {
    usize::try_from(offset / PAGE as u64).unwrap_or(usize::MAX)
}

/// A file for the storage engine, whose reads fail at damage. Its directory has locked it already.
#[derive(Debug)]
pub(super) struct CheckedFile(Arc<Pages>);

#[derive(Debug)]
struct Pages {
    file: File,
    expected: Mutex<Expected>,
    damage: DamageSignal,
}

impl Pages {
    fn admit(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let admitted = self.expected.locked().admit(offset, bytes);
        admitted.map_err(|mismatch| self.damage.raise(mismatch))
    }

    /// Checks a page that has not been read yet. Returns its length, or none if there is no such page.
    fn check_next(&self) -> io::Result<Option<usize>> {
        let Some(Link { offset, length, .. }) = self.expected.locked().next_unread() else {
            return Ok(None);
        };
        let mut bytes = vec![0; length];
        let read = self.file.read(offset, &mut bytes);
        let mut expected = self.expected.locked();
        // Meanwhile the engine may have read the page, and put another one in its place.
        if expected.unread.contains_key(&offset) {
            read?;
            expected.admit(offset, &bytes).map_err(|mismatch| self.damage.raise(mismatch))?;
        }
        Ok(Some(length))
    }
}

impl CheckedFile {
    /// Takes a file whose present pages the engine verifies when it opens it.
    pub(super) fn new(file: File, damage: DamageSignal) -> CheckedFile {
        CheckedFile(Arc::new(Pages { file, expected: Mutex::default(), damage }))
    }

    /// Has the present pages verified at their first reads instead. The engine must not have the file yet.
    pub(super) fn expect_present_pages(&self) -> io::Result<()> {
        let mut header = [0; HEADER];
        self.0.file.read(0, &mut header)?;
        let roots = page::roots(&header).ok_or_else(|| self.0.damage.raise(Mismatch { offset: 0 }));
        self.0.expected.locked().add(roots?);
        Ok(())
    }

    /// Returns the check of this file, whose path is `path`.
    pub(super) fn check(&self, path: PathBuf) -> Scrubber {
        Scrubber { path, pages: Arc::downgrade(&self.0), damage: self.0.damage.state.clone() }
    }
}

impl RandomAccessFile for CheckedFile {
    fn len(&self) -> io::Result<u64> {
        self.0.file.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.0.file.read(offset, out)?;
        self.0.admit(offset, out)
    }

    fn set_len(&self, length: u64) -> io::Result<()> {
        self.0.expected.locked().forget(length..u64::MAX);
        self.0.file.set_len(length)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.0.file.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.0.expected.locked().forget(offset..offset + data.len() as u64);
        self.0.file.write(offset, data)?;
        self.0.admit(offset, data)
    }
}

/// Checks the pages that nobody has read since the start, and is told of all other damage of a store.
#[derive(Clone, Debug)]
pub struct Scrubber {
    path: PathBuf,
    /// A file that the store has replaced must not keep its room on the disk.
    pages: Weak<Pages>,
    damage: Arc<Mutex<DamageState>>,
}

impl Scrubber {
    /// Checks about that many bytes. Returns whether more may be left.
    ///
    /// # Errors
    ///
    /// A page is damaged, or cannot be read.
    pub fn advance(&self, bytes: usize) -> Result<bool, StoreError> {
        let Some(pages) = self.pages.upgrade() else { return Ok(false) };
        let mut checked = 0;
        while checked < bytes {
            let next = pages.check_next();
            match next.map_err(|error| StoreError::storage(self.path.clone(), error.into()))? {
                Some(length) => checked += length,
                None => return Ok(false),
            }
        }
        Ok(true)
    }

    /// Checks the reads so far.
    ///
    /// # Errors
    ///
    /// A read has found damage.
    pub fn verdict(&self) -> Result<(), StoreError> {
        if self.damage.locked().is_raised {
            return Err(StoreError::Damaged { path: self.path.clone() });
        }
        Ok(())
    }

    /// Waits until a read finds damage.
    pub async fn damage(&self) {
        std::future::poll_fn(|context| {
            let DamageState { is_raised, waiting } = &mut *self.damage.locked();
            if *is_raised {
                return Poll::Ready(());
            }
            if !waiting.iter().any(|it| it.will_wake(context.waker())) {
                waiting.push(context.waker().clone());
            }
            Poll::Pending
        })
        .await;
    }
}

#[cfg(test)]
mod tests {
    use raft_testbed::disk::Disk;

    use super::*;

    #[test]
    fn the_note_of_damage_survives_a_power_loss() {
        let disk = Disk::default();
        DamageSignal::new(disk.root()).raise(Mismatch { offset: 0 });
        let restarted = disk.moment().after_power_loss(|| false);
        assert!(restarted.root().contains(DAMAGE_FILE).unwrap());
    }
}
