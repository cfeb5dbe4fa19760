//! A whole cluster of production servers in one thread: simulated disks, a simulated network, and a
//! clock that jumps to the next event.
//!
//! All random choices come from one seed, so a run can be repeated. Time passes only between
//! events. An action that takes time, such as a sync of the disk, is an event at its end. The user
//! of a cluster cuts connections, crashes and starts servers, and reads the answers to clients.

pub mod checks;
mod connections;
mod event;
mod event_handlers;
mod faults;
pub mod host;
mod monitoring;
pub mod network;
mod snapshot_time;
mod snapshot_transfer;
mod speeds;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use raft_core::{Bytes, LeaderStability, Limits, Membership, NodeId};
use raft_node_core::decisions::node_stepper::{Observe, ProposalId};
use raft_node_core::decisions::replica::Observer;
use raft_node_core::decisions::replica::timers::Timing;
use raft_node_core::messages::wire::BATCH_BYTES;
use raft_node_core::storage::log_store::Sizes;
use raft_node_core::{Bounds, ProposeError};
use raft_trace::Action;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use crate::application::{Application, ExchangeId, Frontend, Request, Response};
use crate::event_queue::EventQueue;
use crate::failure::Failure;
use crate::server::{Running, SMALL_FILES, Setup};
use checks::{Broken, Checks};
use connections::Connections;
use event::Event;
use host::{Host, Survives};
use network::place;
pub use network::{Network, PerMille, Span};
use snapshot_transfer::Transfers;

/// The options of a cluster.
#[derive(Clone, Debug)]
pub struct Options {
    /// The number of servers.
    pub servers: u64,
    /// How many of them form the cluster: those with the lowest ids. The others may join.
    pub founders: u64,
    /// The seed of all random choices.
    pub seed: u64,
    /// Election timeouts and heartbeats.
    pub timing: Timing,
    /// The bounds for snapshots and for requests.
    pub bounds: Bounds,
    /// The limits of the nodes: entries per message and per follower, and reads.
    pub limits: Limits,
    /// The additions that keep a working leader in office.
    pub stability: LeaderStability,
    /// The number of bytes of entries in one frame.
    pub batch_bytes: usize,
    /// The sizes of the logs' files.
    pub log_sizes: Sizes,
    /// The time that a transaction on the disk takes.
    pub disk: Span,
    /// The time that a task of the state machine takes.
    pub apply: Span,
    /// The time after which a server gives up a client's request.
    pub request_timeout: Duration,
    /// The greatest number of client sessions that a server keeps.
    pub sessions: u64,
    /// The greatest error of a clock, in thousandths.
    pub drift: u32,
    /// Whether to record the actions of the run, as a trace.
    pub record: bool,
    /// Whether to record the node log that each server would write.
    pub node_logs: bool,
}

impl Options {
    /// Returns options with the timing and the additions of production, and with good disks and clocks.
    pub fn new(servers: u64, seed: u64) -> Options {
        Options {
            servers,
            founders: servers,
            seed,
            timing: Timing::default(),
            bounds: Bounds { snapshot_rate: u64::MAX, ..Bounds::default() },
            limits: Limits { batch: 64, window: 1024, reads: 64 },
            stability: LeaderStability::default(),
            batch_bytes: BATCH_BYTES,
            log_sizes: SMALL_FILES,
            disk: Span(Duration::from_micros(100), Duration::from_millis(1)),
            apply: Span(Duration::from_micros(10), Duration::from_micros(200)),
            request_timeout: Duration::from_secs(5),
            sessions: 10_000,
            drift: 0,
            record: false,
            node_logs: false,
        }
    }
}

/// Counts of events.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// The number of messages that servers sent.
    pub messages: u64,
    /// The number of bytes of these messages, and of snapshots.
    pub bytes: u64,
    /// The number of messages that arrived.
    pub delivered: u64,
    /// The number of snapshots that arrived.
    pub snapshots: u64,
    /// The number of crashes, of all kinds.
    pub crashes: u64,
    /// The number of changes of the members that a leader began.
    pub member_changes: u64,
}

/// A server's answer to a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answered<R> {
    /// The server that answered.
    pub server: NodeId,
    /// The request that was answered.
    pub exchange: ExchangeId,
    /// The answer.
    pub response: R,
}

/// A simulated cluster.
pub struct Cluster<A: Application> {
    /// The options of the cluster.
    pub options: Options,
    /// The network.
    pub network: Network,
    /// The counts of events.
    pub counters: Counters,
    /// What runs on the servers.
    pub application: A,
    hosts: Vec<Host<A>>,
    now: Duration,
    events: EventQueue<Event>,
    connections: Connections,
    transfers: Transfers,
    random: SmallRng,
    checks: Arc<Mutex<Checks>>,
    exchanges: u64,
    compares_states: bool,
    answered: Vec<Answered<Response<A>>>,
}

