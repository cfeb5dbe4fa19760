//! Starting and stopping a server, with and without blocking.

use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use raft_core::Index;
use raft_node::internal::InitialStateCheck;
use raft_node::internal::discovery::operations;
use raft_node::{CallError, NodeError, RunningNode};
use raft_node_core::RestoreChanges;
use raft_node_core::apply::applier::ApplyError;
use raft_node_core::metrics::ServiceScope;
use raft_node_core::storage::ballast::Ballast;
use raft_node_core::storage::directory::Directory;
use raft_node_core::threads::lock::Locked as _;

use super::background::in_background;
use super::{Service, Shared, failure};
use crate::config::Config;
use crate::context::OpenWith;
use crate::encoding::{decode, encode_command};
use crate::error::ServiceError;
use crate::healing;
use crate::identity::{self, directory};
use crate::replicated::{Opened, Replicated};
use crate::shared_reader::SharedReader;
use crate::version_gate::{Inspection, VersionGate};

impl<S: Replicated> Service<S> {
    /// Starts a server: opens its data directory, and spawns the server's threads. A server without data joins an
    /// existing cluster, or waits for [`bootstrap`](Service::bootstrap).
    ///
    /// This waits for peers only if it must [discover](Config::discover) them. It blocks, so use
    /// [`open`](Service::open) in async code.
    ///
    /// # Errors
    ///
    /// Fails if the configuration is invalid, the port is in use, or the data is locked, corrupt or belongs to another
    /// server. Also fails if discovery times out.
    #[expect(clippy::needless_pass_by_value, reason = "a configuration is for one start")]
    pub fn start(config: Config) -> Result<Service<S>, ServiceError> {
        Service::launch(&config, &|| false, false, S::open)
    }

    /// The async version of [`start`](Service::start). Dropping the future before it completes stops the server.
    ///
    /// # Errors
    ///
    /// As for `start`.
    pub async fn open(config: Config) -> Result<Service<S>, ServiceError> {
        in_background(move |is_cancelled| Service::launch(&config, is_cancelled, false, S::open))
            .await
    }

    /// Like [`open`](Service::open), for a state that needs a context.
    ///
    /// # Errors
    ///
    /// As for `open`.
    pub async fn open_with(config: Config, context: S::Context) -> Result<Service<S>, ServiceError>
    where
        S: OpenWith,
    {
        let open = |directory| S::open_with(directory, context);
        in_background(move |is_cancelled| Service::launch(&config, is_cancelled, true, open)).await
    }

    /// Creates a new, empty cluster. Call it once in the life of a cluster, while all initial members or seeds run, and
    /// never as part of a server's startup: servers that have lost their volumes look exactly like new ones.
    ///
    /// The request travels over the network, so any process with any server's configuration can make it. It does not touch
    /// that server's directory or port.
    ///
    /// # Errors
    ///
    /// Returns [`ServiceError::Refused`] if a server already has data, and [`ServiceError::NoCluster`] if the cluster has
    /// not formed within the [timeout](Config::discovery_timeout). You can retry.
    pub async fn bootstrap(config: Config) -> Result<(), ServiceError> {
        in_background(move |is_cancelled| {
            let began = Instant::now();
            let gives_up = || is_cancelled() || began.elapsed() >= config.discovery_timeout;
            operations::bootstrap(&config.options()?, &gives_up).map_err(ServiceError::from)
        })
        .await
    }

    /// Declares that a stopped server's directory was moved, not copied, to the address in `config`.
    ///
    /// With discovery, call this at one seed when all servers get new addresses at once, because that looks exactly like
    /// a copy of the whole cluster. Never call it for a copy: use [`restore`](Service::restore) to clone a cluster.
    ///
    /// # Errors
    ///
    /// Returns [`ServiceError::Refused`] if the directory is fenced or its original answers. Also fails if the data is
    /// missing, locked or corrupt.
    pub async fn confirm_move(config: Config) -> Result<(), ServiceError> {
        in_background(move |_| {
            let options = identity::stored(&config)?;
            operations::confirm_move(&options).map_err(ServiceError::from)
        })
        .await
    }

    fn launch(
        config: &Config,
        is_cancelled: &(dyn Fn() -> bool + Sync),
        has_context: bool,
        open: impl FnOnce(Arc<dyn Directory>) -> Opened<S>,
    ) -> Result<Service<S>, ServiceError> {
        ServiceScope::new(config.name())
            .run(|| Service::launch_in_scope(config, is_cancelled, has_context, open))
    }

