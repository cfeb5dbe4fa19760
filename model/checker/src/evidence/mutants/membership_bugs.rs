//! Mutants that reproduce bugs shipped by real systems in membership changes by joint consensus.
//!
//! Four known bugs have no mutant here:
//!
//! - R-14 needs configurations that take effect when applied. In raft-core they take effect when appended to the log.
//! - R-18 is a reply that moves `match_index` beyond what a follower has, as in RE-06 and RE-09.
//! - R-19 picks the commit index from unsorted progress, and `quorum.rs` sorts. CO-05 also picks a wrong index.
//! - R-24 needs addresses, which the transition functions do not know.

#![expect(clippy::needless_pass_by_value, reason = "one type of function for every change")]

use std::collections::BTreeSet;

use raft_core::{Effect, Input, Membership, Message, Node, NodeId, Role, Rule};
use raft_view::properties::Property;

use super::bugs::bug;
use super::{Change, Moment, Mutant, Outcome};

/// Returns the mutants of this module.
pub(super) fn all() -> Vec<Mutant> {
    [changes(), majorities(), configurations(), leaders()].into_iter().flatten().collect()
}

fn changes() -> Vec<Mutant> {
    vec![
        bug("R-01", "the thesis before 2015", "a change begins before a commit in the leader's own term")
            .without(Rule::ChangeAfterOwnCommit)
            .on(&["remove-voter-3"])
            .survives(
                "it does harm where one server is added or removed without a joint configuration; a joint \
                 one needs a majority of the old voters, so two that begin from the same old one exclude \
                 each other",
            ),
        bug("R-02", "etcd", "a second change begins while one is pending")
            .without(Rule::OneChangeAtATime)
            .breaks(Property::OneChangeAtATime)
            .on(&["recover-members-3"]),
        bug("R-03", "etcd, sofa-jraft", "voters are replaced without a joint configuration")
            .without(Rule::ChangeThroughJoint)
            .breaks(Property::OneChangeAtATime)
            .on(&["remove-voter-3"]),
        bug("R-09", "etcd", "the joint configuration is left before it is committed")
            .without(Rule::LeaveCommittedJoint)
            .breaks(Property::OneChangeAtATime)
            .on(&["remove-voter-2"]),
        bug("R-20", "etcd, pd", "only the leader that began a change leaves the joint configuration")
            .with(Change::Answer(Rule::LeaveCommittedJoint, |moment, answer| {
                let node = moment.before;
                let joint = node.log.entries().iter().rev().find(|e| e.membership().is_some());
                answer && joint.is_some_and(|entry| entry.term == node.current_term)
            }))
            .breaks(Property::CanRecover)
            .on(&["recover-removal-2"]),
        bug("R-22", "several", "a server becomes a voter before it has caught up")
            .without(Rule::PromoteWhenCaughtUp)
            .on(&["add-voter-3"])
            .survives(
                "nothing is lost: the cluster commits more slowly until the server has caught up, and not at \
                 all while another one is down",
            ),
    ]
}

fn majorities() -> Vec<Mutant> {
    vec![
        bug("R-04", "section 6", "a majority of all old and new voters together elects")
            .with(Change::Answer(Rule::NewMajorityElects, |moment, _| elected_by_union(moment)))
            .with(Change::Answer(Rule::OldMajorityElects, |moment, _| elected_by_union(moment)))
            .breaks(Property::VotesAreFacts)
            .on(&["add-voter-3"]),
        bug("R-05", "section 6", "in a joint configuration, the old voters alone elect")
            .without(Rule::NewMajorityElects)
            .breaks(Property::VotesAreFacts)
            .on(&["remove-voter-3"]),
        bug("R-06", "section 6", "in a joint configuration, the new voters alone elect")
            .without(Rule::OldMajorityElects)
            .breaks(Property::VotesAreFacts)
            .on(&["add-voter-3"]),
        bug("R-07", "section 6", "in a joint configuration, the new voters alone commit")
            .without(Rule::OldMajorityCommits)
            .breaks(Property::LeaderCompleteness)
            .on(&["add-voter-3", "replace-voter-4"]),
        bug("R-08", "", "in a joint configuration, the old voters alone commit")
            .without(Rule::NewMajorityCommits)
            .breaks(Property::CommittedOnMajority)
            .on(&["remove-voter-3"]),
        bug("R-10", "openraft, RedisLabs/raft", "a leader outside the configuration counts itself")
            .without(Rule::OutsideLeaderDoesNotCount)
            .breaks(Property::CommittedOnMajority)
            .on(&["remove-voter-3"]),
        bug("R-11", "thesis 4.2.1", "acknowledgements of learners count")
            .with(Change::Value(Rule::CommitQuorum, |moment, quorum| {
                quorum.saturating_sub(learners_with_all(moment))
            }))
            .breaks(Property::CommittedOnMajority)
            .on(&["add-voter-3"]),
        bug("R-12", "akka-raft, openraft", "votes of servers that do not vote count")
            .with(Change::After(asks_everybody))
            .with(Change::Value(Rule::ElectionQuorum, |moment, quorum| {
                quorum.saturating_sub(votes_of_others(moment))
            }))
            .breaks(Property::VotesAreFacts)
            .on(&["add-voter-3"]),
    ]
}

