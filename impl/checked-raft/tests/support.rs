//! A state that counts, and servers in this process.

use std::collections::BTreeMap;

use checked_raft::node::{Options, RunningNode};
use checked_raft::{Config, NodeId, Replicated, Role, Service, State};
use raft_testing::{Ports, WAIT_TIMEOUT, wait_for};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

/// The sum of all commands.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Sum(pub(crate) u64);

impl State for Sum {
    type Command = u64;
    type Answer = u64;
    type Query = ();
    type Reply = u64;

    fn apply(&mut self, amount: u64) -> u64 {
        self.0 = self.0.checked_add(amount).expect("a sum that fits");
        self.0
    }

    fn query(&self, (): ()) -> u64 {
        self.0
    }
}

/// The ports and folders of a service.
pub(crate) struct Site {
    founders: u64,
    ports: Ports,
    pub(crate) home: TempDir,
}

impl Site {
    pub(crate) fn of(founders: u64) -> Site {
        Site { founders, ports: Ports::reserve(), home: tempfile::tempdir().unwrap() }
    }

    /// Gives every server another port. Returns the former ones, which no other test may get meanwhile.
    pub(crate) fn relocate(&mut self) -> Ports {
        std::mem::replace(&mut self.ports, Ports::reserve())
    }

    pub(crate) fn address(&self, id: u64) -> String {
        format!("127.0.0.1:{}", self.ports.at(id.try_into().unwrap()))
    }

    /// Calls wait long, because a busy machine can take seconds for an election.
    pub(crate) fn config(&self, id: u64) -> Config {
        let founders = (1..=self.founders).map(|id| (id, self.address(id)));
        let config = Config::new("test", id, self.home.path().join(id.to_string()), founders);
        config.address(self.address(id)).tune(|it| it.bounds.request_timeout = WAIT_TIMEOUT)
    }

    /// Returns a site whose initial members need no bootstrap, so a test can start them one by one.
    pub(crate) fn initialized(founders: u64) -> Site {
        let site = Site::of(founders);
        (1..=founders).for_each(|id| site.initialize(id));
        site
    }

    /// Creates the data of an initial member that has none, as `raftd init` does.
    pub(crate) fn initialize(&self, id: u64) {
        let data = self.home.path().join(id.to_string()).join("raft");
        if id <= self.founders && !data.exists() {
            let founders = (1..=self.founders).map(|id| (NodeId(id), self.address(id))).collect();
            let listen = self.address(id).parse().unwrap();
            RunningNode::create_data(&Options::new(
                "service test",
                NodeId(id),
                founders,
                listen,
                data,
            ))
            .unwrap();
        }
    }

    /// Starts one server, which needs no bootstrap.
    pub(crate) fn start<S: Replicated>(&self, id: u64) -> Service<S> {
        self.initialize(id);
        Service::start(self.config(id)).unwrap()
    }

    pub(crate) fn start_all<S: Replicated>(&self) -> BTreeMap<u64, Service<S>> {
        (1..=self.founders).map(|id| (id, self.start(id))).collect()
    }
}

pub(crate) fn leader<S: Replicated>(servers: &BTreeMap<u64, Service<S>>) -> u64 {
    let leads = |id: &u64| servers[id].watch().now().role == Role::Leader;
    wait_for("a leader", || servers.keys().copied().find(leads))
}
