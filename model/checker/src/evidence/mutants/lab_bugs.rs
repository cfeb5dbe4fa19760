//! Mutants that reproduce bugs found in public student solutions of the Raft lab, where no other mutant covers them.
//! See `other-rafts/results/lab-solutions.md`.

#![expect(clippy::needless_pass_by_value, reason = "one type of function for every change")]

use raft_core::{
    AppendEntries, AppendOutcome, Effect, Input, Message, Node, ReadRound, Term, Write,
};
use raft_view::properties::Property;

use super::attacks::write_vote;
use super::bugs::bug;
use super::{Change, Moment, Mutant, Outcome};

/// Returns the mutants of this module.
pub(super) fn all() -> Vec<Mutant> {
    let lab = |id, wrong, change: fn(&Moment<'_>, Outcome<'_>), property| {
        bug(id, "students", wrong).with(Change::After(change)).breaks(property).on(&["election-3"])
    };
    vec![
        // In raft-core, the leader's no-op entry makes its log too up to date for it to vote again in this term. A
        // leader in the lab appends no such entry.
        lab("LA-01", "a new leader forgets its vote", leader_forgets, Property::VotesAreFacts),
        lab(
            "LA-02",
            "a follower forgets its vote at AppendEntries",
            follower_forgets,
            Property::VoteOnce,
        ),
        lab(
            "LA-03",
            "a candidate does not write its term and its vote",
            candidacy_is_not_written,
            Property::DiskIsFact,
        ),
        lab(
            "LA-04",
            "a leader takes a higher term, and stays leader",
            stays_leader,
            Property::ElectionSafety,
        ),
        lab(
            "LA-05",
            "the winner of an election raises its term once more",
            winner_raises_its_term,
            Property::VotesAreFacts,
        ),
        lab(
            "LA-06",
            "a leader that steps down sends heartbeats in the new term",
            heartbeats_go_on,
            Property::NothingRejected,
        ),
        lab(
            "LA-07",
            "a conflict of terms does not move next_index back",
            conflict_tells_nothing,
            Property::CanRecover,
        )
        .on(&["recover-3"]),
        bug("LA-08", "students", "an installed snapshot keeps the term of the one before")
            .with(Change::Input(with_the_old_term))
            .breaks(Property::SnapshotIsPrefix)
            .on(&["snapshot-3"]),
    ]
}

fn forget_vote(mut outcome: Outcome<'_>) {
    if outcome.node.voted_for.take().is_some() {
        write_vote(&mut outcome);
    }
}

fn write_of(effects: &mut [Effect]) -> Option<&mut Write> {
    if let [Effect::Persist { write, .. }, ..] = effects { Some(write) } else { None }
}

fn leader_forgets(moment: &Moment<'_>, outcome: Outcome<'_>) {
    if outcome.node.is_leader() && !moment.before.is_leader() {
        forget_vote(outcome);
    }
}

fn follower_forgets(moment: &Moment<'_>, outcome: Outcome<'_>) {
    let is_append = matches!(moment.received(), Some(Message::AppendEntries(_)));
    if is_append && outcome.node.voted_for != Some(outcome.node.id()) {
        forget_vote(outcome);
    }
}

fn candidacy_is_not_written(moment: &Moment<'_>, outcome: Outcome<'_>) {
    if let (Input::ElectionTimeout, Some(write)) = (moment.input, write_of(outcome.effects)) {
        write.vote = None;
    }
}

fn stays_leader(moment: &Moment<'_>, outcome: Outcome<'_>) {
    if moment.before.is_leader() && outcome.node.current_term > moment.before.current_term {
        outcome.node.role = moment.before.role.clone();
    }
}

fn winner_raises_its_term(moment: &Moment<'_>, mut outcome: Outcome<'_>) {
    if outcome.node.is_leader() && !moment.before.is_leader() {
        outcome.node.current_term = outcome.node.current_term.next();
        write_vote(&mut outcome);
    }
}

fn heartbeats_go_on(moment: &Moment<'_>, Outcome { node, effects, .. }: Outcome<'_>) {
    if moment.before.is_leader() && !node.is_leader() {
        let heartbeat = Message::AppendEntries(AppendEntries {
            term: node.current_term,
            prev_log: node.log.last(),
            entries: Vec::new(),
            leader_commit: node.commit_index,
            read_round: ReadRound(0),
        });
        let others = node.config.voters.iter().filter(|it| **it != node.id());
        let after = node.disk.unsynced_vote;
        effects.extend(others.map(|to| Effect::Send {
            to: *to,
            message: heartbeat.clone(),
            after,
        }));
    }
}

/// Replaces a follower's reply to a term conflict with a reply that has no hint. The bug is injected at the follower
/// because a raft-core leader lowers `next_index` on any conflict hint.
fn conflict_tells_nothing(moment: &Moment<'_>, outcome: Outcome<'_>) {
    for effect in outcome.effects {
        if let Effect::Send { message: Message::AppendEntriesReply(reply), .. } = effect
            && let AppendOutcome::Conflict { prev_log_index, .. } = reply.outcome
            && prev_log_index <= moment.before.log.last_index()
        {
            reply.outcome = AppendOutcome::StaleTerm;
        }
    }
}

fn with_the_old_term(node: &Node, mut input: Input) -> Input {
    if let Input::Receive { message: Message::InstallSnapshot(request), .. } = &mut input {
        // raft-core rejects a snapshot of term 0.
        request.snapshot.last_included_term = node.log.base().term.max(Term(1));
    }
    input
}
