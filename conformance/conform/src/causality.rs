//! Decides whether the other servers of a cluster could really send one server a given sequence of inputs.
//!
//! The tests join local transitions wherever their model states are equal. Each transition occurs in some run of the
//! cluster, but the joined sequence may occur in none, because an input can contradict an earlier input on the path.
//! Production keeps more history than the model and may notice. For example, a production leader repairs a follower
//! that rejects entries which it has already acknowledged.
//!
//! A sequence is *refuted* if some peer has no run that sends its messages in time, that is, before the peer would need
//! a message that the server sends only later in the sequence. The analysis uses only the checker's local transitions
//! and is independent of message types. It is conservative, so that it never refutes a possible sequence: the network
//! may delay and duplicate any message, third servers send any message that the peer needs, and the server is assumed
//! to have sent the messages of every path to its state.

use std::collections::{HashMap, HashSet, VecDeque};

use raft_checker::cluster::server::Server;
use raft_core::{NodeId, Paper};
use raft_trace::{Action, Envelope, Settings};

use crate::transition_paths::Paths;

/// A local transition, as an edge between two state indexes.
struct Edge {
    from: usize,
    action: Action,
    sent: Vec<Envelope>,
    to: usize,
}

impl Edge {
    fn received(&self) -> Option<&Envelope> {
        if let Action::Deliver(envelope) = &self.action { Some(envelope) } else { None }
    }
}

/// The indexes of the edges that enter and leave a state.
#[derive(Default)]
struct State {
    incoming: Vec<usize>,
    outgoing: Vec<usize>,
}

/// The graph of a configuration's local transitions, with symmetry reduction undone: each server appears under its own
/// id.
#[derive(Default)]
pub(crate) struct Causality {
    numbers: HashMap<Server, usize>,
    states: Vec<State>,
    edges: Vec<Edge>,
    first_starts: HashMap<NodeId, usize>,
    /// Every message that some edge sends. Other messages are never used to refute a sequence.
    sent: HashSet<Envelope>,
}

impl Causality {
    pub(crate) fn of(settings: &Settings, paths: &Paths) -> Causality {
        let mut graph = Causality::default();
        let boot = |id| Server::boot(settings, &Paper, id);
        for id in (1..=settings.servers).map(NodeId) {
            let state = graph.number(&boot(id));
            graph.first_starts.insert(id, state);
        }
        for by in paths.renamings() {
            for (id, script) in paths.scripts() {
                let mut server = boot(by.id(*id));
                for action in script {
                    graph.add(settings, &mut server, by.action(action));
                }
            }
        }
        for step in paths.steps() {
            for by in paths.renamings() {
                graph.add(settings, &mut by.server(paths.server(step)), by.action(&step.action));
            }
        }
        graph
    }

    fn number(&mut self, server: &Server) -> usize {
        *self.numbers.entry(server.clone()).or_insert_with(|| {
            self.states.push(State::default());
            self.states.len() - 1
        })
    }

    /// Performs an action, and adds its edge unless it is known.
    fn add(&mut self, settings: &Settings, server: &mut Server, action: Action) {
        let from = self.number(server);
        let Ok(reaction) = server.run(settings, &Paper, &action) else { return };
        if self.outgoing(from).all(|edge| edge.action != action) {
            let to = self.number(server);
            self.states[from].outgoing.push(self.edges.len());
            self.states[to].incoming.push(self.edges.len());
            self.sent.extend(reaction.sent.iter().cloned());
            self.edges.push(Edge { from, action, sent: reaction.sent, to });
        }
    }

    fn outgoing(&self, state: usize) -> impl Iterator<Item = &Edge> {
        self.states[state].outgoing.iter().map(|edge| &self.edges[*edge])
    }

    fn incoming(&self, state: usize) -> impl Iterator<Item = &Edge> {
        self.states[state].incoming.iter().map(|edge| &self.edges[*edge])
    }

