//! Reading applied commands back from the log, for a change feed.

use raft_core::{Bytes, Index};
use tokio::sync::oneshot;

use super::NodeHandle;
use crate::decisions::monitor::SharedMonitor;
use crate::interface::watch::Watch;
use crate::messages::envelope::open_entry;

/// Reads the log of a node with sessions. Unlike a handle, it does not keep the node running.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct LogReader {
    monitor: SharedMonitor,
    pub watch: Watch,
}

impl NodeHandle {
    #[doc(hidden)]
    pub fn log_reader(&self) -> LogReader {
        LogReader { monitor: self.monitor.clone(), watch: self.watch() }
    }
}

impl LogReader {
    /// Returns the next few entries after an index, each with its command if it has one. They may be uncommitted, and may repeat
    /// earlier commands. Returns nothing if they are compacted, or the node has stopped.
    pub async fn entries_after(&self, index: Index) -> Vec<Option<Bytes>> {
        let ((answer, answered), mut watch) = (oneshot::channel(), self.watch.clone());
        if !watch.has_ended() {
            self.monitor.lock().log_readers.push((index, answer));
        }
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
