//! The requests of a handle that work at any server, whether it leads or not.

use std::time::{Duration, Instant};

use raft_core::{Bytes, Entry, Index, NodeId};
use raft_node_core::decisions::lifecycle::Member;
use raft_node_core::messages::health_report::REPORT_INTERVAL;
use raft_node_core::{Call, CallError, MemberChange, Name, Overview, ProposeError, Reply, Role};
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{mpsc, oneshot, watch};

use super::NodeHandle;
use crate::interface::watch::Watch;

/// The channel for the reply to a call.
pub(crate) type Caller = oneshot::Sender<Result<Reply, CallError>>;

pub(crate) type PendingCall = (Call, Caller);

/// The request of a subscriber for the entries after an index.
pub(crate) type LogRead = (Index, oneshot::Sender<Vec<Entry>>);

/// Why the other servers accept no connection of this one.
#[derive(Clone, Debug)]
pub(crate) struct Refusal {
    pub(crate) reason: String,
    /// Otherwise some of them are not reached, or this server may dial outdated addresses.
    pub(crate) is_final: bool,
}

/// Returns a command as the state machine would write it, or says why that could not read it.
type Validate = fn(&[u8]) -> Result<Bytes, CallError>;

/// The way of a handle to the router of its node.
#[derive(Clone, Debug)]
pub(crate) struct Routing {
    pub(crate) calls: mpsc::Sender<PendingCall>,
    pub(crate) log_reads: mpsc::Sender<LogRead>,
    pub(crate) watch: Watch,
    /// Is sent at each tick, which is a health report. A handle runs on any executor, so it has no other timer.
    pub(crate) ticked: watch::Receiver<Option<Refusal>>,
    pub(crate) member: Option<watch::Receiver<Member>>,
    pub(crate) has_sessions: bool,
    pub(crate) validate: Option<Validate>,
}

impl Default for Routing {
    /// Returns a way that leads nowhere.
    fn default() -> Routing {
        let watch = Watch(watch::channel(Overview::default()).1);
        let (calls, log_reads, ticked) =
            (mpsc::channel(1).0, mpsc::channel(1).0, watch::channel(None).1);
        Routing {
            calls,
            log_reads,
            watch,
            ticked,
            member: None,
            has_sessions: false,
            validate: None,
        }
    }
}

impl NodeHandle {
    /// Has a command applied once, and returns its answer. The node finds the leader, and sends the command as often as
    /// that takes, within [`Bounds::request_timeout`](crate::Bounds::request_timeout).
    ///
    /// A command with an idempotency key can be submitted again, at any server and after any error. The cluster
    /// remembers each key for its [lifetime](crate::Bounds::key_lifetime), and the latest
    /// [`REMEMBERED`](crate::REMEMBERED) at any age.
    ///
    /// # Errors
    ///
    /// [`CallError`] says whether the command can still take effect.
    pub async fn submit(&self, key: Option<Name>, command: Bytes) -> Result<Bytes, CallError> {
        let command = self.admit(command)?;
        match self.call(Call::Command(key, command), CallError::Unknown).await? {
            Reply::Answer(answer) => Ok(answer),
            _ => Err(CallError::Unknown),
        }
    }

    /// Does what [`submit`](NodeHandle::submit) does, and also returns the index at which the command was applied.
    ///
    /// # Errors
    ///
    /// As for `submit`.
    #[doc(hidden)]
    pub async fn submit_indexed(
        &self,
        key: Option<Name>,
        command: Bytes,
    ) -> Result<(Index, Bytes), CallError> {
        let command = self.admit(command)?;
        match self.call(Call::IndexedCommand(key, command), CallError::Unknown).await? {
            Reply::IndexedAnswer(index, answer) => Ok((index, answer)),
            _ => Err(CallError::Unknown),
        }
    }

    fn admit(&self, command: Bytes) -> Result<Bytes, CallError> {
        if !self.routing.has_sessions {
            return Err(CallError::NoSessions);
        }
        match self.routing.validate {
            Some(validate) => validate(command.as_slice()),
            None => Ok(command),
        }
    }

    /// Returns a handle that refuses the commands at which the state machine would stop.
    #[doc(hidden)]
    pub fn validating(&self, validate: Validate) -> NodeHandle {
        let mut handle = self.clone();
        handle.routing.validate = Some(validate);
        handle
    }

    /// Does what [`propose`](NodeHandle::propose) promises, at a node with sessions.
    pub(super) async fn propose_in_session(&self, command: Bytes) -> Result<Bytes, ProposeError> {
        let Overview { role, leader, .. } = self.routing.watch.now();
        if role != Role::Leader && !self.routing.watch.has_ended() {
            return Err(ProposeError::NotLeader { leader });
        }
        self.submit(None, command).await.map_err(|error| match error {
            CallError::TooLarge => ProposeError::TooLarge,
            CallError::Stopped => ProposeError::Stopped,
            CallError::Overloaded | CallError::LogFull => ProposeError::Overloaded,
            CallError::Unknown | CallError::AnswerLost | CallError::Overtaken => {
                ProposeError::Unknown
            }
            definite => ProposeError::Failed(definite),
        })
    }

    /// Waits for a future, on any executor.
    ///
    /// # Errors
    ///
    /// `limit` is about to have passed since `began`, or the node has stopped.
    #[doc(hidden)]
    pub async fn within<T>(
        &self,
        began: Instant,
        limit: Duration,
        future: impl Future<Output = T>,
    ) -> Result<T, CallError> {
        tokio::select! {
            biased;
            result = future => Ok(result),
            tick = self.tick_at_which(|| began.elapsed() + REPORT_INTERVAL >= limit) => tick.and(Err(CallError::Overloaded)),
        }
    }

