//! Shows the consequence of a bug. Given code that violates a single-server obligation, this module finds a run of a
//! whole cluster with *damage*: a violated property of Figure 3, a committed entry without a majority, a stale read, or
//! a loss of progress.
//!
//! The other searches stop at the first violated property, which is usually an internal invariant that fails long
//! before users would notice. This search continues past such violations.

use raft_core::{Input, Message, Paper, Role};
use raft_explore::bounded_network::level_bfs::{self, Goal};
use raft_explore::bounded_network::path;
use raft_explore::control::Control;
use raft_steps::{Case, Failure, Fault, ProgressObligation, Stimulus};
use raft_trace::ClusterTrace;
use raft_view::obligations::Obligation;
use raft_view::obligations::whole_log::configurations;
use raft_view::properties::{Property, PropertySet};
use raft_view::protocol::Protocol;

use crate::check::trace;
use crate::config::BoundedConfig;
use crate::evidence::mutants::Mutant;
use crate::runs::replay::{Replay, ReplayError, ReplayedStep};
use crate::search::bounded_cluster::bounded_model;
use crate::search::run_translation::actions;

/// The safety properties that users rely on. `CommittedOnMajority` is among them because a committed entry that is not
/// on a majority can be lost with a single disk.
const DAMAGE: [Property; 7] = [
    Property::ElectionSafety,
    Property::LeaderAppendOnly,
    Property::LogMatching,
    Property::LeaderCompleteness,
    Property::StateMachineSafety,
    Property::CommittedOnMajority,
    Property::Reads,
];

/// The properties whose violation leaves a client waiting.
const STALLS: [Property; 5] = [
    Property::CanRecover,
    Property::RecoversOnAnyGraph,
    Property::TransferEnds,
    Property::NoCaptiveLeader,
    Property::Reads,
];

/// The configurations that start with a single voter. They are small, so they are always worth trying.
const SOLE_VOTER: [&str; 3] = ["sole-voter-1", "sole-voter-learner-2", "sole-voter-grows-2"];

/// Returns the configurations in which a failed step is likely to cause a user-visible failure, most likely first.
pub fn configurations_for(failure: &Failure) -> Vec<&'static str> {
    let mut names = match failure.fault {
        Fault::Stalls(obligation, _) => for_stall(failure, obligation),
        _ => for_unsafe_step(failure),
    };
    let is_alone = failure.case.server.node.membership.voters.len() == 1;
    let place = if is_alone { 0 } else { names.len() };
    names.splice(place..place, SOLE_VOTER);
    names
}

fn for_stall(failure: &Failure, obligation: ProgressObligation) -> Vec<&'static str> {
    let server = &failure.case.server;
    let stability = server.node.config.stability;
    let mut names = Vec::new();
    if configurations(&server.log).next().is_some() {
        names.extend(["recover-removal-2", "recover-members-3"]);
    }
    if stability.pre_vote || stability.check_quorum {
        names.extend(["stable-leader-3", "transfer-2", "any-graph-3"]);
    }
    names.extend(["recover-2-snapshot", "recover-3", "recover-3-snapshot"]);
    if obligation == ProgressObligation::RequestGetsReply {
        names.extend(["reads-3", "transfer-2"]);
    }
    itertools::Itertools::unique(names.into_iter()).collect()
}

fn for_unsafe_step(failure: &Failure) -> Vec<&'static str> {
    let (server, stimulus) = (&failure.case.server, &failure.case.stimulus);
    let (input, offered) = match stimulus {
        Stimulus::Input(input, offered) => (Some(input), &offered[..]),
        _ => (None, &[][..]),
    };
    let mut names = Vec::new();
    let has_changes =
        [&server.log[..], offered].iter().any(|it| configurations(it).next().is_some());
    if has_changes || matches!(input, Some(Input::ChangeMembers { .. })) {
        names.extend(["remove-voter-3", "add-voter-3", "replace-voter-4", "snapshot-members-3"]);
    }
    let gets_snapshot = matches!(
        input,
        Some(
            Input::SnapshotTaken { .. }
                | Input::Receive {
                    message: Message::InstallSnapshot(_) | Message::InstallSnapshotReply(_),
                    ..
                }
        )
    );
    if gets_snapshot || server.node.log.base().index.0 > 0 {
        names.extend(["snapshot-3", "snapshot-crash-3", "snapshot-2"]);
    }
    let is_large = server.node.membership.voters.len() > 3;
    let campaigns = matches!(server.node.role, Role::Candidate { .. });
    names.extend(match is_large {
        true if campaigns => &["election-4", "election-5"][..],
        true => &["replication-5", "election-4", "old-answer-5"],
        false => &[],
    });
    names.extend(by_fault(failure.fault));
    if server.node.disk.issued > server.node.disk.durable {
        names.extend(["persistence-3-commands", "persistence-3", "persistence-3-repeats"]);
    }
    itertools::Itertools::unique(names.into_iter()).collect()
}

