//! `raftcheck check --driver`: explores somebody else's Raft.

use std::path::Path;

use raft_checker::any_network::Scale;
use raft_cli::options::shell_word;
use raft_cli::output::complain;
use raft_driver::{
    About, Action, Bounds, CheckError, Obstacle, Options, Pipe, Property, Recovery, Report, Run,
    Sent, Style, Trace, View,
};
use raft_support::text_width::{terminal_width, wrap};
use raft_verify::claims::paragraph;
use raft_verify_clusters::counterexample::Traces;
use raft_verify_clusters::watch::Watch;
use raft_view::checklist::{Case, Skip};
use raft_view::ending::{Standing, detail, figure_3, figure_3_rows, row};
use raft_view::exit_code::Exit;
use raft_view::verdict::Summary;
use raft_view::verdict::Verdict;
use serde::Serialize;

use crate::args::CheckArgs;
use crate::failure::{Failure, refuse_without_effect};
use crate::mpi_job;
use crate::scale::{ReachedLimit, checkpoints};
use crate::suite::Suite;

pub(crate) fn run(
    folder: Option<&Path>,
    args: &CheckArgs,
    command: &str,
    pipe: &Pipe,
) -> Result<Exit, Failure> {
    refuse_options_of_configurations(folder, args)?;
    if mpi_job::Launcher::of_process().is_some() {
        complain("MPI cannot distribute a --driver search, so each process runs the whole search.");
    }
    if let Some(other) = args.bounds.except.iter().find(|it| !raft_driver::CHECKED.contains(it)) {
        let checked = raft_driver::CHECKED.map(raft_trace::Property::name).join(", ");
        return Err(Failure::Bounds(format!(
            "--except {}: a driver is checked only for {checked}",
            other.name()
        )));
    }
    let bounds = args.bounds.bounds(Bounds::default())?;
    let options = Options {
        threads: args.search.threads.number(),
        symmetry: !args.no_symmetry,
        except: args.bounds.except.iter().copied().collect(),
        compare_all: args.bounds.compare_all,
        checkpoints: checkpoints(&args.scale)?,
        ..Options::default()
    };
    let scale = Scale { checkpoints: options.checkpoints.clone(), ..Scale::default() };
    let reached_limit = ReachedLimit::open(&scale, &args.search)?;
    let (mut out, json, junit) = args.junit.open_with(&args.json)?;
    let traces = Traces::open(args.traces.as_deref())?;

    let mut watch = Watch::new(&args.search).with_drivers().with_memory_limit();
    let mut check = |bounds: &Bounds| {
        let (report, peak_bytes) =
            watch.run("driver", |control| pipe.check(bounds, &options, control));
        let mut report = report.map_err(|error| match error {
            CheckError::Bounds(reason) => Failure::Bounds(reason),
            CheckError::Search(error) => error.into(),
            other => Failure::unusable("the driver", &other),
        })?;
        report.summary.peak_bytes = peak_bytes;
        Ok(report)
    };
    // A checkpoint belongs to one search.
    let is_series = !args.bounds.sets_a_bound() && options.checkpoints.is_none();
    let (mut report, others) =
        if is_series { recommended(&bounds, check)? } else { (check(&bounds)?, Vec::new()) };
    let kept = Trace::of(&report, options.except).map_or(Ok(()), |trace| {
        traces.store_text("driver", trace.to_string().as_bytes(), &mut report.summary)
    });
    let noted = reached_limit.map_or(Ok(()), |limit| limit.note(&report.summary));
    let suite = suite(&report, &others, &args.bounds.except);
    let results = suite.beside(Json::of(&report, &others, &args.bounds.except), None);
    let written = json.write(&results).and(junit.write(&suite));

    let style = Style { width: terminal_width(), colours: out.has_colours() };
    for other in &others {
        writeln!(out, "{}", wrap(&format!("HOLDS: {}.", other.claim()), ""));
    }
    out.print(&report.findings(style));
    if let Some(trace) = &report.summary.trace {
        let replay =
            format!("raftcheck replay {} --driver {}", shell_word(trace), shell_word(command));
        writeln!(
            out,
            "To replay the counterexample:\n    {replay}\nAdd --html run.html for an interactive page, or --svg \
             run.svg for a sequence diagram.\n"
        );
    } else if let Some(excuse) = traces.excuse().filter(|_| report.run.is_some()) {
        writeln!(out, "{excuse}\n");
    }
    let except = &args.bounds.except;
    out.print(&if report.exit() == Exit::Fine {
        ending(&report, except)
    } else {
        report.conclusion(style)
    });
    written?;
    out.finish()?;
    kept.map_err(Failure::from).and(noted).map(|()| suite.checklist.exit())
}

/// Formats the end of a check that holds.
fn ending(report: &Report, except: &[Property]) -> String {
    let is_tested = |it: &Property| report.summary.properties_tested.contains(it);
    let rows = figure_3_rows(|it| match (except.contains(&it), is_tested(&it)) {
        (true, _) => Standing::NotChecked,
        (false, true) => Standing::AtRisk,
        (false, false) => Standing::NeverAtRisk,
    });
    let others = raft_driver::CHECKED.into_iter().filter(|it| !figure_3().contains(it));
    let (tested, untested): (Vec<_>, Vec<_>) = others.partition(is_tested);
    let names = untested.iter().map(|it| it.name()).collect::<Vec<_>>().join(", ");
    let notes: String = report.notes.iter().map(|it| wrap(it, "") + "\n").collect();
    rows + &row(
        &format!("{} other properties", tested.len()),
        "HOLDS",
        "even where they could fail",
    ) + &notes
        + &paragraph(&format!("HOLDS: {}.", report.claim()))
        + &detail("Left out, or never at risk", &names)
        + &detail(
            "Next",
            "raise a bound, or run `raftcheck hunt` for longer runs in larger clusters.",
        )
}

