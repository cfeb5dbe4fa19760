//! **No captive leader** (thesis, section 6.2): a leader that hears no majority between two checks of its
//! quorum does not lead after the second one.
//!
//! Exactly: with check quorum, from every state, a leader that checks its quorum, hears from nobody, and
//! checks again does not lead. Only answers of the current term to AppendEntries and InstallSnapshot
//! count, each server once.
//!
//! Witness: a leader stepped down at a check.

use raft_core::{Message, Node};
use raft_trace::{Action, Envelope, Settings};
use raft_view::protocol::Protocol;

use crate::cluster::Cluster;
use crate::cluster::server::{Server, leadership};

/// Returns whether all leaders of a state step down if they hear from nobody between two checks.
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

/// Returns whether a leader steps down at a check.
pub fn witnessed(before: &Node, after: &Node, action: &Action) -> bool {
    matches!(action, Action::CheckQuorum { .. }) && before.is_leader() && !after.is_leader()
}

/// Returns whether a step counts an answer of an earlier leadership, or one that is no answer.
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
