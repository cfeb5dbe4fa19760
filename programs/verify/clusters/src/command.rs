//! The entry point of the second stage of `cargo verify`, which checks whole clusters. It dispatches the subcommands.
//! Without a subcommand, it replays the stored regression traces, model-checks the configurations, and prints the
//! overall verdict.

use std::path::Path;
use std::process::ExitCode;

use clap::Parser as _;
use itertools::Itertools as _;
use raft_checker::config::{Catalog, ConfigError, QueriedConfig};
use raft_checker::evidence::baseline::Baseline;
use raft_cli::options::did_you_mean;
use raft_cli::output::{Output, complain_with_help};
use raft_cli::quantity::count;
use raft_core::Paper;
use raft_verify::args::{Args, Command, PROGRAM, WRONG_SLICE};
use raft_verify::claims::{claims, paragraph};
use raft_verify::command::NOT_BLESSED;
use raft_verify::proof_record::Sources;
use raft_verify::steps::{Options, Steps};
use raft_verify::thresholds::{DECLARATIONS, Thresholds};
use raft_view::exit_code::Exit;
use raft_view::properties::Property;
use raft_view::verdict::{Report, Verdict};

use crate::baseline_comparison::Comparison;
use crate::bless::{self, Selection};
use crate::counterexample::{self, Traces};
use crate::error::Error;
use crate::harm::HarmSearch;
use crate::liveness::Assumptions;
use crate::overview::FIGURE_3;
use crate::recovery::print_recovery;
use crate::verdict::{Total, overall};
use crate::watch::{SearchArgs, Watch};
use crate::{figure_3, keep, regenerate};

const BASELINE: &str = "specs/baseline.toml";

/// The configurations that `--quick` checks. They cover elections, a snapshot, the end of the paper's Figure 8
/// scenario, and recovery.
const QUICK: [&str; 5] =
    ["election-2", "election-3", "snapshot-2", "figure-8-end-3", "recover-2-snapshot"];

pub fn main() -> ExitCode {
    let args = Args::parse();
    let exit = match std::panic::catch_unwind(|| run(&args)) {
        Ok(Ok(exit)) => exit,
        Ok(Err(error)) => {
            let help = match &error {
                Error::Config(ConfigError::Unknown { nearest, .. }) => {
                    Some(did_you_mean(nearest, "specs/configs has all configurations"))
                }
                Error::Baseline(_) => Some(format!("restore it with `git restore {BASELINE}`")),
                _ => None,
            };
            complain_with_help(&error.to_string(), help);
            Exit::Usage
        }
        // The panic hook has already printed the message to stderr.
        Err(_) => Exit::Internal,
    };
    ExitCode::from(exit.code())
}

fn run(args: &Args) -> Result<Exit, Error> {
    let (catalog, limits) =
        (Catalog::embedded()?, SearchArgs { threads: args.threads, ..SearchArgs::default() });
    match &args.command {
        Some(Command::Figure3(args)) => figure_3::run(&catalog, args),
        Some(Command::Keep(args)) => keep::run(args),
        Some(Command::Bless { names }) => {
            let (chosen, all) = (catalog.choose_with_queries(names, None)?, names.is_empty());
            let selection = Selection { chosen, with_accepted: all, removes_unknown: all };
            if !keep::replay_all(&mut Output::stdout())? {
                Output::stdout().print(NOT_BLESSED);
                return Ok(Exit::Violated);
            }
            let exit = bless::run(&catalog, selection, Path::new(BASELINE), &limits)?;
            if exit != Exit::Fine || !all {
                return Ok(exit);
            }
            let (sources, thresholds) = read_sources()?;
            regenerate::run(&sources.missing(), &thresholds)
        }
        None => {
            let slice = std::env::var(WRONG_SLICE).map_err(|_| {
                Error::unusable("verify-clusters", &"no steps were checked; run `cargo verify`")
            })?;
            let traces = Traces::open(None)?.of_program(PROGRAM);
            let (out, watch) = (Output::stdout(), Watch::new(&limits));
            let mut verification =
                Verification { catalog, is_quick: args.quick, traces, out, watch };
            let exit = verification.run(&slice)?;
            verification.out.finish()?;
            Ok(exit)
        }
    }
}

fn read_sources() -> Result<(Sources, Thresholds), Error> {
    let root = Path::new(".");
    let sources = Sources::read(root).map_err(|error| Error::unusable("specs/proof", &error))?;
    let thresholds =
        Thresholds::read(root, &sources).map_err(|error| Error::unusable(DECLARATIONS, &error))?;
    Ok((sources, thresholds))
}

/// The state of one run of `cargo verify` without a subcommand.
struct Verification<'a> {
    catalog: Catalog,
    is_quick: bool,
    traces: Traces,
    out: Output,
    watch: Watch<'a>,
}

