//! Fuzzes a solution with `raft-hunt`, under labrpc's rules. The fuzzer detects a violated obligation long before an
//! observable failure, and then searches for that failure.

use std::sync::atomic::{AtomicBool, Ordering};

use raft_driver::Property;
use raft_hunt::{Finding, Harm, Options};

use crate::run::harness::Harness;
use crate::search::engines::{self, Hunted};
use crate::search::exhaustive::driver;
use crate::shared::deadline::Deadline;
use crate::shared::stage::Features;

/// Fuzzes until `does_damage` accepts a finding, or until the deadline.
pub(crate) fn hunt(
    harness: &Harness,
    features: Features,
    threads: usize,
    deadline: Deadline<'_>,
    does_damage: &(dyn Fn(&Finding) -> bool + Sync),
) -> Hunted {
    let mut profile = harness.profile.clone();
    profile.shows_snapshot &= features.snapshots;
    let config = serde_json::json!({"profile": profile, "late_replies": true, "hunts": true});
    let (mut options, is_found) = (Options::default(), AtomicBool::new(false));
    (options.threads, options.servers) = (threads, vec![3, 5]);
    (options.crashes, options.repeats) = (features.crashes, false);
    // The fuzzer does not model the solution's timing, so only the harness's random runs can show that a cluster is
    // stuck.
    options.known = vec![Property::CanRecover.name().to_owned()];
    let hunted =
        engines::hunt(&driver(harness, &config, deadline), &options, deadline, &|finding| {
            let is_wanted = !finding.is_known && finding.harm() <= Harm::Danger;
            if is_wanted && !is_found.load(Ordering::Relaxed) && does_damage(finding) {
                is_found.store(true, Ordering::Relaxed);
            }
            is_found.load(Ordering::Relaxed)
        });
    Hunted { failure: hunted.failure.filter(|_| !deadline.is_over()), ..hunted }
}
