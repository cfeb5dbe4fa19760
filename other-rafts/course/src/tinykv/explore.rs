//! Runs the fuzzer and the exhaustive searches on the driver, and decides which findings count against a solution.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use raft_driver::{Input, Obstacle, Pipe, Property, PropertySet, Role, Run, RunStep, Trace, View};
use raft_hunt::{Check, Finding, Harm, Script};

use super::plan::Plan;
use crate::search::engines::{self, Hunted};
use crate::shared::deadline::Deadline;

/// The time limit for shrinking a run. Only a long run that ends in a stall needs all of it.
const TIME_TO_SHORTEN: Duration = Duration::from_secs(12);

/// The time for finding a shorter run, if the best run so far has more than [`FEW_STEPS`] steps.
const TIME_FOR_RIVALS: Duration = Duration::from_secs(3);
const FEW_STEPS: usize = 12;

/// Properties that many safe solutions violate. A search ignores them, and so continues to the resulting failure, if
/// there is one.
const HARMLESS: [Property; 4] = [
    Property::Monotonic,
    Property::VoteOnce,
    Property::OwnTermCommit,
    Property::CommittedOnMajority,
];

/// The severity of a finding, most severe first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Weight {
    /// A safety violation, a panic or a stall that can happen under TinyKV's raftstore.
    Violation,
    /// Like `Violation`, but the run needs a duplicated message, or two overlapping membership changes.
    Suspicion,
    /// A violated obligation without an observable failure.
    Remark,
}

/// Returns the severity of a finding. Returns `None` if it is harmless, or not caused by the package `raft`.
pub(super) fn weight(finding: &Finding) -> Option<Weight> {
    let last = finding.effect.as_ref().unwrap_or(&finding.cause);
    // A stalled leadership transfer or membership change is not a bug: TinyKV's scheduler retries both, and raftstore
    // itself rejects some.
    let is_request =
        matches!(last.check, Check::MembersCanChange | Check::Property(Property::TransferEnds));
    match finding.harm() {
        Harm::Stall if is_request || needs_destroyed_peer(finding) => None,
        Harm::Stall if follower_would_time_out(&stuck_servers(&finding.run)) => None,
        Harm::Danger => Some(Weight::Remark),
        Harm::Slip => None,
        _ if finding.disorder.repeats || has_two_changes(finding) => Some(Weight::Suspicion),
        _ => Some(Weight::Violation),
    }
}

/// Returns whether a stall involves a destroyed peer. Raftstore destroys a peer that applies its own removal, although
/// others may still need its vote. No Raft implementation can prevent that.
fn needs_destroyed_peer(finding: &Finding) -> bool {
    let is_gone = |step: &RunStep| step.after.more.contains_key("destroyed");
    finding.run.stuck.as_ref().is_some_and(|stuck| {
        let mut steps = finding.run.steps.iter().chain(&stuck.steps);
        steps.any(|step| is_gone(step) && stuck.up.contains(&step.action.server))
    })
}

/// Returns the last view of each server that is up during a stall. Servers that never took a step are omitted.
fn stuck_servers(run: &Run) -> BTreeMap<u64, &View> {
    let Some(stuck) = &run.stuck else { return BTreeMap::new() };
    let steps = run.steps.iter().chain(&stuck.steps);
    steps.map(|it| (it.action.server, &it.after)).filter(|(id, _)| stuck.up.contains(id)).collect()
}

/// Returns whether a stall is an artefact of the fair schedule. Raftstore drops the leader's messages at a follower
/// that has applied the leader's removal. That follower's timer would start an election, but the fair schedule fires no
/// election timer while there is a leader.
fn follower_would_time_out(servers: &BTreeMap<u64, &View>) -> bool {
    let leaders = servers.iter().filter(|(_, it)| it.role == Role::Leader);
    let Some((id, leader)) = leaders.max_by_key(|(_, it)| it.term) else { return false };
    let entries = (leader.snapshot.index + 1..).zip(&leader.log);
    let changes: Vec<_> =
        entries.filter_map(|(index, it)| Some((index, it.voters.as_ref()?))).collect();
    let removal = changes.iter().rev().take_while(|(_, voters)| !voters.contains(id)).last();
    removal.is_some_and(|(index, _)| {
        servers.values().any(|it| it.role != Role::Leader && it.applied >= *index)
    })
}

/// Returns whether a leader accepts a membership change before it has applied the previous one.
pub(super) fn has_two_changes(finding: &Finding) -> bool {
    finding.run.steps.iter().any(|RunStep { action, after, .. }| {
        let entries = (after.snapshot.index + 1..).zip(&after.log);
        let pending = entries.filter(|(index, it)| *index > after.applied && it.voters.is_some());
        matches!(action.input, Input::ChangeMembers { .. }) && pending.count() > 1
    })
}

