//! `cargo verify FILE`: checks the user's configurations on raft-core as it is in the clone. Single steps and the baseline are
//! left out, because a variant of Raft is meant to differ from both.

use raft_checker::check::{Options, Report};
use raft_checker::config::{BoundedConfig, Catalog, Strategy};
use raft_cli::cargo::cargo;
use raft_cli::clone;
use raft_cli::output::Output;
use raft_core::Variant;
use raft_verify::args::{Args, PROGRAM};
use raft_verify::claims::paragraph;
use raft_verify::command::exec;
use raft_view::exit_code::Exit;
use raft_view::verdict::Verdict;

use crate::counterexample::Traces;
use crate::ending::Ending;
use crate::error::Error;
use crate::findings::{self, Findings};
use crate::stored_runs::store_runs;
use crate::verdict::Total;
use crate::watch::Watch;
use crate::{fair_runs, keep};

pub(crate) const NEXT: &str =
    "`cargo verify` tests every property where it could fail, in many clusters.";

const NEXT_FOR_VARIANT: &str =
    "try other bounds. The proof covers only the variant's default settings.";

/// Returns the exit code.
pub(crate) fn run(catalog: &Catalog, args: &Args, watch: &mut Watch<'_>) -> Result<u8, Error> {
    let chosen = catalog.choose(&args.names, None)?;
    chosen.iter().try_for_each(BoundedConfig::check_script)?;
    let (mut out, traces) = (Output::stdout(), Traces::open(None)?.of_program(PROGRAM));
    let (mut reports, mut notes, mut stored) = (Vec::new(), Vec::new(), Ok(()));
    let mut findings = Findings::new(&traces, None, args.verbose);
    for config in &chosen {
        if watch.is_interrupted() {
            break;
        }
        let mut report = check(config, watch, &mut out)?;
        stored = stored.and(store_runs(&mut report, chosen.len() == 1, None, &traces));
        notes.extend(findings::notes(config, &report));
        reports.push(report);
        findings.print_last(&mut out, &reports)?;
    }
    notes.extend(findings::notes_on_cells(&reports));
    let total = Total::new(&reports, &chosen, &[]).verbose(args.verbose);
    findings.print_details(&mut out, &total, &notes);
    let exit = conclude(&mut out, total, &chosen, &traces)?;
    stored?;
    out.finish()?;
    if exit != Exit::Fine || !args.conform {
        return Ok(exit.code());
    }
    let mut conform = cargo();
    conform.args(["run", "--locked", "--example", "verify-conform", "--manifest-path"]);
    conform.arg(clone::path("Cargo.toml"));
    conform.args(["--", "--threads", &watch.threads().to_string(), "--"]).args(&args.names);
    exec(conform).map_err(|error| Error::unusable("cargo", &error))
}

/// Checks a configuration, and again with ordered delivery if its fair runs are too large.
fn check(config: &BoundedConfig, watch: &mut Watch<'_>, out: &mut Output) -> Result<Report, Error> {
    let strategy = Some(config.strategy.unwrap_or(Strategy::Automatic));
    let options = Options { strategy, threads: watch.threads(), ..Options::default() };
    let report = watch.check(&config.name, config, &options)?;
    let Some(ordered) = fair_runs::with_ordered_delivery(config, &report) else {
        return Ok(report);
    };
    out.print(&fair_runs::multiplying_step([&report]));
    let again = watch.check(&config.name, &ordered, &options)?;
    if again.summary.verdict == Verdict::Holds {
        out.print(&paragraph(&format!(
            "No violation was found, but {}",
            fair_runs::advice(&config.name)
        )));
    }
    // The file asks for every order, so only a violation answers its question.
    Ok(if again.summary.verdict == Verdict::Violated { again } else { report })
}

/// Replays the kept counterexamples unless something is violated already, and prints the ending.
fn conclude(
    out: &mut Output,
    mut total: Total<'_>,
    chosen: &[BoundedConfig],
    traces: &Traces,
) -> Result<Exit, Error> {
    let mut rows = String::new();
    if total.verdict() != Verdict::Violated {
        let Some(replayed) = keep::replay_all(out, chosen)? else { return Ok(Exit::Violated) };
        rows = replayed.row();
        total = total.with_cases(replayed.dead);
    }
    let has_variant = chosen.iter().any(|it| it.settings.variant != Variant::default());
    let next = if has_variant { NEXT_FOR_VARIANT } else { NEXT };
    out.print(&Ending { rows, ..Ending::new(&total, traces, next) }.text());
    Ok(total.exit())
}
