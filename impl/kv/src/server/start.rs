//! The start of a server's store and node, and the check of the store that goes on after it.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use raft_node::directory::OsDirectory;
use raft_node::{NodeError, Options, RunningNode};
use tokio::sync::watch;

use super::error::ServerError;
use super::space::Steward;
use super::volume::{STORE_DIRECTORY, Volume};
use crate::config::Settings;
use crate::store::{Check, KvReader, KvStore, StoreError, renumber};

/// The length up to which the file of the store is checked before it is used. That takes about 0.1 s.
const CHECKED_AT_ONCE: u64 = 32 << 20;

/// The bytes that the check reads between two pauses.
const STRETCH: u64 = 256 << 10;

/// A node that runs, and what belongs to it.
pub(super) struct Started {
    pub(super) node: RunningNode,
    pub(super) reader: KvReader,
    pub(super) steward: Arc<Steward>,
    /// The check of the store, if it is still due.
    pub(super) check: Option<Check>,
}

/// Opens the data, after a look at whose it is, and starts the node. This can take minutes.
pub(super) fn start(
    settings: &Settings,
    options: Options,
    volume: &Arc<Volume>,
) -> Result<Started, ServerError> {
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
    let (mut store, check) =
        KvStore::open_checking(inside, settings.config.cache_mib << 20, CHECKED_AT_ONCE)?;
    store.stop_at_unknown_commands();
    if let Some(identity) = RunningNode::stored_identity(&options)? {
        store.claim(&identity)?;
    }
    let (reader, steward) = (store.reader(), Steward::new(settings, volume.clone(), store.usage()));
    let node = RunningNode::start_in(&data, options, Box::new(store))?;
    let measures = steward.clone();
    node.handle.adjust_space(move |space| measures.measure(space));
    Ok(Started { node, reader, steward, check })
}

/// Checks the store, at `rate` bytes per second. Gives up when the sender of the rate is dropped.
pub(super) fn check(check: Option<Check>, rate: watch::Receiver<u64>) -> Result<(), StoreError> {
    let checked = metrics::gauge!("raft_store_checked");
    if let Some(check) = check {
        let (began, read) = (Instant::now(), AtomicU64::new(0));
        let pace = move |length: usize| {
            if read.fetch_add(length as u64, Ordering::Relaxed) >= STRETCH {
                let micros = read.swap(0, Ordering::Relaxed) * 1_000_000 / (*rate.borrow()).max(1);
                std::thread::sleep(Duration::from_micros(micros));
            }
            if rate.has_changed().is_ok() {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        };
        if check.run(pace)? {
            tracing::info!(seconds = began.elapsed().as_secs(), "the file of the store is sound");
        }
    }
    checked.set(1);
    Ok(())
}
