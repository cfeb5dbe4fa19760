//! The verdict of a stage, or of another part of the course.

use serde::Serialize;

/// The result of a stage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// A search has come to its end, and nothing is broken.
    Holds,
    /// A run breaks a property.
    Violated,
    /// A run breaks a property in the explorer, but not as a test of the unchanged solution.
    Suspected,
    /// No search has come to its end, or there is a doubt.
    Incomplete,
    /// The check has ended at a violation in another stage.
    Stopped,
    /// The stage is not written, or not in the form of the lab.
    NotYet,
    /// The stage was not asked for.
    Skipped,
}

impl Verdict {
    /// Returns the verdict as a report has it.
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
