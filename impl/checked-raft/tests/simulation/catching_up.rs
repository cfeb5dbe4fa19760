//! A follower catches up with a large state under load. All sizes and rates are those of production, divided by 1,024.

use std::time::Duration;

use checked_raft::node::Bounds;
use checked_raft::{Alarm, NodeId};
use raft_node_core::storage::log_store::Sizes;
use raft_testbed::cluster::Options;
use raft_testbed::cluster::host::Survives;
use raft_testing::by_tier;
use rand::RngExt;

use super::{BALLAST, MS, Run, SECOND, command};

/// The bytes of commands in a second, unless the client is slowed down.
const LOAD: u64 = 20_000;
const COMMAND_BYTES: usize = 2000;

struct Scene {
    run: Run,
    leader: NodeId,
    follower: NodeId,
    longest_latency: Duration,
    /// How many snapshots the follower has installed. The same one may be offered to it more than once.
    installed: u32,
}

impl Scene {
    /// Returns a cluster in which a follower has just come back, and needs a snapshot of about this size.
    fn with_state_of(kilobytes: u64, seed: u64) -> Scene {
        let usual = Bounds::default();
        let bounds = Bounds {
            snapshot_log_bytes: usual.snapshot_log_bytes >> 10,
            compaction_patience: usual.compaction_patience >> 10,
            snapshot_rate: usual.snapshot_rate >> 10,
            log_bytes: usual.log_bytes >> 10,
            ..usual
        };
        let mut run =
            Run::new(Options { bounds, log_sizes: Sizes::default(), ..Options::new(3, seed) });
        let [leader, follower, _] = run.servers();
        run.cluster.crash(follower, Survives::All).unwrap();
        for _ in 0..kilobytes / 100 {
            run.call(leader, &command(BALLAST, 100_000, 0)).unwrap();
            run.pass(SECOND);
        }
        run.cluster.start(follower).unwrap();
        Scene { run, leader, follower, longest_latency: Duration::ZERO, installed: 0 }
    }

    /// Sets the speed of all links and disks, as multiples of the load.
    fn limit(&mut self, link: u64, disk: u64) {
        println!("links {link} and disks {disk} times as fast as the load");
        let cluster = &mut self.run.cluster;
        cluster.network.bandwidth = (link * LOAD).try_into().ok();
        cluster.ids().for_each(|id| cluster.set_disk_bandwidth(id, (disk * LOAD).try_into().ok()));
    }

    /// Runs the load until the follower has caught up or the time is over, and returns whether it has. No command may fail,
    /// and the leader has to stay.
    fn catches_up_within(&mut self, seconds: u32) -> bool {
        let Scene { run, leader, follower, longest_latency, installed } = self;
        let (end, term) = (run.cluster.now() + seconds * SECOND, run.node(*leader).current_term);
        while run.cluster.now() < end {
            let (began, due) = (run.cluster.now(), run.node(*leader).commit_index);
            let had = run.node(*follower).log.last_index();
            run.call(*leader, &command(0, COMMAND_BYTES, 0)).unwrap();
            let latency = run.cluster.now().saturating_sub(began);
            *longest_latency = latency.max(*longest_latency);
            run.pass((100 * MS).saturating_sub(latency));
            *installed += u32::from(run.node(*follower).log.base().index > had);
            assert!(run.node(*leader).is_leader() && run.node(*leader).current_term == term);
            if run.node(*follower).last_applied >= due {
                return true;
            }
        }
        false
    }
}

#[test]
fn a_follower_whose_link_and_disk_are_much_faster_than_the_load_catches_up_by_one_snapshot() {
    for seed in raft_testing::seeds(by_tier([1, 9, 120])) {
        let mut scene = Scene::with_state_of([600, 1200, 2400][(seed % 3) as usize], seed);
        let [link, disk] = [(); 2].map(|()| 8 << scene.run.random.random_range(0..3));
        scene.limit(link, disk);
        assert!(scene.catches_up_within(400));
        assert_eq!(scene.installed, 1);
    }
}

#[test]
fn with_fast_links_and_disks_a_follower_catches_up_soon_and_no_client_is_slowed_down() {
    let mut scene = Scene::with_state_of(1200, 1);
    scene.limit(50, 50);
    assert!(!scene.catches_up_within(1), "a snapshot takes time");
    assert!(scene.catches_up_within(15));
    assert_eq!(scene.installed, 1);
    assert!(scene.longest_latency < 50 * MS, "{:?}", scene.longest_latency);
}

#[test]
#[ignore = "merge: a long simulation with large commands or snapshots"]
fn clients_are_slowed_down_and_not_refused_if_the_snapshots_of_all_servers_are_too_slow() {
    let mut scene = Scene::with_state_of(2400, 1);
    scene.limit(50, 2);
    scene.catches_up_within(200);
    assert!(scene.longest_latency > 100 * MS, "{:?}", scene.longest_latency);
}

#[test]
fn a_follower_that_has_stalled_is_given_up_and_slows_no_client_down() {
    let mut scene = Scene::with_state_of(600, 1);
    scene.limit(50, 50);
    scene.run.cluster.set_machine_stalls(scene.follower, true);
    assert!(!scene.catches_up_within(120));
    scene.longest_latency = Duration::ZERO;
    assert!(!scene.catches_up_within(60));
    assert!(scene.longest_latency < 50 * MS, "{:?}", scene.longest_latency);
}

#[test]
#[ignore = "merge: a long simulation with large commands or snapshots"]
fn a_transfer_that_is_too_slow_to_end_delays_no_command_and_raises_an_alarm() {
    let mut scene = Scene::with_state_of(600, 1);
    scene.run.cluster.set_disk_bandwidth(scene.follower, (LOAD / 40).try_into().ok());
    assert!(!scene.catches_up_within(300));
    assert!(scene.longest_latency < 50 * MS, "{:?}", scene.longest_latency);
    assert_eq!(scene.run.cluster.alarms(scene.leader), [(scene.follower, Alarm::FallingBehind)]);
}
