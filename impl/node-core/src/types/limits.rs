//! The fixed limits that messages, files and requests share, and the measure of a log.

use raft_core::{Entry, Payload};

/// The maximum length of a command that a node accepts from a client, in bytes.
pub const MAX_COMMAND: usize = 2 << 20;

/// The maximum length of the name of a cluster, in bytes.
pub const MAX_CLUSTER_NAME: usize = 64;

/// The maximum number of voters in a cluster. Their ids have to fit into a handshake, and into the
/// first sector of a log file.
pub const MAX_VOTERS: usize = 32;

/// The maximum length of the address of a server, in bytes: a name of 253 and a port. Every configuration
/// contains the addresses of all members that joined.
pub const MAX_ADDRESS: usize = 260;

/// Returns the approximate memory that the entries take, in bytes.
pub fn log_bytes(entries: &[Entry]) -> u64 {
    let size = |entry: &Entry| match &entry.payload {
        Payload::Noop => 64,
        Payload::Command(command) => 64 + command.as_slice().len() as u64,
        Payload::Membership(membership) => 64 + 32 * membership.members().len() as u64,
    };
    entries.iter().map(size).sum()
}
