//! One transaction for many entries, also when they are applied one by one.
//!
//! To begin and to commit a transaction takes several times as long as a put in it, and a client waits. So the
//! transaction stays open for the next entries. Readers cannot look into it, and must not wait for it. They find its
//! changes in a map. *Committed* is the database's word here: to Raft, all of these entries are committed.

use std::collections::HashMap;
use std::sync::{Arc, PoisonError, RwLock};
use std::{fmt, mem};

use raft_core::{Bytes, Entry, Index};
use redb::{Database, WriteTransaction};

use super::page::PAGE;
use super::state::{self, Change, State, Turnover};

/// The bytes at which a transaction is committed. Each entry counts a page besides its key and its value.
const FULL: u64 = 1 << 20;

/// The values that the open transaction has written, as they are in [`DATA`](state::DATA). A deleted key has none.
#[derive(Debug, Default)]
pub(super) struct Uncommitted(RwLock<HashMap<Bytes, Option<Vec<u8>>>>);

impl Uncommitted {
    /// Reads a key that has changed. For any other key, a read transaction that begins afterwards is up to date.
    pub(super) fn read<T>(&self, key: &[u8], read: impl FnOnce(Option<&[u8]>) -> T) -> Option<T> {
        let changes = self.0.read().unwrap_or_else(PoisonError::into_inner);
        changes.get(&Bytes::from(key)).map(|stored| read(stored.as_deref()))
    }

    fn add(&self, changes: Vec<Change>) {
        self.0.write().unwrap_or_else(PoisonError::into_inner).extend(changes);
    }

    fn clear(&self) {
        self.0.write().unwrap_or_else(PoisonError::into_inner).clear();
    }
}

/// The entries that were applied since the last commit. The database takes no other transaction before the next one.
#[derive(Default)]
pub(super) struct Batch {
    stage: Stage,
    pub(super) uncommitted: Arc<Uncommitted>,
}

#[derive(Default)]
enum Stage {
    #[default]
    Committed,
    Open {
        transaction: Box<WriteTransaction>,
        last: Index,
        bytes: u64,
    },
    /// An error has ended the transaction. The database lacks entries that count as applied, so it takes no later one.
    Failed,
}

impl Batch {
    /// Applies consecutive entries from `first` on. Readers see the result when this returns.
    pub(super) fn apply(
        &mut self,
        database: &Database,
        max_sessions: u64,
        first: Index,
        entries: &[Entry],
    ) -> Result<(Vec<Bytes>, Turnover), redb::Error> {
        let (transaction, bytes) = match mem::replace(&mut self.stage, Stage::Failed) {
            Stage::Committed => (Box::new(state::begin(database)?), 0),
            Stage::Open { transaction, bytes, .. } => (transaction, bytes),
            Stage::Failed => return Err(redb::Error::PreviousIo),
        };
        let mut state = State::open(&transaction, max_sessions)?;
        let answers = state.apply(first, entries)?;
        let (changes, turnover) = state.close();
        self.uncommitted.add(changes);
        let bytes = bytes + turnover.added + (entries.len() * PAGE) as u64;
        self.stage = Stage::Open { transaction, last: first.plus(entries.len()).prev(), bytes };
        if bytes >= FULL {
            self.commit()?;
        }
        Ok((answers, turnover))
    }

    /// Commits the open transaction, if there is one. That does not wait for the disk.
    pub(super) fn commit(&mut self) -> Result<(), redb::Error> {
        match mem::replace(&mut self.stage, Stage::Failed) {
            Stage::Committed => {}
            Stage::Open { transaction, last, .. } => state::commit(*transaction, last)?,
            Stage::Failed => return Err(redb::Error::PreviousIo),
        }
        self.uncommitted.clear();
        self.stage = Stage::Committed;
        Ok(())
    }
}

impl Drop for Batch {
    fn drop(&mut self) {
        // After a failure, the next start applies the entries again.
        let _ = self.commit();
    }
}

impl fmt::Debug for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Group")
    }
}

#[cfg(test)]
mod tests {
    use raft_core::{Payload, Term};
    use redb::ReadableDatabase as _;
    use redb::backends::InMemoryBackend;

    use super::*;
    use crate::command::{Command, Operation};

    /// Returns a database in which the key `damaged` cannot be read.
    fn database() -> Database {
        let database = Database::builder().create_with_backend(InMemoryBackend::new()).unwrap();
        let transaction = state::begin(&database).unwrap();
        transaction.open_table(state::DATA).unwrap().insert(&b"damaged"[..], &b""[..]).unwrap();
        state::initialize(transaction, Index::ZERO).unwrap();
        database
    }

    fn appends(batch: &mut Batch, database: &Database, index: u64, key: &str) -> bool {
        let operation = Operation::Append { key: key.into(), suffix: "x".into() };
        let payload =
            Payload::Command(Command { request: None, operation }.encode().unwrap().into());
        batch.apply(database, 1, Index(index), &[Entry { term: Term(1), payload }]).is_ok()
    }

    fn committed(database: &Database) -> Index {
        state::read_meta(&database.begin_read().unwrap()).unwrap().1
    }

    #[test]
    fn a_full_group_is_committed_and_leaves_the_memory() {
        let (database, mut batch) = (database(), Batch::default());
        assert!((1..=300).all(|index| appends(&mut batch, &database, index, &index.to_string())));
        assert_eq!(committed(&database), Index(255));
        assert_eq!(batch.uncommitted.0.read().unwrap().len(), 45);
    }

    #[test]
    fn after_a_failure_readers_keep_what_was_applied_and_the_database_skips_nothing() {
        let (database, mut batch) = (database(), Batch::default());
        let applied = [(1, "a"), (2, "damaged"), (2, "b")]
            .map(|(index, key)| appends(&mut batch, &database, index, key));
        assert_eq!(applied, [true, false, false]);
        assert!(batch.commit().is_err());
        assert_eq!(committed(&database), Index::ZERO);
        assert_eq!(batch.uncommitted.read(b"a", |stored| stored.is_some()), Some(true));
    }
}
