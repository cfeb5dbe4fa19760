//! The interface through which a program uses a running node.

mod calls;
mod joining;
mod log_reader;
mod programs;

use std::fmt::{self, Debug};
use std::panic::RefUnwindSafe;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use raft_core::{Bytes, Index, NodeId};
use raft_node_core::decisions::monitor::Comparison;
use raft_node_core::decisions::replica::Replica;
use raft_node_core::threads::lock::Locked as _;
use raft_node_core::{
    Address, Alarm, Headroom, MAX_COMMAND, MemberChange, MemberChangeError, Members, NoSpace,
    NodeStatus, ProposeError, ReadError, Space, TransferError,
};
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{mpsc, oneshot, watch};

use crate::net::SharedMonitor;
pub(crate) use calls::{Caller, LogRead, PendingCall, Refusal, Routing};
pub use log_reader::LogReader;
pub(crate) use log_reader::batch_after;

/// A request of a [`NodeHandle`] to the node, with the channel for the answer.
#[derive(Debug)]
pub enum Request {
    /// Replicate a command, and return the answer of the state machine.
    Propose(Bytes, oneshot::Sender<Result<Bytes, ProposeError>>),
    /// Report when the state machine may be read.
    Read(oneshot::Sender<Result<Index, ReadError>>),
    /// Report the status of the node.
    Status(oneshot::Sender<NodeStatus>),
    /// Begin to take a snapshot.
    TakeSnapshot(oneshot::Sender<Index>),
    /// Transfer leadership to this server, or to the one that can take over soonest.
    Transfer(Option<NodeId>, oneshot::Sender<Result<NodeId, TransferError>>),
    /// Change a member, and report when the cluster has agreed.
    ChangeMember(MemberChange, oneshot::Sender<Result<(), MemberChangeError>>),
    /// Begin to leave the leadership to other servers, or cease to.
    Drain(bool),
    /// Stop the node.
    Shutdown,
}

/// The program's callbacks, which the runtime calls, and the latest alarms.
#[derive(Default)]
pub(crate) struct Hooks {
    pub(crate) adjust_space: Option<Arc<dyn Fn(Space) -> Space + Send + Sync>>,
    pub(crate) alarm_source: Option<Arc<dyn Fn() -> Vec<Alarm> + Send + Sync>>,
    pub(crate) alarms: Vec<(NodeId, Alarm)>,
}

pub(crate) type SharedHooks = Arc<Mutex<Hooks>>;

impl Debug for Hooks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Hooks")
    }
}

/// A handle for using a running node. Cheap to clone. The node stops when its last handle and its
/// [`RunningNode`](crate::RunningNode) are dropped.
#[derive(Clone, Debug)]
pub struct NodeHandle {
    requests: mpsc::Sender<Request>,
    members: watch::Receiver<Members>,
    pub(crate) monitor: SharedMonitor,
    pub(crate) hooks: SharedHooks,
    pub(crate) routing: Routing,
    /// What waits for the end of the node when it is dropped. That has to be after `requests`.
    pub(crate) owner: Option<Arc<dyn Debug + Send + Sync + RefUnwindSafe>>,
}

impl NodeHandle {
    /// Creates a handle for a node that takes its requests from the other end of the first channel, and
    /// sends its members on the second one.
    pub fn new(requests: mpsc::Sender<Request>, members: watch::Receiver<Members>) -> NodeHandle {
        let (monitor, hooks, routing) = Default::default();
        NodeHandle { requests, members, monitor, hooks, routing, owner: None }
    }

    /// Brings up to date what the handle answers without a request: [`NodeHandle::has_caught_up`],
    /// [`NodeHandle::awaits_space`], [`NodeHandle::space`] and [`NodeHandle::claim_space`].
    #[doc(hidden)]
    pub fn update_from(&self, replica: &Replica, now: Duration) {
        self.monitor.lock().summary = replica.summary(now);
    }

    /// Returns the members of the cluster, as the latest configuration in the log of this server says.
    ///
    /// A server that is removed may never get the entry that says so. It learns of its removal from the first member
    /// that refuses it, and then [`Members::have_removed`] is true of it, whatever the configuration.
    pub fn members(&self) -> Members {
        let mut members = self.members.borrow().clone();
        if let Some(own) = self.monitor.lock().removed {
            members.book.removed.insert(own);
            members.are_changing = false;
        }
        members
    }

    /// Changes a member of the cluster. This server must lead. Returns when the change is committed. A
    /// request that is repeated after that changes nothing.
    ///
    /// A leader that is to leave transfers leadership first. The request then has to be repeated at the next leader.
    ///
    /// # Errors
    ///
    /// [`MemberChangeError`] says whether it can succeed later.
    pub async fn change_member(&self, change: MemberChange) -> Result<(), MemberChangeError> {
        let (answer, answered) = oneshot::channel();
        let request = Request::ChangeMember(change, answer);
        self.requests.send(request).await.map_err(|_| MemberChangeError::Stopped)?;
        self.answer(answered).await.unwrap_or(Err(MemberChangeError::Unknown))
    }

