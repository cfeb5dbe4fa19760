//! What callers ask for, and what can happen in a cluster.

use std::fmt;

use raft_core::{Bytes, NodeId};
use raft_node_core::messages::forwarded::Forwarded;
use raft_node_core::{Address, Call, MemberChange};

use crate::shared::Shared;

/// The initial voters that have callers. The first leads at first. Further voters exist only as their quorum.
pub(super) const VOTERS: [NodeId; 2] = [NodeId(1), NodeId(2)];

/// The server that is not a member at first.
pub(super) const NEWCOMER: NodeId = NodeId(3);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Request {
    Command,
    /// A command with the idempotency key `(client, sequence)`.
    Keyed(char, u64),
    /// A command with a string as its key.
    Named(char),
    Read,
    Snapshot,
    /// Add the newcomer as a learner.
    Add,
    /// The same, repeated after each error, as a server that joins does.
    Join,
    Promote,
}

impl Request {
    pub(super) fn is_command(self) -> bool {
        self == Request::Command || self.has_key()
    }

    pub(super) fn has_key(self) -> bool {
        matches!(self, Request::Keyed(..) | Request::Named(_))
    }

    /// A command is the number of its call, so a state shows which of several calls with one key took effect.
    pub(super) fn to_call(self, number: u8) -> Call {
        let (command, server) = ([number].as_slice().into(), NEWCOMER);
        match self {
            Request::Command => Call::Command(None, command),
            Request::Keyed(client, sequence) => {
                Call::IndexedCommand(Some((client, sequence).into()), command)
            }
            Request::Named(key) => Call::IndexedCommand(Some(key.to_string().into()), command),
            Request::Read => Call::Read,
            Request::Snapshot => Call::Snapshot,
            Request::Add | Request::Join => {
                let address = Address { peer: server.to_string(), client: String::new() };
                Call::ChangeMember(MemberChange::Add { server, address })
            }
            Request::Promote => {
                Call::ChangeMember(MemberChange::Promote { server, replaces: None })
            }
        }
    }
}

/// Returns the number of the call whose command is in an entry.
pub(super) fn call_of(entry: &Bytes) -> Option<u8> {
    entry.as_slice().last().copied()
}

/// What a restart keeps, beside the log and the snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Kept {
    /// The state was in memory.
    Nothing,
    /// The state had made itself durable before a crash.
    State,
    /// The server was shut down.
    StateAndAnswers,
}

/// A step that involves one server only.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Step {
    Call(u8, Request),
    EndTurn,
    Commit,
    ConfirmReads,
    StoreRequestedSnapshot,
    Compact,
    Tick,
    Timeout,
    GiveUp,
    Overload,
    Restart(Kept),
    Fail,
    /// Half of a key's lifetime passes.
    Age,
}

/// How a follower catches up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Via {
    Entries,
    UnappliedEntries,
    Snapshot,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Message {
    pub(super) from: NodeId,
    pub(super) to: NodeId,
    pub(super) body: Shared<Forwarded>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Action {
    At(NodeId, Step),
    /// The step [`Age`](Step::Age), at all servers.
    Age,
    Follow(NodeId, Via),
    /// The new leader has this many of its predecessor's uncommitted entries.
    Elect(NodeId, usize),
    Deliver(Message),
    Duplicate(Message),
    /// A delayed message need never arrive, so this is also its loss.
    Delay(Message),
    DeliverLate(Message),
}

/// The actions of which a run has only a few.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Tick,
    Timeout,
    GiveUp,
    Overload,
    Restart,
    Fail,
    Compact,
    Install,
    Lag,
    Elect,
    Duplicate,
    Delay,
    Age,
}

impl Kind {
    pub(super) fn name(self) -> &'static str {
        match self {
            Kind::Tick => "retry timer",
            Kind::Timeout => "call timeout",
            Kind::GiveUp => "proposal timeout",
            Kind::Overload => "overload",
            Kind::Restart => "restart",
            Kind::Fail => "permanent failure",
            Kind::Compact => "compaction",
            Kind::Install => "snapshot installation",
            Kind::Lag => "slow apply",
            Kind::Elect => "leader change",
            Kind::Duplicate => "duplicated message",
            Kind::Delay => "lost or late message",
            Kind::Age => "half a lifetime of keys",
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Step::Call(number, request) => return write!(f, "gets call {number}: {request:?}"),
            Step::EndTurn => "ends the turn in which reads arrived",
            Step::Commit => "commits and applies an entry",
            Step::ConfirmReads => "confirms its leadership for the waiting reads",
            Step::StoreRequestedSnapshot | Step::Compact => "stores a snapshot",
            Step::Tick => "fires its retry timers",
            Step::Timeout => "times out its calls",
            Step::GiveUp => "times out its proposals",
            Step::Overload => "is overloaded, and will refuse the next proposal",
            Step::Restart(Kept::Nothing) => "restarts from its snapshot",
            Step::Restart(Kept::State) => "crashes, and restarts with its durable state",
            Step::Restart(Kept::StateAndAnswers) => {
                "shuts down, and restarts with its durable state"
            }
            Step::Fail => "fails permanently",
            Step::Age => "sees half a lifetime of keys pass",
        })
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} -> {}: {:?}", self.from, self.to, *self.body)
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Action::At(id, step) => write!(f, "{id} {step}"),
            Action::Age => write!(f, "half a lifetime of keys passes"),
            Action::Follow(id, Via::Entries) => write!(f, "{id} catches up with the leader"),
            Action::Follow(id, Via::UnappliedEntries) => {
                write!(f, "{id} catches up, but applies nothing yet")
            }
            Action::Follow(id, Via::Snapshot) => write!(f, "{id} installs the leader's snapshot"),
            Action::Elect(id, kept) => {
                write!(f, "{id} becomes leader, and commits {kept} of the uncommitted entries")
            }
            Action::Deliver(message) => write!(f, "delivered, {message}"),
            Action::Duplicate(message) => write!(f, "delivered and duplicated, {message}"),
            Action::Delay(message) => write!(f, "lost or delayed, {message}"),
            Action::DeliverLate(message) => write!(f, "delivered late, {message}"),
        }
    }
}
