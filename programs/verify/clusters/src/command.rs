//! The entry point of the second stage of `cargo verify`, which checks whole clusters. It dispatches the subcommands.
//! Without a subcommand, it replays the stored regression traces, model-checks the configurations, and prints the
//! overall verdict.

use std::process::ExitCode;
use std::time::Instant;

use clap::Parser as _;
use itertools::Itertools as _;
use raft_checker::config::{BoundedConfig, Catalog, ConfigError, Strategy};
use raft_checker::evidence::baseline::Baseline;
use raft_cli::clone;
use raft_cli::options::did_you_mean;
use raft_cli::output::{Output, complain_with_help};
use raft_core::Paper;
use raft_verify::args::{Args, Command, OUTPUT_HASHES, PROGRAM, WRONG_SLICE};
use raft_verify::claims::{paragraph, proof_row};
use raft_verify::command::NOT_BLESSED;
use raft_verify::proof_record::Sources;
use raft_verify::steps::{Options, OutputHashes, Steps};
use raft_verify::thresholds::{DECLARATIONS, Thresholds};
use raft_view::exit_code::Exit;
use raft_view::verdict::Verdict;

use crate::baseline_comparison::Comparison;
use crate::bless::{self, Selection};
use crate::counterexample::{self, Traces};
use crate::ending::Ending;
use crate::error::Error;
use crate::findings::{self, Findings};
use crate::harm::{self, HarmSearch, Outcome};
use crate::verdict::Total;
use crate::watch::{SearchArgs, Watch};
use crate::{fair_runs, figure_3, keep, own_configs, regenerate};

const BASELINE: &str = "specs/baseline.toml";

/// The configurations that `--quick` checks. They cover elections, a snapshot, the end of the paper's Figure 8
/// scenario, and recovery.
const QUICK: [&str; 5] =
    ["election-2", "election-3", "snapshot-2", "figure-8-end-3", "recover-2-snapshot"];

pub fn main() -> ExitCode {
    let args = Args::parse();
    ExitCode::from(match std::panic::catch_unwind(|| run(&args)) {
        Ok(Ok(code)) => code,
        Ok(Err(error)) => {
            complain_about(&error);
            Exit::Usage.code()
        }
        // The panic hook has already printed the message to stderr.
        Err(_) => Exit::Internal.code(),
    })
}

fn complain_about(error: &Error) {
    let help = match error {
        Error::Config(ConfigError::Unknown { nearest, .. }) => Some(did_you_mean(
            nearest,
            "name a file, or one of specs/configs; `cargo verify --help` has the commands",
        )),
        Error::Config(ConfigError::Syntax { text, span, .. }) => {
            text.get(..span.start).map(|before| format!("see line {}", before.split('\n').count()))
        }
        Error::Baseline(_) => Some(format!("restore it with `git restore {BASELINE}`")),
        _ => None,
    };
    complain_with_help(&error.to_string(), help);
}

/// Returns the exit code.
fn run(args: &Args) -> Result<u8, Error> {
    let (catalog, limits) =
        (Catalog::embedded()?, SearchArgs { threads: args.threads, ..SearchArgs::default() });
    if args.names.is_empty() {
        return run_command(catalog, args, &limits).map(Exit::code);
    }
    own_configs::run(
        &catalog.with_large_clusters(),
        args,
        &mut Watch::new(&limits).with_memory_limit(),
    )
}

