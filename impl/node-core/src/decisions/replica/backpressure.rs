//! How fast a leader may take commands, given the servers on which its commits depend.
//!
//! Snapshots are written, received and restored many times as fast as the log grows. If the snapshots of the leader or of
//! a quorum still do not keep up, the leader delays commands.

use std::time::Duration;

use raft_core::NodeId;

use super::backlog::is_over_limit;
use super::context::Context;
use crate::decisions::adaptive_window::Baseline;
use crate::messages::server_health::ServerHealth;

/// The rate of snapshots, as a multiple of the growth of the log. One is due when the log has a quarter of its size, and three
/// servers take turns.
const SNAPSHOT_SPEED_UP: u64 = 16;

/// The rate of snapshots and consistency checks while no client writes, as a multiple of the configured rate.
const IDLE_SPEED_UP: u64 = 16;

/// How full the log is, in thousandths, when the delay of commands begins, and when it is longest.
const DELAYED: (u32, u32) = (500, 875);

/// The longest delay, unless a quarter of the request timeout is less.
const LONGEST_DELAY: Duration = Duration::from_secs(1);

/// Returns the bytes per second at which this server's log needs its snapshots. The log's `fullness` is in thousandths.
pub(super) fn needed_snapshot_rate(cx: &Context, fullness: u32) -> u64 {
    if fullness > DELAYED.0 {
        u64::MAX
    } else {
        idle_rate(cx).unwrap_or_else(|| cx.log.growth().saturating_mul(SNAPSHOT_SPEED_UP))
    }
}

/// Returns the bytes per second that background work may use, if the log has not grown lately, so that no client needs the disk.
pub(super) fn idle_rate(cx: &Context) -> Option<u64> {
    let is_idle = cx.due_index() == cx.node().log.last_index();
    is_idle.then(|| cx.bounds.snapshot_rate.saturating_mul(IDLE_SPEED_UP))
}

/// Returns the time for which a leader should hold commands. It rises with the cube of the pressure, so it settles
/// where any number of clients is slow enough.
pub(super) fn delay(now: Duration, cx: &Context, own: &ServerHealth) -> Duration {
    // A follower with a full log takes no entries. That stops clients only if no majority is left.
    let of_quorum = of_quorum(cx, |id| Some(in_reach(now, cx, id)?.pace.pressure));
    let pressure = if cx.leads() { of_quorum.unwrap_or(0).max(own.pace.pressure) } else { 0 };
    let (from, to) = DELAYED;
    let share = f64::from(pressure.clamp(from, to) - from) / f64::from(to - from);
    (cx.bounds.request_timeout / 4).min(LONGEST_DELAY).mul_f64(share * share * share)
}

/// Returns the latency that even a light load has: at the disks of a quorum and at the leader's state machine, a command
/// waits for the running job and then for its own.
pub(super) fn baseline(
    now: Duration,
    cx: &Context,
    own: &ServerHealth,
    fastest_commit: Duration,
) -> Baseline {
    let is_recent = |id: &NodeId| cx.peers.speed_of(now, *id).is_some();
    if let Some(leader) =
        cx.node().known_leader().filter(is_recent).and_then(|id| cx.peers.of(now, id))
    {
        return Baseline {
            latency: leader.speed.base_latency,
            // Forwarding takes another round trip.
            round_trip: leader.commits.round_trip.saturating_mul(2),
            apply: leader.speed.machine.per_entry,
        };
    }
    let fsync = of_quorum(cx, |id| Some(in_reach(now, cx, id)?.speed.disk.overhead));
    let fsyncs = fsync.unwrap_or_default().max(own.speed.disk.overhead).saturating_mul(2);
    Baseline {
        latency: fsyncs.saturating_add(own.speed.machine.overhead.saturating_mul(2)),
        round_trip: fastest_commit.saturating_sub(fsyncs),
        apply: own.speed.machine.per_entry,
    }
}

