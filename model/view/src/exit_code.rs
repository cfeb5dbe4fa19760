//! The exit codes of the programs.

use serde::{Deserialize, Serialize};

/// The end of a program. Ordered by precedence: if several apply, the first one counts. It is serialized as its code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "u8", try_from = "u8")]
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

impl From<Exit> for u8 {
    fn from(exit: Exit) -> u8 {
        exit.code()
    }
}

impl TryFrom<u8> for Exit {
    type Error = String;

    fn try_from(code: u8) -> Result<Exit, String> {
        use Exit::{
            Changed, Diverged, Fine, Incomplete, Internal, Unproven, Usage, Vacuous, Violated,
        };
        let all =
            [Internal, Usage, Violated, Diverged, Unproven, Incomplete, Vacuous, Changed, Fine];
        let exit = all.into_iter().find(|exit| exit.code() == code);
        exit.ok_or_else(|| format!("unknown exit code {code}"))
    }
}
