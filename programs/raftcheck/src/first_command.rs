//! `raftcheck` without a command: the steps of raft-core, then the default configurations.
//! The output ends with the overall verdict.

use std::path::Path;

use raft_checker::config::Catalog;
use raft_cli::output::Output;
use raft_core::Paper;
use raft_verify::claims::{paragraph, proof_row};
use raft_verify::proof_record::Sources;
use raft_verify::steps::{Options, Steps};
use raft_verify_clusters::counterexample::Traces;
use raft_verify_clusters::ending::Ending;
use raft_verify_clusters::harm::{self, HarmSearch, Outcome};
use raft_verify_clusters::watch::Watch;
use raft_view::exit_code::Exit;
use raft_view::verdict::Verdict;

use crate::args::CheckArgs;
use crate::check;
use crate::failure::Failure;

/// The sources of raft-core and of the proof that this program was built from, and their record.
const SOURCES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/sources.rs"));

pub(crate) fn run(folder: Option<&Path>) -> Result<Exit, Failure> {
    let of_clusters = CheckArgs::default();
    // An unusable directory is reported before the long check of the steps.
    Catalog::open(folder)?;
    let (mut watch, mut out) =
        (Watch::new(&of_clusters.search).with_memory_limit(), Output::stdout());
    let threads = of_clusters.search.threads.number();
    let mut steps = Steps::check(&Options::all(threads), &Paper, watch.interrupt());
    if let Some(wrong) = steps.failure() {
        out.print(&harm::explain(wrong, None, false));
        let search =
            HarmSearch { wrong, traces: &Traces::open(None)?, mutant: None, lists_rules: false };
        let outcome = search.report(&mut out, &mut watch)?;
        if outcome != Outcome::NotFound {
            steps.has_harm = outcome != Outcome::GivenUp;
            out.print(&outcome.ending(&steps));
            out.finish()?;
            return Ok(steps.exit());
        }
    }
    let sources = SOURCES.iter().collect();
    let exit = check::run_watched(folder, &of_clusters, None, &mut watch, &|it| {
        ending(&steps, it, &sources)
    })?;
    out.finish()?;
    Ok(exit.min(steps.exit()))
}

/// Returns the end of the output. A line starts with HOLDS only if both the steps and the clusters hold.
fn ending(steps: &Steps, clusters: Ending<'_>, sources: &Sources) -> String {
    match (steps.exit(), clusters.total.verdict()) {
        (Exit::Fine, _) => {
            Ending { rows: steps.row() + &proof_row(&sources.missing()), ..clusters }.text()
        }
        (_, Verdict::Violated) => clusters.text(),
        (_, Verdict::Holds) => {
            steps.failure().map_or_default(|it| harm::may_be_right(it.fault))
                + &paragraph(&steps.sentence())
        }
        _ => clusters.text() + &paragraph(&steps.sentence()),
    }
}

#[cfg(test)]
mod tests {
    use raft_cli::interrupt::Interrupt;
    use raft_steps::Scale;
    use raft_testing::repository;
    use raft_verify::proof_record::Check;
    use raft_verify_clusters::verdict::Total;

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
        let (total, traces) = (Total::new(&[], &[], &[]), Traces::open(None).unwrap());
        ending(&steps, Ending::new(&total, &traces, ""), sources)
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
        assert!(text.contains("not on record") && !text.contains("is proved"), "{text}");
    }

    #[test]
    fn the_steps_and_the_proof_come_before_the_verdict() {
        let text = ending_after("votes", None);
        let (rows, last) = text.rsplit_once("\n\n").unwrap();
        assert!(
            rows.contains(" Single steps ")
                && rows.contains(" Proof ")
                && last.starts_with("HOLDS: "),
            "{text}"
        );
    }

    #[test]
    fn clusters_that_hold_do_not_hide_the_verdict_of_the_steps() {
        for (text, verdict) in [
            (ending_after("votes", Some("EL-02")), "UNPROVEN: "),
            (ending_after("random", None), "INCOMPLETE: "),
        ] {
            assert!(
                text.rsplit("\n\n").next().unwrap().trim_start().starts_with(verdict),
                "{text}"
            );
            assert!(!text.contains("HOLDS") && !text.contains("is proved"), "{text}");
        }
    }
}
