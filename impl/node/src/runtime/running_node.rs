//! Starting and stopping a node.

use std::io;
use std::net::SocketAddr;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex};
use std::time::{Duration, UNIX_EPOCH};

use raft_core::{Config, Node};
use raft_node_core::apply::applier::Applier;
use raft_node_core::apply::sessions::REMEMBERED;
use raft_node_core::decisions::lifecycle::{NodeView, Record};
use raft_node_core::decisions::monitor::Monitor;
use raft_node_core::messages::initial_state::Basis;
use raft_node_core::startup::{self, Started, Startup};
use raft_node_core::storage::announcements_file::{self, read_announcements};
use raft_node_core::storage::directory::{Directory, OsDirectory};
use raft_node_core::storage::failure_note::FailureNote;
use raft_node_core::storage::log_store::{LogStore, Sizes};
use raft_node_core::storage::small_files::SmallFiles;
use raft_node_core::storage::snapshot_store::SnapshotStore;
use raft_node_core::storage::{IDENTITY_FILE, alarms_file, commit_ages_file, index_gap};
use raft_node_core::threads::large_stack;
use raft_node_core::threads::panics::describe;
use raft_node_core::{
    Headroom, Identity, Members, NodeError, Overview, StateMachine, StoredAlarms,
};
use tokio::runtime::Runtime;
use tokio::sync::{mpsc, watch};

use super::disk_maintenance::{self, DiskMaintenance};
use super::event_loop::{EventLoop, Inboxes, Outboxes, Workers};
use super::initial_state_check::{self, refuse_foreign_index};
use super::inquiries::Inquiries;
use super::node_thread::{FailureLog, NodeThread};
use super::peers::Peers;
use super::record_file;
use super::scrubber::Scrubber;
use super::trace_log::TraceLog;
use super::workers::{Disk, Machine, WorkerEvent};
use crate::interface::handle::{NodeHandle, Routing, SharedHooks};
use crate::interface::options::Options;
use crate::interface::watch::Watch;
use crate::net::{DialContext, KnownPeers, Listener, Refusals, SharedLifecycle};
use crate::net::{PEERS_FILE, SharedMonitor};
use crate::threads::background_drop::BackgroundDrop;
use crate::threads::panic_supervisor::Supervisor;

/// The lengths of the event loop's queues: for messages of other servers, and for requests of clients.
const INBOX: usize = 128;
const REQUESTS: usize = 8192;

/// A node that runs on its own threads.
///
/// It runs until it fails, until [`NodeHandle::shutdown`], or until this value and all clones of its handle are
/// dropped. The last drop stops it as `shutdown` does, and blocks as [`join`](RunningNode::join) does, but for 30 s at
/// most. A handle that the state machine keeps counts too.
#[derive(Debug)]
pub struct RunningNode {
    /// The handle for using the node.
    pub handle: NodeHandle,
    /// The address on which the node listens for other servers.
    pub address: SocketAddr,
    thread: Arc<NodeThread>,
}

impl RunningNode {
    /// Checks that there is data, and that it belongs to the server that the options describe. Must be
    /// called before the files of the state machine are opened, because opening may change them.
    ///
    /// # Errors
    ///
    /// The options are invalid, there is no data, or it belongs to another server or to a cluster of other
    /// initial members. Nothing was changed.
    pub fn check_identity(options: &Options) -> Result<(), NodeError> {
        check(options)?;
        startup::check_identity(&existing_directory(options)?, &identity(options))
    }

    /// Returns the identity in the data, so that the files of a state machine can bear it too. Returns none if the
    /// creation of the data was interrupted before it had one, and before the start that converts a log of layout 2.
    ///
    /// # Errors
    ///
    /// There is no data, or it cannot be read.
    pub fn stored_identity(options: &Options) -> Result<Option<Identity>, NodeError> {
        startup::stored_identity(&*existing_directory(options)?)
    }

    /// Creates the data of a new server. This is a step of its own: a server whose data is gone has forgotten
    /// its vote and what it has acknowledged, and must not start as if it were new.
    ///
    /// # Errors
    ///
    /// The options are invalid, or there is data already. Then nothing was changed.
    pub fn create_data(options: &Options) -> Result<(), NodeError> {
        check(options)?;
        startup::create(&directory(options)?, &identity(options), rand::random())
    }

