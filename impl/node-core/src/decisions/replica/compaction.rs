//! When a server takes a snapshot, and when it compacts its log.
//!
//! A snapshot is taken, then stored, and becomes the base of the log once no follower needs the entries that it covers.
//! Older snapshots are removed when that base is durable.
//!
//! # Invariants
//!
//! - A stored snapshot covers only applied entries.
//! - The snapshot that is kept when the others are removed is not after the base of the log.
//! - The part of the log that a stored snapshot covers is counted only while that snapshot is not the base.

use std::ops::Range;
use std::time::Duration;

use raft_core::{Index, Mark, NodeId};
use tracing::{info, warn};

use super::backlog::blocks_commits;
use super::context::Context;
use super::disk_space::{self, DiskSpace};
use super::effect::ReplicaEffect;
use super::elections::MAX_SKIPPED_ELECTIONS;
use super::followers::Followers;
use crate::types::{Bounds, SnapshotName};

/// The factor by which the log that is kept for a follower grows with the snapshot that it would need otherwise.
const RETENTION_FACTOR: u64 = 8;

/// The time between two snapshots, as a multiple of that of their verification, while the log has room for that.
const REST_FACTOR: u32 = 20;

/// The size of a snapshot from which on taking turns is worth a longer log than was configured.
const SLOW_SNAPSHOT: u64 = 1 << 20;

/// The pause between two snapshots on a disk that is short of space, and how often it doubles while snapshots fail.
const BACKOFF: Duration = Duration::from_secs(2);
const MAX_DOUBLINGS: u32 = 4;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Stage {
    #[default]
    Idle,
    /// The state machine was asked for a view, or the view is being written.
    Taking,
    /// The snapshot is stored, and the log is not compacted with it yet.
    Stored(SnapshotName),
}

/// What can make a server keep entries that a snapshot covers.
#[derive(Clone, Copy)]
pub(super) struct Retention<'r> {
    pub(super) followers: &'r Followers,
    pub(super) space: &'r DiskSpace,
    pub(super) is_disputed: bool,
    /// Whether a snapshot is being sent.
    pub(super) is_sending: bool,
}

/// The next step of compaction.
pub(super) enum Due {
    TakeSnapshot,
    Compact(SnapshotName),
}

#[derive(Clone, Debug, Default)]
pub(super) struct Compaction {
    stage: Stage,
    /// The length of the last snapshot that was taken or installed, and the part of the log that a stored one covers.
    snapshot_bytes: u64,
    covered_bytes: u64,
    /// The earliest time for another snapshot on a disk that is short of space.
    next_snapshot: Duration,
    /// The time until which the log may grow longer, because the last snapshot was expensive.
    rests_until: Duration,
    /// The number of snapshots in a row that have failed.
    failures: u32,
    /// The latest error other than a lack of space, until a snapshot is stored.
    error: Option<String>,
    /// The index of a damaged snapshot, until the log on the disk builds on a later one.
    damaged: Option<Index>,
    wants_sync: bool,
    /// The new snapshot at the base of the log, and the write that stores this base, until that write is durable.
    new_base: Option<(Mark, SnapshotName)>,
    /// The snapshot at the durable base of the log, until the removal of older snapshots is ordered.
    durable_base: Option<SnapshotName>,
}

impl Compaction {
    pub(super) fn new(cx: &Context) -> Compaction {
        Compaction { snapshot_bytes: base_name(cx).map_or(0, |it| it.length), ..Default::default() }
    }

    /// Returns the step that is due. A compaction counts as done, so the caller has to do it.
    pub(super) fn due(&mut self, now: Duration, cx: &Context, keep: Retention<'_>) -> Option<Due> {
        let limit = cx.bounds.log_bytes;
        let is_due = match self.stage {
            Stage::Idle => self.snapshot_is_due(now, cx, keep.space),
            Stage::Taking => false,
            Stage::Stored(name) if self.may_compact(cx, keep, name) => {
                (self.stage, self.failures) = (Stage::Idle, 0);
                if keep.space.is_tight() {
                    self.next_snapshot = now + BACKOFF;
                }
                return Some(Due::Compact(name));
            }
            // Otherwise giving up on the follower would leave a log that is long enough for backpressure.
            Stage::Stored(_) => cx.log.bytes() >= limit / 2 && self.covered_bytes < limit / 8 * 3,
        };
        is_due.then_some(Due::TakeSnapshot)
    }

