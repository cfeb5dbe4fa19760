//! Large commands and answers on links with a bandwidth.

use checked_raft::node::MAX_CALL;
use checked_raft::{Alarm, CallError, NodeId};
use raft_node_core::storage::log_store::Sizes;
use raft_testbed::cluster::host::Survives;
use raft_testbed::cluster::{Options, Span};
use raft_testing::by_tier;
use rand::RngExt;
use rand::seq::IndexedRandom;

use super::{MS, Run, SECOND, command};

const MEGABYTE: usize = 1_000_000;

fn on_links_of(megabits: u64, seed: u64) -> Run {
    let mut run = Run::new(Options { log_sizes: Sizes::default(), ..Options::new(3, seed) });
    run.cluster.network.bandwidth = (megabits * 125_000).try_into().ok();
    run
}

#[test]
fn large_commands_and_answers_at_any_server_depose_no_leader() {
    for seed in raft_testing::seeds(by_tier([2, 12, 200])) {
        let megabits = [100, 20][usize::from(seed % 2 == 1)];
        let mut run = on_links_of(megabits, seed);
        let servers = run.servers::<3>();
        let term = run.node(servers[0]).current_term;
        let (mut calls, mut bytes) = (Vec::new(), 0);
        // What a link carries in a second.
        while (bytes as u64) < megabits * 125_000 {
            let large = *[MEGABYTE / 10, MEGABYTE, MAX_CALL - 20].choose(&mut run.random).unwrap();
            let is_answer = run.random.random_ratio(1, 4);
            let call = if is_answer { command(0, 0, large) } else { command(0, large, 0) };
            let server = *servers.choose(&mut run.random).unwrap();
            calls.push(run.begin(server, &call));
            bytes += large;
        }
        let errors: Vec<_> = calls.into_iter().filter_map(|call| run.result(call).err()).collect();
        run.pass(SECOND);
        assert_eq!((run.node(servers[0]).current_term, errors), (term, vec![]));
    }
}

#[test]
fn a_command_that_takes_long_is_forwarded_once() {
    let mut run = on_links_of(100, 1);
    let [leader, follower, _] = run.servers();
    run.cluster.set_machine_stalls(leader, true);
    let call = run.begin(follower, &command(0, MEGABYTE, 0));
    run.pass(950 * MS);
    run.cluster.set_machine_stalls(leader, false);
    run.result(call).unwrap();
    assert_eq!(
        run.cluster.counters.bytes / MEGABYTE as u64,
        3,
        "to the leader, and to both others"
    );
}

#[test]
fn a_command_whose_connection_breaks_is_forwarded_again() {
    let mut run = on_links_of(100, 1);
    let [leader, follower, _] = run.servers();
    let call = run.begin(follower, &command(7, MEGABYTE, 0));
    for is_cut in [true, false] {
        run.pass(50 * MS);
        run.cluster.network.set_cut(follower, leader, is_cut);
    }
    run.result(call).unwrap();
    assert_eq!(run.cluster.get(leader, &()).unwrap(), [7]);
}

#[test]
#[ignore = "merge: a long simulation with large commands or snapshots"]
fn under_three_times_the_load_that_a_link_carries_it_stays_useful_and_the_rest_is_refused() {
    let mut run = on_links_of(20, 1);
    let [_, follower, _] = run.servers();
    let offer = |number| {
        run.pass(100 * MS);
        run.begin(follower, &command(number, MEGABYTE * 3 / 4, 0))
    };
    let calls: Vec<_> = (0..120).map(offer).collect();
    let last: Vec<_> = calls[90..].iter().map(|call| run.result(*call).map(drop)).collect();
    let count = |result| last.iter().filter(|it| **it == result).count();
    assert!(count(Ok(())) >= 7 && count(Err(CallError::Overloaded)) >= 15, "{last:?}");
}

#[test]
fn flow_control_leaves_a_distant_follower_more_than_a_megabyte_for_each_round_trip() {
    let mut run = on_links_of(1000, 1);
    run.cluster.network.delay = Span(20 * MS, 20 * MS);
    let ([_, follower, _], began) = (run.servers(), run.cluster.now());
    let calls: Vec<_> = (0..20).map(|_| run.begin(follower, &command(0, MEGABYTE, 0))).collect();
    assert!(calls.into_iter().all(|call| run.result(call).is_ok()));
    assert!(run.cluster.now() < began + 20 * 40 * MS, "{began:?} to {:?}", run.cluster.now());
}

fn stall_alarms(run: &Run) -> usize {
    let alarms = run.cluster.ids().flat_map(|it| run.cluster.alarms(it));
    alarms.filter(|(_, it)| matches!(it, Alarm::CommitStalled(_))).count()
}

/// Returns a cluster that tolerates a link of 500 kbit/s, and its leader.
fn patient_cluster() -> (Run, NodeId) {
    let mut options = Options { log_sizes: Sizes::default(), ..Options::new(3, 1) };
    (options.timing.election_min, options.timing.election_max) = (3 * SECOND, 4 * SECOND);
    let mut run = Run::new(options);
    run.pass(10 * SECOND);
    let [leader, ..] = run.servers::<3>();
    run.cluster.network.bandwidth = 62_500.try_into().ok();
    (run, leader)
}

#[test]
fn a_leader_has_an_alarm_from_ten_seconds_without_a_commit_until_the_next_commit() {
    let (mut run, leader) = patient_cluster();
    run.begin(leader, &command(1, MEGABYTE, 0));
    let alarms_after = |seconds| {
        run.pass(seconds * SECOND);
        stall_alarms(&run)
    };
    assert_eq!([9, 3, 60].map(alarms_after), [0, 1, 0]);
    assert_eq!(run.cluster.get(leader, &()).unwrap(), [1], "the alarm only reports");
}

#[test]
fn a_leader_whose_commits_are_slow_but_steady_has_no_alarm() {
    let (mut run, leader) = patient_cluster();
    for number in 0..20 {
        run.begin(leader, &command(number, MEGABYTE / 10, 0));
        run.pass(1500 * MS);
        assert_eq!(stall_alarms(&run), 0);
    }
}

#[test]
fn a_follower_behind_a_slow_link_is_sent_what_it_has_missed_once() {
    let (mut run, leader) = patient_cluster();
    let follower = run.cluster.ids().find(|it| *it != leader).unwrap();
    run.cluster.crash(follower, Survives::Anything).unwrap();
    for number in 0..100 {
        let call = run.begin(leader, &command(number, 5000, 0));
        run.result(call).unwrap();
    }
    let before = run.cluster.counters.bytes;
    run.cluster.start(follower).unwrap();
    run.pass(30 * SECOND);
    assert_eq!(run.node(follower).commit_index, run.node(leader).commit_index);
    let sent = run.cluster.counters.bytes - before;
    assert!((500_000..750_000).contains(&sent), "{sent}");
}
