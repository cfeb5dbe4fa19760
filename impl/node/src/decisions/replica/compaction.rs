//! When a server takes a snapshot, and when it compacts its log.

use std::ops::Range;
use std::time::Duration;

use raft_core::{Index, Input, NodeId, Progress, Role, TermAt};
use tracing::info;

use super::applying::View;
use super::effect::ReplicaEffect;
use super::{PASSED_OVER, Replica, Snapshotting};
use crate::types::{Bounds, SnapshotName, SnapshotView};

/// The factor by which the patience with a follower grows with the snapshot that it would need otherwise.
const PATIENCE_FACTOR: u64 = 8;

/// The time between two snapshots, as a multiple of that of their verification, while the log has room for that.
const REST_FACTOR: u32 = 20;

/// The size of a snapshot from which on taking turns is worth a longer log than was configured.
const SLOW_SNAPSHOT: u64 = 1 << 20;

/// The pause between two snapshots on a disk that is short of space.
pub(super) const PAUSE: Duration = Duration::from_secs(2);

/// How often that pause is doubled while snapshots fail.
const DOUBLINGS: u32 = 4;

impl Replica {
    /// Begins a snapshot or compacts the log, if that is due.
    pub(super) fn compact_if_due(&mut self, now: Duration, sending: bool) {
        match self.snapshotting {
            Snapshotting::Idle => {
                if self.snapshot_is_due(now) {
                    self.take_snapshot();
                }
            }
            Snapshotting::Taking => {}
            Snapshotting::Stored(name) => {
                if self.must_replace_snapshot()
                    || self.may_compact(name.last_included.index, sending)
                {
                    self.snapshotting = Snapshotting::Idle;
                    if !self.leads() {
                        self.catching_up.clear();
                    }
                    self.failed_snapshots = 0;
                    if self.is_tight_on_space() {
                        self.next_snapshot = now + PAUSE;
                    }
                    let (index, handle) = (name.last_included.index, name.handle());
                    self.leave_followers_behind(now, index);
                    self.input(now, Input::SnapshotTaken { index, handle });
                    self.log_bytes = self.log_size.behind(self.stepper.node(), index);
                } else if self.log_bytes >= self.bounds.log_bytes / 2
                    && self.covered_bytes < self.bounds.log_bytes / 8 * 3
                {
                    // Otherwise giving up on the follower would leave a log that is long enough for backpressure.
                    self.take_snapshot();
                }
            }
        }
    }

    /// All logs grow alike, and a snapshot slows its server down. So each server has a threshold of its own, and
    /// waits a while for another one that is taking a snapshot: a majority stays fast.
    fn snapshot_is_due(&self, now: Duration) -> bool {
        let node = self.stepper.node();
        // Long before commands are refused because of the size of the log.
        let most = self.bounds.log_bytes / 4;
        let of_last =
            if now < self.rests_until { most } else { most.min(self.metrics.snapshot_bytes / 4) };
        let usual = self.bounds.snapshot_log_bytes.min(self.bounds.log_bytes / 2).max(of_last);
        let place = node.peers().filter(|id| *id < node.id()).count() as u64;
        let own = usual - usual / 4 / (node.peers().count() as u64 + 1) * place;
        let due = if self.anyone_takes_snapshot(now) {
            let is_slow = self.metrics.snapshot_bytes >= SLOW_SNAPSHOT;
            own.saturating_add(usual / 2).max(if is_slow { most } else { 0 })
        } else {
            own
        };
        let due = if self.must_replace_snapshot() { 0 } else { due };
        // What was deleted takes space until the next snapshot.
        now >= self.next_snapshot
            && (self.log_bytes >= due || self.is_tight_on_space() || self.failed_snapshots > 0)
    }

    pub(crate) fn anyone_takes_snapshot(&self, now: Duration) -> bool {
        let takes_one = |id| self.health_of(now, id).is_some_and(|it| it.takes_snapshot);
        self.snapshotting == Snapshotting::Taking || self.stepper.node().peers().any(takes_one)
    }

    /// Reports the time that the verification of a snapshot has taken. That of a large state in memory keeps a core busy.
    pub(crate) fn snapshot_verified_in(&mut self, now: Duration, time: Duration) {
        self.rests_until = now + time * REST_FACTOR;
    }

    /// Takes a view from the state machine. Returns the effect to store it, or none if the view is
    /// obsolete.
    pub fn view(&mut self, view: Box<dyn SnapshotView>) -> Option<ReplicaEffect> {
        self.applying.view = View::None;
        if let TermAt::Present(term) = self.stepper.node().log.term_at(view.index()) {
            return Some(ReplicaEffect::StoreSnapshot { view, term });
        }
        // A snapshot from the leader has replaced the log beyond the view.
        self.snapshotting = Snapshotting::Idle;
        None
    }

    /// Reports that a snapshot is stored durably. A follower then makes its state machine durable
    /// as well, so that it need not load the snapshot after a crash. A leader defers that, because
    /// its state machine applies nothing during the sync, and clients would have to wait.
    pub fn snapshot_stored(&mut self, name: SnapshotName) {
        info!(index = %name.last_included.index, bytes = name.length, "snapshot taken");
        self.snapshotting = Snapshotting::Stored(name);
        let behind = |index| self.log_size.behind(self.stepper.node(), index);
        self.covered_bytes = behind(Index::ZERO) - behind(name.last_included.index);
        self.metrics.snapshot_bytes = name.length;
        self.wants_sync = !self.leads();
    }

    /// Reports that the disk had no space for a snapshot. Another one is taken later.
    pub fn snapshot_lacks_space(&mut self, now: Duration) {
        self.snapshot_failed(now);
    }

