//! When an election starts, and when a leader checks its quorum.
//!
//! The [timers](super::timers) say when a timeout has expired, and [`Elections::may_start`] decides whether an election
//! follows. Raft is safe with any timing, so a skipped election costs only availability.
//!
//! # Invariants
//!
//! - A server that would make a poor leader skips at most [`MAX_SKIPPED_ELECTIONS`] elections in a row. It may be the
//!   only server that can win.
//! - The last term with a known leader is not after the current term.

use std::time::Duration;

use raft_core::{Input, NodeId, Role, Term};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use super::context::Context;
use super::disk_speed::HANG_FACTOR;
use super::restrictions::{Restrictions, Verdict};
use super::timers::{Timer, Timers};
use crate::decisions::lifecycle::Participation;
use crate::messages::server_health::SpeedHealth;
use crate::types::SkippedElection;

/// The number of election timeouts in a row after which even a server that drains, restores a snapshot or does
/// not vote starts an election, because nobody else has become leader. A server that does not vote starts none if it
/// knows that its whole log is committed.
pub const MAX_SKIPPED_ELECTIONS: u32 = 10;

/// The longest time of a write that election timeouts take into account.
const LONGEST_WRITE: Duration = Duration::from_secs(1);

/// The number of elections after which even the vote of a slow minority is waited for.
const FAILED_ELECTIONS: u64 = 2;

#[derive(Clone)]
pub(super) struct Elections {
    timers: Timers,
    random: SmallRng,
    /// The elections that were left to other servers since the last sign of a leader or candidate.
    left_to_others: u32,
    /// Why the latest timeout since that sign has started no election.
    skipped: Option<SkippedElection>,
    /// The time at which this server last became leader.
    elected: Duration,
    /// The latest term whose leader this server has known.
    last_led_term: Term,
    last_leader: Option<NodeId>,
}

impl Elections {
    pub(super) fn new(now: Duration, cx: &Context, seed: u64) -> Elections {
        let mut random = SmallRng::seed_from_u64(seed);
        let timers = Timers::new(cx.timing, now, random.random());
        Elections {
            timers,
            random,
            left_to_others: 0,
            skipped: None,
            elected: now,
            last_led_term: cx.node().current_term,
            last_leader: None,
        }
    }

    /// Decides whether an expired election timeout starts an election. `own` is this server's speed.
    fn may_start(
        &self,
        now: Duration,
        cx: &Context,
        restrictions: &Restrictions,
        own: &SpeedHealth,
        is_far_behind: bool,
        is_late: bool,
    ) -> Result<(), SkippedElection> {
        let node = cx.node();
        Err(match () {
            () if restrictions.participation() != Participation::Full => SkippedElection::Lifecycle,
            () if is_late => SkippedElection::WasPaused,
            () if self.awaits_vote(now, cx, own) => SkippedElection::AwaitsFsync,
            () if self.has_waited_for_others() => return Ok(()),
            () if restrictions.verdict() == Verdict::Differs => SkippedElection::Diverged,
            () if restrictions.is_draining() => SkippedElection::Draining,
            () if cx.restores() => SkippedElection::Restoring,
            () if is_far_behind => SkippedElection::FarBehind,
            () if !node.membership.is_voter(node.id()) => SkippedElection::NotVoter,
            () => return Ok(()),
        })
    }

    /// Returns whether an election is waiting for a disk that it needs. Another election would wait for the same disk, and
    /// on slow disks none would ever end.
    fn awaits_vote(&self, now: Duration, cx: &Context, own: &SpeedHealth) -> bool {
        let node = cx.node();
        let speed_of = |id| if id == node.id() { Some(own) } else { cx.peers.speed_of(now, id) };
        let has_quorum_without =
            |left_out: &[Option<NodeId>], holds: &dyn Fn(&SpeedHealth) -> bool| {
                let counts = |id| !left_out.contains(&Some(id)) && speed_of(id).is_some_and(holds);
                node.membership.has_majority(counts)
            };
        // The servers with fast disks may be unable to elect a leader for another reason.
        let keeps_failing = node.current_term.0 - self.last_led_term.0 > FAILED_ELECTIONS;
        let is_needed = |id, time: Duration| {
            // A deposed leader has the longest log, so a quorum with it would only elect it again. A short wait is better.
            let deposed = self.last_leader.filter(|_| time < cx.bounds.disk_timeout);
            let is_outrun = cx.peers.is_empty()
                || has_quorum_without(&[Some(id), deposed], &|it| {
                    it.disk.latest <= time / HANG_FACTOR
                });
            if time / HANG_FACTOR < cx.bounds.disk_timeout {
                return !is_outrun || keeps_failing && id != node.id();
            }
            // A disk that has stalled once looks slow until its next write, which only another election would bring.
            !is_outrun
                && !has_quorum_without(&[Some(id)], &|it| !it.syncs_vote && it.disk.alarm.is_none())
        };
        let mut voters = node.peers().chain([node.id()]).filter(|id| node.membership.is_voter(*id));
        voters
            .any(|id| speed_of(id).is_some_and(|it| it.syncs_vote && is_needed(id, it.disk.latest)))
    }

