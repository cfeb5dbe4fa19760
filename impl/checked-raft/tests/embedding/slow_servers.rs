//! What the simulation of speeds cannot show: snapshots that pause a state machine, and the settings.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::time::Duration;

use checked_raft::{Role, Service, State, Watch, block_on};
use raft_testing::{WAIT_TIMEOUT, wait_for};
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
            std::thread::sleep(Duration::from_millis(1600));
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
    let site = Site::initialized(3);
    let config =
        |id| site.config(id).tune(|it| it.bounds.disk_timeout = Duration::from_millis(500));
    let servers: BTreeMap<_, _> =
        (1..=3).map(|id| (id, Service::<SlowToEncode>::start(config(id)).unwrap())).collect();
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

/// Applies a command only once its number is released.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Held(u64);

static RELEASED: AtomicU64 = AtomicU64::new(0);

impl State for Held {
    type Command = u64;
    type Answer = u64;
    type Query = ();
    type Reply = ();

    fn apply(&mut self, number: u64) -> u64 {
        wait_for("the release", || (RELEASED.load(SeqCst) >= number).then_some(0))
    }

    fn query(&self, (): ()) {}
}

#[test]
fn join_does_not_wait_for_commands_that_are_committed_after_it_has_begun() {
    let (site, timeout) = (Site::initialized(3), Duration::from_millis(500));
    let fast: BTreeMap<_, _> = [1, 2].map(|id| (id, site.start::<Sum>(id))).into();
    block_on(fast[&1].submit(1)).unwrap();
    let slow =
        Service::<Held>::start(site.config(3).tune(|it| it.bounds.request_timeout = timeout))
            .unwrap();
    block_on(slow.node().drain(true));
    std::thread::scope(|scope| {
        let joining = scope.spawn(|| block_on(slow.join(WAIT_TIMEOUT)));
        // The server stays one command behind, for longer than a read may take.
        let has_joined = (1..20).any(|number| {
            block_on(fast[&1].submit(number + 1)).unwrap();
            for _ in 0..2 {
                block_on(slow.query(())).unwrap_err();
            }
            RELEASED.store(number, SeqCst);
            joining.is_finished()
        });
        RELEASED.store(u64::MAX, SeqCst);
        assert_eq!((has_joined, joining.join().unwrap()), (true, Ok(())));
    });
}

#[test]
fn a_memory_budget_that_was_meant_in_mebibytes_is_refused() {
    let error = Service::<Sum>::start(Site::of(1).config(1).memory_budget(256)).unwrap_err();
    assert!(error.to_string().contains("is 256 bytes, and must be at least 128 MiB"), "{error}");
}