    /// Opens the data, which [`create_data`](RunningNode::create_data) has created once, and starts the
    /// node. The state machine must be the one that belongs to the data directory.
    ///
    /// # Errors
    ///
    /// [`NodeError`] describes the problem with the options, the data or the network.
    pub fn start(
        options: Options,
        machine: Box<dyn StateMachine>,
    ) -> Result<RunningNode, NodeError> {
        RunningNode::open(options, || Ok(machine))
    }

    /// Starts the node as [`start`](RunningNode::start) does, but opens the state machine only once the data is locked.
    ///
    /// # Errors
    ///
    /// As for `start`, or the error of `open_machine`.
    pub fn open(
        options: Options,
        open_machine: impl FnOnce() -> Result<Box<dyn StateMachine>, NodeError>,
    ) -> Result<RunningNode, NodeError> {
        check(&options)?;
        let mut directory = existing_directory(&options)?;
        if let Some(ballast) = &options.ballast {
            directory = ballast.around_data(directory);
        }
        let startup = checked_startup(&directory, &options)?;
        let log = startup.open_log(&directory)?;
        let machine = open_machine()?;
        if !options.sessions {
            let started = startup::start_from(&directory, &startup, log, machine, None, None)?;
            return RunningNode::run(&directory, options, started, None);
        }
        let start = || {
            refuse_foreign_index(&*directory, machine.applied(), log.0.identity(), &log.1.log)?;
            let files = SmallFiles::new(directory.clone());
            let basis = options
                .initial_state
                .map_or(Ok(None), |it| it.run(&files, &*machine, &log.1.log))?;
            let started = startup::start_from(
                &directory,
                &startup,
                log,
                machine,
                Some((REMEMBERED, options.bounds.client_bytes())),
                Some(FailureNote::open(&directory)),
            )?;
            RunningNode::run(&directory, options, started, basis)
        };
        // The start after a recovery applies commands.
        let start = || {
            catch_unwind(AssertUnwindSafe(start))
                .unwrap_or_else(|panic| Err(NodeError::Panicked(describe("startup", &*panic))))
        };
        // The start restores a snapshot that a thread of the node has written, so it needs as much stack.
        large_stack::run(start).map_err(NodeError::file("thread"))?
    }

