//! Servers that join by an address, and that replace their former selves, under crashes and partitions.

use checked_raft::NodeId;
use checked_raft::node::{Address, MemberChange};
use raft_testing::{by_tier, seeds};
use rand::RngExt;

use super::SECOND;
use super::fleet::Fleet;

#[test]
fn a_cluster_grows_from_one_server_to_five_that_all_join_at_once() {
    for seed in seeds(by_tier([3, 8, 20])) {
        let mut fleet = Fleet::new(1, 5, seed);
        (0..150).for_each(|_| fleet.turn_with_faults());
        assert!(!fleet.judge().is_empty());
    }
}

#[test]
fn no_acknowledged_command_is_lost_while_a_minority_at_a_time_loses_its_disks() {
    // In the last run, a server is added after it was wiped.
    for seed in seeds(by_tier([1, 60])).chain([2_666_316_026]) {
        let servers = if seed % 2 == 0 { 3 } else { 5 };
        let (mut fleet, mut first) = (Fleet::new(servers as u64, servers as u64, seed), 0);
        while !fleet.spare_ids.is_empty() {
            (0..fleet.run.random.random_range(1..80)).for_each(|_| fleet.turn_with_faults());
            // Otherwise a server may lose its disk again while it joins.
            if fleet.is_whole() {
                first = fleet.run.random.random_range(0..servers);
            }
            let place = first + fleet.run.random.random_range(0..servers / 2);
            fleet.wipe(place % servers);
        }
        assert!(!fleet.judge().is_empty());
    }
}

#[test]
fn a_server_joins_although_its_first_addition_is_lost_with_a_deposed_leader() {
    let (mut fleet, new) = (Fleet::new(3, 4, 1), NodeId(4));
    let [leader, one, other] = fleet.run.servers();
    fleet.turn();
    for follower in [one, other] {
        fleet.run.cluster.network.set_cut(leader, follower, true);
    }
    fleet.run.cluster.change_members(|now| {
        let address = Address { peer: "3".to_owned(), client: String::new() };
        MemberChange::Add { server: new, address }.applied_to(now).unwrap().unwrap()
    });
    fleet.run.pass(2 * SECOND);
    assert_eq!([new, one].map(|id| fleet.run.node(id).membership.learners.len()), [1, 0]);
    fleet.settle();
}
