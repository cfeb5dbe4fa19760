//! The tables of the state, and the effects of commands on them.

use raft_core::{Bytes, Entry, Index, Payload};
use redb::{
    Database, Durability, ReadTransaction, ReadableTable, Table, TableDefinition, WriteTransaction,
};

use super::error::damaged;
use super::sessions::{self, Admission, MAX_SESSIONS, Sessions};
use crate::command::{Answer, Command, MAX_VALUE, Operation, Owner};

/// The keys. For each key, the table stores its version as 8 bytes, little-endian, followed by its
/// value.
pub(super) const DATA: TableDefinition<&[u8], &[u8]> = TableDefinition::new("data");

const META: TableDefinition<&str, u64> = TableDefinition::new("meta");
const APPLIED: &str = "applied";
const LAYOUT: &str = "layout";

/// The name of the server whose file this is. It is not part of the state, and earlier releases ignore it.
const SERVER: TableDefinition<(), &str> = TableDefinition::new("server");

/// The version of the tables' layout that this crate writes.
pub(super) const THIS_LAYOUT: u64 = 2;

/// The same tables after the first [hashed](Command::is_hashed) command.
pub(super) const HASHED_LAYOUT: u64 = 3;

/// The former layout, in which sessions have no owner. [`update`] converts it.
pub(super) const FORMER_LAYOUT: u64 = 1;

/// The length of the version in a value of [`DATA`], in bytes.
pub(super) const VERSION_LENGTH: usize = size_of::<u64>();

/// Creates the tables of a state that reflects the log up to `applied`, in a transaction that
/// [`begin`] or [`begin_durable`] has begun.
pub(super) fn initialize(transaction: WriteTransaction, applied: Index) -> Result<(), redb::Error> {
    State::open(&transaction, MAX_SESSIONS)?.sessions()?;
    transaction.open_table(META)?.insert(LAYOUT, THIS_LAYOUT)?;
    commit(transaction, applied)
}

/// Makes sessions store the hashes of their commands from now on.
pub(super) fn begin_hashing(transaction: &WriteTransaction) -> Result<(), redb::Error> {
    transaction.open_table(META)?.insert(LAYOUT, HASHED_LAYOUT)?;
    Ok(())
}

/// Commits a transaction after which the state reflects the log up to `applied`.
pub(super) fn commit(transaction: WriteTransaction, applied: Index) -> Result<(), redb::Error> {
    transaction.open_table(META)?.insert(APPLIED, applied.0)?;
    Ok(transaction.commit()?)
}

/// Writes the name of a server into a file that has none. Returns the name that the file has then.
pub(super) fn claim(transaction: WriteTransaction, server: &str) -> Result<String, redb::Error> {
    let mut table = transaction.open_table(SERVER)?;
    if let Some(found) = table.get(())? {
        return Ok(found.value().to_owned());
    }
    table.insert((), server)?;
    drop(table);
    transaction.commit()?;
    Ok(server.to_owned())
}

/// Converts tables from [`FORMER_LAYOUT`] to [`THIS_LAYOUT`], durably.
pub(super) fn update(database: &Database) -> Result<(), redb::Error> {
    let transaction = begin_durable(database)?;
    sessions::give_owners(&transaction)?;
    transaction.open_table(META)?.insert(LAYOUT, THIS_LAYOUT)?;
    Ok(transaction.commit()?)
}

/// Begins a transaction. After its commit, readers see its changes at once. The changes are on disk
/// after the commit of the next durable transaction.
pub(super) fn begin(database: &Database) -> Result<WriteTransaction, redb::Error> {
    let mut transaction = database.begin_write()?;
    transaction.set_durability(Durability::None)?;
    Ok(transaction)
}

/// Begins a durable transaction. Its commit brings its changes and those of all earlier
/// transactions to disk. To open the file after a crash, the storage engine need not scan all of
/// it.
pub(super) fn begin_durable(database: &Database) -> Result<WriteTransaction, redb::Error> {
    let mut transaction = database.begin_write()?;
    transaction.set_quick_repair(true);
    Ok(transaction)
}

