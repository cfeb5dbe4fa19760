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

#[cfg(test)]
mod tests {
    use raft_core::{
        Config, Entry, LeaderStability, Limits, NodeId, Paper, Payload, Snapshot, Term,
    };
    use rand::rngs::SmallRng;
    use rand::{RngExt, SeedableRng};

    use super::*;
    use crate::decisions::replica::backlog::Backlog;

    #[test]
    fn the_running_sums_are_those_of_a_walk_through_the_log() {
        let config =
            Config::new(NodeId(1), [NodeId(1)].into(), Limits::default(), LeaderStability::off());
        let (mut node, mut random) =
            (Node::boot(&Paper, config).unwrap(), SmallRng::seed_from_u64(1));
        let (mut size, mut backlog) = (LogSize::default(), Backlog::default());
        let at = |last_included_index| Snapshot { last_included_index, ..Snapshot::none() };
        for step in 0..5000 {
            let (base, last, action) =
                (node.log.base().index, node.log.last_index(), random.random_range(0..40));
            let mut between =
                |from: Index, to: Index| Index(random.random_range(from.0..=to.0.max(from.0)));
            match action {
                0 => {
                    node.commit_index = last.plus(3);
                    node.log.install(at(node.commit_index));
                }
                1..3 => node.log.compact(at(between(base, node.last_applied))),
                3..5 => node.log.truncate_from(between(node.commit_index, last).next()),
                5..12 => node.commit_index = between(node.commit_index, last),
                12..16 => node.last_applied = between(node.last_applied, node.commit_index),
                16..22 => size.update(&node, MEMORY),
                _ => node.log.append([Entry {
                    term: Term(1),
                    payload: Payload::Command(vec![0; step % 50].into()),
                }]),
            }
            backlog.update(&node);
            let (log, index) = (&node.log, between(base.prev(), last));
            assert_eq!(size.behind(&node, index), bytes_between(log, index, log.last_index()));
            assert_eq!(backlog.bytes, bytes_between(log, node.last_applied, node.commit_index));
        }
    }
}
