//! The space on the disks: how far the state may grow, and what is sent to a follower whose disk is full.
//!
//! Such a follower would stop at the first write that finds no space. So its leader sends it only the entries that fit, and
//! it goes on voting and confirming reads. The leader decides this, because only the leader knows whom a commit needs. To
//! Raft it is a loss in the network.
//!
//! # Invariants
//!
//! - The index of a measurement is applied, so the entries after it include all that the measurement has missed.

use std::collections::BTreeMap;
use std::time::Duration;

use raft_core::{Index, Message, NodeId};

use super::context::Context;
use super::followers::Followers;
use super::log_size::{LAG, bytes_between};
use crate::messages::health_report::REPORT_LIFETIME;
use crate::types::{COST, Headroom, ROOM_FOR_ANY_COMMAND, Space};

/// The free space that entries leave to a follower, for its votes and for what its state machine has not written yet.
const LEFT: u64 = 8 << 20;

/// More bytes of entries than a follower can get between two of its health reports. With space for them, nothing is
/// counted.
const AMPLE: u64 = 256 << 20;

/// A difference in space that is too small to choose a leader by.
const NEGLIGIBLE_SPACE: u64 = 1 << 20;

/// The space on this server's disk, and an index that was applied before it was measured.
#[derive(Clone, Debug, Default)]
pub(super) struct DiskSpace(Option<(Space, Index)>);

impl DiskSpace {
    /// Takes a measurement. Returns whether a shortage has ended.
    pub(super) fn note(&mut self, space: Space, applied: Index) -> bool {
        let (Space { free, reserve }, was_short) = (space, self.is_short());
        self.0 = Some((space, applied));
        match (was_short, space.is_short()) {
            (false, true) => {
                tracing::warn!(
                    free,
                    reserve,
                    "the disk is nearly full; delete data, or enlarge the disk"
                );
            }
            (true, false) => tracing::info!(free, reserve, "the disk has space again"),
            _ => {}
        }
        was_short && !space.is_short()
    }

    pub(super) fn measured(&self) -> Option<(Space, Index)> {
        self.0
    }

    pub(super) fn is_short(&self) -> bool {
        self.0.is_some_and(|(space, _)| space.is_short())
    }

    pub(super) fn is_tight(&self) -> bool {
        self.0.is_some_and(|(space, _)| space.is_tight())
    }

    /// Returns the room that a successor needs if this leader refuses large commands. That is twice its own, so that disks
    /// which fill up together cause no transfers.
    pub(super) fn room_worth_a_transfer(&self) -> Option<u64> {
        self.0.filter(|_| self.is_tight()).map(|(own, _)| 2 * own.room() + NEGLIGIBLE_SPACE)
    }

    /// Returns the space that the leader has for further commands, on its own disk and on those of a majority. So one
    /// full disk of three stops no client. A server that does not know its leader's space judges by its own.
    pub(super) fn headroom(
        &self,
        now: Duration,
        cx: &Context,
        followers: &Followers,
    ) -> Option<Headroom> {
        let is_known = |id: &NodeId| cx.leads() || reported(now, cx, *id).is_some();
        let Some(leader) = cx.node().known_leader().filter(is_known) else {
            return self.0.map(|(space, _)| Headroom::of(cx.node().id(), space));
        };
        let own = self.headroom_of(now, cx, leader);
        let of_majority = self.headroom_of_majority(now, cx, followers);
        Some(of_majority.filter(|it| it.bytes < own.bytes).unwrap_or(own))
    }

    pub(super) fn headroom_of_majority(
        &self,
        now: Duration,
        cx: &Context,
        followers: &Followers,
    ) -> Option<Headroom> {
        let (node, since) = (cx.node(), now.saturating_sub(REPORT_LIFETIME));
        let is_up = |id| {
            if cx.leads() {
                followers.has_answered(id, since)
            } else {
                cx.peers.of(now, id).is_some()
            }
        };
        let up = node.peers().filter(|id| is_up(*id)).chain([node.id()]);
        let all: BTreeMap<_, _> = up.map(|id| (id, self.headroom_of(now, cx, id))).collect();
        let is_common = |least: &&Headroom| {
            node.membership
                .has_majority(|id| all.get(&id).is_some_and(|it| it.bytes >= least.bytes))
        };
        all.values().filter(is_common).max_by_key(|it| it.bytes).copied()
    }

    pub(super) fn headroom_of(&self, now: Duration, cx: &Context, server: NodeId) -> Headroom {
        let log = &cx.node().log;
        let unlimited = (Space { free: u64::MAX, reserve: 0 }, log.last_index());
        let measured = if server == cx.node().id() { self.0 } else { reported(now, cx, server) };
        let (space, applied) = measured.unwrap_or(unlimited);
        let since = COST * bytes_between(log, applied, log.last_index());
        Headroom { bytes: space.room().saturating_sub(since), server, space }
    }

    pub(super) fn assert_invariants(&self, cx: &Context) {
        assert!(self.0.is_none_or(|(_, applied)| applied <= cx.node().last_applied));
    }
}

/// Returns how much a disk lacks for the largest command, in steps that matter.
pub(super) fn tightness(space: Space) -> u64 {
    ROOM_FOR_ANY_COMMAND.saturating_sub(space.room()) / NEGLIGIBLE_SPACE
}

/// Returns whether a follower lacks the space for the entries of a message, and no commit needs it to have them. This
/// server has led since it was `elected`.
pub(super) fn is_too_much(
    now: Duration,
    cx: &Context,
    elected: Duration,
    to: NodeId,
    message: &Message,
) -> bool {
    let Message::AppendEntries(request) = message else { return false };
    let (node, last) = (cx.node(), request.prev_log.index.plus(request.entries.len()));
    let lacks_space = |(space, applied): (Space, Index)| {
        let room = space.free.saturating_sub(LEFT) / COST;
        room < AMPLE && bytes_between(&node.log, applied, last) > room
    };
    // A new leader does not know yet what its followers have.
    let due = || if now < elected + LAG { Index::ZERO } else { cx.due_index() };
    // Without a majority that has more than its reserve, every server needs the deletes that make room.
    let takes_part = |id| {
        cx.matched(id) >= Some(due()) && !reported(now, cx, id).is_some_and(|it| it.0.is_short())
    };
    !request.entries.is_empty()
        && reported(now, cx, to).is_some_and(lacks_space)
        && cx.leads()
        && node.membership.has_majority(|id| id == node.id() || id != to && takes_part(id))
}

pub(super) fn reported(now: Duration, cx: &Context, server: NodeId) -> Option<(Space, Index)> {
    cx.peers.of(now, server)?.space
}
