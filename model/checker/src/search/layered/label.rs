//! The outputs of a step, in two forms.
//!
//! `Taken` is the result as the model's runtime gives it, with the real ids of the servers. A *label* is the form that
//! the search stores on an edge of its graph. It holds the messages that the step sends, the facts that it reports to
//! the history, and its *exit*: how the step changes the key of its cell, if it does. An exit has a *need* for each
//! peer: the vote or acknowledgement, if any, that the peer must have sent for the step to be possible.
//!
//! A stored state stands for all its renamings, so a label names no server. Its messages are *letters*, which give only
//! the blocks of their sender and receiver.

use raft_core::{Entry, Message};
use raft_trace::Envelope;
use raft_view::history::Fact;

use super::blocks::Block;
use super::ghost::Link;
use crate::cluster::budget::Used;
use crate::cluster::server::Server;

/// The result of one step of a server, before it is assigned to a term and turned into a label.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Taken {
    /// The server after the step, or `None` if it is unchanged. Most steps change nothing, and the box keeps their
    /// results small.
    pub(super) after: Option<Box<Server>>,
    pub(super) sent: Vec<Envelope>,
    pub(super) facts: Vec<Fact>,
    pub(super) broken: u64,
    /// The number of writes that this step reports to the node as durable.
    pub(super) notices: u8,
    /// If the step requests votes: how many writes must be reported durable before the real server would send the
    /// requests.
    pub(super) asks_after: Option<u8>,
}

impl Taken {
    /// Returns whether the step has no effect other than sending messages, and sends none that the ghost variables
    /// record: no vote request, granted vote or acknowledgement.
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

/// A message between two blocks. Any server of the block `to` can receive it from any peer of the block `from`,
/// provided that the server's ghost variables agree with `from_winner`, `to_winner` and `heard`.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct Letter {
    pub(super) from: Block,
    pub(super) to: Block,
    /// Whether the sender is known to be the term's winner.
    pub(super) from_winner: bool,
    /// Whether the receiver is known to be the term's winner.
    pub(super) to_winner: bool,
    /// For a granted vote, the rank (see `ghost::rank`) of the request that it answers, and otherwise 0. The vote is
    /// delivered only to a server that has sent a request of at least this rank.
    pub(super) heard: u16,
    /// The latest read that is known to have begun before the message was sent, because a chain of steps and messages
    /// leads from the read's start to this message.
    pub(super) after_read: u8,
    pub(super) message: Message,
}

impl Letter {
    /// Returns the letter as later terms keep it. `from_winner`, `to_winner`, `heard` and `after_read` are reset,
    /// because they have a meaning only in the letter's own term.
    pub(super) fn aged(&self) -> Letter {
        Letter { from_winner: false, to_winner: false, heard: 0, after_read: 0, ..self.clone() }
    }
}

/// The outputs of a step.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Label {
    /// The letters that the step sends, sorted and without duplicates.
    pub(super) sent: Vec<Letter>,
    pub(super) facts: Vec<Fact>,
    pub(super) exit: Option<Exit>,
}

/// How a step changes the key of its cell. A step does so if it wins the election, appends or commits as leader, serves
/// a read, or counts towards a bound.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Exit {
    /// The budgets after the step, if the step counts towards a bound.
    pub(super) used: Option<Used>,
    /// The winner's log after the step, if the step wins the term or appends to that log.
    pub(super) log: Option<Vec<Entry>>,
    pub(super) wins: bool,
    pub(super) serves_read: bool,
    /// The read that the step accepts, as a bit.
    pub(super) accepts: u8,
    /// If the step commits: the epoch of the leader's log before the step, which is the number of times that the voters
    /// change in that log. It is odd in a joint configuration.
    pub(super) commit_epoch: Option<u8>,
    /// How many of the entries that the step commits are on the leader's own disk.
    pub(super) own_share: Share,
    /// One `Need` for each peer. The list is sorted, so it does not depend on the peers' ids.
    pub(super) needs: Vec<Need>,
    /// The properties that the step violates, as bits. They raise an alarm only in a cell whose other servers can have
    /// sent the messages in `needs`, because otherwise no run of that cell takes the step.
    pub(super) broken: u64,
}

/// What an exit requires of one peer: the vote or acknowledgement that the peer must have sent for the step to be
/// possible.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct Need {
    pub(super) block: Block,
    /// The part of the server's link to the peer that the step relies on.
    pub(super) link: Link,
    /// How much of the step's commit the peer has acknowledged.
    pub(super) share: Share,
    /// Whether the peer has confirmed the read that the step serves, by being in this term after the read began.
    pub(super) confirms: bool,
}

/// A server's share of a commit: whether it has acknowledged none, part or all of the entries that one step commits.
/// `Part` is used only if the step also changes the voters, because two different quorums may then have been counted.
/// In any other step, a server that has only some of the entries gets `Nothing`.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) enum Share {
    #[default]
    Nothing,
    Part,
    All,
}
