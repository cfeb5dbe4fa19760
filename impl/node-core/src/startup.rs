//! Starts a node from the data on its disk.

use std::io;
use std::sync::Arc;

use raft_core::{
    Config, Entry, Index, LogWrite, Node, NodeId, Paper, PersistentState, Snapshot, Write,
};

use crate::apply::applier::{Applier, ApplyError};
use crate::apply::sessions::Sessions;
use crate::error::NodeError;
use crate::messages::index_gap::separates;
use crate::storage::directory::{Directory, File};
use crate::storage::failure_note::FailureNote;
use crate::storage::index_gap::{self, Renumbered};
use crate::storage::log_store::salvage::culprit;
use crate::storage::log_store::{self, Files, LogStore, LogStoreError, Sizes};
use crate::storage::snapshot_store::SnapshotStore;
use crate::storage::{ACKNOWLEDGED_FILE, LOG_FILES, SNAPSHOT_DIRECTORY, UNFINISHED_FILE};
use crate::types::{AddressBook, Identity, SnapshotName, StateMachine};

/// The parameters for starting a server.
#[derive(Clone, Debug)]
pub struct Startup {
    /// The identity that the disk must have. The disk name in it is used only for a new disk.
    pub identity: Identity,
    /// The configuration of the node.
    pub config: Config,
    /// The rate at which snapshots are written, in bytes per second.
    pub snapshot_rate: u64,
    /// The sizes of the log's files.
    pub log_sizes: Sizes,
    /// A fresh random number.
    pub seed: u64,
}

impl Startup {
    /// Locks the log, and reads it.
    pub fn open_log(
        &self,
        directory: &Arc<dyn Directory>,
    ) -> Result<(LogStore, PersistentState), NodeError> {
        open_log(directory, &self.identity, self.seed, self.log_sizes)
    }
}

/// The parts of a server that has read its disk.
pub struct Started {
    /// The snapshots that the start has removed. Closing them blocks until their space is free.
    pub removed: Vec<File>,
    /// The node.
    pub node: Node,
    /// Its log on the disk.
    pub log: LogStore,
    /// Its snapshots.
    pub snapshots: SnapshotStore,
    /// Its state machine.
    pub applier: Applier,
    /// The persistent state that was on the disk.
    pub state: PersistentState,
}

/// Returns whether there is data of a server in a directory. An interrupted [`create`] counts: the next
/// [`start`] completes it.
pub fn has_data(directory: &dyn Directory) -> Result<bool, NodeError> {
    let is_unfinished = directory.contains(UNFINISHED_FILE);
    Ok(is_unfinished.map_err(NodeError::file(directory.path("")))?
        || has_log_or_snapshots(directory)?)
}

/// Returns whether a directory has a log or snapshots.
pub fn has_log_or_snapshots(directory: &dyn Directory) -> Result<bool, NodeError> {
    let mut names = [LOG_FILES[0], LOG_FILES[1], ACKNOWLEDGED_FILE, SNAPSHOT_DIRECTORY].into_iter();
    let found = names.try_fold(false, |found, name| Ok(found || directory.contains(name)?));
    found.map_err(NodeError::file(directory.path("")))
}

/// Creates the data of a new server. `seed` is a fresh random number.
///
/// # Errors
///
/// There is data already, which is not changed. Or the files cannot be created.
pub fn create(
    directory: &Arc<dyn Directory>,
    identity: &Identity,
    seed: u64,
) -> Result<(), NodeError> {
    refuse_existing(&**directory)?;
    create_log(directory, identity, seed).map(drop)
}

/// Fails if a directory has the data of a server.
pub fn refuse_existing(directory: &dyn Directory) -> Result<(), NodeError> {
    if has_data(directory)? {
        return Err(NodeError::DataExists { path: directory.path("") });
    }
    Ok(())
}

/// Creates an empty log.
pub fn create_log(
    directory: &Arc<dyn Directory>,
    identity: &Identity,
    seed: u64,
) -> Result<(LogStore, PersistentState), NodeError> {
    let path = directory.path(LOG_FILES[0]);
    let opened = open_files(&**directory).map_err(LogStoreError::from);
    let opened = opened.and_then(|files| LogStore::open(files, identity, seed, Sizes::default()));
    opened.map_err(|error| NodeError::OpenLog { path, error })
}

