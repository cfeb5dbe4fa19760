//! Replays one script, step by step.

use itertools::Itertools as _;
use raft_driver::{Driver, DriverError, HostInput, Run};

use crate::cluster::playback::{self, Matching};
use crate::cluster::{Capabilities, Cluster, Optional};
use crate::fuzz_target::{MAX_SERVERS, Target};
use crate::fuzzer::calibration::calibrate_for_replay;
use crate::report::Replay;
use crate::script::{Script, Trigger};
use crate::shrink::execution::{self, Execution};
use crate::shrink::{Finding, Shrinker};

/// The reason why a hunt cannot begin, or a script cannot be replayed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The options or the script specify an unsupported cluster size, or a server outside the cluster.
    #[error(
        "a cluster must have 1 to {MAX_SERVERS} servers, and a run may name only those servers"
    )]
    Servers,
    /// The driver failed, or violated the protocol.
    #[error(transparent)]
    Driver(#[from] DriverError),
    /// A step of the script cannot be executed on these servers.
    #[error("step {step} is not possible: {reason}")]
    NotPossible {
        /// The step, counted from 1.
        step: usize,
        /// Why the step cannot be executed.
        reason: String,
    },
}

/// Runs a script on a driver's servers, checks each step as a hunt does, then checks that every majority can recover.
///
/// # Errors
///
/// If the driver fails, or if a step is not possible.
pub fn replay(driver: &dyn Driver, script: &Script) -> Result<Replay, Error> {
    let mut target = Target::new(driver);
    let size = script.topology.servers;
    let capabilities = calibrate_for_replay(&mut target, is_size(size).then_some(size))?;
    let calibrated = std::mem::take(&mut target.tally);
    let mut cluster = follow_exactly(&mut target, &capabilities, script, true)?;
    let (tally, replies) = (target.tally, cluster.replies.clone());
    // Delayed jobs and I/O errors occur only if the script asks for them, so their absence deserves no note.
    let unused = unused_offers(&capabilities, |offer| match offer {
        Optional::TIMER => target.shows_timers,
        Optional::DONE => calibrated.and(tally).outcomes > 0,
        _ => true,
    });
    let void = void_lease(&cluster).filter(|_| tally.skipped_reads > 0);
    let notes = unused.into_iter().chain(void).collect();
    let run = Run {
        violation: None,
        ..Execution::new(cluster.clone(), None).run(&mut target, &capabilities)?
    };
    cluster.trace = None;
    let is_cut_short = cluster.is_over && cluster.violations.cause().is_none();
    let mut findings: Vec<Finding> = Vec::new();
    for execution in execution::at_end(&mut target, &capabilities, cluster)? {
        for cause in execution.causes() {
            let is_told =
                |it: &Finding| it.cause.is_like(cause) && it.harm() <= execution.rank(cause).harm;
            let shrinker = Shrinker::of(&execution, cause, &capabilities);
            if !findings.iter().any(is_told)
                && let Some((finding, _)) =
                    Finding::confirmed(&mut target, &shrinker, &shrinker.script(&execution))?
            {
                findings.retain(|it| !it.cause.is_like(cause));
                findings.push(finding);
            }
        }
    }
    findings.sort_by_key(Finding::harm);
    Ok(Replay { run, findings, is_cut_short, tally, notes, replies })
}

pub(super) fn follow_exactly(
    target: &mut Target<'_>,
    capabilities: &Capabilities,
    script: &Script,
    traced: bool,
) -> Result<Cluster, Error> {
    let topology = script.topology;
    if !is_size(topology.servers) || script.named().any(|id| !(1..=topology.servers).contains(&id))
    {
        return Err(Error::Servers);
    }
    let not_offered = |step, what: &str| {
        Err(Error::NotPossible { step, reason: format!("the driver does not offer {what}") })
    };
    if topology.has_new_members() && !capabilities.offers.joining {
        return not_offered(1, "servers that start outside the cluster");
    }
    let mut cluster = Cluster::start(target, topology, capabilities.conventions)?;
    cluster.trace = traced.then(Vec::new);
    for event in &script.events {
        let step = cluster.steps + 1;
        if !capabilities.offers(&event.trigger) {
            let kinds = capabilities.offers.jobs.join("`, `");
            let what = match event.trigger {
                Trigger::Host(HostInput::Hold { .. }) if !kinds.is_empty() => {
                    &format!("this job kind, only `{kinds}`")
                }
                _ => "this input in its handshake",
            };
            return not_offered(step, what);
        }
        if !cluster.is_over && !playback::take(&mut cluster, target, event, Matching::Exact)? {
            return Err(Error::NotPossible { step, reason: playback::obstacle(&cluster, event) });
        }
    }
    Ok(cluster)
}

pub(super) fn is_size(servers: u64) -> bool {
    (1..=MAX_SERVERS as u64).contains(&servers)
}

/// Returns a note about the features that the handshake declares but no response has used.
pub(super) fn unused_offers(
    capabilities: &Capabilities,
    is_used: impl Fn(Optional) -> bool,
) -> Option<String> {
    let all = [Optional::JOBS, Optional::FALLIBLE, Optional::DONE, Optional::TIMER].into_iter();
    let unused = all.filter(|it| capabilities.has(it.1) && !is_used(*it));
    let fields = unused.map(|it| format!("`{}`", it.0)).join(", ");
    (!fields.is_empty()).then(|| {
        format!(
            "Offered by the driver, but absent from all its responses and so not checked: {fields}."
        )
    })
}

/// Returns a note if the script breaks the clock assumptions of leader leases, which disables the check for stale reads.
pub(super) fn void_lease(cluster: &Cluster) -> Option<String> {
    Some(format!("In the script, {}. Later reads are not checked.", cluster.voids_lease()?))
}
