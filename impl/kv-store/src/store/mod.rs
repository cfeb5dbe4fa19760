//! The replicated state: keys with values and versions, and the sessions of clients.
//!
//! The state is stored in one file, `state.redb`. Applied entries are visible to readers at once,
//! but the store does not wait until they are on disk. After a crash the file has the state of the
//! last [`sync`](StateMachine::sync), and the entries after it are applied again from the log.

mod batched_apply;
mod error;
mod file;
mod page;
mod page_check;
mod renumber;
mod restore;
mod sessions;
mod snapshot;
mod state;
#[cfg(test)]
mod tests;
mod usage;

use std::fmt;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock};

use raft_core::{Bytes, Entry, Index, Payload};
use raft_node_core::storage::directory::{Directory, OsDirectory};
use raft_node_core::storage::log_store::Identity;
use raft_node_core::threads::lock::Locked as _;
use raft_node_core::{NodeError, SnapshotView, StateMachine, StateMachineError};
use redb::{CompactionMode, Database, ReadableDatabase, ReadableTable as _};

use batched_apply::{Batch, Uncommitted};
pub use error::{SnapshotError, StoreError};
use file::{StoreFiles, storage, unless_damaged};
#[doc(hidden)]
pub use page_check::Scrubber;
#[doc(hidden)]
pub use renumber::renumber;
use restore::SnapshotReader;
pub use restore::check_snapshot;
pub use sessions::MAX_SESSIONS;
use snapshot::FrozenState;
#[doc(hidden)]
pub use usage::{SharedUsage, Usage};

use crate::command::Command;

/// The number of entries that are applied in one step. Their values are in memory twice.
const STEP: usize = 32;

/// A value and its version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Versioned {
    /// The index of the log entry that wrote it.
    pub version: u64,
    /// The value.
    pub value: Vec<u8>,
}

/// The key-value state machine, which applies [`command`](crate::command)s.
#[derive(Debug)]
pub struct KvStore {
    // Its transaction must be dropped before the database.
    batch: Mutex<Batch>,
    files: StoreFiles,
    shared: Arc<Shared>,
    usage: SharedUsage,
    /// The database that a restored database replaces at the next sync. It is kept open until then,
    /// because the lock on its file protects the directory.
    former: Option<Arc<Database>>,
    max_sessions: u64,
    /// The name of the server that has [claimed](KvStore::claim) the store.
    server: Option<String>,
    stops_at_unknown_commands: bool,
}

/// A reader of a [`KvStore`]'s state. It can be used from any thread while entries are applied.
#[derive(Clone, Debug)]
pub struct KvReader {
    shared: Arc<Shared>,
}

struct Shared {
    path: PathBuf,
    /// The current database. Restoring a snapshot replaces it. A reader that still uses the former
    /// database keeps that one open.
    current: RwLock<Current>,
    uncommitted: Arc<Uncommitted>,
    applied: AtomicU64,
}

#[derive(Clone)]
struct Current {
    database: Arc<Database>,
    /// Whether it is an empty one, which only holds the place of the next. It must not be read.
    is_stand_in: bool,
}

impl Shared {
    fn current(&self) -> Current {
        self.current.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn database(&self) -> Arc<Database> {
        self.current().database
    }

    fn applied(&self) -> Index {
        Index(self.applied.load(Ordering::Acquire))
    }

    fn set_applied(&self, index: Index) {
        self.applied.store(index.0, Ordering::Release);
    }
}

impl fmt::Debug for Shared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shared").field("path", &self.path).finish_non_exhaustive()
    }
}

