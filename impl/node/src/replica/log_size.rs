//! The size of the log and the rate at which it grows, without a walk through millions of entries.

use std::collections::VecDeque;
use std::time::Duration;

use raft_core::{Index, Node};

use super::backlog::bytes_between;

/// The time over which the growth is averaged.
const MEMORY: Duration = Duration::from_secs(2);

#[derive(Clone, Debug, Default)]
pub(super) struct LogSize {
    /// Committed indexes, each with the size of the log up to it, counted from any origin. Such entries never change.
    marks: VecDeque<(Index, u64)>,
    /// The bytes that are committed in a second.
    pub(super) growth: u64,
}

impl LogSize {
    /// Counts what was committed in the time that has `passed` since the last call.
    pub(super) fn update(&mut self, node: &Node, passed: Duration) {
        let (last, total) = self.marks.back().copied().unwrap_or_default();
        let added = bytes_between(&node.log, last, node.commit_index);
        if node.commit_index > last {
            self.marks.push_back((node.commit_index, total + added));
        }
        while self.marks.pop_front_if(|(index, _)| *index < node.log.base().index).is_some() {}
        let recent = u128::from(self.growth) * MEMORY.as_millis() + u128::from(added) * 1000;
        self.growth = u64::try_from(recent / (MEMORY + passed).as_millis()).unwrap_or(u64::MAX);
    }

    /// Returns the size of the entries behind an index that are not compacted.
    pub(super) fn behind(&self, node: &Node, index: Index) -> u64 {
        let (log, index) = (&node.log, index.max(node.log.base().index));
        let next = self.marks.get(self.marks.partition_point(|(mark, _)| *mark < index));
        let ((first, from), (last, to)) =
            next.copied().zip(self.marks.back().copied()).unwrap_or(((index, 0), (index, 0)));
        bytes_between(log, index, first) + (to - from) + bytes_between(log, last, log.last_index())
    }
}
