//! `raftcheck hunt`: looks for bugs in somebody else's Raft, without being told where.

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, RandomState};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Mutex, PoisonError};

use itertools::Itertools as _;
use raft_cli::interrupt::Interrupt;
use raft_cli::options::shell_word;
use raft_cli::output::{Output, complain};
use raft_cli::progress::{INTERVAL, Progress};
use raft_cli::quantity::count;
use raft_driver::{About, Control, DriverError, Pipe, StopReason, Style};
use raft_hunt::{Breach, Disorder, End, Feature, Finding, Harm, Options, Reach, Report, Search};
use raft_support::text_width::{terminal_width, wrap};
use raft_support::watchdog::watched;
use raft_verify_clusters::counterexample::Traces;
use raft_view::checklist::Case;
use raft_view::exit_code::Exit;
use serde::Serialize;

use crate::args::HuntArgs;
use crate::failure::Failure;
use crate::suite::{Suite, digest};
use crate::{known, scripts};

pub(crate) fn run(args: &HuntArgs) -> Result<Exit, Failure> {
    let driver = args.driver()?;
    let traces = Traces::open(args.traces.as_deref())?;
    let options = options(args, driver, &traces)?;
    let (mut out, json, junit) = args.part.junit.open_with(&args.json)?;
    let pipe = Pipe::new(driver).timeout(args.driver_timeout);
    let from = args.from.as_deref().unwrap_or(Path::new("--servers"));
    let report = watch(&pipe, &options).map_err(|error| scripts::failure(from, error))?;

    let store = |finding: &Finding| scripts::store(&traces, &report.about, finding).transpose();
    let stored =
        report.findings.iter().map(|it| if it.is_known { None } else { store(it) }).collect_vec();
    let paths =
        stored.iter().map(|it| it.as_ref()?.as_ref().ok().map(PathBuf::as_path)).collect_vec();
    let suite = suite(&report, &options);
    let results = suite.beside(Json::of(&report, &paths), args.part.shard);
    let written = json.write(&results).and(junit.write(&suite));
    print(&mut out, &report, &paths, driver);
    if let Some(excuse) = traces.excuse().filter(|_| report.exit() == Exit::Violated) {
        complain(excuse);
    }
    written?;
    out.finish()?;
    stored.into_iter().flatten().try_for_each(|path| path.map(drop))?;
    Ok(report.exit())
}

fn options(args: &HuntArgs, driver: &str, traces: &Traces) -> Result<Options, Failure> {
    let mut options = Options::default();
    options.time = args.time;
    options.seed = args.seed.unwrap_or_else(|| RandomState::new().hash_one(0) % 1_000_000);
    options.threads = args.threads.number();
    options.shard = args.part.shard.unwrap_or_default();
    options.until_first = args.first;
    options.from = args.from.as_deref().map(scripts::read).transpose()?;
    options.stored = scripts::stored(traces)?;
    if !args.servers.is_empty() {
        options.servers.clone_from(&args.servers);
    }
    let known = args.known.as_deref().map(|path| known::read_for(path, driver));
    options.known = known.transpose()?.unwrap_or_default();
    Ok(options)
}

/// Hunts with a line of progress, and announces each finding at once.
fn watch(pipe: &Pipe, options: &Options) -> Result<Report, raft_hunt::Error> {
    let (control, interrupt) = (Control::default(), Interrupt::listen());
    let shared = Mutex::new((Progress::new(), BTreeSet::new()));
    let lock = || shared.lock().unwrap_or_else(PoisonError::into_inner);
    let announce = |finding: &Finding| {
        let (progress, announced) = &mut *lock();
        if announced.insert(finding.cause.name()) && !finding.is_known {
            progress.clear();
            let name = raft_cli::text::printable(&finding.cause.name()).replace('\n', " ");
            complain(format_args!(
                "found after {:.1} s: {name}",
                finding.found_after.as_secs_f64()
            ));
        }
    };
    let show = || {
        if interrupt.requested() {
            control.stop(StopReason::Interrupted);
        }
        let (steps, (progress, announced)) =
            (control.progress.transitions.load(Ordering::Relaxed), &mut *lock());
        if steps == 0 {
            progress.show("hunt  waiting for the drivers to start", None);
        } else {
            progress.show(
                format_args!("hunt  {} steps  {} found", count(steps), announced.len()),
                None,
            );
        }
    };
    let driver = pipe.stopped_by(&control);
    let report =
        watched(INTERVAL, show, || raft_hunt::hunt_with(&driver, options, &control, &announce));
    lock().0.clear();
    report
}

