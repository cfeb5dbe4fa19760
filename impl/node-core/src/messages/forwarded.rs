//! Calls that a server forwards to its leader, and the leader's replies.
//!
//! They travel on the connections for messages, and may be lost like these.

use raft_core::{Bytes, Index};
use serde::{Deserialize, Serialize};

use super::tag;
use super::wire;
use crate::types::{MemberChange, MemberChangeError};

/// What a leader is asked for.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Ask {
    /// To append this entry.
    Command(Bytes),
    /// Its read index (thesis, section 6.4).
    ///
    /// Under the number of a command or a change, this is a *probe*. A leader ignores a number that it still works on.
    /// So any answer to a probe means that the attempt before it, or its outcome, was lost.
    Read,
    ChangeMember(MemberChange),
}

/// What came of one attempt.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Outcome {
    Applied(Bytes),
    ReadIndex(Index),
    Changed(Result<(), MemberChangeError>),
    /// This attempt has had no effect, and will have none.
    Refused,
    Unknown,
}

impl Outcome {
    /// Returns whether it says that its attempt has had no effect, and will have none.
    pub(crate) fn is_refusal(&self) -> bool {
        match self {
            Outcome::Changed(Err(error)) => *error != MemberChangeError::Unknown,
            outcome => *outcome == Outcome::Refused,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Part {
    Ask(Ask),
    Outcome(Outcome),
}

impl Part {
    /// Returns an upper bound on its length in a frame, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Part::Ask(Ask::Command(bytes)) | Part::Outcome(Outcome::Applied(bytes)) => {
                32 + bytes.as_slice().len()
            }
            Part::Ask(Ask::ChangeMember(_)) | Part::Outcome(Outcome::Changed(_)) => 4096,
            _ => 32,
        }
    }
}

/// Calls of one server, or replies to them.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Forwarded {
    /// The session of the server that asks. It is new at each start, so a late reply fits no new call.
    pub(crate) session: u64,
    /// Each part has the number of its call.
    pub(crate) parts: Vec<(u64, Part)>,
}

impl Forwarded {
    /// Returns an upper bound on the length of its parts, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.parts.iter().map(|(_, part)| part.bytes()).sum()
    }

    /// Returns the entries that it asks a leader to append.
    #[doc(hidden)]
    pub fn commands(&self) -> impl Iterator<Item = &Bytes> {
        self.parts.iter().filter_map(|(_, part)| match part {
            Part::Ask(Ask::Command(entry)) => Some(entry),
            _ => None,
        })
    }

    /// Appends it to `out`, as a frame.
    pub fn encode(&self, out: &mut Vec<u8>) {
        wire::encode_body(&(tag::FORWARDED, self), out);
    }

    /// Reads the body of a frame. Returns none if that is something else.
    pub fn decode(body: &[u8]) -> Option<Forwarded> {
        match postcard::take_from_bytes(body.strip_prefix(&[tag::FORWARDED])?) {
            Ok((forwarded, [])) => Some(forwarded),
            _ => None,
        }
    }
}