/// Checks that there is data in a directory and that it belongs to the wanted server, and changes nothing.
/// [`start`] detects all other faults of the data.
///
/// # Errors
///
/// There is no data, or it belongs to another server, or cannot be read.
pub fn check_identity(directory: &Arc<dyn Directory>, wanted: &Identity) -> Result<(), NodeError> {
    if !has_data(&**directory)? {
        return Err(NodeError::NoData { path: directory.path("") });
    }
    for name in LOG_FILES {
        let checked = match directory.open(name) {
            Ok(file) => log_store::check_identity(file.as_ref(), wanted),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            Err(error) => Err(error.into()),
        };
        checked.map_err(|error| NodeError::OpenLog { path: directory.path(name), error })?;
    }
    Ok(())
}

/// Returns the identity in the files of the log, if one of them has been begun.
pub fn stored_identity(directory: &dyn Directory) -> Result<Option<Identity>, NodeError> {
    for name in LOG_FILES {
        match directory.open(name).and_then(|file| log_store::owner(file.as_ref())) {
            Ok(Some(identity)) => return Ok(Some(identity)),
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(NodeError::File { path: directory.path(name), error });
            }
            _ => {}
        }
    }
    Ok(None)
}

/// Opens a data directory. Restores the state machine from the snapshot at the base of the log, if
/// it has not reached that index. The state machine must be the one that belongs to the data
/// directory.
///
/// # Errors
///
/// [`NodeError`] describes the problem with the data.
pub fn start(
    directory: &Arc<dyn Directory>,
    startup: &Startup,
    machine: Box<dyn StateMachine>,
) -> Result<Started, NodeError> {
    start_from(directory, startup, startup.open_log(directory)?, machine, None, None)
}

/// Does what [`start`] does, with sessions around the state machine. All servers have to keep the same number of
/// commands; in production that is [`REMEMBERED`](crate::apply::sessions::REMEMBERED).
///
/// # Errors
///
/// As for [`start`].
pub fn start_with_sessions(
    directory: &Arc<dyn Directory>,
    startup: &Startup,
    machine: Box<dyn StateMachine>,
    remembered: usize,
) -> Result<Started, NodeError> {
    start_from(
        directory,
        startup,
        startup.open_log(directory)?,
        machine,
        Some((remembered, usize::MAX)),
        None,
    )
}

/// Starts from a log that is open, with sessions if it is told how many commands, and bytes of answers, they remember.
pub fn start_from(
    directory: &Arc<dyn Directory>,
    startup: &Startup,
    (mut log, mut state): (LogStore, PersistentState),
    mut machine: Box<dyn StateMachine>,
    remembered: Option<(usize, usize)>,
    failure_note: Option<FailureNote>,
) -> Result<Started, NodeError> {
    let snapshots = SnapshotStore::inside(directory, startup.snapshot_rate)
        .map_err(NodeError::file(directory.path(SNAPSHOT_DIRECTORY)))?;
    if let Some((remembered, answer_bytes)) = remembered {
        let sessions =
            Sessions::open(machine, remembered, directory.clone(), &snapshots, &state.log)
                .map(|it| it.limit_answers(answer_bytes));
        let blame = |error| {
            verify_snapshot(&snapshots, &state)
                .err()
                .unwrap_or(ApplyError::StateMachine(error).into())
        };
        machine = Box::new(sessions.map_err(blame)?);
    }
    let mut applier = Applier::new(machine, snapshots.clone());
    let mut removed = restore(&mut applier, &snapshots, &state)?;
    if let Some(failure_note) = failure_note {
        applier.keep_note(failure_note);
    }
    let io = |error| NodeError::File { path: directory.path(""), error };
    if let Some(first) =
        index_gap::pending(&**directory, startup.config.id, &state.log).map_err(io)?
    {
        if let Some(write) = leave_gap(first, startup.config.id, &state, &mut applier, &snapshots)?
        {
            state.write(&write);
            log.commit(vec![write]).map_err(NodeError::Disk)?;
            removed.extend(restore(&mut applier, &snapshots, &state)?);
        }
        index_gap::clear_pending(&**directory).map_err(io)?;
    }
    let config = startup.config.clone();
    let node = Node::restart(&Paper, config, state.clone(), applier.applied());
    Ok(Started { removed, node: node.map_err(NodeError::Halt)?, log, snapshots, applier, state })
}

