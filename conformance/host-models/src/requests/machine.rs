//! The shipped sessions, around a state that records the commands that reach it.

use std::io::{Read, Write};
use std::sync::{LazyLock, Mutex};

use itertools::Itertools as _;
use raft_core::{Bytes, Entry, Index, Log, Payload, Snapshot, Term};
use raft_node_core::apply::sessions::Sessions;
use raft_node_core::storage::snapshot_store::SnapshotStore;
use raft_node_core::threads::lock::Locked as _;
use raft_node_core::{SnapshotView, StateMachine, StateMachineError};
use raft_testbed::disk::Disk;

use super::action::Kept;

type Fallible<T> = Result<T, StateMachineError>;

pub(super) const INTACT: &str = "the model damages no file and no entry";

pub(super) type Machine = Sessions<Journal>;

#[derive(Clone, Default, Hash)]
pub(super) struct Journal {
    applied: u8,
    /// The index and the call of each applied command. These two bytes are also its answer.
    pub(super) commands: Vec<(u8, u8)>,
}

impl StateMachine for Journal {
    fn applied(&self) -> Index {
        Index(self.applied.into())
    }

    fn apply(&mut self, _: Index, entries: &[Entry]) -> Fallible<Vec<Bytes>> {
        let apply = |entry: &Entry| {
            self.applied += 1;
            let Payload::Command(command) = &entry.payload else { return Bytes::empty() };
            let call = command.as_slice()[0];
            self.commands.push((self.applied, call));
            [self.applied, call].as_slice().into()
        };
        Ok(entries.iter().map(apply).collect())
    }

    fn snapshot(&self) -> Fallible<Box<dyn SnapshotView>> {
        Ok(Box::new(self.clone()))
    }

    fn restore(&mut self, index: Index, data: &mut dyn Read) -> Fallible<()> {
        let mut bytes = Vec::new();
        data.read_to_end(&mut bytes)?;
        *self = Journal {
            applied: index.0.try_into()?,
            commands: bytes.into_iter().tuples().collect(),
        };
        Ok(())
    }

    fn sync(&mut self) -> Fallible<()> {
        Ok(())
    }
}

impl SnapshotView for Journal {
    fn index(&self) -> Index {
        self.applied()
    }

    fn write_to(&self, out: &mut dyn Write) -> Fallible<()> {
        Ok(self.commands.iter().try_for_each(|(index, call)| out.write_all(&[*index, *call]))?)
    }
}

/// The data directory of all machines. It is empty unless it is locked, so states share nothing through it.
static DISK: LazyLock<Mutex<Disk>> = LazyLock::new(Mutex::default);

fn empty_store() -> SnapshotStore {
    SnapshotStore::new(Disk::default().root(), u64::MAX)
}

/// Returns a machine whose table has room for `capacity` commands of each kind.
pub(super) fn empty(capacity: usize) -> Fallible<Machine> {
    let disk = DISK.locked();
    Sessions::open(Box::default(), capacity, disk.root(), &empty_store(), &Log::default())
}

pub(super) fn restore(machine: &mut Machine, snapshot: &Machine) -> Fallible<()> {
    let mut bytes = Vec::new();
    snapshot.snapshot()?.write_to(&mut bytes)?;
    machine.restore(snapshot.applied(), &mut bytes.as_slice())
}

/// Starts a machine as the node does. `entries` are those after the snapshot.
pub(super) fn restart(
    machine: &mut Machine,
    kept: Kept,
    capacity: usize,
    snapshot: &Machine,
    entries: &[Entry],
) -> Fallible<()> {
    let disk = DISK.locked();
    if kept == Kept::StateAndAnswers {
        machine.sync()?;
    }
    let journal = if kept == Kept::Nothing { Journal::default() } else { machine.inner().clone() };
    let (store, directory) = (empty_store(), disk.root());
    let base = Snapshot {
        last_included_index: snapshot.applied(),
        last_included_term: Term(1),
        handle: store.store(&*snapshot.snapshot()?, Term(1))?.handle(),
        membership: None,
    };
    let log = Log::new(base, entries.to_vec());
    *machine = Sessions::open(Box::new(journal), capacity, directory.clone(), &store, &log)?;
    directory.list()?.iter().try_for_each(|name| directory.remove(name))?;
    if machine.applied() < snapshot.applied() {
        restore(machine, snapshot)?;
    }
    Ok(())
}

/// Returns whether table and state are those of a new machine that applies these entries in one batch.
pub(super) fn follows_from(
    machine: &Machine,
    capacity: usize,
    entries: &[Entry],
) -> Fallible<bool> {
    let (mut fresh, mut expected, mut found) = (empty(capacity)?, Vec::new(), Vec::new());
    fresh.apply(Index(1), entries)?;
    fresh.view_for_digest()?.write_canonical(&mut expected)?;
    machine.view_for_digest()?.write_canonical(&mut found)?;
    Ok(found == expected)
}
