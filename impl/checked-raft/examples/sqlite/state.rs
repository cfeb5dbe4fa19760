//! Notes that expire, in a SQLite database whose path the program chooses.

use std::io::{BufReader, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use checked_raft::disk::{
    Bytes, Directory, Entry, Index, Payload, SnapshotView, StateMachine, StateMachineError as Error,
};
use checked_raft::{Import, OpenWith, Opened, Replicated, decode, encode_answer};
use rusqlite::{Connection, OpenFlags, OptionalExtension, Transaction};
use serde::{Deserialize, Serialize};

/// The Raft log makes commands durable, so a commit needs no fsync.
const SCHEMA: &str = "
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = NORMAL;
    CREATE TABLE IF NOT EXISTS notes (key TEXT PRIMARY KEY, text TEXT, expires INTEGER);
    CREATE TABLE IF NOT EXISTS raft AS SELECT 0 AS applied;";

const PUT: &str = "REPLACE INTO notes VALUES (?, ?, ?)";

type Note = (String, String, Option<i64>);

/// Times are seconds since 1970. They are in the commands, because each server has another clock.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Command {
    Put { key: String, text: String, expires: Option<i64> },
    Expire { now: i64 },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Query {
    Text { key: String },
    FirstExpired { now: i64 },
}

pub(crate) struct Notes {
    path: PathBuf,
    writer: Connection,
    applied: Index,
}

impl Replicated for Notes {
    type Command = Command;
    /// The number of changed rows.
    type Answer = usize;
    type Query = Query;
    type Reply = Option<String>;
    type Reader = Mutex<Connection>;

    fn read(reader: &Mutex<Connection>, query: Query) -> Result<Option<String>, Error> {
        let reader = reader.lock().map_err(|_| "a query has panicked")?;
        let (sql, value): (_, &dyn rusqlite::ToSql) = match &query {
            Query::Text { key } => ("SELECT text FROM notes WHERE key = ?", key),
            Query::FirstExpired { now } => {
                ("SELECT key FROM notes WHERE expires <= ? ORDER BY key", now)
            }
        };
        Ok(reader.query_row(sql, [value], |row| row.get(0)).optional()?)
    }
}

impl OpenWith for Notes {
    type Context = PathBuf;

    fn open_with(_: Arc<dyn Directory>, path: PathBuf) -> Opened<Notes> {
        let writer = Connection::open(&path)?;
        writer.execute_batch(SCHEMA)?;
        let (applied, reader) = (applied(&writer)?, Connection::open(&path)?);
        Ok((Box::new(Notes { path, writer, applied }), Mutex::new(reader)))
    }
}

fn applied(connection: &Connection) -> rusqlite::Result<Index> {
    connection.query_row("SELECT applied FROM raft", [], |row| row.get(0).map(Index))
}

/// The applied index is in the same transaction as the notes, so a crash keeps both or neither.
fn commit(transaction: Transaction, applied: Index) -> rusqlite::Result<Index> {
    transaction.execute("UPDATE raft SET applied = ?", [applied.0])?;
    transaction.commit().map(|()| applied)
}

impl StateMachine for Notes {
    fn applied(&self) -> Index {
        self.applied
    }

    fn apply(&mut self, first: Index, entries: &[Entry]) -> Result<Vec<Bytes>, Error> {
        let transaction = self.writer.transaction()?;
        let answer = |entry: &Entry| {
            let Payload::Command(command) = &entry.payload else { return Ok(Bytes::empty()) };
            Ok(encode_answer(&match decode(command.as_slice())? {
                Command::Put { key, text, expires } => {
                    transaction.execute(PUT, (key, text, expires))?
                }
                Command::Expire { now } => {
                    transaction.execute("DELETE FROM notes WHERE expires <= ?", [now])?
                }
            }))
        };
        let answers = entries.iter().map(answer).collect::<Result<_, Error>>()?;
        self.applied = commit(transaction, first.prev().plus(entries.len()))?;
        Ok(answers)
    }

    fn snapshot(&self) -> Result<Box<dyn SnapshotView>, Error> {
        let open = || {
            let connection = Connection::open(&self.path)?;
            connection.execute_batch("BEGIN")?;
            // The first read fixes what the transaction sees.
            Ok(View { index: applied(&connection)?, connection })
        };
        Ok(match open() {
            Ok(view) => Box::new(view),
            Err(error) => Box::new(FailedView(self.applied, error)),
        })
    }

    fn restore(&mut self, index: Index, data: &mut dyn Read) -> Result<(), Error> {
        let transaction = self.writer.transaction()?;
        transaction.execute("DELETE FROM notes", [])?;
        for note in serde_json::Deserializer::from_reader(BufReader::new(data)).into_iter::<Note>()
        {
            transaction.prepare_cached(PUT)?.execute(note?)?;
        }
        self.applied = commit(transaction, index)?;
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Error> {
        Ok(self.writer.execute_batch("PRAGMA wal_checkpoint(PASSIVE)")?)
    }
}

/// Reads the table `notes` of a database that was not replicated so far.
pub(crate) fn existing(path: &Path) -> Result<Import<Notes>, Error> {
    let connection = Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_ONLY)?;
    Ok(Import::from_view(View { index: Index::ZERO, connection }))
}

struct View {
    index: Index,
    connection: Connection,
}

impl SnapshotView for View {
    fn index(&self) -> Index {
        self.index
    }

    fn write_to(&self, out: &mut dyn Write) -> Result<(), Error> {
        let mut notes = self.connection.prepare("SELECT * FROM notes ORDER BY key")?;
        for note in notes.query_map([], |row| Note::try_from(row))? {
            serde_json::to_writer(&mut *out, &note?)?;
        }
        Ok(())
    }
}

/// Stands for a view that could not be opened, for example for lack of file descriptors. An error from `snapshot` would stop
/// the server, whereas one from `write_to` is retried.
struct FailedView(Index, rusqlite::Error);

impl SnapshotView for FailedView {
    fn index(&self) -> Index {
        self.0
    }

    fn write_to(&self, _: &mut dyn Write) -> Result<(), Error> {
        Err(self.1.to_string().into())
    }
}
