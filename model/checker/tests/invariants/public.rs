//! The library of public invariants in `specs/invariants`.

use std::path::PathBuf;

use itertools::Itertools as _;
use raft_checker::check::Verdict;
use raft_checker::config::{BoundedConfig, Catalog};
use raft_checker::runs::corpus::{self, Counterexample};
use raft_core::Paper;
use raft_testing::repository;

use super::{ENGINES, check, check_mutant};

fn true_ones() -> Vec<BoundedConfig> {
    Catalog::read(&repository("specs/invariants")).unwrap().all().to_vec()
}

/// Returns the last cell of the invariant's row on the page.
fn mutant_of(name: &str) -> Option<String> {
    let page = std::fs::read_to_string(repository("specs/invariants/README.md")).unwrap();
    let row = page.lines().find(|it| it.starts_with(&format!("| `{name}` |"))).expect(name);
    let cell = row.rsplit('|').nth(1).unwrap().trim();
    (cell != "none").then(|| cell.trim_matches('`').to_owned())
}

#[test]
#[ignore = "merge: a search for each invariant"]
fn each_true_invariant_fails_with_the_mutant_that_the_page_names() {
    for file in true_ones() {
        for query in &file.queries {
            let Some(id) = mutant_of(query.name.as_ref().unwrap()) else { continue };
            let alone = BoundedConfig { queries: vec![query.clone()], ..file.clone() };
            assert!(
                check_mutant(&alone, &id, ENGINES[0]).queries[0].run.is_some(),
                "{id}: {}",
                query.text
            );
        }
    }
}

#[test]
#[ignore = "merge: three whole searches"]
fn each_true_invariant_holds_under_settings_that_exercise_it() {
    for file in true_ones() {
        for report in check(&file, ENGINES[0]).queries {
            assert_eq!(
                (report.verdict, &report.notes[..]),
                (Verdict::Holds, &[][..]),
                "{report:?}"
            );
        }
    }
}

#[test]
fn each_false_invariant_has_a_counterexample_that_violates_it() {
    for folder in ["specs/invariants/false", "specs/invariants/deep"].map(repository) {
        let files = Catalog::read(&folder).unwrap().all().to_vec();
        let traces: Vec<PathBuf> = corpus::paths(&folder).unwrap();
        for (file, trace) in files.iter().zip_eq(traces) {
            let recurrence = Counterexample::read(&trace).unwrap().recurrence(&Paper);
            let violated = recurrence.map(|it| it.violated);
            assert_eq!(
                violated,
                Some(format!("`{}`", file.queries[0].text)),
                "{}",
                trace.display()
            );
        }
    }
}
