//! The interface through which the engines search a [`BoundedCluster`].

use std::hash::{Hash as _, Hasher};

use itertools::Itertools as _;
use raft_core::{NodeId, Term};
use raft_explore::control::Control;
use raft_explore::{Findings, Initial, Input, Relevance, ServerStep, System};
use raft_trace::Envelope;
use raft_view::checks::broken_by;
use raft_view::history::{Fact, History};
use raft_view::properties::{Property, WitnessSet};

use super::{BoundedCluster, NumberedAction, ViewedServer, as_action, plain_cluster};
use crate::cluster::budget::Used;
use crate::cluster::rename::Renaming;
use crate::cluster::server::{Reaction, leadership};
use crate::cluster::{Cluster, place};
use crate::config::MAX_LAYERED_SERVERS;
use crate::config::script::Start;
use crate::node_properties::property_checks::{FIGURE_3, check_cluster};
use crate::query::evaluation::State;
use crate::query::run_states::RunStates;
use crate::search::message_relevance::relevance;

impl System for BoundedCluster {
    type Server = ViewedServer;
    type Message = Envelope;
    type Action = NumberedAction;
    type Used = Used;
    type History = History;
    type Fact = Fact;

    fn initial(&self) -> Initial<Self> {
        let Start { mut cluster, used, broken, actions, .. } =
            self.config.script().start(&*self.protocol);
        let mut findings = self.findings((broken, WitnessSet::default()));
        if !self.goals.is_empty() {
            let (settings, protocol) = (&self.config.settings, &*self.protocol);
            let script =
                RunStates::of(Cluster::boot(settings, protocol), settings, protocol, &actions);
            findings.extend(script.findings(&self.goals));
            if self.records_reads {
                cluster.history = script.last_history().clone();
            }
            if let Some(liveness) = self.tracked() {
                cluster.history.pending =
                    script.pending(liveness, self.graphs.of(liveness).cancellation());
            }
        }
        let sent = cluster.in_flight().cloned().collect();
        let servers = cluster.servers.into_iter().map(ViewedServer::from).collect_vec();
        Initial {
            sent,
            servers,
            // The network model counts duplicates itself.
            used: Used {
                heartbeats: if self.counts_heartbeats { used.heartbeats } else { 0 },
                duplicates: 0,
                ..used
            },
            history: cluster.history,
            findings,
        }
    }

    fn receiver(&self, message: &Envelope) -> usize {
        place(message.to)
    }

    fn actions(&self, server: &ViewedServer, used: Used) -> Vec<(NumberedAction, Used)> {
        let mut actions = self.allowed_actions(&server.server, used);
        actions.retain(|(it, _)| {
            self.offers(&server.server, &*self.protocol, &it.of(server.server.id))
        });
        actions
    }

    fn step(&self, server: &ViewedServer, input: Input<'_, Self>) -> Option<ServerStep<Self>> {
        let action = as_action(server.server.id, &input);
        let mut after = server.server.clone();
        let (Reaction { sent, facts }, findings) =
            self.checked_step((&server.server, &mut after), &*self.protocol, &action)?;
        if !self.config.bounds.allow_writes(&server.server, &after) {
            return None;
        }
        if let Some(growth) = self.growth.as_ref().filter(|_| after != server.server) {
            growth.watch(&after, |server| self.repeat(server, &action));
        }
        Some(ServerStep { server: ViewedServer::from(after), sent, facts, findings })
    }

    fn record(&self, history: &mut History, fact: &Fact) -> Findings {
        let broken = broken_by(history.record(fact));
        if self.records_reads {
            history.record_served_read(fact, broken.contains(Property::Reads));
        }
        self.findings((broken, WitnessSet::default()))
    }

    fn check(&self, servers: &[&ViewedServer], history: &History) -> Findings {
        let mut views = [&servers[0].view; MAX_LAYERED_SERVERS];
        for (view, server) in views.iter_mut().zip(servers) {
            *view = &server.view;
        }
        self.findings(check_cluster(&views[..servers.len()], history))
    }

    fn affects_check(&self, before: &ViewedServer, after: &ViewedServer) -> bool {
        before.view != after.view
    }

    fn checks_steps(&self) -> bool {
        self.goals.has_action_property()
    }

