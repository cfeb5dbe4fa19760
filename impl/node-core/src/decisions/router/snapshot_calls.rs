//! The calls that wait for a snapshot of this server.

use std::time::Duration;

use raft_core::Index;

use crate::decisions::replica::consensus::Consensus;
use crate::types::{CallError, Reply};

/// The number of calls that may wait.
const LIMIT: usize = 64;

type Replies<T> = Vec<(T, Result<Reply, CallError>)>;

#[derive(Clone, Debug, Hash)]
struct SnapshotCall<T> {
    began: Duration,
    /// The index that the snapshot has to cover.
    index: Index,
    /// The snapshot that was stored before the call. It counts only after it has been verified.
    former: Option<Index>,
    caller: T,
}

#[derive(Clone, Debug, Hash)]
pub(super) struct SnapshotCalls<T> {
    calls: Vec<SnapshotCall<T>>,
    /// The time since which the calls wait for an entry of the leader.
    stuck_since: Option<Duration>,
}

impl<T> SnapshotCalls<T> {
    pub(super) fn new() -> SnapshotCalls<T> {
        SnapshotCalls { calls: Vec::new(), stuck_since: None }
    }

    pub(super) fn is_full(&self) -> bool {
        self.calls.len() >= LIMIT
    }

    pub(super) fn add(&mut self, replica: &impl Consensus, now: Duration, caller: T) {
        let (index, former) = (replica.last_applied(), replica.stored_snapshot());
        self.calls.push(SnapshotCall { began: now, index, former, caller });
    }

    /// Ends the calls that a stored snapshot covers, and asks for another one if calls remain.
    pub(super) fn advance(
        &mut self,
        replica: &mut impl Consensus,
        now: Duration,
        replies: &mut Replies<T>,
    ) {
        if let Some(stored) = replica.stored_snapshot() {
            let covered = self.calls.extract_if(.., |call| {
                call.index <= stored
                    && (call.former != Some(stored) || replica.scrub_since(call.began))
            });
            replies.extend(covered.map(|call| (call.caller, Ok(Reply::Index(stored)))));
        }
        if !self.calls.is_empty() {
            replica.take_snapshot();
        }
        let is_stuck = !self.calls.is_empty() && replica.awaits_entry();
        self.stuck_since = is_stuck.then(|| self.stuck_since.unwrap_or(now));
        if self
            .stuck_since
            .is_some_and(|it| now.saturating_sub(it) >= replica.bounds().request_timeout)
        {
            self.fail(
                "the latest snapshot is corrupt, and a new one cannot be taken until another \
                 entry is committed; submit any command, then retry",
                replies,
            );
        }
    }

    pub(super) fn fail(&mut self, reason: &str, replies: &mut Replies<T>) {
        let error = CallError::Snapshot(reason.to_owned());
        replies.extend(self.calls.drain(..).map(|call| (call.caller, Err(error.clone()))));
    }
}
