//! A finished run, and the ranking that picks the best counterexample for each root cause.

use std::sync::Arc;

use itertools::Itertools as _;
use raft_driver::{DriverError, Input, Property, PropertySet, Run, RunStep, Stuck, View};

use crate::breach::{Breach, Harm};
use crate::cluster::playback::{self, Matching};
use crate::cluster::{Capabilities, Cluster};
use crate::fuzz_target::{Path, Response, Target, place};
use crate::liveness_oracle::{self, Recovery, Workload};
use crate::script::{Script, Trigger};

#[derive(Clone)]
pub(crate) struct Execution {
    pub(crate) cluster: Cluster,
    /// If the run ends in a stall: the number of events before the failed recovery attempt, and the attempt's parameters.
    pub(super) stall: Option<(usize, Recovery)>,
}

/// The quality of a counterexample. Lower is better.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rank {
    pub(crate) harm: Harm,
    pub(crate) needs_disorder: bool,
    pub(crate) size: Size,
}

/// Cluster sizes, best first: a counterexample with three servers is the easiest to read and the most convincing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Size {
    Three,
    Large,
    Small,
}

impl Execution {
    /// `recovery` is the run's recovery attempt, if any, with the number of events before it.
    pub(crate) fn new(cluster: Cluster, recovery: Option<(usize, Recovery)>) -> Execution {
        let is_stuck = cluster.violations.all.last().is_some_and(|it| it.harm() == Harm::Stall);
        Execution { cluster, stall: recovery.filter(|_| is_stuck) }
    }

    /// Returns the violations that are reported separately: each minor one ([`Harm::Slip`]), and the root cause.
    pub(crate) fn causes(&self) -> impl Iterator<Item = &Arc<Breach>> {
        let slips = self.cluster.violations.all.iter().filter(|it| it.harm() == Harm::Slip);
        slips.chain(self.cluster.violations.cause())
    }

    /// Returns the failure that a violated obligation led to, if any.
    pub(crate) fn effect(&self, cause: &Breach) -> Option<&Arc<Breach>> {
        let last = self.cluster.violations.all.last().filter(|_| cause.harm() == Harm::Danger);
        last.filter(|it| it.harm() < Harm::Danger && it.step >= cause.step)
    }

    pub(crate) fn rank(&self, cause: &Breach) -> Rank {
        Rank {
            harm: self.effect(cause).map_or(cause.harm(), |effect| effect.harm()),
            needs_disorder: self.cluster.network.disorder.is_needed(),
            size: match self.cluster.size() {
                3 => Size::Three,
                4.. => Size::Large,
                _ => Size::Small,
            },
        }
    }

    /// Returns the script, without the steps of a failed recovery attempt.
    pub(crate) fn script(&self) -> Script {
        let mut script = self.cluster.script();
        script.events.truncate(self.stall.as_ref().map_or(usize::MAX, |(events, _)| *events));
        script
    }

    /// Converts a traced execution for display. Each step also gets the state after a restart, which shows what is on disk.
    pub(crate) fn run(
        &self,
        target: &mut Target<'_>,
        capabilities: &Capabilities,
    ) -> Result<Run, DriverError> {
        let topology = self.cluster.topology;
        let first = Cluster::start(target, topology, capabilities.conventions)?;
        let start = first.ids().map(|id| View::clone(first.view(id))).collect();
        let mut steps = self.cluster.trace.clone().unwrap_or_default();
        let stuck = self.stall.as_ref().zip(self.cluster.violations.all.last()).map(
            |((_, recovery), stall)| Stuck {
                property: Property::CanRecover,
                up: recovery.up.iter().copied().sorted().collect(),
                reason: stall.detail.clone(),
                steps: steps.split_off(stall.step.min(steps.len())),
            },
        );
        let mut paths: Vec<Path> = first.ids().map(|id| Path::first_start(id, topology)).collect();
        let restart = Arc::new(Input::Restart { writes: None });
        for RunStep { action, restarted, .. } in &mut steps {
            let path = &mut paths[place(action.server)];
            *path = path.then(&Arc::new(action.input.clone()));
            if let Ok(Response::Done { view, .. }) =
                target.response(&path.then(&restart)).as_deref()
            {
                *restarted = View::clone(view);
            }
        }
        let violation = steps.len().checked_sub(1).map(|last| (last, PropertySet::default()));
        Ok(Run { start, steps, violation, contradicted: None, stuck })
    }
}

/// Plays a script on a new cluster, skipping the steps that are impossible or unsupported.
pub(crate) fn follow_loosely(
    target: &mut Target<'_>,
    capabilities: &Capabilities,
    script: &Script,
) -> Result<Cluster, DriverError> {
    let mut cluster = Cluster::start(target, script.topology, capabilities.conventions)?;
    for event in &script.events {
        let is_refused = matches!(&event.trigger, Trigger::Local(it) if !capabilities.takes(it));
        if !is_refused && capabilities.offers(&event.trigger) {
            playback::take(&mut cluster, target, event, Matching::Loose)?;
        }
    }
    Ok(cluster)
}

/// Checks liveness at the end of a run, with every majority and workload. Returns the run, then each failed attempt.
pub(crate) fn at_end(
    target: &mut Target<'_>,
    capabilities: &Capabilities,
    cluster: Cluster,
) -> Result<Vec<Execution>, DriverError> {
    let mut executions = Vec::new();
    let recoveries =
        if cluster.is_over { Vec::new() } else { liveness_oracle::recoveries(&cluster) };
    let all = Workload::all(capabilities.conventions).flat_map(|workload| {
        // In virtual time the servers' own timers decide who campaigns first, so one order of the servers is enough.
        let rotations =
            move |it: &Recovery| if workload == Workload::Timed { 1 } else { it.up.len() };
        recoveries
            .iter()
            .flat_map(move |it| (0..rotations(it)).map(move |first| (workload, it, first)))
    });
    for (workload, recovery, first) in all {
        let mut recovery = Recovery { workload, ..recovery.clone() };
        recovery.up.rotate_left(first);
        let mut copy = cluster.clone();
        liveness_oracle::attempt(&mut copy, target, capabilities, &recovery)?;
        if copy.violations.all.len() > cluster.violations.all.len() {
            executions.push(Execution::new(copy, Some((cluster.events.len(), recovery))));
        }
    }
    executions.insert(0, Execution::new(cluster, None));
    Ok(executions)
}
