//! `cargo verify FILE`: checks the user's configurations on raft-core as it is in the clone. Single steps and the baseline are
//! left out, because a variant of Raft is meant to differ from both.

use raft_checker::check::{CellReport, Options, Report};
use raft_checker::config::{BoundedConfig, Catalog, Strategy};
use raft_cli::cargo::cargo;
use raft_cli::clone;
use raft_cli::output::Output;
use raft_support::text_width::wrap;
use raft_verify::args::{Args, PROGRAM};
use raft_verify::claims::paragraph;
use raft_verify::command::exec;
use raft_view::exit_code::Exit;
use raft_view::verdict::Verdict;

use crate::counterexample::{self, Traces};
use crate::error::Error;
use crate::liveness::Assumptions;
use crate::recovery::print_recovery;
use crate::stored_runs::store_runs;
use crate::verdict::Total;
use crate::watch::Watch;
use crate::{fair_runs, keep, overview, queries, table};

const NOT_PROVED: &str = "The proof does not cover these configurations: no single steps were checked, and the results hold only \
    within the bounds above. `cargo verify` checks raft-core with its default settings.";

/// Returns the exit code.
pub(crate) fn run(catalog: &Catalog, args: &Args, watch: &mut Watch<'_>) -> Result<u8, Error> {
    let chosen = catalog.choose(&args.names, None)?;
    chosen.iter().try_for_each(BoundedConfig::check_script)?;
    let (mut out, traces) = (Output::stdout(), Traces::open(None)?.of_program(PROGRAM));
    let (mut reports, mut notes, mut stored) = (Vec::new(), Vec::new(), Ok(()));
    let mut of_fair_runs = String::new();
    for config in &chosen {
        if watch.is_interrupted() {
            break;
        }
        let strategy = Some(config.strategy.unwrap_or(Strategy::Automatic));
        let options = Options { strategy, threads: watch.threads(), ..Options::default() };
        let mut report = watch.check(&config.name, config, &options)?;
        if let Some(ordered) = fair_runs::with_ordered_delivery(config, &report) {
            of_fair_runs += &fair_runs::multiplying_step([&report]);
            let again = watch.check(&config.name, &ordered, &options)?;
            // The file asks for every order, so only a violation answers its question.
            match again.summary.verdict {
                Verdict::Violated => report = again,
                Verdict::Holds => {
                    of_fair_runs += &paragraph(&format!(
                        "No violation was found, but {}",
                        fair_runs::advice(&config.name)
                    ));
                }
                Verdict::Incomplete | Verdict::Vacuous => {}
            }
        }
        stored = stored.and(store_runs(&mut report, chosen.len() == 1, None, &traces));
        notes.extend(overview::scope(config, &report));
        notes.extend(report.cells.iter().flat_map(CellReport::sentences));
        reports.push(report);
    }
    let total = Total::new(&reports, &chosen, &[]).verbose(false);
    print_results(&mut out, &total, &notes, &traces)?;
    out.print(&of_fair_runs);
    let exit = conclude(&mut out, total, &chosen)?;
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

fn print_results(
    out: &mut Output,
    total: &Total<'_>,
    notes: &[String],
    traces: &Traces,
) -> Result<(), Error> {
    let reports: &[Report] = total.reports;
    writeln!(out, "{}", table::results(reports));
    for note in notes {
        writeln!(out, "{}", wrap(note, ""));
    }
    counterexample::print(out, reports, traces, &|_| None);
    let assumptions = &mut Assumptions::default();
    queries::print(out, total.queries(), None, traces, assumptions)?;
    print_recovery(out, total, traces, assumptions, &|_| None);
    out.print(&total.numbers());
    Ok(())
}

/// Replays the kept counterexamples unless something is violated already, and prints the verdict.
fn conclude(
    out: &mut Output,
    mut total: Total<'_>,
    chosen: &[BoundedConfig],
) -> Result<Exit, Error> {
    writeln!(out);
    if total.verdict() != Verdict::Violated {
        let Some(dead) = keep::replay_all(out, chosen)? else {
            out.print(&paragraph(keep::FAILS));
            return Ok(Exit::Violated);
        };
        total = total.with_cases(dead);
        writeln!(out, "{}\n", wrap(NOT_PROVED, ""));
    }
    out.print(&total.conclusion());
    Ok(total.exit())
}
