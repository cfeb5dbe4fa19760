//! The file with the lifecycle's [`Record`]. Releases up to 0.2.0 ignore it.

use crate::error::NodeError;
use crate::lifecycle::Record;
use crate::storage::checksummed;
use crate::storage::directory::Directory;

const FILE: &str = "lifecycle";

pub(crate) fn read(directory: &dyn Directory) -> Result<Option<Record>, NodeError> {
    let if_damaged = "damaged. It has this directory's address, and says whether it is fenced. If the \
                      directory is no copy and its cluster was not recovered elsewhere, remove the file";
    checksummed::read_file(directory, FILE, if_damaged)
        .map_err(NodeError::file(directory.path(FILE)))
}

pub(crate) fn write(directory: &dyn Directory, record: &Record) -> Result<(), NodeError> {
    checksummed::write_file(directory, FILE, record).map_err(NodeError::file(directory.path(FILE)))
}
