//! Every two features of Raft are explored together, and the page about them is up to date.

use raft_checker::config::features::{Feature, page, pairs};
use raft_checker::config::{Catalog, Tier};
use raft_testing::assert_golden;

#[test]
fn every_two_features_are_in_one_cluster_of_some_configuration() {
    let catalog = Catalog::embedded().expect("they are valid");
    let missing: Vec<String> = pairs(catalog.all())
        .into_iter()
        .filter(|(_, have)| have.is_empty())
        .map(|([one, other], _)| format!("{} with {}", one.name(), other.name()))
        .collect();
    assert!(missing.is_empty(), "no configuration has {}", missing.join(", "));
}

#[test]
fn every_two_features_meet_in_a_default_cluster_with_the_settings_of_production() {
    let mut defaults = Catalog::embedded().unwrap().tier(Tier::Smoke);
    defaults.retain(|it| it.name.starts_with("production-"));
    for (pair, have) in
        pairs(&defaults).into_iter().filter(|it| !it.0.contains(&Feature::FourServers))
    {
        // A disk and a state machine belong to one server. All other features involve a quorum.
        let is_local =
            pair.contains(&Feature::QueuedDisk) || pair.contains(&Feature::SeparateApply);
        assert!(
            have.iter().any(|it| it.settings.servers >= if is_local { 2 } else { 3 }),
            "{pair:?}"
        );
    }
}

#[test]
fn the_page_about_features_is_up_to_date() {
    let catalog = Catalog::embedded().expect("they are valid");
    assert_golden("specs/features.md", &page(catalog.all()));
}
