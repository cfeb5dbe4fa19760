//! Measures the [initial state](raft_node_core::messages::initial_state) at a start. A file keeps the digest, because an on-disk
//! state does not return to index 0.

use std::panic::{AssertUnwindSafe, catch_unwind};

use raft_core::{Index, Log};
use raft_node_core::messages::digest::Digest;
use raft_node_core::messages::initial_state::{Basis, InitialState, LogStage};
use raft_node_core::storage::digest::digest;
use raft_node_core::storage::directory::Directory;
use raft_node_core::storage::small_files::SmallFiles;
use raft_node_core::storage::{RESTORED_FILE, checksummed};
use raft_node_core::{Identity, NodeError, StateMachine};

use crate::interface::options::InitialStateCheck;

/// Releases up to 0.2.0 ignore this file. A server that has never written it is not compared.
pub(super) const FILE: &str = "initial-state";

impl InitialStateCheck {
    pub(super) fn run(
        self,
        files: &SmallFiles,
        machine: &dyn StateMachine,
        log: &Log,
    ) -> Result<Option<Basis>, NodeError> {
        let bytes =
            files.read_verified(FILE).map_err(NodeError::file(files.directory.path(FILE)))?;
        let stored: Option<InitialState> =
            bytes.and_then(|it| checksummed::decode(&it, "damaged").ok());
        let (found, stage) = (self.measure(machine), LogStage::of(log));
        if let Some(found) = found.filter(|it| stored != Some(*it)) {
            if self.has_context
                && stage == LogStage::FromFirstEntry
                && stored.is_some_and(|it| it.contradicts(found))
            {
                let why = "the initial state is not the one on which this server's log builds. Start \
                     the server with its original context. To import existing data, create a \
                     cluster with `Service::import`. After a schema change, raise `VERSION`";
                return Err(NodeError::Config(why.to_owned()));
            }
            // A full disk must not keep the server out of its cluster.
            if let Err(error) = checksummed::encode(&found).and_then(|it| files.write(FILE, it)) {
                tracing::warn!(
                    %error,
                    "cannot store the digest of the initial state; continuing, but a later start \
                     may not detect a changed initial state. Check the disk for errors and free \
                     space"
                );
            }
        }
        Ok(found.or(stored).map(|state| Basis { state, stage }))
    }

    fn measure(self, machine: &dyn StateMachine) -> Option<InitialState> {
        if machine.applied() > Index::ZERO {
            return None;
        }
        // A state machine may be unable to show a state before its first entry, for example for lack of tables.
        let read = || Some(digest(&*machine.view_for_digest().ok()?));
        let Digest::Known { length, checksum } = catch_unwind(AssertUnwindSafe(read)).ok()?? else {
            return None;
        };
        Some(InitialState { version: self.version, length, checksum })
    }
}

/// Refuses a state that has applied the entries of another log.
pub(super) fn refuse_foreign_index(
    directory: &dyn Directory,
    applied: Index,
    identity: &Identity,
    log: &Log,
) -> Result<(), NodeError> {
    // The first start after a restore would overwrite such a state. After an import, it may be the source itself.
    if identity.backup.is_some_and(|it| it.last_included == log.last())
        && ![Index::ZERO, log.last_index()].contains(&applied)
        && directory.contains(RESTORED_FILE).map_err(NodeError::file(directory.path("")))?
    {
        return Err(NodeError::Config(format!(
            "the state has the applied index {applied}, so it is from before the restore \
             into {}. Move the state aside, and start the server with an empty one",
            directory.path("").display()
        )));
    }
    if applied == Index::ZERO || LogStage::of(log) != LogStage::Empty {
        return Ok(());
    }
    Err(NodeError::Config(format!(
        "the state has the applied index {applied}, but the log in {} is empty. To create a cluster from \
         this state, call `Service::import` with a new directory. To join a cluster, move the state aside",
        directory.path("").display()
    )))
}
