//! The task that runs the replica: it drains its inboxes, and executes the effects of the replica.

mod monitoring;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use raft_core::{Mark, Node, NodeId, Write};
use tokio::runtime::Runtime;
use tokio::sync::{mpsc, watch};
use tokio::time::Sleep;
use tracing::{info, warn};

use super::busy_poll::BusyPoll;
use super::disk_maintenance::DiskMaintenance;
use super::follower_batching::FollowerBatching;
use super::standby::{self, InlineJob};
use super::trace_log::TraceLog;
use super::workers::{self, Disk, Machine, MachineJob, WorkerEvent};
use crate::error::NodeError;
use crate::handle::{ProposeError, ReadError, Request};
use crate::health::SharedMonitor;
use crate::membership::{AddressBook, Members};
use crate::net::{DialContext, Dialler, KnownPeers, Link, SnapshotLink};
use crate::node_stepper::Task;
use crate::options::Options;
use crate::protocol::peer_message::{FromPeer, PeerMessage};
use crate::protocol::wire::Purpose;
use crate::replica::effect::{IdleWorkers, MemberChangeId, ReplicaEffect};
use crate::replica::pending_requests::Waiting;
use crate::replica::{Observer, Replica};
use crate::storage::index_gap;
use crate::storage::snapshot_store::SnapshotStore;
use crate::threads::background_drop::BackgroundDrop;
use crate::threads::lock::Locked as _;
use crate::threads::panic_supervisor::Supervisor;

/// The maximum number of messages that are handled from one inbox before effects are executed.
const DRAIN: usize = 1024;

/// The time limit for stopping, in longest election timeouts. A transfer of the
/// leadership ends after two.
const STOPPING: u32 = 3;

/// The number of times that the connections can deliver messages before others count as silent: one
/// to read, one to pass the message on, and one more.
const LAST_CALLS: usize = 3;

/// A write or a task runs as an inline job only if the previous one took at most this long.
const QUICK: Duration = Duration::from_millis(2);

/// The connections to another server, for messages and for snapshots.
struct Peer {
    address: String,
    dialler: Dialler,
    link: Link,
    snapshot: SnapshotLink,
}

/// What the event loop and the listener know of the other servers.
pub(crate) struct OtherServers {
    pub(crate) dial_context: DialContext,
    pub(crate) known_peers: Arc<KnownPeers>,
    pub(crate) members: watch::Sender<Members>,
    pub(crate) monitor: SharedMonitor,
}

/// The parts of the server that the event loop gives work to.
pub(crate) struct Workers {
    pub(crate) disk: Disk,
    pub(crate) machine: Machine,
    pub(crate) maintenance: DiskMaintenance,
    pub(crate) snapshots: SnapshotStore,
    pub(crate) supervisor: Supervisor,
    /// The channel for events, for threads that are started later.
    pub(crate) events: mpsc::Sender<WorkerEvent>,
}

/// The channels on which the event loop receives.
pub(crate) struct Inboxes {
    pub(crate) panics: mpsc::Receiver<String>,
    pub(crate) from_workers: mpsc::Receiver<WorkerEvent>,
    pub(crate) from_peers: mpsc::Receiver<FromPeer>,
    pub(crate) requests: mpsc::Receiver<Request>,
}

pub(crate) struct EventLoop {
    replica: Replica,
    began: Instant,
    /// Expires at the next deadline, or before. Setting it for each event would cost a system call.
    wake_up: Pin<Box<Sleep>>,
    peers: BTreeMap<NodeId, Peer>,
    batching: FollowerBatching,
    polling: BusyPoll,
    dial_context: DialContext,
    /// The addresses of the founders, according to this server's configuration.
    founders: BTreeMap<NodeId, String>,
    known_peers: Arc<KnownPeers>,
    /// The members, for the listener and for the handles.
    members: watch::Sender<Members>,
    monitor: SharedMonitor,
    next_report: Duration,
    /// The time at which the latest comparison began here.
    round_began: Duration,
    snapshot_rate: u64,
    /// The reason why the latest snapshot has failed, if it has.
    snapshot_failure: Option<String>,
    /// The servers that were reported to belong to the cluster before a restore.
    of_former_cluster: BTreeSet<NodeId>,
    workers: Workers,
    trace: Option<Arc<Mutex<TraceLog>>>,
    waiting: Waiting,
    idle: IdleWorkers,
    /// The job that this thread does next, while the event loop is parked.
    inline_job: Option<InlineJob>,
    /// Counts unfinished inline jobs by its clones. There is one at most, so a thread is left for the event loop.
    inline_jobs: Arc<()>,
    /// The time at which the node stops at the latest, if it was asked to stop.
    stop_until: Option<Duration>,
    /// The longest election timeout.
    election_max: Duration,
}

