//! Nodes in this process, on loopback.

use std::collections::BTreeMap;

use raft_core::{Bytes, NodeId};
use raft_node::{NodeError, NodeHandle, NodeStatus, Options, RunningNode};
use raft_testing::{Ports, WAIT_TIMEOUT, wait_for};
use tempfile::TempDir;

use super::bank::{Accounts, Bank};

/// A request that is never answered fails its test, and does not hang it.
pub(crate) fn block_on<T>(work: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    runtime.block_on(async { tokio::time::timeout(WAIT_TIMEOUT, work).await }).expect("an answer")
}

pub(crate) struct Cluster {
    /// First, so that they stop before their data are removed.
    pub(crate) nodes: BTreeMap<NodeId, RunningNode>,
    pub(crate) banks: BTreeMap<NodeId, Bank>,
    founders: u64,
    tune: fn(&mut Options),
    ports: Ports,
    home: TempDir,
}

impl Cluster {
    pub(crate) fn of(founders: u64) -> Cluster {
        Cluster::tuned(founders, |_| {})
    }

    pub(crate) fn tuned(founders: u64, tune: fn(&mut Options)) -> Cluster {
        let (ports, home) = (Ports::reserve(), tempfile::tempdir().unwrap());
        let (nodes, banks) = Default::default();
        let mut cluster = Cluster { nodes, banks, founders, tune, ports, home };
        (1..=founders).for_each(|id| cluster.create(NodeId(id)));
        cluster
    }

    pub(crate) fn address(&self, id: NodeId) -> String {
        format!("127.0.0.1:{}", self.ports.at(id.0.try_into().unwrap()))
    }

    fn options(&self, id: NodeId) -> Options {
        let founders = (1..=self.founders).map(NodeId).map(|id| (id, self.address(id))).collect();
        let (listen, data) = (self.address(id), self.home.path().join(id.to_string()));
        let mut options = Options::new("test", id, founders, listen.parse().unwrap(), data);
        (self.tune)(&mut options);
        options
    }

    pub(crate) fn create(&mut self, id: NodeId) {
        RunningNode::create_data(&self.options(id)).unwrap();
        self.banks.insert(id, Bank::default());
        self.start(id);
    }

    pub(crate) fn start(&mut self, id: NodeId) {
        let node = RunningNode::start(self.options(id), self.banks[&id].reopened());
        self.nodes.insert(id, node.unwrap());
    }

    pub(crate) fn stop(&mut self, id: NodeId) -> Result<(), NodeError> {
        block_on(self.handle(id).shutdown());
        self.nodes.remove(&id).unwrap().join()
    }

    pub(crate) fn handle(&self, id: NodeId) -> &NodeHandle {
        &self.nodes[&id].handle
    }

    /// Returns none if the server has stopped.
    pub(crate) fn status(&self, id: NodeId) -> Option<NodeStatus> {
        block_on(self.handle(id).status())
    }

    /// Proposes until a command is answered. Returns the server that has answered.
    pub(crate) fn commit(&self, command: &[u8]) -> NodeId {
        let propose = |id: &NodeId| self.handle(*id).propose(Bytes::from(command.to_vec()));
        wait_for("an answer", || {
            self.nodes.keys().copied().find(|id| block_on(propose(id)).is_ok())
        })
    }

    /// Waits until the log of a server begins at a new snapshot.
    pub(crate) fn compact(&self, id: NodeId) {
        let index = block_on(self.handle(id).take_snapshot()).unwrap();
        wait_for("the snapshot", || self.status(id).filter(|it| it.snapshot_index >= index));
    }

    /// Commits a command, and returns the states of the running servers when all have applied as much.
    pub(crate) fn states(&self) -> Vec<Accounts> {
        self.commit(b"last");
        wait_for("one index", || {
            let all: Vec<_> = self.nodes.keys().map(|id| self.banks[id].lock().memory).collect();
            let is_done = |(id, state): (&NodeId, &Accounts)| {
                self.status(*id).is_some_and(|it| it.applied_index == it.last_index)
                    && self.banks[id].lock().memory == *state
                    && state.applied == all[0].applied
            };
            self.nodes.keys().zip(&all).all(is_done).then_some(all)
        })
    }
}
