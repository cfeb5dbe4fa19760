//! `raftcheck` without a command: the steps of raft-core, then the default configurations.
//! The output ends with the overall verdict.

use std::path::Path;

use raft_checker::config::Catalog;
use raft_cli::output::Output;
use raft_core::Paper;
use raft_verify::claims::{claims, paragraph};
use raft_verify::proof_record::Sources;
use raft_verify::steps::{Options, Steps};
use raft_verify_clusters::counterexample::Traces;
use raft_verify_clusters::harm::{self, HarmSearch, Outcome};
use raft_verify_clusters::verdict::{Total, overall};
use raft_verify_clusters::watch::Watch;
use raft_view::exit_code::Exit;
use raft_view::verdict::Verdict;

use crate::args::CheckArgs;
use crate::check;
use crate::failure::Failure;

/// The sources of raft-core and of the proof that this program was built from, and their record.
const SOURCES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/sources.rs"));

pub(crate) fn run(folder: Option<&Path>) -> Result<Exit, Failure> {
    let of_clusters = CheckArgs { verbose: true, ..CheckArgs::default() };
    // An unusable directory is reported before the long check of the steps.
    Catalog::open(folder)?;
    let (mut watch, mut out) =
        (Watch::new(&of_clusters.search).with_memory_limit(), Output::stdout());
    let threads = of_clusters.search.threads.number();
    let mut steps = Steps::check(&Options::all(threads), &Paper, watch.interrupt());
    if let Some(wrong) = steps.failure() {
        out.print(&harm::explain(wrong, None));
        let search = HarmSearch { wrong, traces: &Traces::open(None)?, mutant: None };
        let outcome = search.report(&mut out, &mut watch)?;
        if outcome != Outcome::NotFound {
            steps.has_harm = outcome == Outcome::Harm;
            out.print(&paragraph(&steps.sentence()));
            out.print(&paragraph(&overall(steps.exit(), None)));
            out.finish()?;
            return Ok(steps.exit());
        }
        writeln!(out, "\nChecking the default configurations, which may find a counterexample:\n");
    }
    let sources = SOURCES.iter().collect();
    let end = |total: &Total<'_>, advice: &str| ending(&steps, total, &sources, advice);
    let exit = check::run_watched(folder, &of_clusters, None, &mut watch, &end)?;
    out.finish()?;
    Ok(exit.min(steps.exit()))
}

/// Returns the end of the output. A line starts with HOLDS only if both the steps and the clusters hold.
fn ending(steps: &Steps, clusters: &Total<'_>, sources: &Sources, advice: &str) -> String {
    let details = match (steps.exit(), clusters.verdict()) {
        (Exit::Fine, Verdict::Holds) => {
            let enumerated = paragraph(&format!("Enumerated: {}.", steps.enumerated()));
            return format!(
                "{enumerated}{}\n{}",
                claims(&sources.missing()),
                clusters.conclusion()
            );
        }
        (Exit::Fine, _) | (_, Verdict::Violated) => clusters.conclusion() + advice,
        (_, Verdict::Holds) => {
            steps.failure().map_or_default(|it| harm::may_be_right(it.fault))
                + &paragraph(&steps.sentence())
        }
        _ => clusters.conclusion() + advice + &paragraph(&steps.sentence()),
    };
    details + &paragraph(&overall(steps.exit(), Some(clusters.verdict())))
}

#[cfg(test)]
mod tests {
    use raft_cli::interrupt::Interrupt;
    use raft_steps::Scale;
    use raft_testing::repository;
    use raft_verify::proof_record::Check;

    use super::*;

    /// Returns the ending after a small slice of steps, with no configuration that fails.
    fn ending_after(slice: &str, mutant: Option<&str>) -> String {
        ending_with(slice, mutant, &SOURCES.iter().collect())
    }

    fn ending_with(slice: &str, mutant: Option<&str>, sources: &Sources) -> String {
        let all = raft_checker::evidence::mutants::all();
        let mutant = mutant.map(|id| crate::mutants::find(&all, id).unwrap());
        let names = vec![slice.to_owned()];
        let options = Options { names, scale: Scale::new(5, 2, 2), random: 10, ..Options::all(2) };
        let steps = Steps::check(
            &options,
            raft_checker::evidence::damage::protocol(mutant),
            &Interrupt::default(),
        );
        ending(&steps, &Total::new(&[], &[], &[]), sources, "")
    }

    #[test]
    #[ignore = "merge: updating the record needs Lean"]
    fn the_proof_is_on_record_for_the_sources_of_this_clone() {
        let embedded: Sources = SOURCES.iter().collect();
        for sources in [embedded, Sources::read(&repository("")).unwrap()] {
            let commands: Vec<_> = sources.missing().into_iter().map(Check::command).collect();
            assert!(
                commands.is_empty(),
                "update specs/checked-sources.txt: {}",
                commands.join("; ")
            );
        }
    }

    #[test]
    fn the_proof_is_not_claimed_for_an_edited_core() {
        let edit = [("model/core/src/commit.rs", "fn advance_commit() {}")];
        let text = ending_with("votes", None, &SOURCES.iter().chain(&edit).collect());
        assert!(text.contains("Not covered by the proof") && !text.contains("Proved"), "{text}");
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
            (ending_after("votes", Some("EL-02")), "UNPROVEN: "),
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
                for line in
                    [overall(worse.exit(), Some(better)), overall(better.exit(), Some(worse))]
                {
                    assert!(line.starts_with(worse.name()) && line.len() <= 100, "{line}");
                }
            }
        }
        assert!(overall(Exit::Violated, None).starts_with("VIOLATED: "));
    }
}
