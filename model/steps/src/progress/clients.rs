//! What a step owes to clients and operators.

use std::collections::BTreeSet;

use raft_core::{
    Effect, Input, MembershipRefusal, Message, Node, NodeId, Pace, Payload, ReadId, ReadRefusal,
    Role, TransferRefusal,
};

use super::step::{Kept, Step, has_sticky_leader, is_idle, is_of_own_term, leadership, sent};
use crate::well_formed::need;

fn is_refusal(effect: &Effect) -> bool {
    matches!(
        effect,
        Effect::ProposalRefused { .. }
            | Effect::ReadRefused { .. }
            | Effect::TransferRefused { .. }
            | Effect::MembershipRefused { .. }
    )
}

pub(super) fn request_gets_reply(step: &Step<'_>) -> Kept {
    let Step { before, after, effects, .. } = step;
    need(reads_wait_or_end(step), "a read neither waits nor gets a reply")?;
    let target = leadership(after).and_then(|it| it.transfer);
    let first = before.log.last_index().next();
    let appended = || after.log.entries_from(first, usize::MAX).iter().map(|entry| &entry.payload);
    match step.input {
        Input::Propose { .. }
        | Input::Read { .. }
        | Input::TransferLeadership { .. }
        | Input::ChangeMembers { .. }
            if effects.iter().any(is_refusal) =>
        {
            need(names_leader(step), "the server refuses a request without naming its leader")
        }
        Input::Propose { commands } if !commands.is_empty() => {
            let is_appended =
                commands.iter().map(|it| Payload::Command(it.clone())).eq(appended().cloned());
            need(is_appended, "a command is neither appended nor refused")?;
            need(
                effects.contains(&Effect::Proposed { first, term: after.current_term }),
                "a client is not told the index and term of its command",
            )
        }
        Input::TransferLeadership { to } => {
            let is_asked = sent(effects, *to).any(|it| matches!(it, Message::TimeoutNow(_)));
            let leads_already = *to == after.config.id && leadership(after).is_some();
            need(
                target == Some(*to) || is_asked || leads_already,
                "a transfer is neither begun nor refused",
            )
        }
        Input::EndTransfer => need(
            target.is_none() || target != leadership(before).and_then(|it| it.transfer),
            "the leader goes on with a transfer whose time is up",
        ),
        Input::ChangeMembers { voters, learners, .. } => need(
            leadership(before).is_some()
                && (&after.membership.voters, &after.membership.learners) == (voters, learners),
            "a membership change is neither begun nor refused",
        ),
        _ => Ok(()),
    }
}

fn reads_wait_or_end(step: &Step<'_>) -> bool {
    fn waiting(node: &Node) -> impl Iterator<Item = ReadId> {
        leadership(node).into_iter().flat_map(|it| &it.reads).map(|read| read.id)
    }
    let new = if let Input::Read { id } = step.input { Some(*id) } else { None };
    let has_reply = |read: ReadId| {
        step.effects.iter().any(|effect| {
            matches!(effect, Effect::ReadReady { id, .. } | Effect::ReadRefused { id, .. } if *id == read)
        })
    };
    let mut reads = waiting(step.before).chain(new);
    reads.all(|read| waiting(step.after).any(|it| it == read) || has_reply(read))
}

/// Returns whether a follower that hears from its leader sends the client there (paper, section 8).
fn names_leader(step: &Step<'_>) -> bool {
    let Role::Follower { leader: known @ Some(_), in_contact } = step.before.role else {
        return true;
    };
    let names = |effect: &Effect| match effect {
        Effect::ProposalRefused { leader }
        | Effect::ReadRefused { reason: ReadRefusal::NotLeader { leader }, .. }
        | Effect::TransferRefused { reason: TransferRefusal::NotLeader { leader }, .. }
        | Effect::MembershipRefused { reason: MembershipRefusal::NotLeader { leader } } => {
            *leader == known
        }
        _ => false,
    };
    (has_sticky_leader(step.before) && !in_contact) || step.effects.iter().any(names)
}

/// Returns whether a leader has nothing in progress, and every follower has its whole log.
fn is_idle_leader(node: &Node) -> bool {
    let Some(leads) = leadership(node) else { return false };
    let (last, members) = (node.log.last_index(), &node.membership);
    let is_caught_up = |(id, it): (&NodeId, &raft_core::Progress)| {
        let has_answered = leads.answered.contains(id) || !node.config.stability.check_quorum;
        it.match_index == last && it.pace == Pace::Replicate && has_answered
    };
    is_idle(node)
        && node.commit_index == last
        && is_of_own_term(node, last)
        && leads.reads.is_empty()
        && leads.transfer.is_none()
        && members.old_voters.is_empty()
        && members.voters.contains(&node.config.id)
        && leads.followers.iter().all(is_caught_up)
}

/// Returns whether a change is one that every Raft with learners makes: it keeps the leader, promotes only a learner,
/// and concerns one server.
fn is_plain_change(node: &Node, voters: &BTreeSet<NodeId>, learners: &BTreeSet<NodeId>) -> bool {
    let now = &node.membership;
    let changed = voters.symmetric_difference(&now.voters);
    let changed: BTreeSet<_> =
        changed.chain(learners.symmetric_difference(&now.learners)).collect();
    changed.len() == 1
        && voters.contains(&node.config.id)
        && voters.is_disjoint(learners)
        && voters.difference(&now.voters).all(|it| now.learners.contains(it))
}

pub(super) fn idle_leader_accepts(step: &Step<'_>) -> Kept {
    let before = step.before;
    if !step.effects.iter().any(is_refusal) || !is_idle_leader(before) {
        return Ok(());
    }
    match step.input {
        // A leader may limit its uncommitted entries, but not to none.
        Input::Propose { commands } => {
            need(commands.len() != 1, "an idle leader refuses a command")
        }
        Input::Read { .. } => {
            need(before.config.limits.reads == 0, "an idle leader refuses a read")
        }
        Input::TransferLeadership { to } => need(
            *to == before.config.id || !before.membership.voters.contains(to),
            "an idle leader refuses to hand over to a voter that has its whole log",
        ),
        Input::ChangeMembers { voters, learners, .. } => need(
            !is_plain_change(before, voters, learners),
            "an idle leader refuses to add, promote, demote or remove one server",
        ),
        _ => Ok(()),
    }
}