/// Runs the checks that `docs/driver-check.md` recommends, until one does not hold. Returns that one, or else the first, and
/// the others.
fn recommended(
    usual: &Bounds,
    mut check: impl FnMut(&Bounds) -> Result<Report, Failure>,
) -> Result<(Report, Vec<Report>), Failure> {
    let mut held: Vec<Report> = Vec::new();
    for (servers, terms, commands) in [(3, 2, 1), (3, 2, 0), (4, 1, 0), (3, 1, 2), (3, 3, 0)] {
        // Without no-op entries, logs can only conflict in commands.
        let applies_no_ops = |it: &Report| {
            it.bounds.commands == 0
                && it.summary.properties_tested.contains(&Property::StateMachineSafety)
        };
        let (terms, commands) =
            if terms == 3 && !held.iter().any(applies_no_ops) { (2, 2) } else { (terms, commands) };
        let report = check(&Bounds { servers, terms, commands, ..usual.clone() })?;
        if report.exit() != Exit::Fine {
            return Ok((report, held));
        }
        held.push(report);
    }
    Ok((held.remove(0), held))
}

fn suite(report: &Report, others: &[Report], except: &[Property]) -> Suite {
    let all = || std::iter::once(report).chain(others);
    let case = |it: &Report| {
        let message = it.summary.property.map_or(it.summary.verdict.name(), Property::name);
        Case::checked(&it.claim(), it.exit(), message).with_details(it.to_string())
    };
    let sampled = (report.bounds.recovery == Recovery::Sample).then(|| {
        Case::skipped(
            Property::CanRecover.name(),
            Skip::NotRequested,
            "tried only from a sample of the states",
        )
    });
    let left_out = except
        .iter()
        .map(|it| Case::skipped(it.name(), Skip::NotRequested, "left out by --except"));
    Suite {
        command: "check".to_owned(),
        seconds: all().map(|it| it.summary.seconds).sum(),
        checklist: all().map(case).chain(sampled).chain(left_out).collect(),
        ..Suite::default()
    }
}

fn refuse_options_of_configurations(
    folder: Option<&Path>,
    args: &CheckArgs,
) -> Result<(), Failure> {
    if let Some(name) = args.names.first() {
        return Err(Failure::ConfigWithDriver { name: name.clone() });
    }
    let options = [
        ("--configs", folder.is_some()),
        ("--tier", args.tier.is_some()),
        ("--network", args.network.is_some()),
        ("--strategy", args.strategy.is_some()),
        ("--seed", args.seed.is_some()),
        ("--baseline", args.baseline.is_some()),
        ("--transitions", args.transitions.is_some()),
        ("--explored", args.explored.is_some()),
        ("--require-symmetry", args.require_symmetry),
    ];
    let of_fairness = args.fairness.given().map(|option| (option, true));
    let refuse = |(option, given)| refuse_without_effect(given, option, "with --driver");
    options.into_iter().chain(of_fairness).try_for_each(refuse)
}

/// The JSON report. Fields that the report of configurations has too mean the same.
#[derive(Serialize)]
struct Json<'r> {
    verdict: Verdict,
    exit_code: u8,
    properties_tested: &'r [Property],
    properties_not_tested: &'r [Property],
    configs: Vec<&'r Summary>,
    driver: &'r About,
    bounds: &'r Bounds,
    except: &'r [Property],
    claim: String,
    requests: u64,
    notes: &'r [String],
    obstacle: Option<&'r Obstacle>,
    run: Option<Vec<StepJson<'r>>>,
    explanation: Option<String>,
}

#[derive(Serialize)]
struct StepJson<'r> {
    text: String,
    action: &'r Action,
    sent: &'r [Sent],
    view: &'r View,
    broken: Vec<Property>,
    detail: Option<&'r str>,
}

impl<'r> Json<'r> {
    fn of(report: &'r Report, others: &'r [Report], except: &'r [Property]) -> Json<'r> {
        let summary = &report.summary;
        Json {
            verdict: summary.verdict,
            exit_code: report.exit().code(),
            properties_tested: &summary.properties_tested,
            properties_not_tested: &summary.properties_not_tested,
            configs: std::iter::once(report).chain(others).map(|it| &it.summary).collect(),
            driver: &report.about,
            bounds: &report.bounds,
            except,
            claim: report.claim(),
            requests: report.requests,
            notes: &report.notes,
            obstacle: report.obstacle.as_ref(),
            run: report.run.as_ref().map(steps),
            explanation: report.run.as_ref().map(|run| run.explanation(Style::default())),
        }
    }
}

fn steps(run: &Run) -> Vec<StepJson<'_>> {
    let steps = run.steps.iter().map(|step| StepJson {
        text: step.text(),
        action: &step.action,
        sent: &step.sent,
        view: &step.after,
        broken: step.broken.iter().collect(),
        detail: step.detail.as_deref(),
    });
    steps.collect()
}
