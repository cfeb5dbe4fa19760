//! Random runs. They prove nothing, but reach states that are too deep for an exhaustive search: many terms, long logs,
//! five servers.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::run::harness::{Detail, Harness};
use crate::run::process::side_by_side;
use crate::run::script::Script;
use crate::search::shrink_script::repeats;
use crate::shared::damage::{Damage, Failure};
use crate::shared::deadline::Deadline;
use crate::shared::error::Error;
use crate::shared::stage::Features;

/// The time limit for one run. It is longer than the harness needs to detect a busy loop.
const LONGEST_RUN: Duration = Duration::from_secs(5);

/// The result of random runs.
pub(crate) struct Walked {
    pub(crate) runs: u64,
    pub(crate) found: Option<(Script, Failure)>,
    /// The description of a violation that occurred once but did not reproduce.
    pub(crate) not_repeated: Option<String>,
}

/// Executes random runs until one fails, the harness fails, or the deadline passes. `beginning` maps a run's number to
/// the script that the run starts with.
pub(crate) fn walk(
    like: &Harness,
    beginning: impl Fn(u64) -> Script + Sync,
    features: Features,
    threads: usize,
    deadline: Deadline<'_>,
) -> Result<Walked, Error> {
    let (runs, found, not_repeated) = (AtomicU64::new(0), OnceLock::new(), OnceLock::new());
    let (command, profile) = (&like.command, &like.profile);
    let work = || {
        let mut harness = Harness::new(command, profile);
        while found.get().is_none() && !deadline.is_over() {
            let script = beginning(runs.fetch_add(1, Ordering::Relaxed));
            let mut play = |detail| {
                harness.play(&script, Some(features), detail, deadline.renewed(LONGEST_RUN))
            };
            let first = play(Detail::Verdict)?.unwrap_or_default();
            let (Some(damage), Some(failure)) = (first.damage(), first.failure) else { continue };
            let script = script.with(play(Detail::Steps)?.unwrap_or_default().folded());
            let again = deadline.renewed(4 * LONGEST_RUN);
            if damage == Damage::BusyLoop || repeats(&mut harness, &script, damage, again)? {
                found.get_or_init(|| (script, failure));
            } else if damage != Damage::NoRecovery || again.left().is_zero() {
                not_repeated.get_or_init(|| failure.text);
            }
        }
        Ok(())
    };
    side_by_side(threads, work)?;
    Ok(Walked {
        runs: runs.into_inner(),
        found: found.into_inner(),
        not_repeated: not_repeated.into_inner(),
    })
}
