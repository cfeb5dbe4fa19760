//! A server as an observer sees it: the state of the paper's Figure 2.

use std::ops::Deref;

use raft_core::{Index, Node, NodeId, PersistentState, ReadRound, Term};
use serde::{Deserialize, Serialize};

use crate::log::LogView;

/// A server at one moment. What an observer cannot see of it stays zero or empty.
///
/// A disk has a view as well: that of a server which has [stopped](Role::Stopped).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct View<'s> {
    /// The server.
    pub id: NodeId,
    /// Its role.
    pub role: Role,
    /// Its current term.
    pub term: Term,
    /// The candidate that it voted for in that term.
    pub voted_for: Option<NodeId>,
    /// Its log.
    pub log: LogView<'s>,
    /// The highest index that it knows to be committed.
    pub commit: Index,
    /// The highest index that its state machine has applied.
    pub applied: Index,
    /// While it leads, what it knows of the others.
    pub followers: Vec<Progress>,
    /// The number of its writes that are not durable yet.
    pub waiting_writes: usize,
    /// Whether it is storing a snapshot.
    pub stores_snapshot: bool,
    /// The state that a variant of Raft adds, in words.
    pub variant: String,
}

/// The role of a server.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// It answers leaders and candidates.
    #[default]
    Follower,
    /// It asks whether it would get votes (thesis, section 9.6).
    PreCandidate,
    /// It asks for votes.
    Candidate,
    /// It leads.
    Leader,
    /// It receives the log, and does not vote.
    Learner,
    /// It has stopped for good, until somebody starts it again.
    Stopped,
}

/// What a leader knows of a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Progress {
    /// The follower.
    pub follower: NodeId,
    /// The highest index that is known to be replicated on it.
    pub match_index: Index,
    /// The index of the next entry to send.
    pub next_index: Index,
    /// The newest round of reads that it has acknowledged.
    pub round: ReadRound,
}

impl Progress {
    /// Returns the progress of a follower.
    pub fn new(follower: NodeId, match_index: Index, next_index: Index) -> Progress {
        Progress { follower, match_index, next_index, round: ReadRound(0) }
    }
}

/// A server that supplies its view.
pub trait Viewed {
    /// Returns the view.
    fn view(&self) -> View<'_>;

    /// Returns what else the server knows, in words, for pages.
    fn details(&self) -> Vec<String> {
        Vec::new()
    }
}

impl<'s> View<'s> {
    /// Returns a server that has not voted, and knows of no committed entry.
    pub fn new(id: NodeId, role: Role, term: Term, log: LogView<'s>) -> View<'s> {
        View {
            id,
            role,
            term,
            voted_for: None,
            log,
            commit: Index::ZERO,
            applied: Index::ZERO,
            followers: Vec::new(),
            waiting_writes: 0,
            stores_snapshot: false,
            variant: String::new(),
        }
    }

    /// Returns the view of a node of raft-core.
    pub fn of_node(node: &'s Node) -> View<'s> {
        let mut followers = Vec::new();
        let role = match &node.role {
            raft_core::Role::Follower { .. } if node.membership.learners.contains(&node.id()) => {
                Role::Learner
            }
            raft_core::Role::Follower { .. } => Role::Follower,
            raft_core::Role::PreCandidate { .. } => Role::PreCandidate,
            raft_core::Role::Candidate { .. } => Role::Candidate,
            raft_core::Role::Leader(leadership) => {
                followers.extend(leadership.followers.iter().map(|(id, it)| Progress {
                    round: it.acked_round,
                    ..Progress::new(*id, it.match_index, *it.next_index)
                }));
                Role::Leader
            }
        };
        View {
            voted_for: node.voted_for,
            commit: node.commit_index,
            applied: node.last_applied,
            followers,
            ..View::new(node.id(), role, node.current_term, (&node.log).into())
        }
    }

    /// Returns the view of a disk of raft-core.
    pub fn of_disk(id: NodeId, disk: &'s PersistentState) -> View<'s> {
        View {
            voted_for: disk.voted_for,
            ..View::new(id, Role::Stopped, disk.current_term, (&disk.log).into())
        }
    }

    /// Returns the same view with a copy of the log, so that it can be kept.
    pub fn into_owned(self) -> View<'static> {
        let entries = self.log.entries.into_owned().into();
        View { log: LogView { entries, ..self.log }, ..self }
    }

    /// Returns the view without its followers, and of the log only the end. It can be kept without copying the log.
    pub fn outline(&self) -> View<'static> {
        let log = LogView::new(self.log.last(), Vec::new());
        View { log, followers: Vec::new(), variant: String::new(), ..*self }
    }

    /// Returns whether the server has stopped. Then the view is that of its disk.
    pub fn is_down(&self) -> bool {
        self.role == Role::Stopped
    }

    /// Returns the term that the server leads.
    pub fn leads(&self) -> Option<Term> {
        (self.role == Role::Leader).then_some(self.term)
    }

    /// Returns whether the server led its present term before a step already.
    pub fn still_leads(&self, before: &View<'_>) -> bool {
        self.leads().is_some() && self.leads() == before.leads()
    }

    /// Returns whether the server has moved its commit index as the leader of its term.
    ///
    /// A leader that is removed commits its own removal, and does not lead after that step.
    pub fn commits_as_leader(&self, before: &View<'_>) -> bool {
        self.commit > before.commit && self.leads().or(before.leads()) == Some(self.term)
    }

    /// Returns what the server knows of a follower, while it leads.
    pub fn progress(&self, follower: NodeId) -> Option<&Progress> {
        self.followers.iter().find(|known| known.follower == follower)
    }

    /// Returns whether the server leads, and knows that a member has the entry at `index`. It counts itself up to the index
    /// `durable`.
    pub fn knows_replica(&self, member: NodeId, durable: Index, index: Index) -> bool {
        let reached = self.progress(member).map(|known| known.match_index);
        self.role == Role::Leader
            && index <= self.log.last().index
            && reached.or((member == self.id).then_some(durable)).is_some_and(|it| it >= index)
    }
}

impl Viewed for View<'_> {
    fn view(&self) -> View<'_> {
        let log = LogView { entries: (*self.log.entries).into(), ..self.log };
        View { log, followers: self.followers.clone(), variant: self.variant.clone(), ..*self }
    }
}

impl<P: Deref<Target: Viewed>> Viewed for P {
    fn view(&self) -> View<'_> {
        (**self).view()
    }

    fn details(&self) -> Vec<String> {
        (**self).details()
    }
}
