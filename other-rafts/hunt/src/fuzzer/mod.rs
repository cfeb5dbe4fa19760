//! The main loop: starts the drivers, calibrates, replays stored runs, runs one worker per thread, and builds the report.
//!
//! Invariants:
//! - Workers share only [`SharedState`]. Each has its own servers, corpus and random numbers.
//! - A hunt that is interrupted, or is ended by a driver error, never reports that it found nothing.

mod calibration;
mod connection_pool;
mod escalation;
mod exhaustive_search;
mod options;
mod replay;
mod shared_state;
mod worker;

use std::time::{Duration, Instant};

use itertools::Itertools as _;
use raft_driver::{About, Control, Driver, DriverError};
use raft_support::quantity::counted;

use crate::cluster::{Capabilities, Cluster};
use crate::coverage::Reach;
use crate::fuzz_target::{Deadline, Target, place};
use crate::fuzzer::calibration::calibrate;
use crate::fuzzer::options::names;
use crate::fuzzer::replay::{follow_exactly, is_size, unused_offers, void_lease};
use crate::fuzzer::shared_state::SharedState;
use crate::fuzzer::worker::Worker;
use crate::generator::Goal;
use crate::report::{MIN_STEPS, Report, Search};
use crate::script::Script;

pub use options::{Method, Options};
pub use replay::{Error, replay};
pub use shared_state::Listener;

/// The report mentions the drivers' startup time if it exceeds this.
const SLOW_START: Duration = Duration::from_secs(2);

/// Hunts for bugs in a Raft for 60 s, on all processors.
///
/// ```
/// # fn test(my_raft: impl raft_driver::Driver) {
/// let report = raft_hunt::hunt(&my_raft);
/// assert!(report.found_nothing(), "{report}");
/// # }
/// ```
///
/// # Panics
///
/// If the driver cannot even start a cluster, or if no threads can be started.
#[must_use = "nothing fails unless the report is looked at"]
pub fn hunt(driver: &dyn Driver) -> Report {
    hunt_with(driver, &Options::default(), &Control::default(), &|_| {})
        .unwrap_or_else(|error| panic!("{error}"))
}

/// Like [`hunt`], but with options. `control` can stop the hunt, and its transition counter receives the number of steps.
///
/// # Errors
///
/// If the hunt cannot begin. A later driver failure is recorded in the report, along with the findings so far.
///
/// # Panics
///
/// If no threads can be started.
pub fn hunt_with(
    driver: &dyn Driver,
    options: &Options,
    control: &Control,
    listener: Listener<'_>,
) -> Result<Report, Error> {
    let sizes =
        options.from.as_ref().map_or(options.servers.clone(), |it| vec![it.topology.servers]);
    if sizes.is_empty() || !sizes.iter().all(|size| is_size(*size)) {
        return Err(Error::Servers);
    }
    let (sizes, began) = (sizes.into_iter().unique().collect_vec(), Instant::now());
    let started = start_drivers(driver, options.threads, sizes.iter().copied().fold(1, u64::max));
    let (start, deadline) = (began.elapsed(), Deadline::start(options.time, control));
    let shared = SharedState::new(options, deadline, listener);
    let hunted = started.map_err(Error::from).and_then(|all| hunt_on(all, &sizes, &shared));
    // If the user interrupts the hunt during startup, do not report a driver error.
    let mut report = hunted.or_else(|error| match error {
        Error::Driver(_) if control.stopped().is_some() => Ok(nothing_yet(&shared)),
        error => Err(error),
    })?;
    if start > SLOW_START {
        let seconds = start.as_secs_f64();
        report.notes.push(format!(
            "The drivers took {seconds:.0} s to start, which does not count towards the time limit."
        ));
    }
    Ok(report)
}