    fn run(
        directory: &Arc<dyn Directory>,
        options: Options,
        started: Started,
        basis: Option<Basis>,
    ) -> Result<RunningNode, NodeError> {
        check_listener(&options)?;
        let Started { removed, node, mut log, snapshots, applier, state } = started;
        drop(BackgroundDrop::new(removed));
        log.set_strict(options.strict_durability);
        let files = SmallFiles::new(directory.clone());
        let (known_peers, stored, stored_alarms) = read_small_files(&files)?;
        let trace = options.trace_log.clone().map(|path| {
            let log = index_gap::set_trace_log_aside(&**directory, &path)
                .and_then(|()| TraceLog::open(&path, &node.config, &state, applier.applied()));
            log.map_err(|error| NodeError::File { path, error })
        });
        let trace = trace.transpose()?.map(|log| Arc::new(Mutex::new(log)));

        let connector = options.connector();
        let (port, address) = connector
            .listen(&options.cluster, options.listen)
            .map_err(|error| error.at(options.listen))?;

        let (requests, request_queue) = mpsc::channel(REQUESTS);
        let (members, known_members) = watch::channel(Members::of(&node));
        let (calls, call_queue) = mpsc::channel(REQUESTS);
        let (log_reads, log_read_queue) = mpsc::channel(INBOX);
        let (overview, watch) = watch::channel(Overview::of(&node));
        let mut handle = NodeHandle::new(requests.clone(), known_members.clone());
        let (ticks, ticked) = watch::channel(None);
        let (identity, monitor) = (log.identity().clone(), handle.monitor.clone());
        let view = NodeView::at_rest(&identity, Members::of(&node), node.log.last());
        let lifecycle = Arc::new(SharedLifecycle {
            member: watch::Sender::new(options.member(stored.clone(), &view)),
            identity,
            members: known_members,
            overview: watch.clone(),
            monitor: monitor.clone(),
            known_peers,
            seen: Mutex::default(),
            bootstrap_request: Mutex::default(),
        });
        let member = Some(lifecycle.member.subscribe());
        handle.routing = Routing {
            calls,
            log_reads,
            watch: Watch(watch),
            ticked,
            member,
            has_sessions: options.sessions,
            validate: None,
        };
        *monitor.lock() = first_monitor(&node, stored_alarms, &files, &options);
        measure_at_start(&handle, &files, &snapshots, &options);
        let outboxes = Outboxes { members, overview, ticks, hooks: handle.hooks.clone() };
        let run = move |failures: &FailureLog| {
            let runtime = runtime().map_err(NodeError::file("runtime"))?;
            let entered = runtime.enter();
            let (inbox, from_peers) = mpsc::channel(INBOX);
            let (events, from_workers) = mpsc::channel(16);
            let (supervisor, panics) = Supervisor::new();
            let refusals = Arc::new(Refusals::with_basis(basis));
            let (founders, store) = (&options.founders, &snapshots);
            let listener = Listener::new(
                &lifecycle,
                founders,
                &connector,
                store,
                inbox,
                &refusals,
                &supervisor,
            );
            let listening = port.serve(move |incoming| listener.clone().accept(incoming));
            supervisor.task(
                "raft-listener",
                listening.map_err(|error| NodeError::Listen { address, error })?,
            );
            let inquiries = Inquiries::new(&lifecycle, &connector, &files, stored);
            supervisor.task("raft-inquiries", inquiries.run());
            let address = options.address.clone();
            let peers = Peers {
                all: [].into(),
                dial: DialContext { lifecycle: lifecycle.clone(), address, connector, refusals },
                founders: options.founders.clone(),
                contacts: options.member_identity.clone().map(|it| it.contacts),
                lifecycle,
                supervisor: supervisor.clone(),
            };
            let (parts, shared) = ((log, applier, snapshots), (monitor, outboxes.hooks.clone()));
            let workers = start_workers(parts, files, &options, shared, supervisor, events);
            let event_loop = EventLoop::new(&options, node, peers, outboxes, workers, trace);
            let inboxes = Inboxes {
                panics,
                from_workers,
                from_peers,
                requests: request_queue,
                calls: call_queue,
                log_reads: log_read_queue,
            };
            drop(entered);
            event_loop.run(runtime, inboxes, failures)
        };
        let thread = Arc::new(NodeThread::start(requests, run).map_err(NodeError::file("thread"))?);
        handle.owner = Some(thread.clone());
        Ok(RunningNode { handle, address, thread })
    }

    /// Waits until the node has stopped, on request or because of an error. After that, none of its threads
    /// lives, it has dropped the state machine and all views, and its data can be opened again.
    ///
    /// # Errors
    ///
    /// The error that stopped the node.
    pub fn join(self) -> Result<(), NodeError> {
        self.thread.join()
    }
}

/// Returns the runtime of the event loop. It always has a thread for blocking work, because Tokio panics if it has none
/// and the system cannot start one.
fn runtime() -> io::Result<Runtime> {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder.enable_all().thread_keep_alive(Duration::MAX).build()?;
    runtime.spawn(async { drop(tokio::task::spawn_blocking(|| ())) });
    Ok(runtime)
}

fn first_monitor(
    node: &Node,
    alarms: StoredAlarms,
    files: &SmallFiles,
    options: &Options,
) -> Monitor {
    #[cfg(feature = "metrics")]
    raft_node_core::metrics::describe(raft_node_core::metrics::METRICS);
    let mut monitor =
        Monitor::new(node, rand::random(), UNIX_EPOCH.elapsed().unwrap_or_default(), alarms);
    monitor.alarms.tolerate_divergence(options.tolerates_divergence);
    monitor.announcements = read_announcements(files);
    monitor.own.commit_ages = commit_ages_file::read(&*files.directory, node.log.last_index());
    monitor.restore_changes.clone_from(&options.restore_changes);
    if options.sessions {
        monitor.addresses.store_automatically(options.address.clone());
    }
    monitor
}

