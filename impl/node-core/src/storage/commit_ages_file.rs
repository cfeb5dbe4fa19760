//! The file with the `CommitAges`, which date the idempotency keys after a restart.
//!
//! Without it, keys only seem younger than they are. So it has no marker, and no error of it stops anything.

use raft_core::Index;

use super::checksummed;
use super::directory::Directory;
use crate::messages::health_report::CommitAges;

const FILE: &str = "commit-ages";

/// `last` is the last index of the log. A file that has outlived its log must not date the entries of another.
pub fn read(directory: &dyn Directory, last: Index) -> CommitAges {
    let ages: CommitAges = checksummed::read_file(directory, FILE, "the file is damaged")
        .unwrap_or_else(|error| {
            tracing::warn!(%error, file = FILE, "idempotency keys will be kept longer than usual");
            None
        })
        .unwrap_or_default();
    ages.into_iter().map(|(age, index)| (age, index.min(last))).collect()
}

/// Stores the ages. A failure is only logged, because without them keys are kept longer.
pub fn write(directory: &dyn Directory, ages: &CommitAges) {
    if let Err(error) = checksummed::write_file(directory, FILE, ages) {
        tracing::debug!(%error, file = FILE, "cannot store the ages of the idempotency keys");
    }
}