impl<A: Application> Cluster<A> {
    /// Creates a cluster whose servers start for the first time.
    ///
    /// # Errors
    ///
    /// Fails if the simulation itself fails.
    pub fn new(options: Options) -> Result<Cluster<A>, Failure> {
        Cluster::with_application(A::new(options.servers, options.sessions)?, options)
    }

    /// As [`new`](Cluster::new), with an application that the caller has set up.
    #[doc(hidden)]
    pub fn with_application(application: A, options: Options) -> Result<Cluster<A>, Failure> {
        let mut random = SmallRng::seed_from_u64(options.seed);
        let founders: BTreeSet<NodeId> = (1..=options.founders).map(NodeId).collect();
        let host = |id| {
            let setup = Setup {
                id,
                founders: founders.clone(),
                limits: options.limits,
                stability: options.stability,
                variant: raft_core::Variant::default(),
                timing: options.timing,
                bounds: Bounds { request_timeout: options.request_timeout, ..options.bounds },
                batch: options.batch_bytes,
                log_sizes: options.log_sizes,
            };
            Host::new(setup, application.reference(&[]), options.drift, &mut random)
        };
        let ids = (1..=options.servers).map(NodeId);
        let hosts: Vec<Host<A>> = ids.clone().map(host).collect();
        let mut cluster = Cluster {
            network: Network::new(hosts.len()),
            counters: Counters::default(),
            hosts,
            now: Duration::ZERO,
            events: EventQueue::new(),
            connections: Connections::default(),
            transfers: Transfers::default(),
            random,
            checks: Arc::default(),
            application,
            exchanges: 0,
            compares_states: false,
            answered: Vec::new(),
            options,
        };
        cluster.checks().node_logs = cluster.options.node_logs.then(BTreeMap::new);
        for id in ids {
            cluster.start(id)?;
        }
        cluster.checks().recorded = cluster.options.record.then(Vec::new);
        Ok(cluster)
    }

    /// Returns the time in the simulation.
    pub fn now(&self) -> Duration {
        self.now
    }

    /// Returns the ids of all servers.
    pub fn ids(&self) -> impl Iterator<Item = NodeId> + use<A> {
        (1..=self.options.servers).map(NodeId)
    }

    /// Returns the machine of a server.
    pub fn host(&self, id: NodeId) -> &Host<A> {
        &self.hosts[place(id)]
    }

    /// Returns the process of a server that is up.
    pub fn running(&self, id: NodeId) -> Option<&Running<A::Machine>> {
        self.host(id).running.as_ref()
    }

    /// Returns whether a server runs.
    pub fn is_up(&self, id: NodeId) -> bool {
        self.running(id).is_some()
    }

    /// Returns the servers that believe that they lead.
    pub fn leaders(&self) -> Vec<NodeId> {
        let leads = |id: &NodeId| self.running(*id).is_some_and(|running| running.replica.leads());
        self.ids().filter(leads).collect()
    }

    /// Returns the checks of the run.
    pub fn checks(&self) -> MutexGuard<'_, Checks> {
        self.checks.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the first property that does not hold.
    pub fn broken(&self) -> Option<Broken> {
        self.checks().broken.clone()
    }

    /// Returns a hash of everything that happened to the servers.
    pub fn hash(&self) -> u64 {
        self.checks().hash()
    }

    /// Returns the answers that clients were given since the last call.
    pub fn take_answered(&mut self) -> Vec<Answered<Response<A>>> {
        std::mem::take(&mut self.answered)
    }

    /// Returns whether a server that is up has told a client that this command was applied.
    pub fn has_done(&self, id: NodeId, proposal: ProposalId) -> bool {
        self.host(id).volatile.done.contains(&proposal)
    }

    /// Returns the time of the next event.
    pub fn next(&self) -> Option<Duration> {
        self.events.next()
    }

    /// Lets time pass until the next event, or until `end` if there is none before.
    ///
    /// # Errors
    ///
    /// Fails if the simulation itself fails.
    pub fn step(&mut self, end: Duration) -> Result<(), Failure> {
        let Some((time, event)) = self.events.pop_until(end) else {
            self.now = self.now.max(end);
            return Ok(());
        };
        self.now = self.now.max(time);
        self.happen(event)
    }

