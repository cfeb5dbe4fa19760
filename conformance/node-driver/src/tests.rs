use raft_driver::Control;
use raft_hunt::Feature::{
    AnyServer, BlankEntries, CheckQuorum, Clock, CountedWrites, Errors, Jobs, Joining,
    LeaderSilent, Learners, Members, Outcomes, Reads, Retries, Snapshots, Transfers,
};
use raft_hunt::{Method, Options, hunt_with};

use super::ProductionNode;

#[test]
fn a_hunt_uses_all_features_of_the_node_and_finds_nothing() {
    let mut options = Options::default();
    (options.method, options.threads, options.most_steps) =
        (Method::LongRuns, 1, Some(raft_testing::by_tier([15_000, 50_000])));
    let report = hunt_with(&ProductionNode, &options, &Control::default(), &|_| {}).unwrap();
    assert!(report.found_nothing(), "{report}");

    let of_raft =
        [BlankEntries, Snapshots, Reads, Members, Learners, Transfers, CheckQuorum, LeaderSilent];
    let of_host = [CountedWrites, Jobs, Errors, Joining, Outcomes, Retries, AnyServer, Clock];
    for feature in of_raft.iter().chain(&of_host) {
        assert!(report.features.contains(feature), "{feature:?} is missing: {report}");
    }
    assert!(report.without_effect.is_empty() && report.notes.is_empty(), "{report}");
}
