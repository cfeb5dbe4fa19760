//! One running server of a service, and its calls.

mod background;
mod disaster_recovery;
mod lifecycle;

use std::collections::BTreeMap;
use std::fmt;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use raft_core::{Index, NodeId};
use raft_node::discovery::Seat;
use raft_node::{Address, Alarm, CallError, Name, NodeHandle, Options, Role, RunningNode, Watch};

use crate::encoding::{decode_known_fields, encode_command};
use crate::feed::Subscription;
use crate::replicated::Replicated;
use crate::shared_reader::SharedReader;

/// A server of a replicated service. Every call works at every server, and ends within 5 s unless it says otherwise.
///
/// Clones are cheap, and refer to the same server. It stops when the last one is dropped.
pub struct Service<S: Replicated>(Arc<Shared<S>>);

struct Shared<S: Replicated> {
    /// They are only read. Their certificates would keep a service out of `catch_unwind`.
    options: AssertUnwindSafe<Options>,
    /// The result of discovery, if the server uses that.
    seat: Option<Seat>,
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
        f.debug_struct("Service").field("id", &self.0.options.id).finish_non_exhaustive()
    }
}

impl<S: Replicated> Service<S> {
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

    /// Does what [`submit`](Service::submit) does, or [`submit_as`](Service::submit_as) with a name, and also returns the
    /// index at which the command was applied. A retry gets the same index.
    ///
    /// # Errors
    ///
    /// As for those. While the leader runs a release without this call, the error is [`CallError::AnswerLost`].
    pub async fn submit_indexed(
        &self,
        name: Option<Name>,
        command: S::Command,
    ) -> Result<(Index, S::Answer), CallError> {
        let bytes = encode_command(command)?;
        let (index, answer) = self.0.handle.submit_indexed(name, bytes).await?;
        Ok((index, decode_known_fields(answer.as_slice()).map_err(|_| CallError::AnswerLost)?))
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
        let began = Instant::now();
        self.0.handle.follower_read_barrier().await?;
        self.read(began, query).await
    }

    /// Reads the state of this server when that has reached `index`, without a word to the others. With the index of its
    /// last command, a client reads its own writes at any server. Later commands of others may be missing.
    ///
    /// # Errors
    ///
    /// [`CallError::Unavailable`] if the index is not reached in time. The query can be tried again at any server.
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

    /// Subscribes to the commands that this server applies from now on. Right after a start, that includes old ones.
    ///
    /// From the first subscription on, the server keeps its latest 65,536 commands, or 64 MiB with their answers. A
    /// subscriber that falls further behind gets a [gap](crate::Event::Gap).
    pub fn subscribe(&self) -> Subscription<S> {
        self.0.reader.feed.subscribe(None)
    }

    /// Resumes a [subscription](Service::subscribe) after an index that it has reached, at this server or at another. It
    /// begins with a gap if the commands since then are not kept.
    pub fn subscribe_after(&self, index: Index) -> Subscription<S> {
        self.0.reader.feed.subscribe(Some(index))
    }

    /// Runs a task each time that this server becomes the leader, once it has applied all that earlier leaders committed.
    /// The task is dropped when the server learns that it no longer leads. Returns when the server has stopped.
    ///
    /// This is no lock: a leader that is cut off or paused runs its task beside the next one for a while.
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

    /// Returns the id and the address of each member, by this server's log. Learners are included.
    pub fn members(&self) -> BTreeMap<u64, String> {
        let addresses = self.0.handle.members().addresses(&self.0.options.founders);
        addresses.into_iter().map(|(id, address)| (id.0, address)).collect()
    }

    /// Returns a watch of this server's role, its leader, the members, its applied index, and its own removal.
    pub fn watch(&self) -> Watch {
        self.0.handle.watch()
    }

    /// Makes this server a member if it is none, and returns when it can serve: it votes, and has applied all that was
    /// committed before the call. A program can call this after every start. It needs a majority, also at a founder.
    /// With [discovery](crate::Config::discover), it also removes the former self of a server that has lost its disk.
    ///
    /// # Errors
    ///
    /// The server [was removed](raft_node::MemberChangeError::WasRemoved), or the others [refuse](CallError::Refused) it.
    /// Or `patience` has passed: no founder is a member any more, no majority runs, or the state takes longer to arrive.
    /// Then the call can be repeated.
    pub async fn join(&self, patience: Duration) -> Result<(), CallError> {
        let Shared { handle, seat, options, .. } = &*self.0;
        let Options { id, address, founders, .. } = &options.0;
        if let Some(seat) = seat {
            return handle.take_seat(seat, address, patience).await;
        }
        let address = Address { peer: address.clone(), client: String::new() };
        handle.join(*id, (!founders.contains_key(id)).then_some(address), patience).await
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
}
