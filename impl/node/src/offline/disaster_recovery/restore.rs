//! Restores a backup: creates the data of a new server from a snapshot of another cluster.
//!
//! Every server of the new cluster has to begin with the same snapshot. The members of the old cluster are not
//! taken over.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;
use std::sync::Arc;

use raft_core::{Index, LogPosition, LogWrite, Snapshot, Term, VoteRecord, Write};
use raft_node_core::storage::directory::Directory;
use raft_node_core::storage::index_gap::{self, Renumber};
use raft_node_core::storage::snapshot_store::SnapshotStore;
use raft_node_core::storage::{GAP_AGREEMENT, LOG_FILES, SNAPSHOT_DIRECTORY, UNFINISHED_FILE};
use raft_node_core::{
    Identity, NodeError, SnapshotError, SnapshotName, SnapshotView, StateMachineError, startup,
};

/// The number of bytes that are copied at a time.
const CHUNK: usize = 256 << 10;

/// Checks a whole snapshot as far as its format allows, and returns the index of its state.
pub type CheckSnapshot = fn(&mut dyn io::Read) -> Result<Index, StateMachineError>;

/// Creates the data of a new server whose log begins with the snapshot in the file `backup`. With `renumber`, the log begins behind a
/// [gap](index_gap). `seed` is a fresh random number.
///
/// After an interruption the server does not start, and the directory can be removed.
///
/// # Errors
///
/// There is data already or the snapshot is damaged, and nothing is changed. Or the files cannot be created.
pub(crate) fn create_from(
    directory: &Arc<dyn Directory>,
    identity: &Identity,
    backup: &Path,
    check: CheckSnapshot,
    renumber: Option<Renumber>,
    seed: u64,
) -> Result<(), NodeError> {
    let io = |error| NodeError::File { path: backup.to_owned(), error };
    let source = File::open(backup).map_err(io)?;
    startup::refuse_existing(&**directory)?;
    // A damaged backup must not leave a directory in which the next attempt is refused.
    let name = identify(backup, source.metadata().map_err(io)?.is_file(), check)?;

    directory.create(UNFINISHED_FILE).and_then(|_| directory.sync()).map_err(io)?;
    let inside = directory.directory(SNAPSHOT_DIRECTORY).map_err(io)?;
    copy(source, &*inside, &name.to_string()).map_err(io)?;
    let snapshots = SnapshotStore::new(inside, u64::MAX);
    snapshots.verify(name)?;
    let name = match renumber {
        Some(renumber) => behind_gap(&snapshots, name, &identity.cluster, renumber)?,
        None => name,
    };
    snapshots.sync_names()?;
    index_gap::mark(&**directory).map_err(io)?;
    if renumber.is_some() {
        directory.directory(GAP_AGREEMENT).map_err(io)?;
    }
    begin_log(directory, identity, name, seed)
}

/// Returns the name of a backup in the new cluster, whatever its file is called. Checks all but a pipe, which can be read only once.
fn identify(backup: &Path, is_file: bool, check: CheckSnapshot) -> Result<SnapshotName, NodeError> {
    let io = |error| NodeError::File { path: backup.to_owned(), error };
    let damaged = |reason| SnapshotError::Damaged { path: backup.to_owned(), reason };
    let named: Option<SnapshotName> = backup.file_prefix().and_then(|it| it.to_str()?.parse().ok());
    let (length, checksum) = match named {
        _ if is_file => measure(backup).map_err(io)?,
        Some(named) => (named.length, named.checksum),
        None => {
            return Err(io(io::Error::other("it is not a regular file. Name the backup's file")));
        }
    };
    let index = match named {
        Some(named) if (named.length, named.checksum) == (length, checksum) => {
            named.last_included.index
        }
        Some(_) => {
            let reason = "its length or checksum is not the one in its name. Use another copy";
            return Err(damaged(reason.to_owned()).into());
        }
        None => {
            let index = check(&mut File::open(backup).map_err(io)?)
                .map_err(|it| damaged(it.to_string()))?;
            tracing::warn!(
                "the backup is complete, but its checksum was in its name. If you know that name, \
                 it has to end in -{length}-{checksum:08x}"
            );
            index
        }
    };
    // Only the name has the former term, and the initial members may have the file under different names.
    Ok(SnapshotName { last_included: LogPosition { term: Term(1), index }, length, checksum })
}

