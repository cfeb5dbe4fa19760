//! The follower's side of replication (paper, 5.3).

use raft_driver::Position;

use crate::bug::Bug;
use crate::log::Entry;
use crate::message::Body;
use crate::node::Node;

impl Node {
    pub(crate) fn accept(&mut self, leader: u64, prev: Position, entries: Vec<Entry>, commit: u64) {
        if self.is_loading() {
            return self.send(leader, Body::Busy { last: self.log.last().index });
        }
        let base = self.log.base.index;
        // What a snapshot replaces is committed, so it agrees with the log of every leader.
        let is_compacted = prev.index < base && !self.has(Bug::CompactedPrevRefused);
        if !is_compacted && !self.log.contains(prev) {
            return self.refuse(leader, prev.index);
        }
        let start =
            if prev.index == 0 && self.has(Bug::PrevZeroAppends) { base } else { prev.index };
        let matched = start + entries.len() as u64;
        let acks_own_end =
            self.has(Bug::AckOwnEnd) || (self.has(Bug::HeartbeatAcksOwnEnd) && entries.is_empty());
        let has_grown = self.merge(start, entries);

        // The leader has vouched for nothing after `matched`: the rest may be of a deposed one.
        let last = self.log.last().index;
        let index = if acks_own_end { last } else { matched };
        if self.has(Bug::AckBeforeWrite) {
            self.send(leader, Body::Ack { index });
            self.store_log();
        } else {
            if has_grown {
                self.store_log();
            }
            // A write that fails takes entries with it.
            let index = index.min(self.log.last().index);
            self.acknowledge(leader, index, Body::Ack { index });
        }
        self.commit_up_to(commit.min(if self.has(Bug::CommitPastMatch) { last } else { matched }));
    }

    /// Returns whether an entry is new. Only a conflict removes entries: a late append must not undo what a later one
    /// has brought.
    fn merge(&mut self, start: u64, entries: Vec<Entry>) -> bool {
        let mut has_grown = false;
        for (index, entry) in (start + 1..).zip(entries) {
            let is_known = self.log.term_at(index) == Some(entry.term);
            if index <= self.log.base.index || (is_known && !self.has(Bug::OverlapTruncated)) {
                continue;
            }
            if index <= self.log.last().index {
                self.truncate_after(index - 1);
            }
            // If the write of the truncation has failed, the log may be shorter still.
            if index == self.log.last().index + 1 {
                self.push(entry);
                has_grown = true;
            }
        }
        has_grown
    }

    fn refuse(&mut self, leader: u64, index: u64) {
        if self.has(Bug::ConflictRollsBackToCommit) && index <= self.log.last().index {
            self.truncate_after(self.commit);
        }
        let hint = self.switches.hints.then(|| self.log.position(self.hint(index)));
        self.send(leader, Body::Refusal { index, hint });
    }

    /// Returns the index after which the leader should try again. It skips the whole term that conflicts.
    fn hint(&self, refused: u64) -> u64 {
        let last = self.log.last().index;
        if refused > last || self.has(Bug::HintOwnEnd) {
            return last;
        }
        let conflict = self.log.term_at(refused);
        let mut earlier = (self.commit..refused).rev();
        earlier.find(|index| self.log.term_at(*index) != conflict).unwrap_or(self.commit)
    }
}
