//! All states and steps of a configuration, by stateright searches without reductions.

use std::collections::HashSet;
use std::sync::{Arc, Mutex};

use itertools::Itertools as _;
use raft_checker::cluster::budget::Used;
use raft_checker::cluster::server::Server;
use raft_checker::config::{BoundedConfig, Network};
use raft_checker::runs::replay::Replay;
use raft_checker::search::bounded_cluster::{BoundedCluster, NumberedAction, ViewedServer, script};
use raft_checker::stateright_model::{StaterightModel, StaterightState};
use raft_core::Paper;
use raft_explore::{Findings, Initial, Input, Relevance, ServerStep, System, unreduced};
use raft_trace::Envelope;
use raft_view::history::{Fact, History};
use stateright::{Checker as _, Model as _};

/// The servers before a step, and after it.
type Steps = HashSet<[Vec<Server>; 2]>;

/// Returns the steps of the script and of the search, and from each state one that changes nothing.
pub(super) fn steps(config: &BoundedConfig, network: Network) -> Steps {
    let found = Arc::<Mutex<Steps>>::default();
    if network == Network::Any {
        let cluster = BoundedCluster::new(config.clone(), network, Paper).with_restarts_apart();
        unreduced::search(Recording(cluster, found.clone()));
    } else {
        let (model, found) = (StaterightModel::new(config.clone()), found.clone());
        let visit = move |path: stateright::Path<StaterightState, _>| {
            let before = path.last_state();
            let step =
                |after: StaterightState| [before.cluster.servers.clone(), after.cluster.servers];
            found.lock().unwrap().extend(model.next_states(before).into_iter().map(step));
        };
        StaterightModel::new(config.clone()).checker().visitor(visit).spawn_bfs().join();
    }
    let mut all = found.lock().unwrap().clone();
    let replay = Replay::run(&config.settings, &script(config)).unwrap();
    let states = [&replay.start].into_iter().chain(replay.steps.iter().map(|it| &it.after));
    all.extend(states.map(|it| it.servers.clone()).tuple_windows().map(|(a, b)| [a, b]));
    let states: HashSet<_> = all.iter().flatten().cloned().collect();
    all.extend(states.into_iter().map(|it| [it.clone(), it]));
    all
}

struct Recording(BoundedCluster, Arc<Mutex<Steps>>);

impl System for Recording {
    type Server = ViewedServer;
    type Message = Envelope;
    type Action = NumberedAction;
    type Used = Used;
    type History = History;
    type Fact = Fact;

    fn checks_steps(&self) -> bool {
        true
    }

    fn check_step(
        &self,
        before: (&[&ViewedServer], &History),
        after: (&[&ViewedServer], &History),
    ) -> Findings {
        if before.0 != after.0 {
            let step =
                [before.0, after.0].map(|all| all.iter().map(|it| it.server.clone()).collect());
            self.1.lock().unwrap().insert(step);
        }
        Findings::default()
    }

    fn initial(&self) -> Initial<Self> {
        let Initial { servers, sent, used, history, findings } = self.0.initial();
        Initial { servers, sent, used, history, findings }
    }

    fn receiver(&self, message: &Envelope) -> usize {
        self.0.receiver(message)
    }

    fn actions(&self, server: &ViewedServer, used: Used) -> Vec<(NumberedAction, Used)> {
        self.0.actions(server, used)
    }

    fn step(&self, server: &ViewedServer, input: Input<'_, Self>) -> Option<ServerStep<Self>> {
        let input = match input {
            Input::Receive(message) => Input::Receive(message),
            Input::Act(action) => Input::Act(action),
        };
        let ServerStep { server, sent, facts, findings } = self.0.step(server, input)?;
        Some(ServerStep { server, sent, facts, findings })
    }

    fn record(&self, history: &mut History, fact: &Fact) -> Findings {
        self.0.record(history, fact)
    }

    fn check(&self, _: &[&ViewedServer], _: &History) -> Findings {
        Findings::default()
    }

    fn progress(&self, _: &[&ViewedServer], _: Used) -> u64 {
        unreachable!("it serves a reduction")
    }

    fn renamings(&self) -> Vec<Vec<usize>> {
        unreachable!("it serves a reduction")
    }

    fn rename_server(&self, _: usize, _: &ViewedServer) -> ViewedServer {
        unreachable!("it serves a reduction")
    }

    fn rename_message(&self, _: usize, _: &Envelope) -> Envelope {
        unreachable!("it serves a reduction")
    }

    fn relevance(&self, _: &Envelope, _: &ViewedServer) -> Relevance<Envelope> {
        unreachable!("it serves a reduction")
    }
}
