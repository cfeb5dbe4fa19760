//! The data directory of a server: the log, the snapshots, and the names of their files.

pub mod alarms_file;
pub mod announcements_file;
pub mod ballast;
pub mod checksummed;
pub mod commit_ages_file;
pub mod digest;
pub mod directory;
pub mod failure_note;
pub mod file;
pub mod index_gap;
pub mod log_store;
mod partial_snapshots;
pub mod rate_limit;
pub(crate) mod restore_progress;
pub mod set_aside;
pub mod shortage;
pub mod small_files;
pub mod snapshot_store;
#[cfg(any(test, feature = "test-util"))]
pub mod sync_audit;
#[cfg(test)]
mod sync_tests;
#[cfg(target_os = "linux")]
mod uncached;

/// The names of the two files in the data directory that hold term, vote and log. The store
/// switches between them.
pub const LOG_FILES: [&str; 2] = ["log-a", "log-b"];

/// The name of the file beside them that holds the number of the last acknowledged transaction: see
/// [`log_store`].
pub const ACKNOWLEDGED_FILE: &str = "acknowledged";

/// The name of the directory of snapshots inside the data directory.
pub const SNAPSHOT_DIRECTORY: &str = "snapshots";

/// The name of the file with the result of discovery.
pub const IDENTITY_FILE: &str = "seat";

/// The name of the file that is there while the data is created from a backup.
pub const UNFINISHED_FILE: &str = "unfinished";

/// The name of the empty file that tells the data of a restored service from imported data.
pub const RESTORED_FILE: &str = "restored";

/// The name of the directory that exists until the initial members of a restored cluster have agreed on their index
/// gap. The name of the temporary cluster in which they agree begins with it.
pub const GAP_AGREEMENT: &str = "founding-after-restore";
