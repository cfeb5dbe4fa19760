//! Disaster recovery: a new cluster from a backup, or from the last server of a lost one.

pub mod backup;
mod force_new_cluster;
mod gap_agreement;
pub mod poison;
mod restore;
mod salvage;
#[cfg(test)]
mod sync_tests;

use std::io;
use std::path::Path;

use crate::interface::options::Options;
use crate::offline::discovery::{LifecycleError, operations};
use crate::runtime::running_node::{
    RunningNode, check, checked_startup, directory, existing_directory, identity,
};
pub use force_new_cluster::{Recovery, RecoveryMode, recover as force_new_cluster};
use raft_node_core::NodeError;
use raft_node_core::storage::index_gap::Renumber;
pub use raft_node_core::storage::index_gap::first_index_at;
use raft_node_core::storage::set_aside;
pub use restore::CheckSnapshot;
use salvage::Remains;
pub use salvage::Salvage;

impl RunningNode {
    /// Creates the data of a new server whose log begins with a snapshot of another cluster. Every server of the new
    /// cluster has to begin with the same snapshot. The log continues at least 10^12 indexes later, so that no index
    /// which the other cluster has used since is used again. Call [`agree_on_gap`](RunningNode::agree_on_gap) before each
    /// start. Otherwise two clusters of one name that begin with one backup use the same indexes.
    ///
    /// A snapshot's name has its index and its checksum. For a file that has lost that name, `check_snapshot` is called.
    ///
    /// # Errors
    ///
    /// As for [`create_data`](RunningNode::create_data). Or the file is not a snapshot, or is damaged.
    pub fn create_data_from(
        options: &Options,
        backup: &Path,
        check_snapshot: CheckSnapshot,
        renumber: Renumber,
    ) -> Result<(), NodeError> {
        check(options)?;
        if !options.founders.contains_key(&options.id) {
            let why = "a server that joins an existing cluster must start empty, not from a backup";
            return Err(NodeError::Config(why.to_owned()));
        }
        restore::create_from(
            &directory(options)?,
            &identity(options),
            backup,
            check_snapshot,
            Some(renumber),
            rand::random(),
        )
    }

    /// Makes a stopped server the only member of its cluster. This is for a cluster that has lost a majority for good,
    /// and loses whatever this server's log lacks.
    ///
    /// # Errors
    ///
    /// The options are invalid, or the data is in use, belongs to another server, or is damaged. Or another member still
    /// has a leader. The call can be repeated.
    pub fn recover(options: &Options, mode: RecoveryMode) -> Result<Recovery, LifecycleError> {
        let (startup, directory) = (options.startup()?, existing_directory(options)?);
        let is_preview = matches!(mode, RecoveryMode::Preview);
        let rewrite_log = || {
            force_new_cluster(&directory, &startup.identity, &startup.config, startup.seed, mode)
        };
        if is_preview { Ok(rewrite_log()?) } else { operations::recover(options, rewrite_log) }
    }

    /// Does what [`recover`](RunningNode::recover) does, with what is left of a damaged log. A state on the disk may be
    /// ahead of that, so its directory, `state` inside `home`, is moved aside first.
    ///
    /// # Errors
    ///
    /// As for `recover`, or nothing can be salvaged.
    pub fn salvage(
        options: &Options,
        mode: RecoveryMode,
        home: &Path,
        state: &str,
    ) -> Result<Salvage, LifecycleError> {
        let directory = existing_directory(options)?;
        let startup = checked_startup(&directory, options)?;
        let mut remains = Remains::read(&directory, &startup)?;
        if matches!(mode, RecoveryMode::Preview) {
            return Ok(remains.report);
        }
        remains.recall_disk_name(&directory)?;
        let stopped =
            operations::Stopped::with_log(options, &remains.identity, &remains.state.log)?;
        let remembered = stopped.remembered_membership();
        stopped.recover(|| {
            keep_state(home, state).map_err(NodeError::file(home.join(state)))?;
            remains.recover(&directory, &startup, remembered.as_deref(), mode)
        })
    }
}

/// Moves the directory of a state aside, unless there is nothing in it.
fn keep_state(home: &Path, name: &str) -> io::Result<()> {
    let state = home.join(name);
    if state.try_exists()? && state.read_dir()?.next().is_some() {
        let aside = set_aside::move_aside(home, name)?;
        tracing::warn!(path = %aside.display(), "moved the state aside; it may have writes that the salvage drops");
    }
    Ok(())
}