/// Completes a recovery: stores the state after the whole log as a snapshot at index `first`. Returns the write that puts
/// it in the place of the log. Returns none if that is done, or if the recovery was interrupted before it had an effect.
fn leave_gap(
    first: Index,
    own: NodeId,
    PersistentState { log, .. }: &PersistentState,
    applier: &mut Applier,
    snapshots: &SnapshotStore,
) -> Result<Option<Write>, NodeError> {
    let members = log.entries().last().and_then(Entry::membership);
    let Some(alone) = members.filter(|it| it.members() == [own].into() && log.last_index() < first)
    else {
        return Ok(None);
    };
    // The recovery's own entries are not applied, because a salvage gives them the indexes of dropped commands: a state at
    // such an index could have applied either. The exception is a log without other entries, since a view may need one.
    let kept = index_gap::end_before_recovery(own, log);
    let end = if kept == Index::ZERO { log.last_index() } else { kept };
    if applier.applied() > end {
        return Err(NodeError::Config(format!(
            "the state has the applied index {}, but the recovered log ends at {end}, so retries of \
             the later commands would be applied twice. Move the state aside: the server rebuilds \
             it from its snapshot and log",
            applier.applied()
        )));
    }
    applier.apply_up_to(log, end)?;
    let name = snapshots.store(&Renumbered(applier.view()?, first), log.last().term)?;
    let snapshot = Snapshot {
        last_included_index: first,
        last_included_term: log.last().term,
        handle: name.handle(),
        membership: Some(alone.clone()),
    };
    Ok(Some(Write { vote: None, log: Some(LogWrite::Install(snapshot)) }))
}

/// Opens the log of a server that has run.
pub fn open_log(
    directory: &Arc<dyn Directory>,
    identity: &Identity,
    seed: u64,
    sizes: Sizes,
) -> Result<(LogStore, PersistentState), NodeError> {
    let unfinished = directory.contains(UNFINISHED_FILE);
    if unfinished.map_err(NodeError::file(directory.path("")))? {
        return Err(NodeError::UnfinishedData { path: directory.path("") });
    }
    // Opening creates the files, so this has to be asked before.
    let mut names = LOG_FILES.into_iter().chain([ACKNOWLEDGED_FILE]);
    let missing = names.find(|name| matches!(directory.contains(name), Ok(false)));
    let open_all = || -> Result<_, LogStoreError> {
        // The directory of snapshots is created after the log.
        let had_log = directory.contains(SNAPSHOT_DIRECTORY)?;
        let gone = || {
            LogStoreError::Damaged(
                "the log is missing or unreadable, although the snapshot directory shows that one \
                 existed"
                    .to_owned(),
            )
        };
        if had_log && missing == Some(LOG_FILES[0]) {
            return Err(gone());
        }
        let files = open_files(&**directory)?;
        if had_log && files.logs.iter().all(|it| log_store::is_unbegun(&**it)) {
            return Err(gone());
        }
        Ok(files)
    };
    let opened = open_all().and_then(|files| LogStore::open(files, identity, seed, sizes));
    let (store, state) = opened.map_err(|error| {
        let name = match error {
            LogStoreError::Damaged(_) | LogStoreError::Io(_) => {
                missing.unwrap_or_else(|| culprit(&**directory))
            }
            _ => LOG_FILES[0],
        };
        NodeError::OpenLog { path: directory.path(name), error }
    })?;
    let entries = state.log.entries().iter().filter_map(Entry::membership);
    let mut configurations = state.log.snapshot().membership.iter().chain(entries);
    if configurations.any(|configuration| AddressBook::read(configuration).is_none()) {
        return Err(NodeError::UnknownMembers);
    }
    Ok((store, state))
}

/// Reads the snapshot on which a log builds, if there is one.
pub fn verify_snapshot(
    snapshots: &SnapshotStore,
    state: &PersistentState,
) -> Result<(), NodeError> {
    if state.log.base().index == Index::ZERO {
        return Ok(());
    }
    SnapshotName::of(state.log.snapshot())
        .and_then(|name| snapshots.verify(name))
        .map_err(NodeError::OpenSnapshot)
}

