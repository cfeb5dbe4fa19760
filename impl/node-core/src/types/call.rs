//! Calls: what a program can ask of any server, whether it leads or not.

use raft_core::{Bytes, Index, NodeId};

use super::membership::{MemberChange, MemberChangeError};
use super::{MAX_COMMAND, NoSpace};

/// The maximum length of the client in a [`Name`], in bytes.
pub const MAX_NAME: usize = 128;

/// The maximum length of the command of a call, and of its answer, in bytes. The rest of an entry identifies the
/// command.
pub const MAX_CALL: usize = MAX_COMMAND - 2 * MAX_NAME;

/// An idempotency key for a command.
///
/// Of several commands with the same key, only the first is applied (section 6.3 of the Raft thesis). A retry returns its
/// answer, and another command gets [`CallError::KeyReused`].
///
/// A key is either a string that identifies one command, such as `"order-17"`, or a `(client, sequence)` pair, such as
/// `("till-3", 17)`. A client's sequence numbers must increase, and only its latest command is remembered.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Name {
    /// The client id or string key, at most [`MAX_NAME`] bytes long.
    pub client: String,
    /// The sequence number.
    pub serial: u64,
    /// Pairs have their own capacity, and their numbers may begin at 0.
    pub(crate) is_pair: bool,
}

impl From<String> for Name {
    fn from(client: String) -> Name {
        Name { client, serial: 0, is_pair: false }
    }
}

impl From<&str> for Name {
    fn from(client: &str) -> Name {
        client.to_owned().into()
    }
}

impl<C: Into<String>> From<(C, u64)> for Name {
    fn from((client, serial): (C, u64)) -> Name {
        Name { client: client.into(), serial, is_pair: true }
    }
}

/// A request that a [`Router`](crate::decisions::router::Router) brings to its end.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Call {
    /// Apply a command once. The reply is its [`Answer`](Reply::Answer).
    Command(Option<Name>, Bytes),
    /// Wait until this server has applied all that was committed before the call. The reply is that
    /// [`Index`](Reply::Index).
    Read,
    /// Change a member. The reply is [`Done`](Reply::Done). A forced change is not forwarded.
    ChangeMember(MemberChange),
    /// Store a snapshot of all that this server has applied. The reply is the [`Index`](Reply::Index) of the snapshot.
    Snapshot,
    /// As [`Command`](Call::Command). The reply is an [`IndexedAnswer`](Reply::IndexedAnswer).
    IndexedCommand(Option<Name>, Bytes),
    /// As [`Read`](Call::Read), without the wait until this server has applied the index.
    #[doc(hidden)]
    ReadIndex,
}

/// The result of a [`Call`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Reply {
    /// The answer of the state machine.
    Answer(Bytes),
    /// An index of the log.
    Index(Index),
    /// The call has no other result than its success.
    Done,
    /// The index at which a command was applied, and the answer of the state machine.
    IndexedAnswer(Index, Bytes),
}

