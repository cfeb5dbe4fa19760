//! One mutant for each rule of raft-core, which behaves as if the rule were missing from the code. Killing the mutant
//! shows that the rule is necessary.

use raft_core::Rule;

use super::{Change, Moment, Mutant, Origin};

/// Returns the mutation that disables a rule. A guard then always passes, a required action is never taken, and a
/// computed number is replaced by the most plausible naive value.
pub(crate) fn of(rule: Rule) -> Change {
    const YES: fn(&Moment<'_>, bool) -> bool = |_, _| true;
    const NO: fn(&Moment<'_>, bool) -> bool = |_, _| false;
    const LAST_INDEX: fn(&Moment<'_>, u64) -> u64 = |moment, _| moment.before.log.last_index().0;
    const HALF: fn(&Moment<'_>, u64) -> u64 =
        |moment, _| moment.before.config.voters.len() as u64 / 2;
    const EVERYTHING: fn(&Moment<'_>, u64) -> u64 = |_, _| u64::MAX;
    const NOTHING: fn(&Moment<'_>, u64) -> u64 = |_, _| 0;
    const LEADER_COMMIT: fn(&Moment<'_>, u64) -> u64 = super::attacks::leader_commit;
    match rule {
        Rule::RefuseStaleCandidate
        | Rule::OneVotePerTerm
        | Rule::CandidateUpToDate
        | Rule::CountVotesOfThisTerm
        | Rule::RefuseStaleLeader
        | Rule::PrevTermMatches
        | Rule::CommitIfConsistent
        | Rule::CommitNeverDecreases
        | Rule::RepliesOfThisTerm
        | Rule::MatchNeverDecreases
        | Rule::CommitOwnTermOnly
        | Rule::SnapshotOnlyApplied
        | Rule::ReadNeedsOwnCommit
        | Rule::ReadNeedsQuorum
        | Rule::ReadWaitsForApply
        | Rule::RefuseStalePreCandidate
        | Rule::LeaderRefusesPreVote
        | Rule::ContactRefusesPreVote
        | Rule::PreCandidateUpToDate
        | Rule::CountPreVotesOfThisTerm
        | Rule::TransferWhenCaughtUp
        | Rule::TimeoutNowOfThisTerm
        | Rule::ChangeAfterOwnCommit
        | Rule::OneChangeAtATime
        | Rule::PromoteWhenCaughtUp
        | Rule::LeaveCommittedJoint
        | Rule::NewMajorityElects
        | Rule::OldMajorityElects => Change::Answer(rule, YES),
        Rule::AdoptHigherTerm
        | Rule::ForgetOldVotes
        | Rule::CandidateYieldsToLeader
        | Rule::NoopAtTermStart
        | Rule::PrevEntryPresent
        | Rule::SkipCompacted
        | Rule::TruncateConflict
        | Rule::KeepAgreeing
        | Rule::PersistTerm
        | Rule::PersistVote
        | Rule::OwnVoteWaitsForDisk
        | Rule::RequestVoteWaitsForDisk
        | Rule::ReplyWaitsForItsWrite
        | Rule::ReplyWaitsForEarlierWrites
        | Rule::DurableByMark
        | Rule::AppliedIsCommitted
        | Rule::OwnSnapshotNeverBack
        | Rule::SendSnapshotIfCompacted
        | Rule::IgnoreOldSnapshot
        | Rule::RetainAfterSnapshot
        | Rule::RestoreFromSnapshot
        | Rule::ReadsEndWithLeadership
        | Rule::PreVoteFirst
        | Rule::PreVoteRaisesNoTerm
        | Rule::ContactRefusesVote
        | Rule::TransferPassesContact
        | Rule::StepDownWithoutQuorum
        | Rule::NoProposalsInTransfer
        | Rule::TimeoutNowSkipsPreVote
        | Rule::LatestMembership
        | Rule::OverwrittenMembershipEnds
        | Rule::SnapshotKeepsMembership
        | Rule::ChangeThroughJoint
        | Rule::NewMajorityCommits
        | Rule::OldMajorityCommits
        | Rule::OutsideLeaderDoesNotCount
        | Rule::RemovedLeaderStepsDown
        | Rule::OnlyMembersCampaign => Change::Answer(rule, NO),
        Rule::ElectionQuorum | Rule::CommitQuorum | Rule::PreVoteQuorum => {
            Change::Value(rule, HALF)
        }
        Rule::ResetProgress
        | Rule::MatchFromRequest
        | Rule::LeaderCountsItsDisk
        | Rule::SnapshotAckCoversBase => Change::Value(rule, LAST_INDEX),
        Rule::ApplyOnlyCommitted | Rule::ApplyOnlyDurable | Rule::ConfirmOnlyDurable => {
            Change::Value(rule, EVERYTHING)
        }
        Rule::NextAboveMatch | Rule::ReadNeedsLaterRound => Change::Value(rule, NOTHING),
        Rule::FollowerCommit => Change::Value(rule, LEADER_COMMIT),
    }
}

/// Returns one removal mutant for each rule.
pub(super) fn all() -> Vec<Mutant> {
    Rule::ALL.iter().map(|rule| of_rule(*rule)).collect()
}

fn of_rule(rule: Rule) -> Mutant {
    let (name, sentence) = (rule.name(), rule.text().sentence);
    let mutant = Mutant::new(Origin::Removal, &name, "", sentence).without(rule);
    let mutant = mutant.on(configs(rule));
    // These two bugs need any network. With pre-vote, a candidate has more messages in flight than the bounded network
    // allows, and one snapshot can overtake another only if several are taken.
    let needs_any_network = [Rule::PreVoteQuorum, Rule::OwnSnapshotNeverBack].contains(&rule);
    let mutant = if needs_any_network { mutant.over_any_network() } else { mutant };
    match reason_to_survive(rule) {
        Some(reason) => mutant.survives(reason),
        None => mutant,
    }
}

/// Returns the configurations that should detect the removal of a rule.
fn configs(rule: Rule) -> &'static [&'static str] {
    match rule {
        Rule::AppliedIsCommitted | Rule::RestoreFromSnapshot => {
            &["snapshot-crash-3", "recover-3-snapshot"]
        }
        Rule::SendSnapshotIfCompacted | Rule::RetainAfterSnapshot => {
            &["snapshot-3", "recover-3-snapshot", "snapshot-crash-3"]
        }
        Rule::SnapshotOnlyApplied | Rule::OwnSnapshotNeverBack => &["snapshot-crash-3"],
        Rule::ReadsEndWithLeadership => &["reads-3"],
        Rule::OwnVoteWaitsForDisk => &["persistence-2"],
        Rule::ReplyWaitsForEarlierWrites | Rule::ConfirmOnlyDurable => {
            &["persistence-2", "persistence-3", "persistence-3-repeats"]
        }
        Rule::ApplyOnlyDurable => &["snapshot-queue-3"],
        Rule::PrevEntryPresent | Rule::FollowerCommit | Rule::ApplyOnlyCommitted => {
            &["replication-3"]
        }
        Rule::NoopAtTermStart => &["recover-3"],
        Rule::PreVoteFirst
        | Rule::PreVoteRaisesNoTerm
        | Rule::RefuseStalePreCandidate
        | Rule::LeaderRefusesPreVote
        | Rule::ContactRefusesPreVote
        | Rule::PreCandidateUpToDate
        | Rule::CountPreVotesOfThisTerm
        | Rule::PreVoteQuorum => &["pre-vote-3"],
        Rule::ContactRefusesVote | Rule::StepDownWithoutQuorum => &["check-quorum-3"],
        Rule::TransferPassesContact
        | Rule::TransferWhenCaughtUp
        | Rule::NoProposalsInTransfer
        | Rule::TimeoutNowOfThisTerm
        | Rule::TimeoutNowSkipsPreVote => &["transfer-2"],
        Rule::RemovedLeaderStepsDown | Rule::OnlyMembersCampaign => {
            &["remove-voter-3", "recover-removal-2"]
        }
        _ => &["election-3", "commit-3", "replication-3", "recover-3"],
    }
}

fn reason_to_survive(rule: Rule) -> Option<&'static str> {
    match rule {
        Rule::SnapshotOnlyApplied => Some(
            "guards against the caller: the model's state machine takes snapshots of what it has \
             applied and of nothing else (SN-07 breaks both)",
        ),
        Rule::OnlyMembersCampaign => Some(
            "a server that is no member can win only with the votes of a majority, and is as safe a leader as \
             any; the rule spares the others its elections",
        ),
        _ => None,
    }
}