    /// All logs grow alike, and a snapshot slows its server down. So each server has a threshold of its own, and
    /// waits a while for another one that is taking a snapshot: a majority stays fast.
    fn snapshot_is_due(&self, now: Duration, cx: &Context, space: &DiskSpace) -> bool {
        let node = cx.node();
        // Long before commands are refused because of the size of the log.
        let upper_bound = cx.bounds.log_bytes / 4;
        let of_last = if now < self.rests_until {
            upper_bound
        } else {
            upper_bound.min(self.snapshot_bytes / 4)
        };
        let usual = cx.bounds.snapshot_log_bytes.min(cx.bounds.log_bytes / 2).max(of_last);
        let place = node.peers().filter(|id| *id < node.id()).count() as u64;
        let own = usual - usual / 4 / (node.peers().count() as u64 + 1) * place;
        let due = if self.is_urgent(cx) {
            0
        } else if node.peers().any(|id| cx.peers.of(now, id).is_some_and(|it| it.takes_snapshot)) {
            let is_slow = self.snapshot_bytes >= SLOW_SNAPSHOT;
            own.saturating_add(usual / 2).max(if is_slow { upper_bound } else { 0 })
        } else {
            own
        };
        // What was deleted takes space until the next snapshot.
        now >= self.next_snapshot
            && (cx.log.bytes() >= due || space.is_tight() || self.failures > 0)
    }

    /// Returns whether the entries that a snapshot covers may be removed. They are needed while a follower lacks them, or
    /// while a snapshot is being sent whose receiver will need the entries after it. A log that is too long is compacted in
    /// any case. That is later if a follower fetches the entries after its snapshot: without them, it would need the next one.
    fn may_compact(&self, cx: &Context, keep: Retention<'_>, name: SnapshotName) -> bool {
        let Retention { followers, space, is_disputed, is_sending } = keep;
        let Bounds { log_bytes, compaction_patience: lower_bound, .. } = cx.bounds;
        let (index, now) = (name.last_included.index, cx.log.measured_at());
        let has_room = cx.log.bytes() < log_bytes / 2;
        // A former leader keeps its snapshot and log for a server that was sent a part of them. If each leader began with a
        // new snapshot, frequent elections would keep all of them from arriving.
        let needs_it = |(id, _)| cx.peers.of(now, id).is_some_and(|it| it.applied < index);
        let may_resume = followers.catching_up().any(needs_it) && has_room && !space.is_short();
        let since = now.saturating_sub(cx.timing.election_max * MAX_SKIPPED_ELECTIONS);
        let lacks = |id| cx.matched(id).is_some_and(|matched| matched < index);
        let fetches = |id| lacks(id) && followers.was_heard(id, since);
        let is_needed = |id| if space.is_tight() { fetches(id) } else { lacks(id) };
        let catches_up =
            lower_bound > 0 && followers.catching_up().any(|(id, moves)| moves && fetches(id));
        let upper_bound = lower_bound.saturating_mul(RETENTION_FACTOR);
        let limit = match () {
            () if self.is_urgent(cx) => 0,
            // A server that catches up from the log computes its own state, which can settle the dispute.
            () if is_disputed && has_room && !space.is_tight() => return false,
            () if !cx.leads() => return !may_resume,
            () if !is_sending && !cx.node().peers().any(is_needed) => 0,
            () if !is_sending
                && cx.node().peers().any(|id| self.awaits_smaller_snapshot(cx, id)) =>
            {
                0
            }
            () if (is_sending || catches_up) && !space.is_short() => log_bytes - log_bytes / 8,
            () if is_sending || may_resume => log_bytes / 2,
            () if catches_up => upper_bound.min(log_bytes / 2),
            () => self.snapshot_bytes.clamp(lower_bound, upper_bound).min(log_bytes / 2),
        };
        cx.log.bytes() >= limit
    }

