//! Starting and stopping a server, with and without blocking.

use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex, PoisonError};

use raft_node::applier::ApplyError;
use raft_node::storage::directory::Directory;
use raft_node::{CallError, Network, NodeError, Release, RunningNode};

use super::background::in_background;
use super::{Service, Shared};
use crate::config::Config;
use crate::context::OpenWith;
use crate::encoding::{decode, encode_command};
use crate::error::ServiceError;
use crate::identity::{Identity, directory};
use crate::replicated::{Opened, Replicated};
use crate::shared_reader::SharedReader;

impl<S: Replicated> Service<S> {
    /// Opens the data of a server, or creates it in a folder that has none, and starts its threads. It waits for other
    /// servers only if it has to [discover](Config::discover) them. It blocks; in a task, use [`open`](Service::open).
    ///
    /// # Errors
    ///
    /// The configuration is wrong, the port is taken, or the data is in use, damaged or that of another server.
    #[expect(clippy::needless_pass_by_value, reason = "a configuration is for one start")]
    pub fn start(config: Config) -> Result<Service<S>, NodeError> {
        Service::launch(&config, &|| false, S::open).map_err(|error| match error {
            ServiceError::Node(error) => error,
            error => NodeError::Config(error.to_string()),
        })
    }

    /// Does what [`start`](Service::start) does, without blocking. If the future is dropped, the server stops again.
    ///
    /// # Errors
    ///
    /// As for `start`, or discovery has found no cluster in time.
    pub async fn open(config: Config) -> Result<Service<S>, ServiceError> {
        in_background(move |is_cancelled| Service::launch(&config, is_cancelled, S::open)).await
    }

    /// Does what [`open`](Service::open) does, for a state that needs a context.
    ///
    /// # Errors
    ///
    /// As for `open`.
    pub async fn open_with(config: Config, context: S::Context) -> Result<Service<S>, ServiceError>
    where
        S: OpenWith,
    {
        let open = |directory| S::open_with(directory, context);
        in_background(move |is_cancelled| Service::launch(&config, is_cancelled, open)).await
    }

    fn launch(
        config: &Config,
        is_cancelled: &(dyn Fn() -> bool + Sync),
        open: impl FnOnce(Arc<dyn Directory>) -> Opened<S>,
    ) -> Result<Service<S>, ServiceError> {
        let Identity { options, seat } = Identity::for_start(config, is_cancelled)?;
        let contacts = seat.as_ref().map(|seat| seat.contacts.clone());
        let network = Network { transport: config.transport.clone(), contacts };
        let (node, reader) = RunningNode::open_with_sessions(options.clone(), network, || {
            let (machine, reader) =
                open(directory(&config.state_folder())?).map_err(ApplyError::StateMachine)?;
            Ok(SharedReader::tie(machine, reader))
        })?;
        let (handle, watch) = (node.handle.clone(), node.handle.watch());
        let version = env!("CARGO_PKG_VERSION").to_owned();
        handle.announce_release(Release { version, commands: S::VERSION });
        handle.compare_states_regularly();
        let node = Mutex::new(Some(node));
        let validating = handle.validating(|bytes| {
            let command =
                decode::<S::Command>(bytes).map_err(|it| CallError::State(it.to_string()))?;
            encode_command(command).map(drop)
        });
        let options = AssertUnwindSafe(options);
        Ok(Service(Arc::new(Shared { options, seat, handle, validating, watch, node, reader })))
    }

    /// Does what [`wait`](Service::wait) does, without blocking.
    ///
    /// # Errors
    ///
    /// As for `wait`.
    pub async fn stopped(&self) -> Result<(), NodeError> {
        self.0.handle.ended().await;
        let service = self.clone();
        in_background(move |_| service.wait()).await
    }

    /// Does what [`stop`](Service::stop) does, without blocking. Call it before a task drops the last clone, which would
    /// block until the server has stopped.
    ///
    /// # Errors
    ///
    /// As for [`wait`](Service::wait).
    pub async fn shutdown(&self) -> Result<(), NodeError> {
        self.0.handle.shutdown().await;
        self.stopped().await
    }

    /// Blocks until the server has stopped and closed its data, its state and its port.
    ///
    /// # Errors
    ///
    /// The first caller gets the failure that has stopped it, such as a broken disk or a panic of the state.
    pub fn wait(&self) -> Result<(), NodeError> {
        let mut node = self.0.node.lock().unwrap_or_else(PoisonError::into_inner);
        node.take().map_or(Ok(()), RunningNode::join)
    }

    /// Stops the server, and blocks until it has stopped. A leader hands over first.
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