impl EventLoop {
    pub(crate) fn new(
        options: &Options,
        node: Node,
        others: OtherServers,
        workers: Workers,
        trace: Option<Arc<Mutex<TraceLog>>>,
    ) -> EventLoop {
        let OtherServers { dial_context, known_peers, members, monitor } = others;
        monitor.lock().own.start = rand::random();
        monitor.lock().own.started_with = node.log.last_index();
        let observer = trace.clone().map(|trace| trace as Observer);
        let (timing, bounds, seed) = (options.timing, options.bounds, rand::random());
        let mut event_loop = EventLoop {
            replica: Replica::new(node, timing, bounds, Duration::ZERO, seed, observer),
            began: Instant::now(),
            wake_up: Box::pin(tokio::time::sleep(Duration::ZERO)),
            peers: BTreeMap::new(),
            batching: FollowerBatching::default(),
            polling: BusyPoll::default(),
            dial_context,
            founders: options.founders.clone(),
            known_peers,
            members,
            monitor,
            next_report: Duration::ZERO,
            round_began: Duration::ZERO,
            snapshot_rate: bounds.snapshot_rate,
            snapshot_failure: None,
            of_former_cluster: BTreeSet::new(),
            workers,
            trace,
            waiting: Waiting::default(),
            idle: IdleWorkers { disk: true, machine: true },
            inline_job: None,
            inline_jobs: Arc::default(),
            stop_until: None,
            election_max: timing.election_max,
        };
        event_loop.connect_members();
        event_loop.monitor();
        event_loop
    }

    /// Connects to all members, each at its latest address, and ends the connections to servers that were
    /// removed.
    fn connect_members(&mut self) {
        let members = self.members.borrow().clone();
        self.peers.retain(|id, peer| {
            let moved = members.address(*id).is_some_and(|address| address.peer != peer.address);
            !moved && !members.have_removed(*id)
        });
        let others: Vec<NodeId> = self.replica.stepper().node().peers().collect();
        for id in others {
            self.peer(id);
        }
    }

    /// Returns the connections to a server, which are opened if there are none yet. Returns none if this
    /// server knows no address of the other one.
    fn peer(&mut self, id: NodeId) -> Option<&Peer> {
        if !self.peers.contains_key(&id) {
            let joined = self.members.borrow().address(id).map(|address| address.peer.clone());
            let address = joined
                .or_else(|| self.founders.get(&id).cloned())
                .or_else(|| self.known_peers.address(id))?;
            let fallbacks = Arc::default();
            let dialler = |purpose| Dialler {
                fallbacks: Arc::clone(&fallbacks),
                ..self.dial_context.dialler(id, &address, purpose)
            };
            let link = Link::start(dialler(Purpose::Messages), &self.workers.supervisor);
            let (dialler, snapshot) = (dialler(Purpose::Snapshot), SnapshotLink::default());
            self.peers.insert(id, Peer { address, dialler, link, snapshot });
        }
        self.peers.get(&id)
    }

    /// Tells the other tasks about new members, and connects to them.
    fn follow_members(&mut self) -> Result<(), NodeError> {
        let node = self.replica.stepper().node();
        if self.members.borrow().are_those_of(node) {
            return Ok(());
        }
        AddressBook::read(&node.membership).ok_or(NodeError::UnknownMembers)?;
        self.members.send_replace(Members::of(node));
        self.connect_members();
        Ok(())
    }

    /// Runs until it is asked to stop, or has to stop because of an error. Returns when all threads have ended.
    pub(crate) fn run(self, runtime: Runtime, inboxes: Inboxes) -> Result<(), NodeError> {
        let (event_loop, mut panics, end) =
            standby::run((Box::new(self), inboxes), |(mut this, mut inboxes)| {
                match runtime.block_on(this.serve(&mut inboxes)) {
                    Ok(Some(job)) => ControlFlow::Continue(((this, inboxes), job)),
                    // Without the inboxes the threads can no longer report, and they end.
                    end => ControlFlow::Break((this, inboxes.panics, end.map(drop))),
                }
            });
        let EventLoop { monitor, workers, .. } = *event_loop;
        monitor.lock().own.digest = None;
        drop(workers.maintenance);
        // No other process may open the data while a thread can still write to them.
        let log = workers.disk.finish();
        let machine = workers.machine.finish();
        drop(runtime);
        workers.supervisor.join_threads();
        // The handles outlive the node, and must not keep anything of the program.
        let adjustment = monitor.lock().adjustment.take();
        drop((adjustment, machine, log));
        end.and(panics.try_recv().map_or(Ok(()), |panic| Err(NodeError::Panicked(panic))))
    }

