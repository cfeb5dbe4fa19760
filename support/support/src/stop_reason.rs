//! Why long work was stopped before its end.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The reason why a search was stopped before its end. Its text is printed after INCOMPLETE.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum StopReason {
    /// The time limit was reached.
    TimeLimit,
    /// The memory limit was reached.
    MemoryLimit,
    /// A checkpoint would have exceeded its size limit, or the disk is full.
    DiskLimit,
    /// The search grew far beyond its size in the baseline.
    GrowthLimit,
    /// The user interrupted the search.
    Interrupted,
}

impl fmt::Display for StopReason {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            StopReason::TimeLimit => "the time limit was reached",
            StopReason::MemoryLimit => "the memory limit was reached",
            StopReason::DiskLimit => "the checkpoint exceeds the free disk space or its size limit",
            StopReason::GrowthLimit => {
                "the search grew far beyond its baseline; `raftcheck check` with --time-limit lifts this cap"
            }
            StopReason::Interrupted => "it was interrupted",
        })
    }
}
