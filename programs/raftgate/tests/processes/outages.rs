//! Links are cut as in outages of real systems, and stay cut. With pre-vote and check quorum there is a
//! leader soon, and it stays. The simulation's `partial_partitions` tests check the time limits.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use itertools::Itertools;
use raft_chaos::Mode;
use raft_kv::api::Status;
use raft_testing::by_tier;

use super::clients::Load;
use super::cluster::{Cluster, IDS, WITHOUT_CHECK_QUORUM, others};
use super::verdict::{Floor, judge};

/// The longest election timeout of the default configuration.
const ELECTION_TIMEOUT: Duration = Duration::from_millis(300);

const WITHOUT_PRE_VOTE: &str = "[stability]\npre_vote = false\ncheck_quorum = false\n";

/// Cuts all links of five servers but these. 4 reaches 2 alone, and 5 reaches 3 alone.
fn cut_five(cluster: &Cluster) {
    let open = [(1, 2), (1, 3), (2, 3), (2, 4), (3, 5)];
    for (one, other) in (1..=5).array_combinations().map(|[one, other]| (one, other)) {
        if !open.contains(&(one, other)) {
            cluster.set_link(one, other, Mode::Reset);
        }
    }
}

/// Cuts all links of the leader, but for the direction from the leader to one of the two others. That
/// one hears a leader that hears nobody. Returns the two others.
fn leave_one_direction(cluster: &Cluster, leader: u64) -> Vec<u64> {
    let rest: Vec<u64> = others(leader).collect();
    cluster.link(rest[0], leader).set(Mode::Reset);
    cluster.set_link(leader, rest[1], Mode::Reset);
    rest
}

/// Returns the terms in which some server leads, with the leaders.
fn leaderships(cluster: &Cluster) -> BTreeSet<(u64, u64)> {
    let statuses = cluster.ids().into_iter().filter_map(|id| cluster.status(id));
    statuses.filter(|status| status.role == "leader").map(|it| (it.term, it.id)).collect()
}

/// Waits for a leader that a majority follows, among `ids`.
fn leader_with_majority(cluster: &mut Cluster, ids: &[u64]) {
    let majority = cluster.ids().len() / 2 + 1;
    cluster.wait_for("a leader with a majority", |cluster| {
        let statuses: Vec<Status> =
            cluster.ids().into_iter().filter_map(|id| cluster.status(id)).collect();
        let mut leaders = statuses.iter().filter(|it| it.role == "leader" && ids.contains(&it.id));
        let follows = |leader: &Status| {
            let same = |it: &&Status| (it.term, it.leader) == (leader.term, Some(leader.id));
            statuses.iter().filter(same).count() >= majority
        };
        leaders.any(follows).then_some(())
    });
}

/// Checks that one of `ids` leads a majority, that the leadership settles, and that clients get answers then.
fn recovers(mut cluster: Cluster, ids: &[u64], seed: u64) {
    leader_with_majority(&mut cluster, ids);
    for _ in 0..by_tier([1, 3, 10]) {
        wait_for_a_stable_leader(&mut cluster, ids);
    }
    let load = Load::start(&cluster, seed);
    load.wait_for(&mut cluster, 300);
    judge(&mut cluster, load, Floor { answered: 300, elections: 2, kills: 0, resets: 2 });
}

/// Watches the servers for a time. Returns all leaderships that were seen.
fn watch(cluster: &mut Cluster, time: Duration) -> BTreeSet<(u64, u64)> {
    let (began, mut seen) = (Instant::now(), BTreeSet::new());
    cluster.wait_for("the end of the watch", |cluster| {
        seen.extend(leaderships(cluster));
        (began.elapsed() >= time).then_some(())
    });
    seen
}

/// Waits until one of `ids` has been the only leader, in one term, for ten election timeouts. A stall can depose any
/// leader, so an election restarts the count.
fn wait_for_a_stable_leader(cluster: &mut Cluster, ids: &[u64]) {
    let (mut since, mut last) = (Instant::now(), BTreeSet::new());
    cluster.wait_for("a stable leader", |cluster| {
        let current = leaderships(cluster);
        if current != last {
            (since, last) = (Instant::now(), current);
        }
        let is_alone = last.len() == 1 && last.iter().all(|(_, id)| ids.contains(id));
        (is_alone && since.elapsed() >= ELECTION_TIMEOUT * 10).then_some(())
    });
}

#[test]
#[ignore = "merge: real servers under load, for many election timeouts"]
fn servers_behind_one_link_each_do_not_depose_a_leader() {
    let mut cluster = Cluster::of(5, "");
    // The leader is one that loses its majority, and that another server goes on hearing.
    cluster.transfer(4);
    cut_five(&cluster);
    recovers(cluster, &[1, 2, 3], 11);
}

#[test]
#[ignore = "merge: real servers under load, for many election timeouts"]
fn without_pre_vote_servers_behind_one_link_each_depose_leaders_again_and_again() {
    let mut cluster = Cluster::of(5, WITHOUT_PRE_VOTE);
    cut_five(&cluster);
    let mut seen = BTreeSet::new();
    cluster.wait_for("leaders of five terms", |cluster| {
        seen.extend(leaderships(cluster));
        (seen.len() >= 5).then_some(())
    });
}

#[test]
#[ignore = "merge: real servers under load, for many election timeouts"]
fn a_leader_that_hears_nobody_is_replaced() {
    let mut cluster = Cluster::started("");
    let leader = cluster.leader();
    let rest = leave_one_direction(&cluster, leader);
    recovers(cluster, &rest, 12);
}

#[test]
#[ignore = "merge: real servers under load, for many election timeouts"]
fn without_check_quorum_a_leader_that_hears_nobody_stays_and_no_write_is_done() {
    let mut cluster = Cluster::with_fixed_leader(0);
    // Server 3 will ask for pre-votes. Server 2 stays in contact with the leader, even if the leader stalls.
    cluster.restart_with(3, WITHOUT_CHECK_QUORUM);
    cluster.wait_until_even();
    let leader = cluster.leader();
    let term = cluster.status(leader).expect("it runs").term;
    leave_one_direction(&cluster, leader);
    let seen = watch(&mut cluster, ELECTION_TIMEOUT * 10);
    assert_eq!(seen, BTreeSet::from([(term, leader)]));
    let commit = |cluster: &Cluster| {
        IDS.into_iter().filter_map(|id| cluster.status(id)).map(|it| it.commit_index).max()
    };
    let before = commit(&cluster);
    let mut client = cluster.client(0);
    let put = cluster.runtime.block_on(client.put(b"k", "v"));
    assert!(put.is_err(), "{put:?}");
    assert_eq!(commit(&cluster), before);
}
