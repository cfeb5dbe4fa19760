//! Which release each member runs.
//!
//! A server stops at a command that it does not know. So while a cluster is upgraded, its leader must write only
//! commands that all members know. Each server names its release in its [health reports](crate::health::report).

use serde::{Deserialize, Serialize};

/// The program that a server runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Release {
    /// Its version, for people: at most 64 printable characters of ASCII.
    pub version: String,
    /// The level of the commands that its state machine knows. A release that adds a command raises it. Every
    /// server knows level 0. States are compared only between servers of one level, because their forms may differ.
    pub commands: u32,
}

impl Release {
    pub(crate) fn is_sound(&self) -> bool {
        self.version.len() <= 64 && self.version.bytes().all(|byte| (b' '..=b'~').contains(&byte))
    }
}
