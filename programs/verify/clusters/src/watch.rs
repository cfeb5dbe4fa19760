//! Supervises running searches: shows their progress, enforces time and memory limits, handles signals, and measures
//! peak memory.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use bytesize::ByteSize;
use itertools::Itertools as _;
use raft_checker::any_network::SearchError;
use raft_checker::check::{Options, Report, Verdict, check};
use raft_checker::config::BoundedConfig;
use raft_checker::control::{Control, Phase, StopReason};
use raft_cli::interrupt::Interrupt;
use raft_cli::options::{ThreadsArgs, positive_duration};
use raft_cli::output::complain;
use raft_cli::progress::{INTERVAL, Progress, Share};
use raft_cli::quantity::{bytes, count};
use raft_core::{Paper, Variant};
use raft_support::watchdog::watched;
use raft_view::properties::Property;
use serde::{Deserialize, Serialize};

use crate::growth_limit::GrowthLimit;
use crate::memory::{self, Memory, Ulimit};
use crate::{side_by_side, table};

/// The threads and limits of a search.
#[derive(Debug, Default, Clone, clap::Args)]
pub struct SearchArgs {
    #[command(flatten)]
    pub threads: ThreadsArgs,

    /// Time limit per configuration or mutant, for example 90s or 10m; a bare number means seconds
    #[arg(long, value_name = "TIME", value_parser = positive_duration)]
    pub time_limit: Option<Duration>,

    /// Stop when the process uses this much memory, for example 4GB [default: half of the machine's, for your own bounds]
    #[arg(long, value_name = "SIZE")]
    pub memory_limit: Option<ByteSize>,
}

/// One data point of a search's progress over time.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Sample {
    /// The time since the search started.
    pub seconds: f64,
    /// The number of distinct states. In a layered search it would be the count of the current phase.
    pub states: u64,
}

/// Runs searches, polling them periodically to show progress and to stop them at a limit or on a signal.
pub struct Watch<'a> {
    limits: &'a SearchArgs,
    interrupt: Interrupt,
    progress: Progress,
    memory: Memory,
    ulimit: Ulimit,
    samples: Vec<Sample>,
    /// A limit on the size of the next search, applied in addition to the user's limits.
    pub growth_limit: Option<GrowthLimit>,
    /// The memory limit of the next search in bytes. `--memory-limit` overrides it.
    pub default_memory_limit: Option<u64>,
}

/// The maximum number of progress samples per search. When a search reaches this number, every second sample is
/// dropped.
const MAX_SAMPLES: usize = 200;

/// The part of the memory limit that a search needs to run beside others. The default configurations take up to 300 MB.
const MEMORY_OF_ONE_SEARCH: u64 = 512 << 20;

impl<'a> Watch<'a> {
    /// Creates a watcher and installs handlers for Ctrl-C and SIGTERM, which stop the running search.
    pub fn new(limits: &'a SearchArgs) -> Watch<'a> {
        Watch {
            limits,
            interrupt: Interrupt::listen(),
            progress: Progress::new(),
            memory: Memory::default(),
            ulimit: Ulimit::of_this_process(),
            samples: Vec::new(),
            growth_limit: None,
            default_memory_limit: None,
        }
    }

    /// Also counts the memory of child processes, such as the adapter programs that run other Raft implementations.
    pub fn with_drivers(self) -> Watch<'a> {
        // A `ulimit` applies to each process separately, so it cannot be compared with the sum over all processes.
        Watch { memory: Memory::with_descendants(), ulimit: Ulimit::default(), ..self }
    }

