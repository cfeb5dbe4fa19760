//! What a step owes so that a leader is elected, and stays.

use std::mem::discriminant;

use raft_core::{Effect, Input, Message, Node, NodeId, Role};
use raft_view::obligations::is_quorum;
use raft_view::obligations::whole_log::{configurations, last, up_to};

use super::step::{
    Kept, Step, has_sticky_leader, has_uncommitted_members, is_idle, is_in_contact, is_voter,
    leadership, sent,
};
use crate::well_formed::need;

fn resets_timer(step: &Step<'_>) -> bool {
    step.effects.iter().any(|effect| matches!(effect, Effect::ResetElectionTimer))
}

fn is_vote(message: &Message) -> bool {
    matches!(message, Message::RequestVoteReply(reply) if reply.granted)
}

fn grants_vote(step: &Step<'_>) -> bool {
    step.received().is_some_and(|(from, _)| sent(step.effects, from).any(is_vote))
}

/// Returns whether the server begins to ask for votes or pre-votes.
fn campaigns(step: &Step<'_>) -> bool {
    match step.after.role {
        Role::Candidate { .. } => step.after.current_term > step.before.current_term,
        Role::PreCandidate { .. } => {
            let sends = || step.effects.iter().any(|effect| matches!(effect, Effect::Send { .. }));
            matches!(step.input, Input::ElectionTimeout)
                && (step.after.role != step.before.role || sends())
        }
        Role::Follower { .. } | Role::Leader(_) => false,
    }
}

pub(super) fn timer_runs_out(step: &Step<'_>) -> Kept {
    let Step { before, after, .. } = step;
    if matches!(step.input, Input::LeaderSilent) {
        return need(!is_in_contact(after), "the server stays in contact with a silent leader");
    }
    let puts_off = resets_timer(step) || (is_in_contact(after) && !is_in_contact(before));
    // A leader has no election timer, and a server returns to being a follower only once for each attempt.
    let keeps_role = discriminant(&before.role) == discriminant(&after.role);
    if !puts_off || !keeps_role || leadership(after).is_some() {
        return Ok(());
    }
    match step.input {
        Input::Receive { .. } if step.is_rejected() => {
            Err("the server puts off its election for a message that it rejects")
        }
        Input::Receive { message: Message::RequestVote(_), .. } => need(
            grants_vote(step),
            "the server puts off its election for a candidate that it does not vote for",
        ),
        Input::Receive { message: Message::PreVote(_), .. } => {
            Err("the server puts off its election for a pre-candidate")
        }
        Input::Receive {
            message:
                request @ (Message::AppendEntries(_)
                | Message::InstallSnapshot(_)
                | Message::TimeoutNow(_)),
            ..
        } => need(
            request.term() >= before.current_term,
            "the server puts off its election for the leader of an earlier term",
        ),
        // These answer what the server has asked for, so they come to an end.
        Input::Receive { .. }
        | Input::Durable { .. }
        | Input::Applied { .. }
        | Input::SnapshotTaken { .. }
        | Input::ElectionTimeout => Ok(()),
        _ => Err("the server puts off its election for a client or another timer"),
    }
}

pub(super) fn timer_is_reset(step: &Step<'_>) -> Kept {
    let Step { before, after, .. } = step;
    if leadership(after).is_some() {
        return Ok(());
    }
    let has_new_vote =
        (before.current_term, before.voted_for) != (after.current_term, after.voted_for);
    let otherwise = if leadership(before).is_some() {
        "the server steps down without starting its election timer"
    } else if step.heard_leader().is_some() {
        need(
            is_in_contact(after) || !has_sticky_leader(after),
            "the server hears from its leader, and does not count that as contact",
        )?;
        "the server hears from its leader, and does not reset its election timer"
    } else if campaigns(step) {
        "the server campaigns without resetting its election timer"
    } else if has_new_vote && grants_vote(step) {
        "the server grants a vote without resetting its election timer"
    } else {
        return Ok(());
    };
    need(step.soon(|_, effects| effects.contains(&Effect::ResetElectionTimer)), otherwise)
}

