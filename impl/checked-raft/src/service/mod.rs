//! One running server of a service.

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use raft_core::{Index, NodeId};
use raft_node::applier::ApplyError;
use raft_node::storage::directory::OsDirectory;
use raft_node::{
    Address, Alarm, CallError, Name, NodeError, NodeHandle, Release, RunningNode, Watch,
};

use crate::config::Config;
use crate::encoding::{decode, decode_known_fields, encode_command};
use crate::replicated::Replicated;
use crate::shared_reader::SharedReader;

/// A server of a replicated service. Every call works at every server, and ends within 5 s unless it says otherwise.
///
/// Clones are cheap, and refer to the same server. It stops when the last one is dropped.
pub struct Service<S: Replicated>(Arc<Shared<S>>);

struct Shared<S: Replicated> {
    id: NodeId,
    /// The address at which a server that is no founder is reached.
    joins_at: Option<String>,
    request_timeout: Duration,
    handle: NodeHandle,
    /// The same for the program, which could give it any bytes as a command.
    validating: NodeHandle,
    watch: Watch,
    node: Mutex<Option<RunningNode>>,
    reader: Arc<SharedReader<S>>,
}

impl<S: Replicated> Clone for Service<S> {
    fn clone(&self) -> Service<S> {
        Service(self.0.clone())
    }
}

impl<S: Replicated> fmt::Debug for Service<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Service").field("id", &self.0.id).finish_non_exhaustive()
    }
}

