//! Mutants that reproduce bugs shipped by real systems in the extensions that keep leadership stable: pre-vote, check
//! quorum and leadership transfer.
//!
//! Three known bugs have no mutant here: P-14 needs membership changes, P-15 needs lease reads, and P-17 needs a clock.

#![expect(clippy::needless_pass_by_value, reason = "one type of function for every change")]

use raft_core::{Effect, Input, Message, Node, Role, Rule};
use raft_view::properties::Property;

use super::bugs::bug;
use super::{Change, Moment, Mutant, Outcome};

/// Returns the mutants of this module.
pub(super) fn all() -> Vec<Mutant> {
    [pre_votes(), check_quorum(), transfers()].into_iter().flatten().collect()
}

fn pre_votes() -> Vec<Mutant> {
    let not_from_pre_votes = |moment: &Moment<'_>, answer: bool| {
        answer && !matches!(moment.received(), Some(Message::PreVoteReply(_)))
    };
    let not_the_known_leader = |moment: &Moment<'_>, answer: bool| {
        let leader = moment.before.known_leader();
        answer && !matches!(moment.input, Input::Receive { from, .. } if Some(*from) == leader)
    };
    vec![
        bug("P-01", "etcd, Cloudflare 2020", "no pre-vote")
            .without(Rule::PreVoteFirst)
            .breaks(Property::Undisturbed)
            .on(&["pre-vote-3"]),
        bug("P-03", "cockroach", "a pre-vote is given in contact with a leader")
            .without(Rule::ContactRefusesPreVote)
            .breaks(Property::Undisturbed)
            .on(&["pre-vote-3"]),
        bug("P-04", "etcd", "a pre-vote of a lower term is dropped without an answer")
            .with(Change::After(drops_stale_pre_votes))
            .breaks(Property::CanRecover)
            .on(&["stable-leader-3"]),
        bug("P-05", "openraft, canonical/raft", "the higher term in a refused pre-vote is not adopted")
            .with(Change::Answer(Rule::AdoptHigherTerm, not_from_pre_votes))
            .breaks(Property::CanRecover)
            .on(&["stable-leader-3"]),
        bug("P-06", "hashicorp", "giving a pre-vote counts as contact with a leader")
            .with(Change::After(pre_votes_are_contact))
            .breaks(Property::PreVotesAreHonest)
            .on(&["pre-vote-3"]),
        bug("P-06b", "hashicorp", "giving a pre-vote restarts the election timer")
            .with(Change::After(given_pre_votes_restart_the_timer))
            .breaks(Property::RecoversOnAnyGraph)
            .on(&["any-graph-4"]),
        bug("P-06c", "derived from P-06b", "any pre-vote request, granted or not, restarts the election timer")
            .with(Change::After(asked_pre_votes_restart_the_timer))
            .breaks(Property::RecoversOnAnyGraph)
            .on(&["any-graph-3"]),
        bug("P-07", "hashicorp", "the pre-vote of the former leader is refused")
            .with(Change::Answer(Rule::ContactRefusesPreVote, not_the_known_leader))
            .breaks(Property::PreVotesAreHonest)
            .on(&["stable-leader-3"]),
        bug("P-08", "openraft", "late pre-votes of another term count")
            .without(Rule::CountPreVotesOfThisTerm)
            .breaks(Property::PreVotesAreHonest)
            .on(&["pre-vote-3"]),
        bug("P-09", "raft-rs", "a pre-candidate keeps the pre-votes of an earlier attempt")
            .with(Change::After(keeps_pre_votes))
            .on(&["pre-vote-3"])
            .survives(
                "a pre-vote stays true within its term here, and the set is gone with the role: of three \
                 servers, the first pre-vote of another one starts the election",
            ),
        bug("P-10", "braft", "the leader itself gives pre-votes")
            .without(Rule::LeaderRefusesPreVote)
            .breaks(Property::Undisturbed)
            .on(&["pre-vote-3"]),
        bug("P-16", "openraft", "a refusal with a higher term is taken for a vote")
            .with(Change::Input(refusals_are_votes))
            .breaks(Property::ElectionSafety)
            .on(&["election-3"]),
    ]
}

fn drops_stale_pre_votes(moment: &Moment<'_>, outcome: Outcome<'_>) {
    if let Some(Message::PreVote(request)) = moment.received()
        && request.term < moment.before.current_term
    {
        outcome.effects.clear();
    }
}

fn gives_pre_vote(effect: &Effect) -> bool {
    matches!(effect, Effect::Send { message: Message::PreVoteReply(reply), .. } if reply.granted)
}

fn pre_votes_are_contact(moment: &Moment<'_>, outcome: Outcome<'_>) {
    if let Role::Follower { leader: Some(_), in_contact } = &mut outcome.node.role
        && matches!(moment.input, Input::Receive { .. })
        && outcome.effects.iter().any(gives_pre_vote)
    {
        *in_contact = true;
    }
}

fn given_pre_votes_restart_the_timer(_: &Moment<'_>, outcome: Outcome<'_>) {
    if outcome.effects.iter().any(gives_pre_vote) {
        outcome.effects.push(Effect::ResetElectionTimer);
    }
}

fn asked_pre_votes_restart_the_timer(moment: &Moment<'_>, outcome: Outcome<'_>) {
    if matches!(moment.input, Input::Receive { message: Message::PreVote(_), .. }) {
        outcome.effects.push(Effect::ResetElectionTimer);
    }
}

fn keeps_pre_votes(moment: &Moment<'_>, outcome: Outcome<'_>) {
    if let (Role::PreCandidate { pre_votes: kept }, Role::PreCandidate { pre_votes }) =
        (&moment.before.role, &mut outcome.node.role)
    {
        pre_votes.extend(kept);
    }
}

fn refusals_are_votes(node: &Node, mut input: Input) -> Input {
    if let Input::Receive { message: Message::RequestVoteReply(reply), .. } = &mut input
        && reply.term > node.current_term
    {
        reply.term = node.current_term;
        reply.granted = true;
    }
    input
}

fn check_quorum() -> Vec<Mutant> {
    vec![
        bug("P-02", "etcd, Cloudflare 2020", "a leader that gets no replies does not step down")
            .without(Rule::StepDownWithoutQuorum)
            .breaks(Property::NoCaptiveLeader)
            .on(&["check-quorum-3"]),
        bug(
            "P-02b",
            "etcd, Cloudflare 2020",
            "a leader that gets no replies does not step down, and one of three others hears it",
        )
        .without(Rule::StepDownWithoutQuorum)
        .breaks(Property::RecoversOnAnyGraph)
        .on(&["any-graph-4"]),
    ]
}

fn transfers() -> Vec<Mutant> {
    vec![
        bug("P-11", "canonical/raft, dragonboat", "TimeoutNow goes through pre-vote")
            .without(Rule::TimeoutNowSkipsPreVote)
            .breaks(Property::TransferEnds)
            .on(&["transfer-2"]),
        bug("P-12", "braft", "the vote of a transfer does not pass the contact rule")
            .without(Rule::TransferPassesContact)
            .breaks(Property::TransferEnds)
            .on(&["transfer-2"]),
        bug("P-13", "hashicorp, redpanda", "TimeoutNow before the target has everything")
            .without(Rule::TransferWhenCaughtUp)
            .breaks(Property::TransferEnds)
            .on(&["transfer-2"]),
        bug("P-13b", "hashicorp, redpanda", "proposals are accepted during a leadership transfer")
            .without(Rule::NoProposalsInTransfer)
            .breaks(Property::TransferEnds)
            .on(&["transfer-2"]),
    ]
}