/// Returns whether the server may ignore candidates, because it leads or hears from its leader.
fn is_led(node: &Node) -> bool {
    is_in_contact(node) || (leadership(node).is_some() && has_sticky_leader(node))
}

pub(super) fn later_term_is_adopted(step: &Step<'_>) -> Kept {
    let Step { before, after, .. } = step;
    let Some((from, message)) = step.received().filter(|it| it.1.term() > after.current_term)
    else {
        return Ok(());
    };
    let members = &before.membership;
    let is_needed = match (message, &before.role) {
        (Message::AppendEntries(_) | Message::InstallSnapshot(_), _) => true,
        (Message::RequestVote(_), _) => is_idle(before) && !is_led(before),
        (Message::RequestVoteReply(_), Role::Candidate { .. })
        | (Message::PreVoteReply(_), Role::PreCandidate { .. }) => is_voter(members, from),
        (Message::AppendEntriesReply(_) | Message::InstallSnapshotReply(_), Role::Leader(it)) => {
            it.followers.contains_key(&from)
        }
        _ => false,
    };
    need(!is_needed, "the server learns of a later term, and stays in its own")
}

/// Returns whether the server votes in the latest configuration that it knows to be committed, or in a later one.
fn may_be_needed(step: &Step<'_>) -> bool {
    let (id, committed) = (step.before.config.id, up_to(step.log, step.before.commit_index));
    let founds = step.before.config.voters.contains(&id);
    configurations(committed).next_back().map_or(founds, |it| is_voter(it, id))
        || configurations(&step.log[committed.len()..]).any(|it| is_voter(it, id))
}

pub(super) fn timeout_starts_election(step: &Step<'_>) -> Kept {
    let Step { before, after, .. } = step;
    let (id, has_new_term) = (before.config.id, after.current_term > before.current_term);
    let is_transfer = matches!(step.received(), Some((_, Message::TimeoutNow(_))));
    match (step.input, &before.role) {
        (Input::ElectionTimeout, Role::Follower { in_contact: true, .. } | Role::Leader(_)) => {}
        (Input::ElectionTimeout, _) if is_idle(before) && may_be_needed(step) => need(
            campaigns(step) || leadership(after).is_some(),
            "the server starts no election although its election timer has run out",
        )?,
        (Input::Receive { message: Message::TimeoutNow(it), .. }, Role::Follower { .. })
            if it.term == before.current_term
                && is_idle(before)
                && before.membership.voters.contains(&id) =>
        {
            need(has_new_term, "the server does not start its election at once at TimeoutNow")?;
        }
        _ => {}
    }
    if !campaigns(step) {
        return Ok(());
    }
    let asks = |message: &Message| match message {
        Message::RequestVote(it) => {
            it.leadership_transfer || !is_transfer || !after.config.stability.check_quorum
        }
        Message::PreVote(it) => !has_new_term && it.last_log == last(step.log),
        _ => false,
    };
    let members = &after.membership;
    let mut others = members.voters.iter().chain(&members.old_voters).filter(|it| **it != id);
    need(
        others.all(|voter| step.soon_sends(*voter, asks)),
        "the server campaigns without sending every voter a request that it could grant",
    )
}

pub(super) fn vote_is_granted(step: &Step<'_>) -> Kept {
    let before = step.before;
    let Some((from, message)) = step.received().filter(|_| is_idle(before)) else { return Ok(()) };
    let term = before.current_term;
    match message {
        Message::RequestVote(request) if request.last_log >= last(step.log) => {
            let is_leaderless = matches!(before.role, Role::Follower { leader: None, .. });
            let is_free = is_leaderless && before.voted_for.is_none_or(|it| it == from);
            let is_due = (request.term > term || (request.term == term && is_free))
                && (!is_led(before) || (request.leadership_transfer && request.term > term));
            need(
                !is_due || step.soon_sends(from, is_vote),
                "the server withholds a free vote from a candidate whose log is up-to-date",
            )
        }
        Message::PreVote(request) if before.config.stability.pre_vote && !is_led(before) => {
            let is_stale = request.term < term;
            let answers = |message: &Message| {
                matches!(message, Message::PreVoteReply(reply)
                    if if is_stale { reply.term == term } else { reply.granted && reply.request_term == request.term })
            };
            let otherwise = if is_stale {
                "the server does not tell its term to a pre-candidate of an earlier one"
            } else {
                "the server has no leader, and withholds a pre-vote from a log that is up-to-date"
            };
            need(request.last_log < last(step.log) || step.soon_sends(from, answers), otherwise)
        }
        _ => Ok(()),
    }
}

