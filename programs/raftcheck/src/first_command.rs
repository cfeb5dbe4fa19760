//! `raftcheck` without a command: the steps of raft-core, then the default configurations.
//! The output ends with the overall verdict.

use std::path::Path;

use raft_checker::config::Catalog;
use raft_cli::output::Output;
use raft_support::text_width::wrap;
use raft_view::exit_code::Exit;
use raft_view::verdict::Verdict;

use crate::args::{CheckArgs, StepsArgs};
use crate::claims::{PROVED, TESTED, TRUSTED};
use crate::counterexample::Traces;
use crate::failure::Failure;
use crate::steps::Steps;
use crate::verdict::Total;
use crate::watch::Watch;
use crate::{check, wrong_step};

pub(crate) fn run(folder: Option<&Path>) -> Result<Exit, Failure> {
    let (of_steps, of_clusters) = (StepsArgs::default(), CheckArgs::default());
    let catalog = Catalog::open(folder)?;
    let (mut watch, mut out) = (Watch::new(&of_clusters.search), Output::stdout());
    let steps = Steps::check(&of_steps, None, watch.interrupt())?;
    if let Some(failure) = steps.failure() {
        out.print(&wrong_step::explain(failure, None));
        let traces = Traces::open(None)?;
        let search = wrong_step::DamageSearch { catalog: &catalog, traces: &traces, mutant: None };
        if search.show(&mut out, failure, of_steps.threads, watch.interrupt())? {
            out.print(&paragraph(&steps.sentence()));
            out.print(&paragraph(&overall(steps.verdict(), None)));
            out.finish()?;
            return Ok(Exit::Violated);
        }
        writeln!(out, "\nChecking the default configurations, which may find a counterexample:\n");
    }
    let end = |total: &Total<'_>, advice: &str| ending(&steps, total, advice);
    let exit = check::run_watched(folder, &of_clusters, None, &mut watch, &end)?;
    out.finish()?;
    Ok(exit.min(steps.exit()))
}

/// Returns the end of the output. A line starts with HOLDS only if both the steps and the clusters hold.
fn ending(steps: &Steps, clusters: &Total<'_>, advice: &str) -> String {
    let details = match (steps.verdict(), clusters.verdict()) {
        (Verdict::Holds, Verdict::Holds) => {
            let enumerated = format!("Enumerated: {}.", steps.enumerated());
            let claims = [enumerated.as_str(), PROVED, TESTED, TRUSTED].map(paragraph).concat();
            return format!("{claims}\n{}", clusters.conclusion());
        }
        (Verdict::Holds, _) => clusters.conclusion() + advice,
        (_, Verdict::Holds) => paragraph(&steps.sentence()),
        _ => clusters.conclusion() + advice + &paragraph(&steps.sentence()),
    };
    details + &paragraph(&overall(steps.verdict(), Some(clusters.verdict())))
}

/// Returns one line with the worse of the two verdicts, and the result of each part.
fn overall(steps: Verdict, clusters: Option<Verdict>) -> String {
    let worst = [Verdict::Violated, Verdict::Incomplete, Verdict::Vacuous]
        .into_iter()
        .find(|it| steps == *it || clusters == Some(*it))
        .unwrap_or(Verdict::Holds);
    let result = |verdict: Verdict| match verdict {
        Verdict::Holds => "passed",
        Verdict::Violated => "failed",
        Verdict::Incomplete => "did not finish",
        Verdict::Vacuous => "was vacuous",
    };
    format!(
        "{}: the single-step check {}, and the cluster check {}; see above.",
        worst.name(),
        result(steps),
        clusters.map_or("was skipped", result)
    )
}

fn paragraph(text: &str) -> String {
    format!("\n{}\n", wrap(text, ""))
}

#[cfg(test)]
mod tests {
    use raft_cli::interrupt::Interrupt;

    use super::*;

    /// Returns the ending after a small slice of steps, with no configuration that fails.
    fn ending_after(slice: &str, mutant: Option<&str>) -> String {
        let all = raft_checker::mutants::all();
        let mutant = mutant.map(|id| crate::mutants::find(&all, id).unwrap());
        let names = vec![slice.to_owned()];
        let args = StepsArgs { names, entries: 2, terms: 2, random: 10, ..StepsArgs::default() };
        let steps = Steps::check(&args, mutant, &Interrupt::default()).unwrap();
        ending(&steps, &Total::new(&[], &[], &[]), "")
    }

    #[test]
    fn the_claims_come_before_the_verdict() {
        let text = ending_after("votes", None);
        let (claims, last) = text.rsplit_once("\n\n").unwrap();
        assert!(claims.contains("Trusted: ") && last.starts_with("HOLDS: "), "{text}");
    }

    #[test]
    fn clusters_that_hold_do_not_hide_the_verdict_of_the_steps() {
        for (text, verdict) in [
            (ending_after("votes", Some("EL-02")), "VIOLATED: "),
            (ending_after("random", None), "INCOMPLETE: "),
        ] {
            assert!(text.lines().next_back().unwrap().starts_with(verdict), "{text}");
            assert!(!text.contains("HOLDS") && !text.contains("Proved"), "{text}");
        }
    }

    #[test]
    fn the_overall_verdict_is_the_worse_one_and_fits_in_a_line() {
        let order = [Verdict::Violated, Verdict::Incomplete, Verdict::Vacuous, Verdict::Holds];
        for (place, worse) in order.into_iter().enumerate() {
            for &better in &order[place..] {
                for line in [overall(worse, Some(better)), overall(better, Some(worse))] {
                    assert!(line.starts_with(worse.name()) && line.len() <= 100, "{line}");
                }
            }
        }
        assert!(overall(Verdict::Violated, None).starts_with("VIOLATED: "));
    }
}
