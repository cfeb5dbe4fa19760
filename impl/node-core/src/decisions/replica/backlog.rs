//! How far the state machine is behind, and when a follower therefore accepts no entries.
//!
//! A follower refuses entries while its backlog is over the limit, unless the leader's commits wait for it. Then it takes
//! what it lacks at once, as far as its log has room: at the speed of its state machine, that could take minutes. The leader
//! [keeps to its speed](super::backpressure::quorum_pace) from then on, so the backlog shrinks again.
//! If its log has no room, the leader [sends it a snapshot](blocks_commits), which replaces both the log and the backlog.
//! No snapshot has the commands in flight, so a follower that lacks little else takes them beyond the limit of its log.
//!
//! # Invariants
//!
//! - The backlog has only committed entries, and it has bytes exactly if it has entries.

use std::time::Duration;

use raft_core::{Index, LogPosition, Node, NodeId, TermAt};

use super::context::Context;
use super::log_size::bytes_between;
use crate::messages::server_health::{ServerHealth, SpeedHealth};

/// The entries that wait for the state machine may take [`Bounds::log_bytes`](crate::Bounds::log_bytes), divided by this.
const BACKLOG_SHARE: u64 = 8;

/// How the leader commits, which tells a follower whether it is needed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Commits {
    #[default]
    InTime,
    /// The leader keeps to the speed of a lagging follower, which may be another one.
    Paced,
    /// A commit takes long, so the leader probably waits for this server.
    Late,
}

/// The committed entries that wait for the state machine.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Backlog {
    applied: Index,
    committed: Index,
    bytes: u64,
    /// An index that the leader has had in its log since this time, and has not committed.
    pending: Option<(Duration, Index)>,
    commits: Commits,
    /// The bytes of the backlog when commits last waited for this server, if the leader has been pacing ever since.
    bytes_when_needed: u64,
    /// Whether the leader would replace this server's log if it were full.
    is_far_behind: bool,
    /// The term of the first leader that was heard after the start, and its commit index then.
    goal: Option<LogPosition>,
    has_caught_up: bool,
}

impl Backlog {
    /// Notes what the leader of the current or a later term has committed.
    pub(super) fn hear_leader(&mut self, committed: LogPosition) {
        self.goal.get_or_insert(committed);
    }

