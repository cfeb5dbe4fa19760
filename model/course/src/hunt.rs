//! The hunt of `raft-hunt`, under labrpc's rules. It sees a broken obligation long before the damage, and pursues it.

use raft_driver::{Control, Run, StopReason};
use raft_hunt::{Finding, Harm, Method, Options, hunt_with};
use raft_support::watchdog::watched;

use crate::deadline::{Deadline, POLL_INTERVAL};
use crate::harness::Harness;
use crate::search::driver;
use crate::stage::Features;

/// What says nothing about a solution. A hunt knows no time, so only random runs can tell that a cluster is stuck.
const IGNORED: [&str; 3] = ["can-recover", "monotonic", "next-above-match"];

/// Hunts until `does_damage` accepts a run. Returns the number of runs; 0 if the solution cannot be hunted.
pub(crate) fn hunt(
    harness: &Harness,
    features: Features,
    threads: usize,
    deadline: Deadline<'_>,
    does_damage: &(dyn Fn(&Run) -> bool + Sync),
) -> u64 {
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
        if is_wanted && does_damage(&finding.run) {
            control.stop(StopReason::Interrupted);
        }
    };
    let look = || {
        if deadline.is_interrupted() {
            control.stop(StopReason::Interrupted);
        }
    };
    let report = watched(POLL_INTERVAL, look, || hunt_with(&driver, &options, &control, &listener));
    report.map_or(0, |it| it.reach.runs)
}
