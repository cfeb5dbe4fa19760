//! The space on the servers' disks. A cluster refuses to grow before they are full, because a server needs space
//! to delete: for the entries that say so, and for the snapshot after which the log is compacted.

use raft_core::NodeId;
use serde::{Deserialize, Serialize};

use super::MAX_COMMAND;

/// The space that one byte of a command takes or reserves: in the log, in the copy that a compaction makes, in the
/// next snapshot, and twice in a state machine whose pages are half full.
pub(crate) const COST: u64 = 5;

/// The space above the reserve that the largest command needs.
pub(crate) const ROOM_FOR_ANY_COMMAND: u64 = COST * MAX_COMMAND as u64;

/// The space on the disk of one server, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Space {
    /// What the server can still write.
    pub free: u64,
    /// The part of it that is kept for snapshots, and for commands that do not make the state grow.
    pub reserve: u64,
}

impl Space {
    /// Returns whether no more than the reserve is free.
    pub fn is_short(self) -> bool {
        self.room() == 0
    }

    /// Returns whether the largest command would be refused, which happens a little above the reserve.
    pub fn is_tight(self) -> bool {
        self.room() < ROOM_FOR_ANY_COMMAND
    }

    /// Returns the free space beyond the reserve.
    pub(crate) fn room(self) -> u64 {
        self.free.saturating_sub(self.reserve)
    }
}

/// The reason why the state may not grow. The command was not and will not be applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
#[error(
    "the disk of {server} is nearly full: {} MB free, with a reserve of {} MB. Delete data, or enlarge the disk",
    free / 1_000_000, reserve.min(free) / 1_000_000
)]
pub struct NoSpace {
    /// A server that is needed for the command.
    pub server: NodeId,
    /// Its free space, in bytes.
    pub free: u64,
    /// Its reserve, in bytes.
    pub reserve: u64,
}

/// The space that further commands may take on a server, after those that are in the log.
#[derive(Clone, Copy, Debug)]
pub struct Headroom {
    pub(crate) bytes: u64,
    pub(crate) server: NodeId,
    /// The space that the server has reported.
    pub space: Space,
}

impl Headroom {
    /// Returns all room on the disk of a server.
    pub fn of(server: NodeId, space: Space) -> Headroom {
        Headroom { bytes: space.room(), server, space }
    }

    /// Returns the error for a command that does not fit.
    pub fn refusal(self) -> NoSpace {
        NoSpace { server: self.server, free: self.space.free, reserve: self.space.reserve }
    }

    /// Takes the space for a command of this length.
    pub fn claim(&mut self, length: usize) -> Result<(), NoSpace> {
        let left = self.bytes.checked_sub(COST.saturating_mul(length as u64));
        self.bytes = left.ok_or(self.refusal())?;
        Ok(())
    }
}
