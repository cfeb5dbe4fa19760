//! How far the state machine is behind.

use raft_core::{Index, Log, LogPosition, Node, TermAt};

use crate::types::log_bytes;

/// The committed entries that wait for the state machine.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Backlog {
    applied: Index,
    committed: Index,
    pub(super) bytes: u64,
    /// The bytes that were applied, and those that were accepted, since the backlog has exceeded its limit.
    repaid: u64,
    borrowed: u64,
    /// The term of the first leader that was heard after the start, and its commit index then.
    goal: Option<LogPosition>,
    pub(super) has_caught_up: bool,
}

impl Backlog {
    /// Notes what the leader of the current or a later term has committed.
    pub(super) fn hear_leader(&mut self, committed: LogPosition) {
        self.goal.get_or_insert(committed);
    }

    /// Returns whether entries may be accepted although the backlog is over its limit: half as many as are applied. Catching up
    /// can overshoot the limit by minutes of work, and a quorum that needs this server must not stand still meanwhile.
    pub(super) fn has_credit(&self) -> bool {
        self.repaid > 2 * self.borrowed
    }

    pub(super) fn note_accepted(&mut self, bytes: u64, was_over_limit: bool) {
        (self.repaid, self.borrowed) =
            if was_over_limit { (self.repaid, self.borrowed + bytes) } else { (0, 0) };
    }

    /// Follows a step of the node.
    pub(super) fn update(&mut self, node: &Node) {
        let applied = node.last_applied.max(node.log.base().index);
        if node.log.base().index <= self.applied && applied <= self.committed {
            let done = bytes_between(&node.log, self.applied, applied);
            (self.bytes, self.repaid) = (self.bytes - done, self.repaid + done);
            self.applied = applied;
        } else {
            (self.applied, self.committed, self.bytes) = (applied, applied, 0);
        }
        self.bytes += bytes_between(&node.log, self.committed, node.commit_index);
        self.committed = node.commit_index;
        if node.is_leader() {
            self.hear_leader(LogPosition { term: node.current_term, index: node.commit_index });
        }
        // A new leader knows what is committed only when an entry of its own term is (paper, section 8).
        if let (Some(goal), TermAt::Present(term)) =
            (self.goal, node.log.term_at(node.last_applied))
        {
            self.has_caught_up |= node.last_applied >= goal.index && term >= goal.term;
        }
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
