//! Ghost variables: what a server has sent to each peer in the current term, and what it has received and relied on.
//!
//! In a real run, a server never relies on more than its peer has sent. The search uses that to discard combinations of
//! states. So it is always sound to lower a received value or to raise a sent one: that only discards less.

use raft_core::{AppendOutcome, InstallOutcome, Message, Role};
use raft_trace::Envelope;

use crate::cluster::place;
use crate::cluster::server::Server;
pub(super) use crate::config::MAX_LAYERED_SERVERS as MAX_SERVERS;

/// A server's ghost variables for one peer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct Link {
    /// Whether the peer has won this term. In the server's link to itself: whether it has.
    pub(super) is_winner: bool,
    /// The [`rank`] of the request for a vote that was sent to the peer, and of the one that was granted to it.
    pub(super) asked: u16,
    pub(super) heard: u16,
    /// Whether a vote was sent to the peer, and whether its vote was counted.
    pub(super) granted: bool,
    pub(super) counted: bool,
    /// The highest index that was acknowledged to the peer, and the highest that it has acknowledged.
    pub(super) acked: u8,
    pub(super) credited: u8,
    /// The latest read after whose start the peer has sent a message. In a leader's link to itself: its latest read.
    pub(super) confirmed: u8,
    /// In a candidate's link to itself: of how many writes it has to hear before its requests for votes really leave. No vote
    /// reaches it before that.
    pub(super) waits: u8,
}

impl Link {
    /// Returns whether the other end has sent all that this end has relied on.
    pub(super) fn is_backed_by(self, other: Link) -> bool {
        self.heard <= other.asked && self.counted <= other.granted && self.credited <= other.acked
    }

    pub(super) fn send(&mut self, message: &Message) {
        self.asked = self.asked.max(rank(message));
        self.granted |= is_grant(message);
        self.acked = self.acked.max(acknowledged(message));
    }

    /// Records a message of the current term from the peer, which was sent after the start of the read `after_read`.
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

/// What a server has done with a message. If it is neither, the server has not relied on the message.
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

    /// Forgets the ghost variables that no longer discard anything, so that fewer states differ. With membership changes,
    /// only the ranks of the requests rule out a second winner, so they are kept among the other servers.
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

/// Orders requests for a vote by how up-to-date their logs are. It is 0 for other messages.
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
