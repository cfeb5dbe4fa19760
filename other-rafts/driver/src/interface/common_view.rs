//! Converts the view that a driver sends into that of raft-view, which properties, tables and pictures read.

use std::fmt;
use std::sync::Arc;

use raft_core::{Bytes, Index, LogPosition, Membership, NodeId, Payload, Term};
use raft_view::{LogView, Progress, Role};

use crate::interface::view::{Entry, Follower, Position, View};

/// The context of members that count [when they are applied](Entry::when_applied).
const WHEN_APPLIED: &str = "when applied";

/// Returns the entry.
pub(crate) fn entry(entry: &Entry) -> raft_core::Entry {
    let payload = match (&entry.command, membership(entry)) {
        (Some(command), _) => Payload::Command(Bytes::from(command.as_str())),
        (None, Some(members)) => Payload::Membership(Arc::new(members)),
        (None, None) => Payload::Noop,
    };
    raft_core::Entry { term: Term(entry.term), payload }
}

/// Returns the members that an entry sets.
pub(crate) fn membership(entry: &Entry) -> Option<Membership> {
    let ids = |ids: &[u64]| ids.iter().copied().map(NodeId).collect();
    Some(Membership {
        voters: ids(entry.voters.as_ref().filter(|_| entry.command.is_none())?),
        old_voters: ids(&entry.old_voters),
        learners: ids(&entry.learners),
        context: Bytes::from(if entry.when_applied { WHEN_APPLIED } else { "" }),
    })
}

/// Returns whether servers use these members only [when they have applied them](Entry::when_applied).
pub fn counts_when_applied(members: &Membership) -> bool {
    members.context.as_slice() == WHEN_APPLIED.as_bytes()
}

impl fmt::Display for Entry {
    /// Writes the entry as tables do: `a1`, `-2`, `{1,2}2`.
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&raft_view::notation::describe_entry(&entry(self)))
    }
}

impl fmt::Display for Position {
    /// Writes the position as tables do: `2@1` for index 2 of term 1, or `start`.
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.index == 0 {
            out.write_str("start")
        } else {
            write!(out, "{}@{}", self.index, self.term)
        }
    }
}

/// Returns a server as its view shows it, or its disk if it has stopped. `restarted` is its view after a restart.
pub fn server(id: u64, view: &View, restarted: &View) -> raft_view::View<'static> {
    let mut server = disk(id, if view.role == Role::Stopped { restarted } else { view });
    if view.role == Role::Stopped {
        return server;
    }
    let members = server.log.membership_at(server.log.last().index);
    let learns =
        view.role == Role::Follower && members.is_some_and(|it| it.learners.contains(&server.id));
    server.role = if learns { Role::Learner } else { view.role };
    // Some Rafts begin at 0 after a restart, although their snapshot is committed.
    server.commit = Index(view.commit.max(view.snapshot.index));
    server.applied = Index(view.applied);
    let followers =
        view.followers.iter().filter(|(follower, _)| view.role == Role::Leader && **follower != id);
    server.followers.extend(followers.map(|(follower, &Follower { match_index, next_index })| {
        // The paper's leader stays above the match index. Others may send that entry again.
        let next_index = next_index + u64::from(next_index == match_index);
        Progress::new(NodeId(*follower), Index(match_index), Index(next_index))
    }));
    server
}

/// Returns the disk of a server that has this view after a restart.
pub(crate) fn disk(id: u64, restarted: &View) -> raft_view::View<'static> {
    let base =
        LogPosition { index: Index(restarted.snapshot.index), term: Term(restarted.snapshot.term) };
    let log = LogView::new(base, restarted.log.iter().map(entry).collect::<Vec<_>>());
    let mut disk = raft_view::View::new(NodeId(id), Role::Stopped, Term(restarted.term), log);
    disk.voted_for = restarted.voted_for.map(NodeId);
    disk
}