    fn launch_in_scope(
        config: &Config,
        is_cancelled: &(dyn Fn() -> bool + Sync),
        has_context: bool,
        open: impl FnOnce(Arc<dyn Directory>) -> Opened<S>,
    ) -> Result<Service<S>, ServiceError> {
        let config = &config.resolved(is_cancelled)?;
        let ballast = Ballast::new(&config.options()?.data);
        // Self-healing has to open the state before the node does.
        let (mut open, mut opened) = (Some(open), None);
        let mut open_state = || -> Result<_, NodeError> {
            let (open, state) = (
                open.take().expect("a start opens its state once"),
                directory(&config.state_folder())?,
            );
            Ok(open(ballast.around_state(state)).map_err(ApplyError::StateMachine)?)
        };
        let mut is_state_empty = || Ok(opened.insert(open_state()?).0.applied() == Index::ZERO);
        let damage = healing::heal(config, is_cancelled, &mut is_state_empty)?;
        let options = identity::for_start(config, is_cancelled)?;
        let mut with_disk = options.clone();
        with_disk.ballast = Some(ballast.clone());
        with_disk.initial_state = (!options.tolerates_divergence)
            .then_some(InitialStateCheck { version: S::VERSION, has_context });
        let changes = Arc::new(RestoreChanges::new(options.tolerates_divergence));
        with_disk.restore_changes = Some(changes.clone());
        // This can take a while, during which a running node would not have announced its `VERSION`.
        let inspection = Inspection::of::<S>();
        let mut reader = None;
        let node = RunningNode::open(with_disk, || {
            let (machine, own) = opened.map_or_else(open_state, Ok)?;
            let (machine, shared) =
                SharedReader::tie(machine, own, options.bounds.queue_bytes(), changes);
            reader = Some(shared);
            Ok(machine)
        })?;
        let reader = reader.expect("a node that runs has opened its state");
        if let Some(damage) = damage {
            node.handle.report_disk_damage(damage);
        }
        let (handle, watch) = (node.handle.clone(), node.handle.watch());
        let gate = VersionGate::new::<S>(&handle, inspection);
        handle.compare_states_regularly();
        #[cfg(feature = "tls")]
        handle.set_alarm_source(config.tls.alarm_source(&options));
        let node = Mutex::new(Some(node));
        let validating = handle.validating(|bytes| {
            let command =
                decode::<S::Command>(bytes).map_err(|it| CallError::State(it.to_string()))?;
            encode_command(command)
        });
        let options = AssertUnwindSafe(options);
        Ok(Service(Arc::new(Shared {
            options,
            handle,
            validating,
            watch,
            node,
            failure: Mutex::default(),
            gate,
            reader,
        })))
    }

    /// The async version of [`wait`](Service::wait).
    ///
    /// # Errors
    ///
    /// As for `wait`.
    pub async fn stopped(&self) -> Result<(), NodeError> {
        self.0.handle.ended().await;
        let service = self.clone();
        in_background(move |_| {
            service.join_node();
            Ok::<(), NodeError>(())
        })
        .await?;
        self.outcome()
    }

    /// The async version of [`stop`](Service::stop). Call it before an async task drops the last clone, because that
    /// drop would block until the server has stopped.
    ///
    /// It waits for a hung disk or `apply`, which nothing can interrupt. To exit the process regardless, add a timeout.
    ///
    /// # Errors
    ///
    /// As for [`wait`](Service::wait).
    pub async fn shutdown(&self) -> Result<(), NodeError> {
        self.0.handle.shutdown().await;
        self.stopped().await
    }

    /// Blocks until the server has stopped and closed its storage, state machine and port.
    ///
    /// # Errors
    ///
    /// Every caller receives the error that stopped the server, such as a disk failure or a panic in the state
    /// machine.
    pub fn wait(&self) -> Result<(), NodeError> {
        self.join_node();
        self.outcome()
    }

    fn join_node(&self) {
        // The lock makes other callers wait for the same end.
        let mut node = self.0.node.locked();
        if let Some(Err(error)) = node.take().map(RunningNode::join) {
            *self.0.failure.locked() = Some(error);
        }
    }

    /// The first caller gets the original error, whose source it can downcast.
    fn outcome(&self) -> Result<(), NodeError> {
        self.0
            .failure
            .locked()
            .as_mut()
            .map_or(Ok(()), |error| Err(std::mem::replace(error, failure::copy(error))))
    }

    /// Shuts the server down gracefully, and blocks until it has stopped. A leader transfers leadership first.
    ///
    /// # Errors
    ///
    /// As for [`wait`](Service::wait).
    pub fn stop(&self) -> Result<(), NodeError> {
        // On a thread of its own: within a task, tokio may put the request off until that task yields.
        std::thread::scope(|scope| {
            scope.spawn(|| pollster::block_on(self.0.handle.shutdown()));
        });
        self.wait()
    }
}
