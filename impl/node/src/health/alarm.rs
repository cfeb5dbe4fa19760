//! Alarms: problems with a member that need an operator. The status of raft-kv lists them as `findings`.

use raft_core::Index;

use super::space::Space;
use crate::membership::Address;

/// A problem that a server has noticed about a member.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Alarm {
    /// It has come back without entries that it had acknowledged. It may have caught up since.
    WentBack,
    /// Its state at this index is not that of the majority. It serves no clients, and leaves the leadership to others.
    Differs(Index),
    /// Its state at this index is not that of another server, and no majority agrees on one.
    Disputed(Index),
    /// This server cannot connect to it at this address.
    NotReached(String),
    /// It is refused. Contains where it is.
    Refused(String),
    /// Another server with its id is refused. That says nothing about the member.
    Stranger {
        /// Where that server is.
        origin: String,
        /// Why it is refused.
        reason: String,
    },
    /// It is reached at other addresses than the log says.
    Moved(Address),
    /// No more than twice its reserve is free on its disk.
    LowSpace(Space),
    /// Its state machine is so far behind that it takes no entries for now.
    Slow,
    /// Its latest snapshot could not be written, for this reason of its state machine. It tries again, and its log
    /// grows meanwhile.
    SnapshotFailed(String),
    /// Its state at this index has the same values as that of another server, but a list or a tuple has them in another
    /// order. It stays in service, because only the program knows whether that matters. Look for a `Vec` that is filled
    /// from a hash map.
    OrderDiffers(Index),
    /// One of its snapshots is damaged or missing, as this text says. It takes another one, and cannot restart before
    /// that. The alarm lasts at least ten minutes, because its disk needs a look.
    SnapshotDamaged(String),
    /// Its log has reached [`Bounds::log_bytes`](crate::Bounds::log_bytes). As the leader it refuses commands, until a
    /// snapshot makes room or it is restarted with a higher limit.
    LogFull,
}
