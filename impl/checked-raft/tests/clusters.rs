//! Forwarding, sessions and reads at followers in simulated clusters.

use std::sync::atomic::{AtomicU64, Ordering};

use checked_raft::proptest::prelude::*;
use checked_raft::{Cause, Check, Checkable, Coverage, Finding, State};
use raft_testing::by_tier;
use serde::{Deserialize, Serialize};

use crate::mistakes::on_disk::{self, Ledger};
use crate::support::Sum;

fn clusters<S: Checkable<Command = u64, Query = ()>>(runs: usize) -> Check<S> {
    Check::new(1..9_u64, Just(())).regressions(None).seed(1).runs_alone(0).cluster_runs(runs)
}

fn sweep<S: Checkable<Command = u64, Query = ()>>() -> Result<Coverage, Finding> {
    clusters::<S>(by_tier([40, 300, 5000])).seed(1 + raft_testing::seed()).run()
}

#[test]
fn clients_see_a_linearizable_state_in_memory_under_all_that_the_runs_come_across() {
    let coverage = sweep::<Sum>().unwrap();
    let Coverage {
        forwarded,
        follower_reads,
        repetitions,
        crashes,
        installed_snapshots,
        joins,
        ..
    } = coverage;
    let counts = [forwarded, follower_reads, repetitions, crashes, installed_snapshots, joins];
    assert!(counts.iter().all(|count| *count >= 3), "{coverage:?}");
}

#[test]
fn clients_see_a_linearizable_state_whose_disk_is_ahead_of_its_sessions() {
    sweep::<Ledger<{ on_disk::SYNCS_EACH_BATCH }>>().unwrap();
}

#[test]
fn a_cluster_finds_a_bug_on_the_disk_without_the_runs_alone() {
    let finding = clusters::<Ledger<{ on_disk::APPLIED_AHEAD }>>(100).run().unwrap_err();
    assert!(finding.cause == Cause::Cluster && finding.commands <= 3, "{finding}");
}

/// Counts its queries, which only one server sees.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Visited {
    visits: AtomicU64,
}

impl State for Visited {
    type Command = u64;
    type Answer = ();
    type Query = ();
    type Reply = ();

    fn apply(&mut self, _: u64) {}

    fn query(&self, (): ()) {
        self.visits.fetch_add(1, Ordering::Relaxed);
    }
}

#[test]
fn a_query_that_changes_the_state_is_found_in_a_cluster() {
    let finding = clusters::<Visited>(20).run().unwrap_err();
    assert!(finding.to_string().contains("`visits` is "), "{finding}");
}
