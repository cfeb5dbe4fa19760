//! The data directory of a server: the log, the snapshots, and the names of their files.

pub(crate) mod alarms_file;
pub(crate) mod announcements_file;
#[doc(hidden)]
pub mod ballast;
pub(crate) mod checksummed;
pub(crate) mod commit_ages_file;
pub(crate) mod digest;
pub mod directory;
pub(crate) mod failure_note;
pub(crate) mod index_gap;
pub mod log_store;
mod partial_snapshots;
pub(crate) mod rate_limit;
pub(crate) mod restore_progress;
#[doc(hidden)]
pub mod set_aside;
#[doc(hidden)]
pub mod shortage;
pub(crate) mod small_files;
pub mod snapshot_store;
#[cfg(test)]
pub(crate) mod sync_audit;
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
pub(crate) const IDENTITY_FILE: &str = "seat";

/// The name of the file that is there while the data is created from a backup.
pub(crate) const UNFINISHED_FILE: &str = "unfinished";

/// The name of the empty file that tells the data of a restored service from imported data.
pub(crate) const RESTORED_FILE: &str = "restored";

/// The name of the directory that exists until the initial members of a restored cluster have agreed on their index
/// gap. The name of the temporary cluster in which they agree begins with it.
pub(crate) const GAP_AGREEMENT: &str = "founding-after-restore";
