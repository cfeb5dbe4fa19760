//! The nodes of a service in the deterministic simulation, under conditions that `check` does not draw because they
//! say nothing about a user's state.

mod catching_up;
mod fleet;
mod founding;
mod monitor;
mod recovery;
mod replacing;
mod results;
mod slow_links;
mod snapshot_files;
mod speeds;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, RwLock};
use std::time::Duration;

use checked_raft::disk::Entry;
use checked_raft::{CallError, NodeId, Replicated, State, encode};
use raft_core::Node;
use raft_node_core::startup::start_with_sessions;
use raft_node_core::{Call, Reply};
use raft_testbed::application::{Application, ExchangeId, Start};
use raft_testbed::cluster::{Cluster, Options};
use raft_testbed::failure::Failure;
use raft_testbed::routed::Routed;
use raft_testbed::server::{Running, Setup, startup};
use rand::SeedableRng;
use rand::rngs::SmallRng;
use serde::{Deserialize, Serialize};

const MS: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);

/// The number of a command whose padding stays in the state.
const BALLAST: u64 = u64::MAX;

/// The numbers of the commands that were applied, and ballast.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Journal(Vec<u64>, String);

impl State for Journal {
    /// A number, padding, and the length of the answer.
    type Command = (u64, String, usize);
    type Answer = String;
    type Query = ();
    type Reply = Vec<u64>;

    fn apply(&mut self, (number, padding, answer): (u64, String, usize)) -> String {
        self.0.push(number);
        if number == BALLAST {
            self.1 += &padding;
        }
        "a".repeat(answer)
    }

    fn query(&self, (): ()) -> Vec<u64> {
        self.0.clone()
    }
}

fn command(number: u64, bytes: usize, answer_bytes: usize) -> Call {
    Call::Command(None, encode(&(number, "c".repeat(bytes), answer_bytes)).unwrap())
}

/// Has the contacts of the servers that have used discovery.
struct Journals(BTreeMap<NodeId, BTreeSet<NodeId>>);

impl Application for Journals {
    type Machine = Arc<RwLock<Journal>>;
    type Reference = ();
    type Frontend = Routed;
    type Query = ();
    type Reply = Vec<u64>;

    fn new(_: u64, _: u64) -> Result<Journals, Failure> {
        Ok(Journals([].into()))
    }

    fn start(&mut self, start: Start<'_>) -> Result<(Running<Self::Machine>, Routed), Failure> {
        let Start { setup, disk, now, seed, observer } = start;
        let (machine, reader) = Journal::open(disk.root())?;
        let directory = disk.root().directory("node")?;
        let started = start_with_sessions(&directory, &startup(setup, seed), machine, 1000)?;
        let running = Running::new(setup, started, reader, now, seed, Some(observer));
        let founders = self.0.get(&setup.id).unwrap_or(&setup.founders).clone();
        Ok((running, Routed::new(&Setup { founders, ..setup.clone() }, seed)))
    }

    fn query(reader: &Self::Machine, (): &()) -> Result<Vec<u64>, Failure> {
        Journal::read(reader, ())
    }

    fn reference(&self, _: &[Entry]) {}
}

/// A cluster, and the results of its calls.
struct Run {
    cluster: Cluster<Journals>,
    random: SmallRng,
    results: BTreeMap<ExchangeId, Result<Reply, CallError>>,
}

impl Run {
    /// Returns a cluster that has elected its first leader.
    fn new(options: Options) -> Run {
        println!("seed {}", options.seed);
        let random = SmallRng::seed_from_u64(options.seed);
        let mut run = Run { cluster: Cluster::new(options).unwrap(), random, results: [].into() };
        run.cluster.batch_for_followers();
        run.pass(SECOND);
        run
    }

    fn pass(&mut self, time: Duration) {
        self.cluster.run_for(time).unwrap();
        assert_eq!(self.cluster.broken(), None);
        let answered = self.cluster.take_answered().into_iter();
        self.results.extend(answered.map(|it| (it.exchange, it.response.0)));
    }

    fn begin(&mut self, server: NodeId, call: &Call) -> ExchangeId {
        self.cluster.request(server, call).unwrap().expect("the server runs")
    }

    /// Waits for the end of a call. The cluster complains if that is late.
    fn result(&mut self, call: ExchangeId) -> Result<Reply, CallError> {
        while !self.results.contains_key(&call) {
            self.pass(MS);
        }
        self.results[&call].clone()
    }

    fn call(&mut self, server: NodeId, call: &Call) -> Result<Reply, CallError> {
        let call = self.begin(server, call);
        self.result(call)
    }

    fn node(&self, server: NodeId) -> &Node {
        self.cluster.running(server).unwrap().replica.stepper().node()
    }

    /// Returns the leader, and then the followers.
    fn servers<const N: usize>(&self) -> [NodeId; N] {
        let leader = self.cluster.leaders()[0].0;
        std::array::from_fn(|step| NodeId((leader - 1 + step as u64) % N as u64 + 1))
    }
}
