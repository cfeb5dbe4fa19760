//! Counts the replies to clients that were checked, and those that were skipped.

use raft_driver::{HostOutput, Output};
use serde::Serialize;

/// Counts of the replies that clients received.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Tally {
    /// The answered reads that were checked for linearizability.
    pub reads: u64,
    /// The answered reads that were not checked, because the run's clocks exceeded the drift that the Raft's lease allows.
    pub skipped_reads: u64,
    /// The proposals that were reported as `done` or `refused`.
    pub outcomes: u64,
}

impl Tally {
    pub(crate) fn count(&mut self, output: &Output, host: &HostOutput, judges_reads: bool) {
        let reads = if judges_reads { &mut self.reads } else { &mut self.skipped_reads };
        *reads += output.reads.len() as u64;
        self.outcomes += (host.done.len() + host.refused.len()) as u64;
    }

    pub(crate) fn and(self, other: Tally) -> Tally {
        Tally {
            reads: self.reads + other.reads,
            skipped_reads: self.skipped_reads + other.skipped_reads,
            outcomes: self.outcomes + other.outcomes,
        }
    }
}
