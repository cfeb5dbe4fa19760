//! Reproduces a failure on fresh servers, and shrinks its script.

use std::ops::Range;

use raft_driver::{DriverError, HostInput};
use raft_support::shrink::delta_debug;

use crate::breach::{Breach, Harm};
use crate::cluster::playback::{self, Matching};
use crate::cluster::{Capabilities, Cluster};
use crate::fuzz_target::Target;
use crate::liveness_oracle::{self, Recovery};
use crate::script::{Event, Script, Trigger};
use crate::shrink::execution::Execution;

/// Accepts a candidate script if it fails with the same root cause, and at least the same severity.
pub(crate) struct Shrinker<'c> {
    pub(crate) capabilities: &'c Capabilities,
    pub(crate) cause: &'c Breach,
    harm: Harm,
    recovery: Option<Recovery>,
}

impl<'c> Shrinker<'c> {
    pub(crate) fn of(
        execution: &Execution,
        cause: &'c Breach,
        capabilities: &'c Capabilities,
    ) -> Shrinker<'c> {
        let harm = execution.rank(cause).harm;
        let recovery = execution.stall.clone().filter(|_| harm == Harm::Stall).map(|(_, it)| it);
        Shrinker { capabilities, cause, harm, recovery }
    }

    pub(crate) fn script(&self, execution: &Execution) -> Script {
        if self.recovery.is_some() { execution.script() } else { execution.cluster.script() }
    }

    fn is_met(&self, execution: &Execution) -> bool {
        let mut causes = execution.causes().filter(|cause| cause.is_like(self.cause));
        causes.any(|cause| execution.rank(cause).harm <= self.harm)
    }

    /// Plays a script until the failure occurs. Returns `None` if it does not.
    fn play(
        &self,
        target: &mut Target<'_>,
        script: &Script,
        recovery: Option<&Recovery>,
        traced: bool,
    ) -> Result<Option<Execution>, DriverError> {
        let cluster = Cluster::start(target, script.topology, self.capabilities.conventions)?;
        let mut execution = Execution::new(cluster, None);
        execution.cluster.trace = traced.then(Vec::new);
        for event in &script.events {
            if self.is_met(&execution) || execution.cluster.is_over {
                break;
            }
            playback::take(&mut execution.cluster, target, event, Matching::Loose)?;
        }
        let is_due = |recovery: &&Recovery| {
            !self.is_met(&execution)
                && !execution.cluster.is_over
                && liveness_oracle::is_required(&execution.cluster, recovery)
        };
        if let Some(recovery) = recovery.filter(is_due) {
            let events = execution.cluster.events.len();
            liveness_oracle::attempt(&mut execution.cluster, target, self.capabilities, recovery)?;
            execution = Execution::new(execution.cluster, Some((events, recovery.clone())));
        }
        Ok(self.is_met(&execution).then_some(execution))
    }

    /// Replays a script on fresh servers, bypassing the cache. Returns the traced execution if the failure recurs.
    pub(crate) fn confirm(
        &self,
        target: &mut Target<'_>,
        script: &Script,
    ) -> Result<Option<Execution>, DriverError> {
        target.forget();
        if let Some(recovery) = self.recovery.clone() {
            let patient = Recovery { is_patient: true, ..recovery };
            if self.play(target, script, Some(&patient), false)?.is_none() {
                return Ok(None);
            }
        }
        // A race between the driver's threads may recur once by chance, so require two replays that fail.
        if target.has_threads {
            if self.play(target, script, self.recovery.as_ref(), false)?.is_none() {
                return Ok(None);
            }
            target.forget();
        }
        self.play(target, script, self.recovery.as_ref(), true)
    }

    /// Minimizes a script by delta debugging, then merges clock waits and removes faults. Stops once `has_time` is false.
    pub(crate) fn shrink(
        &self,
        target: &mut Target<'_>,
        execution: &Execution,
        has_time: impl Fn() -> bool,
    ) -> Script {
        let (mut best, mut needs_disorder) =
            (execution.script(), execution.cluster.network.disorder.is_needed());
        let mut try_instead = |best: &mut Script, script: Script| {
            // A driver error only disqualifies this candidate.
            let played =
                self.play(target, &script, self.recovery.as_ref(), false).ok().flatten()?;
            let (shorter, disorder) =
                (played.script(), played.cluster.network.disorder.is_needed());
            let size = |it: &Script| (it.steps(), it.topology);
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
                let scripts = [without_interval(&best, place), with_one_wait_each(&best, place)];
                scripts.into_iter().flatten().find_map(|script| try_instead(&mut best, script));
            }
            if best.steps() == steps {
                break;
            }
        }
        for place in (0..best.events.len()).rev().take_while(|_| has_time()) {
            let mut script = best.clone();
            if script.events.get_mut(place).and_then(|event| event.fault.take()).is_some() {
                try_instead(&mut best, script);
            }
        }
        best
    }
}

/// Returns the range of two or more consecutive clock waits that starts at `place`. They are shrunk together, because
/// removing only some would move the clocks further apart than a lease allows.
fn interval(script: &Script, place: usize) -> Option<Range<usize>> {
    let waits = |event: &Event| event.wait().is_some();
    let length = script.events.get(place..)?.iter().take_while(|it| waits(it)).count();
    (length > 1 && !script.events[..place].last().is_some_and(waits))
        .then_some(place..place + length)
}

fn without_interval(script: &Script, place: usize) -> Option<Script> {
    let (interval, mut script) = (interval(script, place)?, script.clone());
    script.events.drain(interval);
    Some(script)
}

fn with_one_wait_each(script: &Script, place: usize) -> Option<Script> {
    let (interval, mut script) = (interval(script, place)?, script.clone());
    let mut sums: Vec<Event> = Vec::new();
    for event in &script.events[interval.clone()] {
        if let Some(sum) = sums.iter_mut().find(|it| it.server == event.server) {
            sum.trigger = Trigger::Host(HostInput::Wait { ms: sum.wait()? + event.wait()? });
        } else {
            sums.push(event.clone());
        }
    }
    script.events.splice(interval, sums);
    Some(script)
}
