//! What a program can watch of its server, without asking it.

use std::sync::Arc;

use raft_core::{Index, Membership, Node, NodeId, Term};
use tokio::sync::watch;

use crate::storage::restore_progress::RestoreProgress;

/// The role of a server (paper, section 5.1).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Role {
    /// It follows a leader, or waits for one.
    #[default]
    Follower,
    /// It asks for votes or pre-votes.
    Candidate,
    /// It leads, as far as it knows. A later leader may exist already.
    Leader,
}

/// A server at one moment, as it sees itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Overview {
    /// Its role.
    pub role: Role,
    /// Its current term.
    pub term: Term,
    /// The leader of that term, if it knows one.
    pub leader: Option<NodeId>,
    /// The latest members in its log.
    pub members: Arc<Membership>,
    /// The last index that its state machine reflects.
    pub applied: Index,
    /// Whether it was removed from the cluster. Its program can end then.
    pub is_removed: bool,
    /// Whether its state is not that of the majority: see [`Alarm::Differs`](crate::Alarm::Differs).
    pub differs: bool,
    /// How far it has come, while it receives or restores a snapshot of its leader.
    pub restore: Option<RestoreProgress>,
}

impl Overview {
    pub(crate) fn of(node: &Node) -> Overview {
        let role = match node.role {
            raft_core::Role::Follower { .. } => Role::Follower,
            raft_core::Role::PreCandidate { .. } | raft_core::Role::Candidate { .. } => {
                Role::Candidate
            }
            raft_core::Role::Leader(_) => Role::Leader,
        };
        Overview {
            role,
            term: node.current_term,
            leader: node.known_leader(),
            members: node.membership.clone(),
            applied: node.last_applied,
            is_removed: false,
            differs: false,
            restore: None,
        }
    }
}

/// The latest [`Overview`] of a server. A slow watcher misses some, and delays nothing. A watch does not keep its
/// server running.
#[derive(Clone, Debug)]
pub struct Watch(pub(crate) watch::Receiver<Overview>);

impl Watch {
    /// Returns the latest overview.
    pub fn now(&self) -> Overview {
        self.0.borrow().clone()
    }

    /// Returns whether the server has stopped. Its last overview stays.
    pub fn has_ended(&self) -> bool {
        self.0.has_changed().is_err()
    }

    /// Waits for an overview that this watch has not waited for yet. Returns none when the server has stopped.
    pub async fn changed(&mut self) -> Option<Overview> {
        self.0.changed().await.ok()?;
        Some(self.0.borrow_and_update().clone())
    }

    /// Waits until an overview is as wanted; the present one counts. Returns none if the server stops before that.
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
