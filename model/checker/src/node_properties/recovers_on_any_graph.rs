//! **Recovers on any graph** (thesis, sections 6.2 and 9.6): whichever links between servers are cut, as
//! long as a majority is mutually connected, a leader is elected, commits, and stays.
//!
//! This is bounded liveness. Exactly: start from the state, lift all bounds, and do the following on *every* graph of
//! links that leaves a majority mutually connected, and for *every* order of the servers.
//!
//! - A graph says which pairs of servers are linked. A message between unlinked servers is lost, even if it is already
//!   in flight. Servers that are down are restarted, because a server without links models being down.
//! - A majority is mutually connected if every two of its servers are linked. The server with the most up-to-date log
//!   among them can then win. It is not enough to have a *hub*, a server linked to a majority whose servers are not
//!   linked to each other: an entry may be committed without the hub, so that the hub loses every election while no
//!   other server reaches a majority. In a cluster of three the two conditions are the same.
//! - Time passes in rounds. A round is the period in which every election timer fires unless it is reset. Between any
//!   two actions of a round, all writes finish and all messages are delivered.
//!   1. Leaders end their transfers, and send heartbeats.
//!   2. Leaders check their quorum. So two checks are one round of heartbeats apart.
//!   3. A follower that has accepted no message from a leader in this round is told that its leader is
//!      silent.
//!   4. The servers take turns in the given order. A server's election timer fires unless it was reset in this round.
//! - A leader that a majority follows is *in office*. If it is in office at the start of a round, it receives a client
//!   command, once per term.
//!
//! Within [`rounds`] such rounds the cluster *settles*: a leader is in office, every server that it reaches has applied
//! its command, and a round changes no server that could ever influence the leader. The schedule is deterministic, so
//! this leader stays in office for ever. Without pre-vote there may be no such round, because a server that no leader
//! reaches keeps increasing its term. So a cluster also counts as settled if the same leader stays in office for the
//! second half of the rounds.
//!
//! The order models the lengths of the election timeouts, shortest first. No server starves: in every round, each
//! server whose timer was not reset has a turn. The order is the same in all rounds. This also covers an order that
//! varies at first and then stays fixed, because the first rounds end in a reachable state.
//!
//! All labelled graphs are tried, not one per isomorphism class, because the servers of a state differ from each other.
//! So symmetry reduction omits no combination: for a permuted state, the permuted graph and order are tried on the
//! state that is visited. Only the delivery order of simultaneous messages depends on the server ids.
//!
//! The property does not hold without check quorum, or without pre-vote. The tests contain the graphs that show this.
//!
//! Witness: a leader was elected and stayed in office, although a server that it cannot reach is linked to a server
//! that it can reach.

use std::collections::BTreeSet;
use std::fmt;

use itertools::Itertools;
use raft_core::{Bytes, Entry, LeaderStability, Log, NodeId, Payload, Role, Term};
use raft_trace::{Action, Settings};
use raft_view::protocol::Protocol;

use crate::cluster::Cluster;
use crate::cluster::server::Server;
use crate::node_properties::connectivity::Connectivity;
use crate::node_properties::fair_schedule::FairSchedule;
use crate::node_properties::stall::{STALL_ROUNDS, Stall};

/// The largest cluster for which the property is checked in every state. Five servers would need 1,024 graphs times 120
/// orders per state.
pub const MAX_SERVERS: u64 = 4;

/// Returns whether the property is claimed for every state of a cluster with these settings.
pub const fn is_claimed(settings: &Settings) -> bool {
    let LeaderStability { pre_vote, check_quorum } = settings.stability;
    pre_vote && check_quorum && settings.servers <= MAX_SERVERS && settings.spares == 0
}

/// Returns the number of rounds within which a cluster must settle. It allows two per server, to learn a later term and
/// to win or lose an election in it; two for a leader to step down and its followers to notice; and two for a command.
pub const fn rounds(servers: usize) -> usize {
    2 * servers + 4
}

/// The command that is proposed to show that a leader can commit.
const COMMAND: &str = "settled";

/// A schedule in which the cluster does not settle.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unsettled {
    /// The links that work.
    pub graph: Connectivity,
    /// The order in which the election timers fire.
    pub order: Vec<NodeId>,
    /// Whether the cluster reached a fixed point. If not, it was still changing, for example from leader to leader.
    pub at_rest: bool,
}

/// A cluster that has settled.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settled {
    /// The stable leader.
    pub leader: NodeId,
    /// The leader's term.
    pub term: Term,
    /// The number of rounds that the cluster took to settle.
    pub rounds: usize,
    /// Whether the leader was elected during the schedule, instead of leading this term from the start.
    pub elected: bool,
    /// The pairs of servers whose relative order mattered: the first server's timer fired while the second server's was
    /// also due. Every order that agrees on these pairs has the same outcome.
    decisive: BTreeSet<(NodeId, NodeId)>,
}

