//! The three methods on one subject: the hunt, plain random steps, and the guide's five searches.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use raft_driver::{Bounds, Control, Pipe, PropertySet, StopReason, Trace};
use raft_hunt::{Finding, Method, Options, Script};
use raft_support::watchdog::watched;

use crate::settings::Settings;
use crate::subjects::{Bug, Harm, Subject};

/// The time of one trial. A miss counts as this.
pub(crate) const LIMIT: Duration = Duration::from_mins(1);

/// After so many misses, a bug cannot be found in nine seeds of ten any more, and gets no further seed.
const MAX_MISSES: usize = 2;

/// What the methods have made of one bug. A miss has no time.
#[derive(Clone, Default, serde::Serialize, serde::Deserialize)]
pub(crate) struct Outcome {
    pub(crate) hunts: Vec<Option<Duration>>,
    /// Whether the first hunt has shown a broken property of Figure 3, or a stale read.
    pub(crate) shows_damage: bool,
    pub(crate) plain: Vec<Option<Duration>>,
    pub(crate) searches: Option<Duration>,
}

impl Outcome {
    pub(crate) fn misses(&self) -> usize {
        self.hunts.iter().filter(|time| time.is_none()).count()
    }
}

/// Returns the outcome for each bug of a subject.
pub(crate) fn run(subject: &Subject, settings: Settings) -> Result<Vec<Outcome>> {
    let Settings { seeds, plain_seeds, hunts_only, .. } = settings;
    let (pipe, bugs) = (Pipe::new(&subject.driver), &subject.bugs);
    let mut outcomes = vec![Outcome::default(); bugs.len()];
    for seed in 1..=seeds {
        let open: Vec<usize> =
            (0..bugs.len()).filter(|it| outcomes[*it].misses() < MAX_MISSES).collect();
        let wanted: Vec<&Bug> = open.iter().map(|place| &bugs[*place]).collect();
        for (place, seen) in open.iter().zip(hunt(&pipe, &wanted, Method::Whole, seed)?) {
            outcomes[*place].hunts.push(seen.after);
            outcomes[*place].shows_damage |= seed == 1 && seen.has_damage;
        }
    }
    if hunts_only {
        return Ok(outcomes);
    }
    let all: Vec<&Bug> = bugs.iter().collect();
    for seed in 1..=plain_seeds {
        for (outcome, seen) in outcomes.iter_mut().zip(hunt(&pipe, &all, Method::PlainSteps, seed)?)
        {
            outcome.plain.push(seen.after);
        }
    }
    for (outcome, time) in outcomes.iter_mut().zip(search(&pipe, bugs)?) {
        outcome.searches = time;
    }
    Ok(outcomes)
}

#[derive(Clone, Copy, Default)]
struct Seen {
    after: Option<Duration>,
    has_damage: bool,
}

/// Hunts until all bugs are found. The first hunt also waits for the damage of those about safety.
fn hunt(pipe: &Pipe, bugs: &[&Bug], method: Method, seed: u64) -> Result<Vec<Seen>> {
    if bugs.is_empty() {
        return Ok(Vec::new());
    }
    let mut options = Options::default();
    (options.time, options.method, options.seed) = (LIMIT, method, seed);
    let (control, all) = (Control::default(), Mutex::new(vec![Seen::default(); bugs.len()]));
    let waits = |bug: &Bug| seed == 1 && method == Method::Whole && bug.harm == Harm::Safety;
    let listen = |finding: &Finding| {
        let mut all = all.lock().expect("no listener panics");
        for (_, seen) in bugs.iter().zip(&mut *all).filter(|(bug, _)| bug.is_shown_by(finding)) {
            seen.after.get_or_insert(finding.found_after);
            seen.has_damage |= finding.harm() == raft_hunt::Harm::Damage;
        }
        if bugs
            .iter()
            .zip(&*all)
            .all(|(bug, it)| it.after.is_some() && (it.has_damage || !waits(bug)))
        {
            control.stop(StopReason::Interrupted);
        }
    };
    let report = raft_hunt::hunt_with(pipe, &options, &control, &listen)?;
    if let Some(error) = report.error.filter(|_| report.findings.is_empty()) {
        bail!(error);
    }
    Ok(all.into_inner().expect("no listener panics"))
}

/// Returns the time until the five searches of the guide have shown each bug. Each gets a tenth of the limit.
fn search(pipe: &Pipe, bugs: &[Bug]) -> Result<Vec<Option<Duration>>> {
    let (began, mut times) = (Instant::now(), vec![None; bugs.len()]);
    for (servers, terms, commands) in [(3, 2, 0), (3, 2, 1), (3, 1, 2), (3, 3, 0), (4, 1, 0)] {
        let bounds = Bounds { servers, terms, commands, ..Bounds::default() };
        let (control, start) = (Control::default(), Instant::now());
        let look = || {
            if start.elapsed() > LIMIT / 10 {
                control.stop(StopReason::TimeLimit);
            }
        };
        let check = || pipe.check(&bounds, &raft_driver::Options::default(), &control);
        let report = watched(Duration::from_millis(50), look, check)?;
        let Some(trace) = Trace::of(&report, PropertySet::default()) else { continue };
        let time = began.elapsed();
        // A search names the damage. Which bug is behind it, the hunt's judge says.
        let replay = raft_hunt::replay(pipe, &Script::of_trace(&trace));
        let findings = replay.map_or_default(|replay| replay.findings);
        for (bug, found) in bugs.iter().zip(&mut times) {
            if bug.finds.is_empty() || findings.iter().any(|finding| bug.is_shown_by(finding)) {
                found.get_or_insert(time);
            }
        }
        if times.iter().all(Option::is_some) {
            break;
        }
    }
    Ok(times)
}