    /// Returns a path to the same state as `path`, after which the actions `next` are not refuted, or `None` if the
    /// search finds no such path. Prefers `path` itself.
    pub(crate) fn path_for(
        &self,
        id: NodeId,
        path: &[Action],
        next: &[&Action],
    ) -> Option<Vec<Action>> {
        let run = self.follow(id, path.iter().chain(next.iter().copied()));
        let Some(run) = run.filter(|run| self.refutes(id, run)) else { return Some(path.to_vec()) };
        // Search backwards, because a run is refuted whenever one of its suffixes is. For each state, only the first
        // unrefuted suffix is extended.
        let (mut ends, mut seen) = (VecDeque::from([run[path.len()..].to_vec()]), HashSet::new());
        while let Some(end) = ends.pop_front() {
            let state = end.first()?.from;
            if seen.contains(&state) || self.refutes(id, &end) {
                continue;
            }
            if state == self.first_starts[&id] {
                let path = &end[..end.len() - next.len()];
                return Some(path.iter().map(|edge| edge.action.clone()).collect());
            }
            seen.insert(state);
            ends.extend(self.incoming(state).map(|edge| [&[edge], &end[..]].concat()));
        }
        None
    }

    /// Returns the edges that a server's actions follow from its first start, or `None` if an edge is not in the graph.
    fn follow<'a>(
        &self,
        id: NodeId,
        actions: impl Iterator<Item = &'a Action>,
    ) -> Option<Vec<&Edge>> {
        let mut state = self.first_starts[&id];
        let edges = actions.map(|action| {
            self.outgoing(state).find(|edge| edge.action == *action).inspect(|edge| state = edge.to)
        });
        edges.collect()
    }

    fn refutes(&self, id: NodeId, run: &[&Edge]) -> bool {
        let earliest = self.earliest_sends(run);
        let mut peers = self.first_starts.keys().filter(|peer| **peer != id);
        peers.any(|peer| !self.can_supply(*peer, id, run, &earliest))
    }

    /// Maps each message that the server may have sent to the earliest step of `run` by which it may have been sent.
    fn earliest_sends(&self, run: &[&Edge]) -> HashMap<&Envelope, usize> {
        let (mut earliest, mut seen) = (HashMap::new(), HashSet::new());
        for (step, edge) in run.iter().enumerate() {
            let mut open = vec![edge.from];
            while let Some(state) = open.pop() {
                if !seen.insert(state) {
                    continue;
                }
                for earlier in self.incoming(state) {
                    open.push(earlier.from);
                    for message in &earlier.sent {
                        earliest.entry(message).or_insert(step);
                    }
                }
            }
        }
        earliest
    }

    /// Returns whether `peer` has a run that sends, in time, every message that server `id` receives from it in `run`.
    fn can_supply(
        &self,
        peer: NodeId,
        id: NodeId,
        run: &[&Edge],
        earliest: &HashMap<&Envelope, usize>,
    ) -> bool {
        let is_from =
            |sender, message: &Envelope| message.from == sender && self.sent.contains(message);
        let is_owed = |step: &usize| run[*step].received().is_some_and(|it| is_from(peer, it));
        // A state of the peer, and the steps of the run whose messages it has not sent yet.
        let first = (self.first_starts[&peer], (0..run.len()).filter(is_owed).collect::<Vec<_>>());
        let (mut seen, mut open) = (HashSet::from([first.clone()]), VecDeque::from([first]));
        while let Some((state, owed)) = open.pop_front() {
            let Some(waiting) = owed.first() else { return true };
            let is_there = |message: &Envelope| {
                !is_from(id, message) || earliest.get(message).is_some_and(|step| step <= waiting)
            };
            for edge in self.outgoing(state).filter(|edge| edge.received().is_none_or(is_there)) {
                let mut owed = owed.clone();
                owed.retain(|step| run[*step].received().is_some_and(|it| !edge.sent.contains(it)));
                if seen.insert((edge.to, owed.clone())) {
                    open.push_back((edge.to, owed));
                }
            }
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use std::sync::LazyLock;

    use raft_checker::config::{BoundedConfig, Catalog};
    use raft_checker::control::Control;
    use raft_checker::search::bounded_cluster::script;
    use raft_checker::stateright_model::StaterightModel;
    use raft_core::{
        AppendEntriesReply, AppendOutcome, Index, LogPosition, Message, ReadId, ReadRound,
        RequestVoteReply, Term,
    };

    use super::*;
    use crate::random_walks::random;
    use crate::transition_paths::PathsBuilder;

    const LEADER: NodeId = NodeId(1);
    const READ: Action = Action::Read { server: LEADER, id: ReadId(1) };

    fn config(name: &str) -> BoundedConfig {
        Catalog::embedded().unwrap().find(name).unwrap()
    }

    fn explored(config: &BoundedConfig) -> Causality {
        let (mut paths, control) = (PathsBuilder::new(config), Control::default());
        let symmetry = &config.symmetry_check(None, Vec::new(), 1);
        assert!(crate::explore((config, symmetry), crate::Sample::ALL, &mut paths, 1, &control));
        Causality::of(&config.settings, &paths.finish(&control))
    }

    fn with_learner() -> BoundedConfig {
        let mut config = config("learner-3");
        (config.bounds.crashes, config.bounds.snapshots) = (0, 0);
        config
    }

    fn from(sender: u64, message: Message) -> Action {
        Action::Deliver(Envelope { from: NodeId(sender), to: LEADER, message })
    }

    fn reply(sender: u64, outcome: AppendOutcome, round: u64) -> Action {
        let reply = AppendEntriesReply { term: Term(1), outcome, read_round: ReadRound(round) };
        from(sender, Message::AppendEntriesReply(reply))
    }

    fn acknowledgement(sender: u64) -> Action {
        reply(sender, AppendOutcome::Matched { match_index: Index(1) }, 0)
    }

    /// Returns the learner's answer that its log is empty.
    fn refusal(round: u64) -> Action {
        let hint = LogPosition::default();
        reply(3, AppendOutcome::Conflict { prev_log_index: Index(2), hint }, round)
    }

    /// Returns a path on which the learner is added and acknowledges an entry, with more actions.
    fn acknowledged(then: &[Action]) -> Vec<Action> {
        let (voters, learners) = ([LEADER, NodeId(2)].into(), [NodeId(3)].into());
        let path = [
            Action::ElectionTimeout { server: LEADER },
            from(2, Message::RequestVoteReply(RequestVoteReply { term: Term(1), granted: true })),
            acknowledgement(2),
            Action::ChangeMembers { server: LEADER, voters, learners },
            acknowledgement(3),
        ];
        [&path, then].concat()
    }

    fn path_for(path: &[Action], next: &[&Action]) -> Option<Vec<Action>> {
        static GRAPH: LazyLock<Causality> = LazyLock::new(|| explored(&with_learner()));
        assert!(GRAPH.follow(LEADER, path.iter().chain(next.iter().copied())).is_some());
        GRAPH.path_for(LEADER, path, next)
    }

    #[test]
    fn a_refusal_that_may_only_be_late_keeps_its_path() {
        let path = acknowledged(&[refusal(0), READ]);
        assert_eq!(path_for(&path, &[&refusal(0)]), Some(path));
    }

    #[test]
    fn an_input_that_contradicts_its_path_gets_another_path() {
        let other = path_for(&acknowledged(&[refusal(0), READ]), &[&refusal(1)]).unwrap();
        let mut before_the_read = other.iter().take_while(|action| **action != READ);
        assert!(before_the_read.all(|action| *action != acknowledgement(3)), "{other:?}");
    }

    #[test]
    fn inputs_that_contradict_every_path_get_none() {
        assert_eq!(path_for(&acknowledged(&[refusal(0)]), &[&READ, &refusal(1)]), None);
    }

    #[test]
    fn no_run_of_a_cluster_is_refuted() {
        let configs = [config("election-2"), config("snapshot-late-3"), with_learner()];
        for config in configs.into_iter().take(raft_testing::by_tier([1, 3])) {
            let (graph, model) = (explored(&config), StaterightModel::new(config.clone()));
            let mut steps = 0;
            for seed in 0..raft_testing::by_tier([10, 100]) {
                let actions = [script(&config), random(&model, seed)].concat();
                for id in graph.first_starts.keys().copied() {
                    let own = actions.iter().filter(|action| action.server() == Some(id));
                    let run = graph.follow(id, own).unwrap_or_default();
                    assert!(!graph.refutes(id, &run), "{}, seed {seed}, {id}", config.name);
                    steps += run.len();
                }
            }
            assert!(steps > 50, "only {steps} steps of {} are known", config.name);
        }
    }
}