/// Returns whether the votes, including this step's, are a majority of the union of the old and new voters.
fn elected_by_union(moment: &Moment<'_>) -> bool {
    let Membership { voters, old_voters, .. } = &*moment.before.membership;
    let union: BTreeSet<NodeId> = voters.union(old_voters).copied().collect();
    let mut votes = match &moment.before.role {
        Role::Candidate { votes, .. } => votes.clone(),
        _ => BTreeSet::new(),
    };
    match moment.input {
        Input::Receive { from, .. } => votes.insert(*from),
        _ => votes.insert(moment.before.id()),
    };
    2 * votes.len() > union.len()
}

/// Counts the learners that the leader credits with its whole log, including a learner that replies in this step.
fn learners_with_all(moment: &Moment<'_>) -> u64 {
    let node = moment.before;
    let Role::Leader(leadership) = &node.role else { return 0 };
    let last_index = node.log.last_index();
    let answers = |id: &NodeId| matches!(moment.input, Input::Receive { from, message: Message::AppendEntriesReply(_) } if from == id);
    let has_all = |id: &&NodeId| {
        let matched = leadership.followers.get(id).map(|follower| follower.match_index);
        answers(id) || matched == Some(last_index)
    };
    node.membership.learners.iter().filter(has_all).count() as u64
}

/// Lets a candidate ask learners for their votes as well.
fn asks_everybody(moment: &Moment<'_>, outcome: Outcome<'_>) {
    let request = outcome.effects.iter().find_map(|effect| match effect {
        Effect::Send { message: message @ Message::RequestVote(_), after, .. } => {
            Some((message.clone(), *after))
        }
        _ => None,
    });
    if let Some((message, after)) = request {
        let learners = moment.before.membership.learners.iter().copied();
        let ask = |to| Effect::Send { to, message: message.clone(), after };
        outcome.effects.extend(learners.map(ask));
    }
}

/// Counts the votes that a candidate has received from non-voters, including this step's vote.
fn votes_of_others(moment: &Moment<'_>) -> u64 {
    let node = moment.before;
    let Role::Candidate { votes, .. } = &node.role else { return 0 };
    let mut votes = votes.clone();
    if let Input::Receive { from, .. } = moment.input {
        votes.insert(*from);
    }
    votes.iter().filter(|id| !node.membership.is_voter(**id)).count() as u64
}

fn configurations() -> Vec<Mutant> {
    vec![
        bug("R-13", "", "the committed configuration decides, not the latest one")
            .without(Rule::LatestMembership)
            .breaks(Property::LatestMembership)
            .on(&["remove-voter-3"]),
        bug("R-15", "openraft", "a configuration stays in force when its entry is overwritten")
            .without(Rule::OverwrittenMembershipEnds)
            .breaks(Property::LatestMembership)
            .on(&["remove-voter-3"]),
        bug("R-16", "openraft, etcd", "a snapshot does not contain the configuration")
            .without(Rule::SnapshotKeepsMembership)
            .breaks(Property::LatestMembership)
            .on(&["snapshot-members-3"]),
        bug("R-17", "openraft", "after a restart, the membership reverts to the initial members")
            .with(Change::Start(|node: &mut Node| {
                node.membership = Membership::of_voters(node.config.voters.clone()).into();
            }))
            .breaks(Property::LatestMembership)
            .on(&["snapshot-members-3"]),
    ]
}

fn leaders() -> Vec<Mutant> {
    let refuses_as_learner = |moment: &Moment<'_>, answer: bool| {
        answer && moment.before.membership.is_voter(moment.before.id())
    };
    let only_voters = |moment: &Moment<'_>, answer: bool| {
        answer || !moment.before.membership.is_voter(moment.before.id())
    };
    vec![
        bug("R-21", "etcd", "a server that does not know yet that it votes refuses its vote")
            .with(Change::Answer(Rule::CandidateUpToDate, refuses_as_learner))
            .breaks(Property::CanRecover)
            .on(&["recover-members-3"]),
        bug(
            "R-23",
            "etcd, raft-rs",
            "a server that its latest configuration removes starts no election",
        )
        .with(Change::Answer(Rule::OnlyMembersCampaign, only_voters))
        .breaks(Property::CanRecover)
        .on(&["recover-removal-2"]),
    ]
}