    /// Lets this much time pass.
    ///
    /// # Errors
    ///
    /// Fails if the simulation itself fails.
    pub fn run_for(&mut self, time: Duration) -> Result<(), Failure> {
        let end = self.now + time;
        while self.now < end {
            self.step(end)?;
        }
        Ok(())
    }

    /// Lets a client ask a server to replicate a command.
    ///
    /// # Errors
    ///
    /// `None` if the server is down or paused, otherwise the reason why it refuses.
    pub fn propose(
        &mut self,
        id: NodeId,
        command: Bytes,
    ) -> Result<ProposalId, Option<ProposeError>> {
        let host = &mut self.hosts[place(id)];
        let (running, clock) = host.awake(self.now).ok_or(None)?;
        let proposal = running.replica.propose(clock, command.clone()).map_err(Some)?;
        host.volatile.proposed.insert(proposal, (clock, command));
        self.touch(id);
        Ok(proposal)
    }

    /// Lets an operator ask every server that believes to lead to transfer leadership: to a server, or to the one
    /// that can take over soonest.
    pub fn transfer(&mut self, to: Option<NodeId>) {
        for leader in self.leaders() {
            if let Some((running, clock)) = self.hosts[place(leader)].awake(self.now) {
                running.replica.transfer(clock, to);
                self.touch(leader);
            }
        }
    }

    /// Lets an operator ask every server that believes to lead to replace its members. Leaders refuse what
    /// is not possible.
    pub fn change_members(&mut self, mut next: impl FnMut(&Membership) -> Membership) {
        for leader in self.leaders() {
            if let Some((running, clock)) = self.hosts[place(leader)].awake(self.now) {
                let wanted = next(&running.replica.stepper().node().membership);
                let changed = running.replica.change_members(clock, wanted);
                self.counters.member_changes += u64::from(changed.is_ok());
                self.touch(leader);
            }
        }
    }

    /// Returns the members of the cluster, as the leader of the latest term knows them. Without a leader,
    /// these are all servers.
    pub fn members(&self) -> BTreeSet<NodeId> {
        let nodes = self.leaders().into_iter().filter_map(|id| self.running(id));
        let nodes = nodes.map(|running| running.replica.stepper().node());
        let latest = nodes.max_by_key(|node| node.current_term);
        latest.map_or_else(|| self.ids().collect(), |node| node.membership.members())
    }

    /// Lets an operator make a server leave the leadership to others, or end that.
    pub fn drain(&mut self, id: NodeId, draining: bool) {
        if let Some(running) = &mut self.hosts[place(id)].running {
            running.replica.drain(draining);
        }
    }

    /// Delivers a client's request to a server. Returns `None` if the server is down or paused, or
    /// stops because it cannot serve.
    ///
    /// # Errors
    ///
    /// Fails if the simulation itself fails.
    pub fn request(
        &mut self,
        id: NodeId,
        request: &Request<A>,
    ) -> Result<Option<ExchangeId>, Failure> {
        self.application.set_time(self.now);
        let host = &mut self.hosts[place(id)];
        let (incarnation, exchange) = (host.incarnation, ExchangeId(self.exchanges + 1));
        let is_awake = !host.paused;
        let Some((running, frontend, clock)) = host.serving(self.now).filter(|_| is_awake) else {
            return Ok(None);
        };
        if let Err(failure) = frontend.receive(&running.replica, clock, exchange, request) {
            self.stop(id, &failure);
            return Ok(None);
        }
        self.exchanges += 1;
        // Tokio's timers count whole milliseconds.
        let late = self.now + self.options.request_timeout + Duration::from_millis(2);
        self.events.push(late, Event::Deadline { server: id, incarnation, exchange });
        self.take_responses(id);
        self.touch(id);
        Ok(Some(exchange))
    }

    /// Lets a client hang up, because it no longer waits for an answer.
    pub fn hang_up(&mut self, id: NodeId, exchange: ExchangeId) {
        if let Some(frontend) = &mut self.hosts[place(id)].frontend {
            frontend.hang_up(exchange);
        }
    }

    /// Reads a server's state machine as it is.
    ///
    /// # Errors
    ///
    /// Fails if the server is down, or cannot read.
    pub fn get(&self, id: NodeId, query: &A::Query) -> Result<A::Reply, Failure> {
        A::query(&self.running(id).ok_or("the server is down")?.reader, query)
    }

    /// Makes the leaders that run now batch entries for the followers that a commit does not wait for.
    #[doc(hidden)]
    pub fn batch_for_followers(&mut self) {
        self.hosts
            .iter_mut()
            .filter_map(|host| host.running.as_mut())
            .for_each(Running::batch_for_followers);
    }

