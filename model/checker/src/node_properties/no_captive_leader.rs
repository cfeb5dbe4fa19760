//! **No captive leader** (thesis, section 6.2): a leader that does not hear from a majority between two quorum checks
//! steps down at the second check.
//!
//! Exactly: with check quorum, from every state, a leader that checks its quorum twice with no message in between is no
//! longer leader. It hears from a voter only through that voter's replies of the current term, and each server counts once.
//! A server that was no voter at the last check may count without a reply, and so may a new leader's voters.
//!
//! Witness: a leader stepped down at a quorum check.

use raft_core::{Message, Node, NodeId};
use raft_trace::{Action, Envelope, Settings};
use raft_view::protocol::Protocol;

use crate::cluster::Cluster;
use crate::cluster::server::{Server, leadership};

/// Returns whether every leader in a state steps down after two quorum checks with no message in between. A leader that
/// is a majority by itself is exempt.
pub fn holds(settings: &Settings, protocol: &dyn Protocol, cluster: &Cluster) -> bool {
    !settings.stability.check_quorum
        || cluster.servers.iter().all(|server| steps_down(settings, protocol, server))
}

fn steps_down(settings: &Settings, protocol: &dyn Protocol, server: &Server) -> bool {
    let decides_alone = |node: &Node| node.membership.has_majority(|id| id == server.id);
    if !server.is_leader() || server.node().is_some_and(decides_alone) {
        return true;
    }
    let (mut server, id) = (server.clone(), server.id);
    for _ in 0..2 {
        if server.run(settings, protocol, &Action::CheckQuorum { server: id }).is_err() {
            return false;
        }
    }
    !server.is_leader()
}

/// Returns whether a leader steps down at a quorum check.
pub fn witnessed(before: &Node, after: &Node, action: &Action) -> bool {
    matches!(action, Action::CheckQuorum { .. }) && before.is_leader() && !after.is_leader()
}

/// Returns whether a leader begins to count one of its voters for the next check, although it has not heard from that voter.
pub fn broken(before: &Node, after: &Node, action: &Action) -> bool {
    let (Some(was), Some(is)) = (leadership(before), leadership(after)) else { return false };
    let heard = match action {
        Action::Deliver(Envelope { from, message, .. }) => {
            let is_reply = matches!(
                message,
                Message::AppendEntriesReply(_)
                    | Message::InstallSnapshotReply(_)
                    | Message::RequestVoteReply(_)
            );
            (is_reply && message.term() == before.current_term).then_some(*from)
        }
        _ => None,
    };
    let is_unheard = |id: &NodeId| Some(*id) != heard && *id != before.id();
    let mut counted = is.answered.difference(&was.answered).copied();
    before.current_term == after.current_term
        && counted.any(|id| is_unheard(&id) && before.membership.is_voter(id))
}
