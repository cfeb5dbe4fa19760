//! `raftgate conform`: performs the transitions of the model on production servers, and compares. It is a crate of its
//! own, so that `cargo verify FILE --conform` builds no other command of `raftgate`.

#![deny(clippy::print_stdout, clippy::print_stderr)]

mod failure;
mod report;

use std::num::NonZeroU64;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use clap::ValueEnum;
use itertools::Itertools as _;
use raft_checker::config::{Catalog, Strategy, Tier};
use raft_checker::control::{Control, StopReason};
use raft_checker::runs::trace_file;
use raft_cli::file::Destination;
use raft_cli::interrupt::Interrupt;
use raft_cli::json::{JsonArgs, JsonFile};
use raft_cli::options::{ThreadsArgs, positive_duration, shell_word};
use raft_cli::output::Output;
use raft_cli::progress::{INTERVAL, Share};
use raft_conform::trace_replay::replay;
use raft_conform::{
    CompletedTests, Found, LeftOut, Progress, Sample, conform_runs, conform_sample, first_start,
    log_store, show, snapshot_transfer,
};
use raft_support::watchdog::watched;
use raft_view::checklist::Case;
use raft_view::exit_code::Exit;
use serde_json::Value;

use crate::failure::Failure;
use report::Run;

/// Replay the model checker's transitions on the production server and compare the results.
///
/// This model-based test covers every local transition (one server's step) of the configurations, each reached from a
/// fresh start, with crashes and disk failures injected during the step. It also covers batches of consecutive
/// transitions, random cluster runs, and snapshot transfers over failing connections. With --trace, it replays one
/// trace instead.
///
/// Exit codes: 0 the server conforms to the model; 2 unreadable input; 3 the server diverges; 6 incomplete.
#[derive(clap::Args)]
pub struct Args {
    /// Configuration names or paths to TOML files [default: the default configurations]
    #[arg(value_name = "CONFIG")]
    names: Vec<String>,
    /// Use all configurations in this tier
    #[arg(long, value_name = "TIER")]
    tier: Option<TierArg>,
    /// Directory of bounded configurations [default: the built-in ones]
    #[arg(long, value_name = "DIR")]
    configs: Option<PathBuf>,
    /// Test only one in N local transitions; if none diverges, report SAMPLED and exit with 0
    #[arg(long, value_name = "N", conflicts_with = "trace")]
    sample: Option<NonZeroU64>,
    /// Take the sample from the searches of `raftcheck check --explored DIR`, and search only what that lacks
    #[arg(long, value_name = "DIR", requires = "sample")]
    explored: Option<PathBuf>,
    /// Replay this cluster trace on production servers instead
    #[arg(long, value_name = "FILE", conflicts_with_all = ["names", "tier", "configs", "threads"])]
    trace: Option<PathBuf>,
    #[command(flatten)]
    threads: ThreadsArgs,
    /// Stop after this time, for example 90s or 10m; a bare number means seconds
    #[arg(long, value_name = "TIME", value_parser = positive_duration)]
    time_limit: Option<Duration>,
    #[command(flatten)]
    json: JsonArgs,
    /// Write the trace of a divergence to a new file
    #[arg(long, visible_alias = "out", value_name = "FILE")]
    save: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum TierArg {
    Smoke,
    Nightly,
    Deep,
}

impl From<TierArg> for Tier {
    fn from(tier: TierArg) -> Tier {
        match tier {
            TierArg::Smoke => Tier::Smoke,
            TierArg::Nightly => Tier::Nightly,
            TierArg::Deep => Tier::Deep,
        }
    }
}

/// The outputs that are opened before the work begins.
struct Files {
    out: Output,
    json: JsonFile,
    save: Option<Destination>,
}

impl Files {
    fn open(args: &Args) -> Result<Files, Failure> {
        let (out, json) = args.json.open()?;
        let new = |path: &PathBuf| Destination::new(path, false);
        Ok(Files { out, json, save: args.save.as_ref().map(new).transpose()? })
    }