fn run_command(catalog: Catalog, args: &Args, limits: &SearchArgs) -> Result<Exit, Error> {
    match &args.command {
        Some(Command::Figure3(args)) => figure_3::run(&catalog, args),
        Some(Command::Keep(args)) => keep::run(args),
        Some(Command::Bless { names }) => {
            let (chosen, all) = (catalog.choose(names, None)?, names.is_empty());
            let steps = all.then_some(output_hashes()?);
            let selection = Selection { chosen, with_accepted: all, removes_unknown: all, steps };
            if keep::replay_all(&mut Output::stdout(), &[])?.is_none() {
                Output::stdout().print(NOT_BLESSED);
                return Ok(Exit::Violated);
            }
            let exit = bless::run(&catalog, selection, &clone::path(BASELINE), limits)?;
            if exit != Exit::Fine || !all {
                return Ok(exit);
            }
            let (sources, thresholds) = read_sources()?;
            regenerate::run(&sources.missing(), &thresholds)
        }
        None => {
            let slice = from_first_stage(WRONG_SLICE)?;
            let traces = Traces::open(None)?.of_program(PROGRAM);
            let (out, watch) = (Output::stdout(), Watch::new(limits).with_memory_limit());
            let mut verification = Verification {
                catalog,
                is_quick: args.quick,
                is_verbose: args.verbose,
                traces,
                out,
                watch,
            };
            let exit = if slice.is_empty() {
                verification.after_right_steps()?
            } else {
                verification.after_wrong_step(&slice)?
            };
            verification.out.finish()?;
            Ok(exit)
        }
    }
}

fn from_first_stage(variable: &str) -> Result<String, Error> {
    std::env::var(variable).map_err(|_| {
        Error::unusable("verify-clusters", &"no steps were checked; run `cargo verify`")
    })
}

fn output_hashes() -> Result<OutputHashes, Error> {
    serde_json::from_str(&from_first_stage(OUTPUT_HASHES)?)
        .map_err(|error| Error::unusable(OUTPUT_HASHES, &error))
}

fn read_sources() -> Result<(Sources, Thresholds), Error> {
    let root = &clone::path(".");
    let sources = Sources::read(root).map_err(|error| Error::unusable("specs/proof", &error))?;
    let thresholds =
        Thresholds::read(root, &sources).map_err(|error| Error::unusable(DECLARATIONS, &error))?;
    Ok((sources, thresholds))
}

/// The state of one run of `cargo verify` without a subcommand.
struct Verification<'a> {
    catalog: Catalog,
    is_quick: bool,
    is_verbose: bool,
    traces: Traces,
    out: Output,
    watch: Watch<'a>,
}