/// The most severe finding so far, with its shortest run.
type Best = Option<(Weight, Finding)>;

/// Fuzzes until the first violation or the deadline. It starts from the scripts in `options.stored`, if there are any.
pub(super) fn hunt(
    driver: &Pipe,
    options: &raft_hunt::Options,
    deadline: Deadline<'_>,
) -> (Hunted, Best) {
    let (best, mut options) = (Mutex::new(Best::None), options.clone());
    let best = || best.lock().unwrap_or_else(PoisonError::into_inner);
    let keep = |finding: &Finding| {
        let (weight, mut best) = (weight(finding)?, best());
        *best = best.take().into_iter().chain([(weight, finding.clone())]).min_by_key(rank);
        Some(weight)
    };
    let hunted =
        engines::hunt(driver, &options, deadline, &|it| keep(it) == Some(Weight::Violation));
    let go_on = |options: &raft_hunt::Options, deadline| {
        engines::hunt(driver, options, deadline, &|finding| {
            keep(finding);
            false
        });
    };
    // Shrink a mere suspicion too: the shorter run may no longer need a duplicated message.
    let first = best().clone();
    if let Some((Weight::Violation | Weight::Suspicion, finding)) = first {
        (options.stored, options.until_first) = (vec![finding.script], true);
        go_on(&options, deadline.renewed(TIME_TO_SHORTEN));
        options.stored.clear();
    }
    let rivalry = deadline.renewed(TIME_FOR_RIVALS);
    let is_long =
        |it: &(Weight, Finding)| it.0 == Weight::Violation && it.1.script.steps() > FEW_STEPS;
    while !rivalry.is_over() && best().as_ref().is_some_and(is_long) {
        options.seed = options.seed.wrapping_add(1 << 32);
        go_on(&options, rivalry);
    }
    let best = best().take();
    (hunted, best)
}

/// Returns the sort key of a finding. The finding with the smallest key is reported.
fn rank((weight, finding): &(Weight, Finding)) -> (Weight, bool, bool, usize) {
    (*weight, finding.disorder.is_needed(), finding.harm() == Harm::Stall, finding.script.steps())
}

/// How a search has ended.
pub(super) enum End {
    Complete,
    Unfinished,
    /// The search found this run, which violates this property.
    Run(Script, Property),
    /// This field takes an unbounded number of values.
    Grows(String),
    /// The search could not succeed even with more time, for this reason.
    GivenUp(String),
}

/// Searches exhaustively until the state space is covered, a violation is found, or the deadline passes. Also returns
/// the number of distinct states.
pub(super) fn search(
    driver: &Pipe,
    plan: Plan,
    threads: usize,
    deadline: Deadline<'_>,
) -> (End, u64) {
    let except: PropertySet = HARMLESS.into_iter().collect();
    let report = engines::search(driver, &plan.bounds(), except, threads, deadline);
    let run = Trace::of(&report, except).zip(report.summary.property);
    let end = match (&report.obstacle, run) {
        (Some(Obstacle::Grows(growth)), _) => End::Grows(growth.field.clone()),
        (None, Some((trace, property))) => End::Run(Script::of_trace(&trace), property),
        _ if report.holds() => End::Complete,
        _ => engines::obstacle(&report).map_or(End::Unfinished, End::GivenUp),
    };
    (end, report.summary.distinct_states)
}

#[cfg(test)]
mod tests {
    use raft_driver::Entry;

    use super::*;

    /// Server 3 leads with these changes in its log, and server 1 has an older term.
    fn would_time_out(changes: &[&[u64]], role: Role, applied: u64) -> bool {
        let change = |voters: &&[u64]| Entry { voters: Some(voters.to_vec()), ..Entry::default() };
        let log = changes.iter().map(change).collect();
        let leader = View { term: 2, role: Role::Leader, log, ..View::default() };
        let other = View { term: 1, role, applied, ..View::default() };
        follower_would_time_out(&[(1, &other), (3, &leader)].into())
    }

    #[test]
    fn a_follower_times_out_once_it_has_applied_the_removal_of_its_leader() {
        let changes: [&[u64]; 4] = [&[1, 2], &[1, 2, 3], &[1, 2], &[1, 2, 4]];
        let outcomes = [1, 2, 3, 4].map(|it| would_time_out(&changes, Role::Follower, it));
        assert_eq!(outcomes, [false, false, true, true]);
    }

    #[test]
    fn a_deposed_leader_has_no_timer_that_would_end_a_stall() {
        assert!(!would_time_out(&[&[1, 2]], Role::Leader, 1));
    }

    #[test]
    fn a_leader_that_is_a_member_is_heard() {
        assert!(!would_time_out(&[&[1, 2], &[1, 2, 3]], Role::Follower, 2));
    }
}