    /// Returns whether a follower needs a snapshot, has no space for the one that is offered, and the next is smaller.
    fn awaits_smaller_snapshot(&self, cx: &Context, id: NodeId) -> bool {
        let offered = base_name(cx).map_or(0, |name| name.length);
        let space = disk_space::reported(cx.log.measured_at(), cx, id);
        cx.matched(id).is_some_and(|matched| matched < cx.base())
            && self.snapshot_bytes < offered
            && space.is_some_and(|(space, _)| space.room() < offered)
    }

    /// Begins a snapshot, if it would cover anything new. Returns whether it has begun.
    pub(super) fn begin_snapshot(&mut self, cx: &Context, keep: Retention<'_>) -> bool {
        let covered = match self.stage {
            Stage::Idle => cx.base(),
            // Otherwise frequent requests would put off the compaction for ever.
            Stage::Stored(name) if !self.may_compact(cx, keep, name) => name.last_included.index,
            Stage::Stored(_) | Stage::Taking => return false,
        };
        let begins = cx.node().last_applied > covered && !self.awaits_entry(cx);
        self.stage = if begins { Stage::Taking } else { self.stage };
        begins
    }

    pub(super) fn cancel_snapshot(&mut self) {
        self.stage = Stage::Idle;
    }

    pub(super) fn note_stored(&mut self, cx: &Context, name: SnapshotName) {
        info!(index = %name.last_included.index, bytes = name.length, "snapshot taken");
        let behind = |index| cx.log.behind(cx.node(), index);
        self.covered_bytes = behind(Index::ZERO) - behind(name.last_included.index);
        (self.stage, self.snapshot_bytes) = (Stage::Stored(name), name.length);
        (self.wants_sync, self.error) = (!cx.leads(), None);
    }

    /// The verification of a large state in memory keeps a core busy.
    pub(super) fn note_verification(&mut self, now: Duration, time: Duration) {
        self.rests_until = now + time * REST_FACTOR;
    }

    pub(super) fn note_failure(&mut self, now: Duration) {
        (self.stage, self.next_snapshot) = (Stage::Idle, now + BACKOFF * (1 << self.failures));
        self.failures = (self.failures + 1).min(MAX_DOUBLINGS);
    }

    pub(super) fn note_error(&mut self, why: String) {
        self.error = Some(why);
    }

    pub(super) fn error(&self) -> Option<&String> {
        self.error.as_ref()
    }

    pub(super) fn note_free_space(&mut self, cx: &Context) {
        self.next_snapshot = self.next_snapshot.min(cx.log.measured_at() + BACKOFF);
    }

    /// Notes that a snapshot is damaged or missing. Returns whether it was needed: any other was removed on purpose.
    pub(super) fn note_damage(&mut self, cx: &Context, name: SnapshotName) -> bool {
        let is_needed = self.needed_snapshots(cx).any(|needed| needed == name);
        self.damaged = self.damaged.max(is_needed.then_some(name.last_included.index));
        if self.stage == Stage::Stored(name) {
            self.stage = Stage::Idle;
        }
        is_needed
    }

    /// Notes that the last step has compacted the log, or has replaced it by a leader's snapshot.
    pub(super) fn note_new_base(&mut self, cx: &Context) {
        self.covered_bytes = 0;
        match SnapshotName::of(cx.node().log.snapshot()) {
            Ok(name) => {
                self.snapshot_bytes = name.length;
                self.new_base = Some((cx.node().disk.issued, name));
            }
            Err(error) => warn!(
                %error,
                "cannot remove old snapshots; the server continues, and they use disk space until \
                 a later cleanup"
            ),
        }
    }

    pub(super) fn note_durable(&mut self, mark: Mark) {
        if let Some((_, name)) = self.new_base.take_if(|(write, _)| *write <= mark) {
            self.durable_base = Some(name);
            self.damaged.take_if(|index| *index < name.last_included.index);
        }
    }