impl Verification<'_> {
    fn after_right_steps(&mut self) -> Result<Exit, Error> {
        let Some(replayed) = keep::replay_all(&mut self.out, &[])? else {
            return Ok(Exit::Violated);
        };
        let (mut comparison, chosen, began) =
            (Self::comparison()?, self.configurations()?, Instant::now());
        let mut reports = comparison.explore_each(&chosen, true, &mut self.watch, None)?;
        let elapsed = began.elapsed();
        let stored = reports.iter_mut().try_for_each(|it| self.traces.store(it));
        let mut findings = Findings::new(&self.traces, None, self.is_verbose);
        if let Some(worst) = counterexample::worst(&reports) {
            findings.print_last(&mut self.out, std::slice::from_ref(worst))?;
        }
        let holds = Total::new(&reports, &chosen, &[]).with_cases(replayed.dead.clone()).verdict()
            == Verdict::Holds;
        if holds {
            comparison.compare_steps(&output_hashes()?, self.watch.interrupt());
        }
        let total =
            Total::new(&reports, &chosen, comparison.changes()).with_cases(replayed.dead.clone());
        let total = total.lasting(elapsed);
        findings.print_details(&mut self.out, &total, &findings::notes_on_cells(&reports));
        let (sources, thresholds) = read_sources()?;
        let (ordered, undeclared) = (comparison.ordered_delivery(), undeclared(&thresholds));
        let (change, next) = match comparison.change() {
            Some(change) => (
                Some(change),
                "a refactoring changes nothing. If you meant this, accept it: cargo verify bless",
            ),
            None if !ordered.is_empty() => {
                (Some("liveness needs a stronger assumption.".to_owned()), "")
            }
            None if !undeclared.is_empty() => (Some("a threshold is not declared.".to_owned()), ""),
            None if self.is_quick => (None, "`cargo verify` explores more clusters."),
            None => (
                None,
                "`cargo suite` runs the tests, and `cargo verify FILE` checks bounds of your own.",
            ),
        };
        let is_changed = holds && change.is_some();
        let details = if holds {
            comparison.differences() + &ordered + &undeclared
        } else {
            fair_runs::multiplying_step(&reports)
        };
        let rows = replayed.row() + &comparison.row() + &proof_row(&sources.missing());
        let ending = Ending { rows, change, ..Ending::new(&total, &self.traces, next) }.text();
        self.out.print(&format!("{}{details}{ending}", if details.is_empty() { "" } else { "\n" }));
        stored?;
        Ok(total.exit().min(if is_changed { Exit::Changed } else { Exit::Fine }))
    }

    /// Continues the report on the wrong step that the first stage has found in `slice`, and has printed.
    fn after_wrong_step(&mut self, slice: &str) -> Result<Exit, Error> {
        let (threads, interrupt) = (self.watch.threads(), self.watch.interrupt());
        let options = Options { names: vec![slice.to_owned()], ..Options::all(threads) };
        let mut steps = Steps::check(&options, &Paper, interrupt);
        // Only an interrupt keeps the step from being found again.
        let Some(wrong) = steps.failure() else {
            self.out.print(&paragraph(
                "UNPROVEN: a step is wrong, and the search for its harm was interrupted.",
            ));
            return Ok(Exit::Unproven);
        };
        let search =
            HarmSearch { wrong, traces: &self.traces, mutant: None, lists_rules: self.is_verbose };
        let mut outcome = search.report(&mut self.out, &mut self.watch)?;
        let regression = if wrong.fault.is_panic() { None } else { keep::first_regression()? };
        match (&regression, &outcome) {
            (Some(regression), Outcome::Harm(_)) => self.out.print(&regression.line()),
            (Some(regression), _) => regression.print(&mut self.out)?,
            (None, Outcome::NotFound) => {
                outcome =
                    seek_harm_in(&self.configurations()?, &search, &mut self.out, &mut self.watch)?;
            }
            (None, _) => {}
        }
        steps.has_harm = regression.is_some() || matches!(outcome, Outcome::Harm(_));
        self.out.print(&outcome.ending(&steps));
        Ok(steps.exit())
    }

    fn comparison() -> Result<Comparison, Error> {
        let path = clone::path(BASELINE);
        let baseline = Baseline::read(&path)?;
        Ok(Comparison::new(Some((path, baseline)), None))
    }

    fn configurations(&self) -> Result<Vec<BoundedConfig>, Error> {
        let names = if self.is_quick { QUICK.map(str::to_owned).to_vec() } else { Vec::new() };
        let mut chosen = self.catalog.choose(&names, None)?;
        // The exact searches come first, because they find a run to a violation sooner.
        chosen
            .sort_by_key(|it| (it.name != figure_3::NAME, it.strategy == Some(Strategy::Layered)));
        Ok(chosen)
    }
}

/// Explores configurations without a table, and prints the worst violation.
fn seek_harm_in(
    chosen: &[BoundedConfig],
    search: &HarmSearch<'_>,
    out: &mut Output,
    watch: &mut Watch<'_>,
) -> Result<Outcome, Error> {
    let reports = Verification::comparison()?.explore_each(chosen, true, watch, None)?;
    if let Some(worst) = counterexample::worst(&reports) {
        return search.show_violation(out, &worst.summary);
    }
    let undecided = reports.iter().filter(|it| it.summary.verdict != Verdict::Holds);
    let undecided = undecided.map(|it| &it.summary.name).join(", ");
    if !undecided.is_empty() {
        out.print(&paragraph(&format!("These default configurations are undecided: {undecided}.")));
    }
    if !watch.is_interrupted() {
        out.print(&harm::may_be_right(search.wrong.fault));
    }
    Ok(Outcome::NotFound)
}

fn undeclared(thresholds: &Thresholds) -> String {
    if thresholds.problems.is_empty() {
        return String::new();
    }
    let verdict = format!(
        "raft-core has a threshold that is not declared, so no check is known to cross it. Declare it in \
         {DECLARATIONS}, or remove it (specs/proof.md#thresholds):"
    );
    paragraph(&verdict) + &thresholds.list() + "\n"
}