    fn check_step(
        &self,
        (old, old_history): (&[&ViewedServer], &History),
        (now, history): (&[&ViewedServer], &History),
    ) -> Findings {
        let state = State::new(now, history);
        self.goals.step_findings(state.after(old, old_history))
    }

    fn observes(&self) -> bool {
        self.tracks_pending
    }

    fn observe(&self, servers: &[&ViewedServer], history: &History) -> History {
        let mut after = history.clone();
        if let Some(liveness) = self.tracked() {
            liveness.enter(
                &mut after.pending,
                (servers, history),
                self.graphs.of(liveness).cancellation(),
            );
        }
        after
    }

    fn examines(&self) -> bool {
        self.examines_messages() || !self.goals.is_empty()
    }

    fn examines_messages(&self) -> bool {
        self.checks_futures
            && !self.tracks_pending
            && (self.config.recover || self.config.runs_schedules())
    }

    fn examine(
        &self,
        servers: &[&ViewedServer],
        in_flight: &[&Envelope],
        history: &History,
    ) -> Findings {
        let mut all = self.goals.findings(State::new(servers, history));
        if !self.checks_futures {
            return all;
        }
        all.extend(self.check_fair_runs(servers, in_flight, history));
        if self.config.runs_schedules() && !self.tracks_pending {
            let cluster = plain_cluster(servers, in_flight, history);
            all.extend(self.findings(self.config.check_schedules(&*self.protocol, &cluster)));
        }
        all
    }

    fn ends_search(&self) -> u64 {
        self.ends_search.bits() | self.goals.targets()
    }

    /// Names the properties of Figure 3 that the configuration requires.
    fn named_properties(&self) -> Vec<(&'static str, u64)> {
        let required = self.config.properties.unwrap_or_default().without(self.skipped);
        let named = FIGURE_3.into_iter().filter(|property| required.contains(*property));
        named.map(|property| (property.name(), property.bit())).collect()
    }

    fn is_endless(&self) -> bool {
        self.growing_counter().is_some()
    }

    fn is_symmetric(&self) -> bool {
        self.symmetry.as_ref().is_none_or(|it| it.holds(&Control::default()))
    }

    fn progress(&self, servers: &[&ViewedServer], used: Used) -> u64 {
        let mut sums = [0u64; 7];
        for ViewedServer { server, view } in servers {
            let applied = server.applied().0 + server.disk.log.last_index().0;
            let matched: u64 = view.matches.iter().map(|(_, index)| index.0).sum();
            let followers = server.node().and_then(leadership).map(|it| it.followers.values());
            let next = followers.map_or(0, |all| all.map(|follower| follower.next_index.0).sum());
            let votes = view.votes.len() + 2 * usize::from(view.leads.is_some());
            let terms = view.term.0 + view.disk_term.0;
            let of_server =
                [terms, votes as u64, view.log.len() as u64, view.commit.0, applied, matched, next];
            sums.iter_mut().zip(of_server).for_each(|(sum, part)| *sum += part);
        }
        let counted = [used.crashes, used.proposals, used.reads, used.snapshots];
        let counted: u64 = counted.into_iter().map(u64::from).sum();
        sums.iter().fold(counted, |all, sum| all << 8 | (*sum).min(255))
    }

    fn renamings(&self) -> Vec<Vec<usize>> {
        let ids = 1..=self.config.settings.servers;
        let places =
            |renaming: &Renaming| ids.clone().map(|id| place(renaming.id(NodeId(id)))).collect();
        self.renamings.iter().map(places).collect()
    }

    fn rename_server(&self, renaming: usize, server: &ViewedServer) -> ViewedServer {
        ViewedServer::from(self.renamings[renaming].server(&server.server))
    }

    fn hash_renamed(&self, renaming: usize, server: &ViewedServer, hasher: &mut impl Hasher) {
        self.renamings[renaming].server(&server.server).hash(hasher);
    }

    fn rename_message(&self, renaming: usize, message: &Envelope) -> Envelope {
        self.renamings[renaming].envelope(message)
    }

    fn relevance(&self, message: &Envelope, receiver: &ViewedServer) -> Relevance<Envelope> {
        relevance(&self.config, message, &receiver.server)
    }

    /// A refusal can only tell a server that there is a higher term. So it cannot affect a server that has reached the
    /// highest term that the bounds allow.
    fn learns_from_refusals(&self, server: &ViewedServer) -> bool {
        server.server.disk.current_term < Term(self.config.bounds.max_term)
    }
}
