//! The check of a store's whole file, while the store is in use.
//!
//! The storage engine verifies checksums only when it opens a file, and writes to the file then. So the check opens
//! the file a second time, through an [`Overlay`] that keeps all writes in memory. What it reads must not change:
//!
//! - A read transaction of the store keeps the pages of the tables as they are.
//! - It promises nothing for the header and the engine's own tables. Commits through the overlay move them into
//!   memory, before the store changes anything.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fmt;
use std::io;
use std::ops::{ControlFlow, Range};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use raft_node::directory::File;
use redb::{
    Builder, Database, DatabaseError, ReadTransaction, ReadableDatabase as _, RepairSession,
    StorageBackend,
};

use super::error::StoreError;
use super::file::{Place, unless_damaged};
use super::state::begin_durable;
use super::usage::PAGE;

/// The check reads every page once, so a cache is of little use.
const CACHE: usize = 1 << 20;

/// The progress that the engine reports when all checksums are right. What follows reads the file twice more, and
/// verifies nothing.
const VERIFIED: f64 = 0.6;

/// The check of a file as it was when its store was opened.
pub(crate) struct Check {
    place: Place,
    examined: Examined,
}

/// The file under a check, until the check is over or the store goes on to another file.
#[derive(Clone, Default)]
pub(super) struct Examined {
    image: Arc<Mutex<Option<Image>>>,
    /// Whether snapshots may be written, as soon as that is known.
    verdict: Arc<OnceLock<bool>>,
}

impl Examined {
    /// Closes the file, so that it does not keep its room on the disk. The check ends at its next read.
    pub(super) fn release(&self) {
        *self.lock() = None;
        // A snapshot of a file that was replaced is obsolete anyway.
        let _ = self.verdict.set(true);
    }

    /// Waits for the end of the check, and returns whether the file has passed. Damage in a snapshot would get a right
    /// checksum, and replace the sound snapshot and log.
    pub(super) fn passes(&self) -> bool {
        *self.verdict.wait()
    }

    fn lock(&self) -> MutexGuard<'_, Option<Image>> {
        self.image.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn with<T>(&self, access: impl FnOnce(&mut Image) -> io::Result<T>) -> io::Result<T> {
        access(self.lock().as_mut().ok_or(io::ErrorKind::Interrupted)?)
    }
}

impl fmt::Debug for Examined {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Examined")
    }
}

impl Drop for Check {
    fn drop(&mut self) {
        let _ = self.examined.verdict.set(false);
        self.examined.release();
    }
}

impl Check {
    /// Prepares the check of a database that has no changes which are not durable. Returns none if the engine has
    /// just repaired the file, and so checked it.
    pub(super) fn prepare(
        place: &Place,
        database: Arc<Database>,
        examined: &Examined,
    ) -> Result<Option<Check>, redb::Error> {
        let file = place.open_again()?;
        let (length, written) = (file.len()?, BTreeMap::new());
        *examined.lock() =
            Some(Image { file, length, written, _pinned: (database.begin_read()?, database) });
        let overlay = Overlay {
            examined: examined.clone(),
            before_read: Box::new(|_| ControlFlow::Continue(())),
        };
        let mut builder = Builder::new();
        builder.set_cache_size(CACHE).set_repair_callback(RepairSession::abort);
        let second = match builder.create_with_backend(overlay) {
            Err(DatabaseError::RepairAborted) => return Ok(None),
            opened => opened?,
        };
        begin_durable(&second)?.commit()?;
        second.close()?;
        Ok(Some(Check { place: place.clone(), examined: examined.clone() }))
    }

    /// Verifies every page. `pace` is called with the length of each read, and may wait or end the check. Returns
    /// whether the check came to its end. A file that is found damaged is not opened again.
    pub(crate) fn run(
        self,
        pace: impl Fn(usize) -> ControlFlow<()> + Send + Sync + 'static,
    ) -> Result<bool, StoreError> {
        let overlay = Overlay { examined: self.examined.clone(), before_read: Box::new(pace) };
        let mut builder = Builder::new();
        builder.set_cache_size(CACHE).set_check_integrity_on_open(true).set_repair_callback(
            |repair| {
                if repair.progress() >= VERIFIED {
                    repair.abort();
                }
            },
        );
        let checked = unless_damaged(&self.place.path(), || {
            match builder.create_with_backend(overlay).map_err(redb::Error::from) {
                Ok(_) | Err(redb::Error::RepairAborted) => Ok(true),
                Err(redb::Error::Io(error)) if error.kind() == io::ErrorKind::Interrupted => {
                    Ok(false)
                }
                Err(error) => Err(error),
            }
        });
        if self.examined.lock().is_none() {
            return Ok(false);
        }
        if matches!(checked, Err(StoreError::Damaged { .. }))
            && let Err(error) = self.place.mark_damaged()
        {
            tracing::warn!(%error, "the next start will not know of the damage");
        }
        let _ = self.examined.verdict.set(matches!(checked, Ok(true)));
        checked
    }
}

/// A file that is only read, and the pages that were written in its place.
struct Image {
    file: File,
    length: u64,
    written: BTreeMap<u64, Vec<u8>>,
    // The transaction must be dropped before its database.
    _pinned: (ReadTransaction, Arc<Database>),
}

impl Image {
    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let Image { file, written, .. } = self;
        if pieces(offset, out.len()).any(|(page, ..)| !written.contains_key(&page)) {
            file.read(offset, out)?;
        }
        for (page, within, wanted) in pieces(offset, out.len()) {
            if let Some(page) = written.get(&page) {
                out[wanted].copy_from_slice(&page[within]);
            }
        }
        Ok(())
    }

    fn write(&mut self, offset: u64, data: &[u8]) -> io::Result<()> {
        let Image { file, written, .. } = self;
        for (page, within, given) in pieces(offset, data.len()) {
            let bytes = match written.entry(page) {
                Entry::Occupied(bytes) => bytes.into_mut(),
                Entry::Vacant(place) => {
                    let mut bytes = vec![0; PAGE];
                    if within.len() < PAGE {
                        file.read(page, &mut bytes)?;
                    }
                    place.insert(bytes)
                }
            };
            bytes[within].copy_from_slice(&data[given]);
        }
        Ok(())
    }
}

/// An [`Image`], for the storage engine.
struct Overlay {
    examined: Examined,
    before_read: Box<dyn Fn(usize) -> ControlFlow<()> + Send + Sync>,
}

impl fmt::Debug for Overlay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Overlay")
    }
}

/// Splits an access at the ends of pages: the offset of each page, the range in it, and the range in the buffer.
fn pieces(offset: u64, length: usize) -> impl Iterator<Item = (u64, Range<usize>, Range<usize>)> {
    let skipped = usize::try_from(offset % PAGE as u64).expect("it is less than a page");
    (0..skipped + length).step_by(PAGE).map(move |page| {
        let (from, to) = (page.max(skipped), (page + PAGE).min(skipped + length));
        (
            offset - skipped as u64 + page as u64,
            from - page..to - page,
            from - skipped..to - skipped,
        )
    })
}

impl StorageBackend for Overlay {
    fn len(&self) -> io::Result<u64> {
        self.examined.with(|image| Ok(image.length))
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        if (self.before_read)(out.len()).is_break() {
            return Err(io::ErrorKind::Interrupted.into());
        }
        self.examined.with(|image| image.read(offset, out))
    }

    fn set_len(&self, length: u64) -> io::Result<()> {
        self.examined.with(|image| {
            image.length = length;
            Ok(())
        })
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.examined.with(|image| image.write(offset, data))
    }
}
