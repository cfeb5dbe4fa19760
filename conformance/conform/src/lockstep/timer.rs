//! Fires and checks production's timer, which triggers heartbeats on a leader and elections on any other server.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use raft_checker::cluster::server::Server;
use raft_core::Role;
use raft_node_core::decisions::replica::{
    APPLY_DELAY, HOUSEKEEPING, MAX_SKIPPED_ELECTIONS, Replica,
};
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

/// Returns false if `action` fires a timer that does not run in the server's role: only leaders send heartbeats, and
/// only other servers start elections. The model ignores such an action, and production cannot perform it because it
/// has a single timer.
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

/// Advances the clock until the server's timer triggers an election or a heartbeat, and returns the new time. A
/// non-voter, or a server that is restoring a snapshot, skips its first few elections, so its timer may have to expire
/// several times.
pub(super) fn run_out(replica: &mut Replica, watcher: &Mutex<Watcher>) -> Duration {
    let node = replica.stepper().node();
    let waits = replica.restores() || !node.membership.is_voter(node.id());
    let max_expiries = if waits { 1 + MAX_SKIPPED_ELECTIONS } else { 1 };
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
