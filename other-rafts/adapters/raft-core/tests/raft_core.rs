//! What a search finds in the crate `raft-core` (not ours).

use raft_core_driver::RaftCore;
use raft_driver::{Bounds, Pipe, Property, check};

#[test]
fn a_leader_commits_an_entry_that_it_has_never_sent() {
    let report = check(&RaftCore::default(), &Bounds { terms: 1, ..Bounds::default() });
    assert_eq!(report.summary.property, Some(Property::CommittedOnMajority), "{report}");
}

#[test]
fn it_holds_if_answers_say_how_far_the_request_went() {
    let pipe = Pipe::new(concat!("'", env!("CARGO_BIN_EXE_raft-core-driver"), "' --exact-acks"));
    let report = check(&pipe, &Bounds::default());
    assert!(report.holds(), "{report}");
    assert!(report.summary.properties_tested.contains(&Property::StateMachineSafety), "{report}");
}
