//! The log store, the state machine and the network of a node, all in memory.

use std::io::Cursor;
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use itertools::Itertools;
use openraft::error::{InstallSnapshotError, NetworkError, RPCError, RaftError};
use openraft::raft::{self as rpc, AppendEntriesRequest as Append, VoteRequest, VoteResponse};
use openraft::storage::{LogFlushed, LogState, RaftLogStorage, RaftStateMachine};
use openraft::{EmptyNode, Entry, EntryPayload, LogId, Snapshot, Vote, network::RPCOption};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio::sync::oneshot;

openraft::declare_raft_types!(pub(crate) Types: D = String, R = (), Node = EmptyNode);

type Stored<T = ()> = Result<T, openraft::StorageError<u64>>;
type Reply<T, E = RaftError<u64>> = Result<T, RPCError<u64, EmptyNode, E>>;
type Members = openraft::StoredMembership<u64, EmptyNode>;
type Meta = openraft::SnapshotMeta<u64, EmptyNode>;
type Log = Vec<Entry<Types>>;
type Done = LogFlushed<Types>;
pub(crate) type Appended = rpc::AppendEntriesResponse<u64>;

#[derive(Clone, Default, Serialize)]
pub(crate) struct Disk {
    pub(crate) vote: Vote<u64>,
    /// The paper's vote. Openraft replaces it by the vote of the leader that won.
    pub(crate) cast: Vote<u64>,
    pub(crate) log: Vec<Entry<Types>>,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Request {
    Vote(VoteRequest<u64>),
    Append(Append<Types>),
}

pub(crate) struct Call {
    pub(crate) request: Request,
    pub(crate) vote: Vote<u64>,
    /// The commit index and the last index that wait in the replication task behind this call.
    pub(crate) queued: (Option<u64>, Option<u64>),
    pub(crate) answer: oneshot::Sender<String>,
}

#[derive(Default)]
pub(crate) struct World {
    pub(crate) disk: Disk,
    /// The disk before each write of the last input.
    pub(crate) earlier: Vec<Disk>,
    pub(crate) commands: Vec<String>,
    pub(crate) calls: std::collections::BTreeMap<raft_driver::Call, Call>,
    pub(crate) out: raft_driver::Output,
    pub(crate) panicked: bool,
}

/// A task's access to the world, and the server that it calls.
#[derive(Clone, Default)]
pub(crate) struct Io(Arc<Mutex<World>>, u64);

impl Io {
    pub(crate) fn world(&self) -> MutexGuard<'_, World> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self, change: impl FnOnce(&mut Disk)) {
        let world = &mut *self.world();
        world.earlier.push(world.disk.clone());
        world.out.write();
        change(&mut world.disk);
    }

    async fn call<T: DeserializeOwned>(
        &self,
        vote: Vote<u64>,
        rpc: Request,
        text: &str,
    ) -> Reply<T> {
        let (to, message, (answer, answered)) = (self.1, json(&rpc), oneshot::channel());
        self.world().out.send(to, &message).term(vote.leader_id.term).text(text);
        let call = Call { request: rpc, vote, queued: (None, None), answer };
        self.world().calls.insert(raft_driver::Call { to, message }, call);
        let answer = answered.await.unwrap_or_default();
        Ok(serde_json::from_str(&answer).map_err(|error| NetworkError::new(&error))?)
    }
}

impl Drop for Io {
    /// Tokio hides the panic of a task, but the task drops its `Io` on the way.
    fn drop(&mut self) {
        self.world().panicked |= std::thread::panicking();
    }
}

pub(crate) fn json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("openraft's types fit JSON")
}

pub(crate) fn entry(entry: &Entry<Types>) -> raft_driver::Entry {
    match &entry.payload {
        EntryPayload::Normal(text) => {
            raft_driver::Entry::command(entry.log_id.leader_id.term, text)
        }
        _ => raft_driver::Entry::blank(entry.log_id.leader_id.term),
    }
}

pub(crate) fn position(id: Option<LogId<u64>>) -> raft_driver::Position {
    let LogId { index, leader_id } = id.unwrap_or_default();
    raft_driver::Position { index, term: leader_id.term }
}