/// Creates a log that begins with a stored snapshot, which finishes the data.
pub(crate) fn begin_log(
    directory: &Arc<dyn Directory>,
    identity: &Identity,
    name: SnapshotName,
    seed: u64,
) -> Result<(), NodeError> {
    let io = |error| NodeError::File { path: directory.path(UNFINISHED_FILE), error };
    let identity = Identity { backup: Some(name), ..identity.clone() };
    let (mut log, _) = startup::create_log(directory, &identity, seed)?;
    let (term, index) = (name.last_included.term, name.last_included.index);
    let snapshot = Snapshot {
        last_included_index: index,
        last_included_term: term,
        handle: name.handle(),
        membership: None,
    };
    let write =
        Write { vote: Some(VoteRecord::new(term, None)), log: Some(LogWrite::Install(snapshot)) };
    let path = directory.path(LOG_FILES[0]);
    log.commit(vec![write]).map_err(|error| NodeError::OpenLog { path, error })?;
    directory.remove(UNFINISHED_FILE).and_then(|()| directory.sync()).map_err(io)
}

/// Replaces a snapshot by one of the same state at a much later index. The initial members do this without each other,
/// so the index depends only on what they have in common.
fn behind_gap(
    snapshots: &SnapshotStore,
    name: SnapshotName,
    cluster: &str,
    renumber: Renumber,
) -> Result<SnapshotName, SnapshotError> {
    let choice = crc32fast::hash(format!("{cluster} {name}").as_bytes());
    let index = index_gap::first_index(name.last_included.index, choice.into());
    let view = renumber(Box::new(Stored { snapshots: snapshots.clone(), name }), index);
    let renumbered = snapshots.store(&*view, name.last_included.term)?;
    snapshots.keep_only(renumbered)?;
    Ok(renumbered)
}

/// A snapshot on the disk, as a view of its state.
pub(crate) struct Stored {
    pub(crate) snapshots: SnapshotStore,
    pub(crate) name: SnapshotName,
}

impl SnapshotView for Stored {
    fn index(&self) -> Index {
        self.name.last_included.index
    }

    fn write_to(&self, out: &mut dyn io::Write) -> Result<(), StateMachineError> {
        let mut data = self.snapshots.read(self.name)?;
        io::copy(&mut data, out)?;
        Ok(data.finish()?)
    }
}

/// Returns the length and the CRC-32 of a file.
fn measure(path: &Path) -> io::Result<(u64, u32)> {
    let (mut file, mut chunk) = (File::open(path)?, vec![0; CHUNK]);
    let (mut length, mut checksum) = (0, crc32fast::Hasher::new());
    while let read @ 1.. = file.read(&mut chunk)? {
        checksum.update(&chunk[..read]);
        length += read as u64;
    }
    Ok((length, checksum.finalize()))
}

fn copy(mut source: File, directory: &dyn Directory, name: &str) -> io::Result<()> {
    let target = directory.create(name)?;
    let (mut chunk, mut offset) = (vec![0; CHUNK], 0);
    loop {
        let length = source.read(&mut chunk)?;
        if length == 0 {
            return target.sync_data();
        }
        target.write(offset, &chunk[..length])?;
        offset += length as u64;
    }
}

#[cfg(test)]
mod tests {
    use raft_core::NodeId;
    use raft_node_core::storage::directory::OsDirectory;
    use raft_node_core::storage::log_store::Sizes;

    use super::*;

    /// Tries each of some files as the backup with the contents `ok`, and then opens the log. `None` cannot be read.
    fn open_after(attempts: &[Option<&str>]) -> Result<(), NodeError> {
        let home = tempfile::tempdir().unwrap();
        let data: Arc<dyn Directory> = OsDirectory::at(&home.path().join("data")).unwrap();
        let (cluster, node) = ("test".to_owned(), NodeId(1));
        let identity = Identity { cluster, node, founders: [node].into(), backup: None, disk: 1 };
        let backup = home.path().join(format!("snapshot-1200-3-2-{:08x}", crc32fast::hash(b"ok")));
        for contents in attempts {
            match contents {
                Some(contents) => std::fs::write(&backup, contents).unwrap(),
                None => std::fs::create_dir(&backup).unwrap(),
            }
            let created = create_from(
                &data,
                &identity,
                &backup,
                |_| unreachable!("it has its name"),
                None,
                1,
            );
            assert_eq!(created.is_ok(), *contents == Some("ok"), "{created:?}");
        }
        startup::open_log(&data, &identity, 1, Sizes::default()).map(drop)
    }

    #[test]
    fn a_server_does_not_start_after_its_creation_from_a_backup_was_interrupted() {
        assert!(matches!(open_after(&[None]), Err(NodeError::UnfinishedData { .. })));
    }

    #[test]
    fn a_damaged_backup_does_not_prevent_the_restore_of_an_intact_one() {
        open_after(&[Some("no"), Some("o"), Some("ok")]).unwrap();
    }
}