    /// Writes every output, also if an earlier one fails.
    fn finish(mut self, found: Option<&Found>, json: &Value, text: &str) -> Result<(), Failure> {
        let saved = self.save.as_ref().zip(found).map_or(Ok(()), |(file, found)| {
            let mut bytes = Vec::new();
            found.trace.write(&mut bytes).expect("a vector takes everything");
            file.write(&bytes)
        });
        let written = self.json.write(json);
        self.out.print(text);
        saved?;
        written?;
        Ok(self.out.finish()?)
    }
}

/// Runs the command, and prints its report or its error.
pub fn run(args: &Args) -> Exit {
    try_run(args).inspect_err(Failure::print).unwrap_or(Exit::Usage)
}

fn try_run(args: &Args) -> Result<Exit, Failure> {
    if let Some(path) = &args.trace {
        return run_trace(args, path);
    }
    let catalog = Catalog::open(args.configs.as_deref())?;
    let configs = catalog.choose(&args.names, args.tier.map(Tier::from))?;
    // The cells of the layered search contain transitions that no run takes, so they cannot be replayed.
    let all = catalog.all().iter().filter(|_| args.configs.is_none());
    let layered = all.filter(|it| it.strategy == Some(Strategy::Layered)).cloned().collect_vec();
    let files = Files::open(args)?;
    let mut watch = Watch::new(args.time_limit);
    let threads = args.threads.number();
    let mut run = Run { threads, ..Run::default() };
    run.start = Some(watch.run("the first start", |_, _| first_start::try_all()));
    run.log_stores = Some(watch.run("the log store", |control, _| log_store::try_all(control)));
    (run.transfers, run.scenario) = watch.run("transfers", |control, _| {
        snapshot_transfer::try_all(&snapshot_transfer::generated(), control)
    });
    let sample = Sample {
        one_in: args.sample.unwrap_or(NonZeroU64::MIN),
        explored: args.explored.as_deref(),
    };
    let tried = CompletedTests::default();
    for (place, config) in (1..).zip(&configs) {
        if run.diverged() || watch.control.stopped().is_some() {
            break;
        }
        let started = Instant::now();
        let name = format!("{} ({place} of {})", config.name, configs.len());
        let (conformed, left_out) = watch.run(&name, |control, progress| {
            if layered.contains(config) {
                (conform_runs(config, control), LeftOut::default())
            } else {
                conform_sample(config, sample, &tried, threads, control, progress)
            }
        });
        run.only_runs.extend(layered.contains(config).then(|| config.name.clone()));
        run.left_out.push(left_out);
        run.configs.push((conformed, started.elapsed()));
    }
    run.not_begun = configs.len() - run.configs.len();
    run.stopped = watch.control.stopped();
    run.seconds = watch.began.elapsed().as_secs_f64();
    let exit = run.exit();
    files.finish(run.found(), &run.to_json(exit), &run.show(&replay_advice(args)))?;
    Ok(exit)
}

fn run_trace(args: &Args, path: &Path) -> Result<Exit, Failure> {
    let trace = trace_file::read(path);
    let trace = trace.map_err(|source| Failure::Trace { path: path.to_owned(), source })?;
    let files = Files::open(args)?;
    let mut watch = Watch::new(args.time_limit);
    let replayed = watch.run("the trace", |control, progress| replay(&trace, control, progress));
    let (counts, found) =
        replayed.map_err(|source| Failure::Replay { path: path.to_owned(), source })?;
    let stopped = watch.control.stopped();
    let failure = found.as_ref().map(|_| Exit::Diverged);
    let exit = Case::of_work("runs", failure, stopped.is_none()).exit();
    let mut text = report::trace(&trace, counts, exit, stopped, watch.began.elapsed());
    if let Some(found) = &found {
        text.push('\n');
        text += &show::divergence(&raft_cli::text::name(path), found, &replay_advice(args));
    }
    files.finish(found.as_ref(), &report::trace_json(counts, found.as_ref(), exit), &text)?;
    Ok(exit)
}

/// Runs one part of the work after the other, and watches the time limit, signals and the progress.
struct Watch {
    time_limit: Option<Duration>,
    interrupt: Interrupt,
    control: Control,
    began: Instant,
    shown: raft_cli::progress::Progress,
}

impl Watch {
    fn new(time_limit: Option<Duration>) -> Watch {
        Watch {
            time_limit,
            interrupt: Interrupt::listen(),
            control: Control::default(),
            began: Instant::now(),
            shown: raft_cli::progress::Progress::new(),
        }
    }

    /// Runs one part of the work and shows its progress. Tells it to stop on an interrupt or at the
    /// time limit.
    fn run<T>(&mut self, name: &str, work: impl FnOnce(&Control, &Progress) -> T) -> T {
        let Watch { time_limit, interrupt, control, began, shown } = self;
        let (control, progress) = (&*control, Progress::default());
        let look = || {
            if interrupt.requested() {
                control.stop(StopReason::Interrupted);
            }
            if time_limit.is_some_and(|limit| began.elapsed() >= limit) {
                control.stop(StopReason::TimeLimit);
            }
            let known = progress.known.load(Ordering::Relaxed);
            let share = Share { done: progress.tried.load(Ordering::Relaxed), all: known };
            shown.show(name, (known > 0).then_some(share));
        };
        let result = watched(INTERVAL, look, || work(control, &progress));
        shown.clear();
        result
    }
}

/// Returns advice on how to reproduce a difference.
fn replay_advice(args: &Args) -> String {
    match args.save.as_ref().map(|path| shell_word(&path.to_string_lossy())) {
        Some(file) => format!("To reproduce: raftgate conform --trace {file}"),
        None => "To reproduce: rerun with --save FILE, then run raftgate conform --trace FILE"
            .to_owned(),
    }
}
