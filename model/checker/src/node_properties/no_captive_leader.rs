//! **No captive leader** (thesis, section 6.2): a leader that does not hear from a majority between two quorum checks
//! steps down at the second check.
//!
//! Exactly: with check quorum, from every state, a leader that checks its quorum twice with no message in between is no
//! longer leader. Only replies to AppendEntries and InstallSnapshot from the current term count as contact, and each
//! server counts once.
//!
//! Witness: a leader stepped down at a quorum check.

use raft_core::{Message, Node};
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

/// Returns whether a leader counts a follower as in contact because of anything other than a current-term reply to
/// AppendEntries or InstallSnapshot.
pub fn broken(before: &Node, after: &Node, action: &Action) -> bool {
    let answered = |node: &Node| leadership(node).map_or(0, |leadership| leadership.answered.len());
    let grows = before.current_term == after.current_term && answered(after) > answered(before);
    let is_answer = match action {
        Action::Deliver(Envelope { message, .. }) => {
            matches!(message, Message::AppendEntriesReply(_) | Message::InstallSnapshotReply(_))
                && message.term() == before.current_term
        }
        _ => false,
    };
    grows && !is_answer
}
