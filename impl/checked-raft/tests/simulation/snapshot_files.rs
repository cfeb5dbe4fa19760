//! Snapshots that are damaged, vanish, or are superseded.

use checked_raft::NodeId;
use raft_node_core::Call;
use raft_testbed::cluster::Options;
use raft_testbed::cluster::host::Survives;
use raft_testing::by_tier;
use rand::RngExt;

use super::{MS, Run, SECOND, command};

fn seeds() -> std::ops::Range<u64> {
    raft_testing::seeds(by_tier([6, 40, 1000]))
}

impl Run {
    fn write_and_snapshot(&mut self, server: NodeId, number: u64) {
        self.call(server, &command(number, 0, 0)).unwrap();
        self.pass(100 * MS);
        self.call(server, &Call::Snapshot).unwrap();
        self.pass(200 * MS);
    }

    /// The cluster complains if the server does not start.
    fn restart(&mut self, server: NodeId) {
        self.cluster.crash(server, Survives::Nothing).unwrap();
        self.cluster.start(server).unwrap();
        self.pass(MS);
    }
}

#[test]
fn a_follower_catches_up_although_the_snapshot_that_it_needs_is_damaged() {
    for seed in seeds() {
        let mut options = Options::new(3, seed);
        options.bounds.compaction_patience = 0;
        let mut run = Run::new(options);
        let [leader, behind, _] = run.servers();
        run.cluster.crash(behind, Survives::All).unwrap();
        run.write_and_snapshot(leader, 7);
        assert_eq!(run.cluster.damage_snapshots(leader).unwrap(), 1);
        run.cluster.start(behind).unwrap();
        run.pass(5 * SECOND);
        assert_eq!(run.cluster.get(behind, &()).unwrap(), [7]);
    }
}

#[test]
fn every_server_of_an_idle_cluster_replaces_a_damaged_snapshot_by_itself() {
    for seed in seeds() {
        let mut run = Run::new(Options::new(3, seed));
        for number in 0..8 {
            let server = NodeId(run.random.random_range(1..=3));
            if run.random.random() {
                run.write_and_snapshot(server, number);
            }
            run.cluster.damage_snapshots(server).unwrap();
        }
        run.pass(12 * SECOND);
        run.cluster.ids().for_each(|server| run.restart(server));
    }
}

#[test]
fn a_server_can_restart_as_soon_as_a_call_has_reported_its_snapshot() {
    for seed in seeds() {
        let mut run = Run::new(Options::new(3, seed));
        let server = NodeId(seed % 3 + 1);
        run.write_and_snapshot(server, 7);
        assert_eq!(run.cluster.damage_snapshots(server).unwrap(), 1);
        run.call(server, &Call::Snapshot).unwrap();
        run.restart(server);
    }
}

#[test]
fn while_a_follower_is_down_the_leader_keeps_the_snapshot_of_its_log_and_the_latest() {
    let mut run = Run::new(Options::new(3, 1));
    let [leader, down, _] = run.servers();
    run.write_and_snapshot(leader, 0);
    run.cluster.crash(down, Survives::All).unwrap();
    (1..6).for_each(|number| run.write_and_snapshot(leader, number));
    let data = run.cluster.host(leader).disk.root().directory("node").unwrap();
    assert_eq!(data.directory("snapshots").unwrap().list().unwrap().len(), 2);
    run.restart(leader);
}
