//! Runs production's startup code on a disk image and returns the recovered state, without running the server.
//!
//! The crash tests inspect many thousands of disk images. Restoring the state machine from a snapshot takes longer than
//! the rest of the startup, and its result depends only on the snapshot's bytes, so restored stores are cached by those
//! bytes. Restarts that are actions of a trace do not use this cache.

use std::collections::HashMap;
use std::io::Read;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};

use raft_core::{Bytes, Entry, Index, PersistentState};
use raft_node_core::startup::start;
use raft_node_core::{SnapshotView, StateMachine, StateMachineError};

use raft_simulated_store::disk::Disk;
use raft_simulated_store::failure::Failure;
use raft_simulated_store::lazily_opened_store::LazyStore;
use raft_simulated_store::reference_store::Reference;
use raft_simulated_store::server::{Setup, open_log, startup};

/// The maximum number of restored stores in the cache. A full cache is cleared.
const MAX_CACHED_STORES: usize = 256;

/// The stores that were restored from snapshots, by the snapshot's bytes.
static RESTORED: LazyLock<Mutex<HashMap<Vec<u8>, LazyStore>>> = LazyLock::new(Mutex::default);

/// The state that a server recovered at startup.
pub(super) struct InspectedStart {
    /// Term, vote and log.
    pub(super) state: PersistentState,
    machine: Machine,
}

impl InspectedStart {
    /// Starts a server from a disk.
    ///
    /// # Errors
    ///
    /// The server refuses to start, or it relies on data that is not durable.
    pub(super) fn at(setup: &Setup, disk: &Disk) -> Result<InspectedStart, Failure> {
        let machine = Machine(Arc::new(Mutex::new(LazyStore::new(disk)?)));
        let directory = disk.root().directory("node")?;
        let started = start(&directory, &startup(setup, 1), Box::new(machine.clone()))?;
        let durable = open_log(&disk.moment().after_power_loss(|| false), setup)?.1;
        if durable != started.state {
            return Err(
                "the server started from unsynced data that a power loss would discard".into()
            );
        }
        Ok(InspectedStart { state: started.state, machine })
    }

    /// Returns the last index that the state machine has applied.
    pub(super) fn applied(&self) -> Index {
        self.machine.applied()
    }

    /// Returns the whole contents of the state machine.
    ///
    /// # Errors
    ///
    /// The store cannot be opened or read.
    pub(super) fn whole(&self) -> Result<Reference, Failure> {
        self.machine.store().whole()
    }
}

/// A store that is replaced by another one when a snapshot is restored.
#[derive(Clone)]
struct Machine(Arc<Mutex<LazyStore>>);

impl Machine {
    fn store(&self) -> MutexGuard<'_, LazyStore> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl StateMachine for Machine {
    fn applied(&self) -> Index {
        self.store().applied()
    }

    fn apply(&mut self, first: Index, entries: &[Entry]) -> Result<Vec<Bytes>, StateMachineError> {
        self.store().apply(first, entries)
    }

    fn snapshot(&self) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        self.store().snapshot()
    }

    fn restore(&mut self, index: Index, data: &mut dyn Read) -> Result<(), StateMachineError> {
        let mut bytes = Vec::new();
        data.read_to_end(&mut bytes)?;
        let mut restored = RESTORED.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = restored.get(&bytes).filter(|known| known.applied() == index) {
            *self.store() = known.clone();
            return Ok(());
        }
        let mut fresh = LazyStore::new(&Disk::default())?;
        fresh.restore(index, &mut bytes.as_slice())?;
        if restored.len() >= MAX_CACHED_STORES {
            restored.clear();
        }
        restored.insert(bytes, fresh.clone());
        *self.store() = fresh;
        Ok(())
    }

    fn sync(&mut self) -> Result<(), StateMachineError> {
        self.store().sync()
    }
}
