//! The exit codes of the programs.

/// The end of a program. Ordered by precedence: if several apply, the first one counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Exit {
    /// The program itself is broken.
    Internal,
    /// Wrong usage, configuration or file.
    Usage,
    /// A property is violated.
    Violated,
    /// The node differs from the model.
    Diverged,
    /// A step violates an obligation, but no run is known in which it does harm.
    Unproven,
    /// A limit was reached first.
    Incomplete,
    /// Something holds only because it was not exercised.
    Vacuous,
    /// Everything holds, and something differs from the baseline.
    Changed,
    /// Everything holds.
    Fine,
}

impl Exit {
    /// Returns the word with which a report ends.
    pub const fn verdict(self) -> &'static str {
        match self {
            Exit::Internal | Exit::Usage => "ERROR",
            Exit::Violated => "VIOLATED",
            Exit::Diverged => "DIVERGED",
            Exit::Unproven => "UNPROVEN",
            Exit::Incomplete => "INCOMPLETE",
            Exit::Vacuous => "VACUOUS",
            Exit::Changed => "CHANGED",
            Exit::Fine => "HOLDS",
        }
    }

    /// Returns the exit code.
    pub const fn code(self) -> u8 {
        match self {
            Exit::Internal => 70,
            Exit::Usage => 2,
            Exit::Violated => 1,
            Exit::Diverged => 3,
            Exit::Unproven => 7,
            Exit::Incomplete => 6,
            Exit::Vacuous => 5,
            Exit::Changed => 4,
            Exit::Fine => 0,
        }
    }
}
