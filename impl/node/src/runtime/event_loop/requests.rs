//! The part of the event loop that takes the requests and calls of handles.

use std::time::Duration;

use raft_node_core::Call;

use super::EventLoop;
use crate::interface::handle::{PendingCall, Request};

impl EventLoop {
    pub(super) fn request(&mut self, request: Request) {
        let now = self.now();
        self.follow_lifecycle();
        match request {
            Request::Propose(command, answer) => {
                self.polling.note_command(now);
                self.waiting.propose(&mut self.replica, now, command, answer);
            }
            Request::Read(answer) => self.waiting.read(&mut self.replica, now, answer),
            Request::Status(answer) => {
                let _ = answer.send(self.status());
            }
            Request::TakeSnapshot(answer) => {
                self.replica.take_snapshot();
                let _ = answer.send(self.replica.stepper().node().last_applied);
            }
            Request::Transfer(to, answer) => {
                // A follower may just have begun to drain.
                self.monitor(now);
                self.waiting.transfer(&mut self.replica, now, to, answer);
            }
            Request::ChangeMember(change, answer) => {
                self.waiting.change_member(&mut self.replica, now, change, answer);
            }
            Request::Drain(draining) => self.replica.drain(draining),
            Request::Shutdown => self.replica.begin_to_stop(now),
        }
    }

    pub(super) fn call(&mut self, now: Duration, (call, caller): PendingCall) {
        // The caller may have seen the fence already, in an alarm or as the result of `join`.
        self.follow_lifecycle();
        if matches!(call, Call::Command(..) | Call::IndexedCommand(..)) {
            self.polling.note_command(now);
        }
        self.router.call(&self.replica, now, call, caller);
    }

    /// Gives the router's replies to their callers, and its messages to the other servers.
    pub(super) fn pass_calls_on(&mut self) {
        for (caller, reply) in self.router.take_replies(&self.replica) {
            self.polling.answered += 1;
            // The send fails only if the caller no longer waits.
            let _ = caller.send(reply);
        }
        for (to, forwarded) in self.router.take_messages() {
            if let Some(peer) = self.peers.connect(&self.replica, to) {
                peer.link.forward(forwarded);
            }
        }
    }
}
