//! The start of a server's store and node, and the check of the store that goes on after it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use raft_node::{NodeError, Options, RunningNode};
use raft_node_core::storage::directory::OsDirectory;
use tokio::task::spawn_blocking;

use super::disk::space::SpaceManager;
use super::disk::volume::{STORE_DIRECTORY, Volume};
use super::error::{ServerError, lost};
use crate::config::Settings;
use crate::store::{KvReader, KvStore, Scrubber, StoreError, renumber};

/// The length up to which the file of the store is checked whole before it is used. That takes about 0.1 s.
const CHECKED_AT_ONCE: u64 = 32 << 20;

/// The bytes that the check reads between two pauses.
const STRETCH: u32 = 1 << 20;

/// A node that runs, and what belongs to it.
pub(super) struct Started {
    pub(super) node: RunningNode,
    pub(super) reader: KvReader,
    pub(super) manager: Arc<SpaceManager>,
    pub(super) check: Scrubber,
}

/// Opens the data, after a look at whose it is, and starts the node. This can take minutes.
pub(super) fn start(
    settings: &Settings,
    mut options: Options,
    volume: &Arc<Volume>,
) -> Result<Started, ServerError> {
    options.bounds = settings.serving.limit(options.bounds);
    RunningNode::check_identity(&options)?;
    volume.await_founders(|| RunningNode::agree_on_gap(&options, renumber))?;
    let path = options.data.clone();
    let data =
        volume.around(OsDirectory::at(&path).map_err(|error| NodeError::File { path, error })?);
    let path = data.path(STORE_DIRECTORY);
    let inside = data.directory(STORE_DIRECTORY).map_err(|source| StoreError::File {
        action: "make",
        path,
        source,
    })?;
    let (mut store, check) = KvStore::open_checking(
        inside,
        settings.serving.cache_bytes(settings.config.cache_mib),
        CHECKED_AT_ONCE,
    )?;
    store.stop_at_unknown_commands();
    if let Some(identity) = RunningNode::stored_identity(&options)? {
        store.claim(&identity)?;
    }
    let (reader, manager) =
        (store.reader(), SpaceManager::new(settings, volume.clone(), store.usage()));
    (options.directory, options.strict_durability) =
        (Some(data), settings.serving.strict_durability);
    let node = RunningNode::start(options, Box::new(store))?;
    let measures = manager.clone();
    node.handle.adjust_space(move |space| measures.measure(space));
    Ok(Started { node, reader, manager, check })
}

/// Checks the pages of the store that have not been read yet, at `rate` bytes per second at most. Returns when this or
/// any other read has found damage.
pub(super) async fn check(check: &Scrubber, rate: u64) -> Result<(), ServerError> {
    let began = Instant::now();
    let pause = Duration::from_micros(u64::from(STRETCH) * 1_000_000 / rate.max(1));
    while check.verdict().is_ok() {
        let part = check.clone();
        if !spawn_blocking(move || part.advance(STRETCH as usize)).await.map_err(lost)?? {
            tracing::info!(seconds = began.elapsed().as_secs(), "store verified");
            metrics::gauge!("raft_store_checked").set(1);
            break;
        }
        tokio::time::sleep(pause).await;
    }
    check.damage().await;
    Ok(())
}