fn print(out: &mut Output, report: &Report, paths: &[Option<&Path>], driver: &str) {
    let style = Style { width: terminal_width(), colours: out.has_colours() };
    if !report.about.name.is_empty() {
        writeln!(out, "{}\n", wrap(&report.about.name, ""));
    }
    for (number, (finding, path)) in (1..).zip(report.new_findings().zip(paths)) {
        writeln!(
            out,
            "{}\n\n{}",
            wrap(&format!("{number}. {}", finding.headline()), ""),
            finding.show(style)
        );
        if let Some(path) = path {
            let (path, driver) = (shell_word(&path.to_string_lossy()), shell_word(driver));
            writeln!(
                out,
                "To replay the counterexample:\n    raftcheck replay {path} --driver {driver}\n"
            );
        }
    }
    out.print(&report.conclusion(style));
}

/// Returns a case for each finding, and one for the hunt itself.
fn suite(report: &Report, options: &Options) -> Suite {
    let finding = |it: &Finding| {
        let name = it.cause.name();
        if it.is_known {
            return Case::checked(&name, Exit::Fine, "known finding, found again");
        }
        let details =
            format!("{}\nScript to reproduce it:\n{}", it.show(Style::default()), it.script);
        let mut case = Case::checked(&name, Exit::Violated, &it.headline()).with_details(details);
        case.rank = it.harm() as u8;
        case
    };
    let hunt = report.own_case().with_details(report.conclusion(Style::default()));
    let complete = report.searches.iter().filter(|it| it.end == End::Complete).count() as u64;
    let counts = [
        ("requests", report.requests),
        ("steps", report.reach.steps),
        ("complete searches", complete),
    ];
    let (sizes, from) = (&options.servers, options.from.as_ref().map(ToString::to_string));
    let rest = digest(&format!("{:?}", (&report.features, &options.known, from)));
    Suite {
        command: "hunt".to_owned(),
        work: format!(
            "{:?} with {sizes:?} servers ({rest:016x} of its features, --known and --from)",
            report.about.name
        ),
        claim: "NOTHING NEW. Random runs prove nothing; a longer hunt may find more.".to_owned(),
        counts: counts.map(|(unit, amount)| (unit.to_owned(), amount)).into(),
        seconds: report.time.as_secs_f64(),
        checklist: report
            .findings
            .iter()
            .map(finding)
            .chain([hunt])
            .chain(report.skipped.clone())
            .collect(),
    }
}

#[derive(Serialize)]
struct Json<'r> {
    exit_code: u8,
    driver: &'r About,
    ordered: bool,
    features: &'r [Feature],
    seed: u64,
    threads: usize,
    seconds: f64,
    requests: u64,
    findings: Vec<FindingJson<'r>>,
    known_not_found: &'r [String],
    searches: &'r [Search],
    long_runs: &'r Reach,
    without_effect: &'r [&'static str],
    notes: &'r [String],
    error: Option<&'r DriverError>,
}

#[derive(Serialize)]
struct FindingJson<'r> {
    name: String,
    known: bool,
    harm: Harm,
    seconds: f64,
    cause: BreachJson<'r>,
    between: Vec<BreachJson<'r>>,
    effect: Option<BreachJson<'r>>,
    needs: Disorder,
    script: String,
    path: Option<String>,
}

#[derive(Serialize)]
struct BreachJson<'r> {
    check: &'r str,
    step: usize,
    detail: &'r str,
}

impl<'r> Json<'r> {
    fn of(report: &'r Report, paths: &[Option<&Path>]) -> Json<'r> {
        let breach = |it: &'r Breach| BreachJson {
            check: it.check.name(),
            step: it.step,
            detail: &it.detail,
        };
        let finding = |(it, path): (&'r Finding, Option<&Path>)| FindingJson {
            name: it.cause.name(),
            known: it.is_known,
            harm: it.harm(),
            seconds: it.found_after.as_secs_f64(),
            cause: breach(&it.cause),
            between: it.between.iter().map(breach).collect(),
            effect: it.effect.as_ref().map(breach),
            needs: it.disorder,
            script: it.script.to_string(),
            path: path.map(|path| path.display().to_string()),
        };
        Json {
            exit_code: report.exit().code(),
            driver: &report.about,
            ordered: report.is_ordered,
            features: &report.features,
            seed: report.seed,
            threads: report.threads,
            seconds: report.time.as_secs_f64(),
            requests: report.requests,
            findings: report.findings.iter().zip(paths.iter().copied()).map(finding).collect(),
            known_not_found: &report.known_not_found,
            searches: &report.searches,
            long_runs: &report.reach,
            without_effect: &report.without_effect,
            notes: &report.notes,
            error: report.error.as_ref(),
        }
    }
}
