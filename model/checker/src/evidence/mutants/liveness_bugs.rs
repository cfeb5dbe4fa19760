//! Mutants that reproduce liveness bugs shipped by real systems: the cluster or a client waits forever.

#![expect(clippy::needless_pass_by_value, reason = "one type of function for every change")]

use raft_core::{
    AppendOutcome, Effect, Index, Input, InstallSnapshot, Message, Node, NodeId, Pace, PendingRead,
    ReadRefusal, Role, Rule, TermAt,
};
use raft_view::properties::Property;

use super::bugs::bug;
use super::{Change, Moment, Mutant, Outcome};

/// Returns the mutants of this module.
pub(super) fn all() -> Vec<Mutant> {
    [timers_and_terms(), sole_voters(), replication(), clients()].into_iter().flatten().collect()
}

fn stall(
    id: &str,
    seen_in: &'static str,
    wrong: &'static str,
    how: fn(&Moment<'_>, Outcome<'_>),
) -> Mutant {
    bug(id, seen_in, wrong).with(Change::After(how))
}

/// Undoes a step, as if the node had ignored the input.
fn ignore(moment: &Moment<'_>, outcome: Outcome<'_>) {
    outcome.node.clone_from(moment.before);
    outcome.effects.clear();
}

fn timers_and_terms() -> Vec<Mutant> {
    vec![
        stall("LV-01", "dotNext#89, raft-rs#14", "a refused vote resets the election timer", any_candidate_resets)
            .breaks(Property::CanRecover)
            .on(&["recover-2-snapshot"]),
        stall("LV-02", "redpanda#30817", "rejected entries do not reset the election timer", rejection_does_not_reset)
            .on(&["recover-3"])
            .survives("the harm needs a repair that takes longer than an election timeout; timer-is-reset finds the step"),
        stall("LV-03", "butaneprotocol/oracles#32", "the leader of an earlier term resets the election timer", any_leader_resets)
            .on(&["recover-3"])
            .survives("the harm needs a link that works one way only; timer-runs-out finds the step"),
        stall("LV-04", "redpanda#31547", "a leader drops a refusal before it looks at its term", drops_refusals)
            .breaks(Property::CanRecover)
            .on(&["stable-leader-3"]),
    ]
}

fn any_candidate_resets(moment: &Moment<'_>, outcome: Outcome<'_>) {
    if matches!(moment.received(), Some(Message::RequestVote(_))) {
        outcome.effects.push(Effect::ResetElectionTimer);
    }
}

fn rejection_does_not_reset(moment: &Moment<'_>, outcome: Outcome<'_>) {
    let rejects = |effect: &Effect| {
        matches!(effect, Effect::Send { message: Message::AppendEntriesReply(reply), .. }
            if matches!(reply.outcome, AppendOutcome::Conflict { .. }))
    };
    if !moment.before.is_leader() && outcome.effects.iter().any(rejects) {
        outcome.effects.retain(|effect| *effect != Effect::ResetElectionTimer);
    }
}

fn any_leader_resets(moment: &Moment<'_>, outcome: Outcome<'_>) {
    if matches!(moment.received(), Some(Message::AppendEntries(_))) {
        outcome.effects.push(Effect::ResetElectionTimer);
    }
}

fn drops_refusals(moment: &Moment<'_>, outcome: Outcome<'_>) {
    if matches!(moment.received(), Some(Message::AppendEntriesReply(it)) if it.outcome == AppendOutcome::StaleTerm)
    {
        ignore(moment, outcome);
    }
}

fn is_sole_voter(node: &Node) -> bool {
    node.membership.has_majority(|id| id == node.id())
}

fn sole_voters() -> Vec<Mutant> {
    let only_at_replies =
        |moment: &Moment<'_>, quorum| if moment.received().is_some() { quorum } else { u64::MAX };
    vec![
        bug(
            "LV-05",
            "verdi-raft#41",
            "votes are counted only when a reply arrives, so a sole voter is never elected",
        )
        .with(Change::Value(Rule::ElectionQuorum, only_at_replies))
        .breaks(Property::CanRecover)
        .on(&["sole-voter-1"]),
        stall(
            "LV-06",
            "async-raft#82",
            "reads are served only when a reply arrives, so never by a sole voter",
            read_waits,
        )
        .breaks(Property::CanRecover)
        .on(&["sole-voter-1"]),
        // This is a safety bug, but it is listed here because it also needs a cluster with a single voter.
        bug(
            "RD-20",
            "ratis#730, sofa-jraft#1049",
            "a sole voter serves a read before it has committed in its term",
        )
        .with(Change::Answer(Rule::ReadNeedsOwnCommit, |moment, answer| {
            answer || is_sole_voter(moment.before)
        }))
        .breaks(Property::Reads)
        .on(&["sole-voter-1"]),
    ]
}

fn read_waits(moment: &Moment<'_>, Outcome { node, effects, .. }: Outcome<'_>) {
    let (Input::Read { id: new }, Role::Leader(leadership)) = (moment.input, &mut node.role) else {
        return;
    };
    if let Some(&Effect::ReadReady { id, read_index }) = effects.last()
        && id == *new
    {
        effects.pop();
        leadership.reads.push_back(PendingRead { id, read_index, round: leadership.read_round });
    }
}

