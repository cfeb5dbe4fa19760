//! A queue of jobs in a file of redb.

use std::io::{Read, Write};
use std::sync::Arc;

use checked_raft::disk::{
    Bytes, Directory, Entry, Index, Payload, SnapshotView, StateMachine, StateMachineError,
    redb_backend,
};
use checked_raft::{Replicated, decode, encode_answer};
use redb::{
    Database, Durability, ReadOnlyTable, ReadableDatabase, ReadableTable, ReadableTableMetadata,
    TableDefinition, WriteTransaction,
};
use serde::{Deserialize, Serialize};

/// The jobs, each by the index of the entry that has added it.
const JOBS: TableDefinition<u64, &str> = TableDefinition::new("jobs");

/// The last index that the jobs reflect. One transaction writes both tables, so a crash cannot part them.
const APPLIED: TableDefinition<(), u64> = TableDefinition::new("applied");

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Command {
    Push(String),
    Pop,
}

pub(crate) struct Queue {
    database: Arc<Database>,
    applied: Index,
}

impl Replicated for Queue {
    type Command = Command;
    /// The job that `Pop` has taken.
    type Answer = Option<String>;
    type Query = ();
    /// The number of jobs.
    type Reply = u64;
    type Reader = Arc<Database>;

    fn open(
        directory: Arc<dyn Directory>,
    ) -> Result<(Box<dyn StateMachine>, Arc<Database>), StateMachineError> {
        let file = redb_backend(directory.open_alone("queue.redb")?);
        let database = Arc::new(Database::builder().create_with_backend(file)?);
        let transaction = database.begin_write()?;
        transaction.open_table(JOBS)?;
        let applied = transaction.open_table(APPLIED)?.get(())?.map_or(0, |index| index.value());
        transaction.commit()?;
        // The name of a new file has to be durable too.
        directory.sync()?;
        Ok((Box::new(Queue { database: database.clone(), applied: Index(applied) }), database))
    }

    fn read(database: &Arc<Database>, (): ()) -> Result<u64, StateMachineError> {
        Ok(database.begin_read()?.open_table(JOBS)?.len()?)
    }
}

impl Queue {
    /// Commits without a sync: the log has made the entries durable already.
    fn commit(
        &mut self,
        mut transaction: WriteTransaction,
        applied: Index,
    ) -> Result<(), StateMachineError> {
        transaction.open_table(APPLIED)?.insert((), applied.0)?;
        transaction.set_durability(Durability::None)?;
        transaction.commit()?;
        self.applied = applied;
        Ok(())
    }
}

impl StateMachine for Queue {
    fn applied(&self) -> Index {
        self.applied
    }

    fn apply(&mut self, first: Index, entries: &[Entry]) -> Result<Vec<Bytes>, StateMachineError> {
        let transaction = self.database.begin_write()?;
        let (mut jobs, mut answers) = (transaction.open_table(JOBS)?, Vec::new());
        for (index, entry) in (first.0..).zip(entries) {
            let answer = match &entry.payload {
                Payload::Command(command) => match decode(command.as_slice())? {
                    Command::Push(job) => jobs.insert(index, job.as_str()).map(|_| None)?,
                    Command::Pop => jobs.pop_first()?.map(|(_, job)| job.value().to_owned()),
                },
                _ => None,
            };
            answers.push(encode_answer(&answer));
        }
        drop(jobs);
        self.commit(transaction, first.prev().plus(entries.len()))?;
        Ok(answers)
    }

    fn snapshot(&self) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        let jobs = self.database.begin_read()?.open_table(JOBS)?;
        Ok(Box::new(View { index: self.applied, jobs }))
    }

    fn restore(&mut self, index: Index, data: &mut dyn Read) -> Result<(), StateMachineError> {
        let transaction = self.database.begin_write()?;
        transaction.delete_table(JOBS)?;
        let mut jobs = transaction.open_table(JOBS)?;
        for _ in 0..read_number(data)? {
            let (key, length, mut job) = (read_number(data)?, read_number(data)?, String::new());
            data.take(length).read_to_string(&mut job)?;
            jobs.insert(key, job.as_str())?;
        }
        drop(jobs);
        self.commit(transaction, index)
    }

    fn sync(&mut self) -> Result<(), StateMachineError> {
        Ok(self.database.begin_write()?.commit()?)
    }
}

fn read_number(data: &mut dyn Read) -> std::io::Result<u64> {
    let mut bytes = [0; 8];
    data.read_exact(&mut bytes).map(|()| u64::from_le_bytes(bytes))
}

/// The jobs at one index. Later transactions do not change what a table of redb shows.
struct View {
    index: Index,
    jobs: ReadOnlyTable<u64, &'static str>,
}

impl SnapshotView for View {
    fn index(&self) -> Index {
        self.index
    }

    fn write_to(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        out.write_all(&self.jobs.len()?.to_le_bytes())?;
        for row in self.jobs.iter()? {
            let (key, job) = row?;
            out.write_all(&key.value().to_le_bytes())?;
            out.write_all(&(job.value().len() as u64).to_le_bytes())?;
            out.write_all(job.value().as_bytes())?;
        }
        Ok(())
    }
}

#[test]
fn the_queue_is_the_same_on_every_server() {
    use checked_raft::proptest::prelude::*;

    let commands = prop_oneof![2 => "[a-c]".prop_map(Command::Push), 1 => Just(Command::Pop)];
    checked_raft::check::<Queue>(commands, Just(()));
}
