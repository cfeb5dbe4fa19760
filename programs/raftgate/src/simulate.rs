//! `raftgate simulate`: deterministic simulation of clusters of production servers under faults, seed after seed.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use raft_checker::control::{Control, StopReason};
use raft_cli::file::Destination;
use raft_cli::interrupt::Interrupt;
use raft_cli::json::JsonArgs;
use raft_cli::options::{ThreadsArgs, duration, positive_duration, seeds, shell_word};
use raft_cli::output::Output;
use raft_cli::progress::{Progress, Share};
use raft_cli::quantity::count;
use raft_linearizability::{Answer, History, KvModel, Limit, Operation, check, conflict};
use raft_simulation::simulate::shrink::shrink;
use raft_simulation::simulate::{self, Length, Outcome};
use raft_trace::ClusterTrace;
use raft_view::checklist::Case;
use raft_view::exit_code::Exit;
use serde_json::json;

use crate::failure::Failure;
use crate::parallel_runs::{self, Next};

/// Run deterministic simulations of production clusters, with disk and network faults.
///
/// Each seed is one run in three phases. First, faults are injected. Then a quorum is healed, and must commit a new
/// entry within a bounded time. Finally everything is healed, and all servers must converge. The five safety properties
/// of the Raft paper's Figure 3 are checked throughout, and the client history must be linearizable.
///
/// A simulation is not a proof: a pass means only that no bug was found.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// Seeds, as `A..B` (B is excluded); a single number N means 0..N.
    #[arg(long, value_name = "SEEDS", default_value = "0..1000", value_parser = seeds)]
    seeds: Range<u64>,
    /// Number of servers per cluster.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=9))]
    servers: u64,
    #[command(flatten)]
    threads: ThreadsArgs,
    /// Start no new run after this time, for example 90s or 10m; a bare number means seconds.
    #[arg(long, value_name = "TIME", value_parser = positive_duration)]
    time_limit: Option<Duration>,
    /// Duration of the fault injection phase, in simulated time.
    #[arg(long, value_name = "TIME", default_value = "25s", value_parser = duration)]
    chaos: Duration,
    /// Save a minimized counterexample to this file: a trace, or the client history if clients got wrong responses
    /// although no server diverged from the model.
    #[arg(long, visible_alias = "out", value_name = "FILE")]
    save: Option<PathBuf>,
    /// Also print the result of each run; the same seed always gives the same hash.
    #[arg(long)]
    list: bool,
    #[command(flatten)]
    json: JsonArgs,
}

/// The number of failures after which no run is begun, because more failures would add little
/// information.
const FAILURES: usize = 5;

/// The results of all runs together.
#[derive(Default)]
struct Sum {
    runs: u64,
    simulated: Duration,
    steps: u64,
    answered: u64,
    elections: u64,
    crashes: u64,
    snapshots: u64,
    delivered: u64,
    failed: Vec<Outcome>,
    hashes: Vec<(u64, u64)>,
    /// The reason why not all runs were done, unless it is the number of failures.
    stopped: Option<StopReason>,
}

pub(crate) fn run(args: &Args) -> Result<Exit, Failure> {
    let (mut out, json) = args.json.open()?;
    let new = |path: &PathBuf| Destination::new(path, false);
    let file = args.save.as_ref().map(new).transpose()?;
    let interrupt = Interrupt::listen();
    let began = Instant::now();
    let sum = run_all(args, &interrupt, began);
    let seconds = began.elapsed().as_secs_f64();
    let failure = (!sum.failed.is_empty()).then_some(Exit::Violated);
    let exit = Case::of_work("runs", failure, sum.stopped.is_none()).exit();
    let written = json.write(&as_json(args, &sum, exit, seconds));
    print(&mut out, args, &sum, seconds);
    if let (Some(path), Some(file)) = (&args.save, &file) {
        save(&mut out, path, file, &sum.failed, args, &interrupt)?;
    }
    written?;
    out.finish()?;
    Ok(exit)
}

fn length(args: &Args) -> Length {
    Length { chaos: args.chaos, ..Length::default() }
}