/// Returns one target per thread, each with `servers` connections to the driver.
fn start_drivers(
    driver: &dyn Driver,
    threads: usize,
    servers: u64,
) -> Result<Vec<Target<'_>>, DriverError> {
    // The first driver starts alone, because its command may compile a program.
    let first = driver.connect()?;
    let each = place(servers) + 1;
    let others = std::thread::scope(|scope| {
        let starts = (1..threads.max(1) * each).map(|_| scope.spawn(|| driver.connect()));
        starts.collect_vec().into_iter().map(joined).collect::<Result<Vec<_>, _>>()
    })?;
    let connections = std::iter::once(first).chain(others).chunks(each);
    let targets = connections.into_iter().map(|connections| {
        let mut target = Target::new(driver);
        target.exchange(connections);
        target
    });
    Ok(targets.collect())
}

fn joined<T>(thread: std::thread::ScopedJoinHandle<'_, T>) -> T {
    thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Returns the report of a hunt that has not taken a step.
fn nothing_yet(shared: &SharedState<'_>) -> Report {
    let options = shared.options;
    Report {
        about: About::default(),
        is_ordered: false,
        features: Vec::new(),
        findings: Vec::new(),
        known_not_found: Vec::new(),
        searches: Vec::new(),
        reach: Reach::default(),
        requests: 0,
        without_effect: Vec::new(),
        notes: Vec::new(),
        skipped: Vec::new(),
        error: None,
        is_vacuous: false,
        is_too_short: true,
        was_stopped: shared.deadline.control.stopped().is_some(),
        seed: options.seed,
        threads: options.threads.max(1),
        shard: options.shard,
        time: shared.deadline.elapsed(),
    }
}

/// Calibrates, replays the stored runs, fuzzes with one thread per target, and builds the report.
fn hunt_on<'h>(
    mut targets: Vec<Target<'h>>,
    sizes: &[u64],
    shared: &SharedState<'h>,
) -> Result<Report, Error> {
    let options = shared.options;
    for target in &mut targets {
        target.deadline = Some(shared.deadline);
    }
    let first = &mut targets[0];
    first.explores = true;
    let calibrated = calibrate(first, sizes);
    first.explores = false;
    if first.timed_out() {
        let about = first.connection(1)?.about();
        return Ok(Report { about, requests: first.requests, ..nothing_yet(shared) });
    }
    let mut capabilities = calibrated?;
    capabilities.conventions.never_crashes = !options.crashes;
    capabilities.conventions.never_repeats = !options.repeats;
    capabilities.conventions.recovers_quietly &= options.quiet_recovery;
    let roots = match &options.from {
        Some(script) => vec![follow_exactly(first, &capabilities, script, false)?],
        None => capabilities
            .topologies()
            .map(|topology| Cluster::start(first, topology, capabilities.conventions))
            .try_collect()?,
    };
    let workers = targets.into_iter().enumerate();
    let mut workers =
        workers.map(|(it, target)| Worker::new(target, &capabilities, shared, it)).collect_vec();
    let mut notes = capabilities.notes.clone();
    notes.extend(roots.iter().find_map(void_lease));
    match take_stored(&mut workers[0]) {
        Err(_) if workers[0].target.timed_out() => {
            notes.push(
                "The time limit was reached before all stored runs were replayed.".to_owned(),
            );
        }
        taken => notes.extend(taken?),
    }
    let Work { reach, requests, searches, error, is_unfinished } = run_threads(workers, &roots);
    let error = error.filter(|_| shared.deadline.control.stopped().is_none());
    let error = error.or_else(|| shared.never_confirmed());
    let findings = shared.take_findings();
    if is_unfinished && shared.deadline.control.stopped().is_none() {
        notes.push(
            "The time limit was reached before a suspected violation could be reproduced."
                .to_owned(),
        );
    }
    notes.extend(unused_offers(&capabilities, |it| reach.effects.contains_key(&it)));
    let is_unused = |line: &&String| !findings.iter().any(|it| names(line, &it.cause));
    // Then more time would not help.
    let ends_at_once = roots.iter().all(|first| Goal::Cause.ends(first));
    Ok(Report {
        is_vacuous: reach.leaders == 0 || ends_at_once,
        is_too_short: is_unfinished
            || !ends_at_once && reach.steps < MIN_STEPS.min(options.most_steps.unwrap_or(u64::MAX)),
        without_effect: without_effect(&capabilities, &reach),
        about: capabilities.about.clone(),
        is_ordered: capabilities.conventions.is_ordered,
        features: capabilities.features.clone(),
        known_not_found: options.known.iter().filter(is_unused).cloned().collect(),
        skipped: capabilities
            .skipped
            .iter()
            .cloned()
            .chain(searches.iter().filter_map(Search::failure))
            .collect(),
        findings,
        searches,
        reach,
        requests,
        notes,
        error,
        ..nothing_yet(shared)
    })
}

