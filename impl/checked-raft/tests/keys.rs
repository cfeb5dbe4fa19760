//! How long idempotency keys are remembered, and what happens to a key that is reused.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use checked_raft::{Alarm, CallError, Service, block_on, decode};
use raft_testing::wait_for;

use crate::support::{Site, Sum};

const MAX_KEYS: usize = 4;

fn start(site: &Site, id: u64, lifetime: Duration) -> Service<Sum> {
    let config = site.config(id);
    let config =
        config.tune(|it| (it.bounds.max_keys, it.bounds.key_lifetime) = (MAX_KEYS, lifetime));
    Service::start(config).unwrap()
}

/// Submits 0 under new keys until one is refused.
fn fill(server: &Service<Sum>) -> String {
    let mut keys = (0..).map(|number| format!("other-{number}"));
    wait_for("a refusal", || {
        keys.next()
            .filter(|it| block_on(server.submit_as(it.clone(), 0)) == Err(CallError::Overloaded))
    })
}

/// Stops a server, so that it restarts from a snapshot.
fn compact(server: Service<Sum>) {
    let index = block_on(server.snapshot()).unwrap();
    let base = || block_on(server.node().status()).unwrap().snapshot_index;
    wait_for("a compacted log", || (base() >= index).then_some(()));
    drop(server);
}

#[test]
fn without_room_a_new_key_has_no_effect_and_a_retry_is_recognized_also_after_a_restart() {
    let site = Site::initialized(1);
    let server = start(&site, 1, Duration::MAX);
    assert_eq!(block_on(server.submit_as("order", 50)), Ok(50));
    let refused = fill(&server);
    compact(server);
    let server = start(&site, 1, Duration::MAX);
    assert_eq!(block_on(server.submit_as(refused, 7)), Err(CallError::Overloaded));
    assert_eq!(block_on(server.submit_as("order", 50)), Ok(50));
    assert_eq!(block_on(server.submit_as(("till", 0), 1)), Ok(51));
    assert_eq!(block_on(server.submit(1)), Ok(52));
}

#[test]
fn expired_keys_make_room() {
    let site = Site::initialized(1);
    let server = start(&site, 1, Duration::from_millis(200));
    for sum in 1..=3 * MAX_KEYS as u64 {
        let answer = wait_for("room", || block_on(server.submit_as(sum.to_string(), 1)).ok());
        assert_eq!(answer, sum);
    }
}

/// A lifetime of 20 ticks.
const SHORT: Duration = Duration::from_secs(4);

/// Runs a server for at most half of that, so that it sees no key expire by itself. Returns none if it then refuses a new key.
fn admits_after_a_short_run(site: &Site, id: u64) -> Option<u64> {
    let server = start(site, id, SHORT);
    for _ in 0..10 {
        block_on(server.node().next_tick()).unwrap();
    }
    block_on(server.submit_as("new", 1)).ok()
}

#[test]
fn keys_grow_older_across_restarts_of_all_servers() {
    let site = Site::initialized(1);
    fill(&start(&site, 1, SHORT));
    wait_for("room", || admits_after_a_short_run(&site, 1));
}

#[test]
fn a_server_without_its_file_learns_the_ages_of_keys_from_the_others() {
    let site = Site::initialized(3);
    let [one, _two] = [1, 2].map(|id| start(&site, id, SHORT));
    fill(&one);
    wait_for("room", || {
        let _ = std::fs::remove_file(site.home.path().join("3/raft/commit-ages"));
        admits_after_a_short_run(&site, 3)
    });
}

#[test]
fn a_refused_key_raises_an_alarm() {
    let site = Site::initialized(1);
    let server = start(&site, 1, Duration::MAX);
    let has_alarm = || block_on(server.alarms()).iter().any(|it| it.1 == Alarm::KeysFull);
    assert!(!has_alarm());
    fill(&server);
    wait_for("the alarm", || has_alarm().then_some(()));
}

#[test]
fn a_known_client_is_served_while_new_ones_are_refused_at_every_server() {
    let site = Site::initialized(3);
    let servers = [1, 2, 3].map(|id| start(&site, id, Duration::MAX));
    for client in 0..MAX_KEYS {
        block_on(servers[0].submit_as((client.to_string(), 0), 0)).unwrap();
    }
    let is_over = AtomicBool::new(false);
    let answers: Vec<_> = std::thread::scope(|scope| {
        for server in &servers {
            scope.spawn(|| {
                while !is_over.load(Ordering::Relaxed) {
                    assert_eq!(
                        block_on(server.submit_as(("new", 0), 1000)),
                        Err(CallError::Overloaded)
                    );
                }
            });
        }
        let submit =
            |(serial, server): (u64, &Service<Sum>)| block_on(server.submit_as(("0", serial), 1));
        let answers = (1..=60).zip(servers.iter().cycle()).map(submit).collect();
        is_over.store(true, Ordering::Relaxed);
        answers
    });
    assert_eq!(answers, Vec::from_iter((1..=60).map(Ok)));
}

#[test]
fn keys_keep_their_lifetime_beside_a_member_that_has_never_run() {
    let site = Site::initialized(3);
    let [one, _two] = [1, 2].map(|id| start(&site, id, Duration::MAX));
    assert_eq!(fill(&one), format!("other-{MAX_KEYS}"));
}

#[test]
fn a_reused_key_is_an_error_with_the_first_answer_also_after_a_restart() {
    let site = Site::of(1);
    let server = site.start::<Sum>(1);
    let (first, _) = block_on(server.submit_indexed(Some(("till", 3).into()), 50)).unwrap();
    let is_refused = |server: &Service<Sum>| {
        let result = block_on(server.submit_as(("till", 3), 900));
        let Err(CallError::KeyReused { index, answer: Some(answer) }) = result else {
            panic!("{result:?}")
        };
        assert_eq!((index, decode(answer.as_slice())), (first, Ok(50_u64)));
        assert_eq!(block_on(server.query(())), Ok(50));
    };
    is_refused(&server);
    compact(server);
    is_refused(&site.start(1));
}
