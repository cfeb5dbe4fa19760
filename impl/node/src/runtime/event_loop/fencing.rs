//! The part of the event loop that enforces the lifecycle's [`Participation`]. It only drops messages and timeouts, as a
//! network and a clock may.

use raft_core::Message;

use super::EventLoop;
use crate::decisions::lifecycle::Participation;
use crate::messages::peer_message::{FromPeer, PeerMessage};

impl EventLoop {
    pub(super) fn follow_lifecycle(&mut self) {
        if self.decisions.has_changed().unwrap_or(false) {
            self.enforce_decisions();
        }
    }

    pub(super) fn enforce_decisions(&mut self) {
        let member = self.decisions.borrow_and_update().clone();
        let earlier = std::mem::replace(&mut self.participation, member.participation());
        self.fence.clone_from(&member.record().fence);
        self.replica.allow_elections(self.participation == Participation::Full);
        if self.participation == Participation::None {
            self.peers.clear();
        } else if earlier == Participation::None {
            self.connect_members();
        }
        if let Some(contacts) = member.new_contacts() {
            self.switch_contacts(contacts);
        }
    }

    /// Returns whether a message may reach the replica or the router.
    pub(super) fn admits(&mut self, arrived: &FromPeer) -> bool {
        self.follow_lifecycle();
        match (self.participation, arrived) {
            (Participation::None, _) => false,
            (Participation::Following, FromPeer::Message(_, PeerMessage::Message(message))) => {
                !matches!(
                    message,
                    Message::PreVote(_) | Message::RequestVote(_) | Message::TimeoutNow(_)
                )
            }
            _ => true,
        }
    }
}