    /// Applies the default memory limit when the user has not set a limit.
    pub fn with_memory_limit(self) -> Watch<'a> {
        Watch { default_memory_limit: Some(memory::default_limit()), ..self }
    }

    pub(crate) fn threads(&self) -> usize {
        self.limits.threads.number()
    }

    /// Returns whether Ctrl-C or SIGTERM has been received.
    pub fn is_interrupted(&self) -> bool {
        self.interrupt.requested()
    }

    /// Returns the listener for Ctrl-C and SIGTERM. Use it instead of creating a second listener, which would terminate
    /// the program on the first signal.
    pub fn interrupt(&self) -> &Interrupt {
        &self.interrupt
    }

    /// Returns progress samples of the most recent search, evenly spaced in time.
    pub fn samples(&self) -> &[Sample] {
        &self.samples
    }

    /// Runs one search under the limits, showing its progress as `name`. Returns the search's result and the peak
    /// memory use of the process in bytes.
    pub fn run<T>(&mut self, name: &str, search: impl FnOnce(&Control) -> T) -> (T, u64) {
        let (control, started) = (&Control::default(), Instant::now());
        let (mut peak, mut sampling) = (self.memory.in_use(), Sampling::default());
        let mut has_layered = false;
        let look = || {
            has_layered |= matches!(control.progress.phase(), Phase::Layers | Phase::RandomRuns);
            let (memory, elapsed) = (self.memory.in_use(), started.elapsed());
            peak = peak.max(memory);
            self.enforce_limits(control, elapsed, memory);
            sampling.look(elapsed, control);
            self.progress.show(Line { name, control, elapsed, memory, has_layered }, None);
        };
        let result = watched(INTERVAL, look, || search(control));
        self.samples = sampling.samples;
        self.progress.clear();
        (result, peak.max(self.memory.in_use()))
    }

    /// Runs a search for each item under the limits, as many at once as threads and memory allow. `search` receives
    /// the item and the number of threads that it may use. `take` receives the results in item order, and can return
    /// false to cancel the remaining searches. Returns the peak memory use of the process in bytes.
    pub fn run_each<I: Sync, T: Send>(
        &mut self,
        items: &[I],
        name: impl Fn(&I) -> &str,
        search: impl Fn(&I, usize, &Control) -> T + Sync,
        mut take: impl FnMut(&I, T) -> bool,
    ) -> u64 {
        let threads = self.threads();
        let at_once = searches_at_once(threads.min(items.len()), self.memory_limit());
        let running = Mutex::new(BTreeMap::new());
        let job = |place: usize| {
            let control = Arc::new(Control::default());
            lock(&running).insert(place, (Instant::now(), Arc::clone(&control)));
            let result = search(&items[place], threads.div_ceil(at_once), &control);
            lock(&running).remove(&place);
            result
        };
        let (mut taken, mut wanted, mut peak) = (0, true, 0);
        side_by_side::run(items.len(), at_once, job, |results| {
            for result in results {
                self.progress.clear();
                wanted &= take(&items[taken], result);
                taken += 1;
            }
            let share = Share { done: taken as u64, all: items.len() as u64 };
            peak = peak.max(self.look(&lock(&running), |place| name(&items[place]), share, wanted));
            wanted && !self.interrupt.requested()
        });
        self.progress.clear();
        peak
    }

    /// Checks a configuration within the limits, and records the peak memory in its report. If only auxiliary invariants are
    /// violated, it checks the configuration again without them.
    pub fn check(
        &mut self,
        name: &str,
        config: &BoundedConfig,
        options: &Options<'_>,
    ) -> Result<Report, SearchError> {
        let (report, peak_bytes) = self.run(name, |control| check(config, options, control));
        let mut report = report?;
        report.summary.peak_bytes = peak_bytes;
        self.check_behind_auxiliary(name, config, options, &mut report)?;
        self.find_needed_except(name, config, options, &mut report)?;
        Ok(report)
    }

    /// If a violation may be intended, leaves out each violated property and checks again, until the rest holds or Figure 3
    /// is violated.
    fn find_needed_except(
        &mut self,
        name: &str,
        config: &BoundedConfig,
        options: &Options<'_>,
        report: &mut Report,
    ) -> Result<(), SearchError> {
        let is_harmless = report.without_auxiliary.is_some_and(|it| it != Verdict::Violated);
        let may_be_intended = is_harmless || config.settings.variant != Variant::default();
        let mut except = report.violated();
        if !may_be_intended
            || except.is_empty()
            || report.violates_figure_3()
            || options.mutant.is_some()
            || !options.scale.is_plain()
        {
            return Ok(());
        }
        except.extend(config.settings.except);
        let mut verdict = Verdict::Incomplete;
        // A check with fewer exceptions would not finish either.
        while report.without_auxiliary != Some(Verdict::Incomplete) && !self.is_interrupted() {
            let next = self.check_again(name, &config.without(except), options)?;
            if next.violates_figure_3() {
                report.add_harm(next, &Paper);
                return Ok(());
            }
            if next.violated().without(except).is_empty() {
                verdict = next.summary.verdict;
                break;
            }
            except.extend(next.violated());
        }
        report.needed_except = Some((except, verdict));
        Ok(())
    }

    fn check_again(
        &mut self,
        name: &str,
        config: &BoundedConfig,
        options: &Options<'_>,
    ) -> Result<Report, SearchError> {
        let own_limit = self.growth_limit;
        let options =
            Options { on_transitions: None, demands_all_actions: false, ..options.clone() };
        self.growth_limit = own_limit.or(Some(GrowthLimit::AFTER_VIOLATION));
        let (report, _) = self.run(name, |control| check(config, &options, control));
        self.growth_limit = own_limit;
        report
    }

    /// If a report has only violations of auxiliary invariants, adds the result of a check without them.
    pub(crate) fn check_behind_auxiliary(
        &mut self,
        name: &str,
        config: &BoundedConfig,
        options: &Options<'_>,
        report: &mut Report,
    ) -> Result<(), SearchError> {
        if report.violates_only_auxiliary() && options.scale.is_plain() && !self.is_interrupted() {
            let violated = report.violated().iter().map(Property::name).join(", ");
            complain(format_args!(
                "{}: {violated} is violated. Searching on, for harm to Figure 3 or to a client.",
                config.name
            ));
            let second = self.check_again(name, &config.without_auxiliary(), options)?;
            report.add_second_check(second, options.mutant.as_deref().map_or(&Paper, |it| it));
        }
        Ok(())
    }

    /// Stops every running search that has reached a limit, or all running searches if `wanted` is false. Shows the
    /// progress of the earliest running search, and returns the memory in use.
    fn look<'n>(
        &mut self,
        running: &BTreeMap<usize, (Instant, Arc<Control>)>,
        name: impl Fn(usize) -> &'n str,
        share: Share,
        wanted: bool,
    ) -> u64 {
        let memory = self.memory.in_use();
        for (started, control) in running.values() {
            if !wanted {
                control.stop(StopReason::Interrupted);
            }
            self.enforce_limits(control, started.elapsed(), memory);
        }
        if let Some((place, (started, control))) = running.first_key_value() {
            let (name, elapsed) = (name(*place), started.elapsed());
            self.progress
                .show(Line { name, control, elapsed, memory, has_layered: false }, Some(share));
        }
        memory
    }

    fn memory_limit(&self) -> Option<u64> {
        let limit = self.limits.memory_limit.map(|it| it.as_u64()).or(self.default_memory_limit);
        limit.into_iter().chain(self.ulimit.memory_limit()).min()
    }

    /// Stops a search that has reached a limit, or that the user has interrupted.
    fn enforce_limits(&self, control: &Control, elapsed: Duration, memory: u64) {
        if self.interrupt.requested() {
            control.stop(StopReason::Interrupted);
        }
        if self.limits.time_limit.is_some_and(|limit| elapsed >= limit) {
            control.stop(StopReason::TimeLimit);
        }
        if self.growth_limit.is_some_and(|it| it.is_passed(&control.progress, elapsed)) {
            control.stop(StopReason::GrowthLimit);
        }
        if self.memory_limit().is_some_and(|limit| memory >= limit) {
            control.stop(StopReason::MemoryLimit);
        }
    }
}