/// Replays [`Options::from`], the failures of the calibration, and the stored regression runs. Returns notes for the report.
fn take_stored(worker: &mut Worker<'_>) -> Result<Vec<String>, DriverError> {
    let (capabilities, options) = (worker.capabilities, worker.shared.options);
    options
        .from
        .iter()
        .chain(&capabilities.failures)
        .try_for_each(|script| worker.examine(script).map(drop))?;
    let is_possible = |it: &&Script| {
        capabilities.sizes.contains(&it.topology.servers)
            && (capabilities.offers.joining || !it.topology.has_new_members())
            && it.named().all(|id| (1..=it.topology.servers).contains(&id))
    };
    let possible = options.stored.iter().filter(is_possible);
    let breaks: Vec<bool> = possible.map(|script| worker.examine(script)).try_collect()?;
    let (all, still) =
        (counted(breaks.len() as u64, "stored run"), breaks.iter().filter(|it| **it).count());
    let others = (options.stored.len() - breaks.len()) as u64;
    let replayed = format!("Replayed first: {all}, of which {still} still violate a check.");
    let skipped =
        format!("Skipped: {} with a different number of servers.", counted(others, "stored run"));
    let notes = [(!breaks.is_empty()).then_some(replayed), (others > 0).then_some(skipped)];
    Ok(notes.into_iter().flatten().collect())
}

#[derive(Default)]
struct Work {
    reach: Reach,
    requests: u64,
    searches: Vec<Search>,
    /// The first driver error.
    error: Option<DriverError>,
    /// Whether time ran out while a violation was being reproduced.
    is_unfinished: bool,
}

/// Runs the workers. Exhaustive searches find fewer bugs per second, so they get only the last third of worker 0's time.
fn run_threads<'h>(workers: Vec<Worker<'h>>, roots: &[Cluster]) -> Work {
    let Worker { capabilities, shared, .. } = workers[0];
    let options = shared.options;
    // An exhaustive search needs a deterministic driver.
    let may_search =
        options.method == Method::Whole && options.from.is_none() && !capabilities.offers.threads;
    let hunt = |thread, mut worker: Worker<'h>| {
        let (mut runs, mut searches) = (worker.scheduler(roots), Vec::new());
        let mut work = || {
            if thread == 0 && may_search {
                // With a step limit, finish the random runs first, so that they do not depend on the searches' speed.
                worker.run(&mut runs, if options.most_steps.is_some() { 3 } else { 2 })?;
                exhaustive_search::run(&mut worker, &mut searches)?;
            }
            worker.run(&mut runs, 3)
        };
        let error = work().inspect_err(|_| shared.close()).err();
        let is_unfinished = error.is_some() && worker.target.timed_out();
        let (error, requests) = (error.filter(|_| !is_unfinished), worker.target.requests);
        worker.reach.dropped = worker.target.dropped;
        Work { reach: worker.reach, requests, searches, error, is_unfinished }
    };
    let workers = workers.into_iter();
    std::thread::scope(|scope| {
        let threads = workers.enumerate().map(|(it, worker)| scope.spawn(move || hunt(it, worker)));
        threads.collect_vec().into_iter().fold(Work::default(), |all, thread| {
            let own = joined(thread);
            Work {
                reach: all.reach.and(own.reach),
                requests: all.requests + own.requests,
                searches: [all.searches, own.searches].concat(),
                error: all.error.or(own.error),
                is_unfinished: all.is_unfinished || own.is_unfinished,
            }
        })
    })
}

fn without_effect(capabilities: &Capabilities, reach: &Reach) -> Vec<&'static str> {
    let taken = capabilities.taken.iter();
    let idle = taken.filter(|it| !capabilities.has(it.1) && reach.effects.get(it) != Some(&true));
    idle.map(|input| input.0).collect()
}
