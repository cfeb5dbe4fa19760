//! Snapshots (paper, 7). A snapshot is stored before the log gets shorter, so that a crash leaves no gap.

use crate::bug::Bug;
use crate::job::Job;
use crate::log::Snapshot;
use crate::message::Body;
use crate::node::Node;

impl Node {
    pub(crate) fn take_snapshot(&mut self) {
        let is_saving = self.jobs.open.iter().any(|job| matches!(job, Job::Save(_)));
        if self.applied <= self.snapshot.last.index || is_saving {
            return;
        }
        let config = if self.has(Bug::SnapshotLatestConfig) {
            self.config.clone()
        } else {
            self.config_at(self.applied)
        };
        let last = self.log.position(self.applied);
        self.begin(Job::Save(Snapshot { last, config, commands: self.commands.clone() }));
    }

    /// A leader's snapshot may have overtaken this one.
    pub(crate) fn end_save(&mut self, snapshot: Snapshot) {
        if !self.fails("save snapshot") && snapshot.last.index > self.snapshot.last.index {
            self.snapshot = snapshot;
            self.store_snapshot();
            self.compact_log(false);
            self.store_log();
        }
    }

    pub(crate) fn install(&mut self, leader: u64, snapshot: Snapshot) {
        let index = snapshot.last.index;
        if self.ignores(&snapshot) || self.is_loading() {
            return;
        }
        if index > self.commit {
            self.begin(Job::Load { leader, term: self.term, snapshot });
        } else {
            self.acknowledge(leader, index, Body::Installed { index });
        }
    }

    pub(crate) fn is_loading(&self) -> bool {
        self.jobs.open.iter().any(|job| matches!(job, Job::Load { .. }))
    }

    /// After a failure, the leader sends the snapshot again.
    pub(crate) fn end_load(&mut self, leader: u64, term: u64, snapshot: Snapshot) {
        let index = snapshot.last.index;
        if term != self.term {
            return;
        }
        if self.fails("load snapshot") {
            self.received_snapshot = self.has(Bug::FailedLoadStuck).then_some(index);
            return;
        }
        if index > self.commit {
            self.restore(snapshot);
        }
        self.acknowledge(leader, index, Body::Installed { index });
    }

    /// A correct follower answers every snapshot: the leader sends nothing else until it does.
    fn ignores(&self, Snapshot { last, config, .. }: &Snapshot) -> bool {
        let members = &config.members;
        let stays = members.voters.contains(&self.id) || members.learners.contains(&self.id);
        (self.has(Bug::OldSnapshotUnanswered) && last.index <= self.commit)
            || (self.has(Bug::LongLogRefusesSnapshot) && last.index < self.log.last().index)
            || (self.has(Bug::OutgoingVoterRefusesSnapshot) && !stays)
            || self.received_snapshot == Some(last.index)
    }

    fn restore(&mut self, snapshot: Snapshot) {
        self.snapshot = snapshot;
        self.store_snapshot();
        self.compact_log(self.has(Bug::SnapshotKeepsConflict));
        if self.has(Bug::SnapshotDropsMatched) {
            self.log.entries.clear();
        }
        self.store_log();
        if self.has(Bug::SnapshotSetsTerm) {
            (self.term, self.vote) = (self.snapshot.last.term, None);
            self.store_term_and_vote();
        }
        let config = self.config_at(self.log.last().index);
        if !self.has(Bug::SnapshotKeepsMembers) || config.index >= self.config.index {
            self.config = config;
        }
        self.restore_state_machine();
    }

    /// Drops what the snapshot replaces. To `keep_conflict` is a mistake: the log's own entry at the end of the
    /// snapshot stays its base, whatever its term.
    pub(crate) fn compact_log(&mut self, keep_conflict: bool) {
        let mut base = self.snapshot.last;
        if keep_conflict {
            base.term = self.log.term_at(base.index).unwrap_or(base.term);
        }
        self.log.begin_after(base);
        self.tables.retain(|index| *index > base.index);
    }
}