impl KvStore {
    /// Opens the store in the directory `dir`, and creates the directory if it does not exist. A
    /// new store is empty and reflects no entry.
    ///
    /// At most `cache_bytes` of memory are used for data that was read or must still be written.
    /// While a snapshot is restored, the limit is twice as high.
    ///
    /// # Errors
    ///
    /// The file cannot be read or created, is in use by another process, or has another layout.
    pub fn open(dir: &Path, cache_bytes: usize) -> Result<KvStore, StoreError> {
        let directory = OsDirectory::at(dir).map_err(|source| StoreError::File {
            action: "make",
            path: dir.to_owned(),
            source,
        })?;
        KvStore::open_in(directory, cache_bytes)
    }

    /// Opens the store in any [`Directory`], for example a simulated one.
    ///
    /// # Errors
    ///
    /// As for [`open`](KvStore::open).
    pub fn open_in(
        directory: Arc<dyn Directory>,
        cache_bytes: usize,
    ) -> Result<KvStore, StoreError> {
        Ok(KvStore::open_checking(directory, cache_bytes, u64::MAX)?.0)
    }

    /// Opens the store. In a file of more than `at_once` bytes, a page is checked when it is first read: by the store,
    /// or by the check that is returned.
    #[doc(hidden)]
    pub fn open_checking(
        directory: Arc<dyn Directory>,
        cache_bytes: usize,
        at_once: u64,
    ) -> Result<(KvStore, Scrubber), StoreError> {
        let files = StoreFiles::new(directory, cache_bytes);
        let (path, (database, check)) = (files.path(), files.open(at_once)?);
        let (layout, applied) =
            unless_damaged(&path, || state::read_meta(&database.begin_read()?))?;
        match layout {
            state::THIS_LAYOUT | state::HASHED_LAYOUT => {}
            state::FORMER_LAYOUT => state::update(&database).map_err(storage(&path))?,
            found => {
                let expected = state::HASHED_LAYOUT;
                return Err(StoreError::OtherLayout { path, found, expected });
            }
        }
        let usage = SharedUsage::default();
        *usage.lock() = unless_damaged(&path, || Usage::read(&database.begin_read()?, applied))?;
        let current = RwLock::new(Current { database: Arc::new(database), is_stand_in: false });
        let batch = Batch::default();
        let (uncommitted, applied) = (batch.uncommitted.clone(), AtomicU64::new(applied.0));
        let shared = Arc::new(Shared { path, current, uncommitted, applied });
        let store = KvStore {
            batch: Mutex::new(batch),
            files,
            shared,
            usage,
            former: None,
            max_sessions: MAX_SESSIONS,
            server: None,
            stops_at_unknown_commands: false,
        };
        Ok((store, check))
    }

    #[doc(hidden)]
    pub fn usage(&self) -> SharedUsage {
        self.usage.clone()
    }

    /// Makes the file bear the name of a server, unless it has one. Another server's file may have the same indexes
    /// and other values.
    ///
    /// # Errors
    ///
    /// The file bears another name, or cannot be written.
    pub fn claim(&mut self, identity: &Identity) -> Result<(), NodeError> {
        let Identity { cluster, node, disk, .. } = identity;
        let server = format!("{node} of cluster \"{cluster}\" (disk {disk:016x})");
        let failed = |why: String| NodeError::File {
            path: self.shared.path.clone(),
            error: io::Error::other(why),
        };
        let database = self.committed().map_err(|error| failed(error.to_string()))?;
        let found = state::begin_durable(&database)
            .and_then(|transaction| state::claim(transaction, &server))
            .map_err(|error| failed(error.to_string()))?;
        if found != server {
            return Err(failed(format!(
                "the store belongs to {found}, not to {server}. Remove it: the server \
                 rebuilds it from its snapshot and log"
            )));
        }
        self.server = Some(server);
        Ok(())
    }

    /// Makes a command that [`Command::decode`] refuses an error, instead of
    /// [`BadCommand`](crate::command::Answer::BadCommand). This is for servers that propose only valid commands.
    /// There such a command comes from another release, which applies it.
    pub fn stop_at_unknown_commands(&mut self) {
        self.stops_at_unknown_commands = true;
    }

