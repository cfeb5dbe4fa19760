//! The sentence that says what a configuration covers.

use std::path::Path;

use raft_checker::config::BoundedConfig;
use raft_checker::config::claim::claim;

fn claim_of(bounds: &str) -> String {
    let text = format!(
        "tier = \"smoke\"\nabout = \"\"\nleaves-out = \"much\"\nnetwork = \"any\"\nservers = 3\n\
         batch = 1\nwindow = 1\ndisk = \"atomic\"\napply = \"at-once\"\n[bounds]\nheartbeats = 0\n\
         in_flight = 2\n{bounds}"
    );
    claim(&BoundedConfig::parse(Path::new("test.toml"), &text).expect("it is valid"))
}

#[test]
fn a_claim_names_what_has_no_bound_before_what_has_one() {
    let bounds = "max_term = 2\nproposals = 1\ncrashes = \"any\"\nsnapshots = \"any\"";
    assert_eq!(
        claim_of(bounds),
        "any network, any number of crashes and snapshots; up to 2 terms and 1 client command; \
         no crash during a write"
    );
}

#[test]
fn a_claim_names_the_faults_that_do_not_happen() {
    assert_eq!(
        claim_of("max_term = 3\nproposals = 0\ncrashes = 0"),
        "any network; up to 3 terms; no crash"
    );
    let bounded =
        BoundedConfig::parse(Path::new("test.toml"), "disk = 'queued'\nbounds.in_flight = 2");
    assert!(claim(&bounded.unwrap()).ends_with("1 client command; no duplicated message"));
}

#[test]
fn an_omitted_bound_on_crashes_is_any_on_both_networks() {
    for text in ["network = 'any'", "network = 'bounded'", "bounds.duplicates = 1"] {
        let config = BoundedConfig::parse(Path::new("test.toml"), text).unwrap();
        assert!(claim(&config).contains("any number of crashes;"), "{text}");
    }
}
