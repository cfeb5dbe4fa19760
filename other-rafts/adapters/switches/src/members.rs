//! Changes of the members: one voter at a time (thesis, 4.1), or by joint consensus (paper, 6).

use raft_driver::{Follower, Position, Role};

use crate::bug::Bug;
use crate::log::{Config, Entry, Members, Payload, Servers};
use crate::node::Node;

impl Node {
    pub(crate) fn change_members(&mut self, voters: Servers, learners: Servers) {
        if self.has(Bug::ChangeAtJoinerPanics) {
            assert!(self.is_voter() || self.log.last().index > 0, "there are no voters to change");
        }
        let mut next = Members { voters, learners, old_voters: Servers::new() };
        let now = &self.config.members;
        let is_valid = !next.voters.is_empty() && next.voters.is_disjoint(&next.learners);
        if !self.leads() || !is_valid || next == *now || !self.may_change() {
            return;
        }
        let differences = next.voters.symmetric_difference(&now.voters).count();
        let is_swap = differences == 2 && next.voters.len() == now.voters.len();
        if self.switches.joint {
            if differences > 0 && !(is_swap && self.has(Bug::SwapSkipsJoint)) {
                next.old_voters.clone_from(&now.voters);
            }
        } else if differences > 1 {
            return;
        }
        self.append(Payload::Change(next));
    }

    /// The commit in its own term rules out a change of an earlier leader that this one has not seen (Ongaro's
    /// correction of the thesis, 2015).
    fn may_change(&self) -> bool {
        let is_settled = self.config.index <= self.commit && !self.config.members.is_joint();
        let knows_all = self.has_committed_in_term() || self.has(Bug::ChangeBeforeCommit);
        is_settled && knows_all && self.successor.is_none()
    }

    /// Takes the next step of a change, after the leader has committed an entry.
    pub(crate) fn continue_change(&mut self) {
        let Config { index, members } = if self.has(Bug::JointLeftTwice) {
            self.config_at(self.commit)
        } else {
            self.config.clone()
        };
        if index > self.commit {
            return;
        }
        if members.is_joint() {
            let is_inherited = self.log.term_at(index) != Some(self.term);
            if !(is_inherited && self.has(Bug::JointForgotten)) {
                self.append(Payload::Change(Members { old_voters: Servers::new(), ..members }));
            }
        } else if !members.voters.contains(&self.id) {
            // The others would otherwise learn of the commit only from the next leader.
            self.heartbeat();
            self.assume(Role::Follower);
        }
    }

    /// The members count from the append on, so a correct server has nothing left to do.
    pub(crate) fn apply_change(&mut self, index: u64) {
        if self.has(Bug::RestartForgetsChange) {
            self.store_applied_change(index);
        }
        if self.has(Bug::JointLeftTwice) {
            let (before, after) = (self.config_at(index - 1), self.config_at(index));
            assert!(before.members != after.members, "there is no joint configuration to leave");
        }
    }

    /// Makes the followers of a leader those of its members.
    pub(crate) fn track_members(&mut self) {
        let mut peers = self.config.members.all();
        peers.remove(&self.id);
        self.followers.retain(|peer, _| peers.contains(peer));
        self.windows.retain(|peer, _| peers.contains(peer));
        let unknown = Follower { match_index: 0, next_index: self.log.last().index + 1 };
        for peer in peers {
            self.followers.entry(peer).or_insert(unknown);
        }
    }

    /// The members decide the role, so a correct server has nothing to remember.
    pub(crate) fn note_learner(&mut self) {
        self.was_learner |= self.has(Bug::PromotedLearnerKeepsRole)
            && self.config.members.learners.contains(&self.id);
    }

    pub(crate) fn keeps_role_of_learner(&self) -> bool {
        self.was_learner && self.is_voter()
    }

    pub(crate) fn config_at(&self, index: u64) -> Config {
        self.log.config_at(index).unwrap_or_else(|| self.snapshot.config.clone())
    }

    /// Adds an entry to the log in memory, and takes up its members.
    pub(crate) fn push(&mut self, entry: Entry) {
        let index = self.log.last().index + 1;
        if self.has(Bug::HeldEntryReturns) {
            let is_held = self.is_being_sent(Position { index, term: entry.term });
            assert!(!is_held, "two entries have the same index and term");
        }
        if let Payload::Change(members) = &entry.payload {
            self.config = Config { index, members: members.clone() };
        }
        self.log.entries.push(entry);
    }

    /// Removes entries from the log and the disk, and takes their members back.
    pub(crate) fn truncate_after(&mut self, index: u64) {
        self.log.truncate_after(index);
        self.store_log();
        if self.config.index > index && !self.has(Bug::TruncationKeepsMembers) {
            if self.has(Bug::RollbackNeedsEntry) && self.log.base.index > 0 {
                assert!(
                    self.log.config_at(index).is_some(),
                    "the former members are not in the log"
                );
            }
            self.config = self.config_at(index);
        }
    }
}
