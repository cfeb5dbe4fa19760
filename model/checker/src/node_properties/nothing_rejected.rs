//! **Nothing rejected, nobody halts** (the contract of `step`): among correct servers, no message is ever rejected as
//! invalid, and no server halts because it contradicts its own disk or state machine.
//!
//! Exactly: no step has the effect `Rejected` or `Halt`, and no restart fails. A search records these violations and
//! continues. The receiver's rejection of a wrong message does not excuse its sender, so the search must still find the
//! property that the sender violates.
//!
//! Witnesses: a server answered a leader from an older term, whose request is stale but valid; a server restarted with
//! entries on its disk.

use raft_core::{Message, Node};
use raft_trace::{Action, Envelope};

/// Returns whether the action delivers an AppendEntries from a term below the receiver's.
pub fn witnessed(before: &Node, action: &Action) -> bool {
    let Action::Deliver(Envelope { message, .. }) = action else {
        return false;
    };
    matches!(message, Message::AppendEntries(_)) && message.term() < before.current_term
}
