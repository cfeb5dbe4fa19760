//! A run that breaks a check, on its way to a finding: it is repeated on new servers, and shortened.

use std::sync::Arc;

use itertools::Itertools as _;
use raft_driver::{DriverError, Input, Property, PropertySet, Run, RunStep, Stuck, View};

use crate::breach::{Breach, Harm};
use crate::cluster::Cluster;
use crate::cluster::capabilities::Capabilities;
use crate::cluster::playback::{self, Fit};
use crate::liveness_oracle::{self, Manner, Trial};
use crate::script::{Script, Trigger};
use crate::target::Hosts;
use crate::target::path::{Path, place};
use crate::target::response::Reaction;

/// A cluster at the end of a run.
#[derive(Clone)]
pub(crate) struct Incident {
    pub(crate) cluster: Cluster,
    /// If the run ends in a stall: the number of events before the attempt to recover, and that attempt.
    pub(super) stall: Option<(usize, Trial)>,
}

/// What a run shows of one cause. Of two runs with that cause, the lesser tells more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rank {
    pub(crate) harm: Harm,
    pub(crate) needs_disorder: bool,
    pub(crate) size: Size,
}

/// The size of a cluster. A run of three servers is the easiest to read, and to believe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Size {
    Three,
    Large,
    Small,
}

impl Incident {
    /// Returns the incident of a cluster, which may have made a trial after some of its events.
    pub(crate) fn new(cluster: Cluster, trial: Option<(usize, Trial)>) -> Incident {
        let is_stuck = cluster.violations.all.last().is_some_and(|it| it.harm() == Harm::Stall);
        Incident { cluster, stall: trial.filter(|_| is_stuck) }
    }

    /// Returns the breaches that follow from no other: the slips, and the first of the rest.
    pub(crate) fn causes(&self) -> impl Iterator<Item = &Arc<Breach>> {
        let slips = self.cluster.violations.all.iter().filter(|it| it.harm() == Harm::Slip);
        slips.chain(self.cluster.violations.cause())
    }

    /// Returns the breach that has followed from a broken obligation.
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

    /// Returns the script, without the attempt to recover if that fails.
    pub(crate) fn script(&self) -> Script {
        let mut script = self.cluster.script();
        script.events.truncate(self.stall.as_ref().map_or(usize::MAX, |(events, _)| *events));
        script
    }

    /// Returns the run of an incident whose story was told. Each step gets the view after a restart, for its pictures.
    pub(crate) fn run(
        &self,
        hosts: &mut Hosts<'_>,
        capabilities: &Capabilities,
    ) -> Result<Run, DriverError> {
        let roster = self.cluster.roster;
        let first = Cluster::start(hosts, roster, capabilities.conventions)?;
        let start = first.ids().map(|id| View::clone(first.view(id))).collect();
        let mut steps = self.cluster.story.clone().unwrap_or_default();
        let stuck = self.stall.as_ref().zip(self.cluster.violations.all.last()).map(
            |((_, trial), stall)| Stuck {
                property: Property::CanRecover,
                up: trial.up.iter().copied().sorted().collect(),
                reason: stall.detail.clone(),
                steps: steps.split_off(stall.step.min(steps.len())),
            },
        );
        let mut paths: Vec<Path> = first.ids().map(|id| Path::first_start(id, roster)).collect();
        let restart = Arc::new(Input::Restart { writes: None });
        for RunStep { action, restarted, .. } in &mut steps {
            let path = &mut paths[place(action.server)];
            *path = path.then(&Arc::new(action.input.clone()));
            if let Ok(Reaction::Done { view, .. }) = hosts.reaction(&path.then(&restart)).as_deref()
            {
                *restarted = View::clone(view);
            }
        }
        let violation = steps.len().checked_sub(1).map(|last| (last, PropertySet::default()));
        Ok(Run { start, steps, violation, contradicted: None, stuck })
    }
}

/// Lets a new cluster follow a script as far as it can. Inputs that the driver does not know are left out.
pub(crate) fn follow_loosely(
    hosts: &mut Hosts<'_>,
    capabilities: &Capabilities,
    script: &Script,
) -> Result<Cluster, DriverError> {
    let mut cluster = Cluster::start(hosts, script.roster, capabilities.conventions)?;
    for event in &script.events {
        let is_refused = matches!(&event.trigger, Trigger::Local(it) if !capabilities.takes(it));
        if !is_refused && capabilities.offers(&event.trigger) {
            playback::take(&mut cluster, hosts, event, Fit::Loose)?;
        }
    }
    Ok(cluster)
}

/// Returns the incidents at the end of a run: the cluster itself, or each trial that it fails.
pub(crate) fn at_end(
    hosts: &mut Hosts<'_>,
    capabilities: &Capabilities,
    cluster: Cluster,
) -> Result<Vec<Incident>, DriverError> {
    let mut incidents = Vec::new();
    let trials = if cluster.is_over { Vec::new() } else { liveness_oracle::trials(&cluster) };
    let all = Manner::all(capabilities.conventions).flat_map(|manner| {
        // Timers decide by themselves who campaigns first.
        let firsts = move |it: &Trial| if manner == Manner::Timed { 1 } else { it.up.len() };
        trials.iter().flat_map(move |it| (0..firsts(it)).map(move |first| (manner, it, first)))
    });
    for (manner, trial, first) in all {
        let mut trial = Trial { manner, ..trial.clone() };
        trial.up.rotate_left(first);
        let mut copy = cluster.clone();
        liveness_oracle::attempt(&mut copy, hosts, capabilities, &trial)?;
        if copy.violations.all.len() > cluster.violations.all.len() {
            incidents.push(Incident::new(copy, Some((cluster.events.len(), trial))));
        }
    }
    incidents.insert(0, Incident::new(cluster, None));
    Ok(incidents)
}
