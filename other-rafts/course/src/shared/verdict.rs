//! The verdict of a stage, or of another part of the course.

use serde::Serialize;

/// The result of a stage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// An exhaustive search finished, and no property is violated.
    Holds,
    /// A run violates a property.
    Violated,
    /// A run violates a property in the instrumented copy, but the violation is not confirmed for the unchanged
    /// solution.
    Suspected,
    /// No exhaustive search finished, or a suspected problem remains.
    Incomplete,
    /// The check stopped at a violation in another stage.
    Stopped,
    /// The stage is not implemented, or not with the lab's interface.
    NotYet,
    /// The stage was not asked for.
    Skipped,
}

impl Verdict {
    /// Returns the verdict as a report prints it.
    pub fn word(self) -> &'static str {
        match self {
            Verdict::Holds => "HOLDS",
            Verdict::Violated => "VIOLATED",
            Verdict::Suspected => "SUSPECTED",
            Verdict::Incomplete => "INCOMPLETE",
            Verdict::Stopped => "stopped",
            Verdict::NotYet => "not yet",
            Verdict::Skipped => "skipped",
        }
    }
}
