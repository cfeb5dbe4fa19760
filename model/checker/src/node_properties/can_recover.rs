//! **Can recover** (paper, sections 5.4.3 and 5.6): as long as a majority can talk to each other, the cluster elects a
//! leader and makes progress.
//!
//! It is checked in [all fair runs](crate::fair_runs) from every state, for *every* majority, with the other servers
//! down. The majority's servers are called *live*. They have recovered when:
//!
//! - one of them leads, and has no transfer or membership change in progress;
//! - all live members, learners too, have the same log, and have committed it, and applied it if they have a state machine;
//! - every read that they had accepted is served or refused;
//! - a new read was served, and then a new command was applied. Both are sent only when nothing else is outstanding, so
//!   a leader must need no client command in order to commit or to serve reads (section 8).
//!
//! The property has three clauses:
//!
//! 1. *Recovery stays possible*, so random timers bring it about with probability 1.
//! 2. *Without a membership change, every fair run recovers.* With a change, servers can disagree about who is a member,
//!    and disturb each other's elections for as long as their timers are unlucky.
//! 3. *No needless election.* While a live leader has the newest term, its heartbeats keep its live members from timing
//!    out. A cluster that breaks this may still recover, but only at the price of an election.
//!
//! With membership changes, a majority is a set of servers that contains a majority of every configuration that may be
//! in force: the latest committed configuration, and every later configuration in a log or in a message that may still
//! be accepted.
//!
//! Witness: a majority recovered from a state in which none of its servers was a leader.

use std::fmt;
use std::sync::Arc;

use itertools::Itertools;
use raft_core::{Bytes, Entry, Index, Membership, Node, NodeId, ReadId};
use raft_trace::{Action, Settings};
use raft_view::history::Fact;
use raft_view::notation::describe_entry;
pub use raft_view::properties::liveness::rounds_to_recover as rounds;
use raft_view::protocol::Protocol;

use crate::cluster::Cluster;
use crate::cluster::server::{Server, leadership};
use crate::fair_runs::{
    Case, Deliveries, FairRuns, Fairness, Goal, Outcome, Question, Seen, Servers, Start, Turn,
    may_be_in_force,
};

/// The command that is proposed to show that the cluster commits again.
const COMMAND: &str = "recovered";

/// The id of the read that shows that the cluster serves reads again. A search numbers its own reads from 1.
const READ: ReadId = ReadId(0);

/// The [milestones](Goal::milestones) of a recovery.
const READ_SERVED: u8 = 1;
const COMMAND_ACCEPTED: u8 = 2;

/// A majority that does not recover.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stuck {
    /// The servers that were up and could talk to each other.
    pub majority: Vec<NodeId>,
}

/// The fair runs that have been searched so far. It is valid for one protocol and one set of settings.
#[derive(Debug)]
pub struct KnownRecoveries(pub(crate) FairRuns);

impl Default for KnownRecoveries {
    fn default() -> KnownRecoveries {
        KnownRecoveries(FairRuns::new(Fairness::default(), Vec::new(), Arc::default()))
    }
}

/// Checks that every majority recovers from a state, whether the messages in flight arrive or are lost. Returns whether
/// the witness was reached: some majority had to elect a leader first.
///
/// The search is limited, so that it suits a single state: with more than three servers, messages arrive in
/// [rounds](Deliveries::Rounds). A state that it cannot decide counts as no violation and no witness.
///
/// # Errors
///
/// [`Stuck`] names the first majority that does not recover.
pub fn check(
    settings: &Settings,
    protocol: &dyn Protocol,
    cluster: &Cluster,
) -> Result<bool, Stuck> {
    let known = KnownRecoveries(FairRuns::of_one_run(Fairness::for_one_run(settings)));
    let is_witness = check_unknown(settings, protocol, cluster, &known)?;
    let start = Start {
        servers: &cluster.servers.iter().collect_vec(),
        in_flight: &[],
        history: &cluster.history,
    };
    judge(settings, protocol, start, &known, false)?;
    Ok(is_witness)
}

/// Checks a state like [`check`], but only the runs in which the messages in flight arrive, in every order. It skips the
/// runs that are in `known`, and adds the others.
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
    let (servers, in_flight) =
        (cluster.servers.iter().collect_vec(), cluster.in_flight().collect_vec());
    let start = Start { servers: &servers, in_flight: &in_flight, history: &cluster.history };
    judge(settings, protocol, start, known, false).map(|(is_witness, _)| is_witness)
}

/// Checks a state like [`check_unknown`], but only a sample of its fair runs, which is quick enough for the end of every
/// random run.
pub(crate) fn check_sample(
    settings: &Settings,
    protocol: &dyn Protocol,
    cluster: &Cluster,
) -> Result<bool, Stuck> {
    let fairness = Fairness { deliveries: Deliveries::Rounds, ..Fairness::default() };
    let check = |runs| check_unknown(settings, protocol, cluster, &KnownRecoveries(runs));
    check(FairRuns::sample(fairness)).or_else(|_| check(FairRuns::of_one_run(fairness)))
}

/// Returns whether a state is a witness, and the outcome of its fair runs. With `every_run`, a fair loop is a violation
/// also after a membership change.
pub(crate) fn judge(
    settings: &Settings,
    protocol: &dyn Protocol,
    start: Start<'_>,
    KnownRecoveries(runs): &KnownRecoveries,
    every_run: bool,
) -> Result<(bool, Outcome), Stuck> {
    let (cases, demands_every_run) = cases(start, Fairness { every_run, ..runs.fairness });
    let question = Question { settings, protocol, goal: &Recovery::of(settings) };
    let outcome = runs.judge(question, start, &cases, demands_every_run);
    let outcome =
        outcome.map_err(|position| Stuck { majority: cases[position].live.ids().collect() })?;
    let has_no_leader =
        |case: &Case| !case.live.places().any(|place| start.servers[place].is_leader());
    Ok((!outcome.is_undecided() && cases.iter().any(has_no_leader), outcome))
}