    /// Runs until there is an inline job. Returns none if the node may stop.
    async fn serve(&mut self, inboxes: &mut Inboxes) -> Result<Option<InlineJob>, NodeError> {
        let Inboxes { panics, from_workers, from_peers, requests } = inboxes;
        loop {
            if self.wake_up.is_elapsed() {
                self.send_due();
            }
            let deadline = (self.began + self.deadline()).into();
            if self.wake_up.is_elapsed() || deadline < self.wake_up.deadline() {
                self.wake_up.as_mut().reset(deadline);
            }
            self.poll_while(|| {
                requests.is_empty() && from_peers.is_empty() && from_workers.is_empty()
            })
            .await;
            tokio::select! {
                biased;
                Some(panic) = panics.recv() => return Err(NodeError::Panicked(panic)),
                Some(event) = from_workers.recv() => self.handle_event(event)?,
                Some(message) = from_peers.recv() => self.receive(message),
                Some(request) = requests.recv() => self.request(request),
                () = &mut self.wake_up => {}
            }
            // All other input that has already arrived shares the same transaction and messages.
            while let Ok(event) = from_workers.try_recv() {
                self.handle_event(event)?;
            }
            self.receive_all(from_peers);
            for _ in 0..DRAIN {
                let Ok(request) = requests.try_recv() else { break };
                self.request(request);
            }
            if requests.is_closed() {
                // Nobody can reach this node any more, so it must not lead on.
                self.begin_to_stop();
            }
            if self.replica.silence_is_over(self.now()) {
                // On a busy machine, a message may have arrived and may not be read yet.
                for _ in 0..LAST_CALLS {
                    tokio::task::yield_now().await;
                    self.receive_all(from_peers);
                }
            }
            self.advance()?;
            if let Some(reason) = self.replica.halted() {
                return Err(NodeError::Halt(reason));
            }
            if self.may_stop() {
                info!("stopped");
                return Ok(None);
            }
            if self.inline_job.is_some() {
                // The other servers work on the messages meanwhile.
                if self.peers.values().any(|peer| peer.link.has_queued()) {
                    tokio::task::yield_now().await;
                }
                return Ok(self.inline_job.take());
            }
        }
    }

    /// Stays awake while a command is expected and nothing has arrived.
    async fn poll_while(&mut self, is_quiet: impl Fn() -> bool) {
        while self.replica.commands() == 0 && self.polling.expects_command(self.now()) && is_quiet()
        {
            // The thread that passes the answer on may need this core, and the connections need this thread.
            let began = self.now();
            std::thread::yield_now();
            self.polling.note_yield(began, self.now());
            tokio::task::yield_now().await;
        }
    }

    /// Returns the time at which the event loop has to go on even if nothing happens.
    fn deadline(&self) -> Duration {
        let deadline = self.replica.deadline(self.idle);
        // After its time to stop, the node waits for its disk only.
        let stop = self.stop_until.filter(|until| *until > self.now());
        [stop, self.batching.deadline()].into_iter().flatten().fold(deadline, Duration::min)
    }

    fn now(&self) -> Duration {
        self.began.elapsed()
    }

    fn receive_all(&mut self, from_peers: &mut mpsc::Receiver<FromPeer>) {
        for _ in 0..DRAIN {
            let Ok(message) = from_peers.try_recv() else { return };
            self.receive(message);
        }
    }

    fn receive(&mut self, FromPeer { from, message }: FromPeer) {
        // A server that has joined the former cluster greets like one that has joined this one.
        if let PeerMessage::Message(message) = &message
            && index_gap::is_foreign(
                message,
                &self.replica.stepper().node().log,
                self.dial_context.identity.backup,
            )
        {
            if self.of_former_cluster.insert(from) {
                warn!(%from, "a server of the cluster before the restore is ignored; stop it");
            }
            return;
        }
        let now = self.now();
        self.replica.receive(now, from, message);
        self.batching.observe(now, self.replica.stepper().node());
    }

