//! Every two features of Raft are explored together, and the page about them is up to date.

use raft_checker::config::Catalog;
use raft_checker::config::features::{page, pairs};
use raft_testing::assert_golden;

#[test]
fn every_two_features_are_in_one_cluster_of_some_configuration() {
    let catalog = Catalog::embedded().expect("they are sound");
    let missing: Vec<String> = pairs(catalog.all())
        .into_iter()
        .filter(|(_, have)| have.is_empty())
        .map(|([one, other], _)| format!("{} with {}", one.name(), other.name()))
        .collect();
    assert!(missing.is_empty(), "no configuration has {}", missing.join(", "));
}

#[test]
fn the_page_about_features_is_up_to_date() {
    let catalog = Catalog::embedded().expect("they are sound");
    assert_golden("specs/features.md", &page(catalog.all()));
}
