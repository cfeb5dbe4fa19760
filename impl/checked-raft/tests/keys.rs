//! How long idempotency keys are remembered, and what happens to a key that is reused.

use std::time::Duration;

use checked_raft::{CallError, Service, block_on, decode};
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