    /// Replicates a command. Returns the answer of the state machine after it has applied the
    /// command.
    ///
    /// If the caller stops waiting, the command is not cancelled. The answer arrives within
    /// [`Bounds::request_timeout`](crate::Bounds::request_timeout), unless the disk hangs.
    ///
    /// # Errors
    ///
    /// [`ProposeError`] says whether the command can still take effect.
    pub async fn propose(&self, command: Bytes) -> Result<Bytes, ProposeError> {
        if command.as_slice().len() > MAX_COMMAND {
            return Err(ProposeError::TooLarge);
        }
        // An entry of no session would stop every server.
        if self.routing.has_sessions {
            return self.propose_in_session(command).await;
        }
        let (answer, answered) = oneshot::channel();
        let request = Request::Propose(command, answer);
        self.requests.try_send(request).map_err(|error| match error {
            TrySendError::Full(_) => ProposeError::Overloaded,
            TrySendError::Closed(_) => ProposeError::Stopped,
        })?;
        self.answer(answered).await.unwrap_or(Err(ProposeError::Unknown))
    }

    /// Waits until the state machine of this server reflects every command that any server
    /// acknowledged before the call. This server must lead. A read of the state machine after that
    /// is linearizable (ReadIndex). Returns an index that the state machine has reached.
    ///
    /// # Errors
    ///
    /// After any [`ReadError`] the read can be tried again, on any server.
    pub async fn read_barrier(&self) -> Result<Index, ReadError> {
        let (answer, answered) = oneshot::channel();
        self.requests.try_send(Request::Read(answer)).map_err(|error| match error {
            TrySendError::Full(_) => ReadError::Overloaded,
            TrySendError::Closed(_) => ReadError::Stopped,
        })?;
        self.answer(answered).await.unwrap_or(Err(ReadError::Stopped))
    }

    /// Returns the status of the node, or none if it has stopped.
    pub async fn status(&self) -> Option<NodeStatus> {
        let (answer, answered) = oneshot::channel();
        self.requests.send(Request::Status(answer)).await.ok()?;
        self.answer(answered).await
    }

    /// Returns whether this server has applied what the leader had committed when it was first heard after the
    /// start. That stays so, also during an election.
    pub fn has_caught_up(&self) -> bool {
        self.monitor.lock().summary.has_caught_up
    }

    /// Returns whether this server is behind the others with no more than its reserve free. Its leader sends it only
    /// what fits, so the cluster cannot count on it.
    pub fn awaits_space(&self) -> bool {
        self.monitor.lock().summary.awaits_space
    }

    /// Asks for the space for a command of this length, before it is [proposed](NodeHandle::propose). Commands that
    /// do not make the state grow need not ask: they use the reserve. A server that does not lead refuses nothing.
    ///
    /// # Errors
    ///
    /// The leader has only its reserve left, or so many voters that the others are no majority.
    pub fn claim_space(&self, length: usize) -> Result<(), NoSpace> {
        let leads = self.monitor.lock().summary.leads;
        if leads { self.claim_space_anywhere(length) } else { Ok(()) }
    }

    /// Does what [`claim_space`](NodeHandle::claim_space) does at a leader. A follower judges by the health reports,
    /// and a server without a leader by its own disk.
    ///
    /// # Errors
    ///
    /// As for `claim_space`.
    #[doc(hidden)]
    pub fn claim_space_anywhere(&self, length: usize) -> Result<(), NoSpace> {
        self.monitor
            .lock()
            .summary
            .headroom
            .as_mut()
            .map_or(Ok(()), |headroom| headroom.claim(length))
    }

    /// Returns why large commands are refused, if this server leads and the disks are [that full](Space::is_tight).
    pub fn lack_of_space(&self) -> Option<NoSpace> {
        let summary = &self.monitor.lock().summary;
        summary.headroom.filter(|it| summary.leads && it.space.is_tight()).map(Headroom::refusal)
    }

    /// Raises [`Alarm::DiskDamaged`].
    #[doc(hidden)]
    pub fn report_disk_damage(&self, what: String) {
        self.monitor.lock().alarms.note_disk_damage(what);
    }

    /// Returns the space on the disk of a member, if it has reported it lately.
    pub fn space(&self, server: NodeId) -> Option<Space> {
        self.monitor.lock().summary.spaces.get(&server).copied()
    }

