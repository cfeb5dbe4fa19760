//! The projection of a server that the cluster-wide properties read, with snapshots expanded into log entries.
//! [`crate::cluster::server`] explains how it relates to the other types that stand for a server.

use std::sync::Arc;

use raft_core::{Entry, Index, Log, Membership, Node, NodeId, Role, Term};
use raft_view::snapshot_data::decode;
use raft_view::{LogView, View};

use crate::cluster::rename::Renaming;
use crate::cluster::server::Server;

/// The part of a server's state that the cluster-wide properties need. Snapshots are *unfolded*, that is, expanded into
/// the entries that they cover, so the properties see a wrong snapshot as a wrong log.
///
/// [`crate::cluster::server`] compares the types that stand for a server.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct UnfoldedServer {
    /// The server's id.
    pub id: NodeId,
    /// The log from index 1, including the entries covered by the snapshot. It is the node's log while the server is
    /// up, and the log on disk otherwise.
    pub log: Vec<Entry>,
    /// The log on its disk, in the same form.
    pub durable: Vec<Entry>,
    /// The term on its disk.
    pub disk_term: Term,
    /// The vote on its disk.
    pub disk_vote: Option<NodeId>,
    /// The current term, or 0 while the server is down.
    pub term: Term,
    /// The servers whose votes it has counted, while it is a candidate.
    pub votes: Vec<NodeId>,
    /// The current term if the server is a leader, and otherwise `None`.
    pub leads: Option<Term>,
    /// For a leader, the configuration that was in force when it was elected.
    pub elected_in: Option<Arc<Membership>>,
    /// For a leader, each follower's `match_index`.
    pub matches: Vec<(NodeId, Index)>,
    /// The commit index, or 0 while the server is down.
    pub commit: Index,
    /// The number of client commands that its state machine has applied.
    pub commands_applied: usize,
}

impl UnfoldedServer {
    /// Returns a [`View`] with only the fields that the cluster-wide properties read. Any server other than a leader
    /// appears as a follower.
    pub fn view(&self) -> View<'_> {
        let role =
            if self.leads.is_some() { raft_view::Role::Leader } else { raft_view::Role::Follower };
        View::new(self.id, role, self.leads.unwrap_or(self.term), LogView::whole(&self.log))
    }

    /// Returns a [`View`] of the term and the unfolded log on disk.
    pub fn disk(&self) -> View<'_> {
        View::new(self.id, raft_view::Role::Stopped, self.disk_term, LogView::whole(&self.durable))
    }

    /// Returns the projection of a server that is down, with an empty disk.
    pub(crate) fn blank(id: NodeId) -> UnfoldedServer {
        let (disk, state_machine) = Default::default();
        UnfoldedServer::of(&Server { id, disk, state_machine, process: None, released_vote: None })
    }

    /// Renames the servers that it names, except those of its configuration.
    pub(crate) fn renamed(&self, renaming: &Renaming) -> UnfoldedServer {
        UnfoldedServer {
            id: renaming.id(self.id),
            disk_vote: self.disk_vote.map(|it| renaming.id(it)),
            votes: self.votes.iter().map(|it| renaming.id(*it)).collect(),
            matches: self.matches.iter().map(|(id, index)| (renaming.id(*id), *index)).collect(),
            ..self.clone()
        }
    }

    /// Computes the projection of a server.
    pub fn of(server: &Server) -> UnfoldedServer {
        let node = server.node();
        let durable = unfolded(&server.disk.log);
        let is_command = |entry: &&Entry| matches!(entry.payload, raft_core::Payload::Command(_));
        let (votes, matches) = match node.map(|node| &node.role) {
            Some(Role::Candidate { votes, .. }) => (votes.iter().copied().collect(), Vec::new()),
            Some(Role::Leader(leadership)) => {
                let followers = leadership.followers.iter();
                (Vec::new(), followers.map(|(id, f)| (*id, f.match_index)).collect())
            }
            Some(Role::Follower { .. } | Role::PreCandidate { .. }) | None => {
                (Vec::new(), Vec::new())
            }
        };
        UnfoldedServer {
            id: server.id,
            disk_term: server.disk.current_term,
            disk_vote: server.disk.voted_for,
            term: node.map_or(Term::ZERO, |node| node.current_term),
            votes,
            matches,
            commit: node.map_or(Index::ZERO, |node| node.commit_index),
            log: node.map_or_else(|| durable.clone(), |node| unfolded(&node.log)),
            durable,
            leads: node.filter(|node| node.is_leader()).map(|node| node.current_term),
            elected_in: node.filter(|node| node.is_leader()).map(elected_in),
            commands_applied: server.state_machine.iter().filter(is_command).count(),
        }
    }
}

/// Returns all entries of a log from index 1, including the entries covered by its snapshot.
pub(crate) fn unfolded(log: &Log) -> Vec<Entry> {
    let mut entries = decode(&log.snapshot().handle);
    entries.extend_from_slice(log.entries());
    entries
}

/// Returns the configuration in which a leader was elected: the last configuration in its log from an earlier term, or
/// else the initial members.
fn elected_in(leader: &Node) -> Arc<Membership> {
    let log = unfolded(&leader.log);
    let before = log.iter().take_while(|entry| entry.term < leader.current_term);
    let named = before.filter_map(Entry::membership).last();
    named.cloned().unwrap_or_else(|| Membership::of_voters(leader.config.voters.clone()).into())
}
