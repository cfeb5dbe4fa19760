//! Writes to the disk, and the start from it. Term and vote, the log and the snapshot are each written alone.

use crate::bug::Bug;
use crate::node::{Disk, Node};
use crate::switches::Switches;

impl Node {
    pub(crate) fn boot(id: u64, switches: Switches, disk: Disk) -> Node {
        let Disk { term, vote, snapshot, log, applied_change } = disk.clone();
        let mut node = Node { id, switches, term, vote, snapshot, log, disk, ..Node::default() };
        // A crash may have come between the write of a snapshot and that of the shorter log.
        if node.log.base.index < node.snapshot.last.index {
            node.compact_log(node.has(Bug::ConflictSurvivesCrash));
            node.disk.log = node.log.clone();
        }
        node.commit = node.snapshot.last.index;
        node.commands.clone_from(&node.snapshot.commands);
        let known = if node.has(Bug::RestartForgetsChange) {
            applied_change
        } else {
            node.log.last().index
        };
        node.config = node.config_at(known);
        node
    }

    pub(crate) fn store_term_and_vote(&mut self) {
        self.write(Disk { term: self.term, vote: self.vote, ..self.disk.clone() });
    }

    pub(crate) fn store_log(&mut self) {
        self.write(Disk { log: self.log.clone(), ..self.disk.clone() });
    }

    pub(crate) fn store_snapshot(&mut self) {
        self.write(Disk { snapshot: self.snapshot.clone(), ..self.disk.clone() });
    }

    pub(crate) fn store_applied_change(&mut self, index: u64) {
        self.write(Disk { applied_change: index, ..self.disk.clone() });
    }

    fn write(&mut self, disk: Disk) {
        if disk != self.disk {
            self.earlier_disks.push(std::mem::replace(&mut self.disk, disk));
            self.out.write();
        }
    }
}
