//! A backup as one stream of bytes, and a new cluster of one server from a backup or from an imported state.
//!
//! A backup is the line `checked-raft backup 1`, a checksummed header, and the file of a snapshot. The header has the name
//! of the cluster, the version of the state, and the snapshot's position, length and CRC-32.

use std::io::{self, ErrorKind, Read, Write};
use std::sync::Arc;
use std::time::Duration;

use raft_core::{Index, NUMBER_LIMIT, Term};
use raft_node_core::apply::fuse::Fuse;
use raft_node_core::apply::session_snapshot::with_empty_sessions;
use raft_node_core::decisions::lifecycle::MemberIdentity;
use raft_node_core::startup::{self, Startup};
use raft_node_core::storage::directory::Directory;
use raft_node_core::storage::index_gap::{self, Renumbered};
use raft_node_core::storage::snapshot_store::{SnapshotReader, SnapshotStore};
use raft_node_core::storage::{RESTORED_FILE, SNAPSHOT_DIRECTORY, UNFINISHED_FILE, checksummed};
use raft_node_core::{NodeError, SnapshotError, SnapshotName, SnapshotView};
use serde::{Deserialize, Serialize};

use super::restore::{Stored, begin_log};
use crate::offline::discovery::identity_file;

const MAGIC: &[u8] = b"checked-raft backup 1\n";

/// The maximum length of the header, and the number of bytes that are copied at a time.
const MAX_HEADER: u64 = 4096;
const CHUNK: usize = 256 << 10;

