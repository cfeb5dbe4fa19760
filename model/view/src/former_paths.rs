//! What programs need that were written against earlier releases.

use crate::run::Run;

/// The run of a driver. Raft-checker makes its former `Story` of it, and does not know raft-driver.
pub trait DriverRun {
    /// Returns the run.
    fn run(&self) -> Run;
}
