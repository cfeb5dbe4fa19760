//! A follower comes back with an older copy of its disk.

use raft_core::{LeaderStability, NodeId};
use raft_node::Alarm;
use raft_simulation::cluster::host::Survives;
use raft_simulation::cluster::{Cluster, Options};

use crate::slow_disks::write_for;
use crate::support::{SECOND, elected};

/// One follower is down, and the other one has lost entries that were committed meanwhile. Returns the leader, and
/// these two.
fn after_the_loss(options: Options) -> (Cluster, [NodeId; 3]) {
    let (mut cluster, leader) = elected(options);
    let [down, old] = [0, 1].map(|next| NodeId((leader.0 + next) % 3 + 1));
    let copy = cluster.host(old).disk.moment();
    cluster.crash(down, Survives::All).unwrap();
    assert!(write_for(&mut cluster, SECOND / 5) > 0);
    cluster.run_for(SECOND).unwrap();
    cluster.put_disk_back(old, &copy).unwrap();
    cluster.start(old).unwrap();
    (cluster, [leader, down, old])
}

#[test]
fn the_leader_gives_it_the_entries_again_without_an_election() {
    for (seed, stability) in
        (0..8).zip([LeaderStability::default(), LeaderStability::off()].into_iter().cycle())
    {
        let (mut cluster, [leader, down, old]) =
            after_the_loss(Options { stability, ..Options::new(3, seed) });
        let elections = cluster.checks().elections;
        cluster.network.duplication = 200;
        assert!(write_for(&mut cluster, 2 * SECOND) > 50, "seed {seed}");
        assert_eq!(cluster.checks().elections, elections);
        assert!(cluster.alarms(leader).contains(&(old, Alarm::WentBack)));
        // From then on it stands in for the leader like any other server.
        cluster.crash(leader, Survives::Nothing).unwrap();
        cluster.start(down).unwrap();
        assert!(write_for(&mut cluster, 3 * SECOND) > 50, "seed {seed}");
    }
}

/// This is why the leader does not step down when it notices the loss.
#[test]
fn an_election_before_that_loses_committed_entries() {
    let (mut cluster, [leader, down, _]) = after_the_loss(Options::new(3, 0));
    cluster.crash(leader, Survives::All).unwrap();
    cluster.start(down).unwrap();
    cluster.run_for(3 * SECOND).unwrap();
    assert_eq!(cluster.broken().map(|broken| broken.property), Some("leader-completeness"));
}
