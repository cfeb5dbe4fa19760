//! The properties of a cluster, and the reasons why a run ends early.

use std::{fmt, io};

use serde::Serialize;

/// A promise of the manual.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Property {
    /// One copy of the data explains every answer, and each client gets the answer to its own command.
    Linearizable,
    /// A command takes effect at most once, and never after a definite failure.
    AppliedOnce,
    /// A subscription delivers every command in order, and has a gap only for compacted entries.
    CompleteFeeds,
    /// A backup has every write that was acknowledged before it, and survives a power loss.
    CompleteBackups,
    /// Only one cluster takes writes, and it neither changes a neighbour nor is changed by one.
    OneCluster,
    /// Only what a procedure announces is lost, and no procedure overwrites data.
    NothingLost,
    /// A state that is known to differ is never served.
    DivergenceContained,
    /// The gate rejects exactly the commands that some member cannot read.
    VersionGate,
    /// An undamaged server always starts, and does not stop by itself.
    KeepsRunning,
    /// Damage is reported. A server that stops logs why, and claims no leadership.
    NoSilentFailure,
    /// No alarm reports damage, divergence or a split brain that did not happen.
    NoFalseAlarm,
    /// The cluster works while one server has a fault, and is healthy after faults and procedures.
    Recovers,
}

impl fmt::Display for Property {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// A broken promise.
#[derive(Clone, Debug, Serialize)]
pub struct Violation {
    /// The promise.
    pub property: Property,
    /// What was observed.
    pub details: String,
}

/// The reason why a run ends early.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Stop {
    /// The cluster is wrong.
    Violated(Violation),
    /// The test could not go on, which says nothing about the cluster.
    Incomplete(String),
    /// The caller has ended the run.
    Cancelled,
}

impl From<io::Error> for Stop {
    #[track_caller]
    fn from(error: io::Error) -> Stop {
        Stop::Incomplete(format!("{error}, at {}", std::panic::Location::caller()))
    }
}

pub(crate) type Checked<T = ()> = Result<T, Stop>;

impl Property {
    pub(crate) fn violated(self, details: String) -> Stop {
        Stop::Violated(Violation { property: self, details })
    }
}

/// Returns a violation of a property from the enclosing function, unless a condition holds.
macro_rules! require {
    ($property:ident, $condition:expr, $($details:tt)+) => {{
        let holds: bool = $condition;
        if !holds {
            return Err($crate::violation::Property::$property.violated(format!($($details)+)));
        }
    }};
}
pub(crate) use require;