fn run_all(args: &Args, interrupt: &Interrupt, began: Instant) -> Sum {
    let (first, servers, length) = (args.seeds.start, args.servers, length(args));
    let all = args.seeds.end - first;
    let mut sum = Sum::default();
    let mut progress = Progress::new();
    let job = move |place| simulate::run(first + place, servers, length, false);
    parallel_runs::run(all, args.threads.number(), interrupt, job, |outcome| {
        if let Some(outcome) = outcome {
            sum.add(outcome);
        }
        let ratio = sum.simulated.as_secs_f64() / began.elapsed().as_secs_f64();
        let what = format!("{ratio:.0}x real time, {} failed, runs:", sum.failed.len());
        progress.show(what, Some(Share { done: sum.runs, all }));
        let late = args.time_limit.is_some_and(|limit| began.elapsed() >= limit);
        if late || sum.failed.len() >= FAILURES { Next::BeginNoMore } else { Next::Begin }
    });
    progress.clear();
    if sum.runs < all && (sum.failed.len() < FAILURES || interrupt.requested()) {
        let interrupted = interrupt.requested();
        sum.stopped =
            Some(if interrupted { StopReason::Interrupted } else { StopReason::TimeLimit });
    }
    sum.hashes.sort_unstable();
    sum.failed.sort_by_key(|outcome| outcome.variant.seed);
    sum
}

impl Sum {
    fn add(&mut self, outcome: Outcome) {
        self.runs += 1;
        self.simulated += outcome.simulated;
        self.steps += outcome.steps;
        self.answered += outcome.answered;
        self.elections += outcome.elections;
        self.crashes += outcome.counters.crashes;
        self.snapshots += outcome.counters.snapshots;
        self.delivered += outcome.counters.delivered;
        self.hashes.push((outcome.variant.seed, outcome.hash));
        if outcome.broken.is_some() {
            self.failed.push(outcome);
        }
    }
}

/// The part of a failure that is shown and saved.
struct Kept {
    /// The length with its unit, as in `12 steps`.
    length: String,
    bytes: Vec<u8>,
    shown: String,
}

/// Takes the run that failed soonest, looks for a smaller run with the same failure, and saves the
/// part that shows the failure: the trace that leads one server to differ from the model; if no
/// server differs, the answers to clients that are in conflict; or else the whole run.
fn save(
    out: &mut Output,
    path: &Path,
    file: &Destination,
    failed: &[Outcome],
    args: &Args,
    interrupt: &Interrupt,
) -> Result<(), Failure> {
    // The run that failed soonest has the shortest history.
    let Some(soonest) = failed.iter().min_by_key(|failed| failed.simulated) else { return Ok(()) };
    let (soonest, length) = (soonest.clone(), length(args));
    let again = format!("raftgate conform --trace {}", shell_word(&path.to_string_lossy()));
    let mut made = None;
    let job = move |_| {
        let smallest = shrink(&soonest, length);
        let kept = keep(&smallest, &again);
        (describe(&smallest), kept)
    };
    parallel_runs::run(1, 1, interrupt, job, |result| {
        made = result.or(made.take());
        Next::Begin
    });
    let Some((described, kept)) = made else {
        writeln!(out, "\nInterrupted before the counterexample was saved.");
        return Ok(());
    };
    writeln!(out, "\n{described}\n\n{}", kept.shown);
    file.write(&kept.bytes)?;
    writeln!(out, "Saved {} to {}.", kept.length, path.display());
    Ok(())
}

fn describe(smallest: &Outcome) -> String {
    let Outcome { variant, faults, simulated, steps, broken, .. } = smallest;
    let what = broken.as_ref().map_or("", |broken| broken.property);
    let names: Vec<String> = faults.iter().map(|fault| format!("{fault:?}")).collect();
    let faults = if names.is_empty() { "no faults".to_owned() } else { names.join(", ") };
    format!(
        "Smallest variant of seed {} that violates {what}: {} servers, {faults},\n\
         {steps} steps in {:.1} simulated seconds.",
        variant.seed,
        variant.servers,
        simulated.as_secs_f64(),
    )
}