/// An error from writing or restoring a backup.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BackupError {
    /// The input does not start with a backup header that this release recognizes.
    #[error(
        "not a checked-raft backup; if it is compressed, decompress it, and if it has a newer \
         format, use a newer release"
    )]
    NoBackup,
    /// The backup is truncated, too long, or does not match its checksums.
    #[error("the backup is corrupt or incomplete; use another copy")]
    Damaged,
    /// The backup belongs to another service. Contains its cluster name.
    #[error("the backup belongs to {0:?}, not to this service")]
    Foreign(String),
    /// The backup was written by a newer version of the application. Contains the schema version of its state.
    #[error("the state in the backup has version {0}; restore it with a binary of that version")]
    LaterVersion(u32),
    /// The application's writer or reader failed.
    #[error("cannot read or write the backup: {0}")]
    Io(#[from] io::Error),
    /// The server already has data, or its disk failed.
    #[error(transparent)]
    Node(#[from] NodeError),
}

#[derive(Serialize, Deserialize)]
struct Header {
    cluster: String,
    version: u32,
    snapshot: SnapshotName,
}

/// Writes the latest snapshot in a data directory as a backup, and returns its last index. The server may run.
///
/// # Errors
///
/// There is no snapshot up to `at_least`, it is damaged, or `out` fails. What was written would not be restored.
pub fn write(
    directory: &dyn Directory,
    cluster: &str,
    version: u32,
    at_least: Index,
    out: &mut dyn Write,
) -> Result<Index, BackupError> {
    let (snapshot, mut data) = open_latest(directory, at_least)?;
    out.write_all(MAGIC)?;
    out.write_all(&checksummed::encode(&Header {
        cluster: cluster.to_owned(),
        version,
        snapshot,
    })?)?;
    io::copy(&mut io::BufReader::with_capacity(CHUNK, &mut data), out)?;
    data.finish().map_err(NodeError::from)?;
    out.flush()?;
    Ok(snapshot.last_included.index)
}

/// An open snapshot stays readable when the server removes it.
fn open_latest(
    directory: &dyn Directory,
    at_least: Index,
) -> Result<(SnapshotName, SnapshotReader), NodeError> {
    let io = |error| NodeError::File { path: directory.path(SNAPSHOT_DIRECTORY), error };
    let inside = directory.make_directory(SNAPSHOT_DIRECTORY).map_err(io)?;
    let open = || {
        let names =
            inside.list().map_err(io)?.into_iter().flat_map(|it| it.parse::<SnapshotName>());
        let latest = names.max_by_key(|name| name.last_included.index);
        let name = latest.filter(|it| it.last_included.index >= at_least);
        let name = name.ok_or_else(|| io(ErrorKind::NotFound.into()))?;
        Ok((name, SnapshotStore::new(inside.clone(), u64::MAX).read(name)?))
    };
    // A newer one may just have replaced it.
    open().or_else(|_: NodeError| open())
}

/// Creates the data of the only initial member of a new cluster, with its `member_identity` if it uses discovery.
/// `first_index` gets the last index of the backup, and returns the first one behind the gap. Returns the former.
///
/// # Errors
///
/// There is data already, or the backup is refused: then the directory has no more data than before. After a crash or a
/// failure of the disk, the server does not start until a restore succeeds or the directory is removed.
pub fn restore(
    directory: &Arc<dyn Directory>,
    startup: &Startup,
    member_identity: Option<&MemberIdentity>,
    version: u32,
    backup: &mut dyn Read,
    first_index: fn(Index) -> Index,
) -> Result<Index, BackupError> {
    create_cluster(directory, startup, member_identity, first_index, |staging| {
        let name = unpack(startup, version, backup, staging)?;
        // The creation of the log syncs the directory.
        directory.create(RESTORED_FILE).map_err(NodeError::file(directory.path(RESTORED_FILE)))?;
        Ok(name)
    })
}

/// Does what [`restore`] does, with the state that a view writes. Returns the index of the view.
///
/// # Errors
///
/// As for [`restore`]. If the view fails, the server does not start until an import succeeds.
pub fn import(
    directory: &Arc<dyn Directory>,
    startup: &Startup,
    member_identity: Option<&MemberIdentity>,
    view: Box<dyn SnapshotView>,
    first_index: fn(Index) -> Index,
) -> Result<Index, BackupError> {
    if view.index().0 > NUMBER_LIMIT / 2 {
        let why = format!(
            "index {} is too high for the log to continue from; import the state with index 0",
            view.index()
        );
        return Err(NodeError::Config(why).into());
    }
    // The guard notices a write error that the view swallows.
    let view = with_empty_sessions(Fuse::default().guard(view))?;
    create_cluster(directory, startup, member_identity, first_index, |staging| {
        Ok(staging.store(&view, Term(1)).map_err(NodeError::from)?)
    })
}

/// Creates the data from the snapshot that `stage` stores.
fn create_cluster(
    directory: &Arc<dyn Directory>,
    startup: &Startup,
    member_identity: Option<&MemberIdentity>,
    first_index: fn(Index) -> Index,
    stage: impl FnOnce(&SnapshotStore) -> Result<SnapshotName, BackupError>,
) -> Result<Index, BackupError> {
    let _lock = identity_file::lock(&**directory)?;
    refuse_log(&**directory)?;
    let io = |error| NodeError::File { path: directory.path(UNFINISHED_FILE), error };
    let is_retry = directory.contains(UNFINISHED_FILE).map_err(io)?;
    // First of all, because a server that found no trace of an interrupted restore would start empty.
    directory.create(UNFINISHED_FILE).and_then(|_| directory.sync()).map_err(io)?;
    // The copy is outside the directory of snapshots, which would count as data.
    let staging = SnapshotStore::new(directory.clone(), u64::MAX);
    let clear = || staging.remove_abandoned(Index::ZERO, Duration::ZERO).and(staging.clean(None));
    clear().map_err(NodeError::from)?;
    let restored = stage(&staging).and_then(|name| {
        let (staged, last) =
            (Stored { snapshots: staging.clone(), name }, name.last_included.index);
        create(directory, startup, member_identity, staged, first_index(last))?;
        Ok(last)
    });
    // Nothing else would remove a copy that a power loss brings back.
    let cleared = clear().map_err(NodeError::from).and_then(|()| directory.sync().map_err(io));
    let restored = restored.and_then(|last| Ok(cleared.map(|()| last)?));
    let is_disk_failure = |error: &BackupError| matches!(error, BackupError::Node(it) if !matches!(it, NodeError::DataExists { .. }));
    if !is_retry && restored.as_ref().is_err_and(|error| !is_disk_failure(error)) {
        directory.remove(UNFINISHED_FILE).and_then(|()| directory.sync()).map_err(io)?;
    }
    restored
}

/// Refuses a directory that has more than an interrupted copy of a backup.
fn refuse_log(directory: &dyn Directory) -> Result<(), NodeError> {
    if startup::has_log_or_snapshots(directory)? {
        return Err(NodeError::DataExists { path: directory.path("") });
    }
    Ok(())
}

fn unpack(
    startup: &Startup,
    version: u32,
    backup: &mut dyn Read,
    staging: &SnapshotStore,
) -> Result<SnapshotName, BackupError> {
    let header = read_header(backup)?;
    if header.cluster != startup.identity.cluster {
        return Err(BackupError::Foreign(header.cluster));
    }
    if header.version > version {
        return Err(BackupError::LaterVersion(header.version));
    }
    copy(backup, header.snapshot, staging).map(|()| header.snapshot)
}

fn read_header(backup: &mut dyn Read) -> Result<Header, BackupError> {
    let mut magic = Vec::new();
    backup.take(MAGIC.len() as u64).read_to_end(&mut magic)?;
    if magic != MAGIC {
        return Err(BackupError::NoBackup);
    }
    checksummed::read(&mut backup.take(MAX_HEADER), "damaged").map_err(|error| match error.kind() {
        ErrorKind::InvalidData => BackupError::Damaged,
        _ => error.into(),
    })
}

/// Stores the rest of a backup, if it is the snapshot of this name.
fn copy(
    backup: &mut dyn Read,
    name: SnapshotName,
    store: &SnapshotStore,
) -> Result<(), BackupError> {
    let refusal = |error| match error {
        SnapshotError::Damaged { .. } => BackupError::Damaged,
        error => NodeError::from(error).into(),
    };
    let (mut file, mut chunk) = (store.receive(name).map_err(refusal)?, Vec::with_capacity(CHUNK));
    while backup.take(CHUNK as u64).read_to_end(&mut chunk)? > 0 {
        file.add(file.length(), &chunk).map_err(refusal)?;
        chunk.clear();
    }
    file.finish().map_err(refusal)
}

fn create(
    directory: &Arc<dyn Directory>,
    startup: &Startup,
    member_identity: Option<&MemberIdentity>,
    staged: Stored,
    first: Index,
) -> Result<(), NodeError> {
    let io = |error| NodeError::File { path: directory.path(""), error };
    // A server may have been started just before the restore.
    refuse_log(&**directory)?;
    member_identity.map_or(Ok(()), |member_identity| {
        identity_file::mark_taken(&**directory, member_identity)
    })?;
    let (snapshots, term) =
        (SnapshotStore::inside(directory, u64::MAX).map_err(io)?, staged.name.last_included.term);
    let name = snapshots.store(&Renumbered(Box::new(staged), first), term)?;
    index_gap::mark(&**directory).map_err(io)?;
    begin_log(directory, &startup.identity, name, startup.seed)
}
