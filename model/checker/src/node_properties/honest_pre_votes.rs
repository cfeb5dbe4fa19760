//! **Pre-votes are honest** (thesis, section 9.6): a server grants a pre-vote if it would vote for the sender now, had
//! the sender started a real election.
//!
//! Exactly:
//!
//! - A server grants a pre-vote only if it would grant a RequestVote for the next term with the same log, were pre-vote
//!   and check quorum off. It refuses only if it would refuse that RequestVote, or if its term is higher than the
//!   sender's.
//! - A PreVote does not change the state of its receiver.
//! - A reply to a PreVote from another term is not counted, and does not start an election.
//!
//! Witness: a server that is in contact with its leader refused a pre-vote.

use raft_core::{
    Effect, Input, LeaderStability, Message, Node, NodeId, Paper, PreVote, RequestVote, Role,
};
use raft_trace::{Action, Envelope};
use raft_view::protocol::{Memory, Protocol as _};

use crate::cluster::server::Server;

/// Returns whether a step violates the property: it answers a PreVote wrongly, changes state on a PreVote, or counts a
/// reply from another term.
pub fn broken(before: &Server, after: &Server, action: &Action, sent: &[Envelope]) -> bool {
    failed_clause(before, after, action, sent).is_some()
}

pub(crate) fn failed_clause(
    before: &Server,
    after: &Server,
    action: &Action,
    sent: &[Envelope],
) -> Option<&'static str> {
    let (node, process_after) = (before.node()?, after.process.as_ref()?);
    let node_after = &process_after.node;
    match action {
        Action::Deliver(Envelope { from, message: Message::PreVote(request), .. }) => {
            let waiting = process_after.outbox.iter().map(|(_, envelope)| envelope);
            let answers: Vec<bool> =
                sent.iter().chain(waiting).filter_map(granted(*from)).collect();
            if !std::ptr::eq(node, node_after) && node != node_after {
                return Some("a PreVote changes the server that answers it");
            }
            dishonest(node, *from, request, &answers).then(|| match answers.first() {
                None => "a PreVote gets no answer",
                Some(true) => "the server grants a pre-vote, but would not vote for the sender",
                Some(false) => "the server refuses a pre-vote, but would vote for the sender",
            })
        }
        Action::Deliver(Envelope { message: Message::PreVoteReply(reply), .. }) => {
            let counts = pre_votes(node_after) > pre_votes(node)
                || (matches!(node.role, Role::PreCandidate { .. })
                    && matches!(node_after.role, Role::Candidate { .. }));
            (counts && reply.request_term != node.current_term)
                .then_some("an answer to a PreVote of another term is counted")
        }
        _ => None,
    }
}

fn granted(to: NodeId) -> impl Fn(&Envelope) -> Option<bool> {
    move |envelope| match &envelope.message {
        Message::PreVoteReply(reply) if envelope.to == to => Some(reply.granted),
        _ => None,
    }
}

fn dishonest(node: &Node, from: NodeId, request: &PreVote, answers: &[bool]) -> bool {
    let would = would_vote(node, from, request);
    let later = node.current_term > request.term;
    // The outbox may still hold replies to earlier requests, so one correct reply is enough.
    answers.is_empty()
        || answers.iter().all(|granted| if *granted { later || !would } else { !later && would })
}

fn would_vote(node: &Node, from: NodeId, request: &PreVote) -> bool {
    let mut node = node.clone();
    node.config.stability = LeaderStability::default();
    let message = Message::RequestVote(RequestVote {
        term: request.term.next(),
        last_log: request.last_log,
        leadership_transfer: false,
    });
    let mut effects = Vec::new();
    Paper.step(&mut node, &mut Memory::new(), Input::Receive { from, message }, &mut effects);
    effects.iter().any(|effect| {
        matches!(effect, Effect::Send { message: Message::RequestVoteReply(reply), .. } if reply.granted)
    })
}

fn pre_votes(node: &Node) -> usize {
    match &node.role {
        Role::PreCandidate { pre_votes } => pre_votes.len(),
        _ => 0,
    }
}

/// Returns whether a server in contact with its leader receives a PreVote.
pub fn witnessed(before: &Node, action: &Action) -> bool {
    let asked = matches!(action, Action::Deliver(Envelope { message: Message::PreVote(_), .. }));
    asked && matches!(before.role, Role::Follower { in_contact: true, .. })
}
