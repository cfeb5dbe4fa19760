//! Reproduces a failure on fresh servers, and shrinks its script.

use std::ops::Range;

use raft_driver::{DriverError, HostInput};
use raft_support::shrink::delta_debug;

use crate::breach::{Breach, Harm};
use crate::cluster::Cluster;
use crate::cluster::capabilities::Capabilities;
use crate::cluster::playback::{self, Fit};
use crate::liveness_oracle::{self, Trial};
use crate::script::{Event, Script, Trigger};
use crate::shrink::execution::Incident;
use crate::target::Hosts;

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
        let cluster = Cluster::start(hosts, script.roster, self.capabilities.conventions)?;
        let mut incident = Incident::new(cluster, None);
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
