//! **Can recover** (paper, sections 5.4.3 and 5.6): as long as a majority can talk to each other,
//! the cluster can elect a leader and make progress.
//!
//! This is bounded liveness, checked in every state under one fair schedule. Exactly: start from the state, lift all
//! bounds, and do the following for *every* majority, with the other servers down. The majority's servers are called
//! *live*.
//!
//! 1. Restart the majority's servers.
//! 2. In each round, end leadership transfers, let leaders send heartbeats, finish all writes, deliver every message,
//!    and let leaders check their quorum.
//! 3. If no live leader made progress, one election timer fires. The servers take turns, voters first, starting with
//!    the least up-to-date log. A server loses its turn if its timer was reset since the turns began.
//! 4. When no other work is outstanding, start a new read, and after that propose a new command.
//!
//! Within [`rounds`] such rounds, plus one for the read, no work is outstanding:
//!
//! - one of the live members leads, and has no transfer or membership change in progress;
//! - all live members, learners too, have the same log, and have committed and applied all of it;
//! - every read that they had accepted is served or refused;
//! - the new read is served, and the new command is applied.
//!
//! A live leader with the highest term among the live servers must make progress in every round, without another
//! election.
//!
//! With membership changes, a majority is a set of servers that contains a majority of every configuration that may be
//! in force: the latest committed configuration, and every later configuration in a log or in a message that may still
//! be accepted.
//!
//! Witness: a majority recovered from a state in which none of its servers was a leader.

use std::collections::HashSet;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use itertools::Itertools;
use raft_core::{Bytes, Entry, Index, Membership, Node, NodeId, Payload, ReadId};
use raft_trace::{Action, Settings};
use raft_view::history::History;
use raft_view::notation::describe_entry;
pub use raft_view::properties::liveness::rounds_to_recover as rounds;
use raft_view::protocol::Protocol;

use crate::cluster::Cluster;
use crate::cluster::fingerprint::fingerprint;
use crate::cluster::server::{Server, leadership};
use crate::node_properties::fair_schedule::{FairSchedule, Recorded};
use crate::node_properties::stall::{STALL_ROUNDS, Stall};
use crate::node_properties::unfolded_server::UnfoldedServer;

/// The command that is proposed to show that the cluster commits again.
const COMMAND: &str = "recovered";

/// The id of the read that shows that the cluster serves reads again. A search numbers its own reads from 1.
const READ: ReadId = ReadId(0);

/// A majority that does not recover.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stuck {
    /// The servers that were up and could talk to each other.
    pub majority: Vec<NodeId>,
}

/// A cache of the recoveries that have succeeded. It is valid for one protocol and one set of settings.
///
/// Many states lead to the same servers once all messages are delivered, and from there the recovery is identical. The
/// cache stores 64-bit fingerprints, as the search of a bounded network does for its states.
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

/// Checks that every majority recovers from a state. Returns whether the witness was reached: some majority had to
/// elect a leader first.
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

/// Checks a state like [`check`], but skips the recoveries that are cached in `known`, and adds new successes to it.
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
            let mut recovery = Recovery::begin(settings, protocol, cluster, &majority, &in_force);
            elected |= recovery.leader().is_none();
            if !recovery.succeeds(known) {
                return Err(Stuck { majority });
            }
        }
    }
    Ok(elected)
}

/// Builds the counterexample for a majority that does not recover: reruns its recovery for [`STALL_ROUNDS`] rounds, and
/// records the steps.
pub(crate) fn stall(
    settings: &Settings,
    protocol: &dyn Protocol,
    cluster: &Cluster,
    Stuck { majority }: &Stuck,
) -> Stall {
    let mut recovery =
        Recovery::begin(settings, protocol, cluster, majority, &may_be_in_force(cluster));
    recovery.schedule.record();
    let mut is_endless = !recovery.schedule.settle();
    for _ in 0..STALL_ROUNDS {
        is_endless = is_endless || recovery.round() == Round::Endless;
    }
    let waiting = if is_endless { Some(Waiting::Rest) } else { recovery.waiting() };
    Stall { waiting: waiting.map(|it| it.to_string()), steps: recovery.schedule.take_recorded() }
}

/// Restarts all servers and runs the recovery schedule, without the new read and command, until `is_done` returns true
/// for a step. Returns `None` in that case, and the recorded steps if the rounds run out first.
pub(crate) fn without_faults(
    settings: &Settings,
    protocol: &dyn Protocol,
    servers: Vec<Server>,
    mut is_done: impl FnMut(&Recorded) -> bool,
) -> Option<Vec<Recorded>> {
    let max_rounds = rounds(servers.len()) + STALL_ROUNDS;
    let mut schedule = FairSchedule::new(settings, protocol, servers);
    schedule.record();
    schedule.all(|server| Action::Restart { server });
    let (turns, mut steps) = (Vec::new(), Vec::new());
    let mut recovery =
        Recovery { schedule, turns, attempts: 2, needs_read: false, needs_command: false };
    let mut is_endless = !recovery.schedule.settle();
    for _ in 0..max_rounds {
        let new = recovery.schedule.take_recorded();
        if new.iter().any(&mut is_done) {
            return None;
        }
        steps.extend(new);
        is_endless = is_endless || recovery.round() == Round::Endless;
    }
    Some(steps)
}

