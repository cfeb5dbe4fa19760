//! The hunt of `raft-hunt`, under labrpc's rules. It sees a broken obligation long before the damage, and pursues it.

use raft_driver::{Control, StopReason};
use raft_hunt::{Finding, Harm, Method, Options, hunt_with};
use raft_support::watchdog::watched;

use crate::deadline::{Deadline, POLL_INTERVAL};
use crate::harness::Harness;
use crate::search::driver;
use crate::stage::Features;

/// What says nothing about a solution. A hunt knows no time, so only random runs can tell that a cluster is stuck.
const IGNORED: [&str; 3] = ["can-recover", "monotonic", "next-above-match"];

/// Hunts until `does_damage` accepts a finding. Returns the number of runs, or why the solution cannot be hunted.
pub(crate) fn hunt(
    harness: &Harness,
    features: Features,
    threads: usize,
    deadline: Deadline<'_>,
    does_damage: &(dyn Fn(&Finding) -> bool + Sync),
) -> Result<u64, String> {
    let mut profile = harness.profile.clone();
    profile.shows_snapshot &= features.snapshots;
    let config = serde_json::json!({"profile": profile, "late_replies": true, "hunts": true});
    let driver = driver(harness, &config, deadline);
    let (mut options, control) = (Options::default(), Control::default());
    (options.time, options.threads, options.method) = (deadline.left(), threads, Method::LongRuns);
    (options.servers, options.known) = (vec![3, 5], IGNORED.map(str::to_owned).into());
    (options.crashes, options.repeats) = (features.crashes, false);
    let listener = |finding: &Finding| {
        let is_wanted =
            !finding.is_known && finding.harm() <= Harm::Danger && control.stopped().is_none();
        if is_wanted && does_damage(finding) {
            control.stop(StopReason::Interrupted);
        }
    };
    let look = || {
        if deadline.is_interrupted() {
            control.stop(StopReason::Interrupted);
        }
    };
    let report = watched(POLL_INTERVAL, look, || hunt_with(&driver, &options, &control, &listener));
    let first_line = |text: String| {
        text.lines().next().unwrap_or_default().replace("the driver", "the solution")
    };
    match report.map(|it| (it.reach.runs, it.error)) {
        Err(error) if !deadline.is_over() => Err(first_line(error.to_string())),
        Ok((_, Some(error))) if !deadline.is_over() => Err(first_line(error.problem)),
        ended => Ok(ended.map_or(0, |it| it.0)),
    }
}
