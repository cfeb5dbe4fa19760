//! The runs with faults: every state of a configuration over the bounded network, without any reduction. Scripts,
//! duplicates and snapshots are not modelled.

use std::sync::Arc;

use raft_checker::cluster::budget::Used;
use raft_checker::cluster::server::Server;
use raft_checker::config::{BoundedConfig, Network};
use raft_checker::search::bounded_cluster::{BoundedCluster, ViewedServer};
use raft_core::{Log, Membership, Paper};
use raft_explore::System as _;
use rustc_hash::FxHashMap;

use super::steps::{Numbered, Steps, id};

/// A configuration of the cluster, with the index of its entry. The initial configuration has index 0.
type Configuration = (u64, Arc<Membership>);

/// The part of a state that outlasts the end of the faults.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Outcome {
    pub(super) servers: Vec<usize>,
    /// The latest configuration that was ever committed, even if a crash has made every server forget that.
    committed: Configuration,
}

impl Outcome {
    /// Returns the latest committed configuration, and all later ones in logs and on disks.
    pub(super) fn in_force(&self, steps: &Steps) -> Vec<Arc<Membership>> {
        let servers = self.servers.iter().map(|it| &steps.servers.values[*it]);
        let logs = servers.flat_map(|it| [log(it), &it.disk.log]);
        let later = logs.flat_map(configurations).filter(|it| it.0 > self.committed.0);
        later.chain([self.committed.clone()]).map(|it| it.1).collect()
    }
}

/// Returns the log in memory, or on disk if the server is down.
pub(super) fn log(server: &Server) -> &Log {
    server.process.as_ref().map_or(&server.disk.log, |it| &it.node.log)
}

fn configurations(log: &Log) -> impl Iterator<Item = Configuration> {
    (1..).zip(log.entries()).filter_map(|(index, it)| Some((index, it.membership()?.clone())))
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct State {
    outcome: Outcome,
    /// The possible deliveries, sorted.
    in_flight: Vec<usize>,
    used: Used,
}

impl State {
    fn after(&self, action: usize, steps: &mut Steps) -> Option<State> {
        let actor = steps.actor(action);
        let step = steps.take(self.outcome.servers[actor], action)?;
        let mut next = self.clone();
        next.outcome.servers[actor] = step.server;
        next.in_flight.extend(&step.sent);
        next.in_flight.sort_unstable();
        if let Some(process) = &steps.servers.values[step.server].process {
            for it in configurations(&process.node.log) {
                if next.outcome.committed.0 < it.0 && it.0 <= process.node.commit_index.0 {
                    next.outcome.committed = it;
                }
            }
        }
        Some(next)
    }
}

pub(super) struct FaultyRuns {
    pub(super) outcomes: Vec<Outcome>,
    /// For each state, the position of its outcome in `outcomes`.
    pub(super) outcome_of: Vec<usize>,
    pub(super) successors: Vec<Vec<usize>>,
}

impl FaultyRuns {
    pub(super) fn explore(config: &BoundedConfig, steps: &mut Steps) -> FaultyRuns {
        assert!(config.script.is_empty());
        assert_eq!((config.bounds.duplicates, config.bounds.snapshots), (0, 0));
        // It only lists the actions within the bounds, which do not depend on the protocol.
        let system = BoundedCluster::new(config.clone(), Network::Bounded, Paper);
        let mut enabled: FxHashMap<(usize, Used), Vec<(usize, Used)>> = FxHashMap::default();
        let committed = (0, Arc::new(Membership::of_voters(config.settings.founders())));
        let outcome = Outcome { servers: steps.boot(), committed };
        let (mut states, mut successors) = (Numbered::new(), Vec::<Vec<usize>>::new());
        states.number(State { outcome, in_flight: Vec::new(), used: Used::default() });
        while let Some(state) = states.values.get(successors.len()).cloned() {
            let mut next = Vec::new();
            for (place, &server) in state.outcome.servers.iter().enumerate() {
                let actions = enabled.entry((server, state.used)).or_insert_with(|| {
                    let viewed = ViewedServer::from(steps.servers.values[server].clone());
                    let all = system.actions(&viewed, state.used).into_iter();
                    all.map(|(it, used)| (steps.actions.number(it.of(id(place))), used)).collect()
                });
                for &(action, used) in &*actions {
                    next.extend(state.after(action, steps).map(|it| State { used, ..it }));
                }
            }
            for position in 0..state.in_flight.len() {
                let mut lost = state.clone();
                let delivery = lost.in_flight.remove(position);
                next.extend(lost.after(delivery, steps));
                next.push(lost);
            }
            next.retain(|it| it.in_flight.len() <= config.bounds.in_flight);
            successors.push(next.into_iter().map(|it| states.number(it)).collect());
        }
        let mut outcomes = Numbered::new();
        let outcome_of = states.values.into_iter().map(|it| outcomes.number(it.outcome)).collect();
        FaultyRuns { outcomes: outcomes.values, outcome_of, successors }
    }
}
