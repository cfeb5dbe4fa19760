//! The [`Monitor`], as the listener, the event loop and the handles share it.

use std::sync::{Arc, Mutex, MutexGuard};

use raft_core::NodeId;
use raft_node_core::decisions::monitor::Monitor;
use raft_node_core::threads::lock::Locked as _;

#[derive(Clone, Debug, Default)]
pub(crate) struct SharedMonitor(Arc<Mutex<Monitor>>);

/// A connection for messages from another server. It counts as open until this is dropped.
pub(crate) struct Connected(SharedMonitor, NodeId);

impl SharedMonitor {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Monitor> {
        self.0.locked()
    }

    pub(crate) fn connected(&self, from: NodeId) -> Connected {
        self.lock().set_connected(from, true);
        Connected(self.clone(), from)
    }
}

impl Drop for Connected {
    fn drop(&mut self) {
        self.0.lock().set_connected(self.1, false);
    }
}