    /// Returns whether a new leader postpones its quorum check. A voter cannot answer before the new term is on its disk, so
    /// a leader that needs a slow one would step down in every term.
    fn awaits_term_sync(&self, now: Duration, cx: &Context) -> bool {
        let (node, timeout) = (cx.node(), cx.bounds.request_timeout);
        let slow = cx.timing.election_max / 4..timeout / 2;
        let will_answer = |it: &SpeedHealth| {
            it.syncs_vote && slow.contains(&it.disk.per_job) && it.disk.latest < slow.end
        };
        let mut voters = node.peers().filter(|id| node.membership.is_voter(*id));
        now.saturating_sub(self.elected) < timeout
            && voters.any(|id| cx.peers.speed_of(now, id).is_some_and(will_answer))
    }

    /// Restarts a timer that has expired, and returns its input unless that is suppressed.
    pub(super) fn expire(
        &mut self,
        now: Duration,
        cx: &Context,
        restrictions: &Restrictions,
        own: &SpeedHealth,
        is_far_behind: bool,
    ) -> Option<Input> {
        let (timer, is_late) = self.timers.expired(now, cx.node())?;
        self.restart(timer, now, cx);
        let fires = match timer {
            Timer::Election => {
                self.skipped =
                    self.may_start(now, cx, restrictions, own, is_far_behind, is_late).err();
                self.left_to_others +=
                    u32::from(self.skipped.is_some_and(SkippedElection::is_limited));
                self.skipped.is_none()
            }
            Timer::CheckQuorum => {
                !is_late && !self.awaits_term_sync(now, cx) && !awaits_link(now, cx)
            }
            Timer::Transfer | Timer::Heartbeat | Timer::Contact => !is_late,
        };
        fires.then(|| timer.input())
    }

    pub(super) fn restart(&mut self, timer: Timer, now: Duration, cx: &Context) {
        self.timers.restart(timer, now, cx.node(), self.random.random());
    }

    /// Resets the election timer after a sign of a leader or a candidate.
    pub(super) fn reset(&mut self, now: Duration, cx: &Context) {
        self.forget_skipped();
        self.restart(Timer::Election, now, cx);
        if let Some(leader) = cx.node().known_leader() {
            (self.last_led_term, self.last_leader) = (cx.node().current_term, Some(leader));
        }
    }

    pub(super) fn forget_skipped(&mut self) {
        (self.left_to_others, self.skipped) = (0, None);
    }

    pub(super) fn begin_leadership(&mut self, now: Duration, cx: &Context) {
        (self.elected, self.last_led_term) = (now, cx.node().current_term);
        self.last_leader = Some(cx.node().id());
        self.timers.begin_leadership(now);
    }

    /// Starts the timer of a leadership transfer, and returns the time until which its outcome is awaited.
    ///
    /// The target's disk gets two fsyncs to catch up, one for its vote, and one to spare. If the leader resumed appending
    /// earlier, the target would depose it, and then lose the election with an outdated log. But a fast leader does not hold
    /// up its clients for a slow target.
    pub(super) fn begin_transfer(
        &mut self,
        now: Duration,
        cx: &Context,
        to: NodeId,
        own: &SpeedHealth,
    ) -> Duration {
        let fsync = cx.peers.speed_of(now, to).map_or(Duration::ZERO, |it| it.disk.per_job);
        let fsync = fsync.min(own.disk.per_job).min(cx.bounds.request_timeout / 2);
        let timeout = self.timers.longest_election();
        let ready = now + fsync.saturating_mul(4).saturating_sub(timeout);
        self.timers.begin_transfer(ready);
        ready + timeout * 2
    }

    pub(super) fn note_write(&mut self, time: Duration) {
        self.timers.set_write_time(time.min(LONGEST_WRITE));
    }

    pub(super) fn stood_still(&mut self, time: Duration) {
        self.timers.stood_still(time);
    }

    pub(super) fn timers(&self) -> &Timers {
        &self.timers
    }

    pub(super) fn elected(&self) -> Duration {
        self.elected
    }

    pub(super) fn skipped(&self) -> Option<SkippedElection> {
        self.skipped
    }

