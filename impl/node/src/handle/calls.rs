//! The requests of a handle that work at any server, whether it leads or not.

use std::time::{Duration, Instant};

use raft_core::{Bytes, Index, NodeId};
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{mpsc, oneshot, watch};

use super::NodeHandle;
use crate::call::{Call, CallError, Name, Reply};
use crate::membership::{Address, MemberChange};
use crate::overview::{Overview, Watch};

/// The channel for the reply to a call.
pub(crate) type Caller = oneshot::Sender<Result<Reply, CallError>>;

pub(crate) type PendingCall = (Call, Caller);

/// The way of a handle to the router of its node.
#[derive(Clone, Debug)]
pub(crate) struct Routing {
    pub(crate) calls: mpsc::Sender<PendingCall>,
    pub(crate) watch: Watch,
    pub(crate) has_sessions: bool,
}

impl Default for Routing {
    /// Returns a way that leads nowhere.
    fn default() -> Routing {
        let watch = Watch(watch::channel(Overview::default()).1);
        Routing { calls: mpsc::channel(1).0, watch, has_sessions: false }
    }
}

impl NodeHandle {
    /// Has a command applied once, and returns its answer. The node finds the leader, and sends the command as often as
    /// that takes, within [`Bounds::request_timeout`](crate::Bounds::request_timeout).
    ///
    /// A command with a name can be submitted again, at any server and after any error. The cluster remembers the
    /// latest [`REMEMBERED`](crate::REMEMBERED) names.
    ///
    /// # Errors
    ///
    /// [`CallError`] says whether the command can still take effect.
    pub async fn submit(&self, name: Option<Name>, command: Bytes) -> Result<Bytes, CallError> {
        if !self.routing.has_sessions {
            return Err(CallError::NoSessions);
        }
        match self.call(Call::Command(name, command), CallError::Unknown).await? {
            Reply::Answer(answer) => Ok(answer),
            _ => Err(CallError::Unknown),
        }
    }

    /// Does what [`read_barrier`](NodeHandle::read_barrier) does, at any server. A follower asks the leader for its read
    /// index, and waits until it has applied that itself (thesis, section 6.4).
    ///
    /// # Errors
    ///
    /// After any error the read can be tried again, at any server.
    pub async fn follower_read_barrier(&self) -> Result<Index, CallError> {
        self.call_for_index(Call::Read).await
    }

    /// Takes a snapshot of all that this server has applied, and returns its last index when it is durable.
    ///
    /// # Errors
    ///
    /// [`CallError::Snapshot`] has the reason why it was not stored.
    pub async fn snapshot(&self) -> Result<Index, CallError> {
        self.call_for_index(Call::Snapshot).await
    }

    /// Makes a server a member, and returns when it has caught up and votes. The server has to run. This can be called
    /// at any member, and at that server itself while a founder is a member. It can be repeated.
    ///
    /// # Errors
    ///
    /// The leader refuses the change, or `patience` has passed. The server may stay a learner then.
    pub async fn add_voter(
        &self,
        server: NodeId,
        address: Address,
        patience: Duration,
    ) -> Result<(), CallError> {
        let began = Instant::now();
        let add = MemberChange::Add { server, address };
        for change in [add, MemberChange::Promote { server, replaces: None }] {
            while let Err(error) = self.call_for_change(change.clone()).await {
                let may_pass = match &error {
                    CallError::Members(error) => error.may_pass(),
                    error => matches!(error, CallError::Unavailable | CallError::Unknown),
                };
                if !may_pass || began.elapsed() >= patience {
                    return Err(error);
                }
            }
        }
        Ok(())
    }

    /// Removes a member for good. This can be called at any member, and can be repeated.
    ///
    /// # Errors
    ///
    /// The leader refuses the change, or its outcome is unknown.
    pub async fn remove_member(&self, server: NodeId) -> Result<(), CallError> {
        let removed = self.call_for_change(MemberChange::Remove { server }).await;
        // A server that has removed itself gets no reply any more.
        removed.or_else(|error| self.members().have_removed(server).then_some(()).ok_or(error))
    }

    /// Returns a watch of this server's role, leader, members and applied index.
    pub fn watch(&self) -> Watch {
        self.routing.watch.clone()
    }

    async fn call_for_index(&self, call: Call) -> Result<Index, CallError> {
        match self.call(call, CallError::Stopped).await? {
            Reply::Index(index) => Ok(index),
            _ => Err(CallError::Unavailable),
        }
    }

    async fn call_for_change(&self, change: MemberChange) -> Result<(), CallError> {
        self.call(Call::ChangeMember(change), CallError::Unknown).await.map(drop)
    }

    /// Makes a call. `at_the_end` is its error if the node ends meanwhile.
    async fn call(&self, call: Call, at_the_end: CallError) -> Result<Reply, CallError> {
        let (caller, replied) = oneshot::channel();
        self.routing.calls.try_send((call, caller)).map_err(|error| match error {
            TrySendError::Full(_) => CallError::Overloaded,
            TrySendError::Closed(_) => CallError::Stopped,
        })?;
        self.answer(replied).await.unwrap_or(Err(at_the_end))
    }
}
