//! `raftgate model`: model checking of the protocols that the server runs around Raft.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use itertools::Itertools as _;
use raft_cli::interrupt::Interrupt;
use raft_cli::json::JsonArgs;
use raft_cli::options::{ThreadsArgs, did_you_mean, positive_duration, similar};
use raft_cli::progress::{INTERVAL, Progress};
use raft_cli::quantity::count;
use raft_host_models::harness::{Control, Counterexample, Report, Search};
use raft_host_models::{lifecycle, log, requests};
use raft_support::columns::table;
use raft_support::text_width::wrap;
use raft_view::exit_code::Exit;
use raft_view::verdict::Verdict;

use crate::failure::Failure;

/// Model-check a protocol of the production server with stateright.
///
/// The search runs the code that ships. specs/host-models.md describes the properties and what is abstracted.
///
/// Exit codes: 0 HOLDS; 1 VIOLATED; 2 wrong usage; 5 VACUOUS; 6 INCOMPLETE.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// Protocol to check.
    protocol: Protocol,
    /// Configurations to explore [default: all].
    #[arg(value_name = "CONFIGURATION")]
    names: Vec<String>,
    /// Use the larger bounds of the nightly tier.
    #[arg(long)]
    larger: bool,
    /// Switch off these safeguards, to see the counterexample that each prevents.
    #[arg(long, value_name = "GUARD", value_delimiter = ',')]
    without: Vec<String>,
    /// Check only these properties [default: all].
    #[arg(long = "property", value_name = "NAME", value_delimiter = ',')]
    properties: Vec<String>,
    /// List the configurations with their bounds, and explore nothing.
    #[arg(long, conflicts_with = "json")]
    list: bool,
    /// Stop after this time, such as 90s, with the verdict INCOMPLETE.
    #[arg(long, value_name = "TIME", value_parser = positive_duration)]
    time_limit: Option<Duration>,
    #[command(flatten)]
    threads: ThreadsArgs,
    #[command(flatten)]
    json: JsonArgs,
}

#[derive(Clone, Copy, clap::ValueEnum)]
enum Protocol {
    /// Bootstrap, joining, replacement, moves, restore and recovery
    Lifecycle,
    /// The log store and startup, under power losses, failed fsyncs and corruption
    Log,
    /// Forwarding, retries and deduplication, under leader changes, restarts and network faults
    Requests,
}

pub(crate) fn run(args: &Args) -> Result<Exit, Failure> {
    let mut searches = match args.protocol {
        Protocol::Log if args.without.is_empty() => log::searches(args.larger),
        Protocol::Requests if args.without.is_empty() => requests::searches(args.larger),
        Protocol::Log | Protocol::Requests => {
            return Err(Failure::input("this model has no guards to disable", "omit --without"));
        }
        Protocol::Lifecycle => {
            lifecycle::searches(args.larger, &choose("guard", &args.without, &lifecycle::GUARDS)?)
        }
    };
    let known = searches.iter().map(|it| (it.name, it.name)).collect_vec();
    let chosen = choose("configuration", &args.names, &known)?;
    searches.retain(|it| chosen.is_empty() || chosen.contains(it.name));
    let known =
        searches.iter().flat_map(|it| &it.properties).unique().map(|it| (*it, *it)).collect_vec();
    let properties = choose("property", &args.properties, &known)?;
    let (mut out, json) = args.json.open()?;
    if args.list {
        for Search { name, bounds, .. } in &searches {
            out.print(&format!("{name}\n{}\n", wrap(bounds, "  ")));
        }
        out.finish()?;
        return Ok(Exit::Fine);
    }
    let reports = explore(searches, Control { properties, ..Control::default() }, args);
    let verdict = reports.iter().map(|it| it.verdict).min_by_key(|it| exit(*it));
    let verdict = verdict.unwrap_or(Verdict::Incomplete);
    let written = json.write(&serde_json::json!({ "verdict": verdict, "configurations": reports }));
    out.print(&show(&reports, verdict));
    written?;
    out.finish()?;
    Ok(exit(verdict))
}

/// Returns the values that have these names.
fn choose<T: Copy + Ord>(
    what: &str,
    names: &[String],
    known: &[(&str, T)],
) -> Result<BTreeSet<T>, Failure> {
    let all = || known.iter().map(|(name, _)| *name);
    let find = |name: &String| {
        known.iter().find(|it| it.0 == name).map(|it| it.1).ok_or_else(|| {
            let advice =
                did_you_mean(&similar(name, all()), &format!("choose from {}", all().join(", ")));
            Failure::input(format!("unknown {what} {name:?}"), &advice)
        })
    };
    names.iter().map(find).collect()
}

