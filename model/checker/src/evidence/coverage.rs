//! Rule and action coverage, computed from a [baseline](crate::evidence::baseline) without a new search: which rules
//! affected the outcome of a step, and which rules and actions no configuration exercises.

use raft_core::Rule;

use crate::evidence::baseline::behaviour::has_cause;
use crate::evidence::baseline::{Baseline, Entry};
use crate::evidence::decisive_answers::RuleAnswers;

/// The coverage targets: each kind of action, with the server roles in which some configuration must exercise it.
pub const ACTIONS: &[(&str, &[&str])] = &[
    ("election timeout", &["follower", "pre-candidate", "candidate"]),
    ("heartbeat", &["leader"]),
    ("leader silent", &["follower"]),
    ("check quorum", &["leader"]),
    ("transfer", &["leader"]),
    ("end transfer", &["leader"]),
    ("change of members", &["leader"]),
    ("proposal", &["leader"]),
    ("read", &["leader"]),
    ("sync", &["follower", "candidate", "leader"]),
    ("apply", &["follower", "candidate", "leader"]),
    ("start snapshot", &["follower", "candidate", "leader"]),
    ("finish snapshot", &["follower", "leader"]),
    ("crash", &["follower", "candidate", "leader"]),
    ("restart", &["down"]),
    ("deliver", &["follower", "pre-candidate", "candidate", "leader"]),
];

/// Sums a rule's evaluation counts over all configurations.
pub fn total(baseline: &Baseline, rule: Rule) -> RuleAnswers {
    let mut total = RuleAnswers::default();
    for answers in baseline.entries().iter().filter_map(|entry| entry.rules.get(&rule.name())) {
        total.add(*answers);
    }
    total
}

/// Returns the configurations in which a rule was decisive: a different result would have changed some step's outcome.
pub fn decisive_in(baseline: &Baseline, rule: Rule) -> Vec<&str> {
    let is_decisive =
        |entry: &&Entry| entry.rules.get(&rule.name()).is_some_and(|answers| answers.decisive > 0);
    baseline.entries().iter().filter(is_decisive).map(|entry| entry.name.as_str()).collect()
}

/// Counts, over all configurations, the single-server transitions in which a server in `role` takes an `action`.
pub fn transitions(baseline: &Baseline, action: &str, role: &str) -> u64 {
    let classes = baseline.entries().iter().flat_map(|entry| &entry.classes);
    classes.filter(|(name, _)| has_cause(name, role, action)).map(|(_, class)| class.count).sum()
}

/// Returns one message for each rule or action that the configurations do not fully exercise.
pub fn gaps(baseline: &Baseline) -> Vec<String> {
    let mut gaps = Vec::new();
    for rule in Rule::ALL {
        let RuleAnswers { yes, no, decisive } = total(baseline, *rule);
        let name = rule.name();
        let excused = excuse(*rule).is_some();
        if yes + no == 0 {
            gaps.push(format!("{name} was never evaluated"));
        } else if decisive == 0 && !excused {
            gaps.push(format!("{name} never changed the outcome of a step"));
        } else if (yes == 0 || no == 0) && is_condition(*rule) && !excused {
            gaps.push(format!(
                "{name} only ever evaluated to {}",
                if yes == 0 { "no" } else { "yes" }
            ));
        }
    }
    for (action, roles) in ACTIONS {
        let missing = roles.iter().filter(|role| transitions(baseline, action, role) == 0);
        gaps.extend(
            missing.map(|role| format!("no transition covers {action} in the role {role}")),
        );
    }
    gaps
}

/// Returns whether a rule is a condition that can evaluate to either true or false. The other rules compute a number,
/// or always evaluate to the same result.
pub fn is_condition(rule: Rule) -> bool {
    !matches!(
        rule,
        Rule::ForgetOldVotes
            | Rule::ElectionQuorum
            | Rule::CandidateYieldsToLeader
            | Rule::NoopAtTermStart
            | Rule::ResetProgress
            | Rule::PrevEntryPresent
            | Rule::SkipCompacted
            | Rule::KeepAgreeing
            | Rule::FollowerCommit
            | Rule::MatchFromRequest
            | Rule::NextAboveMatch
            | Rule::CommitQuorum
            | Rule::ApplyOnlyCommitted
            | Rule::ApplyOnlyDurable
            | Rule::PersistTerm
            | Rule::RequestVoteWaitsForDisk
            | Rule::ReplyWaitsForItsWrite
            | Rule::ConfirmOnlyDurable
            | Rule::LeaderCountsItsDisk
            | Rule::AppliedIsCommitted
            | Rule::RestoreFromSnapshot
            | Rule::SnapshotAckCoversBase
            | Rule::ReadNeedsLaterRound
            | Rule::ReadsEndWithLeadership
            | Rule::PreVoteFirst
            | Rule::PreVoteRaisesNoTerm
            | Rule::PreVoteQuorum
            | Rule::NoProposalsInTransfer
            | Rule::TimeoutNowSkipsPreVote
            | Rule::LatestMembership
            | Rule::OverwrittenMembershipEnds
            | Rule::SnapshotKeepsMembership
            | Rule::NewMajorityCommits
            | Rule::OldMajorityCommits
            | Rule::OutsideLeaderDoesNotCount
    )
}

/// Returns the reason why a rule is exempt from having to be decisive and to evaluate to both true and false, or `None`
/// if it is not exempt.
pub fn excuse(rule: Rule) -> Option<&'static str> {
    match rule {
        Rule::SnapshotOnlyApplied => Some(
            "guards against the caller, and the model's state machine takes snapshots only of what \
             it has applied",
        ),
        Rule::ChangeAfterOwnCommit | Rule::OneChangeAtATime | Rule::PromoteWhenCaughtUp => Some(
            "a request that is refused changes nothing, and the model leaves it out; golden scripts have the \
             refusals",
        ),
        _ => None,
    }
}
