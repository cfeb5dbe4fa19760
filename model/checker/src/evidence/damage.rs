//! Shows the consequence of a bug. Given code that violates a single-server obligation, this module finds a run of a
//! whole cluster with *damage*: a violated property of Figure 3, a committed entry without a majority, a stale read, or
//! a loss of progress.
//!
//! The other searches stop at the first violated property, which is usually an internal invariant that fails long
//! before users would notice. This search continues past such violations.

use std::sync::Arc;

use raft_core::{Input, Message, Paper, Role};
use raft_explore::bounded_network::level_bfs::{self, Goal};
use raft_explore::bounded_network::path;
use raft_explore::control::Control;
use raft_steps::{Case, Failure, Fault, ProgressObligation, Stimulus};
use raft_trace::{Action, ClusterTrace};
use raft_view::obligations::Obligation;
use raft_view::obligations::whole_log::configurations;
use raft_view::properties::{Property, PropertySet};
use raft_view::protocol::{Protocol, SharedProtocol};
use raft_view::verdict::Network;

use crate::check::trace;
use crate::cluster::Cluster;
use crate::cluster::symmetry_check::SymmetryCheck;
use crate::config::BoundedConfig;
use crate::evidence::mutants::Mutant;
use crate::fair_runs::Fairness;
use crate::runs::replay::{Replay, ReplayError};
use crate::search::bounded_cluster::{BoundedCluster, model_of};
use crate::search::fair_graphs::FairGraphs;
use crate::search::run_translation::actions;
use crate::search::simulation::{Aim, Simulation};

/// A kind of harm. Clients see the first two.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Harm {
    /// A committed entry is lost, state machines differ, or a read is wrong.
    WrongData,
    /// A client waits for ever, or a working leader is deposed.
    Stall,
    /// A step on the way to wrong data, such as two leaders in one term, or a committed entry that one disk could lose.
    Danger,
    /// A violation of any property.
    Any,
}

impl Harm {
    fn properties(self) -> PropertySet {
        use Property as P;
        let all: &[Property] = match self {
            Harm::WrongData => &[P::LeaderCompleteness, P::StateMachineSafety, P::Reads],
            Harm::Stall => &[
                P::CanRecover,
                P::RecoversOnAnyGraph,
                P::TransferEnds,
                P::NoCaptiveLeader,
                P::Undisturbed,
            ],
            Harm::Danger => {
                &[P::ElectionSafety, P::LeaderAppendOnly, P::LogMatching, P::CommittedOnMajority]
            }
            Harm::Any => &Property::ALL,
        };
        all.iter().copied().collect()
    }
}

/// Returns the safety properties that users rely on.
fn damage() -> PropertySet {
    Harm::WrongData.properties().iter().chain(Harm::Danger.properties().iter()).collect()
}

/// The configurations that start with a single voter. They are small, so they are always worth trying.
const SOLE_VOTER: [&str; 3] = ["sole-voter-1", "sole-voter-learner-2", "sole-voter-grows-2"];

/// Returns the configurations in which a failed step is likely to cause a user-visible failure, most likely first.
pub fn configurations_for(failure: &Failure) -> Vec<&'static str> {
    let is_stall = matches!(failure.fault, Fault::Stalls(..));
    configurations_for_harm(failure, if is_stall { Harm::Stall } else { Harm::WrongData })
}

/// Returns the configurations in which a failed step is likely to do a kind of harm, most likely first.
#[doc(hidden)]
pub fn configurations_for_harm(failure: &Failure, harm: Harm) -> Vec<&'static str> {
    let mut names = if harm == Harm::Stall { for_stall(failure) } else { for_unsafe_step(failure) };
    let is_alone = failure.case.server.node.membership.voters.len() == 1;
    let place = if is_alone { 0 } else { names.len() };
    names.splice(place..place, SOLE_VOTER);
    names
}

fn for_stall(failure: &Failure) -> Vec<&'static str> {
    let server = &failure.case.server;
    let stability = server.node.config.stability;
    let mut names = Vec::new();
    if configurations(&server.log).next().is_some() {
        names.extend([
            "recover-removal-2",
            "recover-members-3",
            "production-recover-2",
            "production-shrink-3",
        ]);
    }
    if stability.pre_vote || stability.check_quorum {
        names.extend(["stable-leader-3", "transfer-2", "any-graph-3"]);
    }
    names.extend(["recover-2-snapshot", "recover-3", "recover-3-snapshot", "production-recover-3"]);
    if let Fault::Stalls(ProgressObligation::RequestGetsReply, _) = failure.fault {
        names.push("transfer-2");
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
        Fault::Broken(O::ReadNotesCommit | O::ReadWaitsForMajority, _)
        | Fault::Stalls(ProgressObligation::RequestGetsReply, _) => {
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
    Search { properties: damage(), config, mutant, control }.in_level_order(u64::MAX, threads)
}

/// A search for one kind of harm in one configuration. Its limits are counts, so its result is reproducible.
#[doc(hidden)]
pub struct Search<'a> {
    properties: PropertySet,
    config: &'a BoundedConfig,
    mutant: Option<&'a Mutant>,
    control: &'a Control,
}

