//! One running server of a service, and its calls.

mod background;
mod disaster_recovery;
mod failure;
mod lifecycle;

use std::collections::BTreeMap;
use std::fmt;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use raft_core::{Bytes, Index, NodeId};
use raft_node::internal::HostPort;
use raft_node::{
    Address, Alarm, CallError, Name, NodeError, NodeHandle, Options, Role, RunningNode, Watch,
};
use raft_node_core::messages::wire::MAX_ADDRESS;

use crate::encoding::{decode_known_fields, encode_command};
use crate::feed::Subscription;
use crate::replicated::Replicated;
use crate::shared_reader::SharedReader;
use crate::version_gate::VersionGate;

/// A handle to one running server of a replicated service.
///
/// Every request works on any server, leader or follower, and times out after 5 s unless documented otherwise.
///
/// Clones are cheap and refer to the same server, which stops when the last clone is dropped.
///
/// Every future is cancellation safe: dropping it loses no event or error, and leaves the server usable. A command or
/// membership change that was already sent may still take effect.
pub struct Service<S: Replicated>(Arc<Shared<S>>);

struct Shared<S: Replicated> {
    /// They are only read. Their certificates would keep a service out of `catch_unwind`.
    options: AssertUnwindSafe<Options>,
    handle: NodeHandle,
    /// The same for the program, which could give it any bytes as a command.
    validating: NodeHandle,
    watch: Watch,
    node: Mutex<Option<RunningNode>>,
    /// The error that has stopped the node, once it is joined.
    failure: Mutex<Option<NodeError>>,
    gate: VersionGate,
    reader: Arc<SharedReader<S>>,
}

/// A command, and what the state says about it.
struct Encoded {
    bytes: Bytes,
    version: u32,
    frees_space: bool,
}

impl Encoded {
    fn of<S: Replicated>(command: S::Command) -> Result<Encoded, CallError> {
        let (version, frees_space) = (S::command_version(&command), S::frees_space(&command));
        if version > S::VERSION {
            let why = format!(
                "`command_version` returns {version}, but `VERSION` is {}; raise `VERSION`",
                S::VERSION
            );
            return Err(CallError::State(why));
        }
        Ok(Encoded { bytes: encode_command(command)?, version, frees_space })
    }
}

impl<S: Replicated> Clone for Service<S> {
    fn clone(&self) -> Service<S> {
        Service(self.0.clone())
    }
}

impl<S: Replicated> fmt::Debug for Service<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Service").field("id", &self.0.options.id).finish_non_exhaustive()
    }
}

impl<S: Replicated> Service<S> {
    /// Submits a command to be applied once, and returns its answer after the command is durable on a quorum.
    ///
    /// # Errors
    ///
    /// After [`CallError::Unknown`], the command may or may not take effect. To retry safely and learn the outcome,
    /// submit commands with an [idempotency key](Service::submit_as). Dropping the future does not cancel the command.
    pub async fn submit(&self, command: S::Command) -> Result<S::Answer, CallError> {
        self.submit_with(None, command).await
    }

    /// Like [`submit`](Service::submit), with an idempotency key. If a command with this [`Name`] was already applied,
    /// returns the original answer instead. You can therefore retry on any server after any error.
    ///
    /// A retry that begins within a minute is recognized at any load, and a later one if its key is among the latest 100,000.
    /// Another command with the same key gets [`CallError::KeyReused`], whose answer you can [`decode`](crate::decode).
    ///
    /// # Errors
    ///
    /// The [`CallError`] variant tells you whether the command can still take effect.
    pub async fn submit_as(
        &self,
        name: impl Into<Name>,
        command: S::Command,
    ) -> Result<S::Answer, CallError> {
        self.submit_with(Some(name.into()), command).await
    }

    /// Like [`submit`](Service::submit), or [`submit_as`](Service::submit_as) if `name` is given, but also returns the
    /// log index at which the command was applied. A retry returns the same index.
    ///
    /// # Errors
    ///
    /// The same as for those methods.
    pub async fn submit_indexed(
        &self,
        name: Option<Name>,
        command: S::Command,
    ) -> Result<(Index, S::Answer), CallError> {
        let bytes = self.admit(Encoded::of::<S>(command)?).await?;
        let (index, answer) = self.0.handle.submit_indexed(name, bytes).await?;
        Ok((index, decode_known_fields(answer.as_slice()).map_err(|_| CallError::AnswerLost)?))
    }

