//! The file in which a server keeps the id that it has drawn, and the cluster that it has found.

use std::io;
use std::sync::Arc;

use raft_core::NodeId;
use raft_node_core::decisions::lifecycle::{MemberIdentity, drawn_id, is_drawn};
use raft_node_core::storage::directory::{Directory, File};
use raft_node_core::storage::{IDENTITY_FILE as FILE, checksummed};
use raft_node_core::{Identity, NodeError, startup};
use serde::{Deserialize, Serialize};

/// The file that a process locks until the log exists, which has a lock of its own.
const LOCK_FILE: &str = "seat-lock";

/// How far a server has come. Variants keep their order.
#[derive(Debug, Serialize, Deserialize)]
enum Stage {
    Drawn(NodeId),
    /// The log may not exist yet, and the node has never run.
    Chosen(MemberIdentity),
    /// The log has existed. If it is gone, the id must not be used again.
    Taken(MemberIdentity),
}

/// What a start finds on the disk.
#[derive(Debug)]
pub enum Stored {
    /// The id of a server that has no log yet.
    Id(NodeId),
    /// The identity of a server that has found its cluster.
    Member(MemberIdentity),
}

/// Returns an identity with a new id, for the only initial member of a restored cluster.
pub fn sole_founder(address: &str) -> MemberIdentity {
    MemberIdentity::of_sole_founder(drawn_id(rand::random()), address)
}

/// Reads the file, and completes a step that was interrupted. An empty disk gets the id of `random`.
///
/// # Errors
///
/// The disk fails, the file is damaged, or there is a log without it.
pub fn open(
    directory: &Arc<dyn Directory>,
    cluster: &str,
    random: u64,
) -> Result<Stored, NodeError> {
    match read(&**directory)? {
        Some(Stage::Taken(member_identity)) => Ok(Stored::Member(member_identity)),
        Some(Stage::Chosen(member_identity)) => {
            take(directory, cluster, member_identity, random).map(Stored::Member)
        }
        _ if startup::has_data(&**directory)? => Err(missing_identity(&**directory)),
        Some(Stage::Drawn(id)) => Ok(Stored::Id(id)),
        None => write(&**directory, &Stage::Drawn(drawn_id(random)))
            .map(|()| Stored::Id(drawn_id(random))),
    }
}

/// Stores an identity, and creates the log for it. `random` is a fresh random number.
///
/// # Errors
///
/// The disk fails.
pub fn take(
    directory: &Arc<dyn Directory>,
    cluster: &str,
    member_identity: MemberIdentity,
    random: u64,
) -> Result<MemberIdentity, NodeError> {
    write(&**directory, &Stage::Chosen(member_identity.clone()))?;
    let (cluster, founders) =
        (cluster.to_owned(), member_identity.founders.keys().copied().collect());
    let identity =
        Identity { cluster, node: member_identity.id, founders, backup: None, disk: random };
    startup::create_log(directory, &identity, random)?;
    mark_taken(&**directory, &member_identity).map(|()| member_identity)
}

pub(crate) fn mark_taken(
    directory: &dyn Directory,
    member_identity: &MemberIdentity,
) -> Result<(), NodeError> {
    write(directory, &Stage::Taken(member_identity.clone()))
}

/// Returns the identity of a server that has run.
///
/// # Errors
///
/// It has none, or the file cannot be read.
pub fn taken(directory: &dyn Directory) -> Result<MemberIdentity, NodeError> {
    match read(directory)? {
        Some(Stage::Taken(member_identity)) => Ok(member_identity),
        None if startup::has_data(directory)? => Err(missing_identity(directory)),
        _ => Err(NodeError::NoData { path: directory.path("") }),
    }
}

/// Keeps other processes from creating data in the directory, until the result is dropped.
pub(crate) fn lock(directory: &dyn Directory) -> Result<File, NodeError> {
    let locked = directory.open_alone(LOCK_FILE).map_err(|error| match error.kind() {
        kind @ io::ErrorKind::ResourceBusy => {
            io::Error::new(kind, "in use by another server; stop that server first")
        }
        _ => error,
    });
    locked.map_err(NodeError::file(directory.path("")))
}

fn missing_identity(directory: &dyn Directory) -> NodeError {
    if directory.contains(raft_node_core::storage::UNFINISHED_FILE).unwrap_or(false) {
        return NodeError::UnfinishedData { path: directory.path("") };
    }
    let identity = startup::stored_identity(directory).ok().flatten();
    if identity.is_some_and(|it| is_drawn(it.node)) {
        let why = "the file is missing. To replace this server, start it with an empty directory";
        return NodeError::File {
            path: directory.path(FILE),
            error: io::Error::new(io::ErrorKind::NotFound, why),
        };
    }
    NodeError::Config(format!(
        "the data in {} was not created by discovery, or has lost its file `{FILE}`. Start the server with its id, \
         or with an empty directory to replace it",
        directory.path("").display()
    ))
}

fn read(directory: &dyn Directory) -> Result<Option<Stage>, NodeError> {
    let if_damaged =
        "the file is corrupt. To replace this server, start it with an empty directory";
    checksummed::read_file(directory, FILE, if_damaged)
        .map_err(NodeError::file(directory.path(FILE)))
}

fn write(directory: &dyn Directory, stage: &Stage) -> Result<(), NodeError> {
    checksummed::write_file(directory, FILE, stage).map_err(NodeError::file(directory.path(FILE)))
}