/// Reads the layout of a file's tables, and the last index that they reflect.
pub(super) fn read_meta(transaction: &ReadTransaction) -> Result<(u64, Index), redb::Error> {
    let meta = transaction.open_table(META)?;
    let number = |name| -> Result<u64, redb::Error> {
        let found = meta.get(name)?.ok_or_else(|| damaged("a number in `meta` is missing"))?;
        Ok(found.value())
    };
    Ok((number(LAYOUT)?, Index(number(APPLIED)?)))
}

/// Splits a value of [`DATA`] into the version and the value of the key.
pub(super) fn split_version(stored: &[u8]) -> Result<(u64, &[u8]), redb::Error> {
    let (version, value) =
        stored.split_first_chunk().ok_or_else(|| damaged("a value in `data` has no version"))?;
    Ok((u64::from_le_bytes(*version), value))
}

/// Returns the bytes that a key and its value of [`DATA`] take in a snapshot.
pub(super) fn footprint(key: &[u8], stored: &[u8]) -> u64 {
    (1 + 2 * size_of::<u32>() + key.len() + stored.len()) as u64
}

/// The [footprints](footprint) of what a transaction has written, and of what it has overwritten or deleted.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Turnover {
    pub(super) added: u64,
    pub(super) removed: u64,
}

/// A key and its new value of [`DATA`]. A deleted key has none.
pub(super) type Change = (Bytes, Option<Vec<u8>>);

/// The tables in a write transaction.
pub(super) struct State<'t> {
    data: Table<'t, &'static [u8], &'static [u8]>,
    /// Opened when a command needs them: their four tables take time to open, and a client waits.
    sessions: Option<Sessions<'t>>,
    /// Whether the layout is [`HASHED_LAYOUT`], once that is known.
    is_hashing: Option<bool>,
    transaction: &'t WriteTransaction,
    max_sessions: u64,
    changes: Vec<Change>,
    turnover: Turnover,
}