    /// Passes the version gate, and claims the disk space for a command.
    async fn admit(
        &self,
        Encoded { bytes, version, frees_space }: Encoded,
    ) -> Result<Bytes, CallError> {
        if !self.0.gate.is_open(&self.0.handle) {
            // Boxed, because callers move the future of every command.
            Box::pin(self.0.gate.admit(&self.0.handle, version, &bytes)).await?;
        }
        if !frees_space {
            self.0
                .handle
                .claim_space_anywhere(bytes.as_slice().len())
                .map_err(CallError::NoSpace)?;
        }
        Ok(bytes)
    }

    async fn submit_with(
        &self,
        name: Option<Name>,
        command: S::Command,
    ) -> Result<S::Answer, CallError> {
        let bytes = self.admit(Encoded::of::<S>(command)?).await?;
        let answer = self.0.handle.submit(name, bytes).await?;
        decode_known_fields(answer.as_slice()).map_err(|_| CallError::AnswerLost)
    }

    /// Performs a linearizable read: queries this server's state once it reflects every command acknowledged before the
    /// call. Nothing is written. The future yields while a command is being applied.
    ///
    /// # Errors
    ///
    /// After any error, the query can be retried on any server.
    pub async fn query(&self, query: S::Query) -> Result<S::Reply, CallError> {
        let began = Instant::now();
        self.0.handle.follower_read_barrier().await?;
        self.read(began, query).await
    }

    /// Queries this server's state once it has applied `index`, without contacting other servers. Pass the index of a
    /// client's last command for read-your-writes consistency on any server. Later commands from other clients may be
    /// missing.
    ///
    /// # Errors
    ///
    /// Returns [`CallError::Unavailable`] if the index is not applied in time. The query can be retried on any server.
    pub async fn query_after(&self, index: Index, query: S::Query) -> Result<S::Reply, CallError> {
        let (began, mut watch) = (Instant::now(), self.watch());
        let reached = watch.until(|it| it.applied >= index);
        match self.0.handle.within(began, self.0.options.bounds.request_timeout, reached).await {
            Ok(Some(_)) => self.read(began, query).await,
            Ok(None) | Err(CallError::Stopped) => Err(CallError::Stopped),
            Err(_) => Err(CallError::Unavailable),
        }
    }

    async fn read(&self, began: Instant, query: S::Query) -> Result<S::Reply, CallError> {
        let Shared { handle, reader, options, .. } = &*self.0;
        let _pass =
            handle.within(began, options.bounds.request_timeout, reader.gate.pass()).await?;
        self.query_stale(query)
    }

    /// Queries this server's current state without contacting other servers. The result can be **arbitrarily stale**
    /// and, after a restart, older than an earlier read. The future yields while a command is being applied.
    ///
    /// # Errors
    ///
    /// Fails if the server has stopped or diverged, or if one command holds the state for the whole timeout.
    pub async fn query_local(&self, query: S::Query) -> Result<S::Reply, CallError> {
        self.read(Instant::now(), query).await
    }

    /// The blocking version of [`query_local`](Service::query_local). In async code it can deadlock the runtime, if `apply`
    /// waits for one of its tasks.
    ///
    /// # Errors
    ///
    /// Fails if the server has stopped, or its state has diverged from the majority or is
    /// [unconfirmed](CallError::Unconfirmed).
    pub fn query_stale(&self, query: S::Query) -> Result<S::Reply, CallError> {
        if self.0.watch.has_ended() {
            return Err(CallError::Stopped);
        }
        if self.0.watch.now().differs {
            return Err(CallError::Differs);
        }
        self.0.reader.read(query)
    }

    /// Subscribes to the commands that this server applies from now on. Right after startup, these include commands
    /// replayed from the log.
    ///
    /// After the first subscription, the server buffers its latest 65,536 commands, up to 64 MiB (less under a small memory budget) including their
    /// answers. A subscriber that falls further behind receives a [gap](crate::Event::Gap).
    pub fn subscribe(&self) -> Subscription<S> {
        self.0.reader.feed.subscribe(None, self.0.handle.log_reader())
    }

    /// Resumes a [subscription](Service::subscribe) after an index that it reached on this or another server. Commands that
    /// are not buffered are read from the log, so there is a gap only if they are compacted too. Their answers may be missing.
    pub fn subscribe_after(&self, index: Index) -> Subscription<S> {
        self.0.reader.feed.subscribe(Some(index), self.0.handle.log_reader())
    }

    /// Runs a task each time this server becomes leader, after it has applied everything that earlier leaders
    /// committed. The task is dropped when the server learns that it lost leadership. Returns when the server stops.
    ///
    /// This is not a distributed lock: the task of a partitioned or paused leader can overlap with the next leader's.
    pub async fn while_leader<F: Future<Output = ()>>(&self, mut task: impl FnMut() -> F) {
        let mut watch = self.watch();
        while let Some(elected) = watch.until(|it| it.role == Role::Leader).await {
            let lead = async {
                if self.confirm_leadership().await {
                    task().await;
                }
                std::future::pending::<()>().await;
            };
            tokio::select! {
                biased;
                deposed = watch.until(|it| it.role != Role::Leader || it.term != elected.term) => {
                    if deposed.is_none() {
                        return;
                    }
                }
                () = lead => {}
            }
        }
    }

