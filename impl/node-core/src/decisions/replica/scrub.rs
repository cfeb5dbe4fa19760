//! When a server scrubs its snapshots: it reads them from time to time, and replaces one that is damaged or missing.
//!
//! Otherwise the damage would show when it is too late: at the next start, when the state in memory is gone. A handle
//! means the same bytes for ever, so the replacement has a higher index. In an idle cluster the leader appends an entry
//! for that.
//!
//! # Invariants
//!
//! - Scrubs do not overlap: one begins only after the latest has ended.

use std::time::Duration;

/// The pause between two readings of a whole state or file, as a multiple of the time that one takes, and its limits.
const PAUSE_FACTOR: u32 = 100;
const SHORTEST_PAUSE: Duration = Duration::from_secs(10);
const LONGEST_PAUSE: Duration = Duration::from_secs(20_000);

/// The same while a follower waits for the snapshot.
const OFFERED_FACTOR: u32 = 4;
const OFFERED_PAUSE: Duration = Duration::from_secs(1);

/// Returns the pause after a scrub or a consistency check whose reading has taken this long.
pub fn pause_after(reading: Duration) -> Duration {
    reading.saturating_mul(PAUSE_FACTOR).clamp(SHORTEST_PAUSE, LONGEST_PAUSE)
}

#[derive(Clone, Debug, Default)]
pub(super) struct Scrub {
    /// The beginning and the end of the latest scrub. None if the caller of the replica does not scrub.
    latest: Option<(Duration, Duration)>,
    running_since: Option<Duration>,
    is_wanted: bool,
    /// The latest damage, and when it was found.
    damage: Option<(Duration, String)>,
}

impl Scrub {
    /// Returns whether a scrub begins now. None does while a known damage is being repaired.
    pub(super) fn begin_if_due(&mut self, now: Duration, is_repairing: bool) -> bool {
        let (began, ended) = *self.latest.get_or_insert_default();
        let is_due = self.is_wanted || now >= ended + pause_after(ended.saturating_sub(began));
        let begins = is_due && self.running_since.is_none() && !is_repairing;
        if begins {
            (self.running_since, self.is_wanted) = (Some(now), false);
        }
        begins
    }

    pub(super) fn end(&mut self, now: Duration) {
        self.latest = self.running_since.take().map(|began| (began, now));
    }

    pub(super) fn note_damage(&mut self, now: Duration, what: String) {
        self.damage = Some((now, what));
    }

    pub(super) fn damage(&self) -> Option<&(Duration, String)> {
        self.damage.as_ref()
    }

    /// Returns whether a scrub that began at this time or later has ended. Asks for one otherwise.
    pub(super) fn is_done_since(&mut self, time: Duration) -> bool {
        let is_done = self.latest.is_none_or(|(began, _)| began >= time);
        self.is_wanted |= !is_done && self.running_since < Some(time);
        is_done
    }

    /// Scrubs more often while a running follower is offered the snapshot: a damaged one never arrives.
    pub(super) fn note_offer(&mut self, now: Duration) {
        if let Scrub { latest: Some((began, ended)), running_since: None, .. } = *self {
            let pause = OFFERED_PAUSE.max(ended.saturating_sub(began) * OFFERED_FACTOR);
            self.is_wanted |= now >= ended + pause;
        }
    }

    pub(super) fn assert_invariants(&self) {
        assert!(
            self.running_since.zip(self.latest).is_none_or(|(began, (_, ended))| began >= ended)
        );
    }
}
