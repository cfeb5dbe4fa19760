//! The file with the lifecycle's [`Record`]. Releases up to 0.2.0 ignore it.

use crate::error::NodeError;
use crate::lifecycle::Record;
use crate::storage::checksummed;
use crate::storage::small_files::SmallFiles;

const FILE: &str = "lifecycle";

pub(crate) fn read(files: &SmallFiles) -> Result<Option<Record>, NodeError> {
    let if_damaged = "the file is corrupt. It records this server's address, and whether it is fenced. If the \
         directory is not a copy and its cluster was not recovered elsewhere, remove the file and \
         `expect-lifecycle`";
    let decode =
        |bytes: Option<Vec<u8>>| bytes.map(|it| checksummed::decode(&it, if_damaged)).transpose();
    files.read(FILE).and_then(decode).map_err(NodeError::file(files.directory.path(FILE)))
}

pub(crate) fn write(files: &SmallFiles, record: &Record) -> Result<(), NodeError> {
    checksummed::encode(record)
        .and_then(|bytes| files.write(FILE, bytes))
        .map_err(NodeError::file(files.directory.path(FILE)))
}
