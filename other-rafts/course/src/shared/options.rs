//! The options of a check.

use std::time::Duration;

use raft_cli::interrupt::Interrupt;

use crate::shared::stage::Stage;

/// The options of a check.
pub struct Options<'o> {
    /// The stages to check.
    pub stages: &'o [Stage],
    /// The time for searches and random runs. Building, and explaining a violation, come on top.
    pub time_limit: Duration,
    /// The memory that each process of the solution may have, in bytes.
    pub memory_limit: u64,
    /// The number of processes that explore side by side.
    pub threads: usize,
    /// Whether Go's race detector runs as well.
    pub race: bool,
    /// It ends the check early.
    pub interrupt: &'o Interrupt,
    /// It is told what begins.
    pub progress: &'o (dyn Fn(&str) + Sync),
}