    /// Returns whether [`MAX_SKIPPED_ELECTIONS`] elections were left to other servers without a sign of a leader or a
    /// candidate.
    pub(super) fn has_waited_for_others(&self) -> bool {
        self.left_to_others >= MAX_SKIPPED_ELECTIONS
    }

    pub(super) fn assert_invariants(&self, cx: &Context) {
        assert!(self.left_to_others <= MAX_SKIPPED_ELECTIONS);
        assert!(self.last_led_term <= cx.node().current_term);
    }
}

/// Returns whether a leader postpones a quorum check that would fail only because of a slow link. A snapshot or a backlog
/// delays the heartbeats to its receiver, and every later leader would have to begin the same transfer again.
fn awaits_link(now: Duration, cx: &Context) -> bool {
    let node = cx.node();
    let Role::Leader(leadership) = &node.role else { return false };
    let has_answered = |id| id == node.id() || leadership.answered.contains(&id);
    !node.membership.has_majority(has_answered)
        && node.membership.has_majority(|id| has_answered(id) || cx.peers.is_receiving(now, id))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::messages::server_health::JobHealth;
    use crate::types::Bounds;

    /// Returns the reasons why a server skips its election timeouts, until it starts an election.
    fn reasons(restrictions: &Restrictions) -> Vec<SkippedElection> {
        let cx = Context::of_follower();
        let mut elections = Elections::new(Duration::ZERO, &cx, 1);
        let next_timeout = || {
            let now = elections.timers().next(cx.node());
            let input = elections.expire(now, &cx, restrictions, &SpeedHealth::default(), false);
            assert_eq!(input.is_none(), elections.skipped().is_some());
            elections.skipped()
        };
        std::iter::from_fn(next_timeout).take(100).collect()
    }

    #[test]
    fn a_draining_server_leaves_a_limited_number_of_elections_to_others() {
        let mut restrictions = Restrictions::NONE;
        assert_eq!(reasons(&restrictions), []);
        restrictions.set_draining(true);
        assert_eq!(
            reasons(&restrictions),
            [SkippedElection::Draining; MAX_SKIPPED_ELECTIONS as usize]
        );
    }

    #[test]
    fn a_server_that_its_lifecycle_restricts_never_starts_an_election() {
        let mut restrictions = Restrictions::NONE;
        restrictions.set_participation(Participation::Following, None);
        assert_eq!(reasons(&restrictions), [SkippedElection::Lifecycle; 100]);
    }

    fn disk(latest: Duration, syncs_vote: bool) -> SpeedHealth {
        let disk = JobHealth { latest, ..JobHealth::default() };
        SpeedHealth { disk, syncs_vote, ..SpeedHealth::default() }
    }

    /// Returns whether server 1 postpones an election, after this many terms without a leader.
    fn awaits_vote(failed: u64, [own, second, third]: [SpeedHealth; 3]) -> bool {
        let now = Duration::ZERO;
        let elections = Elections::new(now, &Context::of_follower(), 1);
        let cx = Context::of_follower_with(|node| node.current_term = Term(failed));
        elections.awaits_vote(now, &cx.with_peers(now, &[second, third]), &own)
    }

    #[test]
    fn the_vote_of_a_slow_minority_is_awaited_only_after_elections_without_it_have_failed() {
        let (fast, slow) = (disk(Duration::ZERO, false), disk(Duration::from_millis(500), true));
        assert!(!awaits_vote(2, [fast, fast, slow]));
        assert!(awaits_vote(3, [fast, fast, slow]));
    }

    #[test]
    fn a_vote_is_awaited_briefly_if_only_a_quorum_with_the_deposed_leader_is_faster() {
        let (now, fast) = (Duration::ZERO, disk(Duration::ZERO, false));
        let mut elections = Elections::new(now, &Context::of_follower(), 1);
        elections.last_leader = Some(NodeId(2));
        let is_awaited = |milliseconds| {
            let slow = disk(Duration::from_millis(milliseconds), true);
            elections.awaits_vote(
                now,
                &Context::of_follower().with_peers(now, &[fast, slow]),
                &fast,
            )
        };
        assert_eq!([500, 1500].map(is_awaited), [true, false]);
    }

    #[test]
    fn a_hung_vote_is_not_awaited_if_the_other_disks_have_stalled_only_once() {
        let long = Bounds::default().disk_timeout * 6;
        let (stalled_once, hung) = (disk(long, false), disk(long, true));
        let mut always_slow = stalled_once;
        always_slow.disk.alarm = Some(long);
        assert!(!awaits_vote(0, [stalled_once, stalled_once, hung]));
        assert!(awaits_vote(0, [stalled_once, always_slow, hung]));
    }
}