    fn handle_event(&mut self, event: WorkerEvent) -> Result<(), NodeError> {
        match event {
            WorkerEvent::Durable(durable) => {
                self.idle.disk = true;
                self.replica.durable(self.now(), &durable);
            }
            WorkerEvent::Applied(done) => {
                self.idle.machine = true;
                self.replica.applied(self.now(), done);
            }
            WorkerEvent::View(view) => {
                if let Some(effect) = self.replica.view(Box::new(BackgroundDrop::new(view))) {
                    self.execute(effect);
                }
            }
            WorkerEvent::ViewFor(round, view) => self.digest(round, view),
            WorkerEvent::SnapshotStored(name) => {
                self.snapshot_failure = None;
                self.replica.snapshot_stored(name);
            }
            WorkerEvent::SnapshotFailed(error) => {
                tracing::error!(error, "the state machine wrote no snapshot; it is tried again");
                self.snapshot_failure = Some(error);
                self.replica.snapshot_failed(self.now());
            }
            WorkerEvent::SnapshotLacksSpace => self.replica.snapshot_lacks_space(self.now()),
            WorkerEvent::AddressChecked(change, found) => {
                self.replica.address_checked(self.now(), change, found);
            }
            WorkerEvent::Failed(error) => return Err(error),
        }
        Ok(())
    }

    fn request(&mut self, request: Request) {
        match request {
            // Its answers would come from a wrong state. It is about to hand over.
            Request::Propose(_, answer) if self.replica.differs() && self.replica.leads() => {
                let _ = answer.send(Err(ProposeError::NotLeader { leader: None }));
            }
            Request::Read(answer) if self.replica.differs() && self.replica.leads() => {
                let _ = answer.send(Err(ReadError::NotLeader { leader: None }));
            }
            // If nobody takes over, a command that is proposed now might not be answered in time.
            Request::Propose(_, answer)
                if self.stop_until.is_some()
                    && self.replica.leads()
                    && !self.replica.is_handing_over() =>
            {
                let _ = answer.send(Err(ProposeError::Overloaded));
            }
            Request::Propose(command, answer) => {
                let now = self.now();
                self.polling.note_command(now);
                self.waiting.propose(&mut self.replica, now, command, answer);
            }
            Request::Read(answer) => {
                let now = self.now();
                self.waiting.read(&mut self.replica, now, answer);
            }
            Request::Status(answer) => {
                let _ = answer.send(self.status());
            }
            Request::TakeSnapshot(answer) => {
                self.replica.take_snapshot();
                let _ = answer.send(self.replica.stepper().node().last_applied);
            }
            Request::Transfer(to, answer) => {
                // A follower may just have begun to drain.
                self.monitor();
                let now = self.now();
                self.waiting.transfer(&mut self.replica, now, to, answer);
            }
            Request::ChangeMember(change, answer) => {
                let now = self.now();
                self.waiting.change_member(&mut self.replica, now, change, answer);
            }
            Request::Drain(draining) => self.replica.drain(draining),
            Request::Shutdown => self.begin_to_stop(),
        }
    }

    /// Begins to stop. A leader hands over first, so that the cluster need not wait for an election
    /// timeout.
    fn begin_to_stop(&mut self) {
        if self.stop_until.is_some() {
            return;
        }
        let now = self.now();
        self.stop_until = Some(now + self.election_max * STOPPING);
        self.replica.drain(true);
        if self.replica.leads() && !self.peers.is_empty() {
            // The outcome is logged, and nobody waits for it.
            self.replica.transfer(now, None);
        }
    }

    /// Returns whether the node was asked to stop and may stop now: its disk is at rest, it does not
    /// hand over, and no client waits for a command. After a time, it stops in any case.
    fn may_stop(&self) -> bool {
        let Some(until) = self.stop_until else { return false };
        let at_rest = !self.replica.is_handing_over() && self.replica.commands() == 0;
        self.idle.disk && (at_rest || self.now() >= until)
    }

    /// Advances the replica, and executes its effects for the network, the disk, the state machine
    /// and the clients.
    fn advance(&mut self) -> Result<(), NodeError> {
        self.waiting.forget_abandoned_reads(&mut self.replica);
        self.waiting.forget_abandoned_changes(&mut self.replica);
        let sending = self.peers.values().any(|peer| peer.snapshot.is_receiving());
        self.replica.advance(self.now(), sending);
        self.follow_members()?;
        for peer in self.peers.values_mut() {
            peer.snapshot.end_unless(self.replica.led_term());
        }
        self.monitor();
        loop {
            let effects = self.replica.effects(self.now(), self.idle);
            if effects.is_empty() {
                return Ok(());
            }
            if let Some(log) = &self.trace {
                log.locked().flush();
            }
            for effect in effects {
                self.execute(effect);
            }
        }
    }

