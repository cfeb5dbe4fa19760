//! The files of a server that finds its cluster, under power losses. `raftgate model lifecycle` takes this for one step.

use checked_raft::node::internal::discovery::identity_file::{self, Stored};
use raft_node_core::decisions::lifecycle::MemberIdentity;
use raft_testbed::disk::Disk;
use raft_testing::{by_tier, seeds};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

#[test]
fn a_power_loss_leaves_a_new_server_its_id_and_all_of_its_seat_or_nothing() {
    for seed in seeds(by_tier([5, 50])) {
        let (disk, mut random) = (Disk::default(), SmallRng::seed_from_u64(seed));
        let Ok(Stored::Id(id)) = identity_file::open(&disk.root(), "test", random.random()) else {
            panic!("an empty disk gets an id");
        };
        disk.record();
        let identity =
            identity_file::take(&disk.root(), "test", MemberIdentity::of_sole_founder(id, "a"), 1)
                .unwrap();
        let moments = disk.recorded();
        assert!(moments.len() > 10);
        for left in moments.iter().map(|it| it.after_power_loss(|| random.random())) {
            match identity_file::open(&left.root(), "test", 2).unwrap() {
                Stored::Id(found) => assert_eq!(found, id),
                Stored::Member(found) => assert_eq!(found, identity),
            }
        }
        let left = disk.moment().after_power_loss(|| false);
        assert_eq!(identity_file::taken(&*left.root()).unwrap(), identity);
    }
}