/// The first command may come before the node's threads run.
fn measure_at_start(
    handle: &NodeHandle,
    files: &SmallFiles,
    snapshots: &SnapshotStore,
    options: &Options,
) {
    let (ballast, monitor) = (options.ballast.as_deref(), &handle.monitor);
    disk_maintenance::measure(files, ballast, snapshots, monitor, &handle.hooks);
    let mut monitor = monitor.lock();
    monitor.summary.headroom = monitor.measured.map(|(space, _)| Headroom::of(options.id, space));
}

fn start_workers(
    (log, applier, snapshots): (LogStore, Applier, SnapshotStore),
    files: Arc<SmallFiles>,
    options: &Options,
    (monitor, hooks): (SharedMonitor, SharedHooks),
    supervisor: Supervisor,
    events: mpsc::Sender<WorkerEvent>,
) -> Workers {
    let disk = Disk::start(log, &supervisor, events.clone());
    let machine = Machine::start(applier, &supervisor, events.clone());
    let scrubber =
        Scrubber::start(disk.store(), files.clone(), monitor.clone(), &supervisor, &events);
    let maintenance = DiskMaintenance::start(
        files,
        options.ballast.clone(),
        snapshots.clone(),
        monitor,
        hooks,
        &supervisor,
    );
    Workers { disk, machine, maintenance, scrubber, snapshots, supervisor, events }
}

pub(crate) fn read_small_files(
    files: &Arc<SmallFiles>,
) -> Result<(Arc<KnownPeers>, Option<Record>, StoredAlarms), NodeError> {
    let at = |name| NodeError::file(files.directory.path(name));
    for name in [IDENTITY_FILE, initial_state_check::FILE, announcements_file::FILE] {
        files.read_verified(name).map_err(at(name))?;
    }
    let alarms = StoredAlarms::read(files).map_err(at(alarms_file::FILE))?;
    Ok((
        Arc::new(KnownPeers::open(files.clone()).map_err(at(PEERS_FILE))?),
        record_file::read(files)?,
        alarms,
    ))
}

/// Returns the parameters of a start, if the data belong to this server.
pub(crate) fn checked_startup(
    directory: &Arc<dyn Directory>,
    options: &Options,
) -> Result<Startup, NodeError> {
    let startup = options.startup()?;
    startup::check_identity(directory, &startup.identity)?;
    Ok(startup)
}

impl Options {
    /// Returns the parameters of a start.
    ///
    /// # Errors
    ///
    /// The options are invalid.
    #[doc(hidden)]
    pub fn startup(&self) -> Result<Startup, NodeError> {
        check(self)?;
        Ok(Startup {
            identity: identity(self),
            config: config(self),
            snapshot_rate: self.bounds.snapshot_rate,
            log_sizes: Sizes::default(),
            seed: rand::random(),
        })
    }
}

/// Opens the data directory without creating it.
pub(crate) fn existing_directory(options: &Options) -> Result<Arc<dyn Directory>, NodeError> {
    if options.directory.is_none() && !options.data.is_dir() {
        return Err(NodeError::NoData { path: options.data.clone() });
    }
    directory(options)
}

pub(crate) fn directory(options: &Options) -> Result<Arc<dyn Directory>, NodeError> {
    if let Some(directory) = &options.directory {
        return Ok(directory.clone());
    }
    let directory = OsDirectory::at(&options.data);
    Ok(directory.map_err(NodeError::file(&options.data))?)
}

pub(crate) fn config(options: &Options) -> Config {
    let founders = options.founders.keys().copied().collect();
    let config = Config::new(options.id, founders, options.limits, options.stability);
    Config { variant: options.variant.clone(), ..config }
}

/// Returns the identity that the disk must have, with what a new disk needs besides: a random name, and no
/// backup.
pub(crate) fn identity(options: &Options) -> Identity {
    Identity {
        cluster: options.cluster.clone(),
        node: options.id,
        founders: options.founders.keys().copied().collect(),
        backup: None,
        disk: rand::random(),
    }
}

pub(crate) fn check(options: &Options) -> Result<(), NodeError> {
    options.complaint().map_or(Ok(()), |complaint| Err(NodeError::Config(complaint)))
}

pub(crate) fn check_listener(options: &Options) -> Result<(), NodeError> {
    options.exposure().map_or(Ok(()), |why| Err(NodeError::Config(why)))
}