/// Opens the files of the log, and durably creates the files that do not exist.
///
/// # Errors
///
/// [`ResourceBusy`](io::ErrorKind::ResourceBusy) if another process has locked the files, and any
/// error of the file system.
pub fn open_files(directory: &dyn Directory) -> io::Result<Files> {
    let [first, second, witness] =
        [LOG_FILES[0], LOG_FILES[1], ACKNOWLEDGED_FILE].map(|name| directory.open_alone(name));
    // A new file must not vanish in a power loss after the server has relied on it.
    directory.sync()?;
    Ok(Files { logs: [first?, second?], witness: witness? })
}

/// Restores the state machine from the snapshot at the base of the log, if it has not reached that
/// index. Removes the snapshots that are not needed, and returns those whose space is not free yet.
fn restore(
    applier: &mut Applier,
    snapshots: &SnapshotStore,
    state: &PersistentState,
) -> Result<Vec<File>, NodeError> {
    let snapshot = state.log.snapshot();
    let (all, last) = (snapshots.names()?, state.log.last_index());
    // The end of the log may have been lost to damage, and then such a snapshot has more than the log.
    let is_ahead = |it: &&SnapshotName| {
        it.last_included.index > last && !separates(last, it.last_included.index)
    };
    let mut keep: Vec<_> = all.iter().filter(is_ahead).copied().collect();
    if snapshot.last_included_index.0 == 0 {
        return Ok(snapshots.unlink_except(&keep)?);
    }
    let name = SnapshotName::of(snapshot).map_err(NodeError::OpenSnapshot)?;
    snapshots.open(name).map_err(NodeError::OpenSnapshot)?;
    keep.push(name);
    // No snapshot is deleted in favour of a damaged one.
    if all.len() > keep.len() && snapshots.verify(name).is_err() {
        keep = all;
    }
    if applier.applied() < snapshot.last_included_index {
        // The restored state may need the space.
        snapshots.clean_except(&keep)?;
        tracing::info!(index = %snapshot.last_included_index, "loading the snapshot");
        applier.restore(name).map_err(|error| match error {
            ApplyError::Snapshot(error) => NodeError::OpenSnapshot(error),
            error => NodeError::Apply(error),
        })?;
        if applier.applied() != snapshot.last_included_index {
            let (found, given) = (applier.applied(), snapshot.last_included_index);
            let why = format!(
                "`restore` was given index {given}, but `applied` returns {found} afterwards; \
                     the two must match"
            );
            return Err(ApplyError::StateMachine(why.into()).into());
        }
        return Ok(Vec::new());
    }
    Ok(snapshots.unlink_except(&keep)?)
}

#[cfg(test)]
mod tests {
    use raft_core::{Bytes, Membership, Payload, Term, VoteRecord};

    use super::*;
    use crate::storage::directory::OsDirectory;

    fn identity() -> Identity {
        let (cluster, node) = ("test".to_owned(), NodeId(1));
        Identity { cluster, node, founders: [node].into(), backup: None, disk: 1 }
    }

    #[test]
    fn a_log_that_cannot_be_opened_is_not_taken_for_a_missing_one() {
        let home = tempfile::tempdir().unwrap();
        let directory: Arc<dyn Directory> = OsDirectory::at(home.path()).unwrap();
        std::fs::create_dir(home.path().join(LOG_FILES[0])).unwrap();
        let checked = check_identity(&directory, &identity());
        assert!(matches!(checked, Err(NodeError::OpenLog { .. })));
    }

    #[test]
    fn a_server_does_not_start_from_a_log_whose_members_it_cannot_read() {
        let home = tempfile::tempdir().unwrap();
        let directory: Arc<dyn Directory> = OsDirectory::at(home.path()).unwrap();
        let identity = identity();
        let (mut log, _) = create_log(&directory, &identity, 1).unwrap();
        let context = Bytes::from("of a later release");
        let membership = Membership { context, ..Membership::of_voters([NodeId(1)].into()) };
        let payload = Payload::Membership(Arc::new(membership));
        let entries = vec![Entry { term: Term(1), payload }];
        let vote = Some(VoteRecord::new(Term(1), None));
        let append = LogWrite::Append { first: Index(1), entries };
        log.commit(vec![Write { vote, log: Some(append) }]).unwrap();
        drop(log);
        let opened = open_log(&directory, &identity, 1, Sizes::default());
        assert!(matches!(opened, Err(NodeError::UnknownMembers)));
    }
}
