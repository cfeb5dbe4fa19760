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
    let is_large = |it| matches!(it, Feature::FourServers | Feature::Promotion | Feature::Demotion);
    for (pair, have) in pairs(&defaults).into_iter().filter(|it| !it.0.into_iter().any(is_large)) {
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
fn a_promotion_and_a_demotion_meet_every_setting_of_production_in_a_default_cluster() {
    use Feature::{CheckQuorum, Demotion, PreVote, Promotion, QueuedDisk, SeparateApply};
    let defaults = Catalog::embedded().unwrap().tier(Tier::Smoke);
    for setting in [PreVote, CheckQuorum, QueuedDisk, SeparateApply] {
        let has_all = |config| [Promotion, Demotion, setting].iter().all(|it| it.is_in(config));
        assert!(defaults.iter().any(has_all), "{setting:?}");
    }
}

#[test]
fn a_promotion_needs_a_learner_and_a_change_that_is_left_for_it() {
    let features = |bounds: &str| {
        let config = crate::invariants::config(&format!("spares = 1\n[bounds]\n{bounds}"));
        [Feature::Promotion, Feature::Demotion].map(|it| it.is_in(&config))
    };
    let both = "members = [{ voters = [1, 2], learners = [3] }, { voters = [1, 2, 3] }]";
    assert_eq!(features("changes = 2\nmembers = [{ voters = [1, 2, 3] }]"), [false, false]);
    assert_eq!(features(&format!("changes = 1\n{both}")), [false, false]);
    assert_eq!(features(&format!("changes = 2\n{both}")), [true, false]);
    assert_eq!(features(&format!("changes = 3\n{both}")), [true, true]);
}

#[test]
fn the_page_about_features_is_up_to_date() {
    let catalog = Catalog::embedded().expect("they are valid");
    assert_golden("specs/features.md", &page(catalog.all()));
}
