//! `raftcheck check --driver`: explores somebody else's Raft.

use std::path::Path;

use raft_checker::check;
use raft_cli::options::shell_word;
use raft_cli::output::complain;
use raft_driver::{
    About, Action, Bounds, CheckError, Obstacle, Options, Pipe, Property, Report, Run, Sent, Style,
    Trace, View,
};
use raft_support::text_width::terminal_width;
use raft_verify_clusters::counterexample::Traces;
use raft_verify_clusters::watch::Watch;
use raft_view::exit_code::Exit;
use raft_view::verdict::Verdict;
use serde::Serialize;

use crate::args::CheckArgs;
use crate::checkpoints_and_hosts::{ReachedLimit, checkpoints};
use crate::failure::{Failure, refuse_without_effect};
use crate::mpi_job;
use crate::suite::{Case, Suite};

pub(crate) fn run(
    folder: Option<&Path>,
    args: &CheckArgs,
    command: &str,
    pipe: &Pipe,
) -> Result<Exit, Failure> {
    refuse_options_of_configurations(folder, args)?;
    if mpi_job::is_launched() {
        complain("MPI cannot distribute a --driver search, so each process runs the whole search.");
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
    let reached_limit = ReachedLimit::open(options.checkpoints.as_ref(), None, &args.search)?;
    let (mut out, json, junit) = args.junit.open_with(&args.json)?;
    let traces = Traces::open(args.traces.as_deref())?;

    let search = |control: &_| pipe.check(&bounds, &options, control);
    let (report, peak_bytes) =
        Watch::new(&args.search).with_drivers().with_memory_limit().run("driver", search);
    let mut report = report.map_err(|error| match error {
        CheckError::Bounds(reason) => Failure::Bounds(reason),
        CheckError::Search(error) => error.into(),
    })?;
    report.summary.peak_bytes = peak_bytes;
    let kept = Trace::of(&report, options.except).map_or(Ok(()), |trace| {
        traces.store_text("driver", trace.to_string().as_bytes(), &mut report.summary)
    });
    let noted = reached_limit.map_or(Ok(()), |limit| limit.note(&report.summary));
    let written =
        json.write(&Json::of(&report, &args.bounds.except)).and(junit.write(&suite(&report)));

    let style = Style { width: terminal_width(), colours: out.has_colours() };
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
    out.print(&report.conclusion(style));
    written?;
    out.finish()?;
    kept.map_err(Failure::from).and(noted).map(|()| report.exit())
}

fn suite(report: &Report) -> Suite {
    let message = report.summary.property.map_or(report.summary.verdict.name(), Property::name);
    let cases = vec![Case::new(&report.claim(), report.exit(), message, report.to_string())];
    Suite {
        command: "check".to_owned(),
        seconds: report.summary.seconds,
        cases,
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
        ("--hosts", args.scale.hosts.is_some()),
        ("--baseline", args.baseline.is_some()),
        ("--transitions", args.transitions.is_some()),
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
    configs: [&'r check::Report; 1],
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
    fn of(report: &'r Report, except: &'r [Property]) -> Json<'r> {
        let summary = &report.summary;
        Json {
            verdict: summary.verdict,
            exit_code: report.exit().code(),
            properties_tested: &summary.properties_tested,
            properties_not_tested: &summary.properties_not_tested,
            configs: [summary],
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