    fn execute(&mut self, effect: ReplicaEffect) {
        match effect {
            ReplicaEffect::Send { to, message } => {
                let messages = self.batching.pass(self.now(), to, message);
                self.send(to, messages);
            }
            ReplicaEffect::SendSnapshot { to, offer } => {
                self.peer(to);
                if let Some(peer) = self.peers.get_mut(&to) {
                    let Workers { snapshots, supervisor, .. } = &self.workers;
                    peer.snapshot.start(&peer.dialler, offer, snapshots, supervisor);
                }
            }
            ReplicaEffect::Commit { mark, writes } => self.commit(mark, writes),
            ReplicaEffect::Apply { task, alone } => self.apply(task, alone),
            ReplicaEffect::TakeView => self.workers.machine.submit(MachineJob::View),
            ReplicaEffect::SyncState => self.workers.machine.submit(MachineJob::Sync),
            ReplicaEffect::StoreSnapshot { view, term } => {
                let Workers { snapshots, supervisor, events, .. } = &self.workers;
                let (snapshots, events) = (snapshots.clone(), events.clone());
                workers::store_snapshot(view, term, snapshots, supervisor, events);
            }
            ReplicaEffect::RemoveSnapshots { keep } => {
                let Workers { snapshots, supervisor, .. } = &self.workers;
                workers::remove_snapshots(snapshots.clone(), keep, supervisor);
            }
            ReplicaEffect::AnswerProposal(id, result) => {
                self.waiting.answer_proposal(id, result);
                self.polling.note_answer(self.now());
            }
            ReplicaEffect::AnswerRead(id, result) => self.waiting.answer_read(id, result),
            ReplicaEffect::AnswerTransfer(id, result) => self.waiting.answer_transfer(id, result),
            ReplicaEffect::CheckAddress { change, server, address } => {
                self.check_address(change, server, &address);
            }
            ReplicaEffect::AnswerMemberChange(id, result) => {
                self.waiting.answer_member_change(id, result);
            }
        }
    }

    fn send(&mut self, to: NodeId, messages: Vec<PeerMessage>) {
        let Some(peer) = self.peer(to) else { return };
        for message in messages {
            peer.link.send(message);
        }
    }

    /// Sends the batches for followers whose delay is over.
    fn send_due(&mut self) {
        while let Some((to, messages)) = self.batching.take_due(self.now()) {
            self.send(to, messages);
        }
    }

    /// Greets a member at another address, in the background. The connection is for a snapshot, because one for
    /// messages would take the place of the one that is in use.
    fn check_address(&self, change: MemberChangeId, server: NodeId, address: &str) {
        let dialler = self.dial_context.dialler(server, address, Purpose::Snapshot);
        let Workers { supervisor, events, .. } = &self.workers;
        let events = events.clone();
        supervisor.task("raft-address-check", async move {
            let found = dialler.greets().await;
            // The send fails only if the node has stopped.
            let _ = events.send(WorkerEvent::AddressChecked(change, found)).await;
        });
    }

    /// Makes writes durable. A leader with several clients has other work meanwhile, and so has any server whose
    /// disk is slow.
    fn commit(&mut self, mark: Mark, writes: Vec<Write>) {
        self.idle.disk = false;
        let alone = self.replica.commands() <= 1 && self.replica.reads() == 0;
        if alone && self.may_run_inline(self.replica.write_time()) {
            let job = self.workers.disk.inline_job(mark, writes, self.workers.events.clone());
            self.run_inline("raft-disk", job);
        } else {
            self.workers.disk.submit(mark, writes);
        }
    }

    fn apply(&mut self, task: Task, alone: bool) {
        self.idle.machine = false;
        let single = matches!(&task, Task::Apply { entries, .. } if entries.len() == 1);
        if single && alone && self.may_run_inline(self.replica.apply_time()) {
            let job = self.workers.machine.inline_job(task, self.workers.events.clone());
            self.run_inline("raft-apply", job);
        } else {
            self.workers.machine.submit(MachineJob::Run(task));
        }
    }

    fn may_run_inline(&self, expected: Duration) -> bool {
        expected <= QUICK && Arc::strong_count(&self.inline_jobs) == 1
    }

    fn run_inline(&mut self, name: &'static str, work: impl FnOnce() + Send + 'static) {
        let unfinished = self.inline_jobs.clone();
        self.inline_job = Some(Box::new(self.workers.supervisor.guarded(name, move || {
            work();
            drop(unfinished);
        })));
    }
}