    /// Corrects each measurement of this server's space, for example by what the state machine needs. `adjust` is
    /// called ten times a second, on a thread that may wait for the disk.
    pub fn adjust_space(&self, adjust: impl Fn(Space) -> Space + Send + Sync + 'static) {
        self.hooks.locked().adjust_space = Some(Arc::new(adjust));
    }

    /// Has [`StateMachine::sync`](crate::StateMachine::sync) called soon, even if nothing new is applied.
    pub fn sync_state(&self) {
        self.monitor.lock().wants_sync = true;
    }

    /// Adds the alarms about this server that the node cannot see, such as those about its certificates.
    #[doc(hidden)]
    pub fn set_alarm_source(&self, source: impl Fn() -> Vec<Alarm> + Send + Sync + 'static) {
        self.hooks.locked().alarm_source = Some(Arc::new(source));
    }

    /// Returns the alarms about the members, as of the latest call of [`status`](NodeHandle::status) or later.
    pub fn alarms(&self) -> Vec<(NodeId, Alarm)> {
        self.hooks.locked().alarms.clone()
    }

    /// Begins to compare the states of all members, if this server leads. Each of them reads its whole state in the
    /// background, as for a snapshot. A server that [differs](Alarm::Differs) serves no clients any more.
    pub fn compare_states(&self) {
        self.monitor.lock().consistency.request();
    }

    /// Has this server [compare the states](NodeHandle::compare_states) from time to time while it leads. The pause
    /// is 100 times as long as reading the state takes, between 10 s and 20,000 s.
    pub fn compare_states_regularly(&self) {
        self.monitor.lock().compare_regularly();
    }

    /// Returns the latest consistency check, which may not be complete. Returns none while one is about to begin.
    pub fn comparison(&self) -> Option<Comparison> {
        self.monitor.lock().consistency.latest().cloned()
    }

    /// Tells the other servers where clients reach this one, in case that it has [moved](NodeHandle::moved).
    pub fn announce_client_address(&self, address: String) {
        self.monitor.lock().own.client_address = Some(address);
    }

    /// Names an address at which to look for a server that does not answer at its usual one.
    pub fn suggest_address(&self, server: NodeId, address: String) {
        self.monitor.lock().addresses.suggested.insert(server, address);
    }

    /// Returns the addresses of a member that is reached elsewhere than the log says.
    pub fn moved(&self, server: NodeId) -> Option<Address> {
        self.monitor.lock().addresses.moved().get(&server).cloned()
    }

    /// Begins to take a snapshot, unless one is being taken. Returns the last applied index, or
    /// none if the node has stopped. A snapshot that begins with this call covers at least this
    /// index.
    pub async fn take_snapshot(&self) -> Option<Index> {
        let (answer, answered) = oneshot::channel();
        self.requests.send(Request::TakeSnapshot(answer)).await.ok()?;
        self.answer(answered).await
    }

    /// Transfers leadership to server `to`, or, if none is named, to the follower that can take
    /// over soonest. Returns the new leader. Until then, commands wait. A call for the target of a
    /// transfer that is in progress waits for the same outcome.
    ///
    /// # Errors
    ///
    /// [`TransferError`] says why, and whether this server leads on. The outcome is known within two
    /// election timeouts.
    pub async fn transfer(&self, to: Option<NodeId>) -> Result<NodeId, TransferError> {
        let (answer, answered) = oneshot::channel();
        let request = Request::Transfer(to, answer);
        self.requests.send(request).await.map_err(|_| TransferError::Stopped)?;
        self.answer(answered).await.unwrap_or(Err(TransferError::NoLeader))
    }

    /// Makes the node leave the leadership to other servers, or ends that. A draining node votes and
    /// replicates as usual, and starts an election only after
    /// [`MAX_SKIPPED_ELECTIONS`](raft_node_core::decisions::replica::MAX_SKIPPED_ELECTIONS) election timeouts in a row. The call does not
    /// transfer leadership: [`transfer`](NodeHandle::transfer) does.
    pub async fn drain(&self, draining: bool) {
        // The send fails only if the node has stopped already.
        let _ = self.requests.send(Request::Drain(draining)).await;
    }

    /// Waits until the node takes no more requests. [`RunningNode::join`](crate::RunningNode::join) also waits for
    /// its threads.
    pub async fn ended(&self) {
        self.requests.closed().await;
    }

    /// Asks the node to stop cleanly. A leader transfers leadership first, if a follower answers.
    /// [`RunningNode::join`](crate::RunningNode::join) waits until it has stopped.
    pub async fn shutdown(&self) {
        // The send fails only if the node has stopped already.
        let _ = self.requests.send(Request::Shutdown).await;
    }

