//! What keeps a server from its full part in the cluster: its lifecycle, a diverged state, or an operator.
//!
//! The [lifecycle](crate::decisions::lifecycle) decides when to fence (`member/fencing.rs`), and the consistency check decides who has diverged.
//! This part enforces their decisions. It only drops messages, timeouts and requests, as a network and a clock may.
//!
//! # Invariants
//!
//! - A fenced server takes no part in Raft.

use std::time::Duration;

use raft_core::Message;

use crate::decisions::lifecycle::{Fence, Participation};
use crate::messages::peer_message::PeerMessage;

/// The result of the consistency checks for this server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Agrees,
    /// Its state differs from another server's, and no majority has decided.
    Disputed,
    /// Its state differs from the majority's.
    Differs,
}

#[derive(Clone, Debug)]
pub(super) struct Restrictions {
    participation: Participation,
    fence: Option<Fence>,
    verdict: Verdict,
    draining: bool,
    /// The time at which the server stops at the latest, if it was asked to stop.
    stop_deadline: Option<Duration>,
}

impl Restrictions {
    pub(super) const NONE: Restrictions = Restrictions {
        participation: Participation::Full,
        fence: None,
        verdict: Verdict::Agrees,
        draining: false,
        stop_deadline: None,
    };

    pub(super) fn set_participation(&mut self, participation: Participation, fence: Option<Fence>) {
        (self.participation, self.fence) = (participation, fence);
    }

    pub(super) fn set_verdict(&mut self, verdict: Verdict) {
        self.verdict = verdict;
    }

    pub(super) fn set_draining(&mut self, draining: bool) {
        self.draining = draining;
    }

    pub(super) fn stop_by(&mut self, deadline: Duration) {
        self.stop_deadline = Some(deadline);
    }

    pub(super) fn participation(&self) -> Participation {
        self.participation
    }

    pub(super) fn fence(&self) -> Option<&Fence> {
        self.fence.as_ref()
    }

    pub(super) fn verdict(&self) -> Verdict {
        self.verdict
    }

    pub(super) fn is_draining(&self) -> bool {
        self.draining
    }

    pub(super) fn stop_deadline(&self) -> Option<Duration> {
        self.stop_deadline
    }

    /// Returns whether a message may reach the node.
    pub(super) fn admits(&self, message: &PeerMessage) -> bool {
        use Message::{PreVote, RequestVote, TimeoutNow};
        match (self.participation, message) {
            (Participation::None, _) => false,
            (Participation::Following, PeerMessage::Message(message)) => {
                !matches!(message, PreVote(_) | RequestVote(_) | TimeoutNow(_))
            }
            _ => true,
        }
    }

    /// Returns whether commands and reads are rejected as if no leader were known. A fenced leader that votes alone would
    /// need no message to commit, and a diverged leader would answer from a wrong state.
    pub(super) fn rejects_clients(&self, leads: bool) -> bool {
        self.fence.is_some() || leads && self.verdict == Verdict::Differs
    }

    pub(super) fn assert_invariants(&self) {
        assert!(self.fence.is_none() || self.participation == Participation::None);
    }
}