/// Runs the searches side by side, and returns their reports in the same order.
fn explore(searches: Vec<Search>, control: Control, args: &Args) -> Vec<Report> {
    let (began, interrupt, total) = (Instant::now(), Interrupt::listen(), searches.len());
    let (control, queue) = (Arc::new(control), Mutex::new(searches.into_iter().enumerate()));
    let ((finished, results), mut reports, mut progress) = (channel(), Vec::new(), Progress::new());
    std::thread::scope(|scope| {
        for finished in vec![finished; args.threads.number().min(total)] {
            let waiting = std::iter::from_fn(|| queue.lock().ok()?.next());
            let mut done = waiting.map(|(place, search)| (place, search.run(control.clone())));
            scope.spawn(move || done.all(|it| finished.send(it).is_ok()));
        }
        loop {
            match results.recv_timeout(INTERVAL) {
                Err(RecvTimeoutError::Disconnected) => return progress.clear(),
                report => reports.extend(report),
            }
            let is_late = args.time_limit.is_some_and(|limit| began.elapsed() >= limit);
            control.stop.store(is_late || interrupt.requested(), Relaxed);
            let states = count(control.visited.load(Relaxed));
            progress.show(
                format!("{} of {total} configurations, {states} states", reports.len()),
                None,
            );
        }
    });
    reports.into_iter().sorted_by_key(|(place, _)| *place).map(|(_, report)| report).collect()
}

fn exit(verdict: Verdict) -> Exit {
    match verdict {
        Verdict::Holds => Exit::Fine,
        Verdict::Vacuous => Exit::Vacuous,
        Verdict::Violated => Exit::Violated,
        Verdict::Incomplete => Exit::Incomplete,
    }
}

fn show(reports: &[Report], verdict: Verdict) -> String {
    let rows = reports.iter().map(|it| {
        let counts = [it.distinct_states, it.transitions, it.depth].map(count);
        let words = [it.name, it.verdict.name()].map(String::from);
        words.into_iter().chain(counts).chain([format!("{:.1} s", it.seconds)])
    });
    let mut text =
        table(&["configuration", "verdict", "states", "transitions", "depth", "time"], rows, 2..);
    for Report { name, verdict, counterexample, witnesses_missed, .. } in reports {
        if let Some(Counterexample { property, steps, result }) = counterexample {
            let _ = writeln!(text, "\n{name} violates {property}:");
            for (number, step) in (1..).zip(steps) {
                let _ = writeln!(text, "{number:3}. {step}");
            }
            let _ = writeln!(text, "Result:\n  {}", result.join("\n  "));
        } else if *verdict == Verdict::Vacuous {
            let _ = writeln!(
                text,
                "\n{name} has no state in which {}.",
                witnesses_missed.join(", or ")
            );
        }
    }
    text += &show_limits(reports);
    let properties = reports.iter().flat_map(|it| &it.properties).unique().count();
    let meaning = match verdict {
        Verdict::Holds => format!(
            "no state within the bounds violates a property ({properties} checked). --list shows the bounds."
        ),
        Verdict::Violated => {
            "see the counterexample above, and the properties in specs/host-models.md.".into()
        }
        Verdict::Vacuous => {
            "no violation, but a configuration never reaches the situation it is meant to test."
                .into()
        }
        Verdict::Incomplete => "the search stopped early, with no violation so far.".into(),
    };
    format!("{text}\n{}: {meaning}\n", verdict.name())
}

/// Says what a verdict does not cover.
fn show_limits(reports: &[Report]) -> String {
    let total: u64 = reports.iter().map(|it| it.distinct_states).sum();
    let exempt = || reports.iter().flat_map(|it| &it.exempt).filter(|it| it.states > 0);
    let mut text = String::new();
    for properties in exempt().map(|it| it.properties).unique() {
        let _ = writeln!(text, "Exempt from {}:", properties.join(", "));
        let exempt = exempt().filter(|it| it.properties == properties);
        for reason in exempt.clone().map(|it| it.reason).unique() {
            let states: u64 =
                exempt.clone().filter(|it| it.reason == reason).map(|it| it.states).sum();
            let line = format!("{} of {} states: {reason}.", count(states), count(total));
            let _ = writeln!(text, "{}", wrap(&line, "  "));
        }
    }
    if text.is_empty() {
        text += "No state is exempt from a property.\n";
    }
    let odds: f64 = reports.iter().map(|it| it.collision_odds).sum();
    format!("\n{text}The odds that a hash collision has hidden a state are about {odds:.0e}.\n")
}
