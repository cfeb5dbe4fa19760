//! Clusters with disks that are slow, or hang. A leader is elected, and stays as long as its own disk writes.

use std::time::Duration;

use itertools::Itertools;
use raft_core::{LeaderStability, NodeId};
use raft_simulation::cluster::{Cluster, Options, Span};
use raft_simulation::simulate::{Length, run};
use raft_testing::by_tier;

use crate::support::{done, elected, propose, put};

const MS: Duration = Duration::from_millis(1);

/// Proposes a command at every leader each 20 ms for this time. Returns how many commands were answered.
pub(crate) fn write_for(cluster: &mut Cluster, time: Duration) -> usize {
    let (end, mut asked) = (cluster.now() + time, Vec::new());
    while cluster.now() < end {
        asked.extend(propose(cluster, &put("key", "value")));
        cluster.run_for(20 * MS).unwrap();
    }
    assert_eq!(cluster.broken(), None);
    done(cluster, &asked)
}

/// A write takes longer than an election timeout, and there is always another one.
#[test]
#[ignore = "merge: many simulated seconds"]
fn slow_disks_neither_prevent_an_election_nor_depose_a_leader() {
    let stabilities = [LeaderStability::default(), LeaderStability::off()];
    for (seed, (servers, stability)) in
        (0..8).zip([3, 5].into_iter().cartesian_product(stabilities).cycle())
    {
        let disk = Span(200 * MS, 400 * MS);
        let options = Options { disk, stability, ..Options::new(servers, seed) };
        let mut cluster = Cluster::new(options).unwrap();
        cluster.run_for(10_000 * MS).unwrap();
        let [leader] = cluster.leaders()[..] else { panic!("no leader with seed {seed}") };
        let elections = cluster.checks().elections;
        let answered = write_for(&mut cluster, 20_000 * MS);
        assert!(answered > 800, "{answered} answers with seed {seed}");
        assert_eq!(cluster.leaders(), [leader]);
        assert_eq!(cluster.checks().elections, elections);
    }
}

#[test]
fn a_disk_that_hangs_stops_nobody_else() {
    for seed in 0..by_tier([1, 6]) {
        let (mut cluster, leader) = elected(Options::new(3, seed));
        cluster.set_disk_hangs(leader, true);
        write_for(&mut cluster, 3_000 * MS);
        assert!(!cluster.leaders().contains(&leader), "seed {seed}");
        let answered = write_for(&mut cluster, 5_000 * MS);
        assert!(answered > 200, "{answered} answers with seed {seed}");
    }
}

/// The leader hears two followers, which would be enough. One of them cannot write, so nothing is committed until
/// the leader gives way to the majority that can write.
#[test]
fn a_follower_whose_disk_hangs_keeps_no_leader_in_office() {
    for seed in 0..by_tier([1, 6]) {
        let (mut cluster, leader) = elected(Options::new(5, seed));
        let others: Vec<NodeId> = cluster.ids().filter(|id| *id != leader).collect();
        cluster.set_disk_hangs(others[0], true);
        for cut_off in &others[2..] {
            cluster.network.set_cut(leader, *cut_off, true);
            cluster.network.set_cut(*cut_off, leader, true);
        }
        write_for(&mut cluster, 5_000 * MS);
        let answered = write_for(&mut cluster, 5_000 * MS);
        assert!(answered > 200, "{answered} answers with seed {seed}");
    }
}

/// In this run, the votes split while two disks of five hang. The latest write of a third had stalled for seconds.
#[test]
fn an_earlier_stall_of_one_disk_does_not_make_elections_wait_for_disks_that_hang() {
    assert_eq!(run(2_666_316_825, 5, Length::default(), false).broken, None);
}
