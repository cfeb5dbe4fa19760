//! Writes to the disk, and the start from it. Term and vote, the log and the snapshot are each written alone.
//!
//! The server waits for a write of its term and vote. The other writes are jobs, and end in order.

use raft_driver::Role;

use crate::bug::Bug;
use crate::job::{Job, Kind, Part};
use crate::log::Log;
use crate::node::Node;
use crate::parts::Disk;
use crate::switches::Switches;

impl Node {
    pub(crate) fn boot(id: u64, switches: Switches, disk: Disk) -> Node {
        let Disk { term, vote, snapshot, log, applied_change, .. } = disk.clone();
        let mut node = Node { id, switches, term, vote, snapshot, log, disk, ..Node::default() };
        let index = node.snapshot.last.index;
        // A crash may have come between the write of a snapshot and that of its index file, or of the shorter log.
        if switches.index_file && node.disk.index_file != Some(index) && index > 0 {
            assert!(
                !node.has(Bug::IndexFileNotRebuilt),
                "no state machine rebuilds the index file"
            );
            node.disk.index_file = Some(index);
        }
        if node.log.base.index < index {
            node.compact_log(node.has(Bug::ConflictSurvivesCrash));
            node.disk.log = node.log.clone();
        }
        if switches.jobs.has(Kind::Report) {
            node.reports.read.log = node.log.clone();
        }
        (node.commit, node.notified, node.applied) = (index, index, index);
        node.commands.clone_from(&node.snapshot.commands);
        let known = if node.has(Bug::RestartForgetsChange) {
            applied_change
        } else {
            node.log.last().index
        };
        node.config = node.config_at(known);
        // It may have heard a leader just before the crash.
        node.backs_lease = switches.lease && term > 0;
        node
    }

    pub(crate) fn store_term_and_vote(&mut self) {
        if !self.try_to_store("write term") {
            self.stop();
        }
    }

    /// Returns whether the disk has the term and the vote.
    pub(crate) fn store_vote(&mut self) -> bool {
        self.try_to_store("write vote")
    }

    fn try_to_store(&mut self, operation: &str) -> bool {
        if (self.term, self.vote) != (self.disk.term, self.disk.vote) && self.fails(operation) {
            return false;
        }
        self.write(Disk { term: self.term, vote: self.vote, ..self.disk.clone() });
        true
    }

    pub(crate) fn store_log(&mut self) {
        if self.log != *self.logs_under_way().last().unwrap_or(&self.disk.log) {
            self.begin(Job::Write(Part::Log(self.log.clone())));
        }
    }

    pub(crate) fn store_snapshot(&mut self) {
        self.begin(Job::Write(Part::Snapshot(self.snapshot.clone())));
        if self.switches.index_file {
            self.begin(Job::Write(Part::IndexFile(self.snapshot.last.index)));
        }
    }

    pub(crate) fn store_applied_change(&mut self, index: u64) {
        self.write(Disk { applied_change: index, ..self.disk.clone() });
    }

    pub(crate) fn logs_under_way(&self) -> impl Iterator<Item = &Log> {
        self.jobs.open.iter().filter_map(|job| match job {
            Job::Write(Part::Log(log)) => Some(log),
            _ => None,
        })
    }

    pub(crate) fn end_write(&mut self, part: Part) {
        match part {
            Part::Log(log) if self.fails("write log") => self.give_up_entries(&log),
            Part::Log(log) => {
                self.write(Disk { log, ..self.disk.clone() });
                self.report_write();
                self.close_table();
            }
            _ if self.fails("write snapshot") => self.stop(),
            Part::Snapshot(snapshot) => self.write(Disk { snapshot, ..self.disk.clone() }),
            Part::IndexFile(index) => {
                self.write(Disk { index_file: Some(index), ..self.disk.clone() });
            }
        }
    }

    /// Goes on without the entries that a write has failed to store. If they are committed, or follow a snapshot that
    /// is under way, the server stops instead.
    fn give_up_entries(&mut self, unwritten: &Log) {
        let stored = self.stored().min(self.log.agreement(unwritten));
        if self.commit > stored || self.log.base != self.disk.log.base {
            return self.stop();
        }
        self.jobs.open.retain(|job| !matches!(job, Job::Write(Part::Log(_))));
        self.debts.clear();
        // A candidate has asked for votes with these entries, and a leader has sent them.
        if self.role != Role::Follower {
            self.assume(Role::Follower);
        } else if self.has(Bug::UnwrittenEntriesStay) {
            return;
        }
        self.truncate_after(stored);
    }

    fn write(&mut self, disk: Disk) {
        if disk != self.disk {
            self.earlier_disks.push(std::mem::replace(&mut self.disk, disk));
            self.out.write();
        }
    }

    /// The entries of each write are a table in memory, which is not needed once the disk has them.
    fn close_table(&mut self) {
        let index = self.disk.log.last().index;
        let has_table = self.switches.jobs.has(Kind::Evict) && index > self.log.base.index;
        if has_table && self.tables.insert(index) {
            self.begin(Job::Evict(index));
        }
    }

    /// A snapshot may have deleted the table meanwhile.
    pub(crate) fn evict(&mut self, index: u64) {
        let was_there = self.tables.remove(&index);
        assert!(was_there || !self.has(Bug::TableDeletedTwice), "there is no such table");
    }
}
