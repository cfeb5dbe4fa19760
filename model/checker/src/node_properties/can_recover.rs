//! **Can recover** (paper, sections 5.4.3 and 5.6): as long as a majority can talk to each other,
//! the cluster can elect a leader and make progress.
//!
//! This is bounded liveness, checked in every state under one fair schedule. Exactly: start from the state, lift all
//! bounds, and do the following for *every* majority, with the other servers down.
//!
//! 1. Restart the majority's servers.
//! 2. In each round, finish their writes, deliver every message, end leadership transfers and let leaders send
//!    heartbeats. If no live leader made progress, followers lose contact and one election timeout fires; the servers
//!    take turns.
//! 3. When everything in their logs is committed, which needs no client, propose a new command.
//!
//! Within [`rounds`] such rounds that command is committed, and all live members have the same log, and have committed
//! and applied all of it. The leader is one of them, and no configuration is joint any more. A live leader of the
//! newest term among the live servers makes progress in every round, without another election.
//!
//! If the members of the cluster change, a majority is a set of servers with a majority of each configuration that
//! may be in force: the latest committed one, and all later ones in some log or in a message that may still reach one.
//!
//! Witness: a majority recovered from a state in which none of its servers led.

use std::collections::HashSet;
use std::sync::{Arc, Mutex, PoisonError};

use itertools::Itertools;
use raft_core::{Bytes, Entry, Index, Membership, Node, NodeId, Payload, Term};
use raft_trace::{Action, Settings};
use raft_view::history::History;
pub use raft_view::properties::liveness::rounds_to_recover as rounds;
use raft_view::protocol::Protocol;

use crate::cluster::Cluster;
use crate::cluster::server::Server;
use crate::fingerprint::fingerprint;
use crate::node_properties::fair_schedule::FairSchedule;
use crate::node_properties::unfolded_server::UnfoldedServer;

/// The command that shows that the cluster commits again.
const COMMAND: &str = "recovered";

/// A majority that does not recover.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stuck {
    /// The servers that were up and could talk to each other.
    pub majority: Vec<NodeId>,
}

/// The recoveries that are known to succeed, under one protocol and its settings.
///
/// Once every message has arrived, the servers of many states are the same, and so is the rest of their
/// recovery. They are kept as 64-bit hashes, like the states of a bounded network.
#[derive(Debug, Default)]
pub struct KnownRecoveries(Mutex<HashSet<u64>>);

impl KnownRecoveries {
    fn contains(&self, recovery: u64) -> bool {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).contains(&recovery)
    }

    fn insert(&self, recovery: u64) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(recovery);
    }
}

/// Tries every majority. Returns whether one of them had to elect a leader first.
///
/// # Errors
///
/// [`Stuck`] names the first majority that does not recover.
pub fn check(
    settings: &Settings,
    protocol: &dyn Protocol,
    cluster: &Cluster,
) -> Result<bool, Stuck> {
    check_unknown(settings, protocol, cluster, &KnownRecoveries::default())
}

/// Does the same as [`check`], and leaves out what is known.
///
/// # Errors
///
/// As for [`check`].
pub fn check_unknown(
    settings: &Settings,
    protocol: &dyn Protocol,
    cluster: &Cluster,
    known: &KnownRecoveries,
) -> Result<bool, Stuck> {
    let in_force = may_be_in_force(cluster);
    let mut elected = false;
    for size in 1..=cluster.servers.len() {
        for majority in cluster.servers.iter().map(|server| server.id).combinations(size) {
            let decides =
                |membership: &Arc<Membership>| membership.has_majority(|id| majority.contains(&id));
            if !in_force.iter().all(decides) {
                continue;
            }
            let mut recovery = Recovery::begin(settings, protocol, cluster, &majority);
            elected |= recovery.leader().is_none();
            recovery.attempts = in_force.len().min(2);
            if !recovery.succeeds(known) {
                return Err(Stuck { majority });
            }
        }
    }
    Ok(elected)
}

/// Returns the latest committed configuration, and all later ones in the logs of servers and disks and in
/// messages: a leader sends an entry before its own disk has it, so a crash may leave it in a message alone.
fn may_be_in_force(cluster: &Cluster) -> Vec<Arc<Membership>> {
    let History { founders, decided, .. } = &cluster.history;
    let founders = if founders.is_empty() {
        cluster.servers.iter().map(|server| server.id).collect()
    } else {
        founders.clone()
    };
    let committed = cluster.history.committed_membership().cloned();
    let mut all = vec![committed.unwrap_or_else(|| Membership::of_voters(founders).into())];
    let known = decided.iter().filter(|decided| decided.committed_in.is_some()).count();
    for view in cluster.servers.iter().map(UnfoldedServer::of) {
        let later = view.log.iter().skip(known).chain(view.durable.iter().skip(known));
        all.extend(later.filter_map(Entry::membership).cloned());
    }
    let later = cluster.arriving_entries().filter(|(index, _)| index.0 > known as u64);
    all.extend(later.filter_map(|(_, entry)| entry.membership()).cloned());
    all
}