    /// Waits for the next tick: a pause of up to 200 ms, on any executor.
    ///
    /// # Errors
    ///
    /// The node has stopped.
    #[doc(hidden)]
    pub async fn next_tick(&self) -> Result<(), CallError> {
        self.tick_at_which(|| true).await
    }

    /// Waits for a later tick at which a condition holds.
    pub(super) async fn tick_at_which(&self, holds: impl Fn() -> bool) -> Result<(), CallError> {
        let mut ticked = self.routing.ticked.clone();
        ticked.mark_unchanged();
        while ticked.changed().await.is_ok() {
            if holds() {
                return Ok(());
            }
        }
        Err(CallError::Stopped)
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

    /// Removes a member for good. This can be called at any member, and can be repeated.
    ///
    /// # Errors
    ///
    /// The leader refuses the change, or its outcome is unknown.
    pub async fn remove_member(&self, server: NodeId) -> Result<(), CallError> {
        let removed = self.call_for_change(MemberChange::Remove { server }).await;
        // A server that has removed itself gets no reply any more.
        removed.or_else(|error| self.members().have_removed(server).ok_or(error))
    }

    /// Returns a watch of this server's role, leader, members and applied index.
    pub fn watch(&self) -> Watch {
        self.routing.watch.clone()
    }

    pub(super) async fn call_for_index(&self, call: Call) -> Result<Index, CallError> {
        match self.call(call, CallError::Stopped).await? {
            Reply::Index(index) => Ok(index),
            _ => Err(CallError::Unavailable),
        }
    }

    pub(super) async fn call_for_change(&self, change: MemberChange) -> Result<(), CallError> {
        self.call(Call::ChangeMember(change), CallError::Unknown).await.map(drop)
    }

    /// Makes a call. `at_the_end` is its error if the node ends meanwhile.
    async fn call(&self, call: Call, at_the_end: CallError) -> Result<Reply, CallError> {
        let (caller, replied) = oneshot::channel();
        self.routing.calls.try_send((call, caller)).map_err(|error| match error {
            TrySendError::Full(_) => CallError::Overloaded,
            TrySendError::Closed(_) => CallError::Stopped,
        })?;
        self.answer(replied).await.unwrap_or(Err(at_the_end)).map_err(|it| self.explain(it))
    }

    /// Names the reason for a missing leader, if no cluster has been created.
    pub(super) fn explain(&self, error: CallError) -> CallError {
        let member = self.routing.member.as_ref();
        match error {
            CallError::Unavailable if member.is_some_and(|it| it.borrow().awaits_bootstrap()) => {
                CallError::NoCluster
            }
            error => error,
        }
    }
}

#[cfg(test)]
mod tests {
    use raft_node_core::{MAX_COMMAND, Members};

    use super::*;
    use crate::interface::handle::Request;

    /// A leader with sessions, whose calls the test answers.
    struct Leader {
        handle: NodeHandle,
        calls: mpsc::Receiver<PendingCall>,
        _running: (mpsc::Receiver<Request>, watch::Sender<Overview>),
    }

    impl Leader {
        fn new() -> Leader {
            let ((requests, inbox), (sender, calls)) = (mpsc::channel(1), mpsc::channel(1));
            let (overview, watch) = watch::channel(Overview::default());
            overview.send_modify(|it| it.role = Role::Leader);
            let mut handle = NodeHandle::new(requests, watch::channel(Members::default()).1);
            handle.routing = Routing {
                calls: sender,
                watch: Watch(watch),
                has_sessions: true,
                ..Routing::default()
            };
            Leader { handle, calls, _running: (inbox, overview) }
        }
    }

    async fn reply(calls: &mut mpsc::Receiver<PendingCall>, reply: Result<Reply, CallError>) {
        calls.recv().await.unwrap().1.send(reply).unwrap();
    }

    #[tokio::test]
    async fn a_proposal_that_may_have_taken_effect_is_unknown_and_no_other() {
        let mut leader = Leader::new();
        for (reason, expected) in [
            (CallError::Unknown, ProposeError::Unknown),
            (CallError::AnswerLost, ProposeError::Unknown),
            (CallError::Overtaken, ProposeError::Unknown),
            (CallError::Unavailable, ProposeError::Failed(CallError::Unavailable)),
            (CallError::Differs, ProposeError::Failed(CallError::Differs)),
            (CallError::TooLarge, ProposeError::TooLarge),
            (CallError::Stopped, ProposeError::Stopped),
            (CallError::Overloaded, ProposeError::Overloaded),
            (CallError::LogFull, ProposeError::Overloaded),
        ] {
            let replied = reply(&mut leader.calls, Err(reason.clone()));
            let (result, ()) = tokio::join!(leader.handle.propose("x".into()), replied);
            assert_eq!(result, Err(expected), "{reason:?}");
        }
    }

    #[tokio::test]
    async fn a_command_that_finds_the_queue_full_is_refused() {
        let leader = Leader::new();
        leader.handle.routing.calls.try_send((Call::Read, oneshot::channel().0)).unwrap();
        assert_eq!(leader.handle.submit(None, "x".into()).await, Err(CallError::Overloaded));
    }

    #[tokio::test]
    async fn a_command_that_the_node_cannot_take_never_reaches_it() {
        let mut leader = Leader::new();
        // With a closed queue, a command that was passed on would fail as `Stopped`.
        leader.calls.close();
        let too_large = leader.handle.propose(vec![0; MAX_COMMAND + 1].into()).await;
        assert_eq!(too_large, Err(ProposeError::TooLarge));
        leader.handle.routing.has_sessions = false;
        assert_eq!(leader.handle.submit(None, "x".into()).await, Err(CallError::NoSessions));
    }
}