/// Returns the latest committed configuration, and every later configuration in a log, on a disk or in a message in
/// flight. Messages count because a leader sends an entry before it is durable, so after a crash the entry may exist
/// only in a message.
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

/// The first condition of a successful recovery that is not met yet.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Waiting {
    Election,
    Commit(Index, Entry),
    MembershipChange(NodeId),
    CatchUp(NodeId),
    Apply(NodeId),
    Transfer(NodeId),
    Read(NodeId, ReadId),
    NewCommand,
    NewRead,
    Rest,
}

impl fmt::Display for Waiting {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Waiting::Election => write!(out, "the election of a leader"),
            Waiting::Commit(index, entry) => {
                write!(out, "the commit of entry {index}, [{}]", describe_entry(entry))
            }
            Waiting::MembershipChange(leader) => {
                write!(out, "the end of {leader}'s membership change")
            }
            Waiting::CatchUp(server) => {
                write!(out, "{server}, which does not catch up with its leader")
            }
            Waiting::Apply(server) => {
                write!(out, "{server}'s state machine, for committed entries")
            }
            Waiting::Transfer(to) => write!(out, "the end of the leadership transfer to {to}"),
            Waiting::Read(server, READ) => {
                write!(out, "a new read at {server}, which gets no reply")
            }
            Waiting::Read(server, read) => {
                write!(out, "read {} at {server}, which gets no reply", read.0)
            }
            Waiting::NewCommand => write!(out, "a new command, which the leader does not accept"),
            Waiting::NewRead => write!(out, "a new read, which the leader does not serve"),
            Waiting::Rest => write!(out, "the end of the servers' messages to each other"),
        }
    }
}

/// The outcome of one round of the schedule.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Round {
    GoesOn,
    /// The leader with the highest term made no progress.
    NoProgress,
    /// The servers never stop sending messages: a livelock.
    Endless,
}

/// The recovery of one majority, in progress.
struct Recovery<'a> {
    schedule: FairSchedule<'a>,
    /// The servers whose election timer has yet to fire, as a stack: the next server is last.
    turns: Vec<NodeId>,
    /// The number of election timeouts that a server gets in its turn, unless it wins earlier. During a membership
    /// change, a candidate may not know that another server has become a voter, and so never tells it the new term. The
    /// new voter then needs a second attempt to get past that term.
    attempts: usize,
    needs_read: bool,
    needs_command: bool,
}

