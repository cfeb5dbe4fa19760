//! Scrubbing: a server reads its snapshots from time to time, and replaces one that is damaged or missing.
//!
//! Otherwise the damage would show when it is too late: at the next start, when the state in memory is gone. A handle
//! means the same bytes for ever, so the replacement has a higher index. In an idle cluster the leader appends an entry
//! for that.

use std::time::Duration;

use raft_core::{Index, Membership, NodeId};

use super::{Replica, Snapshotting};
use crate::decisions::monitor::DAMAGE_ALARM;
use crate::decisions::monitor::consistency_check::pause_after;
use crate::types::{SnapshotError, SnapshotName};

/// The pause between two scrubs while a follower waits for the snapshot, as a multiple of the time that one takes, and
/// its minimum.
const OFFERED_FACTOR: u32 = 4;
const OFFERED_PAUSE: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, Default)]
pub(super) struct Scrub {
    /// The beginning and the end of the latest one. None if the caller of the replica does not scrub.
    latest: Option<(Duration, Duration)>,
    running_since: Option<Duration>,
    is_wanted: bool,
    /// The index of a damaged snapshot, until the log on the disk builds on a later one.
    pub(super) damaged: Option<Index>,
    /// The latest damage, and when it was found.
    found: Option<(Duration, String)>,
}

impl Replica {
    /// Returns the snapshots that this server needs: the one at the base of its log, and a later one.
    fn needed_snapshots(&self) -> impl Iterator<Item = SnapshotName> {
        let base = SnapshotName::of(self.stepper.node().log.snapshot()).ok();
        base.into_iter().chain(match self.snapshotting {
            Snapshotting::Stored(name) if name.last_included.index > self.base => Some(name),
            _ => None,
        })
    }

    /// Returns the snapshots to read, if a scrub is due. Then [`end_scrub`](Replica::end_scrub) has to follow.
    #[doc(hidden)]
    pub fn begin_scrub(&mut self, now: Duration) -> Option<Vec<SnapshotName>> {
        let (began, ended) = *self.scrub.latest.get_or_insert((Duration::ZERO, Duration::ZERO));
        let is_due =
            self.scrub.is_wanted || now >= ended + pause_after(ended.saturating_sub(began));
        if !is_due || self.scrub.running_since.is_some() || self.scrub.damaged.is_some() {
            return None;
        }
        (self.scrub.running_since, self.scrub.is_wanted) = (Some(now), false);
        Some(self.needed_snapshots().collect())
    }

    /// Reports the snapshots that a scrub has found damaged or missing.
    #[doc(hidden)]
    pub fn end_scrub(&mut self, now: Duration, damaged: Vec<(SnapshotName, SnapshotError)>) {
        self.scrub.latest = self.scrub.running_since.take().map(|began| (began, now));
        for (name, error) in damaged {
            // Any other one was removed on purpose.
            if self.needed_snapshots().any(|needed| needed == name) {
                tracing::error!(%error, "a snapshot is corrupt or missing; taking a new one. Inspect the disk");
                self.scrub.damaged = self.scrub.damaged.max(Some(name.last_included.index));
                self.scrub.found = Some((now, error.to_string()));
            }
            if self.snapshotting == Snapshotting::Stored(name) {
                self.snapshotting = Snapshotting::Idle;
            }
        }
    }

    /// Returns whether a scrub that began at this time or later has ended. Asks for one otherwise.
    pub(crate) fn scrub_since(&mut self, time: Duration) -> bool {
        let is_done = self.scrub.latest.is_none_or(|(began, _)| began >= time);
        self.scrub.is_wanted |= !is_done && self.scrub.running_since < Some(time);
        is_done
    }

    /// Scrubs more often while a follower that runs is offered the snapshot: a damaged one never arrives.
    pub(super) fn scrub_for(&mut self, now: Duration, follower: NodeId) {
        let Scrub { latest: Some((began, ended)), running_since: None, .. } = self.scrub else {
            return;
        };
        let pause = OFFERED_PAUSE.max(ended.saturating_sub(began) * OFFERED_FACTOR);
        self.scrub.is_wanted |= now >= ended + pause && self.health_of(now, follower).is_some();
    }

    /// Returns what was wrong with a snapshot, if that is not repaired yet or was found lately.
    pub(crate) fn snapshot_damage(&self, now: Duration) -> Option<String> {
        let (time, what) = self.scrub.found.as_ref()?;
        (self.scrub.damaged.is_some() || now < *time + DAMAGE_ALARM).then(|| what.clone())
    }

    /// Returns whether a damaged snapshot cannot be replaced before another entry is applied.
    pub(crate) fn awaits_entry(&self) -> bool {
        self.scrub.damaged >= Some(self.stepper.node().last_applied)
    }

    /// Appends an entry that changes nothing, if this server leads and a member awaits one.
    pub(super) fn append_if_awaited(&mut self, now: Duration) {
        let node = self.stepper.node();
        let awaits = |id| {
            self.health_of(now, id)
                .is_some_and(|it| it.log.awaits_entry && it.applied == node.log.last_index())
        };
        if node.is_leader() && node.peers().chain([node.id()]).any(awaits) {
            // After a refusal, the next housekeeping tries again.
            let _ = self.change_members(now, Membership::clone(&node.membership));
        }
    }
}
