//! The replica's entry points for the results of its effects: from the disk, the state machine and the network.

use std::ops::Range;
use std::time::Duration;

use raft_core::{Index, Input, TermAt};

use super::Replica;
use super::applying::View;
use super::effect::{MemberChangeId, ReplicaEffect};
use crate::decisions::task::Done;
use crate::types::{Durable, RestoreProgress, SnapshotError, SnapshotName, SnapshotView, Space};

impl Replica {
    /// Reports that a write and all writes before it are on the disk.
    pub fn durable(&mut self, now: Duration, durable: &Durable) {
        let (mark, committed) = (durable.mark(), self.cx.node().commit_index);
        let had_entries = self.disk.end(now).is_some_and(|job| job.entries > 0);
        self.elections.note_write(self.disk.last());
        self.input(now, Input::Durable { mark });
        if had_entries && committed >= self.cx.node().durable_index() {
            self.leader_speed.note_overtaken();
        }
        self.compaction.note_durable(mark);
    }

    /// Returns how long the disk took for the last write, up to one second.
    pub fn write_time(&self) -> Duration {
        self.elections.timers().write_time()
    }

    /// Reports the space on the disk, as it was after the entries up to `applied` were applied.
    pub fn space_measured(&mut self, space: Space, applied: Index) {
        if self.space.note(space, applied) {
            self.compaction.note_free_space(&self.cx);
        }
    }

    /// Reports that the state machine has completed its task.
    pub fn applied(&mut self, now: Duration, done: Done) {
        self.applying.end_task(now, &self.cx);
        self.commands.note_applied(now, &self.cx, done.index);
        self.cx.stepper.answer_applied(done.index, done.answers);
        self.input(now, Input::Applied { index: done.index });
    }

    /// Returns the time of the state machine's last job.
    pub fn apply_time(&self) -> Duration {
        self.applying.last_time()
    }

    /// Notes how far a restore has come.
    pub fn note_restore(&mut self, now: Duration, progress: Option<RestoreProgress>) {
        self.applying.note_restore(now, progress);
    }

    /// Reports how long a view has blocked the state machine.
    #[doc(hidden)]
    pub fn view_taken_in(&mut self, now: Duration, time: Duration) {
        self.applying.note_pause(now, time);
    }

    /// Reports that the state machine will pause for a consistency check.
    pub fn digest_requested(&mut self) {
        self.applying.expect_digest();
    }

    /// Reports that this pause is over, or has not taken place.
    pub fn digest_captured(&mut self, now: Duration, has_paused: bool) {
        self.applying.end_digest(now, has_paused);
    }

    /// Takes a view from the state machine. Returns the effect to store it, or none if the view is
    /// obsolete.
    pub fn view(&mut self, view: Box<dyn SnapshotView>) -> Option<ReplicaEffect> {
        self.applying.set_view(View::None);
        if let TermAt::Present(term) = self.cx.node().log.term_at(view.index()) {
            return Some(ReplicaEffect::StoreSnapshot { view, term });
        }
        // A snapshot from the leader has replaced the log beyond the view.
        self.compaction.cancel_snapshot();
        None
    }

    /// Reports that a snapshot is stored durably. A follower then makes its state machine durable
    /// as well, so that it need not load the snapshot after a crash. A leader defers that, because
    /// its state machine applies nothing during the sync, and clients would have to wait.
    pub fn snapshot_stored(&mut self, name: SnapshotName) {
        self.compaction.note_stored(&self.cx, name);
    }

    /// Notes how long the verification of a snapshot took.
    pub fn snapshot_verified_in(&mut self, now: Duration, time: Duration) {
        self.compaction.note_verification(now, time);
    }

    /// Reports that the disk had no space for a snapshot. Another one is taken later.
    pub fn snapshot_lacks_space(&mut self, now: Duration) {
        self.compaction.note_failure(now);
    }

    /// Reports that a snapshot was not stored. Another one is taken after a pause, which grows with each failure.
    pub fn snapshot_failed(&mut self, now: Duration, why: String) {
        self.compaction.note_failure(now);
        self.compaction.note_error(why);
    }

    /// Returns the indexes between the base of the log and the snapshot that was just stored. The log will never build on
    /// a snapshot with one of them, not even on a leader's: they are committed here.
    #[doc(hidden)]
    pub fn superseded_snapshots(&self) -> Range<Index> {
        self.compaction.superseded(&self.cx)
    }

    /// Returns the snapshots to read, if a scrub is due. Then [`end_scrub`](Replica::end_scrub) has to follow.
    #[doc(hidden)]
    pub fn begin_scrub(&mut self, now: Duration) -> Option<Vec<SnapshotName>> {
        let begins = self.scrub.begin_if_due(now, self.is_repairing_snapshot());
        begins.then(|| self.compaction.needed_snapshots(&self.cx).collect())
    }

    /// Reports the snapshots that a scrub has found damaged or missing.
    #[doc(hidden)]
    pub fn end_scrub(&mut self, now: Duration, damaged: Vec<(SnapshotName, SnapshotError)>) {
        self.scrub.end(now);
        for (name, error) in damaged {
            if self.compaction.note_damage(&self.cx, name) {
                tracing::error!(%error, "a snapshot is corrupt or missing; taking a new one. Inspect the disk");
                self.scrub.note_damage(now, error.to_string());
            }
        }
    }

    pub(crate) fn is_repairing_snapshot(&self) -> bool {
        self.compaction.stored_snapshot(&self.cx).is_none()
    }

    /// Reports whether a member answers at its new address, or why not, after
    /// [`ReplicaEffect::CheckAddress`].
    pub fn address_checked(
        &mut self,
        now: Duration,
        change: MemberChangeId,
        found: Result<(), String>,
    ) {
        self.member_changes.end_address_check(change, found);
        self.begin_member_changes(now);
    }
}