struct Recovery<'a> {
    schedule: FairSchedule<'a>,
    /// The term in which the command was proposed last, so that each leader proposes it once.
    proposed_in: Term,
    /// The number of election timeouts that a server gets in its turn, unless it wins. While the members change, a
    /// candidate may not know that another server has become a voter, and so does not tell it the new term. The new
    /// voter then needs a second attempt to get beyond that term.
    attempts: usize,
}

impl<'a> Recovery<'a> {
    fn begin(
        settings: &'a Settings,
        protocol: &'a dyn Protocol,
        cluster: &Cluster,
        majority: &[NodeId],
    ) -> Recovery<'a> {
        let live = cluster.servers.iter().filter(|server| majority.contains(&server.id)).cloned();
        let mut schedule = FairSchedule::new(settings, protocol, live.collect());
        schedule.send(cluster.in_flight().cloned());
        schedule.all(|server| Action::Restart { server });
        Recovery { schedule, proposed_in: Term::ZERO, attempts: 1 }
    }

    fn succeeds(&mut self, known: &KnownRecoveries) -> bool {
        self.schedule.settle();
        // These decide how the recovery goes on.
        let Recovery { schedule, proposed_in, attempts } = &*self;
        let recovery = fingerprint((&schedule.servers, &schedule.network, proposed_in, attempts));
        let succeeds = known.contains(recovery) || self.agrees_in_time();
        if succeeds {
            known.insert(recovery);
        }
        succeeds
    }

    /// Returns whether the servers agree after some rounds.
    fn agrees_in_time(&mut self) -> bool {
        let mut next_to_campaign = (0..self.live().len()).cycle();
        for _ in 0..rounds(self.live().len()) {
            if self.agreed() {
                return true;
            }
            let before = self.progress();
            self.schedule.all(|server| Action::EndTransfer { server });
            self.schedule.all(|server| Action::Heartbeat { server });
            // The command is proposed only when everything else is committed: a leader needs no
            // client for that (section 8).
            if let Some((server, term)) = self.leader().map(|it| (it.id, it.current_term()))
                && term > self.proposed_in
                && self.all_committed()
            {
                self.proposed_in = term;
                self.schedule.act(&Action::Propose { server, command: Bytes::from(COMMAND) });
            }
            if !self.schedule.settle() {
                return false;
            }
            if self.progress() == before && !self.agreed() {
                if self.leads_newest_term() {
                    return false;
                }
                self.schedule.all(|server| Action::LeaderSilent { server });
                let place = next_to_campaign.next().unwrap_or(0);
                let server = self.live()[place].id;
                for _ in 0..self.attempts {
                    if self.leader().is_none() || !self.leads_newest_term() {
                        self.schedule.act(&Action::ElectionTimeout { server });
                    }
                    if !self.schedule.settle() {
                        return false;
                    }
                }
            }
        }
        self.agreed()
    }

    fn live(&self) -> &[Server] {
        &self.schedule.servers
    }

    /// Returns the live leader of the highest term.
    fn leader(&self) -> Option<&Server> {
        self.live().iter().filter(|server| server.is_leader()).max_by_key(|it| it.current_term())
    }

    /// Returns whether a live leader has the newest term among the live servers. Such a leader has
    /// to succeed without another election.
    fn leads_newest_term(&self) -> bool {
        let terms = self.live().iter().filter_map(Server::node).map(|node| node.current_term);
        self.leader().map(Server::current_term) >= terms.max()
    }

    /// Returns the values that change when a leader makes progress: its term, and the commit index
    /// and last index of every live server.
    fn progress(&self) -> Option<(Term, Vec<(Index, Index)>)> {
        let nodes = self.live().iter().filter_map(Server::node);
        let reached = nodes.map(|node| (node.commit_index, node.log.last_index()));
        Some((self.leader()?.current_term(), reached.collect()))
    }

    /// Returns the live servers that are members of the cluster in the configuration of the live leader of the
    /// highest term.
    fn members(&self) -> Vec<&Server> {
        let Some(leader) = self.leader().and_then(Server::node) else { return Vec::new() };
        let members = leader.membership.members();
        self.live().iter().filter(|server| members.contains(&server.id)).collect()
    }

    /// Returns whether all live members have committed all entries in their logs.
    fn all_committed(&self) -> bool {
        let has_committed_all = |node: &Node| node.commit_index == node.log.last_index();
        self.members().iter().all(|server| server.node().is_some_and(has_committed_all))
    }

    /// Returns whether all live members have the same log and have committed and applied all of it,
    /// and whether it holds the command of the current leader. The configuration must not be joint.
    fn agreed(&self) -> bool {
        let members = self.members();
        let (Some(leader), Some(first)) = (self.leader(), members.first()) else { return false };
        let term = leader.current_term();
        let recovered = Entry { term, payload: Payload::Command(Bytes::from(COMMAND)) };
        let agrees = |server: &&Server| {
            server.node().is_some_and(|node| !node.membership.is_joint())
                && server.applied() == server.log().last_index()
                && server.state_machine == first.state_machine
        };
        members.iter().any(|server| server.is_leader() && server.current_term() == term)
            && first.state_machine.contains(&recovered)
            && self.all_committed()
            && members.iter().all(agrees)
    }
}
