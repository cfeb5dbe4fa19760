//! Recognises a sequence of one server's inputs that only a follower with a damaged disk can cause.
//!
//! Two paths may lead to one state of the model, and an input that follows one need not be possible after the other. A
//! refusal of entries can arrive after their acknowledgement. But if it returns a read round that began after the
//! acknowledgement had arrived, it was sent later, and the follower has lost them. The model excludes that. Production
//! sends the entries again, and is right to differ.

use raft_checker::cluster::server::Server;
use raft_core::{AppendEntriesReply, AppendOutcome, Index, Message, NodeId, Paper, Role};
use raft_trace::{Action, Settings};

/// Returns whether one of the actions that follow the path of a server denies an earlier acknowledgement.
pub(crate) fn denies_an_acknowledgement(
    settings: &Settings,
    id: NodeId,
    path: &[Action],
    following: &[Action],
) -> bool {
    if !following.iter().filter_map(refusal).any(|(_, reply, _)| reply.read_round.0 > 0) {
        return false;
    }
    let (mut server, mut earlier) = (Server::boot(settings, &Paper, id), Vec::new());
    for (step, action) in path.iter().chain(following).enumerate() {
        if step >= path.len() && earlier.iter().any(|leader| denies(action, leader)) {
            return true;
        }
        earlier.push(server.clone());
        // An impossible action is reported when it is tried.
        let _ = server.run(settings, &Paper, action);
    }
    false
}

/// Returns whether an action refuses, in a later round, entries whose acknowledgement the leader has.
fn denies(action: &Action, leader: &Server) -> bool {
    let (Some((from, reply, has)), Some(process)) = (refusal(action), &leader.process) else {
        return false;
    };
    let Role::Leader(leadership) = &process.node.role else { return false };
    reply.term == process.node.current_term
        && reply.read_round > leadership.read_round
        && leadership.followers.get(&from).is_some_and(|progress| has < progress.match_index)
}

/// Returns the sender of a refusal, the refusal, and the last index at which its log may agree.
fn refusal(action: &Action) -> Option<(NodeId, &AppendEntriesReply, Index)> {
    let Action::Deliver(envelope) = action else { return None };
    let Message::AppendEntriesReply(reply) = &envelope.message else { return None };
    let AppendOutcome::Conflict { hint, .. } = reply.outcome else { return None };
    Some((envelope.from, reply, hint.index))
}

#[cfg(test)]
mod tests {
    use raft_checker::config::Catalog;
    use raft_core::{LogPosition, ReadId, ReadRound, RequestVoteReply, Term};
    use raft_trace::Envelope;

    use super::*;

    const LEADER: NodeId = NodeId(1);
    const READ: Action = Action::Read { server: LEADER, id: ReadId(1) };

    fn from_follower(message: Message) -> Action {
        Action::Deliver(Envelope { from: NodeId(2), to: LEADER, message })
    }

    fn reply(outcome: AppendOutcome, round: u64) -> Action {
        let reply = AppendEntriesReply { term: Term(1), outcome, read_round: ReadRound(round) };
        from_follower(Message::AppendEntriesReply(reply))
    }

    fn acknowledgement() -> Action {
        reply(AppendOutcome::Matched { match_index: Index(1) }, 0)
    }

    /// Returns whether a refusal of a round denies something, after an election and two more actions.
    fn is_denial(actions: [Action; 2], round: u64) -> bool {
        let config = Catalog::embedded().unwrap().find("reads-3-rounds").unwrap();
        let vote = RequestVoteReply { term: Term(1), granted: true };
        let election = [
            Action::ElectionTimeout { server: LEADER },
            from_follower(Message::RequestVoteReply(vote)),
        ];
        let hint = LogPosition { term: Term(0), index: Index(0) };
        let refusal = reply(AppendOutcome::Conflict { prev_log_index: Index(1), hint }, round);
        denies_an_acknowledgement(
            &config.settings,
            LEADER,
            &[election, actions].concat(),
            &[refusal],
        )
    }

    #[test]
    fn a_refusal_in_a_round_that_began_after_the_acknowledgement_denies_it() {
        assert!(is_denial([acknowledgement(), READ], 1));
    }

    #[test]
    fn a_refusal_that_may_only_be_late_denies_nothing() {
        assert!(!is_denial([acknowledgement(), READ], 0));
        assert!(!is_denial([READ, acknowledgement()], 1));
    }
}
