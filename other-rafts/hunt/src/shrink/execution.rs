//! A run that breaks a check, on its way to a finding: it is repeated on new servers, and shortened.

use std::ops::Range;
use std::sync::Arc;

use itertools::Itertools as _;
use raft_driver::{
    DriverError, HostInput, Input, Property, PropertySet, Run, RunStep, Stuck, View,
};
use raft_support::shrink::delta_debug;

use crate::breach::{Breach, Harm};
use crate::cluster::Cluster;
use crate::cluster::capabilities::Capabilities;
use crate::cluster::playback::{self, Fit};
use crate::liveness_oracle::{self, Manner, Trial};
use crate::script::{Event, Script, Trigger};
use crate::target::Hosts;
use crate::target::path::{Path, place};
use crate::target::response::Reaction;

/// A cluster at the end of a run.
#[derive(Clone)]
pub(crate) struct Incident {
    pub(crate) cluster: Cluster,
    /// If the run ends in a stall: the number of events before the attempt to recover, and that attempt.
    stall: Option<(usize, Trial)>,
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
        let is_stuck = cluster.breaches.last().is_some_and(|it| it.harm() == Harm::Stall);
        Incident { cluster, stall: trial.filter(|_| is_stuck) }
    }

    /// Returns the breaches that follow from no other: the slips, and the first of the rest.
    pub(crate) fn causes(&self) -> impl Iterator<Item = &Arc<Breach>> {
        let slips = self.cluster.breaches.iter().filter(|it| it.harm() == Harm::Slip);
        slips.chain(self.cluster.cause())
    }

    /// Returns the breach that has followed from a broken obligation.
    pub(crate) fn effect(&self, cause: &Breach) -> Option<&Arc<Breach>> {
        let last = self.cluster.breaches.last().filter(|_| cause.harm() == Harm::Danger);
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
        let stuck =
            self.stall.as_ref().zip(self.cluster.breaches.last()).map(|((_, trial), stall)| {
                Stuck {
                    property: Property::CanRecover,
                    up: trial.up.iter().copied().sorted().collect(),
                    reason: stall.detail.clone(),
                    steps: steps.split_off(stall.step.min(steps.len())),
                }
            });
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

/// What another run has to show to stand for an incident: the same cause, and as much harm.
pub(crate) struct Claim<'c> {
    pub(crate) capabilities: &'c Capabilities,
    pub(crate) cause: &'c Breach,
    harm: Harm,
    trial: Option<Trial>,
}

