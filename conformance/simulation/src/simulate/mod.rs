//! Runs whole clusters of production servers under faults, one seed at a time.
//!
//! A run has three parts. In the first part, faults occur; the seed determines which faults, and
//! when. In the second part, a majority is healed while the other servers stay broken, or are
//! connected with it in part. Within a bounded time, a leader must commit a new command: this is the
//! liveness that Raft promises.
//! In the third part, all servers are healed, and all members must reach the same state. The five
//! properties of the paper's Figure 3 are checked all along. Every request must be answered within its
//! time. The history of the clients, which use HTTP, must be linearizable.

pub mod plan;
mod record;
pub mod shrink;

use std::collections::BTreeMap;
use std::time::Duration;

use raft_core::{Bytes, LeaderStability, Limits, NodeId, Payload};
use raft_kv::command::{Command, Operation};
use raft_trace::{Action, NodeRecord};

use crate::clients::Clients;
use crate::cluster::checks::Broken;
use crate::cluster::{Cluster, Counters};
use crate::failure::Failure;
use plan::{Fault, Plan};
use raft_linearizability::{Answer, History, KvModel, Limit, Operation as Asked, check};

/// The lengths of the parts of a run.
#[derive(Clone, Copy, Debug)]
pub struct Length {
    /// The time during which faults occur.
    pub chaos: Duration,
    /// The time within which a majority must commit a new command.
    pub recovery: Duration,
    /// The time within which all servers must reach the same state.
    pub convergence: Duration,
}

impl Default for Length {
    fn default() -> Length {
        Length {
            chaos: Duration::from_secs(25),
            recovery: Duration::from_secs(10),
            convergence: Duration::from_secs(15),
        }
    }
}

/// The run of a seed, or a smaller variant of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Variant {
    /// The seed.
    pub seed: u64,
    /// The number of servers.
    pub servers: u64,
    /// The faults of the seed that are left out.
    pub without: Vec<Fault>,
    /// The greatest number of clients.
    pub clients: u64,
    /// The greatest number of keys that the clients share.
    pub keys: u64,
    /// The longest time during which faults occur.
    pub chaos: Duration,
    /// The number of a new draw of all random choices, except for the plan; 0 is the draw of the
    /// seed.
    pub chance: u64,
}

impl Variant {
    /// Returns the run of a seed.
    pub fn of(seed: u64, servers: u64) -> Variant {
        Variant {
            seed,
            servers,
            without: Vec::new(),
            clients: u64::MAX,
            keys: u64::MAX,
            chaos: Duration::MAX,
            chance: 0,
        }
    }

    fn plan(&self, length: Length, record: bool) -> Plan {
        let calm_at = length.chaos.min(self.chaos);
        let mut plan = Plan::new(self.seed, self.servers, calm_at, &self.without);
        plan.workload.clients = plan.workload.clients.min(self.clients);
        plan.workload.keys = plan.workload.keys.min(self.keys);
        plan.options.record = record;
        if self.chance > 0 {
            plan.vary(self.chance);
        }
        plan
    }
}

/// The result of a run.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The run.
    pub variant: Variant,
    /// How many of the servers form the cluster.
    pub founders: u64,
    /// The limits of the servers.
    pub limits: Limits,
    /// The additions that keep a working leader in office.
    pub stability: LeaderStability,
    /// The kinds of faults that could occur.
    pub faults: Vec<Fault>,
    /// A hash of everything that happened.
    pub hash: u64,
    /// The time that has passed in the simulation.
    pub simulated: Duration,
    /// The number of steps of raft-core.
    pub steps: u64,
    /// The number of elections that were won.
    pub elections: u64,
    /// The number of client requests that were answered.
    pub answered: u64,
    /// Other counts.
    pub counters: Counters,
    /// The broken property, if there is one.
    pub broken: Option<Broken>,
    /// The actions of the run, if they were recorded.
    pub recorded: Vec<Action>,
    /// All committed entries, for reading the record.
    pub decided: Vec<raft_core::Entry>,
    /// The history of the clients, if it is not linearizable.
    pub history: Option<History<Asked, Answer>>,
}

/// Runs one seed.
pub fn run(seed: u64, servers: u64, length: Length, record: bool) -> Outcome {
    run_variant(&Variant::of(seed, servers), length, record)
}

/// Runs one seed, or a smaller variant of it.
pub fn run_variant(variant: &Variant, length: Length, record: bool) -> Outcome {
    run_plan(variant, variant.plan(length, record), length).0
}

/// The records of each server.
type NodeLogs = BTreeMap<NodeId, Vec<NodeRecord>>;

fn run_plan(variant: &Variant, mut plan: Plan, length: Length) -> (Outcome, NodeLogs) {
    let mut outcome = Outcome {
        variant: variant.clone(),
        founders: plan.options.founders,
        limits: plan.options.limits,
        stability: plan.options.stability,
        faults: plan.faults.clone(),
        hash: 0,
        simulated: Duration::ZERO,
        steps: 0,
        elections: 0,
        answered: 0,
        counters: Counters::default(),
        broken: None,
        recorded: Vec::new(),
        decided: Vec::new(),
        history: None,
    };
    let mut cluster = match Cluster::new(plan.options.clone()) {
        Ok(cluster) => cluster,
        Err(error) => {
            outcome.broken = Some(Broken { property: "simulation", what: error.to_string() });
            return (outcome, NodeLogs::new());
        }
    };
    if let Err(error) = run_on(&mut cluster, &mut plan, length, &mut outcome) {
        cluster.checks().complain("simulation", error.to_string());
    }
    let mut checks = cluster.checks();
    let outcome = Outcome {
        hash: checks.hash(),
        simulated: cluster.now(),
        steps: checks.steps,
        elections: checks.elections,
        counters: cluster.counters,
        broken: checks.broken.clone(),
        recorded: checks.recorded.take().unwrap_or_default(),
        decided: checks.decided.clone(),
        ..outcome
    };
    (outcome, checks.node_logs.take().unwrap_or_default())
}