impl<'t> State<'t> {
    pub(super) fn open(
        transaction: &'t WriteTransaction,
        max_sessions: u64,
    ) -> Result<State<'t>, redb::Error> {
        Ok(State {
            data: transaction.open_table(DATA)?,
            sessions: None,
            is_hashing: None,
            transaction,
            max_sessions,
            changes: Vec::new(),
            turnover: Turnover::default(),
        })
    }

    /// Closes the tables, and returns what has changed in [`DATA`].
    pub(super) fn close(self) -> (Vec<Change>, Turnover) {
        (self.changes, self.turnover)
    }

    fn sessions(&mut self) -> Result<&mut Sessions<'t>, redb::Error> {
        Ok(match &mut self.sessions {
            Some(sessions) => sessions,
            closed => closed.insert(Sessions::open(self.transaction, self.max_sessions)?),
        })
    }

    /// Returns whether the session of a command stores its hash.
    fn stores_hash(&mut self, command: &[u8]) -> Result<bool, redb::Error> {
        let was_hashing = if let Some(known) = self.is_hashing {
            known
        } else {
            let meta = self.transaction.open_table(META)?;
            meta.get(LAYOUT)?.is_some_and(|it| it.value() == HASHED_LAYOUT)
        };
        let begins = !was_hashing && Command::is_hashed(command);
        if begins {
            begin_hashing(self.transaction)?;
        }
        Ok(*self.is_hashing.insert(was_hashing || begins))
    }

    /// Applies consecutive entries from `first` on. The answer to an entry that is no command is empty.
    pub(super) fn apply(
        &mut self,
        first: Index,
        entries: &[Entry],
    ) -> Result<Vec<Bytes>, redb::Error> {
        let mut answers = Vec::with_capacity(entries.len());
        for (place, entry) in entries.iter().enumerate() {
            answers.push(match &entry.payload {
                Payload::Noop | Payload::Membership(_) => Bytes::empty(),
                Payload::Command(command) => self.command(first.plus(place), command.as_slice())?,
            });
        }
        Ok(answers)
    }

    fn command(&mut self, index: Index, command: &[u8]) -> Result<Bytes, redb::Error> {
        let Ok(Command { request, operation }) = Command::decode(command) else {
            return Ok(Answer::BadCommand.encode());
        };
        let Some(request) = request else {
            return Ok(self.perform(index, &operation)?.encode());
        };
        let (hash, stores_hash) = (Command::hash(command), self.stores_hash(command)?);
        match self.sessions()?.admit(index, request, hash)? {
            Admission::Answered(answer) => Ok(answer),
            Admission::New { owner } => {
                let answer = self.perform(index, &operation)?.encode();
                let stored = [answer.as_slice(), if stores_hash { &hash } else { &[] }].concat();
                self.sessions()?.remember(index, owner, request, &stored)?;
                Ok(answer)
            }
        }
    }

    fn perform(&mut self, index: Index, operation: &Operation) -> Result<Answer, redb::Error> {
        match operation {
            Operation::Put { key, value } => self.write(index, key, &[value.as_slice()]),
            Operation::Delete { key } => {
                let former = self.data.remove(key.as_slice())?;
                let removed = former.map(|former| footprint(key.as_slice(), former.value()));
                self.turnover.removed += removed.unwrap_or(0);
                self.changes.push((key.clone(), None));
                Ok(Answer::Deleted { existed: removed.is_some() })
            }
            Operation::Append { key, suffix } => self.append(index, key, suffix),
            Operation::CompareAndSet { key, expected, value } => {
                let present = self.version(key)?;
                if present == *expected {
                    self.write(index, key, &[value.as_slice()])
                } else {
                    Ok(Answer::Conflict { present })
                }
            }
            Operation::OpenSession => self.open_session(index, Owner::UNKNOWN),
            Operation::OpenSessionFor { owner } => self.open_session(index, *owner),
        }
    }

    fn open_session(&mut self, index: Index, owner: Owner) -> Result<Answer, redb::Error> {
        let client = self.sessions()?.create(index, owner)?;
        Ok(Answer::SessionOpened { client })
    }

    fn append(&mut self, index: Index, key: &Bytes, suffix: &Bytes) -> Result<Answer, redb::Error> {
        let suffix = suffix.as_slice();
        let present = match self.data.get(key.as_slice())? {
            None => Vec::new(),
            Some(stored) => {
                let (_, value) = split_version(stored.value())?;
                if value.len() + suffix.len() > MAX_VALUE {
                    return Ok(Answer::TooLarge);
                }
                value.to_owned()
            }
        };
        self.write(index, key, &[&present, suffix])
    }

    fn version(&self, key: &Bytes) -> Result<Option<u64>, redb::Error> {
        let Some(stored) = self.data.get(key.as_slice())? else { return Ok(None) };
        Ok(Some(split_version(stored.value())?.0))
    }

    /// Stores a value that is given in parts.
    fn write(&mut self, index: Index, key: &Bytes, value: &[&[u8]]) -> Result<Answer, redb::Error> {
        let length = value.iter().map(|part| part.len()).sum::<usize>();
        let mut stored = Vec::with_capacity(VERSION_LENGTH + length);
        stored.extend(index.0.to_le_bytes());
        for part in value {
            stored.extend_from_slice(part);
        }
        if let Some(former) = self.data.insert(key.as_slice(), stored.as_slice())? {
            self.turnover.removed += footprint(key.as_slice(), former.value());
        }
        self.turnover.added += footprint(key.as_slice(), &stored);
        self.changes.push((key.clone(), Some(stored)));
        Ok(Answer::Written { version: index.0, length: length as u64 })
    }
}
