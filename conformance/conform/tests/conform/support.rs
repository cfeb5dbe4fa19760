//! Traces and configurations for the tests.

use raft_checker::cluster::Cluster;
use raft_checker::config::{BoundedConfig, Catalog};
use raft_checker::control::Control;
use raft_conform::trace_replay::{BadTrace, ReplayCounts, replay};
use raft_conform::{Found, Progress};
use raft_core::{LeaderStability, Limits, NodeId, Paper};
use raft_kv_store::command::{Command, Operation};
use raft_trace::{Action, ApplyMode, ClusterTrace, DiskMode, Envelope, Settings};

pub(crate) fn config(name: &str) -> BoundedConfig {
    let catalog = Catalog::embedded().expect("the configurations are sound");
    catalog.find(name).expect("it is one of them")
}

pub(crate) fn replayed(trace: &ClusterTrace) -> Result<(ReplayCounts, Option<Found>), BadTrace> {
    replay(trace, &Control::default(), &Progress::default())
}

/// Checks that the servers of a trace behave like the model.
#[track_caller]
pub(crate) fn conforms(trace: &ClusterTrace) -> ReplayCounts {
    let (done, found) = replayed(trace).expect("the model can do it");
    assert!(found.is_none(), "{}: {found:#?}", trace.about);
    done
}

pub(crate) fn settings(servers: u64, disk: DiskMode, apply: ApplyMode) -> Settings {
    Settings {
        spares: 0,

        limits: Limits { batch: 1, window: 2, reads: 16 },
        stability: LeaderStability::off(),
        disk,
        apply,
        ..Settings::of_servers(servers)
    }
}

/// A cluster of the model, with a trace of its actions.
pub(crate) struct Author {
    pub(crate) cluster: Cluster,
    pub(crate) trace: ClusterTrace,
}

impl Author {
    pub(crate) fn of(settings: Settings) -> Author {
        let cluster = Cluster::boot(&settings, &Paper);
        let trace = ClusterTrace { settings, about: "A test.".to_owned(), actions: Vec::new() };
        Author { cluster, trace }
    }

    pub(crate) fn act(&mut self, action: Action) {
        let done = self.cluster.act(&self.trace.settings, &Paper, &action);
        done.unwrap_or_else(|reason| panic!("{action:?}: {reason}"));
        self.trace.actions.push(action);
    }

    /// Delivers messages until the network is empty.
    pub(crate) fn deliver_all(&mut self) {
        while let Some(envelope) = self.next() {
            self.act(Action::Deliver(envelope));
        }
    }

    fn lose_all(&mut self) {
        while let Some(envelope) = self.next() {
            self.act(Action::Drop(envelope));
        }
    }

    fn next(&self) -> Option<Envelope> {
        self.cluster.network.keys().next().cloned()
    }

    /// Makes n1 start an election, and delivers all messages.
    pub(crate) fn elect(&mut self) {
        self.act(Action::ElectionTimeout { server: NodeId(1) });
        self.deliver_all();
    }
}

/// Returns a trace in which a leader probes with a large command. Production leaves that out of a probe, and the model does
/// not. Commands of that size are outside of the scope of conformance.
pub(crate) fn large_probe() -> ClusterTrace {
    let mut author = Author::of(settings(3, DiskMode::Atomic, ApplyMode::AtOnce));
    author.elect();
    let server = NodeId(1);
    author.act(Action::Heartbeat { server });
    author.lose_all();
    let operation = Operation::Put { key: "key".into(), value: vec![b'x'; 1 << 17].into() };
    let command = Command { request: None, operation }.encode().expect("it is not too large");
    author.act(Action::Propose { server, command: command.into() });
    author.lose_all();
    author.act(Action::Heartbeat { server });
    author.deliver_all();
    author.trace
}