/// The limit is on the sum of all searches, so many cores with little memory would stop searches that fit one by one.
fn searches_at_once(wanted: usize, memory_limit: Option<u64>) -> usize {
    let fitting = memory_limit.and_then(|it| usize::try_from(it / MEMORY_OF_ONE_SEARCH).ok());
    wanted.min(fitting.unwrap_or(wanted)).max(1)
}

/// Collects evenly spaced progress samples of a search in bounded memory.
#[derive(Default)]
struct Sampling {
    samples: Vec<Sample>,
    /// How many times the samples have been thinned out by half. One sample is taken every `2^halvings` polls.
    halvings: u32,
    looks: usize,
}

impl Sampling {
    fn look(&mut self, elapsed: Duration, control: &Control) {
        if self.looks.is_multiple_of(1 << self.halvings) {
            let states = control.progress.distinct.load(Ordering::Relaxed);
            self.samples.push(Sample { seconds: elapsed.as_secs_f64(), states });
        }
        self.looks += 1;
        if self.samples.len() == MAX_SAMPLES {
            self.samples = self.samples.iter().copied().step_by(2).collect();
            self.halvings += 1;
        }
    }
}

/// The progress of a search, in one line.
struct Line<'a> {
    name: &'a str,
    control: &'a Control,
    elapsed: Duration,
    memory: u64,
    /// Whether the transitions so far include those of cells and random runs, so that their rate says nothing.
    has_layered: bool,
}

