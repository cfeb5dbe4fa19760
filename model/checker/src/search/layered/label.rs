//! The result of a step, and what it means for the other servers and for the key of its cell. No label names a server.

use raft_core::{Entry, Message};
use raft_trace::Envelope;
use raft_view::history::Fact;

use super::blocks::Block;
use super::ghost::Link;
use crate::cluster::budget::Used;
use crate::cluster::server::Server;

/// The result of a real step.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Taken {
    /// `None` if the server stays as it is. Most do, and then the box keeps this small.
    pub(super) after: Option<Box<Server>>,
    pub(super) sent: Vec<Envelope>,
    pub(super) facts: Vec<Fact>,
    pub(super) broken: u64,
    /// The number of writes that the node has heard of.
    pub(super) notices: u8,
    /// If the step asks for votes: of how many writes the node has to hear before the requests really leave.
    pub(super) asks_after: Option<u8>,
}

impl Taken {
    /// Returns whether the step does no more than send what changes no ghost variable.
    pub(super) fn only_sends(&self) -> bool {
        let is_plain = |it: &Envelope| {
            let mut link = Link::default();
            link.send(&it.message);
            link == Link::default()
        };
        self.after.is_none()
            && self.facts.is_empty()
            && self.broken == 0
            && self.sent.iter().all(is_plain)
    }
}

/// A message. Of its sender and its receiver, it has only the block, and whether they are known to have won the term.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct Letter {
    pub(super) from: Block,
    pub(super) to: Block,
    pub(super) from_winner: bool,
    pub(super) to_winner: bool,
    /// For a vote, the rank of the request that it grants. It reaches only a server that has sent such a request.
    pub(super) heard: u16,
    /// The latest read whose start precedes the message causally.
    pub(super) after_read: u8,
    pub(super) message: Message,
}

impl Letter {
    /// Returns it as a letter of a later term, without what it knows of its own.
    pub(super) fn aged(&self) -> Letter {
        Letter { from_winner: false, to_winner: false, heard: 0, after_read: 0, ..self.clone() }
    }
}

/// The outputs of a step.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Label {
    /// Sorted, without duplicates.
    pub(super) sent: Vec<Letter>,
    pub(super) facts: Vec<Fact>,
    pub(super) exit: Option<Exit>,
}

/// The part of a step that changes the key: it wins the election, appends or commits as leader, serves a read, or counts
/// towards a bound.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Exit {
    /// The budgets after the step, if it uses one.
    pub(super) used: Option<Used>,
    /// The winner's log after the step, if it has changed.
    pub(super) log: Option<Vec<Entry>>,
    pub(super) wins: bool,
    pub(super) serves_read: bool,
    /// The read that the step accepts, as a bit.
    pub(super) accepts: u8,
    /// For a commit: how often the voters had changed in the log before the step. It is odd in a joint configuration.
    pub(super) commit_epoch: Option<u8>,
    /// How much of that commit is on the leader's own disk.
    pub(super) own_share: Share,
    /// One for each peer, sorted.
    pub(super) needs: Vec<Need>,
    /// The properties that the step violates. That counts only if the peers can meet the needs.
    pub(super) broken: u64,
}

/// What an exit relies on from one peer.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct Need {
    pub(super) block: Block,
    pub(super) link: Link,
    pub(super) share: Share,
    /// Whether the peer was in this term after the start of the read that the step serves.
    pub(super) confirms: bool,
}

/// How much of a commit a server has acknowledged.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) enum Share {
    #[default]
    Nothing,
    Part,
    All,
}