fn replication() -> Vec<Mutant> {
    let in_recovery = |it: Mutant, configs| it.breaks(Property::CanRecover).on(configs);
    vec![
        in_recovery(
            stall(
                "LV-07",
                "nebula#1769",
                "a candidate ignores its leader's snapshot",
                candidate_ignores_snapshot,
            ),
            &["recover-3-snapshot"],
        ),
        in_recovery(
            stall(
                "LV-08",
                "camunda#9820",
                "the snapshot is sent again instead of the entry after it",
                repeats_snapshot,
            ),
            &["recover-2-snapshot"],
        ),
        stall(
            "LV-09",
            "RedisLabs/raft#49",
            "a longer log that conflicts with a snapshot refuses it",
            long_log_refuses,
        )
        .breaks(Property::CanRecover)
        .on(&["recover-3-snapshot"]),
        in_recovery(
            stall(
                "LV-10",
                "openraft#1828",
                "a leader that has compacted all sends a new follower nothing",
                compacted_log_is_silent,
            ),
            &["sole-voter-learner-2"],
        ),
        in_recovery(
            stall(
                "LV-11",
                "redpanda#19974",
                "no heartbeat is sent while entries are in flight",
                no_heartbeat_in_flight,
            ),
            &["recover-2-snapshot"],
        ),
    ]
}

fn candidate_ignores_snapshot(moment: &Moment<'_>, outcome: Outcome<'_>) {
    let campaigns =
        matches!(moment.before.role, Role::Candidate { .. } | Role::PreCandidate { .. });
    if campaigns
        && matches!(moment.received(), Some(Message::InstallSnapshot(it)) if it.term == moment.before.current_term)
    {
        ignore(moment, outcome);
    }
}

fn repeats_snapshot(_: &Moment<'_>, Outcome { node, effects, .. }: Outcome<'_>) {
    let base = node.log.base();
    for effect in effects {
        if let Effect::Send { message, .. } = effect
            && let Message::AppendEntries(request) = message
            && base.index > Index::ZERO
            && request.prev_log == base
            && !request.entries.is_empty()
        {
            let (term, read_round, snapshot) =
                (request.term, request.read_round, node.log.snapshot().clone());
            *message = Message::InstallSnapshot(InstallSnapshot { term, snapshot, read_round });
        }
    }
}

fn long_log_refuses(moment: &Moment<'_>, outcome: Outcome<'_>) {
    let (Some(Message::InstallSnapshot(request)), log) = (moment.received(), &moment.before.log)
    else {
        return;
    };
    let index = request.snapshot.last_included_index;
    let conflicts = matches!(log.term_at(index), TermAt::Present(it) if it != request.snapshot.last_included_term);
    if conflicts && index < log.last_index() && request.term == moment.before.current_term {
        let role = outcome.node.role.clone();
        *outcome.node = Node { role, ..moment.before.clone() };
        outcome.effects.retain(|effect| *effect == Effect::ResetElectionTimer);
    }
}

fn compacted_log_is_silent(_: &Moment<'_>, Outcome { node, effects, .. }: Outcome<'_>) {
    let Role::Leader(leadership) = &node.role else { return };
    let is_new =
        |to: &NodeId| leadership.followers.get(to).is_some_and(|it| it.match_index == Index::ZERO);
    if node.log.entries().is_empty() {
        effects.retain(|it| !matches!(it, Effect::Send { to, message: Message::InstallSnapshot(_), .. } if is_new(to)));
    }
}

fn no_heartbeat_in_flight(moment: &Moment<'_>, outcome: Outcome<'_>) {
    let (Input::Heartbeat | Input::Read { .. }, Role::Leader(leadership)) =
        (moment.input, &moment.before.role)
    else {
        return;
    };
    let waits = |to: &NodeId| {
        leadership
            .followers
            .get(to)
            .is_some_and(|it| it.pace == Pace::Replicate && *it.next_index > it.match_index.next())
    };
    outcome.effects.retain(|effect| !matches!(effect, Effect::Send { to, .. } if waits(to)));
}

fn clients() -> Vec<Mutant> {
    vec![
        stall("LV-12", "hashicorp#413", "a candidate does not answer a request for a transfer", candidate_ignores_transfer)
            .on(&["transfer-2"])
            .survives("in a cluster, only leaders get requests; request-gets-reply finds the step"),
        stall("LV-13", "restate#2950", "a read before the leader's first commit is dropped", drops_early_reads)
            .on(&["sole-voter-1"])
            .survives("a cluster follows only the reads that a leader has accepted; request-gets-reply finds the step"),
        stall("LV-14", "hashicorp#696", "a transfer does not end while its target lags", transfer_waits_for_target)
            .breaks(Property::TransferEnds)
            .on(&["transfer-2"]),
    ]
}

fn candidate_ignores_transfer(moment: &Moment<'_>, outcome: Outcome<'_>) {
    if let (Input::TransferLeadership { .. }, Role::Candidate { .. }) =
        (moment.input, &moment.before.role)
    {
        ignore(moment, outcome);
    }
}

fn drops_early_reads(_: &Moment<'_>, outcome: Outcome<'_>) {
    outcome.effects.retain(|it| {
        !matches!(it, Effect::ReadRefused { reason: ReadRefusal::NothingCommittedInTerm, .. })
    });
}

fn transfer_waits_for_target(moment: &Moment<'_>, outcome: Outcome<'_>) {
    let (Input::EndTransfer, Role::Leader(leadership)) = (moment.input, &moment.before.role) else {
        return;
    };
    let target = leadership.transfer.and_then(|to| leadership.followers.get(&to));
    if target.is_some_and(|it| it.match_index < moment.before.log.last_index()) {
        ignore(moment, outcome);
    }
}
