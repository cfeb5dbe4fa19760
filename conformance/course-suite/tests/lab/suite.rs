//! Every test of the suite, with one seed, or with three in the full sweep.

use raft_lab::{ALL, run, select};
use raft_testing::by_tier;

/// Runs a test with a few seeds.
fn passes(name: &str) {
    let tests = select(&[name.to_owned()]).expect("a test of the suite");
    assert_eq!(tests.len(), 1, "{name} is one test");
    for seed in 0..by_tier([1, 3]) {
        let outcome = run(tests[0], seed, false);
        let end = outcome.story.len().saturating_sub(10);
        assert_eq!(outcome.unmet, None, "{name}, seed {seed}: {:#?}", &outcome.story[end..]);
        assert!(!outcome.simulated.is_zero(), "{name}, seed {seed} did nothing");
    }
}

macro_rules! suite {
    ($($(#[$sweep:meta])? $function:ident $name:literal)*) => {
        $(
            #[test]
            $(#[$sweep])?
            fn $function() {
                passes($name);
            }
        )*

        #[test]
        fn every_test_of_the_suite_stands_here() {
            let here = [$($name),*];
            let all: Vec<&str> = ALL.iter().map(|test| test.name).collect();
            assert_eq!(here.as_slice(), all.as_slice());
        }
    };
}

suite! {
    initial_election "InitialElection"
    re_election "ReElection"
    many_elections "ManyElections"
    basic_agree "BasicAgree"
    rpc_bytes "RPCBytes"
    follower_failure "FollowerFailure"
    leader_failure "LeaderFailure"
    fail_agree "FailAgree"
    fail_no_agree "FailNoAgree"
    concurrent_starts "ConcurrentStarts"
    rejoin "Rejoin"
    backup "Backup"
    count "Count"
    persist_1 "Persist1"
    persist_2 "Persist2"
    persist_3 "Persist3"
    #[ignore = "merge: a long scenario"] figure_8 "Figure8"
    #[ignore = "merge: a long scenario"] unreliable_agree "UnreliableAgree"
    figure_8_unreliable "Figure8Unreliable"
    #[ignore = "merge: a long scenario"] reliable_churn "ReliableChurn"
    #[ignore = "merge: a long scenario"] unreliable_churn "UnreliableChurn"
    snapshot_basic "SnapshotBasic"
    snapshot_install "SnapshotInstall"
    #[ignore = "merge: a long scenario"] snapshot_install_unreliable "SnapshotInstallUnreliable"
    #[ignore = "merge: a long scenario"] snapshot_install_crash "SnapshotInstallCrash"
    #[ignore = "merge: a long scenario"] snapshot_install_un_crash "SnapshotInstallUnCrash"
    snapshot_all_crash "SnapshotAllCrash"
    snapshot_init "SnapshotInit"
    basic "Basic"
    #[ignore = "merge: a long scenario"] speed "Speed"
    #[ignore = "merge: a long scenario"] concurrent "Concurrent"
    #[ignore = "merge: a long scenario"] unreliable "Unreliable"
    #[ignore = "merge: a long scenario"] unreliable_one_key "UnreliableOneKey"
    #[ignore = "merge: a long scenario"] one_partition "OnePartition"
    #[ignore = "merge: a long scenario"] many_partitions_one_client "ManyPartitionsOneClient"
    #[ignore = "merge: a long scenario"] many_partitions_many_clients "ManyPartitionsManyClients"
    #[ignore = "merge: a long scenario"] persist_one_client "PersistOneClient"
    #[ignore = "merge: a long scenario"] persist_concurrent "PersistConcurrent"
    #[ignore = "merge: a long scenario"] persist_concurrent_unreliable "PersistConcurrentUnreliable"
    #[ignore = "merge: a long scenario"] persist_partition "PersistPartition"
    #[ignore = "merge: a long scenario"] persist_partition_unreliable "PersistPartitionUnreliable"
    #[ignore = "merge: a long scenario"] persist_partition_unreliable_linearizable "PersistPartitionUnreliableLinearizable"
    snapshot_rpc "SnapshotRPC"
    #[ignore = "merge: a long scenario"] snapshot_size "SnapshotSize"
    #[ignore = "merge: a long scenario"] snapshot_speed "SnapshotSpeed"
    #[ignore = "merge: a long scenario"] snapshot_recover "SnapshotRecover"
    #[ignore = "merge: a long scenario"] snapshot_recover_many_clients "SnapshotRecoverManyClients"
    #[ignore = "merge: a long scenario"] snapshot_unreliable "SnapshotUnreliable"
    #[ignore = "merge: a long scenario"] snapshot_unreliable_recover "SnapshotUnreliableRecover"
    #[ignore = "merge: a long scenario"]
    snapshot_unreliable_recover_concurrent_partition "SnapshotUnreliableRecoverConcurrentPartition"
    #[ignore = "merge: a long scenario"]
    snapshot_unreliable_recover_concurrent_partition_linearizable "SnapshotUnreliableRecoverConcurrentPartitionLinearizable"
}
