//! A hunt from its beginning to its report, and the replay of one script.

pub(crate) mod calibration;
pub(crate) mod connection_pool;
mod escalation;
pub(crate) mod exhaustive_search;
pub(crate) mod options;
pub(crate) mod replay;
pub(crate) mod shared_state;
pub(crate) mod worker;

use std::time::{Duration, Instant};

use itertools::Itertools as _;
use raft_driver::{About, Control, Driver, DriverError};
use raft_support::quantity::counted;

use crate::cluster::Cluster;
use crate::cluster::capabilities::Capabilities;
use crate::coverage::reach::Reach;
use crate::fuzzer::calibration::survey;
use crate::fuzzer::options::{Method, Options, names};
use crate::fuzzer::replay::{Error, follow_exactly, is_size, unused_offers, void_lease};
use crate::fuzzer::shared_state::{Board, Listener};
use crate::fuzzer::worker::Hunter;
use crate::generator::walk::Goal;
use crate::report::{FEWEST_STEPS, Report, Search};
use crate::script::Script;
use crate::target::Hosts;
use crate::target::deadline::Clock;
use crate::target::path::place;

/// A start of the drivers that takes longer is mentioned in the report.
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

/// Hunts like [`hunt`], with options. `control` can stop the hunt, and counts its steps as transitions.
///
/// # Errors
///
/// If the hunt cannot begin. A later failure of the driver is in the report, beside the findings so far.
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
        options.from.as_ref().map_or(options.servers.clone(), |script| vec![script.roster.servers]);
    if sizes.is_empty() || !sizes.iter().all(|size| is_size(*size)) {
        return Err(Error::Servers);
    }
    let (sizes, began) = (sizes.into_iter().unique().collect_vec(), Instant::now());
    let started = start_drivers(driver, options.threads, sizes.iter().copied().fold(1, u64::max));
    let (start, clock) = (began.elapsed(), Clock::start(options.time, control));
    let board = Board::new(options, clock, listener);
    let hunted =
        started.map_err(Error::from).and_then(|hosts| hunt_on(driver, hosts, &sizes, &board));
    // A driver that is stopped while it starts has not failed.
    let mut report = hunted.or_else(|error| match error {
        Error::Driver(_) if control.stopped().is_some() => Ok(nothing_yet(&board)),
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

/// Returns the servers of each thread, with a connection for each of so many.
fn start_drivers(
    driver: &dyn Driver,
    threads: usize,
    servers: u64,
) -> Result<Vec<Hosts<'_>>, DriverError> {
    // The first one starts alone: its command may build a program.
    let first = driver.connect()?;
    let each = place(servers) + 1;
    let others = std::thread::scope(|scope| {
        let starts = (1..threads.max(1) * each).map(|_| scope.spawn(|| driver.connect()));
        starts.collect_vec().into_iter().map(joined).collect::<Result<Vec<_>, _>>()
    })?;
    let connections = std::iter::once(first).chain(others).chunks(each);
    let hosts = connections.into_iter().map(|connections| {
        let mut hosts = Hosts::new(driver);
        hosts.exchange(connections);
        hosts
    });
    Ok(hosts.collect())
}

fn joined<T>(thread: std::thread::ScopedJoinHandle<'_, T>) -> T {
    thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Returns the report of a hunt that has not taken a step.
fn nothing_yet(board: &Board<'_>) -> Report {
    let options = board.options;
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
        error: None,
        is_vacuous: false,
        is_too_short: true,
        was_stopped: board.clock.control.stopped().is_some(),
        seed: options.seed,
        threads: options.threads.max(1),
        shard: options.shard,
        time: board.clock.elapsed(),
    }
}

/// Hunts with a thread for each of these hosts.
fn hunt_on<'h>(
    driver: &'h dyn Driver,
    mut hosts: Vec<Hosts<'h>>,
    sizes: &[u64],
    board: &Board<'h>,
) -> Result<Report, Error> {
    let options = board.options;
    for hosts in &mut hosts {
        hosts.clock = Some(board.clock);
    }
    let first = &mut hosts[0];
    first.explores = true;
    let surveyed = survey(first, sizes);
    first.explores = false;
    if first.is_cut_off() {
        let about = first.connection(1)?.about();
        return Ok(Report { about, requests: first.requests, ..nothing_yet(board) });
    }
    let mut capabilities = surveyed?;
    capabilities.conventions.never_crashes = !options.crashes;
    capabilities.conventions.never_repeats = !options.repeats;
    capabilities.conventions.recovers_quietly &= options.quiet_recovery;
    let firsts = match &options.from {
        Some(script) => vec![follow_exactly(first, &capabilities, script, false)?],
        None => capabilities
            .rosters()
            .map(|roster| Cluster::start(first, roster, capabilities.conventions))
            .try_collect()?,
    };
    let hunters = hosts.into_iter().enumerate();
    let mut hunters =
        hunters.map(|(it, hosts)| Hunter::new(hosts, &capabilities, board, it)).collect_vec();
    let mut notes = capabilities.notes.clone();
    notes.extend(firsts.iter().find_map(void_lease));
    match take_stored(&mut hunters[0], &capabilities, options) {
        Err(_) if hunters[0].hosts.is_cut_off() => {
            notes.push(
                "The time limit was reached before all stored runs were replayed.".to_owned(),
            );
        }
        taken => notes.extend(taken?),
    }
    let Work { reach, requests, searches, error, is_unfinished } =
        run_threads(driver, hunters, &firsts, (&capabilities, board));
    let error = error.filter(|_| board.clock.control.stopped().is_none());
    let error = error.or_else(|| board.never_confirmed());
    let findings = board.take_findings();
    if is_unfinished && board.clock.control.stopped().is_none() {
        notes.push(
            "The time limit was reached before a suspected violation could be reproduced."
                .to_owned(),
        );
    }
    notes.extend(unused_offers(&capabilities, |it| reach.effects.contains_key(&it)));
    let is_unused = |line: &&String| !findings.iter().any(|it| names(line, &it.cause));
    Ok(Report {
        is_vacuous: reach.leaders == 0 || firsts.iter().all(|first| Goal::Cause.ends(first)),
        is_too_short: is_unfinished
            || reach.steps < FEWEST_STEPS.min(options.most_steps.unwrap_or(u64::MAX)),
        without_effect: without_effect(&capabilities, &reach),
        about: capabilities.about.clone(),
        is_ordered: capabilities.conventions.is_ordered,
        features: capabilities.features.clone(),
        known_not_found: options.known.iter().filter(is_unused).cloned().collect(),
        findings,
        searches,
        reach,
        requests,
        notes,
        error,
        ..nothing_yet(board)
    })
}

