//! Ghost variables: bookkeeping that the search adds to a server's state, and that raft-core never sees.
//!
//! A cell combines the servers' states freely, so it may pair a leader that has counted a vote with a peer that never
//! voted. To rule out such pairs, a state has a *link* for each peer. The link records the votes, vote requests and
//! acknowledgements that the server has sent to that peer in the current term. It also records the peer's messages that
//! the server has *relied on*: the messages that changed the server, or made it grant its vote.
//!
//! In a real run, a server relies only on messages that its peer has sent, so the search discards the combinations that
//! contradict this. It is always sound to record fewer messages as relied on, or more as sent, because fewer
//! combinations are then discarded.

use raft_core::{AppendOutcome, InstallOutcome, Message, Role};
use raft_trace::Envelope;

use crate::cluster::place;
use crate::cluster::server::Server;
pub(super) use crate::config::MAX_LAYERED_SERVERS as MAX_SERVERS;

/// A server's ghost variables for one peer. A server also has a link to itself, in which some fields describe the
/// server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct Link {
    /// Whether the peer has won this term. In the link to itself: whether the server has won it.
    pub(super) is_winner: bool,
    /// The highest [`rank`] of a vote request that the server has sent to the peer, or 0 if it has sent none.
    pub(super) asked: u16,
    /// The highest [`rank`] of a vote request from the peer that the server has granted, or 0 if it has granted none.
    pub(super) heard: u16,
    /// Whether the server has sent its vote to the peer.
    pub(super) granted: bool,
    /// Whether the server has counted the peer's vote.
    pub(super) counted: bool,
    /// The highest log index that the server has acknowledged to the peer.
    pub(super) acked: u8,
    /// The highest log index that the peer has acknowledged, in a reply that changed the server.
    pub(super) credited: u8,
    /// The latest read that the peer has confirmed: the server has relied on a message that the peer sent after this
    /// read began. In a leader's link to itself: the latest read that the leader has accepted.
    pub(super) confirmed: u8,
    /// Used only in a candidate's link to itself, with a queued disk: how many more writes must be reported durable
    /// before the real server would send its vote requests. The search sends them early (see `prophecy`), so it
    /// delivers no vote to the candidate until this count is 0.
    pub(super) waits: u8,
}

impl Link {
    /// Returns whether the peer, whose link to this server is `other`, has sent everything that this server has relied
    /// on.
    pub(super) fn is_backed_by(self, other: Link) -> bool {
        self.heard <= other.asked && self.counted <= other.granted && self.credited <= other.acked
    }

    /// Records a message that the server sends to the peer.
    pub(super) fn send(&mut self, message: &Message) {
        self.asked = self.asked.max(rank(message));
        self.granted |= is_grant(message);
        self.acked = self.acked.max(acknowledged(message));
    }

    /// Records that the server has received a message of the current term from the peer. `after_read` is the latest
    /// read that is known to have begun before the message was sent.
    pub(super) fn receive(&mut self, message: &Message, after_read: u8, response: Response) {
        if response.grants_vote {
            self.heard = self.heard.max(rank(message));
        }
        if response.changes_server {
            self.counted |= is_grant(message);
            self.credited = self.credited.max(acknowledged(message));
            self.confirmed = self.confirmed.max(after_read);
        }
    }
}

/// How a server has reacted to a message. If both fields are false, the server has not relied on the message.
#[derive(Clone, Copy)]
pub(super) struct Response {
    pub(super) grants_vote: bool,
    pub(super) changes_server: bool,
}

/// A server's link to each server, by place.
pub(super) type Ghost = [Link; MAX_SERVERS];

/// A server in the current term, with its ghost variables.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct State {
    pub(super) server: Server,
    pub(super) ghost: Ghost,
}

impl State {
    pub(super) fn knows_winner(&self) -> bool {
        self.ghost.iter().any(|it| it.is_winner)
    }

    /// Resets the ghost variables that can no longer rule out a combination, so that fewer states differ.
    ///
    /// Once the winner is known, a link keeps only whether there was a vote request, and not the request's `rank`. The
    /// exception is a configuration with membership changes (`has_changes`). There, only the ranks rule out a second
    /// winner, so they are kept in the links between two servers that have not won.
    pub(super) fn forget(&mut self, has_changes: bool) {
        let (server, knows_winner) = (&self.server, self.knows_winner());
        let has_won = self.ghost[place(server.id)].is_winner;
        let campaigns = server.node().is_some_and(|it| matches!(it.role, Role::Candidate { .. }));
        let own_vote = server.node().and_then(|it| it.disk.unsynced_vote).filter(|_| campaigns);
        for link in &mut self.ghost {
            link.counted &= campaigns;
            link.waits = link.waits.min(own_vote.map_or(0, |it| saturated(it.0)));
            if !server.is_leader() {
                (link.credited, link.confirmed) = (0, 0);
            }
            if knows_winner && (link.is_winner || has_won || !has_changes) {
                (link.asked, link.heard) = (u16::MAX * link.asked.min(1), link.heard.min(1));
            }
        }
    }
}

/// Returns the *rank* of a vote request: a positive number that is higher if the candidate's log is more up to date.
/// Returns 0 for any other message.
fn rank(message: &Message) -> u16 {
    let Message::RequestVote(request) = message else { return 0 };
    let rank = request.last_log.term.0.saturating_mul(64).saturating_add(request.last_log.index.0);
    u16::try_from(rank).unwrap_or(u16::MAX).saturating_add(1)
}

pub(super) fn is_grant(message: &Message) -> bool {
    matches!(message, Message::RequestVoteReply(reply) if reply.granted)
}

pub(super) fn grants_vote(sent: &[Envelope], to: usize) -> bool {
    sent.iter().any(|it| place(it.to) == to && is_grant(&it.message))
}

/// Returns the log index up to which a message acknowledges entries, or 0 if it acknowledges none.
pub(super) fn acknowledged(message: &Message) -> u8 {
    let index = match message {
        Message::AppendEntriesReply(reply) => match reply.outcome {
            AppendOutcome::Matched { match_index } => match_index.0,
            AppendOutcome::Conflict { .. } | AppendOutcome::StaleTerm => 0,
        },
        Message::InstallSnapshotReply(reply) => match reply.outcome {
            InstallOutcome::Covered { last_included_index } => last_included_index.0,
            InstallOutcome::StaleTerm => 0,
        },
        _ => 0,
    };
    saturated(index)
}

pub(super) fn saturated(number: u64) -> u8 {
    u8::try_from(number).unwrap_or(u8::MAX)
}