    /// Waits for the answer to a request. Returns none if the node ends without one.
    async fn answer<T>(&self, mut answered: oneshot::Receiver<T>) -> Option<T> {
        tokio::select! {
            biased;
            answer = &mut answered => answer.ok(),
            // A request that is sent while the node drops its queue can stay in it, and is then never dropped.
            () = self.ended() => answered.try_recv().ok(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::task::{Context, Poll, Waker};

    use raft_core::Membership;
    use raft_node_core::messages::health_report::HealthReport;
    use raft_node_core::messages::release::Release;

    use super::*;

    #[tokio::test]
    async fn a_node_that_has_stopped_is_not_one_that_has_too_much_to_do() {
        let (requests, inbox) = mpsc::channel(1);
        let handle = NodeHandle::new(requests, watch::channel(Members::default()).1);
        drop(inbox);
        let command = Bytes::from("x");
        assert_eq!(handle.propose(command.clone()).await, Err(ProposeError::Stopped));
        assert_eq!(handle.read_barrier().await, Err(ReadError::Stopped));

        let (requests, _inbox) = mpsc::channel(1);
        requests.try_send(Request::Shutdown).expect("it has room for one");
        let handle = NodeHandle::new(requests, watch::channel(Members::default()).1);
        assert_eq!(handle.propose(command).await, Err(ProposeError::Overloaded));
        assert_eq!(handle.read_barrier().await, Err(ReadError::Overloaded));
    }

    #[test]
    fn a_new_command_waits_until_every_member_says_that_it_knows_it() {
        let [own, voter, learner] = [1, 2, 3].map(NodeId);
        let membership =
            Membership { learners: [learner].into(), ..Membership::of_voters([own, voter].into()) };
        let members = Members { membership: membership.into(), ..Members::default() };
        let handle = NodeHandle::new(mpsc::channel(1).0, watch::channel(members).1);
        let connect = |id, commands| {
            let release = Some(Release { version: "1.0".to_owned(), commands });
            let (connection, mut frame) = (handle.monitor.connected(id), Vec::new());
            let mut report = HealthReport::default();
            report.release = release;
            report.encode(&mut frame);
            handle.monitor.lock().receive_report(
                id,
                HealthReport::decode(&frame[raft_node_core::messages::wire::HEADER..]).unwrap(),
            );
            connection
        };
        let below = |level| handle.member_below(level, own);
        assert_eq!([0, 1].map(below), [None, Some(voter)]);
        let (of_voter, _of_learner) = (connect(voter, 2), connect(learner, 1));
        assert_eq!([1, 2].map(below), [None, Some(learner)]);
        drop(of_voter);
        let _with_an_earlier_release = handle.monitor.connected(voter);
        assert_eq!(below(1), Some(voter));
    }

    /// It may have appended an entry, or asked another server to take over.
    #[tokio::test]
    async fn a_node_that_stops_with_a_request_leaves_its_outcome_open() {
        let (requests, mut inbox) = mpsc::channel(1);
        let handle = NodeHandle::new(requests, watch::channel(Members::default()).1);
        let stops = tokio::spawn(async move { while inbox.recv().await.is_some() {} });
        assert_eq!(handle.propose(Bytes::from("x")).await, Err(ProposeError::Unknown));
        let remove = MemberChange::Remove { server: NodeId(2) };
        assert_eq!(handle.change_member(remove).await, Err(MemberChangeError::Unknown));
        assert_eq!(handle.transfer(None).await, Err(TransferError::NoLeader));
        drop(handle);
        stops.await.expect("it ends");
    }

    #[test]
    fn a_request_that_stays_in_the_queue_of_a_stopped_node_does_not_wait_for_ever() {
        fn strand<T>(ask: impl AsyncFnOnce(&NodeHandle) -> T) -> T {
            let (requests, mut inbox) = mpsc::channel(1);
            let handle = NodeHandle::new(requests, watch::channel(Members::default()).1);
            let mut asked = std::pin::pin!(ask(&handle));
            let mut context = Context::from_waker(Waker::noop());
            assert!(asked.as_mut().poll(&mut context).is_pending());
            inbox.close();
            let Poll::Ready(answer) = asked.poll(&mut context) else { panic!("it still waits") };
            answer
        }
        let (command, remove) = (Bytes::from("x"), MemberChange::Remove { server: NodeId(2) });
        assert!(strand(async |it| it.status().await).is_none());
        assert_eq!(strand(async |it| it.take_snapshot().await), None);
        assert_eq!(strand(async |it| it.propose(command).await), Err(ProposeError::Unknown));
        assert_eq!(strand(async |it| it.read_barrier().await), Err(ReadError::Stopped));
        assert_eq!(strand(async |it| it.transfer(None).await), Err(TransferError::NoLeader));
        let changed = strand(async |it| it.change_member(remove).await);
        assert_eq!(changed, Err(MemberChangeError::Unknown));
    }
}
