//! A running server: the node, the store, and the HTTP listeners for clients and for health checks.

mod comparison;
mod disk;
mod error;
mod http;
pub mod metrics;
mod run;
mod start;
mod tls;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use metrics_exporter_prometheus::PrometheusHandle;
use raft_core::{Index, NodeId};
use raft_node::{LifecycleError, Options, Recovery, RecoveryMode, RunningNode, Salvage};

use crate::config::{Config, KeyError};
use crate::store::{KvStore, StoreError, check_snapshot, renumber};
use disk::volume::STORE_DIRECTORY;
pub use error::ServerError;
pub use http::origin_check::Requester;
pub use http::routes::Service;
pub use run::{Phase, Server};

/// Checks the addresses and the certificates, which [`run`] needs at its start, and the units of the times, of
/// which it only warns. Does not check the data.
///
/// # Errors
///
/// [`KeyError`] with the key whose value cannot be used.
pub fn check(config: &Config) -> Result<(), KeyError> {
    config.timing.check_units()?;
    config.check_strictly()?;
    let (clients, health) = (config.client_address()?, config.health_address()?);
    config.check_listeners(config.peer_address()?, clients, health)?;
    config.resolve_members()?;
    config.warn_of_addresses();
    config.tls.as_ref().map_or(Ok(()), |files| tls::check(files, NodeId(config.id)))
}

/// Creates the data of a new server: empty, or with the state in a backup. Versions and sessions then get numbers
/// that the former cluster has not used: see [`RunningNode::create_data_from`].
///
/// # Errors
///
/// There is data already, or it cannot be created, or the backup is damaged.
pub fn create_data(config: &Config, backup: Option<&Path>) -> Result<(), ServerError> {
    config.check_strictly()?;
    let options = config.node_options()?;
    config.warn_of_addresses();
    match backup {
        None => RunningNode::create_data(&options)?,
        Some(backup) => RunningNode::create_data_from(&options, backup, check_snapshot, renumber)?,
    }
    Ok(())
}

/// Reads what it would mean to make a server the only member of its cluster, and does it if `perform` is
/// set. See [`RunningNode::recover`].
///
/// # Errors
///
/// The data cannot be used, or the server runs.
pub fn recover(config: &Config, perform: bool) -> Result<Recovery, ServerError> {
    let options = config.node_options()?;
    let recovery = RunningNode::recover(&options, RecoveryMode::Preview)?;
    if !perform {
        return Ok(recovery);
    }
    refuse_store_beyond(config, recovery.last.index)?;
    let options = with_certificates(config, options)?;
    with_empty_store(config, |mode| RunningNode::recover(&options, mode))
}

/// A recovery asks the other members whether they still have a quorum, and with TLS they answer only a peer.
fn with_certificates(config: &Config, mut options: Options) -> Result<Options, ServerError> {
    let load = |files| tls::watched(files, options.id, Arc::default());
    options.security = config.tls.as_ref().map(load).transpose()?.map(|it| it.for_peers());
    Ok(options)
}

/// Refuses a store with entries that the log has lost, because the start after a recovery overwrites the store.
fn refuse_store_beyond(config: &Config, last: Index) -> Result<(), ServerError> {
    let path = config.data.join(STORE_DIRECTORY);
    // A store that cannot be opened is left to the start, which refuses it.
    let applied =
        KvStore::open(&path, config.cache_mib << 20).map_or(last, |it| it.reader().applied());
    if applied <= last {
        return Ok(());
    }
    let why = format!(
        "the store in {} has applied index {applied}, but the log ends at {last}. Recover another server, \
         or add --salvage, which moves the store aside",
        path.display()
    );
    Err(ServerError::Refused(why))
}

/// Does what [`recover`] does, with what is left of a damaged log.
///
/// # Errors
///
/// Nothing can be salvaged, or the server or a quorum of its cluster runs.
#[doc(hidden)]
pub fn salvage(config: &Config, perform: bool) -> Result<Salvage, ServerError> {
    let options = config.node_options()?;
    let salvage = |options: &Options, mode| {
        RunningNode::salvage(options, mode, &options.data, STORE_DIRECTORY)
    };
    let preview = salvage(&options, RecoveryMode::Preview)?;
    if !perform {
        return Ok(preview);
    }
    let options = with_certificates(config, options)?;
    with_empty_store(config, |mode| salvage(&options, mode))
}

fn with_empty_store<T>(
    config: &Config,
    recover: impl FnOnce(RecoveryMode) -> Result<T, LifecycleError>,
) -> Result<T, ServerError> {
    // The server's own store must not get entries that are not committed: the recovery may be interrupted.
    let scratch = config.data.join("kv-recovery");
    match std::fs::remove_dir_all(&scratch) {
        Err(source) if source.kind() != io::ErrorKind::NotFound => {
            return Err(StoreError::File { action: "remove", path: scratch, source }.into());
        }
        _ => {}
    }
    let mut empty = KvStore::open(&scratch, config.cache_mib << 20)?;
    empty.stop_at_unknown_commands();
    let recovery = recover(RecoveryMode::BehindGap(Box::new(empty), renumber));
    if let Err(error) = std::fs::remove_dir_all(&scratch) {
        tracing::warn!(%error, path = %scratch.display(), "cannot remove this temporary directory; delete it manually");
    }
    Ok(recovery?)
}

/// Runs a server until `stop` completes or the node ends.
///
/// # Errors
///
/// The server cannot start, or the node has failed.
pub fn run(
    config: Config,
    trace_log: Option<PathBuf>,
    metrics: &PrometheusHandle,
    stop: impl Future<Output = ()>,
) -> Result<(), ServerError> {
    run_with_peers(config, &[], trace_log, metrics, stop)
}

/// As [`run`]. `peers` are addresses at which to look for servers that do not answer at their usual ones.
///
/// # Errors
///
/// As for [`run`].
pub fn run_with_peers(
    config: Config,
    peers: &[(NodeId, String)],
    trace_log: Option<PathBuf>,
    metrics: &PrometheusHandle,
    stop: impl Future<Output = ()>,
) -> Result<(), ServerError> {
    Server { peers: peers.to_vec(), trace_log, ..Server::new(config.into()) }.run(metrics, stop)
}