/// An error from a request. The variant tells you whether the request took effect.
///
/// After [`AnswerLost`](CallError::AnswerLost), the command has taken effect. After [`Unknown`](CallError::Unknown), it
/// may have, or may do so later. Any other error is a definite failure: this request changed nothing and never will.
/// The one exception is a server that [was removed](MemberChangeError::WasRemoved) in the meantime, which the request
/// may have added first.
#[derive(Clone, Debug, PartialEq, Eq, Hash, thiserror::Error)]
#[non_exhaustive]
pub enum CallError {
    /// No leader served the request within [`Bounds::request_timeout`](crate::Bounds::request_timeout).
    #[error(
        "timed out waiting for a leader to serve the request; nothing was changed. Check that a \
         majority of the servers is running and can reach this server"
    )]
    Unavailable,
    /// Backpressure: this server has too many requests, or too many command bytes, in flight. Or the cluster has no
    /// [capacity](crate::Bounds::max_keys) for another idempotency key yet. Retry later.
    #[error(
        "too many requests in flight, or too many recent idempotency keys; nothing was changed. \
         Retry later"
    )]
    Overloaded,
    /// The command exceeds [`MAX_CALL`] bytes, or its idempotency key exceeds [`MAX_NAME`] bytes.
    #[error(
        "request too large: the limit is {MAX_CALL} bytes for an encoded command, and {MAX_NAME} \
         for its idempotency key. A `Vec<u8>` is encoded at up to twice its length: if the \
         payload itself is below the limit, it fits as `bytes::Bytes`, or with `#[serde(with = \
         \"serde_bytes\")]`"
    )]
    TooLarge,
    /// The server has stopped or is shutting down.
    #[error("the server has stopped")]
    Stopped,
    /// The outcome is unknown: the command or membership change may have taken effect, or may still do so.
    #[error(
        "outcome unknown: the request may or may not take effect. Retry a command with the same \
         idempotency key, or repeat a membership change, at any server"
    )]
    Unknown,
    /// The command was applied, but its answer exceeds [`MAX_CALL`] bytes or is no longer available on the leader.
    #[error(
        "the command was applied, but its answer is too large or no longer available; query the \
         state for the result"
    )]
    AnswerLost,
    /// A command from this client with a higher sequence number was already applied. It is unknown whether an earlier
    /// attempt applied this one.
    #[error(
        "a command from this client with a higher sequence number was already applied; this \
         request changed nothing. Send each client's commands one at a time"
    )]
    Overtaken,
    /// This server's state has diverged from the majority. See [`Alarm::Differs`](crate::Alarm::Differs).
    #[error(
        "this server's state differs from the majority's; use another server. If the difference \
         is harmless, set `Config::consistency_alarm_only`"
    )]
    Differs,
    /// The node was started without sessions, so it cannot deduplicate retried commands.
    #[error(
        "this node has no client sessions; set `Options::sessions` to \
         submit commands at any server"
    )]
    NoSessions,
    /// The leader rejected the membership change.
    #[error("{0}")]
    Members(MemberChangeError),
    /// The snapshot was not stored. Contains the reason.
    #[error("the snapshot was not stored: {0}")]
    Snapshot(String),
    /// The command does not survive a serialization round trip, or a query failed. Contains the reason.
    #[error("{0}")]
    State(String),
    /// The leader's log has reached [`Bounds::log_bytes`](crate::Bounds::log_bytes): see
    /// [`Alarm::LogFull`](crate::Alarm::LogFull).
    #[error(
        "the leader's log is full; nothing was changed. A snapshot makes room; if snapshots fail, \
         an alarm says why. To accept commands meanwhile, restart with a higher \
         `bounds.log_bytes`"
    )]
    LogFull,
    /// This server cannot join, because its peers reject its connections. Contains one peer's reason.
    #[error("the other servers reject this server's connections: {0}")]
    Refused(String),
    /// This server rejects all requests: see [`Alarm::Fenced`](crate::Alarm::Fenced). Contains the reason and the remedy.
    #[error("this server is fenced: {0}")]
    Fenced(String),
    /// The leader or a quorum has only its reserve of disk space left. Queries still work, and so do commands that the
    /// state marks with `frees_space`.
    #[error("{0}. Until then, only commands for which `frees_space` returns true are accepted")]
    NoSpace(NoSpace),
    /// A member runs, or last ran, a program that cannot read this command. It would stop at it.
    #[error(
        "the command was rejected, because the binary on {member} does not know {lacks}. Upgrade \
         or remove that member, and retry"
    )]
    NotUpgraded {
        /// The member.
        member: NodeId,
        /// The variant, field or version that it lacks.
        lacks: String,
    },
    /// The address of a new member cannot work. Contains the reason and the right spelling.
    #[error("{0}. Nothing was changed")]
    InvalidAddress(String),
    /// This initial member has an empty log, and has neither been asked to bootstrap a cluster nor found one with a leader.
    #[error(
        "this server has no data, and has found no cluster. If the cluster is new, call \
         `Service::bootstrap` once. Otherwise mount this server's volume, or replace it with a \
         server that has a new id"
    )]
    NoCluster,
    /// A command with other bytes has used this idempotency key. That command took effect, and this one did not.
    ///
    /// An honest retry can differ too, by a new timestamp or the order of a hash map. Its result is then in this error.
    #[error(
        "the idempotency key was used for another command, which took effect at index {index}; \
         this command did not. Give each command its own key, and retry with the same contents"
    )]
    KeyReused {
        /// The index of the earlier command.
        index: Index,
        /// Its encoded answer, unless that is [lost](CallError::AnswerLost).
        answer: Option<Bytes>,
    },
    /// This server has loaded a snapshot whose values changed when they were read, and no consistency check has found its
    /// state equal to the majority's yet. See [`Alarm::Normalised`](crate::Alarm::Normalised).
    #[error(
        "this server has loaded a snapshot whose values changed when they were read, and waits for \
         a consistency check. Retry, or use another server"
    )]
    Unconfirmed,
}

impl CallError {
    /// Returns what may be said in the place of this error, if an earlier attempt or step may have had an effect.
    #[doc(hidden)]
    pub fn after_doubt(self) -> CallError {
        match self {
            // Nothing is left of that server, and nothing can bring it back.
            CallError::Members(MemberChangeError::WasRemoved(_)) => self,
            _ => CallError::Unknown,
        }
    }
}