impl<'c> Claim<'c> {
    pub(crate) fn of(
        incident: &Incident,
        cause: &'c Breach,
        capabilities: &'c Capabilities,
    ) -> Claim<'c> {
        let harm = incident.rank(cause).harm;
        let trial =
            incident.stall.as_ref().filter(|_| harm == Harm::Stall).map(|(_, trial)| trial.clone());
        Claim { capabilities, cause, harm, trial }
    }

    /// Returns the script of the incident that this claim is about.
    pub(crate) fn script(&self, incident: &Incident) -> Script {
        if self.trial.is_some() { incident.script() } else { incident.cluster.script() }
    }

    fn is_met(&self, incident: &Incident) -> bool {
        let mut causes = incident.causes().filter(|cause| cause.is_like(self.cause));
        causes.any(|cause| incident.rank(cause).harm <= self.harm)
    }

    /// Follows a script until the claim is met. Returns the incident then.
    fn play(
        &self,
        hosts: &mut Hosts<'_>,
        script: &Script,
        trial: Option<&Trial>,
        tells: bool,
    ) -> Result<Option<Incident>, DriverError> {
        let mut incident = Incident::new(
            Cluster::start(hosts, script.roster, self.capabilities.conventions)?,
            None,
        );
        incident.cluster.story = tells.then(Vec::new);
        for event in &script.events {
            if self.is_met(&incident) || incident.cluster.is_over {
                break;
            }
            playback::take(&mut incident.cluster, hosts, event, Fit::Loose)?;
        }
        let is_due = |trial: &&Trial| {
            !self.is_met(&incident)
                && !incident.cluster.is_over
                && liveness_oracle::is_fair(&incident.cluster, trial)
        };
        if let Some(trial) = trial.filter(is_due) {
            let events = incident.cluster.events.len();
            liveness_oracle::attempt(&mut incident.cluster, hosts, self.capabilities, trial)?;
            incident = Incident::new(incident.cluster, Some((events, trial.clone())));
        }
        Ok(self.is_met(&incident).then_some(incident))
    }

    /// Lets new servers take a script. Returns the incident with its story, if they meet the claim.
    pub(crate) fn confirm(
        &self,
        hosts: &mut Hosts<'_>,
        script: &Script,
    ) -> Result<Option<Incident>, DriverError> {
        hosts.forget();
        if let Some(trial) = self.trial.clone() {
            let patient = Trial { is_patient: true, ..trial };
            if self.play(hosts, script, Some(&patient), false)?.is_none() {
                return Ok(None);
            }
        }
        // Threads may do a strange thing twice, and hardly three times.
        if hosts.has_threads {
            if self.play(hosts, script, self.trial.as_ref(), false)?.is_none() {
                return Ok(None);
            }
            hosts.forget();
        }
        self.play(hosts, script, self.trial.as_ref(), true)
    }

    /// Leaves out the steps that an incident does not need, as long as `has_time`. It gets no disorder that it lacks.
    pub(crate) fn shorten(
        &self,
        hosts: &mut Hosts<'_>,
        incident: &Incident,
        has_time: impl Fn() -> bool,
    ) -> Script {
        let (mut best, mut needs_disorder) =
            (incident.script(), incident.cluster.network.disorder.is_needed());
        let mut try_instead = |best: &mut Script, script: Script| {
            // A driver that fails in another run has not failed in this one.
            let played = self.play(hosts, &script, self.trial.as_ref(), false).ok().flatten()?;
            let (shorter, disorder) =
                (played.script(), played.cluster.network.disorder.is_needed());
            let size = |it: &Script| (it.steps(), it.roster);
            (size(&shorter) < size(best) && disorder <= needs_disorder).then(|| {
                (*best, needs_disorder) = (shorter, disorder);
                best.events.len()
            })
        };
        loop {
            let _ = delta_debug(best.events.len(), |range| {
                let mut script = best.clone();
                script.events.drain(range);
                if has_time() { Ok(try_instead(&mut best, script)) } else { Err(()) }
            });
            let steps = best.steps();
            for place in (0..best.events.len()).rev().take_while(|_| has_time()) {
                let scripts = [without_passage(&best, place), with_one_wait_each(&best, place)];
                scripts.into_iter().flatten().find_map(|script| try_instead(&mut best, script));
            }
            if best.steps() == steps {
                break;
            }
        }
        for place in (0..best.events.len()).rev().take_while(|_| has_time()) {
            let mut script = best.clone();
            if script.events.get_mut(place).and_then(|event| event.mishap.take()).is_some() {
                try_instead(&mut best, script);
            }
        }
        best
    }
}

/// Returns the waits in a row that begin at a place of a script, if some do. A lease needs all of them, or none.
fn passage(script: &Script, place: usize) -> Option<Range<usize>> {
    let waits = |event: &Event| event.wait().is_some();
    let length = script.events.get(place..)?.iter().take_while(|it| waits(it)).count();
    (length > 1 && !script.events[..place].last().is_some_and(waits))
        .then_some(place..place + length)
}

fn without_passage(script: &Script, place: usize) -> Option<Script> {
    let (passage, mut script) = (passage(script, place)?, script.clone());
    script.events.drain(passage);
    Some(script)
}

fn with_one_wait_each(script: &Script, place: usize) -> Option<Script> {
    let (passage, mut script) = (passage(script, place)?, script.clone());
    let mut sums: Vec<Event> = Vec::new();
    for event in &script.events[passage.clone()] {
        if let Some(sum) = sums.iter_mut().find(|it| it.server == event.server) {
            sum.trigger = Trigger::Host(HostInput::Wait { ms: sum.wait()? + event.wait()? });
        } else {
            sums.push(event.clone());
        }
    }
    script.events.splice(passage, sums);
    Some(script)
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
        if copy.breaches.len() > cluster.breaches.len() {
            incidents.push(Incident::new(copy, Some((cluster.events.len(), trial))));
        }
    }
    incidents.insert(0, Incident::new(cluster, None));
    Ok(incidents)
}