/// Tries all graphs with a mutually connected majority, in all orders. Returns whether the witness was reached on any
/// graph. Skips the state if a log or a message in flight contains a membership change.
///
/// # Errors
///
/// The first schedule in which the cluster does not settle.
pub fn check(
    settings: &Settings,
    protocol: &dyn Protocol,
    cluster: &Cluster,
) -> Result<bool, Unsettled> {
    // The graphs count majorities of all servers, which is wrong after a membership change.
    let names_members = |log: &Log| log.membership_at(log.last_index()).is_some();
    let arrives = cluster.arriving_entries().any(|(_, entry)| entry.membership().is_some());
    if arrives || cluster.servers.iter().map(Server::log).any(names_members) {
        return Ok(false);
    }
    let mut witnessed = false;
    for graph in Connectivity::all(settings.servers) {
        if graph.has_connected_quorum(&settings.variant) {
            for settled in check_graph(settings, protocol, cluster, graph)? {
                witnessed |= settled.elected && has_outsider(graph, settled.leader);
            }
        }
    }
    Ok(witnessed)
}

/// Tries one graph in all timer orders, skipping orders that are equivalent to an order already tried, as in
/// partial-order reduction. Returns the outcome of each order that was tried.
///
/// # Errors
///
/// The first schedule in which the cluster does not settle.
pub fn check_graph(
    settings: &Settings,
    protocol: &dyn Protocol,
    cluster: &Cluster,
    graph: Connectivity,
) -> Result<Vec<Settled>, Unsettled> {
    let mut all: Vec<Settled> = Vec::new();
    for order in graph.ids().permutations(cluster.servers.len()) {
        let place = |id: NodeId| order.iter().position(|other| *other == id);
        let is_known = |known: &Settled| known.decisive.iter().all(|(a, b)| place(*a) < place(*b));
        if !all.iter().any(is_known) {
            all.push(Rounds::begin(settings, protocol, cluster, graph, order).settle()?);
        }
    }
    Ok(all)
}

/// Builds the counterexample for a schedule in which the cluster does not settle: reruns it for [`STALL_ROUNDS`] rounds,
/// and records the steps.
pub(crate) fn stall(
    settings: &Settings,
    protocol: &dyn Protocol,
    cluster: &Cluster,
    Unsettled { graph, order, .. }: &Unsettled,
) -> Stall {
    let mut rounds = Rounds::begin(settings, protocol, cluster, *graph, order.clone());
    rounds.schedule.record();
    for _ in 0..STALL_ROUNDS {
        if !rounds.endless {
            rounds.round();
        }
    }
    let stays =
        |(leader, term)| 2 * rounds.stays >= STALL_ROUNDS && rounds.has_committed(leader, term);
    let waiting = (!rounds.office.is_some_and(stays))
        .then(|| "a leader that stays, and a command that all its followers apply".to_owned());
    Stall { waiting, steps: rounds.schedule.take_recorded() }
}

/// Returns whether a server that the leader cannot reach is linked to a server that the leader can reach.
fn has_outsider(graph: Connectivity, leader: NodeId) -> bool {
    let reached = |id: &NodeId| graph.reaches(leader, *id);
    let mut outsiders = graph.ids().filter(|id| *id != leader && !reached(id));
    outsiders.any(|outsider| graph.ids().filter(reached).any(|id| graph.reaches(outsider, id)))
}

/// A run of the round-based schedule, for one graph and one order of the timers.
pub struct Rounds<'a> {
    schedule: FairSchedule<'a>,
    graph: Connectivity,
    order: Vec<NodeId>,
    /// The leaders before the first round.
    first_leaders: Vec<(NodeId, Term)>,
    /// The leader in office after the last round.
    office: Option<(NodeId, Term)>,
    /// The number of consecutive rounds for which that leader has stayed in office.
    stays: usize,
    /// The latest term in which a command was proposed. It limits each leader to one command.
    proposed_in: Term,
    decisive: BTreeSet<(NodeId, NodeId)>,
    /// Whether the servers never stopped sending messages: a livelock.
    endless: bool,
}