impl openraft::RaftNetworkFactory<Types> for Io {
    type Network = Io;
    async fn new_client(&mut self, target: u64, _: &EmptyNode) -> Io {
        Io(self.0.clone(), target)
    }
}

impl openraft::RaftNetwork<Types> for Io {
    async fn vote(&mut self, rpc: VoteRequest<u64>, _: RPCOption) -> Reply<VoteResponse<u64>> {
        let text = format!("vote? t{} log {}", rpc.vote.leader_id.term, position(rpc.last_log_id));
        self.call(rpc.vote, Request::Vote(rpc), &text).await
    }
    async fn append_entries(&mut self, rpc: Append<Types>, _: RPCOption) -> Reply<Appended> {
        let (term, commit) = (rpc.vote.leader_id.term, position(rpc.leader_commit).index);
        let entries = rpc.entries.iter().filter(|e| e.log_id.index > 0).map(entry).join(" ");
        let text = format!("append t{term} {}+[{entries}] c{commit}", position(rpc.prev_log_id));
        self.call(rpc.vote, Request::Append(rpc), &text).await
    }
    async fn install_snapshot(
        &mut self,
        _: rpc::InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> Reply<rpc::InstallSnapshotResponse<u64>, RaftError<u64, InstallSnapshotError>> {
        unreachable!("snapshots are off")
    }
}

impl openraft::RaftLogReader<Types> for Io {
    async fn try_get_log_entries<R: RangeBounds<u64>>(&mut self, range: R) -> Stored<Log> {
        Ok(self
            .world()
            .disk
            .log
            .iter()
            .filter(|e| range.contains(&e.log_id.index))
            .cloned()
            .collect())
    }
}

impl RaftLogStorage<Types> for Io {
    type LogReader = Io;
    async fn get_log_state(&mut self) -> Stored<LogState<Types>> {
        let last_log_id = self.world().disk.log.last().map(|entry| entry.log_id);
        Ok(LogState { last_purged_log_id: None, last_log_id })
    }
    async fn get_log_reader(&mut self) -> Io {
        self.clone()
    }
    async fn save_vote(&mut self, &vote: &Vote<u64>) -> Stored {
        self.write(|d| (d.vote, d.cast) = (vote, if vote.committed { d.cast } else { vote }));
        Ok(())
    }
    async fn read_vote(&mut self) -> Stored<Option<Vote<u64>>> {
        Ok(Some(self.world().disk.vote))
    }
    async fn append<I: IntoIterator<Item = Entry<Types>>>(&mut self, new: I, done: Done) -> Stored {
        self.write(|disk| disk.log.extend(new));
        done.log_io_completed(Ok(()));
        Ok(())
    }
    async fn truncate(&mut self, from: LogId<u64>) -> Stored {
        self.write(|disk| disk.log.retain(|entry| entry.log_id.index < from.index));
        Ok(())
    }
    async fn purge(&mut self, _: LogId<u64>) -> Stored {
        unreachable!("snapshots are off")
    }
}

impl RaftStateMachine<Types> for Io {
    type SnapshotBuilder = Io;
    async fn applied_state(&mut self) -> Stored<(Option<LogId<u64>>, Members)> {
        Ok(Default::default()) // Only a start asks, and the state machine is empty then.
    }
    async fn apply<I: IntoIterator<Item = Entry<Types>>>(&mut self, entries: I) -> Stored<Vec<()>> {
        Ok(entries.into_iter().map(|e| self.world().commands.extend(entry(&e).command)).collect())
    }
    async fn get_snapshot_builder(&mut self) -> Io {
        self.clone()
    }
    async fn begin_receiving_snapshot(&mut self) -> Stored<Box<Cursor<Vec<u8>>>> {
        unreachable!("snapshots are off")
    }
    async fn install_snapshot(&mut self, _: &Meta, _: Box<Cursor<Vec<u8>>>) -> Stored {
        unreachable!("snapshots are off")
    }
    async fn get_current_snapshot(&mut self) -> Stored<Option<Snapshot<Types>>> {
        Ok(None)
    }
}

impl openraft::RaftSnapshotBuilder<Types> for Io {
    async fn build_snapshot(&mut self) -> Stored<Snapshot<Types>> {
        unreachable!("snapshots are off")
    }
}
