//! **A transfer ends** (thesis, section 3.10): with the target leading, or with the leader accepting
//! proposals again.
//!
//! Exactly:
//!
//! - While a leader hands over, its log does not grow. When the attempt ends, it is free to accept
//!   proposals.
//! - TimeoutNow leaves only for the target, and when the target's log is known to match the leader's:
//!   otherwise it could lose the election that costs the leader its office.
//! - TimeoutNow of an older term than the receiver's starts no election.
//! - From every state in which a leader of the newest term hands over to a server that is up: if all writes
//!   finish, all messages since then are delivered, the leader sends heartbeats, and no timer runs out, the
//!   target leads within [`ROUNDS`] rounds.
//!
//! Witness: a target of a transfer became a candidate.

use raft_core::{Message, Node, NodeId, Role};
use raft_trace::{Action, Envelope, Settings};
pub use raft_view::properties::liveness::ROUNDS_TO_TRANSFER as ROUNDS;
use raft_view::protocol::Protocol;

use crate::cluster::Cluster;
use crate::cluster::server::{Process, Server, leadership};
use crate::node_properties::fair_schedule::FairSchedule;

/// Returns the server to which a node hands over.
fn target(node: &Node) -> Option<NodeId> {
    leadership(node)?.transfer
}

/// Returns whether a step of a server breaks the property.
pub fn broken(before: &Node, after: &Node, action: &Action) -> bool {
    let grows = after.log.last_index() > before.log.last_index();
    let starts_election = after.current_term > before.current_term
        && matches!(after.role, Role::Candidate { .. } | Role::Leader(_));
    match action {
        Action::EndTransfer { .. } => target(after).is_some(),
        Action::Deliver(Envelope { message: Message::TimeoutNow(request), .. }) => {
            starts_election && request.term < before.current_term
        }
        _ => target(before).is_some() && target(after).is_some() && grows,
    }
}

/// Returns whether TimeoutNow leaves for a server that may lose its election.
pub fn broken_by_message(envelope: &Envelope, process: &Process) -> bool {
    let (Message::TimeoutNow(_), node) = (&envelope.message, &process.node) else {
        return false;
    };
    let Role::Leader(leadership) = &node.role else {
        return true;
    };
    let follower = leadership.followers.get(&envelope.to);
    leadership.transfer != Some(envelope.to)
        || follower.is_none_or(|follower| follower.match_index != node.log.last_index())
}

/// Returns whether a server starts the election that its leader has asked for.
pub fn witnessed(before: &Node, after: &Node, action: &Action) -> bool {
    let asked = matches!(action, Action::Deliver(Envelope { message: Message::TimeoutNow(_), .. }));
    asked && after.current_term > before.current_term
}

/// Checks whether every transfer in a state can succeed.
///
/// # Errors
///
/// The target that does not lead.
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
        if is_up(to) && node.is_some_and(|node| node.membership.has_majority(is_up)) {
            let mut schedule = FairSchedule::new(settings, protocol, cluster.servers.clone());
            let succeeds = (0..ROUNDS).any(|_| {
                schedule.act(&Action::Heartbeat { server: leader.id });
                schedule.settle();
                schedule.server(to).is_some_and(Server::is_leader)
            });
            if !succeeds {
                return Err(to);
            }
        }
    }
    Ok(())
}
