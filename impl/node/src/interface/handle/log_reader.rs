//! Reading applied commands back from the log, for a change feed.

use raft_core::{Bytes, Entry, Index, Log};
use raft_node_core::log_bytes;
use raft_node_core::messages::envelope::open_entry;
use tokio::sync::{mpsc, oneshot};

use super::NodeHandle;
use super::calls::LogRead;
use crate::interface::watch::Watch;

/// The bytes of entries that a subscriber reads from the log at a time.
const READ_AT_ONCE: u64 = 4 << 20;

/// Reads the log of a node with sessions. Unlike a handle, it does not keep the node running.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct LogReader {
    reads: mpsc::Sender<LogRead>,
    pub watch: Watch,
}

impl NodeHandle {
    #[doc(hidden)]
    pub fn log_reader(&self) -> LogReader {
        LogReader { reads: self.routing.log_reads.clone(), watch: self.watch() }
    }
}

impl LogReader {
    /// Returns the next few entries after an index, each with its command if it has one. They may be uncommitted, and may repeat
    /// earlier commands. Returns nothing if they are compacted, or the node has stopped.
    pub async fn entries_after(&self, index: Index) -> Vec<Option<Bytes>> {
        let ((answer, answered), mut watch) = (oneshot::channel(), self.watch.clone());
        // The send fails only if the node has stopped.
        let _ = self.reads.send((index, answer)).await;
        let entries = tokio::select! {
            biased;
            entries = answered => entries.unwrap_or_default(),
            _ = watch.until(|_| false) => Vec::new(),
        };
        entries
            .iter()
            .map_while(|entry| {
                Some(open_entry(index, entry).ok()?.map(|(_, command)| command.into()))
            })
            .collect()
    }
}

/// Returns the next entries after an index, or none if they are compacted.
pub(crate) fn batch_after(log: &Log, after: Index) -> Vec<Entry> {
    let rest =
        if after < log.base().index { &[] } else { log.entries_from(after.next(), usize::MAX) };
    let mut bytes = 0;
    let fits = |entry: &&[Entry]| {
        bytes += log_bytes(entry);
        bytes <= READ_AT_ONCE
    };
    rest.chunks(1).take_while(fits).flatten().cloned().collect()
}