    /// Lets a server take a snapshot.
    pub fn take_snapshot(&mut self, id: NodeId) {
        if let Some(running) = &mut self.hosts[place(id)].running {
            running.replica.take_snapshot();
        }
    }

    /// Pauses a server, which does not notice it, or lets the server continue.
    pub fn set_paused(&mut self, id: NodeId, paused: bool) {
        let host = &mut self.hosts[place(id)];
        host.paused = paused;
        if !paused {
            for event in std::mem::take(&mut host.volatile.held) {
                self.events.push(self.now, event);
            }
            self.touch(id);
        }
    }

    /// Makes a server's disk hang, or ends that. A disk that hangs neither writes nor fails.
    pub fn set_disk_hangs(&mut self, id: NodeId, hangs: bool) {
        let host = &mut self.hosts[place(id)];
        host.volatile.disk_hangs = hangs;
        if !hangs {
            for event in std::mem::take(&mut host.volatile.hanging) {
                self.events.push(self.now, event);
            }
        }
    }

    /// Ends a server's process by a kill or a power loss. If a crash cannot leave the disk in its
    /// new state, this is a broken property.
    ///
    /// # Errors
    ///
    /// Fails if the simulation itself fails.
    pub fn crash(&mut self, id: NodeId, left: Survives) -> Result<(), Failure> {
        let host = &mut self.hosts[place(id)];
        if host.running.is_none() {
            return Ok(());
        }
        self.counters.crashes += 1;
        self.application.crash(id)?;
        match host.crash(left, &mut self.random) {
            Err(failure) => {
                let what = format!("{id}: after a crash its log cannot be read: {failure}");
                self.checks().complain("disk-is-fact", what);
            }
            Ok(Ok(writes_kept)) => {
                // The next start replaces this by the real value.
                let applied_kept = self.host(id).left.log.base().index;
                let action = Action::Crash { server: id, writes_kept, applied_kept };
                self.hosts[place(id)].crashed_at = self.record(action);
            }
            Ok(Err(what)) => self.checks().complain("disk-is-fact", what),
        }
        self.connections.forget(id);
        self.transfers.forget(id);
        Ok(())
    }

    /// Starts a server that is down. If it does not start, this is a broken property.
    ///
    /// # Errors
    ///
    /// Fails if the simulation itself fails.
    pub fn start(&mut self, id: NodeId) -> Result<(), Failure> {
        let host = &mut self.hosts[place(id)];
        if host.running.is_some() {
            return Ok(());
        }
        let seed = self.random.random();
        let observer = Arc::clone(&self.checks) as Arc<Mutex<dyn Observe + Send>> as Observer;
        if let Err(failure) = host.start(&mut self.application, self.now, seed, observer) {
            let what = format!("{id} cannot restart from its disk: {failure}");
            self.checks().complain("nobody-halts", what);
            return Ok(());
        }
        let Some(running) = &host.running else { return Ok(()) };
        let applied = running.replica.stepper().node().last_applied;
        let mut checks = self.checks.lock().unwrap_or_else(PoisonError::into_inner);
        checks.started(running.replica.stepper().node());
        checks.log_start(host.setup.config(), running.state.clone(), applied);
        let known = usize::try_from(applied.0).unwrap_or(usize::MAX);
        let outcome = match checks.decided.get(..known) {
            Some(entries) => host.check_state(&self.application, entries),
            None => Err(format!("{id} has applied index {applied}, which is not committed")),
        };
        if let Err(what) = outcome {
            checks.complain("state-machine-safety", what);
        }
        let crashed = host.crashed_at.take();
        let recorded = checks.recorded.as_mut().zip(crashed);
        if let Some(Action::Crash { applied_kept, .. }) =
            recorded.and_then(|(recorded, place)| recorded.get_mut(place))
        {
            *applied_kept = applied;
        }
        drop(checks);
        self.record(Action::Restart { server: id });
        self.touch(id);
        Ok(())
    }

    /// Makes a server's disk work again.
    pub fn fix_disk(&mut self, id: NodeId) {
        self.hosts[place(id)].disk.fail(None);
        self.set_disk_hangs(id, false);
        self.set_disk_full(id, false);
        self.set_machine_stalls(id, false);
    }

    /// Makes one operation of a server's disk fail, after `after` others.
    pub fn fail_disk(&mut self, id: NodeId, after: u64) {
        self.hosts[place(id)].disk.fail(Some(crate::disk::Fault::Once(after)));
    }

    /// Records an action, if actions are recorded. Returns its position.
    fn record(&self, action: Action) -> Option<usize> {
        let mut checks = self.checks();
        let recorded = checks.recorded.as_mut()?;
        recorded.push(action);
        Some(recorded.len() - 1)
    }
}
