//! A follower whose disk is full while a majority goes on.
//!
//! It would stop at the first write that finds no space. So its leader sends it only the entries that fit, and it goes
//! on voting and confirming reads. The leader decides this, because only the leader knows whom a commit needs. To Raft
//! it is a loss in the network.

use std::time::Duration;

use raft_core::{Index, Message, NodeId, Role};

use super::Replica;
use super::backlog::bytes_between;
use super::followers::LAG;
use crate::messages::wire::{self, BATCH_BYTES};
use crate::types::COST;

/// The free space that entries leave to a follower, for its votes and for what its state machine has not written yet.
const LEFT: u64 = 8 << 20;

/// More bytes of entries than a follower can get between two of its health reports. With space for them, nothing is
/// counted.
const AMPLE: u64 = 256 << 20;

impl Replica {
    /// Returns whether a follower lacks the space for the entries of a message, and no commit needs it to have them.
    pub(super) fn is_too_much(&self, now: Duration, to: NodeId, message: &Message) -> bool {
        let Message::AppendEntries(request) = message else { return false };
        let last = request.prev_log.index.plus(request.entries.len());
        !request.entries.is_empty()
            && !self.has_space_up_to(now, to, last)
            && self.commits_without(now, to)
    }

    /// Returns the first parts of a message that is too much as a whole. A batch can be larger than a small disk.
    pub(super) fn fitting_parts(
        &self,
        now: Duration,
        to: NodeId,
        message: Message,
    ) -> Vec<Message> {
        let parts = wire::split(message, BATCH_BYTES).into_iter();
        parts.take_while(|part| !self.is_too_much(now, to, part)).collect()
    }

    fn has_space_up_to(&self, now: Duration, server: NodeId, index: Index) -> bool {
        self.reported_by(now, server).and_then(|it| it.space).is_none_or(|(space, applied)| {
            let room = space.free.saturating_sub(LEFT) / COST;
            room >= AMPLE || bytes_between(&self.stepper.node().log, applied, index) <= room
        })
    }

    /// Returns whether a majority without this follower keeps up, and has more than its reserve. Otherwise the
    /// state may not grow, and every server needs the deletes that make room.
    fn commits_without(&self, now: Duration, follower: NodeId) -> bool {
        let node = self.stepper.node();
        let Role::Leader(leadership) = &node.role else { return false };
        // A new leader does not know yet what its followers have.
        let due = if now < self.elected + LAG { Index::ZERO } else { self.due_index() };
        let takes_part = |id| {
            let space = self.health_of(now, id).and_then(|it| it.space);
            leadership.followers.get(&id).is_some_and(|it| it.match_index >= due)
                && !space.is_some_and(|(space, _)| space.is_short())
        };
        node.membership.has_majority(|id| id == node.id() || id != follower && takes_part(id))
    }

    /// Returns whether this server is short of space, and lacks entries that another one applied a while ago.
    pub(super) fn awaits_space(&self) -> bool {
        self.is_short_of_space() && self.stepper.node().log.last_index() < self.applied_elsewhere
    }
}