fn by_fault(fault: Fault) -> &'static [&'static str] {
    use Obligation as O;
    match fault {
        Fault::Broken(O::TermNeverFalls | O::OneVotePerTerm | O::MajorityElects, _) => {
            &["election-2", "election-3", "election-4", "replication-3"]
        }
        Fault::Broken(O::CommitInOwnTerm, _) => &["figure-8-end-3"],
        Fault::Broken(O::StateIsWritten | O::PromiseWaitsForDisk, _) => {
            &["election-3", "persistence-3-commands", "persistence-2", "persistence-3"]
        }
        Fault::Broken(O::ReadNotesCommit | O::ReadWaitsForMajority, _) => {
            &["reads-queue-2", "reads-3", "reads-3-rounds"]
        }
        _ => &["replication-3", "commit-3", "figure-8-end-3", "old-answer-5"],
    }
}

/// Finds a shortest run that violates a user-visible safety property, over the configuration's bounded network. Runs
/// the mutant if given, and raft-core otherwise. Returns `None` if no such run exists or the search was stopped.
pub fn search(
    config: &BoundedConfig,
    mutant: Option<&Mutant>,
    threads: usize,
    control: &Control,
) -> Option<ClusterTrace> {
    search_for(&DAMAGE, config, mutant, threads, control)
}

/// Like [`search`], but finds a run after which the cluster makes no progress.
#[doc(hidden)]
pub fn search_stall(
    config: &BoundedConfig,
    mutant: Option<&Mutant>,
    threads: usize,
    control: &Control,
) -> Option<ClusterTrace> {
    search_for(&STALLS, config, mutant, threads, control)
}

fn search_for(
    harm: &[Property],
    config: &BoundedConfig,
    mutant: Option<&Mutant>,
    threads: usize,
    control: &Control,
) -> Option<ClusterTrace> {
    let goal = Goal::Breaks(harm.iter().fold(0, |bits, property| bits | property.bit()));
    let model = || match mutant {
        Some(mutant) => bounded_model(config, true, mutant.clone()),
        None => bounded_model(config, true, Paper),
    };
    let depth = level_bfs::search(&model(), goal, threads, control).found_at?;
    let steps = path::shortest(&model(), goal, depth, control)?.steps;
    let about = format!("{} shows the consequence of a violated obligation", config.name);
    Some(trace(config, actions(config, protocol(mutant), steps), &about))
}

/// Returns the mutant if given, and unmodified raft-core otherwise.
pub fn protocol(mutant: Option<&Mutant>) -> &(dyn Protocol + Sync) {
    mutant.map_or(&Paper, |mutant| mutant)
}

/// Replays a trace, reporting only violations of user-visible properties. Also returns the root cause: the first step,
/// counted from 0, that violates a safety obligation, or failing that a progress obligation.
///
/// # Errors
///
/// If a step of the trace is not possible.
pub fn replay(
    trace: &ClusterTrace,
    mutant: Option<&Mutant>,
) -> Result<(Replay, Option<(usize, Fault)>), ReplayError> {
    let ClusterTrace { settings, actions, .. } = trace;
    let mut replay = match mutant {
        Some(mutant) => Replay::run_of_mutant(mutant, settings, actions)?,
        None => Replay::run(settings, actions)?,
    };
    let has_damage = |step: &ReplayedStep| DAMAGE.iter().any(|it| step.broken.contains(*it));
    let harm = if replay.steps.iter().any(has_damage) { &DAMAGE[..] } else { &STALLS };
    let others = PropertySet::all().without(harm.iter().copied().collect());
    for step in &mut replay.steps {
        step.broken = step.broken.without(others);
    }
    let protocol = protocol(mutant);
    let first = |fault: &dyn Fn(&Case) -> Option<Fault>| {
        actions.iter().enumerate().find_map(|(place, action)| {
            let server = replay.before(place).server(action.server()?)?;
            Some((place, server.cases(settings, protocol, action).iter().find_map(fault)?))
        })
    };
    let cause = first(&|case| case.judge(protocol).err())
        .or_else(|| first(&|case| case.judge_progress(protocol).err()));
    Ok((replay, cause))
}
