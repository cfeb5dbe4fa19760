//! A setting that is changed alone works, or is refused at the start.

use std::time::Duration;

use raft_node::{NodeError, Options, RunningNode};

use super::bank::Bank;
use super::cluster::Cluster;
use crate::support::{THREE, single_server};

#[test]
fn a_small_log_is_compacted_in_time_even_for_a_follower_that_is_down() {
    let mut cluster = Cluster::tuned(3, |options| options.bounds.log_bytes = 64 << 10);
    cluster.stop(THREE).unwrap();
    for _ in 0..50 {
        cluster.commit(&[0; 4 << 10]);
    }
    cluster.start(THREE);
    let states = cluster.states();
    assert_eq!(states, [states[0]; 3]);
}

#[test]
fn a_setting_with_which_nothing_works_is_refused_by_its_name() {
    type Change = fn(&mut Options);
    let changes: [(&str, Change); 10] = [
        ("limits.batch", |it| it.limits.batch = 0),
        ("limits.window", |it| it.limits.window = 0),
        ("limits.reads", |it| it.limits.reads = 0),
        ("bounds.snapshot_rate", |it| it.bounds.snapshot_rate = 0),
        ("bounds.log_bytes", |it| it.bounds.log_bytes = 0),
        ("bounds.unanswered", |it| it.bounds.unanswered = 0),
        ("bounds.request_timeout", |it| it.bounds.request_timeout = Duration::ZERO),
        ("bounds.disk_timeout", |it| it.bounds.disk_timeout = Duration::ZERO),
        ("timing.heartbeat", |it| it.timing.heartbeat = Duration::MAX),
        ("timing.election_max", |it| it.timing.election_max = Duration::MAX),
    ];
    let home = tempfile::tempdir().unwrap();
    let usual = single_server(home.path());
    for (name, change) in changes {
        let mut options = usual.clone();
        change(&mut options);
        let refusal = RunningNode::start(options, Box::new(Bank::default())).unwrap_err();
        assert!(matches!(&refusal, NodeError::Config(why) if why.contains(name)), "{refusal}");
    }
}