/// Returns a case for each majority, and whether they must recover in every fair run.
pub(crate) fn cases(start: Start<'_>, fairness: Fairness) -> (Vec<Case>, bool) {
    let in_force = may_be_in_force(start.servers, start.in_flight, start.history);
    let is_unchanged = in_force.len() == 1 && start.history.committed_membership().is_none();
    let majorities =
        fairness.live_sets(start.servers.len(), &in_force, &start.history.variant).into_iter();
    (
        majorities.map(|live| Case { live, bindings: Vec::new() }).collect(),
        fairness.every_run || is_unchanged,
    )
}

/// The first condition of a successful recovery that is not met yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Waiting {
    Election,
    Commit(Index, Entry),
    MembershipChange(NodeId),
    CatchUp(NodeId),
    Apply(NodeId),
    Transfer(NodeId),
    Read(NodeId, ReadId),
    NewCommand(NodeId),
    NewRead(NodeId),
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
            Waiting::NewCommand(_) => {
                write!(out, "a new command, which the leader does not accept")
            }
            Waiting::NewRead(_) => write!(out, "a new read, which the leader does not serve"),
        }
    }
}

/// The goal of the property.
pub(crate) struct Recovery {
    needs_read: bool,
}

impl Goal for Recovery {
    fn after_heartbeats(&self, seen: &Seen<'_>) -> Turn {
        match self.waiting(seen) {
            None => Turn::Reached,
            Some(Waiting::NewRead(server)) => Turn::Request(Action::Read { server, id: READ }),
            Some(Waiting::NewCommand(server)) => {
                Turn::Request(Action::Propose { server, command: Bytes::from(COMMAND) })
            }
            Some(_) => Turn::Wait(followers_of_newest_leader(seen)),
        }
    }

    fn milestones(&self, action: &Action, before: &Server, after: &Server, facts: &[Fact]) -> u8 {
        let serves = facts.iter().any(|it| matches!(it, Fact::ReadServed(READ, _)));
        let accepts = matches!(action, Action::Propose { .. })
            && after.log().last_index() > before.log().last_index();
        (u8::from(serves) * READ_SERVED) | (u8::from(accepts) * COMMAND_ACCEPTED)
    }
}

impl Recovery {
    pub(crate) fn of(settings: &Settings) -> Recovery {
        Recovery { needs_read: settings.limits.reads > 0 }
    }

    /// Returns the first unmet condition of the recovery, or `None` if it is complete. The conditions concern the live
    /// leader with the highest term, and the live members of its configuration.
    pub(crate) fn waiting(&self, seen: &Seen<'_>) -> Option<Waiting> {
        let Some((leader, node)) = leader(seen) else { return Some(Waiting::Election) };
        let uncommitted = node.commit_index.next();
        if let Some(entry) = node.log.entries_from(uncommitted, 1).first() {
            return Some(Waiting::Commit(uncommitted, entry.clone()));
        }
        if node.membership.is_joint() || !node.membership.voters.contains(&leader.id) {
            return Some(Waiting::MembershipChange(leader.id));
        }
        let members = || live(seen).filter(|it| is_member(&node.membership, it.id));
        let has_all =
            |it: &Node| it.log.last() == node.log.last() && it.commit_index == node.commit_index;
        if let Some(behind) = members().find(|it| !it.node().is_some_and(has_all)) {
            return Some(Waiting::CatchUp(behind.id));
        }
        let has_applied = |it: &&Server| {
            it.applied() == node.commit_index && it.state_machine == leader.state_machine
                || !node.config.variant.applies(it.id)
        };
        if let Some(behind) = std::iter::once(leader).chain(members()).find(|it| !has_applied(it)) {
            return Some(Waiting::Apply(behind.id));
        }
        let lacks = |milestone: u8| seen.milestones & milestone == 0;
        let transfer = leadership(node).and_then(|it| it.transfer).map(Waiting::Transfer);
        transfer
            .or_else(|| {
                members().find_map(|it| Some(Waiting::Read(it.id, it.pending_reads().next()?)))
            })
            .or_else(|| {
                (self.needs_read && lacks(READ_SERVED)).then_some(Waiting::NewRead(leader.id))
            })
            .or_else(|| lacks(COMMAND_ACCEPTED).then_some(Waiting::NewCommand(leader.id)))
    }
}

fn live<'a>(seen: &Seen<'a>) -> impl Iterator<Item = &'a Server> + use<'a> {
    let servers = seen.servers;
    seen.live.places().map(move |place| &servers[place].server)
}

/// Returns the live leader of the highest term.
fn leader<'a>(seen: &Seen<'a>) -> Option<(&'a Server, &'a Node)> {
    let leader =
        live(seen).filter(|server| server.is_leader()).max_by_key(|it| it.current_term())?;
    Some((leader, leader.node()?))
}

fn is_member(membership: &Membership, server: NodeId) -> bool {
    membership.is_voter(server) || membership.learners.contains(&server)
}

/// Returns the live members of a leader that has the highest term among the live servers.
fn followers_of_newest_leader(seen: &Seen<'_>) -> Servers {
    let is_newest =
        |(_, node): &(_, &Node)| live(seen).all(|it| it.current_term() <= node.current_term);
    let Some((_, node)) = leader(seen).filter(is_newest) else { return Servers::NONE };
    seen.live
        .places()
        .filter(|place| is_member(&node.membership, seen.servers[*place].server.id))
        .collect()
}
