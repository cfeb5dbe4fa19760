//! The result of a check.

use raft_view::verdict::{self, Verdict};
use serde::Serialize;

use crate::bounds::Bounds;
use crate::interface::driver::{About, DriverError};
use crate::run::Run;

/// The result of a check.
#[derive(Clone, Debug)]
pub struct Report {
    /// What the driver says about itself.
    pub about: About,
    /// The bounds.
    pub bounds: Bounds,
    /// The verdict, the counts, and the properties that were tested, as for raft-core.
    pub summary: verdict::Summary,
    /// The run that breaks a property.
    pub run: Option<Run>,
    /// The reason why the search proves nothing. The verdict is INCOMPLETE then.
    pub obstacle: Option<Obstacle>,
    /// The number of distinct views that steps have led to, up to renaming.
    pub views: u64,
    /// The number of requests to the driver.
    pub requests: u64,
    /// What else a reader should know, in sentences: how far views were compared, why the result is VACUOUS.
    pub notes: Vec<String>,
}

impl Report {
    /// Returns whether everything within the bounds was explored, and nothing is broken.
    pub fn holds(&self) -> bool {
        self.summary.verdict == Verdict::Holds
    }
}

/// The reason why a search proves nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Obstacle {
    /// The driver dies, hangs, answers nonsense, or is not deterministic.
    Driver(DriverError),
    /// Two servers with the same view behave differently.
    Forgotten(Box<Forgotten>),
    /// A view never repeats.
    Grows(Growth),
}

impl From<DriverError> for Obstacle {
    fn from(error: DriverError) -> Obstacle {
        Obstacle::Driver(error)
    }
}

/// Two servers with the same view that do different things at the same input.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Forgotten {
    /// The server.
    pub server: u64,
    /// Two lists of inputs that lead to the view, in words.
    pub paths: [Vec<String>; 2],
    /// The input that tells them apart, in words.
    pub input: String,
    /// What is different after it.
    pub differences: Vec<Difference>,
    /// What the view probably lacks, in a sentence.
    pub advice: String,
}

/// A field of a view or an output with two values.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Difference {
    /// The name of the field.
    pub field: String,
    /// Its values.
    pub values: [String; 2],
}

/// A field of the view that gets new values without end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Growth {
    /// The server.
    pub server: u64,
    /// The name of the field.
    pub field: String,
    /// Its last values, oldest first.
    pub values: Vec<String>,
    /// The inputs that lead to the last value, in words.
    pub path: Vec<String>,
}