    /// Reports that a snapshot was not stored. Another one is taken after a pause, which grows with each failure.
    pub(crate) fn snapshot_failed(&mut self, now: Duration) {
        self.snapshotting = Snapshotting::Idle;
        self.next_snapshot = now + PAUSE * (1 << self.failed_snapshots);
        self.failed_snapshots = (self.failed_snapshots + 1).min(DOUBLINGS);
    }

    /// Returns whether the latest attempt to store a snapshot has failed.
    pub(crate) fn snapshots_fail(&self) -> bool {
        self.failed_snapshots > 0 && !matches!(self.snapshotting, Snapshotting::Stored(_))
    }

    /// Returns whether a snapshot is damaged, and the log was not compacted with a later one yet.
    fn must_replace_snapshot(&self) -> bool {
        self.scrub.damaged >= Some(self.base)
    }

    /// Returns the last index of a snapshot that is stored, or none while a damaged one is being replaced.
    pub(crate) fn stored_snapshot(&self) -> Option<Index> {
        self.scrub.damaged.is_none().then_some(match self.snapshotting {
            Snapshotting::Stored(name) => name.last_included.index,
            Snapshotting::Idle | Snapshotting::Taking => self.base,
        })
    }

    /// Returns the indexes between the base of the log and the snapshot that was just stored. The log will never build on
    /// a snapshot with one of them, not even on a leader's: they are committed here.
    #[doc(hidden)]
    pub fn superseded_snapshots(&self) -> Range<Index> {
        self.base.next()..self.stored_snapshot().unwrap_or(self.base)
    }

    /// Begins to take a snapshot, unless one is being taken, the latest one covers everything that is
    /// applied, or the log is about to be compacted with it. If a follower still needs the entries, the log
    /// is compacted with the new snapshot.
    pub fn take_snapshot(&mut self) {
        let covered = match self.snapshotting {
            Snapshotting::Taking => return,
            Snapshotting::Idle => self.base,
            Snapshotting::Stored(_) if self.must_replace_snapshot() => return,
            // Otherwise frequent requests would put off the compaction for ever.
            Snapshotting::Stored(name) if self.may_compact(name.last_included.index, false) => {
                return;
            }
            Snapshotting::Stored(name) => name.last_included.index,
        };
        if self.stepper.node().last_applied > covered && !self.awaits_entry() {
            self.snapshotting = Snapshotting::Taking;
            self.applying.view = View::Wanted;
        }
    }

    /// Returns whether a server that was sent the snapshot, or a part of it, still needs entries up to `index`. A
    /// former leader keeps both for it: if each leader began with a new snapshot, frequent elections would keep all
    /// of them from arriving.
    fn may_resume_transfer(&self, index: Index) -> bool {
        let needs_it = |id: &NodeId| {
            self.health_of(self.last_housekeeping, *id).is_some_and(|it| it.applied < index)
        };
        self.catching_up.keys().any(needs_it)
            && self.log_bytes < self.bounds.log_bytes / 2
            && !self.is_short_of_space()
    }

    /// Returns whether a follower needs a snapshot, has no space for the one that is offered, and the next is smaller.
    fn awaits_smaller_snapshot(&self, id: NodeId, follower: &Progress) -> bool {
        let offered =
            SnapshotName::of(self.stepper.node().log.snapshot()).map_or(0, |name| name.length);
        let space = self.health_of(self.last_housekeeping, id).and_then(|it| it.space);
        follower.match_index < self.base
            && self.metrics.snapshot_bytes < offered
            && space.is_some_and(|(space, _)| space.free.saturating_sub(space.reserve) < offered)
    }

    /// Returns whether the entries up to `index` may be removed. They are needed while a follower
    /// lacks them, or while a snapshot is being sent whose receiver will need the entries after it.
    /// A log that is too long is compacted in any case. That is later if a follower fetches the entries after
    /// its snapshot: without them, it would need the next snapshot.
    fn may_compact(&self, index: Index, sending: bool) -> bool {
        // A server that catches up from the log computes its own state, which can settle the dispute.
        if self.is_disputed
            && self.log_bytes < self.bounds.log_bytes / 2
            && !self.is_tight_on_space()
        {
            return false;
        }
        let Role::Leader(leadership) = &self.stepper.node().role else {
            return !self.may_resume_transfer(index);
        };
        if !sending
            && leadership.followers.iter().any(|(id, it)| self.awaits_smaller_snapshot(*id, it))
        {
            return true;
        }
        let lacks = |follower: &Progress| follower.match_index < index;
        let since =
            self.last_housekeeping.saturating_sub(self.timers.timing().election_max * PASSED_OVER);
        let fetches = |id: &NodeId| {
            let is_heard = self.heard.get(id).is_some_and(|heard| *heard >= since);
            is_heard && leadership.followers.get(id).is_some_and(lacks)
        };
        let needed = if self.is_tight_on_space() {
            leadership.followers.keys().any(fetches)
        } else {
            leadership.followers.values().any(lacks)
        };
        let Bounds { log_bytes, compaction_patience: patience, .. } = self.bounds;
        let catches_up =
            patience > 0 && self.catching_up.iter().any(|(id, it)| fetches(id) && it.advances);
        let most = patience.saturating_mul(PATIENCE_FACTOR);
        let limit = match (sending, catches_up) {
            (true, _) | (_, true) if !self.is_short_of_space() => self.longest_kept_log(),
            _ if sending || self.may_resume_transfer(index) => log_bytes / 2,
            (_, true) => most.min(log_bytes / 2),
            (_, false) => self.metrics.snapshot_bytes.clamp(patience, most).min(log_bytes / 2),
        };
        !(needed || sending) || self.log_bytes >= limit
    }
}
