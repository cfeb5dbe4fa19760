//! The vote, the log and the commit index of a node. Each call of openraft that changes them is one write.
//!
//! `RaftLogStorage` asks that writes become durable in their order, and lets `append` return before its own does. A
//! write takes time, so whatever does not wait for it happens before it, and is not undone by a crash that loses it.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::io;
use std::ops::RangeBounds;
use std::rc::Rc;
use std::time::Duration;

use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{AsyncRuntime as _, EntryPayload, RaftLogReader};
use serde::{Deserialize, Serialize};

use crate::options::Options;
use crate::raftdriver::Host;
use crate::runtime::{Runtime, spawn};
use crate::types::{Entry, LogId, Types, Vote, uniform};

/// Longer than a write of the state machine, which therefore overtakes an append.
const WRITE_TIME: Duration = Duration::from_micros(5);

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Log {
    pub(crate) purged: Option<LogId>,
    pub(crate) entries: Vec<Entry>,
}

#[derive(Clone)]
pub(crate) struct LogStore {
    host: Host,
    options: Options,
    /// The log as readers see it.
    pub(crate) log: Rc<RefCell<Log>>,
    /// The log after each append that is not durable yet.
    unflushed: Rc<RefCell<VecDeque<Log>>>,
}

impl LogStore {
    pub(crate) fn open(host: Host, options: Options) -> LogStore {
        let log = host.load("log").unwrap_or_else(|| {
            // `Raft::initialize` writes the same entry, but also starts an election.
            let members = uniform(host.servers.iter().copied().collect(), &[]);
            let payload = EntryPayload::Membership(members);
            let first = Entry { log_id: LogId::new_term_index(0, 0), payload };
            Log { purged: None, entries: vec![first] }
        });
        LogStore { host, options, log: Rc::new(RefCell::new(log)), unflushed: Rc::default() }
    }

    /// Makes the appends so far durable, one after the other.
    fn flush(&self) {
        self.unflushed.take().iter().for_each(|log| self.host.store("log", log));
    }

    async fn write(&self, key: &str, value: &impl Serialize) {
        Runtime::sleep(WRITE_TIME).await;
        self.flush();
        self.host.store(key, value);
    }

    async fn change_log(&self, change: impl FnOnce(&mut Log)) {
        let mut log = self.log.borrow().clone();
        change(&mut log);
        self.write("log", &log).await;
        self.log.replace(log);
    }
}

impl RaftLogReader<Types> for LogStore {
    async fn try_get_log_entries<R: RangeBounds<u64>>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<Entry>> {
        let entries = &self.log.borrow().entries;
        Ok(entries.iter().filter(|entry| range.contains(&entry.log_id.index)).cloned().collect())
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.host.load("vote"))
    }
}

impl RaftLogStorage<Types> for LogStore {
    type LogReader = LogStore;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let log = self.log.borrow();
        let last_log_id = log.entries.last().map(|entry| entry.log_id).or(log.purged);
        Ok(LogState { last_purged_log_id: log.purged, last_log_id })
    }

    async fn get_log_reader(&mut self) -> LogStore {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        if vote.committed || !self.options.forget_vote {
            self.write("vote", vote).await;
        }
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        if !self.options.durable_state {
            self.write("committed", &committed).await;
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        Ok(self.host.load("committed").flatten())
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry>,
    {
        self.log.borrow_mut().entries.extend(entries);
        self.unflushed.borrow_mut().push_back(self.log.borrow().clone());
        let store = self.clone();
        let flush = async move {
            Runtime::sleep(WRITE_TIME).await;
            store.flush();
            callback.io_completed(Ok(()));
        };
        if self.options.blocking_append {
            flush.await;
        } else {
            spawn(flush);
        }
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        let stays = |entry: &Entry| last.is_some_and(|last| entry.log_id.index <= last.index);
        self.change_log(|log| log.entries.retain(stays)).await;
        Ok(())
    }

    async fn purge(&mut self, last: LogId) -> io::Result<()> {
        self.change_log(|log| {
            log.purged = Some(last);
            log.entries.retain(|entry| entry.log_id.index > last.index);
        })
        .await;
        Ok(())
    }
}
