//! The file in which a server keeps the id that it has drawn, and the cluster that it has found.

use std::io;
use std::sync::Arc;

use raft_core::NodeId;
use serde::{Deserialize, Serialize};

use crate::decisions::lifecycle::{Seat, drawn_id, is_drawn};
use crate::runtime::error::NodeError;
use crate::runtime::startup;
use crate::storage::directory::{Directory, File};
use crate::storage::{SEAT_FILE as FILE, checksummed};
use crate::types::Identity;

/// The file that a process locks until the log exists, which has a lock of its own.
const LOCK_FILE: &str = "seat-lock";

/// How far a server has come. Variants keep their order.
#[derive(Debug, Serialize, Deserialize)]
enum Stage {
    Drawn(NodeId),
    /// The log may not exist yet, and the node has never run.
    Chosen(Seat),
    /// The log has existed. If it is gone, the id must not be used again.
    Taken(Seat),
}

/// What a start finds on the disk.
#[derive(Debug)]
pub enum Stored {
    /// The id of a server that has no log yet.
    Id(NodeId),
    /// The seat of a server that has one.
    Seat(Seat),
}

/// Returns a seat with a new id, for the only founder of a restored cluster.
pub fn sole_founder(address: &str) -> Seat {
    Seat::of_sole_founder(drawn_id(rand::random()), address)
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
        Some(Stage::Taken(seat)) => Ok(Stored::Seat(seat)),
        Some(Stage::Chosen(seat)) => take(directory, cluster, seat, random).map(Stored::Seat),
        _ if startup::has_data(&**directory)? => Err(without_seat(&**directory)),
        Some(Stage::Drawn(id)) => Ok(Stored::Id(id)),
        None => write(&**directory, &Stage::Drawn(drawn_id(random)))
            .map(|()| Stored::Id(drawn_id(random))),
    }
}

/// Stores a seat, and creates the log for it. `random` is a fresh random number.
///
/// # Errors
///
/// The disk fails.
pub fn take(
    directory: &Arc<dyn Directory>,
    cluster: &str,
    seat: Seat,
    random: u64,
) -> Result<Seat, NodeError> {
    write(&**directory, &Stage::Chosen(seat.clone()))?;
    let (cluster, founders) = (cluster.to_owned(), seat.founders.keys().copied().collect());
    let identity = Identity { cluster, node: seat.id, founders, backup: None, disk: random };
    startup::create_log(directory, &identity, random)?;
    mark_taken(&**directory, &seat).map(|()| seat)
}

pub(crate) fn mark_taken(directory: &dyn Directory, seat: &Seat) -> Result<(), NodeError> {
    write(directory, &Stage::Taken(seat.clone()))
}

/// Returns the seat of a server that has run.
///
/// # Errors
///
/// It has none, or the file cannot be read.
pub fn taken(directory: &dyn Directory) -> Result<Seat, NodeError> {
    match read(directory)? {
        Some(Stage::Taken(seat)) => Ok(seat),
        None if startup::has_data(directory)? => Err(without_seat(directory)),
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

fn without_seat(directory: &dyn Directory) -> NodeError {
    if directory.contains(crate::storage::UNFINISHED_FILE).unwrap_or(false) {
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
