//! A cluster of nodes that keep logs, controlled by a test. The test decides when a message is
//! delivered, lost or repeated, when a write becomes durable, and when an entry is applied.

use std::collections::BTreeSet;

use raft_core::{
    Bytes, Config, Index, Input, LeaderStability, Limits, Message, NodeId, PersistentState, ReadId,
};
use raft_trace::NodeRecord;

use super::server::{Logged, Server};

/// A message on the network.
#[derive(Clone, Debug)]
pub(crate) struct Sent {
    pub(crate) from: NodeId,
    pub(crate) to: NodeId,
    pub(crate) message: Message,
}

pub(crate) struct Member {
    server: Server,
    pub(crate) log: Vec<Logged>,
}

pub(crate) struct Cluster {
    pub(crate) members: Vec<Member>,
    pub(crate) network: Vec<Sent>,
    reads: u64,
}

impl Cluster {
    pub(crate) fn new(servers: u64) -> Cluster {
        let voters: BTreeSet<NodeId> = (1..=servers).map(NodeId).collect();
        let limits = Limits { batch: 2, window: 4, reads: 2 };
        let config = |id: &NodeId| Config {
            id: *id,
            voters: voters.clone(),
            limits,
            stability: LeaderStability::off(),
            variant: raft_core::Variant::default(),
        };
        let started = voters
            .iter()
            .map(|id| Server::start(config(id), PersistentState::default(), Index::ZERO));
        let members = started.map(|(server, start)| Member { server, log: vec![start] }).collect();
        Cluster { members, network: Vec::new(), reads: 0 }
    }

    /// Creates a cluster in which a server has won an election, and nothing is in flight.
    pub(crate) fn led_by(leader: usize, servers: u64) -> Cluster {
        let mut cluster = Cluster::new(servers);
        cluster.input(leader, Input::ElectionTimeout);
        cluster.settle();
        cluster
    }

    pub(crate) fn input(&mut self, server: usize, input: Input) {
        let member = &mut self.members[server];
        let (from, logged) = (member.server.node.id(), member.server.input(input));
        let left = logged.left.iter().cloned();
        self.network.extend(left.map(|(to, message)| Sent { from, to, message }));
        member.log.push(logged);
    }

    pub(crate) fn propose(&mut self, server: usize, command: &str) {
        self.input(server, Input::Propose { commands: vec![Bytes::from(command)] });
    }

    pub(crate) fn read(&mut self, server: usize) {
        self.reads += 1;
        self.input(server, Input::Read { id: ReadId(self.reads) });
    }

    /// Delivers a message of the network. With `again`, a copy stays in the network.
    pub(crate) fn deliver(&mut self, place: usize, again: bool) {
        let Sent { from, to, message } =
            if again { self.network[place].clone() } else { self.network.remove(place) };
        let server = usize::try_from(to.0 - 1).expect("a small number");
        self.input(server, Input::Receive { from, message });
    }

    /// Makes all writes of a server durable.
    pub(crate) fn sync(&mut self, server: usize) {
        if let Some(report) = self.members[server].server.sync(usize::MAX) {
            self.input(server, report);
        }
    }

    pub(crate) fn apply(&mut self, server: usize) {
        if let Some(report) = self.members[server].server.apply(|all| all) {
            self.input(server, report);
        }
    }

    /// Reports to a server that a snapshot of its applied entries is stored.
    pub(crate) fn snapshot(&mut self, server: usize) {
        let node = &self.members[server].server.node;
        let index = node.last_applied;
        if index > node.log.base().index {
            let handle = Bytes::from(format!("s{index}").as_str());
            self.input(server, Input::SnapshotTaken { index, handle });
        }
    }

    /// Crashes a server, which loses everything that is not durable, and starts it again.
    pub(crate) fn restart(&mut self, server: usize) {
        let Member { server, log } = &mut self.members[server];
        // The snapshot is loaded if the state machine is behind it.
        let applied = server.applied.max(server.disk.log.base().index);
        let (restarted, start) =
            Server::start(server.node.config.clone(), server.disk.clone(), applied);
        *server = restarted;
        log.push(start);
    }

    /// Runs the cluster until nothing can happen without a timer or a client.
    pub(crate) fn settle(&mut self) {
        loop {
            let before: usize = self.members.iter().map(|member| member.log.len()).sum();
            for server in 0..self.members.len() {
                self.sync(server);
                self.apply(server);
            }
            if !self.network.is_empty() {
                self.deliver(0, false);
            }
            if self.members.iter().map(|member| member.log.len()).sum::<usize>() == before {
                return;
            }
        }
    }

    /// Returns the log of each server.
    pub(crate) fn logs(&self) -> Vec<Vec<NodeRecord>> {
        let records = |log: &[Logged]| log.iter().map(|logged| logged.record.clone()).collect();
        self.members.iter().map(|member| records(&member.log)).collect()
    }
}
