//! Tests that a seed determines the run of a simulated cluster, and that no property is broken.

mod conditions;
mod logs;
mod older_copies;
mod partial_partitions;
mod reference_store;
mod removals;
mod shrinking;
mod slow_disks;
mod snapshots;
mod support;

use std::time::Duration;

use raft_simulation::simulate::{Length, run};
use raft_testing::by_tier;

fn short() -> Length {
    Length { chaos: Duration::from_secs(8), ..Length::default() }
}

#[test]
fn the_same_seed_is_the_same_run() {
    for seed in 0..by_tier([1, 6]) {
        let (first, second) = (run(seed, 5, short(), false), run(seed, 5, short(), true));
        assert_eq!(first.hash, second.hash, "seed {seed}");
        assert_eq!(first.steps, second.steps);
        assert_ne!(first.hash, run(seed + 100, 5, short(), false).hash);
    }
}

#[test]
fn a_majority_that_commits_behind_a_long_backlog_has_recovered() {
    // Its leader sends one entry per request, and is about a hundred entries ahead.
    assert_eq!(run(3_345_711_919, 5, Length::default(), false).broken, None);
}

#[test]
#[ignore = "merge: 20 clusters"]
fn nothing_is_found_in_clusters_of_three_and_five() {
    let (mut crashes, mut snapshots, mut elections, mut answered) = (0, 0, 0, 0);
    let mut member_changes = 0;
    for seed in 0..20 {
        let outcome = run(seed, if seed % 3 == 0 { 3 } else { 5 }, Length::default(), false);
        assert_eq!(outcome.broken, None, "seed {seed} with {:?}", outcome.faults);
        crashes += outcome.counters.crashes;
        snapshots += outcome.counters.snapshots;
        elections += outcome.elections;
        answered += outcome.answered;
        member_changes += outcome.counters.member_changes;
    }
    assert!(member_changes > 6, "{member_changes} changes of members");
    // The runs must contain enough events for this result to mean something.
    assert!(crashes > 33 && snapshots > 16, "{crashes} crashes, {snapshots} snapshots");
    assert!(elections > 33 && answered > 2600, "{elections} elections, {answered} answers");
}
