//! Replays one script, step by step.

use itertools::Itertools as _;
use raft_driver::{Driver, DriverError, HostInput, Run};

use crate::cluster::Cluster;
use crate::cluster::capabilities::{Capabilities, Optional};
use crate::cluster::playback::{self, Fit};
use crate::fuzzer::calibration::survey_for_replay;
use crate::report::Replay;
use crate::script::{Script, Trigger};
use crate::shrink::execution::{self, Incident};
use crate::shrink::finding::Finding;
use crate::shrink::reproducer::Claim;
use crate::target::Hosts;
use crate::target::path::MOST_SERVERS;

/// The reason why a hunt cannot begin, or a script cannot be replayed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The options or the script name a number of servers that is not possible.
    #[error(
        "a cluster must have 1 to {MOST_SERVERS} servers, and a run may name only those servers"
    )]
    Servers,
    /// The driver does not answer as it should.
    #[error(transparent)]
    Driver(#[from] DriverError),
    /// These servers do not take the script.
    #[error("step {step} is not possible: {reason}")]
    NotPossible {
        /// The step, from 1 on.
        step: usize,
        /// The reason.
        reason: String,
    },
}

/// Lets a driver's servers take a script, judges each step as a hunt does, and lets every majority recover.
///
/// # Errors
///
/// If the driver fails, or if a step is not possible.
pub fn replay(driver: &dyn Driver, script: &Script) -> Result<Replay, Error> {
    let mut hosts = Hosts::new(driver);
    let size = script.roster.servers;
    let capabilities = survey_for_replay(&mut hosts, is_size(size).then_some(size))?;
    let surveyed = std::mem::take(&mut hosts.tally);
    let mut cluster = follow_exactly(&mut hosts, &capabilities, script, true)?;
    let (tally, replies) = (hosts.tally, cluster.replies.clone());
    // Whether jobs wait and operations fail is up to the script.
    let unused = unused_offers(&capabilities, |offer| match offer {
        Optional::TIMER => hosts.shows_timers,
        Optional::DONE => surveyed.and(tally).outcomes > 0,
        _ => true,
    });
    let void = void_lease(&cluster).filter(|_| tally.skipped_reads > 0);
    let notes = unused.into_iter().chain(void).collect();
    let run = Run {
        violation: None,
        ..Incident::new(cluster.clone(), None).run(&mut hosts, &capabilities)?
    };
    cluster.story = None;
    let is_cut_short = cluster.is_over && cluster.violations.cause().is_none();
    let mut findings: Vec<Finding> = Vec::new();
    for incident in execution::at_end(&mut hosts, &capabilities, cluster)? {
        for cause in incident.causes() {
            let is_told =
                |it: &Finding| it.cause.is_like(cause) && it.harm() <= incident.rank(cause).harm;
            let claim = Claim::of(&incident, cause, &capabilities);
            if !findings.iter().any(is_told)
                && let Some((finding, _)) =
                    Finding::confirmed(&mut hosts, &claim, &claim.script(&incident))?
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
    hosts: &mut Hosts<'_>,
    capabilities: &Capabilities,
    script: &Script,
    tells: bool,
) -> Result<Cluster, Error> {
    let roster = script.roster;
    if !is_size(roster.servers) || script.named().any(|id| !(1..=roster.servers).contains(&id)) {
        return Err(Error::Servers);
    }
    let not_offered = |step, what: &str| {
        Err(Error::NotPossible { step, reason: format!("the driver does not offer {what}") })
    };
    if roster.has_joiners() && !capabilities.offers.joining {
        return not_offered(1, "servers that start outside the cluster");
    }
    let mut cluster = Cluster::start(hosts, roster, capabilities.conventions)?;
    cluster.story = tells.then(Vec::new);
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
        if !cluster.is_over && !playback::take(&mut cluster, hosts, event, Fit::Exact)? {
            return Err(Error::NotPossible { step, reason: playback::obstacle(&cluster, event) });
        }
    }
    Ok(cluster)
}

pub(super) fn is_size(servers: u64) -> bool {
    (1..=MOST_SERVERS as u64).contains(&servers)
}

/// Returns the sentence about offers of the greeting that no answer has made good.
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

/// Returns the sentence about a script after which no read is judged.
pub(super) fn void_lease(cluster: &Cluster) -> Option<String> {
    Some(format!("In the script, {}. Later reads are not checked.", cluster.voids_lease()?))
}