impl<'a> Rounds<'a> {
    /// Starts a run from a cluster: restarts the servers that are down, and delivers the messages in flight on working
    /// links.
    pub fn begin(
        settings: &'a Settings,
        protocol: &'a dyn Protocol,
        cluster: &Cluster,
        graph: Connectivity,
        order: Vec<NodeId>,
    ) -> Rounds<'a> {
        let mut schedule =
            FairSchedule::new(settings, protocol, cluster.servers.clone()).over(graph);
        schedule.send(cluster.in_flight().cloned());
        schedule.all(|server| Action::Restart { server });
        let first_leaders = leaders(&schedule.servers).collect();
        let endless = !schedule.settle();
        let mut rounds = Rounds {
            schedule,
            graph,
            order,
            first_leaders,
            office: None,
            stays: 0,
            proposed_in: Term::ZERO,
            decisive: BTreeSet::new(),
            endless,
        };
        rounds.office = rounds.in_office();
        rounds
    }

    /// Returns the servers.
    pub fn servers(&self) -> &[Server] {
        &self.schedule.servers
    }

    /// Returns the leader that a majority follows, and its term.
    pub fn in_office(&self) -> Option<(NodeId, Term)> {
        let is_followed = |(id, term): &(NodeId, Term)| {
            let follows = |server: &&Server| follows(server, *id, *term);
            let followers = self.servers().iter().filter(follows).count();
            2 * (followers + 1) > self.servers().len()
        };
        leaders(self.servers()).filter(is_followed).max_by_key(|(_, term)| *term)
    }

    /// Runs one round.
    pub fn round(&mut self) {
        self.schedule.start_timers();
        self.schedule.all(|server| Action::EndTransfer { server });
        self.schedule.all(|server| Action::Heartbeat { server });
        if let Some((server, term)) = self.office
            && term > self.proposed_in
        {
            self.proposed_in = term;
            let command = Bytes::from(COMMAND);
            self.schedule.act(&Action::Propose { server, command });
        }
        self.endless |= !self.schedule.settle();
        self.schedule.all(|server| Action::CheckQuorum { server });
        for server in self.graph.ids() {
            if !self.schedule.heard_leader.contains(&server) {
                self.schedule.act(&Action::LeaderSilent { server });
            }
        }
        for place in 0..self.order.len() {
            let server = self.order[place];
            if self.runs_out(server) {
                self.note_decision(place);
                self.schedule.act(&Action::ElectionTimeout { server });
                self.endless |= !self.schedule.settle();
            }
        }
        let office = self.in_office();
        self.stays = if office.is_some() && office == self.office { self.stays + 1 } else { 0 };
        self.office = office;
    }

    /// Returns whether a server's election timer is due to fire in this round.
    fn runs_out(&self, server: NodeId) -> bool {
        let leads = self.schedule.server(server).is_some_and(Server::is_leader);
        !leads && !self.schedule.restarted.contains(&server)
    }

    /// Records that the timer of the server at position `place` fires before the other timers that are due, since
    /// another order could change the outcome. Servers that cannot influence this server are ignored.
    fn note_decision(&mut self, place: usize) {
        let server = self.order[place];
        let component = self.graph.component(server);
        let later = self.order[place + 1..].iter().copied();
        let others = later.filter(|other| component.contains(other) && self.runs_out(*other));
        let pairs: Vec<_> = others.map(|other| (server, other)).collect();
        self.decisive.extend(pairs);
    }

    /// Runs rounds until the cluster settles.
    ///
    /// # Errors
    ///
    /// The schedule, if the cluster does not settle within [`rounds`].
    pub fn settle(mut self) -> Result<Settled, Unsettled> {
        let (mut passed, mut at_rest) = (0, false);
        while passed < rounds(self.servers().len()) && !self.endless {
            passed += 1;
            let before = self.servers().to_vec();
            self.round();
            if self.endless {
                break;
            }
            at_rest = before == self.servers();
            if let Some((leader, term)) = self.office
                && self.has_committed(leader, term)
                && self.is_unchanged_for(leader, &before)
            {
                return Ok(self.into_settled(leader, term, passed));
            }
            if at_rest {
                break;
            }
        }
        match self.office {
            Some((leader, term))
                if !self.endless
                    && 2 * self.stays >= passed
                    && self.has_committed(leader, term) =>
            {
                Ok(self.into_settled(leader, term, passed))
            }
            _ => Err(Unsettled { graph: self.graph, order: self.order, at_rest }),
        }
    }

    fn into_settled(self, leader: NodeId, term: Term, rounds: usize) -> Settled {
        let elected = !self.first_leaders.contains(&(leader, term));
        Settled { leader, term, rounds, elected, decisive: self.decisive }
    }

    /// Returns whether every server that can influence the leader has the same state as in `before`.
    fn is_unchanged_for(&self, leader: NodeId, before: &[Server]) -> bool {
        let influences = self.graph.component(leader);
        let both = before.iter().zip(self.servers());
        both.filter(|(_, now)| influences.contains(&now.id)).all(|(before, now)| before == now)
    }

    /// Returns whether the leader, and every server that it reaches, has applied the leader's command.
    fn has_committed(&self, leader: NodeId, term: Term) -> bool {
        let command = Entry { term, payload: Payload::Command(Bytes::from(COMMAND)) };
        let reached = |id: NodeId| id == leader || self.graph.reaches(leader, id);
        let mut within = self.servers().iter().filter(|server| reached(server.id));
        within.all(|server| server.state_machine.last() == Some(&command))
    }
}

/// Returns the servers that lead, and their terms.
fn leaders(servers: &[Server]) -> impl Iterator<Item = (NodeId, Term)> {
    let lead = servers.iter().filter(|server| server.is_leader());
    lead.map(|server| (server.id, server.current_term()))
}

/// Returns whether a server follows a leader of a term.
fn follows(server: &Server, leader: NodeId, term: Term) -> bool {
    server.node().is_some_and(|node| {
        node.current_term == term
            && matches!(node.role, Role::Follower { leader: Some(id), .. } if id == leader)
    })
}

impl fmt::Display for Unsettled {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let order = self.order.iter().join(", ");
        let end = if self.at_rest {
            "the cluster goes idle without committing"
        } else {
            "leadership never stabilises"
        };
        write!(out, "On the links {}, with timers firing in the order {order}: {end}.", self.graph)
    }
}