impl<S: Replicated> Service<S> {
    /// Opens the data of a server, or creates it in a folder that has none, and starts its threads. It does not wait for
    /// the other servers.
    ///
    /// # Errors
    ///
    /// The configuration is wrong, the port is taken, or the data is in use, damaged or that of another server.
    #[expect(clippy::needless_pass_by_value, reason = "a configuration is for one start")]
    pub fn start(config: Config) -> Result<Service<S>, NodeError> {
        let options = config.options()?;
        match RunningNode::check_identity(&options) {
            Err(NodeError::NoData { .. }) if config.creates_data => {
                RunningNode::create_data(&options)?;
            }
            checked => checked?,
        }
        let (id, request_timeout) = (options.id, options.bounds.request_timeout);
        let joins_at = (!options.founders.contains_key(&id)).then(|| options.address.clone());
        let (node, reader) = RunningNode::open_with_sessions(options, || {
            let path = config.folder.join("state");
            let directory =
                OsDirectory::at(&path).map_err(|error| NodeError::File { path, error })?;
            let (machine, reader) = S::open(directory).map_err(ApplyError::StateMachine)?;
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
        let shared =
            Shared { id, joins_at, request_timeout, handle, validating, watch, node, reader };
        Ok(Service(Arc::new(shared)))
    }

    /// Has a command applied once, and returns its answer when a majority has the command on its disks.
    ///
    /// # Errors
    ///
    /// After [`CallError::Unknown`], the command may or may not take effect. To find out, it needs a
    /// [name](Service::submit_as). A future that is dropped does not take its command back.
    pub async fn submit(&self, command: S::Command) -> Result<S::Answer, CallError> {
        self.submit_with(None, command).await
    }

    /// Does what [`submit`](Service::submit) does, unless a command of this [`Name`] was applied already. Then it
    /// returns the answer of that one. So after any error, the call can be repeated at any server.
    ///
    /// The service remembers the latest 100,000 names. A repetition that comes later than that is applied again.
    ///
    /// # Errors
    ///
    /// [`CallError`] says whether the command can still take effect.
    pub async fn submit_as(
        &self,
        name: impl Into<Name>,
        command: S::Command,
    ) -> Result<S::Answer, CallError> {
        self.submit_with(Some(name.into()), command).await
    }

    async fn submit_with(
        &self,
        name: Option<Name>,
        command: S::Command,
    ) -> Result<S::Answer, CallError> {
        let bytes = encode_command(command)?;
        let answer = self.0.handle.submit(name, bytes).await?;
        decode_known_fields(answer.as_slice()).map_err(|_| CallError::AnswerLost)
    }

    /// Reads the state of this server, when that reflects every command which was answered before the call. The read is
    /// linearizable, and writes nothing. While a command is being applied, the future yields.
    ///
    /// # Errors
    ///
    /// After any error, the query can be tried again at any server.
    pub async fn query(&self, query: S::Query) -> Result<S::Reply, CallError> {
        let (Shared { handle, reader, request_timeout, .. }, began) = (&*self.0, Instant::now());
        handle.follower_read_barrier().await?;
        let _pass = handle.within(began, *request_timeout, reader.gate.pass()).await?;
        self.query_stale(query)
    }

    /// Reads the state of this server as it is, without a word to the others. It can be **stale** by any time, and after
    /// a restart older than at an earlier read. It blocks while a command holds the state.
    ///
    /// # Errors
    ///
    /// The server has stopped, or its state differs from that of the majority.
    pub fn query_stale(&self, query: S::Query) -> Result<S::Reply, CallError> {
        if self.0.watch.has_ended() {
            return Err(CallError::Stopped);
        }
        if self.0.watch.now().differs {
            return Err(CallError::Differs);
        }
        self.0.reader.read(query)
    }

    /// Returns a watch of this server's role, its leader, the members, its applied index, and its own removal.
    pub fn watch(&self) -> Watch {
        self.0.handle.watch()
    }

    /// Makes this server a member if it is none, and returns when it can serve: it votes, and has applied all that was
    /// committed before the call. A program can call this after every start. It needs a majority, also at a founder.
    ///
    /// # Errors
    ///
    /// The server [was removed](raft_node::MemberChangeError::WasRemoved), or the others [refuse](CallError::Refused) it.
    /// Or `patience` has passed: no founder is a member any more, no majority runs, or the state takes longer to arrive.
    /// Then the call can be repeated.
    pub async fn join(&self, patience: Duration) -> Result<(), CallError> {
        let address = self.0.joins_at.clone().map(|peer| Address { peer, client: String::new() });
        self.0.handle.join(self.0.id, address, patience).await
    }

    /// Makes another server a member, and returns when it votes. It has to run, with an empty folder and a new id.
    ///
    /// # Errors
    ///
    /// The id was used before, or `patience` has passed. After [`CallError::Unknown`] the server may be a learner, until
    /// it is added again or removed.
    pub async fn add_server(
        &self,
        id: u64,
        address: &str,
        patience: Duration,
    ) -> Result<(), CallError> {
        let address = Address { peer: address.to_owned(), client: String::new() };
        self.0.handle.add_voter(NodeId(id), address, patience).await
    }

    /// Removes a member for good. It may be this server.
    ///
    /// # Errors
    ///
    /// It is no member, or no majority of the others would answer. Only after [`CallError::Unknown`] may it still be
    /// removed.
    pub async fn remove_server(&self, id: u64) -> Result<(), CallError> {
        self.0.handle.remove_member(NodeId(id)).await
    }

    /// Takes a snapshot now, and returns its last index when it is on the disk, however long that takes. Servers also
    /// take snapshots by themselves. The log is shortened afterwards, when no follower needs it. A start before that
    /// still applies the log.
    ///
    /// # Errors
    ///
    /// [`CallError::Snapshot`] has the reason why it was not stored.
    pub async fn snapshot(&self) -> Result<Index, CallError> {
        self.0.handle.snapshot().await
    }

    /// Returns the problems with members that need an operator. The servers compare their states from time to time, and
    /// one that [differs](Alarm::Differs) answers no query any more.
    pub async fn alarms(&self) -> Vec<(NodeId, Alarm)> {
        self.0.handle.status().await;
        self.0.handle.alarms()
    }

    /// Returns the node, for its status and for transfers of the leadership.
    pub fn node(&self) -> &NodeHandle {
        &self.0.validating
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
