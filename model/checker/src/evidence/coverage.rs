//! The rules that made a difference in the explored states, and the rules and actions that no
//! configuration exercises. A [baseline](crate::evidence::baseline) says so.

use raft_core::Rule;

use crate::evidence::baseline::behaviour::has_cause;
use crate::evidence::baseline::{Baseline, Entry};
use crate::evidence::decisive_answers::RuleAnswers;

/// The kinds of actions, each with the roles in which some configuration has to exercise it.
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

/// Adds up the answers of a rule in all configurations.
pub fn total(baseline: &Baseline, rule: Rule) -> RuleAnswers {
    let mut total = RuleAnswers::default();
    for answers in baseline.entries().iter().filter_map(|entry| entry.rules.get(&rule.name())) {
        total.add(*answers);
    }
    total
}

/// Returns the configurations in which an answer of a rule was decisive.
pub fn decisive_in(baseline: &Baseline, rule: Rule) -> Vec<&str> {
    let is_decisive =
        |entry: &&Entry| entry.rules.get(&rule.name()).is_some_and(|answers| answers.decisive > 0);
    baseline.entries().iter().filter(is_decisive).map(|entry| entry.name.as_str()).collect()
}

/// Returns the number of local transitions in which a server in a role does an action of a kind.
pub fn transitions(baseline: &Baseline, action: &str, role: &str) -> u64 {
    let classes = baseline.entries().iter().flat_map(|entry| &entry.classes);
    classes.filter(|(name, _)| has_cause(name, role, action)).map(|(_, class)| class.count).sum()
}

/// Lists the rules and actions that have not been exercised, in words.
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

/// Returns whether a rule has a condition, which can be true or false. The other rules prescribe a
/// number, or demand something whenever they are asked.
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

/// Returns the reason why a rule is not exercised both ways, if there is one.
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
