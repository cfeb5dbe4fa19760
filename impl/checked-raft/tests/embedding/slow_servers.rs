//! What the simulation of speeds cannot show: snapshots that pause a state machine, and the settings.

use std::sync::Mutex;
use std::time::Duration;

use checked_raft::{Role, Service, State, Watch, block_on};
use serde::{Deserialize, Serialize};

use crate::support::{Site, Sum, leader};

/// The server that takes a snapshot, and its roles while its state was encoded.
static OBSERVED: Mutex<Option<(Watch, Vec<Role>)>> = Mutex::new(None);

#[derive(Debug, Default, Deserialize)]
struct SlowToEncode;

impl Serialize for SlowToEncode {
    fn serialize<S: serde::Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        if let Some((watch, roles)) = &mut *OBSERVED.lock().unwrap()
            && roles.is_empty()
        {
            roles.push(watch.now().role);
            std::thread::sleep(Duration::from_millis(600));
        }
        out.serialize_unit()
    }
}

impl State for SlowToEncode {
    type Command = ();
    type Answer = ();
    type Query = ();
    type Reply = ();

    fn apply(&mut self, (): ()) {}

    fn query(&self, (): ()) {}
}

#[test]
fn a_leader_that_expects_a_long_snapshot_pause_transfers_its_leadership_first() {
    let site = Site::of(3);
    let servers = site.start_all::<SlowToEncode>();
    let role_during_a_snapshot = || {
        let server = &servers[&leader(&servers)];
        block_on(server.submit(())).unwrap();
        *OBSERVED.lock().unwrap() = Some((server.watch(), Vec::new()));
        block_on(server.snapshot()).unwrap();
        OBSERVED.lock().unwrap().take().unwrap().1.pop()
    };
    // The first pause is unexpected, and a transfer can fail on a busy machine.
    assert!((0..10).any(|_| role_during_a_snapshot() == Some(Role::Follower)));
}

#[test]
fn a_memory_budget_that_was_meant_in_mebibytes_is_refused() {
    let error = Service::<Sum>::start(Site::of(1).config(1).memory_budget(256)).unwrap_err();
    assert!(error.to_string().contains("is 256 bytes, and must be at least 128 MiB"), "{error}");
}
