//! What keeps a server from its full part in the cluster: its lifecycle, a diverged or unconfirmed state, or an operator.
//!
//! The [lifecycle](crate::decisions::lifecycle) decides when to fence (`member/fencing.rs`), and the consistency check decides who has diverged.
//! This part enforces their decisions. It only drops messages, timeouts and requests, as a network and a clock may.
//!
//! # Invariants
//!
//! - A fenced server takes no part in Raft.
//! - No message from the other side of an index gap reaches the node.

use std::collections::BTreeSet;
use std::time::Duration;

use raft_core::{Log, Message, NodeId};

use crate::decisions::lifecycle::{Fence, Participation};
use crate::messages::index_gap;
use crate::messages::peer_message::PeerMessage;
use crate::types::SnapshotName;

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
    /// Whether a restore has changed the state, and no consistency check has found it equal since.
    is_unconfirmed: bool,
    draining: bool,
    /// The time at which the server stops at the latest, if it was asked to stop.
    stop_deadline: Option<Duration>,
    /// The backup with which the log began, if it did.
    pub(super) backup: Option<SnapshotName>,
    /// The servers that were reported to belong to the cluster before a restore.
    of_former_cluster: BTreeSet<NodeId>,
}

impl Restrictions {
    pub(super) const NONE: Restrictions = Restrictions {
        participation: Participation::Full,
        fence: None,
        verdict: Verdict::Agrees,
        is_unconfirmed: false,
        draining: false,
        stop_deadline: None,
        backup: None,
        of_former_cluster: BTreeSet::new(),
    };

    pub(super) fn set_participation(&mut self, participation: Participation, fence: Option<Fence>) {
        (self.participation, self.fence) = (participation, fence);
    }

    pub(super) fn set_verdict(&mut self, verdict: Verdict) {
        self.verdict = verdict;
    }

    pub(super) fn is_unconfirmed(&self) -> bool {
        self.is_unconfirmed
    }

    pub(super) fn set_unconfirmed(&mut self, is_unconfirmed: bool) {
        self.is_unconfirmed = is_unconfirmed;
    }

    /// Returns whether the state may give other answers than that of the majority.
    pub(super) fn distrusts_state(&self) -> bool {
        self.is_unconfirmed || self.verdict == Verdict::Differs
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

    /// Returns whether a message may reach the node, which has this log.
    pub(super) fn admits(&mut self, from: NodeId, message: &PeerMessage, log: &Log) -> bool {
        use Message::{PreVote, RequestVote, TimeoutNow};
        match (self.participation, message) {
            (Participation::None, _) => false,
            // A handshake does not always tell the two apart: a server may have had no log then.
            (_, PeerMessage::Message(it)) if index_gap::is_foreign(it, log, self.backup) => {
                if self.of_former_cluster.insert(from) {
                    tracing::warn!(
                        %from,
                        "ignoring a server that belongs to the cluster from before the restore; stop \
                         that server"
                    );
                }
                false
            }
            (Participation::Following, PeerMessage::Message(message)) => {
                !matches!(message, PreVote(_) | RequestVote(_) | TimeoutNow(_))
            }
            _ => true,
        }
    }

    /// Returns whether commands and reads are rejected as if no leader were known. A fenced leader that votes alone would
    /// need no message to commit, and a diverged leader would answer from a wrong state.
    pub(super) fn rejects_clients(&self, leads: bool) -> bool {
        self.fence.is_some() || leads && self.distrusts_state()
    }

    pub(super) fn assert_invariants(&self) {
        assert!(self.fence.is_none() || self.participation == Participation::None);
    }
}
