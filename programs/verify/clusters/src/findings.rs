//! Prints what comes before the ending of a check: each violation as soon as it is found, and with `--verbose` the details of
//! the searches.

use itertools::Itertools as _;
use raft_checker::check::{CellReport, Report};
use raft_checker::config::BoundedConfig;
use raft_checker::config::claim::claim;
use raft_checker::evidence::mutants::Mutant;
use raft_cli::output::Output;
use raft_core::Paper;
use raft_support::quantity::counted;
use raft_support::text_width::wrap;
use raft_view::verdict::Verdict;

use crate::counterexample::{self, Traces};
use crate::error::Error;
use crate::liveness::{Assumptions, print_lasso};
use crate::verdict::{Total, recovery_verdict};
use crate::{queries, table};

/// The printer of one command's findings.
pub struct Findings<'a> {
    traces: &'a Traces,
    mutant: Option<&'a Mutant>,
    is_verbose: bool,
    assumptions: Assumptions,
}

impl<'a> Findings<'a> {
    pub fn new(traces: &'a Traces, mutant: Option<&'a Mutant>, is_verbose: bool) -> Findings<'a> {
        Findings { traces, mutant, is_verbose, assumptions: Assumptions::default() }
    }

    /// Prints the violations of the last report. That of a built-in property is shown only if no earlier one is as bad.
    pub fn print_last(&mut self, out: &mut Output, reports: &[Report]) -> Result<(), Error> {
        let Some(report) = reports.last() else { return Ok(()) };
        let recovery = recovery_verdict(report);
        if counterexample::worst(reports).is_some_and(|it| std::ptr::eq(it, report)) {
            counterexample::print(out, report, self.is_verbose);
        }
        if let Some((recovery, verdict)) =
            recovery.filter(|it| self.is_verbose || it.1 == Verdict::Violated)
        {
            self.assumptions.print(out, "can-recover", recovery);
            if let Some(lasso) = recovery
                .lasso
                .as_ref()
                .filter(|_| verdict == Verdict::Holds && recovery.trace.is_some())
            {
                writeln!(out);
                print_lasso(out, lasso, &Paper, "");
            }
        }
        let shown =
            report.queries.iter().filter(|it| self.is_verbose || it.verdict == Verdict::Violated);
        queries::print(out, shown, self.mutant, self.traces, &mut self.assumptions)?;
        if self.is_verbose && !report.queries.is_empty()
            || report.summary.verdict == Verdict::Violated
        {
            writeln!(out);
        }
        Ok(())
    }

    /// With `--verbose`, prints a row for each search, these notes, the statistics, and every property with its witness.
    pub fn print_details(&self, out: &mut Output, total: &Total<'_>, notes: &[String]) {
        if self.is_verbose {
            let notes = notes.iter().map(|it| wrap(it, "") + "\n").join("");
            write!(
                out,
                "{}\n{notes}{}\n{}\n",
                table::results(total.reports),
                total.numbers(),
                table::witnesses(total.reports)
            );
        }
    }
}

/// Returns the sentences that say how a user's configuration was searched. The first has its bounds.
pub fn notes(config: &BoundedConfig, report: &Report) -> Vec<String> {
    let config = BoundedConfig { network: report.summary.network, ..config.clone() };
    let (servers, variant) =
        (counted(config.settings.servers, "server"), config.settings.describe_variant());
    let mut all = vec![format!("{}: {servers}, {}.", config.name, claim(&config))];
    all.extend((!variant.is_empty()).then(|| format!("The variant has {variant}.")));
    all.extend(report.lost_reductions.iter().chain(&report.asymmetry).cloned());
    all.extend(queries::idle_actions(report));
    all
}

/// Says what the layered search contributed. A sentence about several configurations is said once, after their names.
pub fn notes_on_cells(reports: &[Report]) -> Vec<String> {
    let all = || reports.iter().flat_map(|it| &it.cells);
    let with_names = |sentence: String| {
        if reports.len() == 1 {
            return sentence;
        }
        let names =
            all().filter(|it| it.sentences().contains(&sentence)).map(|it| &it.config).join(", ");
        format!("{names}: {sentence}")
    };
    all().flat_map(CellReport::sentences).unique().map(with_names).collect()
}
