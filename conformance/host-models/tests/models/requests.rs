//! Small configurations of the requests model. `raftgate model requests` explores all of them.

use std::sync::Arc;

use raft_host_models::requests::searches;
use raft_view::verdict::Verdict;

fn assert_holds(name: &str) {
    let search = searches(false).into_iter().find(|it| it.name == name).unwrap();
    let report = search.run(Arc::default());
    assert_eq!(report.verdict, Verdict::Holds, "{report:#?}");
}

#[test]
fn a_retry_that_is_refused_as_overloaded_leaves_the_outcome_unknown() {
    assert_holds("overload");
}

#[test]
fn a_key_is_applied_again_only_after_its_lifetime() {
    assert_holds("evicted-key");
}

#[test]
fn a_client_that_has_its_place_is_not_refused_beside_a_new_one() {
    assert_holds("known-client");
}

#[test]
fn strings_do_not_push_out_a_pair() {
    assert_holds("pair-beside-strings");
}
