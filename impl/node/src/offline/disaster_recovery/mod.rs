//! The ways back from a disaster: a new cluster from a backup, or from the last server of a lost one.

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
use std::sync::Arc;

use raft_core::Index;

use crate::interface::options::{Network, Options};
use crate::offline::discovery::{LifecycleError, operations};
use crate::runtime::error::NodeError;
use crate::runtime::running_node::{
    RunningNode, check, checked_startup, config, directory, existing_directory, identity,
};
use crate::runtime::startup::Startup;
use crate::storage::directory::Directory;
use crate::storage::index_gap::Renumber;
pub use crate::storage::index_gap::first_index_at;
use crate::storage::set_aside;
use crate::types::StateMachine;
use force_new_cluster::Mode;
pub use force_new_cluster::Recovery;
use salvage::Remains;
pub use salvage::Salvage;

impl RunningNode {
    /// Creates the data of a new server whose log begins with a snapshot of another cluster. Every server of
    /// the new cluster has to begin with the same one.
    ///
    /// # Errors
    ///
    /// As for [`create_data`](RunningNode::create_data). Or the file is not a snapshot under the name that the
    /// other cluster gave it, or is damaged.
    pub fn create_data_from(options: &Options, backup: &Path) -> Result<(), NodeError> {
        create_from(options, backup, None)
    }

    /// As [`create_data_from`](RunningNode::create_data_from), for a state machine whose clients see indexes. The
    /// log goes on at least 10^12 indexes later, so those that the other cluster has used since are not used
    /// again. Call [`agree_on_gap`](RunningNode::agree_on_gap) before each start. Otherwise two clusters of one
    /// name that begin with one backup use the same indexes.
    ///
    /// # Errors
    ///
    /// As for [`create_data_from`](RunningNode::create_data_from).
    pub fn create_data_behind_gap(
        options: &Options,
        backup: &Path,
        renumber: Renumber,
    ) -> Result<(), NodeError> {
        create_from(options, backup, Some(renumber))
    }

    /// Reads what it would mean to make this server the only member of its cluster, and does it if `perform`
    /// is set. The server must not run. This is for a cluster that has lost a majority for good, and loses
    /// whatever this server's log lacks.
    ///
    /// # Errors
    ///
    /// The options are invalid, or the data is in use, belongs to another server, or is damaged. Or another member
    /// still has a leader.
    pub fn recover(options: &Options, perform: bool) -> Result<Recovery, NodeError> {
        recover(options, if perform { Mode::NextIndex } else { Mode::Look })
    }

    /// Performs a [recovery](RunningNode::recover) for a state machine whose clients see indexes. The log goes on
    /// at least 10^12 indexes later, at a random place, so those of the lost entries are not used again. `empty` is
    /// a new state machine, which is of no use afterwards.
    ///
    /// # Errors
    ///
    /// As for [`recover`](RunningNode::recover), or the state machine fails. The call can be repeated.
    pub fn recover_behind_gap(
        options: &Options,
        empty: Box<dyn StateMachine>,
        renumber: Renumber,
    ) -> Result<Recovery, NodeError> {
        recover(options, Mode::BehindGap(empty, renumber))
    }
}

/// Performs a [recovery](RunningNode::recover), whose gap the next start leaves. So it needs no second state machine.
/// `first_index` gets the last index of the log, and returns the first one behind the gap.
///
/// # Errors
///
/// As for [`RunningNode::recover`]. The call can be repeated.
pub fn recover_with_gap_at_start(
    directory: &Arc<dyn Directory>,
    Startup { identity, config, seed, .. }: &Startup,
    first_index: fn(Index) -> Index,
) -> Result<Recovery, NodeError> {
    force_new_cluster::recover(
        directory,
        identity,
        config,
        *seed,
        Mode::GapAtStart(first_index, Vec::new()),
    )
}

fn create_from(
    options: &Options,
    backup: &Path,
    renumber: Option<Renumber>,
) -> Result<(), NodeError> {
    check(options)?;
    if !options.founders.contains_key(&options.id) {
        let why = "a server that joins an existing cluster must start empty, not from a backup";
        return Err(NodeError::Config(why.to_owned()));
    }
    restore::create_from(&directory(options)?, &identity(options), backup, renumber, rand::random())
}

fn recover(options: &Options, mode: Mode) -> Result<Recovery, NodeError> {
    check(options)?;
    let directory = existing_directory(options)?;
    let (identity, config, only_looks) =
        (identity(options), config(options), matches!(mode, Mode::Look));
    let recover =
        || force_new_cluster::recover(&directory, &identity, &config, rand::random(), mode);
    if only_looks {
        return recover();
    }
    operations::recover(options, &Network::default(), recover)
        .map_err(|error| as_node_error(error, options))
}

fn as_node_error(error: LifecycleError, options: &Options) -> NodeError {
    match error {
        LifecycleError::Node(error) => error,
        refusal => NodeError::File { path: options.data.clone(), error: io::Error::other(refusal) },
    }
}

/// Returns what a salvage of a stopped server's log would keep and drop.
///
/// # Errors
///
/// The data is in use, belongs to another server, or has nothing that can be salvaged.
pub fn salvage_preview(options: &Options) -> Result<Salvage, NodeError> {
    let directory = existing_directory(options)?;
    Ok(Remains::read(&directory, &checked_startup(&directory, options)?)?.report)
}

/// Does what [`recover_with_gap_at_start`] does, with what is left of a damaged log. A state on the disk may be ahead of
/// that, so its directory, `state` inside `home`, is moved aside first.
///
/// # Errors
///
/// As for [`salvage_preview`], or the cluster still has a quorum. The call can be repeated.
pub fn salvage_with_gap_at_start(
    options: &Options,
    network: &Network,
    first_index: fn(Index) -> Index,
    home: &Path,
    state: &str,
) -> Result<Salvage, LifecycleError> {
    salvage(options, network, Mode::GapAtStart(first_index, Vec::new()), home, state)
}

/// Does what [`RunningNode::recover_behind_gap`] does, with what is left of a damaged log. The directory `state` inside
/// the data directory is moved aside first.
///
/// # Errors
///
/// As for [`salvage_with_gap_at_start`].
pub fn salvage_behind_gap(
    options: &Options,
    empty: Box<dyn StateMachine>,
    renumber: Renumber,
    state: &str,
) -> Result<Salvage, NodeError> {
    salvage(options, &Network::default(), Mode::BehindGap(empty, renumber), &options.data, state)
        .map_err(|error| as_node_error(error, options))
}

fn salvage(
    options: &Options,
    network: &Network,
    mode: Mode,
    home: &Path,
    state: &str,
) -> Result<Salvage, LifecycleError> {
    let directory = existing_directory(options)?;
    let startup = checked_startup(&directory, options)?;
    let mut remains = Remains::read(&directory, &startup)?;
    remains.recall_disk_name(&directory)?;
    let stopped =
        operations::Stopped::with_log(options, network, &remains.identity, &remains.state.log)?;
    let remembered = stopped.remembered_membership();
    stopped.recover(|| {
        keep_state(home, state).map_err(NodeError::file(home.join(state)))?;
        remains.recover(&directory, &startup, remembered.as_deref(), mode)
    })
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
