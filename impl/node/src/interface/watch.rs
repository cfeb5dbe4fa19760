//! The channel through which a program watches its server.

use raft_node_core::Overview;
use tokio::sync::watch;

/// A watch channel for a server's latest [`Overview`].
///
/// A slow watcher skips updates and never delays the server. A watch does not keep the server running.
#[derive(Clone, Debug)]
pub struct Watch(pub(crate) watch::Receiver<Overview>);

impl Watch {
    /// Returns the latest overview.
    pub fn now(&self) -> Overview {
        self.0.borrow().clone()
    }

    /// Returns whether the server has stopped. Its last overview remains available, as that of a follower
    /// without a leader.
    pub fn has_ended(&self) -> bool {
        self.0.has_changed().is_err()
    }

    /// Waits for an overview newer than the last one that this watch awaited. Returns `None` once the server has
    /// stopped.
    pub async fn changed(&mut self) -> Option<Overview> {
        self.0.changed().await.ok()?;
        Some(self.0.borrow_and_update().clone())
    }

    /// Waits for an overview that satisfies `is_wanted`, starting with the current one. Returns `None` if the server
    /// stops first.
    pub async fn until(
        &mut self,
        mut is_wanted: impl FnMut(&Overview) -> bool,
    ) -> Option<Overview> {
        // The program's code gets a copy, because the server waits for whoever borrows the original.
        let mut overview = self.0.borrow_and_update().clone();
        while !is_wanted(&overview) {
            overview = self.changed().await?;
        }
        Some(overview)
    }
}
