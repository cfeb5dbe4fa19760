//! Clusters on connectivity graphs: which graphs there are, that a leader stays on all of them, and what
//! happens without pre-vote or check quorum.

mod classes;
mod counterexamples;
mod mutants;
mod orders;
mod settles;

use raft_checker::cluster::Cluster;
use raft_core::{Bytes, LeaderStability, Limits, NodeId, Paper};
use raft_trace::{Action, ApplyMode, DiskMode, Settings};

fn settings(servers: u64, stability: LeaderStability) -> Settings {
    Settings {
        spares: 0,
        limits: Limits { batch: 1, window: 2, reads: 8 },
        stability,
        disk: DiskMode::Atomic,
        apply: ApplyMode::AtOnce,
        ..Settings::of_servers(servers)
    }
}

const PLAIN: LeaderStability = LeaderStability::off();
const PRE_VOTE_ALONE: LeaderStability = LeaderStability { pre_vote: true, check_quorum: false };
const CHECK_QUORUM_ALONE: LeaderStability = LeaderStability { pre_vote: false, check_quorum: true };
const BOTH: LeaderStability = LeaderStability { pre_vote: true, check_quorum: true };

/// A run in which the servers of one group at a time can talk to each other.
#[derive(Clone)]
struct Run {
    settings: Settings,
    cluster: Cluster,
}

impl Run {
    fn start(servers: u64, stability: LeaderStability) -> Run {
        let settings = settings(servers, stability);
        let cluster = Cluster::boot(&settings, &Paper);
        Run { settings, cluster }
    }

    fn act(&mut self, action: &Action) {
        self.cluster.act(&self.settings, &Paper, action).expect("it is possible");
    }

    /// Delivers all messages within a group, and loses all others.
    fn deliver_within(&mut self, group: &[u64]) {
        let is_member = |id: NodeId| group.contains(&id.0);
        while let Some(envelope) = self.cluster.network.keys().next().cloned() {
            let within = is_member(envelope.from) && is_member(envelope.to);
            let arrives = if within { Action::Deliver } else { Action::Drop };
            self.act(&arrives(envelope));
        }
    }

    /// Lets the first server of a group become leader with the votes of the others, which have lost contact
    /// with their leader. A leader among them hears from nobody and steps down.
    fn elect(mut self, group: &[u64]) -> Run {
        for server in group.iter().map(|id| NodeId(*id)) {
            self.act(&Action::LeaderSilent { server });
            self.act(&Action::CheckQuorum { server });
            self.act(&Action::CheckQuorum { server });
        }
        let server = NodeId(group[0]);
        // The first attempts may tell it of a later term.
        for _ in 0..3 {
            if !self.leads(group[0]) {
                self.act(&Action::ElectionTimeout { server });
                self.deliver_within(group);
            }
        }
        assert!(self.leads(group[0]), "{server} wins");
        self
    }

    /// Lets a leader step down, because it hears from nobody.
    fn step_down(mut self, id: u64) -> Run {
        for _ in 0..2 {
            self.act(&Action::CheckQuorum { server: NodeId(id) });
        }
        assert!(!self.leads(id));
        self
    }

    /// Lets the leader of a group commit a command.
    fn commit(mut self, group: &[u64]) -> Run {
        let server = NodeId(group[0]);
        self.act(&Action::Propose { server, command: Bytes::from("x") });
        self.deliver_within(group);
        self
    }

    /// Lets a server enter the next term as a candidate, with pre-votes of a group. Nobody gets its requests
    /// for votes.
    fn enter_term(mut self, group: &[u64]) -> Run {
        let (server, term) = (NodeId(group[0]), self.term(group[0]));
        self.act(&Action::ElectionTimeout { server });
        while self.term(group[0]) == term {
            let (envelope, _) = self.cluster.network.first_key_value().expect("it is asking");
            let envelope = envelope.clone();
            self.act(&Action::Deliver(envelope));
        }
        self.cluster.network.clear();
        self
    }

    fn leads(&self, id: u64) -> bool {
        self.cluster.server(NodeId(id)).expect("it is one of them").is_leader()
    }

    fn term(&self, id: u64) -> u64 {
        self.cluster.server(NodeId(id)).expect("it is one of them").current_term().0
    }
}