fn keep(outcome: &Outcome, again: &str) -> Kept {
    let whole = raft_conform::simulated_run::trace(outcome);
    let replayed = raft_conform::trace_replay::replay(
        &whole,
        &Control::default(),
        &raft_conform::Progress::default(),
    );
    let (trace, shown) = match replayed {
        Ok((_, Some(found))) => {
            let shown = raft_conform::show::divergence(&whole.about, &found, again);
            (ClusterTrace { about: whole.about, ..found.trace }, shown)
        }
        Ok((_, None)) => {
            if let Some(history) = &outcome.history {
                return keep_history(history);
            }
            let shown = "Every server matches the model, so the whole run is saved.\n\
                View it with raftcheck replay or raftgate log.";
            (whole, shown.to_owned())
        }
        Err(error) => (
            whole,
            format!(
                "The model cannot replay the run, so the trace was not shrunk: {error}.\n\
                 The simulation's verdict stands; rerun its seed to reproduce it."
            ),
        ),
    };
    let mut bytes = Vec::new();
    trace.write(&mut bytes).expect("a vector takes everything");
    Kept { length: format!("{} steps", trace.actions.len()), bytes, shown }
}

/// Returns the answers in conflict, or the whole history if no conflict is found.
fn keep_history(history: &History<Operation, Answer>) -> Kept {
    let report = check::<KvModel>(history, Limit::default());
    let (history, shown) = match conflict::<KvModel>(history, &report) {
        Some(conflict) => {
            let shown = format!(
                "Every server matches the model; the violation is in the client history.\n\n{conflict}"
            );
            (History::new(conflict.calls).expect("a part of a history is one"), shown)
        }
        None => (history.clone(), report.to_string()),
    };
    let mut bytes = Vec::new();
    history.write(&mut bytes).expect("a vector takes everything");
    Kept { length: format!("{} operations", history.calls().len()), bytes, shown }
}

#[expect(clippy::cast_precision_loss, reason = "for people")]
fn print(out: &mut Output, args: &Args, sum: &Sum, seconds: f64) {
    // Without any run, the time is 0. It must not be a divisor.
    let simulated = sum.simulated.as_secs_f64().max(f64::MIN_POSITIVE);
    if args.list {
        for (seed, hash) in &sum.hashes {
            writeln!(out, "seed {seed}  {hash:016x}");
        }
    }
    writeln!(
        out,
        "{} runs of {} servers: {simulated:.0} simulated seconds in {seconds:.1} s ({:.0} per second), \
         {} steps ({:.0} per second)",
        sum.runs,
        args.servers,
        simulated / seconds,
        sum.steps,
        sum.steps as f64 / seconds,
    );
    writeln!(
        out,
        "{} requests answered ({:.1} per simulated second), {} elections, {} crashes, {} snapshots sent, \
         {} messages",
        sum.answered,
        sum.answered as f64 / simulated,
        sum.elections,
        sum.crashes,
        sum.snapshots,
        sum.delivered,
    );
    for failed in &sum.failed {
        let Some(broken) = &failed.broken else { continue };
        let seed = failed.variant.seed;
        writeln!(out, "\nseed {seed} breaks {}:\n{}", broken.property, broken.what);
        writeln!(out, "  faults: {:?}", failed.faults);
        writeln!(out, "  rerun: raftgate simulate --seeds {seed}..{}", seed + 1);
    }
    if let Some(reason) = sum.stopped {
        let (runs, all) = (count(sum.runs), count(args.seeds.end - args.seeds.start));
        writeln!(out, "INCOMPLETE: {runs} of {all} runs completed; {reason}.");
    } else if sum.failed.is_empty() {
        writeln!(out, "No violation found. Random simulation is not a proof.");
    }
}

fn as_json(args: &Args, sum: &Sum, exit: Exit, seconds: f64) -> serde_json::Value {
    let failed = sum.failed.iter().map(|failed| {
        let broken = failed.broken.as_ref();
        json!({
            "seed": failed.variant.seed,
            "property": broken.map(|broken| broken.property),
            "what": broken.map(|broken| &broken.what),
        })
    });
    json!({
        "verdict": match exit {
            Exit::Violated => "VIOLATED",
            Exit::Incomplete => "INCOMPLETE",
            _ => "NOTHING FOUND",
        },
        "exit_code": exit.code(),
        "stopped": sum.stopped,
        "runs": sum.runs,
        "runs_wanted": args.seeds.end - args.seeds.start,
        "seconds": seconds,
        "simulated_seconds": sum.simulated.as_secs_f64(),
        "steps": sum.steps,
        "answered": sum.answered,
        "elections": sum.elections,
        "crashes": sum.crashes,
        "snapshots": sum.snapshots,
        "failed": failed.collect::<Vec<_>>(),
        "hashes": sum.hashes.iter().map(|(seed, hash)| json!({"seed": seed, "hash": format!("{hash:016x}")})).collect::<Vec<_>>(),
    })
}