impl fmt::Display for Line<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let progress = &self.control.progress;
        if let Some(what) = progress.waits_for() {
            return write!(out, "{}  waiting for {what}", self.name);
        }
        let distinct = count(progress.distinct.load(Ordering::Relaxed));
        // Some searches know no depth or no queue.
        let unless_zero = |name: &str, number: &AtomicU64| match number.load(Ordering::Relaxed) {
            0 => String::new(),
            number => format!("  {name} {}", count(number)),
        };
        let (depth, queue) =
            (unless_zero("depth", &progress.depth), unless_zero("queue", &progress.queue));
        let work = match progress.phase() {
            Phase::Counting => format!("{distinct} states  counting"),
            Phase::RemovedMessages => format!("{distinct} states  checking the removed messages"),
            Phase::Counterexample => format!("{distinct} states  building the counterexample"),
            Phase::Layers => {
                let (term, steps) = (
                    unless_zero("term", &progress.depth),
                    unless_zero("steps", &progress.transitions),
                );
                format!("layered search  {distinct} cells{term}{steps}")
            }
            Phase::RandomRuns => format!("{distinct} random steps"),
            _ if self.has_layered => format!("exact search  {distinct} states{depth}{queue}"),
            _ => {
                let rate = table::rate(
                    progress.transitions.load(Ordering::Relaxed),
                    self.elapsed.as_secs_f64(),
                );
                format!("{distinct} states  {rate}{depth}{queue}")
            }
        };
        write!(out, "{}  {work}  {}", self.name, bytes(self.memory))
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_as_many_searches_run_at_once_as_fit_into_the_memory_limit() {
        let limits = [None, Some(64 << 30), Some(2 << 30), Some(100 << 20)];
        assert_eq!(limits.map(|limit| searches_at_once(32, limit)), [32, 32, 4, 1]);
    }

    #[test]
    fn the_progress_line_names_the_phase_and_shows_no_empty_queue() {
        for (phase, expected) in [
            (Phase::States, "7 states  0.5 k/s"),
            (Phase::Counting, "7 states  counting"),
            (Phase::RemovedMessages, "7 states  checking the removed messages"),
            (Phase::Counterexample, "7 states  building the counterexample"),
            (Phase::RandomRuns, "7 random steps"),
        ] {
            let control = &Control::default();
            control.progress.enter(phase);
            control.progress.add(7, 500);
            let line = Line {
                name: "own",
                control,
                elapsed: Duration::from_secs(1),
                memory: 0,
                has_layered: false,
            };
            assert_eq!(line.to_string(), format!("own  {expected}  {}", bytes(0)));
        }
    }
}
