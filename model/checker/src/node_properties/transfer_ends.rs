//! **A transfer ends** (thesis, section 3.10): a leadership transfer ends either with the target as leader, or with the
//! old leader accepting proposals again.
//!
//! Exactly:
//!
//! - While a leader is transferring leadership, its log does not grow. When the attempt ends, it may accept proposals
//!   again.
//! - The leader sends TimeoutNow only to the target, and only when it knows that the target's log matches its own.
//!   Otherwise the target could depose the leader and still lose the election. The leader may step down as it sends the
//!   message. A leader that steps down for another reason, such as its removal, may send it to any server.
//! - A TimeoutNow from a term below the receiver's starts no election.
//! - From every state in which a leader with the highest term is transferring leadership to a server that is up: if all
//!   writes finish, all new messages are delivered, the leader sends heartbeats, and no other timer fires, the target
//!   becomes leader within [`ROUNDS`] rounds.
//!
//! Witness: a target of a transfer became a candidate.

use raft_core::quorum::Decision;
use raft_core::{AppendOutcome, Index, InstallOutcome, Message, Node, NodeId, Role};
use raft_trace::{Action, Envelope, Settings};
pub use raft_view::properties::liveness::ROUNDS_TO_TRANSFER as ROUNDS;
use raft_view::protocol::Protocol;

use crate::cluster::Cluster;
use crate::cluster::server::{Process, Server, leadership};
use crate::node_properties::fair_schedule::FairSchedule;
use crate::node_properties::stall::{STALL_ROUNDS, Stall};

/// Returns the target of the node's leadership transfer, if a transfer is in progress.
fn target(node: &Node) -> Option<NodeId> {
    leadership(node)?.transfer
}

/// Returns whether a step of a server breaks the property.
pub fn broken(before: &Node, after: &Node, action: &Action) -> bool {
    failed_clause(before, after, action).is_some()
}

pub(crate) fn failed_clause(before: &Node, after: &Node, action: &Action) -> Option<&'static str> {
    let grows = after.log.last_index() > before.log.last_index();
    let starts_election = after.current_term > before.current_term
        && matches!(after.role, Role::Candidate { .. } | Role::Leader(_));
    match action {
        Action::EndTransfer { .. } => {
            target(after).map(|_| "the transfer goes on after its time is up")
        }
        Action::Deliver(Envelope { message: Message::TimeoutNow(request), .. }) => (starts_election
            && request.term < before.current_term)
            .then_some("TimeoutNow of an earlier term starts an election"),
        _ => (target(before).is_some() && target(after).is_some() && grows)
            .then_some("the leader's log grows while it hands over"),
    }
}

/// The description of the clause that [`broken_by_message`] and [`broken_by_leaving`] check.
pub(crate) const EARLY_TIMEOUT_NOW: &str = "TimeoutNow goes to a server that is not the target, or whose log is not known to match the leader's";

/// Returns whether a leader sends TimeoutNow to a server that is not the target, or whose log is not known to match.
pub fn broken_by_message(envelope: &Envelope, process: &Process) -> bool {
    let node = &process.node;
    let (Message::TimeoutNow(_), Role::Leader(leadership)) = (&envelope.message, &node.role) else {
        return false;
    };
    let follower = leadership.followers.get(&envelope.to);
    leadership.transfer != Some(envelope.to)
        || follower.is_none_or(|follower| follower.match_index != node.log.last_index())
}

/// Checks the same clause as [`broken_by_message`] for a leader that steps down in the action that sends TimeoutNow. It
/// has discarded its followers' progress by then, so the check uses its earlier state and the delivered reply.
pub(crate) fn broken_by_leaving(
    before: &Node,
    after: &Node,
    action: &Action,
    sent: &[Envelope],
) -> bool {
    let is_early = |to: NodeId| {
        let Some(led) = leadership(before) else { return true };
        let asked =
            if let Action::TransferLeadership { to, .. } = action { Some(*to) } else { None };
        let known = led.followers.get(&to).map(|it| it.match_index).max(acknowledged(action, to));
        asked
            .or(led.transfer)
            .is_some_and(|target| target != to || known != Some(before.log.last_index()))
    };
    let mut asks = sent.iter().filter(|it| matches!(it.message, Message::TimeoutNow(_)));
    !after.is_leader() && asks.any(|envelope| is_early(envelope.to))
}

/// Returns the index that `follower` acknowledges, if the action delivers a successful reply from it.
fn acknowledged(action: &Action, follower: NodeId) -> Option<Index> {
    let Action::Deliver(Envelope { from, message, .. }) = action else { return None };
    let index = match message {
        Message::AppendEntriesReply(reply) => match reply.outcome {
            AppendOutcome::Matched { match_index } => match_index,
            AppendOutcome::StaleTerm | AppendOutcome::Conflict { .. } => return None,
        },
        Message::InstallSnapshotReply(reply) => match reply.outcome {
            InstallOutcome::Covered { last_included_index } => last_included_index,
            InstallOutcome::StaleTerm => return None,
        },
        _ => return None,
    };
    (*from == follower).then_some(index)
}

/// Returns whether a server starts an election in response to TimeoutNow.
pub fn witnessed(before: &Node, after: &Node, action: &Action) -> bool {
    let asked = matches!(action, Action::Deliver(Envelope { message: Message::TimeoutNow(_), .. }));
    asked && after.current_term > before.current_term
}

/// Checks that every leadership transfer in progress completes under the fair schedule, provided that the leader has
/// the highest term, and that the target and a majority are up.
///
/// # Errors
///
/// The target that does not become leader.
pub fn check(
    settings: &Settings,
    protocol: &dyn Protocol,
    cluster: &Cluster,
) -> Result<(), NodeId> {
    let newest = cluster.servers.iter().map(Server::current_term).max();
    for leader in &cluster.servers {
        let node = leader.node();
        let Some(to) = node.and_then(target).filter(|_| Some(leader.current_term()) == newest)
        else {
            continue;
        };
        let is_up = |id| cluster.is_up(id);
        let can_elect =
            |it: &Node| settings.variant.is_quorum(Decision::Election, &it.membership, is_up);
        if is_up(to) && node.is_some_and(can_elect) {
            let mut schedule = FairSchedule::new(settings, protocol, cluster.servers.clone());
            if !leads_within(ROUNDS, &mut schedule, leader.id, to) {
                return Err(to);
            }
        }
    }
    Ok(())
}

fn leads_within(
    rounds: usize,
    schedule: &mut FairSchedule<'_>,
    leader: NodeId,
    to: NodeId,
) -> bool {
    (0..rounds).any(|_| {
        schedule.act(&Action::Heartbeat { server: leader });
        schedule.settle();
        schedule.server(to).is_some_and(Server::is_leader)
    })
}

/// Builds the counterexample for a transfer that does not complete: reruns it for up to [`STALL_ROUNDS`] rounds, and
/// records the steps. Returns `None` if the state has no such transfer.
pub(crate) fn stall(
    settings: &Settings,
    protocol: &dyn Protocol,
    cluster: &Cluster,
) -> Option<Stall> {
    let to = check(settings, protocol, cluster).err()?;
    let leader =
        cluster.nodes().filter(|it| target(it) == Some(to)).max_by_key(|it| it.current_term)?;
    let mut schedule = FairSchedule::new(settings, protocol, cluster.servers.clone());
    schedule.record();
    let waiting = (!leads_within(STALL_ROUNDS, &mut schedule, leader.id(), to))
        .then(|| format!("the leadership transfer to {to}, if only the heartbeat timer runs out"));
    Some(Stall { waiting, steps: schedule.take_recorded() })
}
