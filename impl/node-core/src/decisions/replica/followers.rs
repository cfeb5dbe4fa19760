//! What a leader knows of its followers beyond the rules of Raft: who answers, who catches up, and who is left behind.
//!
//! The leader keeps its log for a follower that was sent a snapshot, as long as that follower advances. Near the log's
//! limit it leaves the follower behind, which begins again with the next snapshot. No command is delayed for it: a
//! minority must not throttle the majority.
//!
//! # Invariants
//!
//! - A server that has answered was also heard, at that time or later.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raft_core::{AppendEntriesReply, Index, NodeId, Role};

use super::context::Context;
use super::lost_entries::{Evidence, LostEntries};
use crate::messages::server_health::ServerHealth;
use crate::types::{PeerStatus, Replication};

/// The time without progress after which the log is no longer kept for a follower.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// A follower that was sent a snapshot, and has not caught up since.
#[derive(Clone, Copy, Debug)]
struct CatchUp {
    /// How far its log has come, and when.
    log: (Index, Duration),
    /// What it has applied and restored, and when.
    state: ((Index, u64), Duration),
    advances: bool,
}

impl CatchUp {
    fn new(now: Duration) -> CatchUp {
        CatchUp { log: (Index::ZERO, now), state: ((Index::ZERO, 0), now), advances: true }
    }

    fn update(&mut self, now: Duration, matched: Index, is_receiving: bool, health: &ServerHealth) {
        let state = (health.applied, health.pace.restored_bytes);
        // On a slow link, one batch can take longer than the timeout.
        if matched != self.log.0 || is_receiving {
            self.log = (matched, now);
        }
        if state != self.state.0 {
            self.state = (state, now);
        }
        // A follower that takes no entries waits for its state machine alone.
        self.advances = now < self.state.1 + STALL_TIMEOUT
            || now < self.log.1 + STALL_TIMEOUT && !health.refuses_entries;
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Followers {
    /// The time of the last message from each other server.
    heard: BTreeMap<NodeId, Duration>,
    /// The time at which each other server last answered this one as its leader.
    answered: BTreeMap<NodeId, Duration>,
    lost_entries: LostEntries,
    catching_up: BTreeMap<NodeId, CatchUp>,
    /// The followers that were too slow for this leader to keep its log, until they have caught up.
    left_behind: BTreeSet<NodeId>,
}

impl Followers {
    pub(super) fn note_message(&mut self, now: Duration, from: NodeId) {
        self.heard.insert(from, now);
    }

    /// Notes an answer before the node gets it. Returns what it shows about lost entries.
    pub(super) fn note_answer(
        &mut self,
        now: Duration,
        cx: &Context,
        from: NodeId,
        reply: &AppendEntriesReply,
    ) -> Option<Evidence> {
        self.answered.insert(from, now);
        self.lost_entries.examine(now, cx.node(), from, reply)
    }

    pub(super) fn was_heard(&self, server: NodeId, since: Duration) -> bool {
        self.heard.get(&server) >= Some(&since)
    }

    pub(super) fn has_answered(&self, follower: NodeId, since: Duration) -> bool {
        self.answered.get(&follower) >= Some(&since)
    }

    pub(super) fn went_back(&self) -> &BTreeSet<NodeId> {
        self.lost_entries.proven()
    }

    pub(super) fn take_went_back(&mut self) -> BTreeSet<NodeId> {
        self.lost_entries.take_proven()
    }

    pub(super) fn note_snapshot_offer(&mut self, now: Duration, follower: NodeId) {
        self.catching_up.entry(follower).or_insert(CatchUp::new(now));
    }

    /// Returns the followers that were sent a snapshot and have not caught up, each with whether it advances.
    pub(super) fn catching_up(&self) -> impl Iterator<Item = (NodeId, bool)> {
        self.catching_up.iter().map(|(id, it)| (*id, it.advances))
    }

    pub(super) fn is_left_behind(&self, follower: NodeId) -> bool {
        self.left_behind.contains(&follower)
    }

    /// Notes which followers have advanced, and forgets those that have caught up or are no members any more.
    pub(super) fn follow_catch_ups(&mut self, now: Duration, cx: &Context, sending: bool) {
        let due = cx.due_index().max(cx.base());
        self.left_behind.retain(|id| cx.matched(*id).is_some_and(|matched| matched < due));
        self.catching_up.retain(|id, catch_up| {
            // A former leader remembers them until it compacts its log.
            let Some(matched) = cx.matched(*id) else { return !cx.leads() };
            let unreported = ServerHealth { applied: matched, ..ServerHealth::default() };
            let health = cx.peers.of(now, *id).unwrap_or(&unreported);
            if sending && matched < cx.base() {
                *catch_up = CatchUp::new(now);
            }
            catch_up.update(now, matched, cx.peers.is_receiving(now, *id), health);
            health.applied < due
        });
    }

    /// Notes the followers that are up, and still need entries up to `index`, which are about to be compacted.
    pub(super) fn note_compaction(&mut self, now: Duration, cx: &Context, index: Index) {
        self.catching_up.retain(|_, _| cx.leads());
        for (id, _) in cx.followers().filter(|(_, matched)| *matched < index.min(cx.due_index())) {
            if cx.peers.of(now, id).is_some() && self.left_behind.insert(id) {
                tracing::warn!(
                    follower = %id,
                    "a follower cannot keep up, and will need a snapshot, which the leader sends \
                     automatically. If this repeats, check the follower's disk, CPU and link"
                );
            }
        }
    }

    /// Judges a follower by its answers. Its other messages do not show that the leader reaches it.
    pub(super) fn status(&self, now: Duration, cx: &Context, id: NodeId) -> PeerStatus {
        let progress = match &cx.node().role {
            Role::Leader(leadership) => leadership.followers.get(&id).copied(),
            _ => None,
        };
        let needed = cx.due_index().max(cx.base()).max(Index(1));
        let replication = progress.map(|progress| {
            if !self.has_answered(id, now.saturating_sub(cx.timing.silence_limit())) {
                Replication::Silent
            } else if progress.match_index < needed || self.lost_entries.is_in_doubt(id) {
                Replication::Behind
            } else {
                Replication::Current
            }
        });
        let last_heard = self.heard.get(&id).map(|heard| now.saturating_sub(*heard));
        PeerStatus { last_heard, progress, replication, ..PeerStatus::default() }
    }

    pub(super) fn assert_invariants(&self) {
        assert!(self.answered.iter().all(|(id, time)| self.was_heard(*id, *time)));
    }
}
