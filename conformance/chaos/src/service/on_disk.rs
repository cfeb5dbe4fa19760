//! The store of the test service, in redb.

use std::io::{Read, Write};
use std::marker::PhantomData;
use std::path::Path;
use std::sync::Arc;

use checked_raft::disk::{
    Bytes, Directory, Entry, Index, Payload, SnapshotView, StateMachine,
    StateMachineError as Error, redb_backend,
};
use checked_raft::{Import, OpenWith, Opened, Replicated, decode, encode, encode_answer};
use raft_node_core::storage::directory::OsDirectory;
use redb::{
    Database, Durability, ReadableDatabase as _, ReadableTable as _, TableDefinition,
    WriteTransaction,
};

use super::command::{Command, Context, Receipt, Store, Value, Version};
use crate::protocol::UNENCODABLE_KEY;

const VALUES: TableDefinition<&str, (u64, &str)> = TableDefinition::new("values");
const APPLIED: TableDefinition<(), u64> = TableDefinition::new("applied");

pub(super) struct OnDisk<V> {
    database: Arc<Database>,
    context: Context,
    applied: Index,
    version: PhantomData<V>,
}

fn value((version, text): (u64, &str)) -> Value {
    Value { text: text.to_owned(), version }
}

impl<V: Version> Replicated for OnDisk<V> {
    type Command = Command<V>;
    type Answer = Receipt;
    type Query = String;
    type Reply = Option<Value>;
    type Reader = Arc<Database>;

    fn frees_space(command: &Command<V>) -> bool {
        command.frees_space()
    }

    fn read(database: &Arc<Database>, key: String) -> Result<Option<Value>, Error> {
        Ok(database.begin_read()?.open_table(VALUES)?.get(&*key)?.map(|it| value(it.value())))
    }
}

impl<V: Version> OpenWith for OnDisk<V> {
    type Context = Context;

    fn open_with(mut directory: Arc<dyn Directory>, context: Context) -> Opened<Self> {
        if let Some(parent) = context.own_database.as_deref().and_then(Path::parent) {
            directory = OsDirectory::at(parent)?;
        }
        let open = |file| Database::builder().create_with_backend(redb_backend(file));
        // redb cannot open a file whose creation was interrupted.
        if !directory.contains("state.redb")? {
            open(directory.create("state.redb-new")?)?;
            directory.rename("state.redb-new", "state.redb")?;
        }
        let database = Arc::new(open(directory.open_alone("state.redb")?)?);
        let transaction = database.begin_write()?;
        transaction.open_table(VALUES)?;
        let applied = Index(transaction.open_table(APPLIED)?.get(())?.map_or(0, |it| it.value()));
        transaction.commit()?;
        let store =
            OnDisk::<V> { database: database.clone(), context, applied, version: PhantomData };
        Ok((Box::new(store), database))
    }
}

impl<V> OnDisk<V> {
    fn commit(&mut self, mut transaction: WriteTransaction, applied: Index) -> Result<(), Error> {
        // A database of the program's own keeps every transaction through a kill, as SQLite does.
        if self.context.own_database.is_none() {
            transaction.set_durability(Durability::None)?;
        }
        transaction.open_table(APPLIED)?.insert((), applied.0)?;
        transaction.commit()?;
        self.applied = applied;
        Ok(())
    }
}

impl<V: Version> StateMachine for OnDisk<V> {
    fn applied(&self) -> Index {
        self.applied
    }

    fn apply(&mut self, first: Index, entries: &[Entry]) -> Result<Vec<Bytes>, Error> {
        let transaction = self.database.begin_write()?;
        let mut table = transaction.open_table(VALUES)?;
        let mut replace = |key: &str, new: Option<Value>| {
            let old = match new {
                Some(new) => table.insert(key, (new.version, &*new.text)),
                None => table.remove(key),
            };
            old.map(|old| old.map(|it| value(it.value())))
        };
        let answers = entries.iter().enumerate().map(|(offset, entry)| {
            let Payload::Command(bytes) = &entry.payload else { return Ok(Bytes::empty()) };
            let command: Command<V> = decode(bytes.as_slice())?;
            Ok(encode_answer(&command.apply(&self.context, first.plus(offset), &mut replace)?))
        });
        let answers = answers.collect::<Result<_, Error>>()?;
        drop(table);
        self.commit(transaction, first.prev().plus(entries.len()))?;
        Ok(answers)
    }

    fn snapshot(&self) -> Result<Box<dyn SnapshotView>, Error> {
        let table = self.database.begin_read()?.open_table(VALUES)?;
        let rows = table
            .iter()?
            .map(|row| row.map(|(key, it)| (key.value().to_owned(), value(it.value()))));
        Ok(Box::new(View(self.applied, rows.collect::<Result<_, _>>()?)))
    }

    fn restore(&mut self, index: Index, data: &mut dyn Read) -> Result<(), Error> {
        let mut bytes = Vec::new();
        data.read_to_end(&mut bytes)?;
        let transaction = self.database.begin_write()?;
        transaction.delete_table(VALUES)?;
        let mut table = transaction.open_table(VALUES)?;
        for (key, value) in decode::<Vec<(String, Value)>>(&bytes)? {
            table.insert(&*key, (value.version, &*value.text))?;
        }
        drop(table);
        self.commit(transaction, index)
    }

    fn sync(&mut self) -> Result<(), Error> {
        Ok(self.database.begin_write()?.commit()?)
    }
}

struct View(Index, Vec<(String, Value)>);

impl SnapshotView for View {
    fn index(&self) -> Index {
        self.0
    }

    fn write_to(&self, out: &mut dyn Write) -> Result<(), Error> {
        if self.1.iter().any(|(key, _)| key == UNENCODABLE_KEY) {
            return Err("a value cannot be encoded".into());
        }
        Ok(out.write_all(encode(&self.1)?.as_slice())?)
    }
}

impl<V: Version> Store<V> for OnDisk<V> {
    fn import(values: Vec<(String, Value)>) -> Import<Self> {
        Import::from_view(View(Index::ZERO, values))
    }
}