    /// Sets the maximum number of sessions, from 1 to [`MAX_SESSIONS`]. It must be the same on
    /// every server, and must not change as long as the servers' data exists.
    pub fn set_max_sessions(&mut self, max_sessions: u64) {
        self.max_sessions = max_sessions.clamp(1, MAX_SESSIONS);
    }

    /// Returns a reader of the state. The reader works even after a snapshot was restored or the
    /// store was dropped.
    pub fn reader(&self) -> KvReader {
        KvReader { shared: Arc::clone(&self.shared) }
    }

    fn apply_next(&mut self, entries: &[Entry]) -> Result<Vec<Bytes>, StoreError> {
        let (database, applied) = (self.shared.database(), self.applied());
        let batch = self.batch.get_mut().unwrap_or_else(PoisonError::into_inner);
        let (answers, turnover) = batch
            .apply(&database, self.max_sessions, applied.next(), entries)
            .map_err(storage(&self.shared.path))?;
        self.usage.lock().count(entries.len(), turnover);
        self.shared.set_applied(applied.plus(entries.len()));
        Ok(answers)
    }

    /// Commits what is applied, and returns the database for another transaction.
    fn committed(&self) -> Result<Arc<Database>, StoreError> {
        let mut batch = self.batch.locked();
        batch.commit().map_err(storage(&self.shared.path))?;
        Ok(self.shared.database())
    }

    fn commit_durably(&self) -> Result<(), StoreError> {
        let (database, usage) = (self.committed()?, *self.usage.lock());
        let all = state::begin_durable(&database);
        all.and_then(|all| usage.commit(all, self.applied()))
            .map_err(storage(&self.shared.path))?;
        self.usage.lock().note_sync(self.applied());
        tracing::debug!(target: "raft_kv::store", index = %self.applied(), "store synced");
        Ok(())
    }

    /// Gives the free pages of the file back to the disk, while readers wait. Does nothing if the file is being read.
    fn compact(&self) -> Result<(), StoreError> {
        let mut current = self.shared.current.write().unwrap_or_else(PoisonError::into_inner);
        let Some(database) = Arc::get_mut(&mut current.database) else { return Ok(()) };
        database.compact(CompactionMode::Balanced).map_err(storage(&self.shared.path))?;
        drop(current);
        self.usage.lock().compacted();
        tracing::info!(target: "raft_kv::store", "store compacted");
        self.commit_durably()
    }

    /// Goes on to another database, and returns the former one.
    fn replace(&self, next: Current) -> Arc<Database> {
        let mut current = self.shared.current.write().unwrap_or_else(PoisonError::into_inner);
        std::mem::replace(&mut *current, next).database
    }

    /// Removes the state, to make room for a restored one. After a crash the store is empty, and the node restores
    /// the snapshot again.
    fn discard(&mut self) -> Result<(), StoreError> {
        let database = Arc::new(self.files.install_empty()?.0);
        self.replace(Current { database, is_stand_in: true });
        self.former = None;
        Ok(())
    }

    fn prepare(&self, index: Index, data: &mut dyn Read) -> Result<Database, StoreError> {
        let mut reader = SnapshotReader::new(index, data)?;
        let mut records = reader.batch()?;
        let (path, database) = (self.files.new_path(), self.files.create_new()?);
        while !records.is_empty() {
            restore::insert(&database, &records).map_err(storage(&path))?;
            records = reader.batch()?;
        }
        state::begin(&database)
            .and_then(|transaction| state::initialize(transaction, index))
            .map_err(storage(&path))?;
        if reader.format == snapshot::HASHED_FORMAT {
            state::begin(&database)
                .and_then(|it| state::begin_hashing(&it).and_then(|()| state::commit(it, index)))
                .map_err(storage(&path))?;
        }
        if let Some(server) = &self.server {
            state::begin(&database)
                .and_then(|transaction| state::claim(transaction, server))
                .map_err(storage(&path))?;
        }
        self.usage.lock().restored(reader.footprint);
        Ok(database)
    }
}

