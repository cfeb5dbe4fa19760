//! The figures of the README are those of the program.

use itertools::Itertools as _;
use raft_checker::config::{BoundedConfig, Catalog, Tier};
use raft_checker::mutants;
use raft_steps::Scale;
use raft_view::bounds::ANY;
use raft_view::obligations::Obligation;
use raft_view::properties::Property;
use raft_view::verdict::Network;

#[track_caller]
fn assert_says(claim: &str) {
    let readme = include_str!("../../../README.md").split_whitespace().join(" ");
    assert!(readme.contains(claim), "README.md should say: {claim}");
}

fn smoke_tier() -> Vec<BoundedConfig> {
    Catalog::embedded().unwrap().all().iter().filter(|it| it.tier == Tier::Smoke).cloned().collect()
}

fn count(has: impl Fn(&BoundedConfig) -> bool) -> usize {
    smoke_tier().iter().filter(|config| has(config)).count()
}

#[test]
fn the_numbers_of_clusters_and_properties_are_right() {
    assert_says(&format!("explores {} small clusters", smoke_tier().len()));
    assert_says(&format!("all {} properties were tested", Property::ALL.len()));
    assert_says(&format!("and {} more properties", Property::ALL.len() - 5));
}

#[test]
fn the_obligations_and_the_size_of_the_steps_are_right() {
    assert_says(&format!("holds the Rust to [{} obligations]", Obligation::ALL.len()));
    assert_eq!(Scale::DEFAULT, Scale::new(5, 4, 4));
    assert_says("up to five servers, four entries and four terms");
}

#[test]
fn the_sizes_of_the_clusters_are_right() {
    let servers = smoke_tier().iter().map(|it| it.settings.servers).minmax().into_option();
    assert_eq!(servers, Some((2, 5)));
    let (scripted, plain): (Vec<_>, Vec<_>) =
        smoke_tier().into_iter().partition(|it| !it.script.is_empty());
    assert_eq!(plain.iter().map(|it| it.bounds.max_term).minmax().into_option(), Some((1, 3)));
    assert_says("two to five servers, and one to three terms");
    assert_eq!(count(|it| it.bounds.max_term > 3), 1);
    assert_says(&format!("{} begin at the end of a script, and one of those", scripted.len()));
}

#[test]
fn the_numbers_of_commands_are_right() {
    let [none, one, two] = [0, 1, 2].map(|commands| count(|it| it.bounds.proposals == commands));
    assert_eq!(none + one + two, smoke_tier().len());
    assert_says(&format!("{none} have no client command"));
    assert_says(&format!("{one} have one command, and {two} has two"));
}

#[test]
fn the_faults_of_the_clusters_are_right() {
    let has_all = |it: &BoundedConfig| it.network == Network::Any && it.bounds.crashes == ANY;
    assert_says(&format!("In {}, the network", count(has_all)));
    assert_says(&format!("The other {} are about", count(|it| !has_all(it))));
    let recovering = count(|it| it.recover || it.recover_on_any_graph);
    assert_says(&format!("Recovery is tried only in {recovering} of those"));
}

#[test]
fn the_numbers_of_mutants_are_those_of_the_kill_matrix() {
    let rows = include_str!("../../../specs/kill-matrix.md").lines();
    let survivors = rows.filter(|row| row.split('|').nth(3) == Some(" survives ")).count();
    let all = mutants::all().len();
    assert_says(&format!("carries {all} versions"));
    assert_says(&format!("what {} of them break. The other {survivors} ", all - survivors));
}
