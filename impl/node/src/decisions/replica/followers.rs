//! What a leader knows of its followers beyond the rules of Raft, and the status that shows it.

use std::collections::BTreeSet;
use std::time::Duration;

use raft_core::{AppendEntriesReply, Index, Input, NodeId, ReadId, Role};

use super::Replica;
use super::lost_entries::Evidence;
use crate::types::{NodeStatus, PeerStatus, Replication};

/// The time by which a follower that is current may lag, besides the heartbeat that tells it what is committed.
pub(super) const LAG: Duration = Duration::from_secs(1);

impl Replica {
    /// Notes the answer of a follower. One that has lost entries gets them again.
    ///
    /// The leader stays in office for that. In an election, that follower could vote for a server that lacks
    /// committed entries. As soon as it has an entry of this term again, it votes for no candidate of this term or
    /// an earlier one, so the votes that it has forgotten in them do no further harm.
    pub(super) fn note_answer(&mut self, now: Duration, from: NodeId, reply: &AppendEntriesReply) {
        self.answered.insert(from, now);
        match self.lost_entries.examine(now, self.stepper.node(), from, reply) {
            None => {}
            Some(Evidence::NeedsRound) => {
                self.next_id += 1;
                self.input(now, Input::Read { id: ReadId(self.next_id) });
            }
            Some(Evidence::Proof) => {
                tracing::error!(
                    follower = %from,
                    "a follower has lost acknowledged entries; resending them. Check its disk"
                );
                self.stepper.forget_progress(from);
            }
        }
    }

    /// Returns the followers that have lost acknowledged entries while this server led.
    pub fn went_back(&self) -> &BTreeSet<NodeId> {
        self.lost_entries.proven()
    }

    pub(crate) fn take_went_back(&mut self) -> BTreeSet<NodeId> {
        self.lost_entries.take_proven()
    }

    /// Notes where the log ends now.
    pub(super) fn note_log_end(&mut self, now: Duration) {
        self.log_ends.push_back((now, self.stepper.node().log.last_index()));
        let lag = LAG + self.timers.timing().heartbeat;
        while self.log_ends.get(1).is_some_and(|(time, _)| *time + lag <= now) {
            self.log_ends.pop_front();
        }
    }

    /// Returns the index that a follower must have to be current: the end of the log [`LAG`] ago.
    pub(crate) fn due_index(&self) -> Index {
        let last = self.stepper.node().log.last_index();
        self.log_ends.front().map_or(last, |(_, end)| last.min(*end))
    }

    /// Judges a follower by its answers. Its other messages do not show that the leader reaches it.
    fn replication(&self, now: Duration, follower: NodeId, matched: Index) -> Replication {
        let limit = self.timers.timing().silence_limit();
        let needed = self.due_index().max(self.stepper.node().log.base().index).max(Index(1));
        if !self.has_answered(follower, now, limit) {
            Replication::Silent
        } else if matched < needed || self.lost_entries.is_in_doubt(follower) {
            Replication::Behind
        } else {
            Replication::Current
        }
    }

    /// Returns the status of this server. For each other server, it contains the time since the
    /// last message and, on a leader, the progress of replication.
    pub fn status(&self, now: Duration) -> NodeStatus {
        let node = self.stepper.node();
        let stability = node.config.stability;
        let has_contact = stability.pre_vote || stability.check_quorum;
        let (role, followers, in_contact) = match &node.role {
            Role::Follower { in_contact, .. } => {
                ("follower", None, has_contact.then_some(*in_contact))
            }
            Role::PreCandidate { .. } => ("pre-candidate", None, None),
            Role::Candidate { .. } => ("candidate", None, None),
            Role::Leader(leadership) => ("leader", Some(&leadership.followers), None),
        };
        let peer = |id: NodeId| PeerStatus {
            last_heard: self.heard.get(&id).map(|heard| now.saturating_sub(*heard)),
            progress: followers.and_then(|followers| followers.get(&id)).copied(),
            replication: followers
                .and_then(|followers| followers.get(&id))
                .map(|progress| self.replication(now, id, progress.match_index)),
            ..PeerStatus::default()
        };
        NodeStatus {
            role,
            term: node.current_term,
            leader: node.known_leader(),
            in_contact,
            transfer: self.stepper.transfer_target(),
            draining: self.draining || self.differs,
            last_index: node.log.last_index(),
            durable_index: node.durable_index(),
            commit_index: node.commit_index,
            applied_index: node.last_applied,
            snapshot_index: node.log.base().index,
            log_bytes: self.log_bytes,
            membership: node.membership.clone(),
            is_changing_members: node.is_changing_members(),
            peers: node.peers().map(|id| (id, peer(id))).collect(),
        }
    }
}