/// Fails at the first entry whose command cannot be decoded.
fn refuse_unknown(first: Index, entries: &[Entry]) -> Result<(), String> {
    for (place, entry) in entries.iter().enumerate() {
        if let Payload::Command(command) = &entry.payload
            && let Err(why) = Command::decode(command.as_slice())
        {
            return Err(format!(
                "entry {} has a command that this release does not accept ({why}). Run the \
                 release that wrote it",
                first.plus(place)
            ));
        }
    }
    Ok(())
}

impl StateMachine for KvStore {
    fn applied(&self) -> Index {
        self.shared.applied()
    }

    fn apply(&mut self, first: Index, entries: &[Entry]) -> Result<Vec<Bytes>, StateMachineError> {
        let expected = self.applied().next();
        if first != expected {
            return Err(StoreError::Gap { found: first, expected }.into());
        }
        if self.stops_at_unknown_commands {
            refuse_unknown(first, entries)?;
        }
        let mut answers = Vec::with_capacity(entries.len());
        for step in entries.chunks(STEP) {
            answers.extend(self.apply_next(step)?);
        }
        Ok(answers)
    }

    fn snapshot(&self) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        let path = &self.shared.path;
        let view = FrozenState::new(self.committed()?, path.clone()).map_err(storage(path))?;
        Ok(Box::new(view))
    }

    fn restore(&mut self, index: Index, data: &mut dyn Read) -> Result<(), StateMachineError> {
        self.committed()?;
        if self.usage.lock().lacks_room_for_two {
            self.discard()?;
        }
        let prepared = self.prepare(index, data).inspect_err(|_| {
            // A file that cannot be removed does no harm, and the next start tries to remove it
            // again.
            let _ = self.files.remove_new();
        })?;
        let former = self.replace(Current { database: Arc::new(prepared), is_stand_in: false });
        self.shared.set_applied(index);
        self.former.get_or_insert(former);
        Ok(())
    }

    fn sync(&mut self) -> Result<(), StateMachineError> {
        self.commit_durably()?;
        if self.former.is_some() {
            self.files.install_new()?;
            self.former = None;
        }
        let wants_compaction = std::mem::take(&mut self.usage.lock().wants_compaction);
        if wants_compaction {
            self.compact()?;
        }
        Ok(())
    }
}

impl KvReader {
    /// Returns the last index that the state reflects. A later [`get`](KvReader::get) reads a state
    /// of at least this index.
    pub fn applied(&self) -> Index {
        self.shared.applied()
    }

    /// Returns the value of a key, if the key exists. Reads the disk if the value is not in the
    /// cache.
    ///
    /// # Errors
    ///
    /// [`StoreError::Storage`]: the file cannot be read. [`StoreError::Damaged`]: it does not have the bytes that were
    /// written.
    pub fn get(&self, key: &[u8]) -> Result<Option<Versioned>, StoreError> {
        self.read(key).map_err(storage(&self.shared.path))
    }

    fn read(&self, key: &[u8]) -> Result<Option<Versioned>, redb::Error> {
        if let Some(changed) = self.shared.uncommitted.read(key, versioned) {
            return changed;
        }
        let Current { database, is_stand_in } = self.shared.current();
        if is_stand_in {
            return Err(io::Error::other(
                "the store is unavailable while a snapshot is being restored",
            )
            .into());
        }
        let table = database.begin_read()?.open_table(state::DATA)?;
        versioned(table.get(key)?.as_ref().map(redb::AccessGuard::value))
    }
}

fn versioned(stored: Option<&[u8]>) -> Result<Option<Versioned>, redb::Error> {
    let Some(stored) = stored else { return Ok(None) };
    let (version, value) = state::split_version(stored)?;
    Ok(Some(Versioned { version, value: value.to_owned() }))
}
