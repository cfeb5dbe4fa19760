//! The types that the searches with a monitor share. A *monitor* is a property that sees whole states and every step.
//! It can remember the past in one number, its *memory*, which becomes part of the searched state.

use crate::system::{Findings, RunStep, System};

/// What a monitor says about a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Judged {
    /// The step is taken, and this is the memory after it.
    Taken(u32),
    /// The step is not taken.
    Forbidden,
    /// The step violates the monitor's property.
    Violation,
}

/// Makes runs on demand, because they can take far more memory than the search.
pub type Runs<S> = Box<dyn Fn(&mut dyn FnMut(Vec<RunStep<S>>) -> bool) + Send + Sync>;

/// The outcome of a search.
pub struct Monitored<S: System> {
    /// A run that violates the monitor's property or a property of the system.
    pub violation: Option<Vec<RunStep<S>>>,
    /// Whether every state was visited.
    pub complete: bool,
    /// What the system has found in the steps that were taken.
    pub findings: Findings,
    /// Passes runs to a callback until the callback returns false. Together, the runs contain every local transition of
    /// the search that changes a state.
    pub covering_runs: Runs<S>,
}