    pub(super) fn take_effects(&mut self, cx: &Context, effects: &mut Vec<ReplicaEffect>) {
        effects.extend(std::mem::take(&mut self.wants_sync).then_some(ReplicaEffect::SyncState));
        // Until the state machine has reached this snapshot, it may still have to restore an older one.
        let applied = cx.node().last_applied;
        let keep = self.durable_base.take_if(|keep| keep.last_included.index <= applied);
        effects.extend(keep.map(|keep| ReplicaEffect::RemoveSnapshots { keep }));
    }

    /// Returns the snapshots that this server needs: the one at the base of its log, and a later one.
    pub(super) fn needed_snapshots(&self, cx: &Context) -> impl Iterator<Item = SnapshotName> {
        base_name(cx).into_iter().chain(match self.stage {
            Stage::Stored(name) if name.last_included.index > cx.base() => Some(name),
            _ => None,
        })
    }

    /// Returns the last index of a snapshot that is stored, or none while a damaged one is being replaced.
    pub(super) fn stored_snapshot(&self, cx: &Context) -> Option<Index> {
        self.damaged.is_none().then_some(match self.stage {
            Stage::Stored(name) => name.last_included.index,
            Stage::Idle | Stage::Taking => cx.base(),
        })
    }

    pub(super) fn superseded(&self, cx: &Context) -> Range<Index> {
        cx.base().next()..self.stored_snapshot(cx).unwrap_or(cx.base())
    }

    pub(super) fn is_taking(&self) -> bool {
        self.stage == Stage::Taking
    }

    pub(super) fn snapshot_bytes(&self) -> u64 {
        self.snapshot_bytes
    }

    /// Returns whether the latest attempt to store a snapshot has failed.
    pub(super) fn is_failing(&self) -> bool {
        self.failures > 0 && !matches!(self.stage, Stage::Stored(_))
    }

    /// Returns whether the log needs a new base at once: its snapshot is damaged, or is too old to replace the full log of a
    /// follower that blocks commits.
    fn is_urgent(&self, cx: &Context) -> bool {
        let needs_newer =
            |(id, matched)| matched >= cx.base() && blocks_commits(cx.log.measured_at(), cx, id);
        self.damaged >= Some(cx.base()) || cx.followers().any(needs_newer)
    }

    /// Returns whether a damaged snapshot cannot be replaced before another entry is applied.
    pub(super) fn awaits_entry(&self, cx: &Context) -> bool {
        self.damaged >= Some(cx.node().last_applied)
    }

    /// Returns how full the log is, in thousandths: as a whole, and without what could be compacted. Both are 0 while
    /// snapshots fail, because no backpressure would make room.
    pub(super) fn fullness(&self, cx: &Context) -> (u32, u32) {
        let bytes = if self.is_failing() { 0 } else { cx.log.bytes() };
        let share =
            |bytes: u64| (bytes.saturating_mul(1000) / cx.bounds.log_bytes.max(1)).min(1000) as u32;
        let pressure = match self.stage {
            // Entries that are only kept for a follower can go at any time.
            Stage::Stored(_) => share(bytes.saturating_sub(self.covered_bytes)),
            // This snapshot began at half of the log. Like any other, it has a quarter before commands are delayed.
            Stage::Taking if self.covered_bytes > 0 => (2 * share(bytes)).saturating_sub(1000),
            Stage::Taking | Stage::Idle => share(bytes),
        };
        (share(bytes), pressure)
    }

    pub(super) fn assert_invariants(&self, cx: &Context) {
        if let Stage::Stored(name) = self.stage {
            assert!(name.last_included.index <= cx.node().last_applied);
            assert!(self.covered_bytes == 0 || name.last_included.index > cx.base());
        }
        assert!(self.durable_base.is_none_or(|keep| keep.last_included.index <= cx.base()));
    }
}

fn base_name(cx: &Context) -> Option<SnapshotName> {
    SnapshotName::of(cx.node().log.snapshot()).ok()
}
