//! The size of the log and the rate at which it grows, without a walk through millions of entries.

use std::collections::VecDeque;
use std::time::Duration;

use raft_core::{Index, Log, Node};

use crate::types::log_bytes;

/// The time over which the growth is averaged.
const MEMORY: Duration = Duration::from_secs(2);

/// The time by which a follower that is current may lag, besides the heartbeat that tells it what is committed.
pub(super) const LAG: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, Default)]
pub(super) struct LogSize {
    /// Committed indexes, each with the size of the log up to it, counted from any origin. Such entries never change.
    marks: VecDeque<(Index, u64)>,
    /// The time of each measurement within about [`LAG`], and the last index of the log then.
    ends: VecDeque<(Duration, Index)>,
    measured_at: Duration,
    bytes: u64,
    growth: u64,
    unmeasured: u64,
    unwritten: u64,
}

impl LogSize {
    pub(super) fn new(node: &Node, now: Duration) -> LogSize {
        LogSize { bytes: log_bytes(node.log.entries()), measured_at: now, ..LogSize::default() }
    }

    pub(super) fn measure(&mut self, now: Duration, node: &Node, heartbeat: Duration) {
        let passed = now.saturating_sub(std::mem::replace(&mut self.measured_at, now));
        self.ends.push_back((now, node.log.last_index()));
        while self.ends.get(1).is_some_and(|(time, _)| *time + LAG + heartbeat <= now) {
            self.ends.pop_front();
        }
        let (last, total) = self.marks.back().copied().unwrap_or_default();
        let added = bytes_between(&node.log, last, node.commit_index);
        if node.commit_index > last {
            self.marks.push_back((node.commit_index, total + added));
        }
        while self.marks.pop_front_if(|(index, _)| *index < node.log.base().index).is_some() {}
        let recent = u128::from(self.growth) * MEMORY.as_millis() + u128::from(added) * 1000;
        self.growth = u64::try_from(recent / (MEMORY + passed).as_millis()).unwrap_or(u64::MAX);
        (self.bytes, self.unmeasured) = (self.behind(node, Index::ZERO), 0);
        self.unwritten = self.behind(node, node.durable_index());
    }

    pub(super) fn note_appended(&mut self, bytes: u64) {
        self.unmeasured += bytes;
    }

    /// Notes that the last step has compacted the log, or has replaced it by a leader's snapshot.
    pub(super) fn note_new_base(&mut self, node: &Node) {
        self.bytes = self.behind(node, Index::ZERO);
    }

    pub(super) fn measured_at(&self) -> Duration {
        self.measured_at
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns the bytes that are committed in a second.
    pub(super) fn growth(&self) -> u64 {
        self.growth
    }

    /// Returns the bytes that were appended since the last measurement.
    pub(super) fn unmeasured(&self) -> u64 {
        self.unmeasured
    }

    /// Returns the bytes of the entries that are not durable yet.
    pub(super) fn unwritten(&self) -> u64 {
        self.unwritten
    }

    /// Returns where the log has ended [`LAG`] ago.
    pub(super) fn earlier_end(&self, node: &Node) -> Index {
        self.ends.front().map_or(node.log.last_index(), |(_, end)| node.log.last_index().min(*end))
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

/// Returns the size of the entries behind `after` and up to `last` that are not compacted.
pub(super) fn bytes_between(log: &Log, after: Index, last: Index) -> u64 {
    let after = after.max(log.base().index);
    if after >= last {
        return 0;
    }
    log_bytes(
        log.entries_from(after.next(), usize::try_from(last.since(after)).unwrap_or(usize::MAX)),
    )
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
                16..22 => size.measure(Duration::ZERO, &node, LAG),
                _ => node.log.append([Entry {
                    term: Term(1),
                    payload: Payload::Command(vec![0; step % 50].into()),
                }]),
            }
            backlog.update(&node);
            let (log, index) = (&node.log, between(base.prev(), last));
            assert_eq!(size.behind(&node, index), bytes_between(log, index, log.last_index()));
            assert_eq!(backlog.bytes(), bytes_between(log, node.last_applied, node.commit_index));
        }
    }
}
