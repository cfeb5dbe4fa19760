//! The files of real servers: their lock, damaged and superseded snapshots, and a full log.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use checked_raft::{Alarm, CallError, NodeError, NodeId, Service, State, block_on};
use raft_testing::wait_for;
use serde::{Deserialize, Serialize};

use crate::queue::{Command, Queue};
use crate::support::{Site, Sum, leader};

fn snapshot_directory(site: &Site, id: u64) -> PathBuf {
    site.home.path().join(format!("{id}/raft/snapshots"))
}

fn files(directory: &Path) -> Vec<PathBuf> {
    fs::read_dir(directory).unwrap().map(|file| file.unwrap().path()).collect()
}

#[test]
fn a_second_start_is_refused_before_it_opens_the_state() {
    let site = Site::of(1);
    let _first = site.start::<Sum>(1);
    assert!(matches!(
        Service::<Queue>::start(site.config(1)),
        Err(checked_raft::ServiceError::Node(NodeError::OpenLog { .. }))
    ));
    assert!(files(&site.home.path().join("1/state")).is_empty());
}

#[test]
fn after_a_stop_the_state_can_be_opened_although_the_service_is_not_dropped() {
    let site = Site::of(1);
    let stopped = site.start::<Queue>(1);
    block_on(stopped.submit(Command::Push("job".into()))).unwrap();
    stopped.stop().unwrap();
    assert_eq!(block_on(site.start::<Queue>(1).query(())), Ok(1));
    assert_eq!(stopped.query_stale(()), Err(CallError::Stopped));
}

#[test]
fn a_follower_of_an_idle_cluster_replaces_a_lost_snapshot_and_raises_an_alarm() {
    let flip_a_bit: fn(&Path) = |directory| {
        let mut bytes = fs::read(&files(directory)[0]).unwrap();
        *bytes.last_mut().unwrap() ^= 1;
        fs::write(&files(directory)[0], bytes).unwrap();
    };
    for damage in [flip_a_bit, |directory| fs::remove_dir_all(directory).unwrap()] {
        let site = Site::of(2);
        let servers = site.start_all::<Sum>();
        let id = 3 - leader(&servers);
        let follower = &servers[&id];
        block_on(follower.submit(7)).and_then(|_| block_on(follower.query(()))).unwrap();
        let index = block_on(follower.snapshot()).unwrap();
        wait_for("the compaction", || {
            block_on(follower.node().status()).filter(|it| it.snapshot_index == index)
        });
        damage(&snapshot_directory(&site, id));
        assert!(block_on(follower.snapshot()).unwrap() > index);
        let alarms = block_on(follower.alarms());
        assert!(matches!(alarms[..], [(_, Alarm::SnapshotDamaged(_))]), "{alarms:?}");
        drop(servers);
        assert_eq!(site.start::<Sum>(id).query_stale(()), Ok(7));
    }
}

#[test]
fn snapshots_do_not_pile_up_while_a_follower_is_down() {
    let site = Site::of(3);
    let servers = BTreeMap::from([1, 2].map(|id| (id, site.start::<Sum>(id))));
    let id = leader(&servers);
    for _ in 0..5 {
        block_on(servers[&id].submit(1)).unwrap();
        block_on(servers[&id].snapshot()).unwrap();
    }
    wait_for("the removal", || (files(&snapshot_directory(&site, id)).len() <= 2).then_some(()));
}

/// Has no snapshot, unless its latest command was empty.
#[derive(Debug, Default, Serialize, Deserialize)]
enum Fragile {
    #[default]
    Intact,
    #[serde(skip)]
    Broken,
}

impl State for Fragile {
    type Command = String;
    type Answer = ();
    type Query = ();
    type Reply = ();

    fn apply(&mut self, text: String) {
        *self = if text.is_empty() { Fragile::Intact } else { Fragile::Broken };
    }

    fn query(&self, (): ()) {}
}

#[test]
fn every_server_says_that_the_log_is_full_and_a_higher_limit_is_the_way_out() {
    let site = Site::initialized(2);
    let start = |limit| {
        let config = |id| site.config(id).tune(|it| it.bounds.log_bytes = limit);
        [1, 2].map(|id| Service::<Fragile>::start(config(id)).unwrap())
    };
    let servers = start(10_000);
    block_on(servers[0].submit("x".into())).unwrap();
    block_on(servers[1].query(())).and_then(|()| block_on(servers[0].query(()))).unwrap();
    block_on(servers[0].submit("x".repeat(10_000))).unwrap();
    for server in &servers {
        let is_full = |id| block_on(server.alarms()).contains(&(NodeId(id), Alarm::LogFull));
        wait_for("the alarms", || (is_full(1) && is_full(2)).then_some(()));
        assert_eq!(block_on(server.submit(String::new())), Err(CallError::LogFull));
    }
    drop(servers);
    for server in &start(1 << 20) {
        block_on(server.submit(String::new())).and_then(|()| block_on(server.query(()))).unwrap();
        block_on(server.snapshot()).unwrap();
    }
}