/// Takes the stored runs, and the one at whose end the hunt begins. Returns sentences about the former.
fn take_stored(
    hunter: &mut Hunter<'_>,
    capabilities: &Capabilities,
    options: &Options,
) -> Result<Vec<String>, DriverError> {
    options.from.iter().try_for_each(|script| hunter.examine(script).map(drop))?;
    let is_possible = |it: &&Script| {
        capabilities.sizes.contains(&it.roster.servers)
            && (capabilities.offers.joining || !it.roster.has_joiners())
            && it.named().all(|id| (1..=it.roster.servers).contains(&id))
    };
    let possible = options.stored.iter().filter(is_possible);
    let breaks: Vec<bool> = possible.map(|script| hunter.examine(script)).try_collect()?;
    let (all, still) =
        (counted(breaks.len() as u64, "stored run"), breaks.iter().filter(|it| **it).count());
    let others = (options.stored.len() - breaks.len()) as u64;
    let notes = [
        (!breaks.is_empty())
            .then(|| format!("Replayed first: {all}, of which {still} still violate a check.")),
        (others > 0).then(|| {
            format!(
                "Skipped: {} with a different number of servers.",
                counted(others, "stored run")
            )
        }),
    ];
    Ok(notes.into_iter().flatten().collect())
}

/// What one thread, or all of them, have done.
#[derive(Default)]
struct Work {
    reach: Reach,
    requests: u64,
    searches: Vec<Search>,
    /// The first failure of the driver.
    error: Option<DriverError>,
    /// Whether the time was over in the middle of a confirmation.
    is_unfinished: bool,
}

/// Runs the hunters. The first one searches in the last third: long runs find more in the same time, so they go first.
fn run_threads<'h>(
    driver: &'h dyn Driver,
    hunters: Vec<Hunter<'h>>,
    firsts: &[Cluster],
    (capabilities, board): (&'h Capabilities, &'h Board<'h>),
) -> Work {
    let options = board.options;
    // A search needs the same answer every time.
    let may_search =
        options.method == Method::Whole && options.from.is_none() && !capabilities.offers.threads;
    let hunt = |thread, mut hunter: Hunter<'h>| {
        let (mut runs, mut searches) = (hunter.long_runs(firsts), Vec::new());
        let mut work = || {
            if thread == 0 && may_search {
                // The searches end by the clock, and must not take steps from runs that are counted.
                hunter.run(&mut runs, if options.most_steps.is_some() { 3 } else { 2 })?;
                exhaustive_search::run(driver, &mut hunter, capabilities, board, &mut searches)?;
            }
            hunter.run(&mut runs, 3)
        };
        let error = work().inspect_err(|_| board.close()).err();
        let is_unfinished = error.is_some() && hunter.hosts.is_cut_off();
        let (error, requests) = (error.filter(|_| !is_unfinished), hunter.hosts.requests);
        hunter.reach.dropped = hunter.hosts.dropped;
        Work { reach: hunter.reach, requests, searches, error, is_unfinished }
    };
    let hunters = hunters.into_iter();
    std::thread::scope(|scope| {
        let threads = hunters.enumerate().map(|(it, hunter)| scope.spawn(move || hunt(it, hunter)));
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