    /// Waits until a majority has confirmed this server as the leader. Returns false if it stops before.
    async fn confirm_leadership(&self) -> bool {
        let handle = &self.0.handle;
        while handle.read_barrier().await.is_err() {
            if handle.next_tick().await.is_err() {
                return false;
            }
        }
        true
    }

    /// Returns the id of this server.
    pub fn id(&self) -> u64 {
        self.0.options.id.0
    }

    /// Returns the id and address of each member, including learners, according to this server's log.
    pub fn members(&self) -> BTreeMap<u64, String> {
        let addresses = self.0.handle.members().addresses(&self.0.options.founders);
        addresses.into_iter().map(|(id, address)| (id.0, address)).collect()
    }

    /// Returns a [`Watch`] for this server's role, leader, membership, applied index and removal from the cluster.
    pub fn watch(&self) -> Watch {
        self.0.handle.watch()
    }

    /// Joins the cluster if this server is not yet a member, and waits until it is ready: it is a voter and has applied
    /// everything committed before the call.
    ///
    /// This is safe to call after every start. It requires a quorum, even on an initial member. With
    /// [discovery](crate::Config::discover), it also removes the previous id of a server that lost its disk.
    ///
    /// # Errors
    ///
    /// Fails if the server [was removed](raft_node::MemberChangeError::WasRemoved), is [fenced](CallError::Fenced), or its peers
    /// [reject](CallError::Refused) it. Also fails when `timeout` expires, because no initial member
    /// remains in the cluster, there is no quorum, or catching up takes longer. You can retry after a timeout.
    pub async fn join(&self, timeout: Duration) -> Result<(), CallError> {
        let Shared { handle, options, .. } = &*self.0;
        let Options { id, address, founders, .. } = &options.0;
        if options.seeds.is_some() {
            return handle.join_discovered(*id, timeout).await;
        }
        let address = Address { peer: address.clone(), client: String::new() };
        handle.join(*id, (!founders.contains_key(id)).then_some(address), timeout).await
    }

    /// Adds another server, and waits until it is a voter. The new member must already be running, started with an
    /// empty data directory and an unused id.
    ///
    /// # Errors
    ///
    /// Fails if the address is invalid, the id was used before, or `timeout` expires. After [`CallError::Unknown`], the
    /// server may remain a learner until it is added again or removed.
    pub async fn add_server(
        &self,
        id: u64,
        address: &str,
        timeout: Duration,
    ) -> Result<(), CallError> {
        // Excessive length has an error of its own.
        if self.0.options.transport.is_none() && address.len() <= MAX_ADDRESS {
            let parsed = HostPort::parse(address).and_then(HostPort::dialable);
            if let Some(warning) =
                parsed.map_err(|it| CallError::InvalidAddress(it.to_string()))?.warning()
            {
                tracing::warn!("{warning}");
            }
        }
        let address = Address { peer: address.to_owned(), client: String::new() };
        self.0.handle.add_voter(NodeId(id), address, timeout).await
    }

    /// Permanently removes a member, which may be this server.
    ///
    /// # Errors
    ///
    /// Fails if `id` is not a member, or the remaining servers would have no reachable quorum. [`CallError::Unknown`]
    /// is the only error after which the removal may still take effect.
    pub async fn remove_server(&self, id: u64) -> Result<(), CallError> {
        self.0.handle.remove_member(NodeId(id)).await
    }

    /// Takes a snapshot now, and returns its last index once it is durable. There is no timeout.
    ///
    /// Servers also take snapshots automatically. Log compaction happens later, when no follower needs the entries;
    /// until then, a restart still replays the log.
    ///
    /// # Errors
    ///
    /// Returns [`CallError::Snapshot`], with the reason, if the snapshot was not stored.
    pub async fn snapshot(&self) -> Result<Index, CallError> {
        self.0.handle.snapshot().await
    }

    /// Returns the active alarms: problems with members that need an operator. Servers run periodic consistency checks,
    /// and one that has [diverged](Alarm::Differs) stops serving queries.
    pub async fn alarms(&self) -> Vec<(NodeId, Alarm)> {
        self.0.handle.status().await;
        self.0.handle.alarms()
    }

    /// Returns the underlying node, for detailed status and leadership transfer.
    pub fn node(&self) -> &NodeHandle {
        &self.0.validating
    }
}
