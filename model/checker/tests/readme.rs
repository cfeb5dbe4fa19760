//! The figures in the README and the manual are those of the program.

use itertools::Itertools as _;
use raft_checker::config::{BoundedConfig, Catalog, Tier};
use raft_checker::evidence::mutants;
use raft_checker::fair_runs::FAIRNESS;
use raft_steps::{ProgressObligation, Scale};
use raft_view::bounds::ANY;
use raft_view::obligations::Obligation;
use raft_view::properties::Property;
use raft_view::verdict::Network;

/// The path and the text of a page.
type Page = (&'static str, &'static str);

const README: Page = ("README.md", include_str!("../../../README.md"));
const RESULTS: Page = ("docs/results.md", include_str!("../../../docs/results.md"));
const MUTANTS: Page =
    ("docs/mutation-testing.md", include_str!("../../../docs/mutation-testing.md"));

#[track_caller]
fn assert_says((path, text): Page, claim: &str) {
    let text = text.split_whitespace().join(" ");
    assert!(text.contains(claim), "{path} should say: {claim}");
}

fn smoke_tier() -> Vec<BoundedConfig> {
    Catalog::embedded().unwrap().all().iter().filter(|it| it.tier == Tier::Smoke).cloned().collect()
}

fn count(has: impl Fn(&BoundedConfig) -> bool) -> usize {
    smoke_tier().iter().filter(|config| has(config)).count()
}

#[test]
fn the_numbers_of_clusters_and_properties_are_right() {
    assert_says(README, &format!("then {} small clusters", smoke_tier().len()));
    assert_says(RESULTS, &format!("and {} more properties", Property::ALL.len() - 5));
}

#[test]
fn the_obligations_and_the_size_of_the_steps_are_right() {
    assert_says(RESULTS, &format!("checks [{} obligations]", Obligation::ALL.len()));
    assert_says(RESULTS, &format!("[{} for progress]", ProgressObligation::ALL.len()));
    assert_eq!(Scale::DEFAULT, Scale::new(5, 4, 4));
    assert_says(RESULTS, "up to five servers, four entries and four terms");
}

#[test]
fn the_sizes_of_the_clusters_are_right() {
    let servers = smoke_tier().iter().map(|it| it.settings.servers).minmax().into_option();
    assert_eq!(servers, Some((1, 5)));
    let terms = smoke_tier().iter().map(|it| it.bounds.max_term).minmax().into_option();
    assert_eq!(terms, Some((1, 4)));
    assert_says(RESULTS, "one to five servers, and one to four terms");
    let scripted = count(|it| !it.script.is_empty());
    assert_says(RESULTS, &format!("{scripted} configurations start from a scripted state"));
}

#[test]
fn the_manual_states_the_fairness_that_a_counterexample_prints() {
    assert_says((RESULTS.0, RESULTS.1.replace("\n> ", " ").leak()), FAIRNESS);
}

#[test]
fn the_numbers_of_commands_are_right() {
    let [none, one, two] = [0, 1, 2].map(|commands| count(|it| it.bounds.proposals == commands));
    assert_eq!(none + one + two, smoke_tier().len());
    assert_says(RESULTS, &format!("{none} have no client command"));
    assert_says(RESULTS, &format!("{one} have one command, and {two} has two"));
}

#[test]
fn the_faults_of_the_clusters_are_right() {
    let has_all = |it: &BoundedConfig| it.network == Network::Any && it.bounds.crashes == ANY;
    assert_says(RESULTS, &format!("In {}, the network", count(has_all)));
    assert_says(RESULTS, &format!("The other {} have fewer faults", count(|it| !has_all(it))));
    let recovering = count(|it| it.recover || it.recover_on_any_graph);
    assert_says(RESULTS, &format!("Recovery is checked in {recovering},"));
}

#[test]
fn the_numbers_of_mutants_are_those_of_the_kill_matrix() {
    let rows = include_str!("../../../specs/kill-matrix.md").lines();
    let survivors = rows.filter(|row| row.split('|').nth(3) == Some(" survives ")).count();
    let all = mutants::all().len();
    assert_says(MUTANTS, &format!("includes {all} mutants"));
    assert_says(MUTANTS, &format!("kills {} of them. The other {survivors} ", all - survivors));
}