impl Verification<'_> {
    fn run(&mut self, wrong_slice: &str) -> Result<Exit, Error> {
        let steps = if wrong_slice.is_empty() { Verdict::Holds } else { Verdict::Violated };
        if !keep::replay_all(&mut self.out)? {
            self.out.print(&paragraph("VIOLATED: a kept counterexample fails; see above."));
            return Ok(Exit::Violated);
        }
        if steps == Verdict::Violated && self.report_wrong_step(wrong_slice)? {
            self.out.print(&paragraph(&overall(steps, None)));
            return Ok(Exit::Violated);
        }
        let (chosen, baseline) = (self.configurations()?, Baseline::read(Path::new(BASELINE))?);
        let mut comparison = Comparison::new(Some((BASELINE.into(), baseline)), None);
        let (mut reports, mut recovery) =
            comparison.explore_each(&chosen, true, &mut self.watch, &mut self.out)?;
        let stored = reports.iter_mut().try_for_each(|report| {
            let answer = recovery.iter_mut().find(|it| it.config == report.name);
            self.traces.store(report, answer)
        });
        let by_name = |name: &str| Some(name.to_owned());
        counterexample::print(&mut self.out, &reports, &recovery, &self.traces, &by_name);
        let configs = chosen.into_iter().map(|it| it.config).collect_vec();
        let total = Total::new(&reports, &configs, comparison.changes()).with_recovery(&recovery);
        let assumptions = &mut Assumptions::default();
        print_recovery(&mut self.out, &total, &self.traces, assumptions, &by_name);
        let (sources, thresholds) = read_sources()?;
        let ending = match (steps, total.verdict()) {
            (Verdict::Holds, Verdict::Holds) => {
                self.ending(&total, &comparison, &sources) + &undeclared(&thresholds)
            }
            (_, Verdict::Holds) => paragraph(&overall(steps, Some(Verdict::Holds))),
            (_, Verdict::Violated) => paragraph(&overall(steps, Some(Verdict::Violated))),
            (_, clusters) => {
                format!("\n{}{}", total.conclusion(), paragraph(&overall(steps, Some(clusters))))
            }
        };
        self.out.print(&ending);
        stored?;
        let of_thresholds = if thresholds.problems.is_empty() { Exit::Fine } else { Exit::Changed };
        Ok(if steps == Verdict::Violated {
            Exit::Violated
        } else {
            total.exit().min(of_thresholds)
        })
    }

    /// Reports the single-server transition that failed in the first stage of `cargo verify`. To find it again, reruns
    /// `slice`, the named group of transitions that contains it. Returns false if the search for a cluster-level
    /// counterexample finds none, in which case the regular configurations should still be checked.
    fn report_wrong_step(&mut self, slice: &str) -> Result<bool, Error> {
        let (threads, interrupt) = (self.watch.threads(), self.watch.interrupt());
        let options = Options { names: vec![slice.to_owned()], ..Options::all(threads) };
        let steps = Steps::check(&options, &Paper, interrupt);
        let Some(wrong) = steps.failure() else { return Ok(true) };
        let search = HarmSearch {
            catalog: &self.catalog,
            traces: &self.traces,
            mutant: None,
            threads,
            interrupt,
        };
        let is_decided = search.report(&mut self.out, wrong)?;
        if !is_decided {
            writeln!(
                self.out,
                "\nChecking the default configurations, which may find a counterexample:\n"
            );
        }
        Ok(is_decided)
    }

    fn configurations(&self) -> Result<Vec<QueriedConfig>, Error> {
        let names = if self.is_quick { QUICK.map(str::to_owned).to_vec() } else { Vec::new() };
        let mut chosen = self.catalog.choose_with_queries(&names, None)?;
        chosen.sort_by_key(|it| it.config.name != figure_3::NAME);
        Ok(chosen)
    }

    /// Formats the summary of a run in which every check passed. It ends with the differences from the baseline if
    /// there are any, and otherwise with the HOLDS line.
    fn ending(&self, total: &Total<'_>, comparison: &Comparison, sources: &Sources) -> String {
        let (details, holds) = if self.is_quick {
            let holds = format!(
                "HOLDS: all steps, and {} small configurations. `cargo verify` explores more.\n",
                QUICK.len()
            );
            (String::new(), holds)
        } else {
            let figure_3 =
                total.reports.iter().find(|it| it.name == figure_3::NAME).map(under_stateright);
            (
                total.numbers() + &figure_3.unwrap_or_default() + &claims(&sources.missing()),
                total.conclusion(),
            )
        };
        let baseline = comparison.show(&format!("`{PROGRAM} bless`"));
        let is_same = comparison.changes().is_empty();
        if is_same {
            format!("{details}\n{baseline}{holds}")
        } else {
            format!("{details}\n{holds}\n{baseline}")
        }
    }
}

fn undeclared(thresholds: &Thresholds) -> String {
    if thresholds.problems.is_empty() {
        return String::new();
    }
    let verdict = format!(
        "CHANGED: raft-core has a threshold that is not declared, so no check is known to cross it. Declare it in \
         {DECLARATIONS}, or remove it (docs/comparison.md#thresholds):"
    );
    paragraph(&verdict) + &thresholds.list()
}

fn under_stateright(report: &Report) -> String {
    let tested =
        FIGURE_3.map(|it| it.0).into_iter().filter(|it| report.properties_tested.contains(it));
    paragraph(&format!(
        "Figure 3 under stateright: {} hold in all {} states of {}.",
        tested.map(Property::name).join(", "),
        count(report.distinct_states),
        report.name
    ))
}