impl<'a> Search<'a> {
    /// Creates a search that runs the mutant if given, and raft-core otherwise.
    pub fn new(
        harm: Harm,
        config: &'a BoundedConfig,
        mutant: Option<&'a Mutant>,
        control: &'a Control,
    ) -> Search<'a> {
        Search { properties: harm.properties(), config, mutant, control }
    }

    /// Finds a shortest run over the bounded network, in the levels that begin among the first `max_states` states.
    pub fn in_level_order(&self, max_states: u64, threads: usize) -> Option<ClusterTrace> {
        let check = SymmetryCheck::new(
            self.protocol(),
            self.config.settings.founders(),
            &self.config.renamings(),
            threads,
        );
        let goal = Goal::Breaks(self.properties.bits());
        let search = |model| {
            level_bfs::search_within(&model, goal, max_states, threads, self.control).found_at
        };
        let found = search(model_of(self.system(true).watched_by(&check, true), true));
        let symmetry = check.holds(self.control);
        let model = || model_of(self.system(symmetry), symmetry);
        let depth = if symmetry { found } else { search(model()) }?;
        let steps = path::shortest(&model(), goal, depth, self.control)?.steps;
        Some(self.trace(actions(self.config, protocol(self.mutant), steps)))
    }

    /// Finds a run among about `max_steps` random steps, and shrinks it. The configuration must have no script.
    pub fn at_random(&self, max_steps: u64) -> Option<ClusterTrace> {
        let aim = Some(Aim { max_steps, is_enough: &|_| false });
        let simulation =
            Simulation { system: &self.system(true), examples: 0, aim, control: self.control };
        // With several threads, the clock would decide which of them finds a run.
        let (_, run) = simulation.run(0, 1).runs.into_iter().next()?;
        Some(self.trace(run))
    }

    fn protocol(&self) -> SharedProtocol {
        self.mutant.map_or(Arc::new(Paper) as SharedProtocol, |it| Arc::new(it.clone()))
    }

    fn system(&self, symmetry: bool) -> BoundedCluster {
        let system = BoundedCluster::running(
            self.config.for_shortest_runs(),
            Network::Bounded,
            self.protocol(),
        );
        let system = system
            .with_fair_graphs(FairGraphs::of_attempt(self.config, symmetry), Fairness::default());
        let system = system.skipping(PropertySet::all().without(self.properties));
        if self.properties.contains(Property::CanRecover) {
            system
        } else {
            system.without_futures()
        }
    }

    fn trace(&self, actions: Vec<Action>) -> ClusterTrace {
        trace(
            self.config,
            actions,
            &format!("{} shows the consequence of a violated obligation", self.config.name),
        )
    }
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
    let of_damage = replay_for(damage(), trace, mutant)?;
    let has_damage = of_damage.steps.iter().any(|it| !it.broken.is_empty());
    let replay = if has_damage { of_damage } else { replay_harm(Harm::Stall, trace, mutant)? };
    let faults = faults(trace, protocol(mutant));
    Ok((replay, faults.into_iter().min_by_key(|(_, it)| matches!(it, Fault::Stalls(..)))))
}

/// Replays a trace, reporting only one kind of harm in its steps.
///
/// # Errors
///
/// If a step of the trace is not possible.
#[doc(hidden)]
pub fn replay_harm(
    harm: Harm,
    trace: &ClusterTrace,
    mutant: Option<&Mutant>,
) -> Result<Replay, ReplayError> {
    replay_for(harm.properties(), trace, mutant)
}

fn replay_for(
    properties: PropertySet,
    trace: &ClusterTrace,
    mutant: Option<&Mutant>,
) -> Result<Replay, ReplayError> {
    let ClusterTrace { settings, actions, .. } = trace;
    let mut replay = match mutant {
        Some(mutant) => Replay::run_of_mutant(mutant, settings, actions)?,
        None => Replay::run(settings, actions)?,
    };
    let others = PropertySet::all().without(properties);
    for step in &mut replay.steps {
        step.broken = step.broken.without(others);
    }
    Ok(replay)
}

/// Returns the steps of a run that violate an obligation, counted from 0.
#[doc(hidden)]
pub fn faults(trace: &ClusterTrace, protocol: &dyn Protocol) -> Vec<(usize, Fault)> {
    let ClusterTrace { settings, actions, .. } = trace;
    let (mut cluster, mut faults) = (Cluster::boot(settings, protocol), Vec::new());
    for (place, action) in actions.iter().enumerate() {
        let server = action.server().and_then(|id| cluster.server(id));
        let cases = server.map(|it| it.cases(settings, protocol, action)).unwrap_or_default();
        let fault =
            |it: &Case| it.judge(protocol).err().or_else(|| it.judge_progress(protocol).err());
        faults.extend(cases.iter().filter_map(fault).map(|it| (place, it)));
        if cluster.act(settings, protocol, action).is_err() {
            break;
        }
    }
    faults
}