/// Returns the time between two commands if commits depend on a follower that lags. That is a little longer than the follower
/// takes to apply one, so its backlog shrinks.
pub(super) fn quorum_pace(now: Duration, cx: &Context) -> Duration {
    let per_entry = of_quorum(cx, |id| {
        let health = in_reach(now, cx, id)?;
        Some(if lags(cx, health) { health.speed.machine.per_entry } else { Duration::ZERO })
    });
    per_entry.filter(|_| cx.leads()).map_or(Duration::ZERO, |it| it.saturating_add(it / 8))
}

/// Returns the lowest value within which enough followers stay to make a quorum with this server.
fn of_quorum<T: Ord + Default>(cx: &Context, value: impl Fn(NodeId) -> Option<T>) -> Option<T> {
    let node = cx.node();
    let value = |id| if id == node.id() { Some(T::default()) } else { value(id) };
    let suffices =
        |limit: &T| node.membership.has_majority(|id| value(id).is_some_and(|it| it <= *limit));
    node.peers().chain([node.id()]).filter_map(value).filter(suffices).min()
}

/// Returns the health of a follower whose link and disk could complete a commit in time.
fn in_reach(now: Duration, cx: &Context, follower: NodeId) -> Option<&ServerHealth> {
    let due = cx.due_index().min(cx.node().commit_index);
    // The acknowledgement that ends a stall comes before the next report. Pacing must not lapse in between: the
    // follower would take a whole window of commands, and then none until it has applied as many.
    let has_due = |it: &ServerHealth| it.speed.received >= due || cx.matched(follower) >= Some(due);
    let health = cx.peers.of(now, follower);
    health.filter(|it| has_due(it) && it.speed.disk.latest < cx.bounds.request_timeout)
}

/// Returns whether a follower is halfway to refusing entries.
fn lags(cx: &Context, health: &ServerHealth) -> bool {
    let entries = health.speed.received.since(health.applied);
    is_over_limit(cx, entries.saturating_mul(2), health.backlog_bytes.saturating_mul(2))
}

#[cfg(test)]
mod tests {
    use raft_core::{Entry, Index, Leadership, Pace, Payload, Progress, ReadRound, Role, Term};

    use super::*;
    use crate::decisions::replica::log_size::LAG;

    #[test]
    fn background_work_speeds_up_only_once_the_log_has_stopped_growing() {
        let entry = Entry { term: Term(1), payload: Payload::Noop };
        let mut cx = Context::of_follower_with(|node| node.log.append([entry]));
        let (empty, grown) = (Context::of_follower().node().clone(), cx.node().clone());
        cx.log.measure(Duration::ZERO, &empty, Duration::ZERO);
        cx.log.measure(LAG, &grown, Duration::ZERO);
        assert_eq!(idle_rate(&cx), None);
        cx.log.measure(2 * LAG, &grown, Duration::ZERO);
        assert_eq!(idle_rate(&cx), Some(16 * cx.bounds.snapshot_rate));
    }

    #[test]
    fn pacing_goes_on_between_an_acknowledgement_and_the_next_report() {
        let (now, follower, last) = (Duration::ZERO, NodeId(2), Index(100));
        let mut cx = Context::of_follower_with(|node| {
            let progress = Progress {
                next_index: last.next().into(),
                match_index: last,
                pace: Pace::Replicate.into(),
                acked_round: ReadRound::default(),
            };
            node.role = Role::Leader(Leadership {
                followers: [(follower, progress)].into(),
                read_round: ReadRound::default(),
                reads: [].into(),
                answered: raft_core::Guess::default(),
                transfer: None,
            });
            node.log.append(vec![Entry { term: Term(1), payload: Payload::Noop }; 100]);
            node.commit_index = last;
        });
        let mut report =
            ServerHealth { backlog_bytes: cx.bounds.log_bytes, ..ServerHealth::default() };
        (report.speed.received, report.speed.machine.per_entry) =
            (Index(50), Duration::from_millis(80));
        cx.peers.note(now, follower, &report);
        assert_eq!(quorum_pace(now, &cx), Duration::from_millis(90));
    }
}
