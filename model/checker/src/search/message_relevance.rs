//! A state-space reduction for the unbounded network model, where every sent message stays deliverable forever. It
//! classifies a message as dead (it can no longer affect its receiver) or as equivalent to a simpler message, and the
//! search removes such messages.
//!
//! The rules compare a message with the receiver's disk, because a crash can undo its volatile state. Each rule is a
//! claim about all future states, and the search validates these claims against the code that it has explored.

use raft_core::{
    AppendEntries, AppendOutcome, Index, InstallOutcome, LogPosition, Message, RequestVote, Role,
    Term, TermAt,
};
use raft_explore::Relevance;
use raft_trace::{DiskMode, Envelope};

use crate::cluster::server::Server;
use crate::config::BoundedConfig;

/// Decides whether a message can still affect its receiver.
pub(crate) fn relevance(
    config: &BoundedConfig,
    message: &Envelope,
    receiver: &Server,
) -> Relevance<Envelope> {
    match &message.message {
        // The reply to a pre-vote echoes the term of the request, so no other request is equivalent to it. `TimeoutNow`
        // messages are few. They are kept so that the search sees servers refuse the stale ones.
        Message::PreVote(_) | Message::TimeoutNow(_) | Message::Variant { .. } => Relevance::Live,
        Message::RequestVote(_) | Message::AppendEntries(_) | Message::InstallSnapshot(_) => {
            relevance_of_request(config, message, receiver)
        }
        reply if reply.term() > receiver.disk.current_term || is_awaited(reply, receiver) => {
            Relevance::Live
        }
        _ => Relevance::Dead,
    }
}

fn relevance_of_request(
    config: &BoundedConfig,
    message: &Envelope,
    receiver: &Server,
) -> Relevance<Envelope> {
    // With a queued disk, a reply waits in the server's outbox, so the server's state reveals which request it
    // received.
    if config.settings.disk == DiskMode::Queued {
        return Relevance::Live;
    }
    // The receiver refuses every request of an older term, and once it has voted, every other candidate. The refusal
    // carries only its own term.
    let is_stale = message.message.term() < receiver.disk.current_term;
    if is_stale || is_late_candidate(message, receiver) {
        return Relevance::Refused(least_request(message));
    }
    match &message.message {
        Message::AppendEntries(request) if has_entries(receiver, request) => {
            let heartbeat = Message::AppendEntries(heartbeat_after(request));
            Relevance::Like(Envelope { message: heartbeat, ..*message })
        }
        _ => Relevance::Live,
    }
}

/// Returns whether a message requests a vote in the receiver's term after the receiver has voted for another server.
fn is_late_candidate(message: &Envelope, receiver: &Server) -> bool {
    let disk = &receiver.disk;
    matches!(message.message, Message::RequestVote(_))
        && message.message.term() == disk.current_term
        && disk.voted_for.is_some_and(|candidate| candidate != message.from)
}

/// Returns the representative of all refused requests from this sender: the smallest request that it could have sent.
fn least_request(message: &Envelope) -> Envelope {
    let last_log = LogPosition { term: Term::ZERO, index: Index::ZERO };
    let request = RequestVote { term: Term(1), last_log, leadership_transfer: false };
    Envelope { from: message.from, to: message.to, message: Message::RequestVote(request) }
}

/// Returns whether a server has all entries of a request, and will keep them for the rest of the term. It keeps them if
/// its log ends with an entry of the leader's term, because its log is then a prefix of the leader's.
fn has_entries(
    receiver: &Server,
    AppendEntries { term, prev_log, entries, .. }: &AppendEntries,
) -> bool {
    let log = &receiver.disk.log;
    let terms = std::iter::once(prev_log.term).chain(entries.iter().map(|entry| entry.term));
    log.last().term == *term
        && terms.enumerate().all(|(offset, term)| match log.term_at(prev_log.index.plus(offset)) {
            TermAt::Present(present) => present == term,
            TermAt::Compacted => true,
            TermAt::Beyond => false,
        })
}

/// Returns the heartbeat that a leader sends after the entries of a request.
fn heartbeat_after(request: &AppendEntries) -> AppendEntries {
    let AppendEntries { term, prev_log, entries, leader_commit, read_round } = request;
    let last = LogPosition {
        term: entries.last().map_or(prev_log.term, |entry| entry.term),
        index: prev_log.index.plus(entries.len()),
    };
    AppendEntries {
        term: *term,
        prev_log: last,
        entries: Vec::new(),
        leader_commit: (*leader_commit).min(last.index),
        read_round: *read_round,
    }
}

/// Returns whether the receiver can still act on this reply. A vote matters to the candidate of its term, and a
/// follower's reply to the leader. A server that has left such a role never returns to it within the term. Any other
/// server learns only the term from a reply, and the refusal of a stale request never carries more than that.
fn is_awaited(reply: &Message, receiver: &Server) -> bool {
    let role =
        receiver.node().filter(|node| node.current_term == reply.term()).map(|node| &node.role);
    // A candidate can still become the leader.
    let can_lead = matches!(role, Some(Role::Candidate { .. } | Role::Leader(_)));
    match reply {
        // A server can become a pre-candidate any number of times within one term.
        Message::PreVoteReply(reply) => reply.request_term >= receiver.disk.current_term,
        Message::RequestVoteReply(reply) => {
            reply.granted && matches!(role, Some(Role::Candidate { .. }))
        }
        Message::AppendEntriesReply(reply) => can_lead && reply.outcome != AppendOutcome::StaleTerm,
        Message::InstallSnapshotReply(reply) => {
            can_lead && reply.outcome != InstallOutcome::StaleTerm
        }
        _ => false,
    }
}