    /// Notes the leader's health. A follower that needs a snapshot gets no heartbeats, so it cannot go by those.
    pub(super) fn follow_leader(
        &mut self,
        now: Duration,
        cx: &Context,
        leader: &ServerHealth,
        own: &SpeedHealth,
    ) {
        self.is_far_behind = is_far_behind(cx, leader.applied, own);
        let end = leader.speed.received;
        let committed = leader.commits.index.max(leader.applied);
        let is_open = |(_, index): &(Duration, Index)| committed < *index && *index <= end;
        self.pending = self.pending.into_iter().chain([(now, end)]).find(is_open);
        self.bytes_when_needed = match self.commits {
            Commits::Late => self.bytes,
            Commits::Paced => self.bytes_when_needed,
            Commits::InTime => 0,
        };
        self.commits = match self.pending {
            Some((since, _)) if now >= since + lagging_round(cx) => Commits::Late,
            _ if leader.commits.are_paced => Commits::Paced,
            _ => Commits::InTime,
        };
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(super) fn has_caught_up(&self) -> bool {
        self.has_caught_up
    }

    /// Returns whether too many entries, or too many bytes, wait for the state machine.
    pub(super) fn is_long(&self, cx: &Context) -> bool {
        is_over_limit(cx, cx.node().commit_index.since(cx.node().last_applied), self.bytes)
    }

    /// Returns whether the disk or the state machine is too far behind for more entries from the leader.
    pub(super) fn refuses_entries(&self, cx: &Context, takes_snapshot: bool) -> bool {
        match () {
            () if cx.log.unwritten() > 2 * cx.bounds.client_bytes() as u64 => true,
            // A restore can take long, and a follower that accepted no entries would not count for any majority.
            () if cx.restores() => cx.is_log_full(),
            // No snapshot has the commands in flight, so the log may grow to 1.5 times its limit to take them.
            () if self.is_long(cx) && self.may_use_reserve() => {
                cx.log.bytes() / 3 >= cx.bounds.log_bytes / 2
            }
            // Without a snapshot, a full log may need the next entry before any of it is committed.
            () if cx.is_log_full() => takes_snapshot || self.is_long(cx),
            () => self.is_long(cx) && self.commits == Commits::InTime,
        }
    }

    /// Pacing alone does not open the log's reserve: at a faster follower's pace, it would be gone before it is needed. But a
    /// follower that was needed goes on at its own pace. Otherwise every commit would have to become late first.
    fn may_use_reserve(&self) -> bool {
        !self.is_far_behind
            && match self.commits {
                Commits::Late => true,
                Commits::Paced => self.bytes <= self.bytes_when_needed,
                Commits::InTime => false,
            }
    }

    /// Follows a step of the node.
    pub(super) fn update(&mut self, node: &Node) {
        let applied = node.last_applied.max(node.log.base().index);
        if node.log.base().index <= self.applied && applied <= self.committed {
            self.bytes -= bytes_between(&node.log, self.applied, applied);
            self.applied = applied;
        } else {
            (self.applied, self.committed, self.bytes) = (applied, applied, 0);
        }
        self.bytes += bytes_between(&node.log, self.committed, node.commit_index);
        self.committed = node.commit_index;
        if node.is_leader() {
            self.hear_leader(LogPosition { term: node.current_term, index: node.commit_index });
        }
        // A new leader knows what is committed only when an entry of its own term is (paper, section 8).
        if let (Some(goal), TermAt::Present(term)) =
            (self.goal, node.log.term_at(node.last_applied))
        {
            self.has_caught_up |= node.last_applied >= goal.index && term >= goal.term;
        }
    }

    pub(super) fn assert_invariants(&self, cx: &Context) {
        assert!(self.committed <= cx.node().commit_index);
        assert_eq!(self.bytes > 0, self.applied < self.committed);
    }
}

/// Returns the time for which a commit waits for a follower that refuses entries, before that follower takes them anyway.
pub(super) fn lagging_round(cx: &Context) -> Duration {
    cx.bounds.request_timeout / 5
}

/// Returns whether a leader has no quorum without a follower whose log is full, and which would take long to make room for
/// the entries that it lacks.
pub(super) fn blocks_commits(now: Duration, cx: &Context, follower: NodeId) -> bool {
    let (node, full) = (cx.node(), |id| cx.peers.of(now, id).filter(|it| it.log.is_full));
    let has_room =
        |id| id == node.id() || cx.peers.speed_of(now, id).is_some() && full(id).is_none();
    full(follower).is_some_and(|it| is_far_behind(cx, node.last_applied, &it.speed))
        && !node.membership.has_majority(has_room)
}

/// Returns whether a follower lacks more of what its leader has `applied` than it can apply in a [`lagging_round`].
fn is_far_behind(cx: &Context, applied: Index, follower: &SpeedHealth) -> bool {
    let lacking = u32::try_from(applied.since(follower.received)).unwrap_or(u32::MAX);
    follower.machine.per_entry.saturating_mul(lacking) > lagging_round(cx)
}

pub(super) fn is_over_limit(cx: &Context, entries: u64, bytes: u64) -> bool {
    entries > cx.bounds.apply_backlog || bytes > cx.bounds.log_bytes / BACKLOG_SHARE
}

#[cfg(test)]
mod tests {
    use raft_core::{Entry, Payload, Term};

    use super::*;

    /// Returns whether a follower over its limit refuses entries after reports of its leader: milliseconds, last index
    /// and commit index. The leader applies nothing.
    fn refuses_after(reports: &[(u64, u64, u64)]) -> bool {
        let cx = Context::of_follower();
        let mut backlog = Backlog { bytes: cx.bounds.log_bytes / 4, ..Backlog::default() };
        for &(time, last, committed) in reports {
            let mut leader = ServerHealth::default();
            (leader.speed.received, leader.commits.index) = (Index(last), Index(committed));
            backlog.follow_leader(
                Duration::from_millis(time),
                &cx,
                &leader,
                &SpeedHealth::default(),
            );
        }
        backlog.refuses_entries(&cx, false)
    }

    #[test]
    fn a_follower_over_its_limit_refuses_entries_while_its_leader_is_idle_or_commits_in_time() {
        assert!(refuses_after(&[(0, 5, 5), (9000, 5, 5)]));
        assert!(refuses_after(&[(0, 9, 5), (900, 15, 9), (1800, 20, 14)]));
    }

    #[test]
    fn it_accepts_entries_from_a_late_commit_on_until_that_has_happened() {
        assert!(!refuses_after(&[(0, 9, 5), (500, 12, 6), (1000, 12, 8)]));
        assert!(refuses_after(&[(0, 9, 5), (1000, 12, 8), (1200, 12, 9)]));
    }

    #[test]
    fn with_a_full_log_it_accepts_entries_for_a_late_commit_but_not_for_pacing_alone() {
        let entry = Entry { term: Term(1), payload: Payload::Command(vec![0; 1000].into()) };
        let mut cx = Context::of_follower_with(|node| node.log.append([entry]));
        cx.bounds.log_bytes = cx.log.bytes();
        let paced =
            Backlog { bytes: cx.log.bytes(), commits: Commits::Paced, ..Backlog::default() };
        assert!(paced.refuses_entries(&cx, false));
        assert!(!Backlog { commits: Commits::Late, ..paced }.refuses_entries(&cx, false));
    }

    #[test]
    fn it_does_not_wait_for_an_entry_that_the_next_leader_lacks() {
        assert!(refuses_after(&[(0, 9, 5), (1000, 6, 6)]));
    }
}
