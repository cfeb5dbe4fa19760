//! The state machine, which may lag behind the commit index, and the clients that wait for it.

use crate::bug::Bug;
use crate::job::Job;
use crate::log::{Entry, Payload};
use crate::node::Node;

/// The most notices of commits that the state machine takes at once.
const BATCH: usize = 2;

impl Node {
    pub(crate) fn commit_up_to(&mut self, index: u64) {
        self.commit = self.commit.max(index.min(self.log.last().index));
        self.notify_state_machine();
    }

    /// Only what is stored is applied, except by a leader with `--apply-unstored`.
    pub(crate) fn notify_state_machine(&mut self) {
        let index =
            if self.applies_unstored { self.commit } else { self.commit.min(self.stored()) };
        if index > self.notified {
            if self.has(Bug::FormerLeaderAppliesUnstored) && !self.leads() {
                assert!(index <= self.stored(), "a follower is to apply what it has not stored");
            }
            self.notified = index;
            self.begin(Job::Apply(index));
        }
    }

    pub(crate) fn end_apply(&mut self, first: u64) {
        let index = (1..BATCH).filter_map(|_| self.take_notice()).last().unwrap_or(first);
        if self.has(Bug::FullBatchDropsNotice) {
            self.take_notice();
        }
        // A server that has stopped leading may still apply what it was allowed to as the leader.
        if self.has(Bug::AppliedBeyondLoweredLimit) && index > self.applied {
            assert!(self.applies_unstored || index <= self.stored(), "applied is out of range");
        }
        while self.applied < index {
            let entry = self.log.entry(self.applied + 1).cloned();
            let has_command = matches!(entry, Some(Entry { payload: Payload::Command(_), .. }));
            if has_command && self.fails("apply") {
                if !self.has(Bug::ApplyErrorSwallowed) {
                    self.stop();
                }
                break;
            }
            self.applied += 1;
            if let Some(entry) = entry {
                self.apply(entry);
            }
        }
        self.answer_reads();
    }

    fn take_notice(&mut self) -> Option<u64> {
        let mut notices = self.jobs.open.extract_if(.., |job| matches!(job, Job::Apply(_)));
        let Job::Apply(index) = notices.next()? else { return None };
        Some(index)
    }

    fn apply(&mut self, Entry { term, payload }: Entry) {
        match payload {
            // Each command is the one request of its client, so the commands are the sessions too (thesis, 6.3).
            Payload::Command(command)
                if self.switches.clients && self.commands.contains(&command) => {}
            Payload::Command(command) => self.commands.push(command),
            Payload::Change(_) => self.apply_change(self.applied),
            Payload::Blank => {}
        }
        let applied = self.applied;
        for ((_, proposed_in), command) in self.proposals.extract_if(.., |at, _| at.0 == applied) {
            let told = &mut self.told;
            if proposed_in == term { &mut told.done } else { &mut told.refused }.push(command);
        }
    }

    /// Takes the state of the snapshot, which does not say whose entries it replaces.
    pub(crate) fn restore_state_machine(&mut self) {
        if !self.has(Bug::SnapshotMerges) {
            self.commands.clear();
        }
        self.commands.extend_from_slice(&self.snapshot.commands);
        let index = self.snapshot.last.index;
        (self.commit, self.notified, self.applied) = (index, index, index);
        let replaced = self.proposals.extract_if(.., |at, _| at.0 <= index);
        self.told.unknown.extend(replaced.map(|(_, command)| command));
        self.answer_reads();
    }

    /// Takes a client's command.
    pub(crate) fn propose(&mut self, command: &str) {
        if self.leads() && self.has(Bug::RemovedLeaderProposes) {
            assert!(self.config.members.all().contains(&self.id), "the leader has no progress");
        }
        if self.leads() && self.successor.is_none() {
            if self.switches.clients {
                self.proposals.insert((self.log.last().index + 1, self.term), command.to_owned());
            }
            self.append(Payload::Command(command.to_owned()));
        } else if self.switches.clients {
            self.told.refused.push(command.to_owned());
        }
    }
}
