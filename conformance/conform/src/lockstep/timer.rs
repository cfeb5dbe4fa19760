//! The timer that starts elections and sends heartbeats: when it runs, when it is reset, and what it is for.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use raft_checker::cluster::server::Server;
use raft_core::Role;
use raft_node::replica::{APPLY_DELAY, HOUSEKEEPING, PASSED_OVER, Replica};
use raft_trace::Action;

use super::divergence::Divergence;
use super::{Lockstep, TIMING, Watcher};

impl Lockstep<'_> {
    /// Returns the time at which the election timer runs out, unless the server leads or is down.
    pub(super) fn timer(&self) -> Option<Duration> {
        let replica = &self.running.as_ref()?.replica;
        (!replica.leads()).then(|| replica.timer())
    }

    /// Checks that the election timer was reset if and only if a step asked for it, and that the
    /// new timeout was drawn at random.
    pub(super) fn check_timer(&mut self, before: Option<Duration>, actions: &[&Action]) {
        let watcher = self.watcher.lock().unwrap_or_else(PoisonError::into_inner);
        let (Some(before), Some(after)) = (before, self.timer()) else { return };
        let fires = actions.iter().any(|action| matches!(action, Action::ElectionTimeout { .. }));
        let anew = after >= self.now.saturating_sub(HOUSEKEEPING * 2) + TIMING.election_min;
        let right = if watcher.reset { anew } else { fires || after == before };
        let say = |anew| if anew { "is reset" } else { "keeps running" };
        self.timer_set = (!right).then(|| {
            Divergence::from_text("the election timer", say(watcher.reset), say(!watcher.reset))
        });
        if watcher.reset || fires {
            // Since the reset, time has passed in multiples of `APPLY_DELAY`. So the remainder
            // comes from the random timeout.
            let drawn = after.saturating_sub(self.now).as_nanos() % APPLY_DELAY.as_nanos();
            if self.drawn.replace(drawn) == Some(drawn) {
                let (model, node) = ("is randomized again", "is unchanged");
                self.timer_set = Some(Divergence::from_text("the election timeout", model, node));
            }
        }
    }
}

/// Returns false if an action is the timer of another role: only leaders send heartbeats, and only
/// the other servers start elections. The model ignores such a timer, and production has only one
/// timer.
pub(crate) fn timer_runs(server: &Server, action: &Action) -> bool {
    let leads = server.process.as_ref().map(|process| process.node.is_leader());
    match action {
        Action::Heartbeat { .. } => leads != Some(false),
        Action::ElectionTimeout { .. } => leads != Some(true),
        _ => true,
    }
}

pub(super) fn is_in_contact(server: &Server) -> bool {
    let role = server.process.as_ref().map(|it| &it.node.role);
    matches!(role, Some(Role::Follower { in_contact: true, .. }))
}

/// Lets the timer of a server run out until it starts an election or sends heartbeats. Returns the time. A
/// server that does not vote or restores a snapshot leaves the first elections to others.
pub(super) fn run_out(replica: &mut Replica, watcher: &Mutex<Watcher>) -> Duration {
    let node = replica.stepper().node();
    let waits = replica.restores() || !node.membership.is_voter(node.id());
    let max_expiries = if waits { 1 + PASSED_OVER } else { 1 };
    let seen = || watcher.lock().unwrap_or_else(PoisonError::into_inner);
    seen().timer = None;
    let mut now = Duration::ZERO;
    for _ in 0..max_expiries {
        now = replica.timer();
        replica.advance(now, false);
        if seen().timer.is_some() {
            break;
        }
    }
    now
}
