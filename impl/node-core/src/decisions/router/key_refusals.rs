//! What a router does while the [key table](crate::decisions::key_table) is full.
//!
//! Each new key that the table refuses makes all commands *late* that were sent before, because any of them could be a
//! copy of the refused one. A late command that needs no room is sent again. But while new clients keep arriving, it would
//! be late every time. So after a refusal, pairs are first sent with the `since` of the refused one. That makes them late
//! themselves, and a late command holds up no other.

use std::time::Duration;

use raft_core::Index;

use super::commit_times::resolution;
use crate::messages::envelope::Envelope;
use crate::types::Alarm;

/// How long the alarm outlasts the latest refusal. That is more than the time between two scrapes of the metrics.
const ALARM: Duration = Duration::from_mins(1);

#[derive(Clone, Debug, Default, Hash)]
pub(super) struct KeyRefusals {
    latest: Option<Duration>,
    /// The `since` of a refused pair, and the time until which others get it.
    late_since: Option<(Index, Duration)>,
}

impl KeyRefusals {
    /// Notes that there was no room for a key.
    pub(super) fn note(&mut self, now: Duration) {
        if self.alarm(now).is_none() {
            tracing::warn!("{}", Alarm::KeysFull);
        }
        self.latest = Some(now);
    }

    /// Notes the envelope of that key. The leader must be one that tells a late command from a refused one.
    pub(super) fn note_envelope(&mut self, now: Duration, it: &Envelope, lifetime: Duration) {
        if it.retention.is_some_and(|it| it.is_pair) && self.late_since(now).is_none() {
            // No key expires sooner. And the index must not get as old as a forgotten key.
            let until = now + resolution(lifetime).min(Duration::from_secs(1));
            self.late_since = Some((it.since, until));
        }
    }

    /// Forgets that envelope, because the next leader may run release 0.7.0, which takes a late command for a refused one.
    pub(super) fn note_new_leader(&mut self) {
        self.late_since = None;
    }

    /// Returns the `since` with which a pair is first sent, if that is not the commit index.
    pub(super) fn late_since(&self, now: Duration) -> Option<Index> {
        self.late_since.filter(|(_, until)| now < *until).map(|(since, _)| since)
    }

    pub(super) fn alarm(&self, now: Duration) -> Option<Alarm> {
        self.latest.filter(|time| now < *time + ALARM).map(|_| Alarm::KeysFull)
    }
}