impl<'a> Recovery<'a> {
    fn begin(
        settings: &'a Settings,
        protocol: &'a dyn Protocol,
        cluster: &Cluster,
        majority: &[NodeId],
        in_force: &[Arc<Membership>],
    ) -> Recovery<'a> {
        let live = cluster.servers.iter().filter(|server| majority.contains(&server.id)).cloned();
        let mut schedule = FairSchedule::new(settings, protocol, live.collect());
        schedule.send(cluster.in_flight().cloned());
        schedule.all(|server| Action::Restart { server });
        let (attempts, needs_read) = (in_force.len().min(2), settings.limits.reads > 0);
        Recovery { schedule, turns: Vec::new(), attempts, needs_read, needs_command: true }
    }

    fn succeeds(&mut self, known: &KnownRecoveries) -> bool {
        self.schedule.settle();
        // The rest of the recovery depends only on these values, so they form the cache key.
        let Recovery { schedule, attempts, .. } = &*self;
        let recovery = fingerprint((&schedule.servers, &schedule.network, attempts));
        let succeeds = known.contains(recovery) || self.ends_in_time();
        if succeeds {
            known.insert(recovery);
        }
        succeeds
    }

    fn ends_in_time(&mut self) -> bool {
        for _ in 0..=rounds(self.live().len()) {
            if self.round() != Round::GoesOn {
                return false;
            }
            if self.waiting().is_none() {
                return true;
            }
        }
        false
    }

    fn round(&mut self) -> Round {
        let before = self.progress();
        self.schedule.heard_leader.clear();
        self.schedule.served = None;
        self.schedule.all(|server| Action::EndTransfer { server });
        // The new read and command wait until all other work is done, and the read goes first. This checks that a
        // leader needs no client command in order to commit or to serve reads (section 8).
        match (self.waiting(), self.leader().map(|leader| leader.id)) {
            (Some(Waiting::NewCommand), Some(server)) => {
                self.schedule.act(&Action::Propose { server, command: Bytes::from(COMMAND) });
            }
            (Some(Waiting::NewRead), Some(server)) => {
                self.schedule.act(&Action::Read { server, id: READ });
            }
            _ => {}
        }
        self.schedule.all(|server| Action::Heartbeat { server });
        if !self.schedule.settle() {
            return Round::Endless;
        }
        let serves_read = self.needs_read && self.schedule.served == Some(READ);
        self.needs_read &= !serves_read;
        self.schedule.all(|server| Action::CheckQuorum { server });
        if serves_read || self.progress() != before || self.waiting().is_none() {
            Round::GoesOn
        } else if self.leads_newest_term() {
            Round::NoProgress
        } else {
            self.time_out()
        }
    }

    /// Fires the election timer of the server whose turn is next.
    fn time_out(&mut self) -> Round {
        let heard = self.schedule.heard_leader.clone();
        let mut silent = self.live().iter().filter(|it| !heard.contains(&it.id)).collect_vec();
        // Voters with stale logs go first, to check that a voter that cannot win does not keep the others from their
        // turn. Non-voters go last: a non-voter may win and step down repeatedly, and only randomized timeouts end
        // that.
        let votes =
            |server: &Server| server.node().is_some_and(|it| it.membership.is_voter(server.id));
        silent.sort_by_key(|server| (!votes(server), server.log().last(), server.id));
        let silent = silent.iter().rev().map(|server| server.id).collect_vec();
        for &server in &silent {
            self.schedule.act(&Action::LeaderSilent { server });
        }
        self.turns.retain(|server| !self.schedule.restarted.contains(server));
        if self.turns.is_empty() {
            self.schedule.start_timers();
            self.turns = silent;
        }
        let Some(server) = self.turns.pop() else { return Round::GoesOn };
        for _ in 0..self.attempts {
            if !self.leads_newest_term() {
                self.schedule.act(&Action::ElectionTimeout { server });
            }
            if !self.schedule.settle() {
                return Round::Endless;
            }
        }
        Round::GoesOn
    }

    fn live(&self) -> &[Server] {
        &self.schedule.servers
    }

    /// Returns the live leader of the highest term.
    fn leader(&self) -> Option<&Server> {
        self.live().iter().filter(|server| server.is_leader()).max_by_key(|it| it.current_term())
    }

    /// Returns whether a live leader has the highest term among the live servers. Such a leader must complete the
    /// recovery without another election.
    fn leads_newest_term(&self) -> bool {
        let terms = self.live().iter().filter_map(Server::node).map(|node| node.current_term);
        self.leader().is_some_and(|leader| Some(leader.current_term()) >= terms.max())
    }

    /// Returns the values that change when a leader makes progress: its term, and the commit index, last index and
    /// number of pending reads of every live server. Returns `None` if there is no leader.
    fn progress(&self) -> Option<impl PartialEq + use<'a>> {
        let reached = self.live().iter().filter_map(|server| {
            let node = server.node()?;
            Some((node.commit_index, node.log.last_index(), server.pending_reads().count()))
        });
        Some((self.leader()?.current_term(), reached.collect_vec()))
    }

    /// Returns the first unmet condition of the recovery, or `None` if it is complete. The conditions concern the live
    /// leader with the highest term, and the live members of its configuration.
    fn waiting(&self) -> Option<Waiting> {
        let Some((leader, node)) = self.leader().and_then(|it| Some((it, it.node()?))) else {
            return Some(Waiting::Election);
        };
        let uncommitted = node.commit_index.next();
        if let Some(entry) = node.log.entries_from(uncommitted, 1).first() {
            return Some(Waiting::Commit(uncommitted, entry.clone()));
        }
        let Membership { voters, learners, .. } = &*node.membership;
        if node.membership.is_joint() || !voters.contains(&leader.id) {
            return Some(Waiting::MembershipChange(leader.id));
        }
        let members =
            || self.live().iter().filter(|it| voters.contains(&it.id) || learners.contains(&it.id));
        let has_all =
            |it: &Node| it.log.last() == node.log.last() && it.commit_index == node.commit_index;
        if let Some(behind) = members().find(|it| !it.node().is_some_and(has_all)) {
            return Some(Waiting::CatchUp(behind.id));
        }
        let has_applied = |it: &&Server| {
            it.applied() == node.commit_index && it.state_machine == leader.state_machine
        };
        if let Some(behind) = std::iter::once(leader).chain(members()).find(|it| !has_applied(it)) {
            return Some(Waiting::Apply(behind.id));
        }
        let is_new = |entry: &Entry| {
            entry.term == node.current_term
                && matches!(&entry.payload, Payload::Command(it) if it.as_slice() == COMMAND.as_bytes())
        };
        let transfer = leadership(node).and_then(|it| it.transfer).map(Waiting::Transfer);
        transfer
            .or_else(|| {
                members().find_map(|it| Some(Waiting::Read(it.id, it.pending_reads().next()?)))
            })
            .or_else(|| self.needs_read.then_some(Waiting::NewRead))
            .or_else(|| {
                let is_missing = self.needs_command && !leader.state_machine.iter().any(is_new);
                is_missing.then_some(Waiting::NewCommand)
            })
    }
}