/// Returns the server whose vote or pre-vote arrives in this step.
fn new_supporter(step: &Step<'_>) -> Option<NodeId> {
    let (before, own) = (step.before, step.before.config.id);
    let term = before.current_term;
    match (step.input, &before.role) {
        (
            Input::Receive { from, message: Message::RequestVoteReply(it) },
            Role::Candidate { .. },
        ) => (it.granted && it.term == term).then_some(*from),
        (
            Input::Receive { from, message: Message::PreVoteReply(it) },
            Role::PreCandidate { .. },
        ) => (it.granted && it.request_term == term).then_some(*from),
        (Input::Durable { mark }, Role::Candidate { .. }) => {
            before.disk.unsynced_vote.filter(|vote| vote <= mark).map(|_| own)
        }
        (Input::ElectionTimeout, _) => {
            (campaigns(step) && matches!(step.after.role, Role::PreCandidate { .. })).then_some(own)
        }
        _ => None,
    }
}

pub(super) fn majority_wins(step: &Step<'_>) -> Kept {
    let (before, members) = (step.before, &step.before.membership);
    let Some(supporter) = new_supporter(step).filter(|it| is_voter(members, *it)) else {
        return Ok(());
    };
    let counted = |node: &Node| match &node.role {
        Role::Candidate { .. } if node.current_term > before.current_term => Ok(()),
        Role::Candidate { votes } | Role::PreCandidate { pre_votes: votes } => {
            need(votes.contains(&supporter), "the server does not count a vote of its term")?;
            let has_won = is_quorum(members, |id| votes.contains(&id));
            need(!has_won, "the server has the votes of a majority, and does not go on")
        }
        Role::Leader(_) => Ok(()),
        Role::Follower { .. } => Err("the server gets a vote, and gives up its campaign"),
    };
    if step.soon(|node, _| counted(node).is_ok()) { Ok(()) } else { counted(step.after) }
}

pub(super) fn leader_stays_with_quorum(step: &Step<'_>) -> Kept {
    let Step { before, after, .. } = step;
    let Some(led) = leadership(before) else { return Ok(()) };
    let (id, checks) = (before.config.id, before.config.stability.check_quorum);
    let is_check = checks && matches!(step.input, Input::CheckQuorum);
    let is_deserted =
        is_check && !is_quorum(&before.membership, |it| it == id || led.answered.contains(&it));
    let Some(leads) = leadership(after) else {
        let transfers_leadership =
            led.transfer.is_some() || matches!(step.input, Input::TransferLeadership { .. });
        let is_removed = !is_voter(&after.membership, id) && !has_uncommitted_members(after);
        return need(
            after.current_term > before.current_term
                || is_deserted
                || transfers_leadership
                || is_removed,
            "the leader steps down without a reason",
        );
    };
    need(
        !is_deserted || led.transfer.is_some(),
        "the leader stays although no majority has answered since its last check",
    )?;
    need(
        !is_check || leads.answered.is_empty(),
        "the leader counts the same answers for two checks of its quorum",
    )?;
    let is_counted = |voter: &NodeId| {
        !checks || !is_voter(&after.membership, *voter) || leads.answered.contains(voter)
    };
    need(
        step.heard_follower().iter().all(is_counted)
            && (is_check || led.answered.iter().all(is_counted)),
        "the leader does not count a voter's answer for the next check of its quorum",
    )
}