/// Runs one seed, and returns what each server would have written to its trace log: its starts and its steps.
pub fn node_logs(seed: u64, servers: u64, length: Length) -> BTreeMap<NodeId, Vec<NodeRecord>> {
    let variant = Variant::of(seed, servers);
    let mut plan = variant.plan(length, false);
    plan.options.node_logs = true;
    run_plan(&variant, plan, length).1
}

/// The time between two checks whether a property is broken, so that a record ends soon after that.
const GLANCE: Duration = Duration::from_millis(20);

/// Lets time pass until `end`, or until a property is broken.
fn pass(cluster: &mut Cluster, clients: &mut Clients, end: Duration) -> Result<(), Failure> {
    while cluster.now() < end && cluster.broken().is_none() {
        clients.run_until(cluster, end.min(cluster.now() + GLANCE))?;
        if let Some(complaint) = clients.complaint.take() {
            cluster.checks().complain("answers", complaint);
        }
    }
    Ok(())
}

/// Runs the three parts, and notes the results of the clients in `outcome`.
fn run_on(
    cluster: &mut Cluster,
    plan: &mut Plan,
    length: Length,
    outcome: &mut Outcome,
) -> Result<(), Failure> {
    plan.begin(cluster);
    let mut clients = Clients::new(plan.workload.clone(), cluster, plan.options.seed);
    let calm_at = plan.calm_at;
    while cluster.now() < calm_at && cluster.broken().is_none() {
        let end = (cluster.now() + plan.pause()).min(calm_at);
        pass(cluster, &mut clients, end)?;
        plan.strike(cluster, &mut clients)?;
    }
    clients.stop_at = cluster.now() + length.recovery;
    if cluster.broken().is_none() {
        let majority = plan.heal_majority(cluster)?;
        recover(cluster, &mut clients, &majority, length)?;
    }
    if cluster.broken().is_none() {
        plan.heal_all(cluster)?;
        clients.lose_nothing();
        converge(cluster, &mut clients, length)?;
    }
    outcome.answered = clients.answered;
    cluster.check_timeouts();
    let history = clients.into_history();
    let report = check::<KvModel>(&history, Limit::default());
    if !report.is_linearizable() {
        cluster.checks().complain("linearizability", report.to_string());
        outcome.history = Some(history);
    }
    Ok(())
}

/// Checks that a healed majority commits a new command in time.
fn recover(
    cluster: &mut Cluster,
    clients: &mut Clients,
    majority: &[NodeId],
    length: Length,
) -> Result<(), Failure> {
    let end = cluster.now() + length.recovery;
    let operation = Operation::Put { key: "recovered".into(), value: "yes".into() };
    let command = Bytes::from(Command { request: None, operation }.encode()?);
    let payload = Payload::Command(command.clone());
    while cluster.now() < end {
        let soon = cluster.now() + Duration::from_millis(300);
        // A leader outside the majority may be connected with a majority as well.
        for leader in cluster.leaders() {
            // One that refuses is asked again in the next round.
            let _ = cluster.propose(leader, command.clone());
        }
        pass(cluster, clients, soon)?;
        // Behind a backlog, a command commits rounds later, when its request may have timed out.
        let is_committed = cluster.checks().decided.iter().any(|entry| entry.payload == payload);
        if is_committed || cluster.broken().is_some() {
            return Ok(());
        }
    }
    let what = format!(
        "the majority {majority:?} is up and connected, but committed nothing in {} s",
        length.recovery.as_secs()
    );
    cluster.checks().complain("recovery", what);
    Ok(())
}

/// Checks that all servers reach the same state in time.
fn converge(cluster: &mut Cluster, clients: &mut Clients, length: Length) -> Result<(), Failure> {
    let end = cluster.now() + length.convergence;
    while cluster.now() < end && cluster.broken().is_none() {
        let soon = cluster.now() + Duration::from_millis(500);
        pass(cluster, clients, soon)?;
        if clients.are_idle() && are_equal(cluster) && !cluster.owes_answers() {
            cluster.check_states();
            return Ok(());
        }
    }
    let standing = cluster.ids().map(|id| {
        let host = cluster.host(id);
        let Some(running) = &host.running else {
            return format!("{id} is down ({:?})", host.stopped);
        };
        let node = running.replica.stepper().node();
        let (commit, last, applied) = (node.commit_index, node.log.last_index(), node.last_applied);
        let owes = if host.owes_answers() { " and has unanswered requests" } else { "" };
        format!("{id} has committed {commit} of {last}, applied {applied}{owes}")
    });
    let standing: Vec<String> = standing.chain(clients.busy()).collect();
    let what =
        format!("the cluster did not converge after the faults ended: {}", standing.join(", "));
    cluster.checks().complain("convergence", what);
    Ok(())
}

/// Returns whether all members have committed, applied and stored the same. A server that is not a member
/// need not learn of the end of the log.
fn are_equal(cluster: &Cluster) -> bool {
    let mut states = cluster.members().into_iter().map(|id| {
        let node = cluster.running(id)?.replica.stepper().node();
        let same = (node.log.last(), node.commit_index, node.last_applied);
        (node.commit_index == node.log.last_index()).then_some((same, &cluster.host(id).reference))
    });
    let first = states.next().flatten();
    first.is_some() && states.all(|state| state == first)
}
