//! Large states and answers, frozen views, and the progress of a server that catches up.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};

use checked_raft::node::Bounds;
use checked_raft::proptest::prelude::*;
use checked_raft::{CallError, Cause, Check, Service, State, block_on};
use raft_testing::{WAIT_TIMEOUT, wait_for};
use serde::{Deserialize, Serialize, Serializer};

use crate::support::Site;

/// Nobody can encode a [`Gated`] while this is locked.
static GATE: Mutex<()> = Mutex::new(());
static ENCODINGS: AtomicU32 = AtomicU32::new(0);

#[derive(Clone, Debug, Default, Deserialize)]
struct Gated(u64);

impl Serialize for Gated {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        ENCODINGS.fetch_add(1, Ordering::SeqCst);
        drop(GATE.lock());
        serializer.serialize_u64(self.0)
    }
}

impl State for Gated {
    type Command = ();
    type Answer = ();
    type Query = ();
    type Reply = u64;

    fn apply(&mut self, (): ()) {
        self.0 += 1;
    }

    fn query(&self, (): ()) -> u64 {
        self.0
    }

    fn frozen_view(&self) -> Option<Self> {
        Some(self.clone())
    }
}

#[test]
fn commands_go_on_while_a_frozen_view_is_encoded_and_hashed_and_are_not_in_its_snapshot() {
    let site = Site::of(1);
    let server = site.start::<Gated>(1);
    block_on(server.submit(())).unwrap();
    let index = std::thread::scope(|scope| {
        let closed = GATE.lock().unwrap();
        let snapshot = scope.spawn(|| block_on(server.snapshot()).unwrap());
        server.node().compare_states();
        wait_for("both encodings", || (ENCODINGS.load(Ordering::SeqCst) >= 2).then_some(()));
        block_on(server.submit(())).unwrap();
        drop(closed);
        snapshot.join().unwrap()
    });
    wait_for("the compaction", || {
        block_on(server.node().status()).filter(|it| it.snapshot_index == index)
    });
    drop(server);
    assert_eq!(block_on(site.start::<Gated>(1).query(())), Ok(2));
}

const RIGHT: u8 = 0;
const SHARES_A_PART: u8 = 1;
const FORGETS_A_PART: u8 = 2;

#[derive(Debug, Default, Serialize, Deserialize)]
struct Texts<const VIEW: u8> {
    by_number: Arc<BTreeMap<u32, String>>,
    last_number: Arc<AtomicU32>,
}

impl<const VIEW: u8> State for Texts<VIEW> {
    type Command = String;
    type Answer = u32;
    type Query = ();
    type Reply = usize;

    fn apply(&mut self, text: String) -> u32 {
        let number = self.last_number.fetch_add(1, Ordering::SeqCst);
        Arc::make_mut(&mut self.by_number).insert(number, text);
        number
    }

    fn query(&self, (): ()) -> usize {
        self.by_number.len()
    }

    fn frozen_view(&self) -> Option<Self> {
        let last_number = match VIEW {
            SHARES_A_PART => self.last_number.clone(),
            FORGETS_A_PART => Arc::default(),
            _ => Arc::new(self.last_number.load(Ordering::SeqCst).into()),
        };
        Some(Texts { by_number: self.by_number.clone(), last_number })
    }
}

fn verdict<const VIEW: u8>() -> Option<Cause> {
    let check = Check::<Texts<VIEW>>::new("[a-c]", Just(())).seed(1).regressions(None);
    let finding = check.runs_alone(20).longest_run(40).cluster_runs(1).run().err()?;
    println!("{finding}");
    Some(finding.cause)
}

#[test]
fn the_check_finds_a_frozen_view_that_shares_or_forgets_a_part() {
    assert_eq!(verdict::<RIGHT>(), None);
    assert_eq!(
        [verdict::<SHARES_A_PART>(), verdict::<FORGETS_A_PART>()],
        [Some(Cause::Snapshot); 2]
    );
}

#[test]
fn a_watch_shows_how_far_a_snapshot_is_received_and_restored() {
    let site = Site::of(1);
    let first = site.start::<Texts<RIGHT>>(1);
    block_on(first.submit("x".repeat(1 << 20))).unwrap();
    let index = block_on(first.snapshot()).unwrap();
    wait_for("the compaction", || {
        block_on(first.node().status()).filter(|it| it.snapshot_index == index)
    });
    drop(first);
    // After a restart, no recent growth of the log speeds the snapshot up.
    let slow = |id| site.config(id).tune(|it| it.bounds.snapshot_rate = 16 << 10);
    let [_first, second] = [1, 2].map(|id| Service::<Texts<RIGHT>>::start(slow(id)).unwrap());
    let (mut watch, mut seen) = (second.watch(), Vec::new());
    std::thread::scope(|scope| {
        scope.spawn(|| block_on(second.join(WAIT_TIMEOUT)).inspect_err(|_| drop(second.stop())));
        let end = block_on(watch.until(|it| {
            seen.extend(it.restore);
            it.applied >= index
        }));
        assert_eq!(end.unwrap().restore, None);
    });
    assert!(seen.iter().any(|it| (1..it.total_bytes).contains(&it.received_bytes)), "{seen:?}");
    assert!(seen.iter().any(|it| (1..it.total_bytes).contains(&it.restored_bytes)), "{seen:?}");
}

/// A command adds a text of the given length, and the answer is the start of that text.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Padding(Vec<String>);

impl State for Padding {
    type Command = usize;
    type Answer = String;
    type Query = ();
    type Reply = Vec<usize>;

    fn apply(&mut self, length: usize) -> String {
        self.0.push("x".repeat(length));
        "x".repeat(length.min(1 << 20))
    }

    fn query(&self, (): ()) -> Vec<usize> {
        self.0.iter().map(String::len).collect()
    }
}

#[test]
fn a_state_that_is_large_enough_to_prepare_its_snapshots_survives_a_restart() {
    let (site, lengths) = (Site::initialized(1), vec![17 << 20, 1]);
    let config = site.config(1).tune(|it| it.bounds.snapshot_rate = 1 << 30);
    let server = Service::<Padding>::start(config).unwrap();
    // The first snapshot shows that the state is large, so the second one is prepared.
    for &length in &lengths {
        block_on(server.submit(length)).unwrap();
        let index = block_on(server.snapshot()).unwrap();
        wait_for("the compaction", || {
            block_on(server.node().status()).filter(|it| it.snapshot_index == index)
        });
    }
    drop(server);
    assert_eq!(block_on(site.start::<Padding>(1).query(())), Ok(lengths));
}

#[test]
fn a_command_whose_answer_was_displaced_by_later_ones_is_still_not_applied_again() {
    let site = Site::initialized(1);
    let config = site.config(1).memory_budget(Bounds::LEAST_MEMORY_BUDGET);
    let server = Service::<Padding>::start(config).unwrap();
    let submit =
        |name: usize| block_on(server.submit_as(name.to_string(), 1 << 20)).map(|it| it.len());
    for name in 0..9 {
        assert_eq!(submit(name), Ok(1 << 20));
    }
    assert_eq!([0, 8].map(submit), [Err(CallError::AnswerLost), Ok(1 << 20)]);
    assert_eq!(block_on(server.query(())).unwrap().len(), 9);
}
