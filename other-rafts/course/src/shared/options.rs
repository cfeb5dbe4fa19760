//! The options of a check.

use std::time::Duration;

use raft_cli::interrupt::Interrupt;

use crate::shared::stage::Stage;

/// The options of a check.
pub struct Options<'o> {
    /// The stages to check.
    pub stages: &'o [Stage],
    /// The time limit for searches and random runs. It excludes building, and explaining a violation.
    pub time_limit: Duration,
    /// The memory limit of each process of the solution, in bytes.
    pub memory_limit: u64,
    /// The number of processes that search in parallel.
    pub threads: usize,
    /// Whether Go's race detector runs as well.
    pub race: bool,
    /// Ends the check early when it is triggered.
    pub interrupt: &'o Interrupt,
    /// Called with a short description whenever a new phase begins.
    pub progress: &'o (dyn Fn(&str) + Sync),
}
