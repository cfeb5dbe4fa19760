//! Openraft's log in `raft-log`, the write-ahead log of its makers. Votes and entries are fsynced before they count.

use std::io::{self, Read, Write};
use std::ops::{Bound, RangeBounds};
use std::path::Path;
use std::sync::{Arc, RwLock, RwLockReadGuard, RwLockWriteGuard};
use std::time::Duration;

use openraft::alias::{EntryOf, LogIdOf, VoteOf};
use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::{EntryPayload, LogState, RaftLogReader};
use raft_log::api::raft_log_writer::RaftLogWriter as _;
use raft_log::codeq::{Decode, Encode};
use raft_log::{Callback, Config, RaftLog};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::types::Types;

/// A value in the log: its length, and its encoding by postcard.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Stored<T>(T);

impl<T: Serialize> Encode for Stored<T> {
    fn encode<W: Write>(&self, mut out: W) -> io::Result<usize> {
        let bytes = postcard::to_vec(&self.0).map_err(io::Error::other)?;
        let length = u32::try_from(bytes.len()).map_err(io::Error::other)?.encode(&mut out)?;
        out.write_all(&bytes)?;
        Ok(length + bytes.len())
    }
}

impl<T: DeserializeOwned> Decode for Stored<T> {
    fn decode<R: Read>(mut source: R) -> io::Result<Self> {
        let mut bytes = vec![0; u32::decode(&mut source)? as usize];
        source.read_exact(&mut bytes)?;
        postcard::from_bytes(&bytes).map(Stored).map_err(io::Error::other)
    }
}

/// What to do after an fsync.
struct OnSynced(Box<dyn FnOnce(io::Result<()>) + Send>);

impl Callback for OnSynced {
    fn send(self, result: io::Result<()>) {
        self.0(result);
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Records;

impl raft_log::Types for Records {
    type LogId = Stored<LogIdOf<Types>>;
    type LogPayload = Stored<EntryOf<Types>>;
    type Vote = Stored<VoteOf<Types>>;
    type Callback = OnSynced;
    type UserData = Stored<()>;

    fn log_index(id: &Self::LogId) -> u64 {
        id.0.index
    }

    fn payload_size(entry: &Self::LogPayload) -> u64 {
        if let EntryPayload::Normal(command) = &entry.0.payload { command.len() as u64 } else { 0 }
    }
}

#[derive(Clone)]
pub(crate) struct Log(Arc<RwLock<RaftLog<Records>>>);

impl Log {
    pub(crate) fn create(folder: &Path) -> io::Result<Log> {
        std::fs::create_dir_all(folder)?;
        let mut config = Config::new(folder.display());
        // An fsync waits this long for more writes. The default of 1 ms halves the rate of one client, and without
        // any wait, each write gets an fsync of its own.
        config.wal.flush_batch_wait = Some(Duration::from_micros(50));
        Ok(Log(Arc::new(RwLock::new(RaftLog::open(Arc::new(config))?))))
    }

    fn read(&self) -> RwLockReadGuard<'_, RaftLog<Records>> {
        self.0.read().expect("no writer has panicked")
    }

    fn write(&self) -> RwLockWriteGuard<'_, RaftLog<Records>> {
        self.0.write().expect("no writer has panicked")
    }

    /// Starts an fsync on the log's own thread.
    fn sync(&self, then: impl FnOnce(io::Result<()>) + Send + 'static) -> io::Result<()> {
        self.write().flush(true, Some(OnSynced(Box::new(then))))
    }
}

impl RaftLogReader<Types> for Log {
    async fn try_get_log_entries<R: RangeBounds<u64>>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<EntryOf<Types>>> {
        let start = match range.start_bound() {
            Bound::Included(index) => *index,
            Bound::Excluded(index) => index + 1,
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(index) => index + 1,
            Bound::Excluded(index) => *index,
            Bound::Unbounded => u64::MAX,
        };
        self.read().read(start, end).map(|record| Ok(record?.1.0)).collect()
    }

    async fn read_vote(&mut self) -> io::Result<Option<VoteOf<Types>>> {
        Ok(self.read().log_state().vote().map(|it| it.0))
    }
}

impl RaftLogStorage<Types> for Log {
    type LogReader = Log;

    /// Openraft asks only at the start, and every server starts empty.
    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        Ok(LogState::default())
    }

    async fn get_log_reader(&mut self) -> Log {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<Types>) -> io::Result<()> {
        let (done, synced) = tokio::sync::oneshot::channel();
        self.write().save_vote(Stored(*vote))?;
        self.sync(|result| drop(done.send(result)))?;
        synced.await.map_err(io::Error::other)?
    }

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = EntryOf<Types>>,
    {
        self.write().append(entries.into_iter().map(|it| (Stored(it.log_id), Stored(it))))?;
        self.sync(|result| flushed.io_completed(result))
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<Types>>) -> io::Result<()> {
        self.write().truncate(last.map_or(0, |it| it.index + 1)).map(drop)
    }

    async fn purge(&mut self, last: LogIdOf<Types>) -> io::Result<()> {
        self.write().purge(Stored(last)).map(drop)
    }
}
