//! After granting a pre-vote, a server ignores its leader until the candidate's request for the vote can have arrived.
//!
//! A leader that was silent for an election timeout may be heard again while the candidate stores its new term. The voter
//! would then refuse the vote. But the new term deposes the leader all the same, and with the longest log it wins the next
//! election: a leader whose link is too slow for its heartbeats would return again and again. Dropping a message is always
//! safe. If no election follows, this one follower is late by the wait, which is the lesser harm.
//!
//! # Invariants
//!
//! - Further pre-votes do not prolong a wait, and the next one begins only after a message of the leader. Otherwise a
//!   candidate that receives nothing could keep its voters from their leader for ever.

use std::time::Duration;

use raft_core::{NodeId, Term};

use super::context::Context;

#[derive(Clone, Debug, Default)]
pub(super) struct GrantedPreVote {
    /// The term whose leader is ignored, and the end of the wait.
    wait: Option<(Term, Duration)>,
}

impl GrantedPreVote {
    /// Begins the wait. A candidate that reports no speed gets none: it may be cut off, or run a release without reports.
    pub(super) fn note(&mut self, now: Duration, cx: &Context, candidate: NodeId) {
        let term = cx.node().current_term;
        if let Some(speed) = cx.peers.speed_of(now, candidate)
            && self.wait.is_none_or(|(earlier, _)| earlier < term)
        {
            // The candidate's vote may have to wait for an fsync that has begun.
            let fsyncs = speed.disk.per_job.saturating_mul(2).min(cx.bounds.request_timeout / 2);
            self.wait = Some((term, now + cx.timing.election_min + fsyncs));
        }
    }

    /// Returns whether a message from the leader of this term is passed on.
    pub(super) fn admits_leader(&mut self, now: Duration, term: Term) -> bool {
        self.wait.take_if(|(ignored, end)| term > *ignored || now >= *end);
        self.wait.is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::messages::server_health::SpeedHealth;

    const MS: Duration = Duration::from_millis(1);

    fn granted_at(milliseconds: &[u32]) -> GrantedPreVote {
        let mut granted = GrantedPreVote::default();
        for now in milliseconds.iter().map(|it| MS * *it) {
            let cx = Context::of_follower().with_peers(now, &[SpeedHealth::default(); 2]);
            granted.note(now, &cx, NodeId(2));
        }
        granted
    }

    #[test]
    fn the_leader_is_ignored_for_one_election_timeout_however_many_pre_votes_follow() {
        let mut granted = granted_at(&[0, 100, 400]);
        assert!(granted.clone().admits_leader(400 * MS, Term::ZERO));
        assert!(!granted.admits_leader(149 * MS, Term::ZERO));
        assert!(granted.admits_leader(150 * MS, Term::ZERO));
    }

    #[test]
    fn the_leader_of_a_later_term_is_heard_at_once() {
        assert!(granted_at(&[0]).admits_leader(MS, Term(1)));
    }
}
