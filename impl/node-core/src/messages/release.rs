//! Which release each member runs.
//!
//! A server stops at a command that it does not know. So while a cluster is upgraded, its leader must write only
//! commands that all members know. Each server names its release in its [health reports](crate::messages::health_report).

use std::collections::BTreeMap;

use raft_core::{Bytes, NodeId};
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
    pub(crate) fn is_valid(&self) -> bool {
        self.version.len() <= 64 && self.version.bytes().all(|byte| (b' '..=b'~').contains(&byte))
    }
}

/// What a server of a service says about the commands that it can read.
#[doc(hidden)]
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Announcement {
    /// Its [`Release::commands`].
    pub version: u32,
    /// A description of its command type, which the node does not read.
    pub schema: Bytes,
    /// That of the schema, because announcements are compared for each command.
    checksum: u32,
}

impl Announcement {
    /// The bytes of a schema. Those of all members fit into a small file.
    pub const MAX_SCHEMA: usize = 24 << 10;

    pub fn new(version: u32, schema: Bytes) -> Announcement {
        Announcement { version, checksum: crc32fast::hash(schema.as_slice()), schema }
    }
}

impl PartialEq for Announcement {
    fn eq(&self, other: &Announcement) -> bool {
        (self.version, self.checksum) == (other.version, other.checksum)
    }
}

/// The latest announcement of each other member. It is stored, because an upgrade restarts this server while others may be down.
pub(crate) type Announcements = BTreeMap<NodeId, Announcement>;
