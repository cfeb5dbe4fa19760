//! The schedules of a node's threads, explored by shuttle.
//!
//! A real node of one server runs from its start to its end, with its event loop, its standby thread and all workers.
//! Shuttle picks the thread that runs after each lock, message, sync and call of the state machine: at random, and by
//! priorities with three changes (PCT). These are samples of the schedules, and no proof.

mod memory;
mod witness;

use std::sync::Arc;
use std::time::Duration;

use raft_core::{Bytes, NodeId};
use raft_node_core::decisions::replica::timers::Timing;
use raft_node_core::storage::directory::Directory;
use raft_node_core::{CallError, NodeError};
use raft_testing::by_tier;
use shuttle::rand::RngCore as _;
use shuttle::scheduler::{PctScheduler, RandomScheduler};
use shuttle::{Config, MaxSteps, Runner};

use super::running_node::{RunningNode, identity};
use crate::interface::handle::NodeHandle;
use crate::interface::options::Options;
use crate::threads::explored::{self, Thread, block_on, until};
use memory::Memory;
use witness::{Call, Counts, Trouble, Witness};

/// Runs a scenario under many schedules. One that does not end has a deadlock.
fn explore(weight: usize, scenario: fn()) {
    let schedules = weight * by_tier([25, 150, 3000]);
    let seed = 1 + raft_testing::seed();
    let mut config = Config::new();
    config.max_steps = MaxSteps::FailAfter(400_000);
    let run = move || {
        // With a short tick, jobs run inline. With a long one, the standby thread takes over.
        explored::begin(Duration::from_micros(pick(&[20, 100, 400])));
        scenario();
    };
    Runner::new(RandomScheduler::new_from_seed(seed, schedules), config.clone()).run(run);
    Runner::new(PctScheduler::new_from_seed(seed, 4, schedules), config).run(run);
}

fn pick<T: Copy>(values: &[T]) -> T {
    values[shuttle::rand::thread_rng().next_u32() as usize % values.len()]
}

/// The data and the state machine of a server, across its starts.
struct Server {
    memory: Memory,
    witness: Witness,
}

fn options() -> Options {
    let (id, address) = (NodeId(1), "127.0.0.1:0");
    let founders = [(id, address.to_owned())].into();
    let mut options = Options::new("test", id, founders, address.parse().unwrap(), "".into());
    // Timeouts that leave nothing to chance.
    let election_min = Duration::from_millis(10);
    let election_max = election_min + Duration::from_nanos(1);
    options.timing = Timing { election_min, election_max, heartbeat: election_min / 2 };
    options.bounds.snapshot_rate = u64::MAX;
    // A request that is forgotten must not end by its time limit.
    options.bounds.request_timeout = Duration::from_hours(1);
    options
}

impl Server {
    fn new() -> Server {
        let server = Server { memory: Memory::default(), witness: Witness::default() };
        raft_node_core::startup::create(&server.directory(), &identity(&options()), 1).unwrap();
        server
    }

    fn directory(&self) -> Arc<dyn Directory> {
        Arc::new(self.memory.clone())
    }

    fn try_start(&self) -> Result<RunningNode, NodeError> {
        let mut notes = self.witness.notes();
        (notes.memory, notes.sprung) = (notes.disk, None);
        drop(notes);
        RunningNode::start(
            Options { directory: Some(self.directory()), ..options() },
            Box::new(self.witness.clone()),
        )
    }

    /// Starts it, and returns when it leads and has applied its log.
    fn start(&self) -> RunningNode {
        let node = self.try_start().unwrap();
        block_on(node.handle.follower_read_barrier()).unwrap();
        node
    }

    /// Asserts what holds after every end, and that a new start has between `min` and `max` commands.
    fn assert_ended_well(&self, min: u8, max: u8) {
        assert!(!self.witness.is_held(), "the node still has the state machine or a view");
        assert!(!self.memory.is_locked(), "the node still has its files");
        let mut notes = self.witness.notes();
        assert_eq!(notes.disk.begun, notes.disk.ended, "half a command is on the disk");
        (notes.trap, notes.is_endless) = (None, false);
        drop(notes);
        drop(self.start());
        let notes = self.witness.notes();
        let Counts { begun, ended, .. } = notes.memory;
        assert!(begun == ended && (min..=max).contains(&ended), "{notes:?} after {min} answers");
        assert_eq!(notes.complaints, [""; 0]);
    }
}

const COMMANDS: u8 = 4;

/// Starts two clients and an operator. Each returns the number of its commands that were answered.
fn users(handle: &NodeHandle) -> Vec<Thread<u8>> {
    let client = |handle: NodeHandle| {
        let command = move |_| u8::from(block_on(handle.propose(Bytes::from("add"))).is_ok());
        Thread::start(move || (0..COMMANDS / 2).map(command).sum())
    };
    let operator = handle.clone();
    let operate = move || {
        for _ in 0..3 {
            match pick(&[0, 0, 1, 2, 3]) {
                0 => drop(block_on(operator.snapshot())),
                1 => operator.compare_states(),
                2 => operator.sync_state(),
                _ => drop(block_on(operator.follower_read_barrier())),
            }
            block_on(operator.status());
        }
        0
    };
    vec![client(handle.clone()), client(handle.clone()), Thread::start(operate)]
}

fn answered(users: Vec<Thread<u8>>) -> u8 {
    users.into_iter().map(|user| user.join().unwrap()).sum()
}

fn wait_a_little() {
    wait(pick(&[0, 1, 3, 10]));
}

fn wait(milliseconds: u64) {
    let end = explored::now() + Duration::from_millis(milliseconds);
    until(|| (explored::now() >= end).then_some(()));
}

fn any_trap(troubles: &[Trouble]) -> (Call, Trouble, u32) {
    use Call::{Applied, Apply, Index, Snapshot, Sync, WriteTo};
    match (pick(&[Applied, Apply, Apply, Snapshot, Sync, Index, WriteTo]), pick(troubles)) {
        (call @ (Applied | Index), Trouble::Fails) => (call, Trouble::Panics, pick(&[0, 2])),
        (call @ (Applied | Apply), trouble) => (call, trouble, pick(&[0, 1, 2, 3])),
        (call, trouble) => (call, trouble, 0),
    }
}

#[test]
fn a_stop_at_any_moment_answers_every_request_and_stores_the_state() {
    explore(1, || {
        let server = Server::new();
        let node = server.start();
        let users = users(&node.handle);
        wait_a_little();
        let limit = explored::now() + 3 * options().timing.election_max;
        block_on(node.handle.shutdown());
        node.join().unwrap();
        let was_in_time = explored::now() < limit;
        assert!(!server.witness.is_held(), "a thread has outlived the join");
        let (notes, answered) = (server.witness.notes().memory, answered(users));
        assert_eq!(server.witness.notes().disk, notes, "a clean end syncs the state");
        // Only at its time limit may a node leave a command in its log without an answer.
        server.assert_ended_well(answered, if was_in_time { answered } else { COMMANDS });
    });
}

#[test]
fn the_last_handle_ends_the_node_whoever_drops_it() {
    explore(1, || {
        let server = Server::new();
        let node = server.start();
        let users = users(&node.handle);
        wait_a_little();
        drop(node);
        assert_eq!(answered(users), COMMANDS);
        server.assert_ended_well(COMMANDS, COMMANDS);
    });
}

#[test]
fn a_node_can_end_at_any_moment_of_its_start() {
    explore(1, || {
        let server = Server::new();
        let node = server.try_start().unwrap();
        wait_a_little();
        drop(node);
        server.assert_ended_well(0, 0);
    });
}

#[test]
fn a_failure_or_panic_at_any_call_is_the_last_call_and_the_result_of_the_node() {
    explore(6, || {
        let server = Server::new();
        let node = server.start();
        server.witness.notes().trap = Some(any_trap(&[Trouble::Fails, Trouble::Panics]));
        let answered = answered(users(&node.handle));
        let sprung = server.witness.notes().sprung;
        // A view that fails has only read.
        if sprung.is_some_and(|it| it != (Call::WriteTo, Trouble::Fails)) {
            let end = node.join().expect_err("the node has hidden a failure");
            assert!(end.to_string().contains("a passing fault"), "{end}");
        } else {
            block_on(node.handle.shutdown());
            let (end, sprung) = (node.join(), server.witness.notes().sprung);
            assert!(
                end.is_err() || !matches!(sprung, Some((_, Trouble::Panics))),
                "a panic is hidden"
            );
        }
        server.assert_ended_well(answered, COMMANDS);
    });
}

#[test]
fn a_node_answers_while_any_call_hangs_and_keeps_its_files_until_that_returns() {
    explore(3, || {
        let server = Server::new();
        let node = server.start();
        // After a while without work, the standby thread sleeps.
        wait(pick(&[0, 30]));
        server.witness.notes().trap = Some(any_trap(&[Trouble::Hangs]));
        let users = users(&node.handle);
        let hangs = || server.witness.notes().hangs;
        until(|| (hangs() || users.iter().all(Thread::is_finished)).then_some(()));
        server.witness.notes().trap = None;
        assert!(block_on(node.handle.status()).is_some());
        block_on(node.handle.shutdown());
        let end = Thread::start(move || node.join());
        if hangs() {
            wait_a_little();
            assert!(server.memory.is_locked() && !end.is_finished(), "the node ends during a call");
        }
        server.witness.notes().hangs = false;
        end.join().unwrap().unwrap();
        server.assert_ended_well(answered(users), COMMANDS);
    });
}

#[test]
fn the_end_of_a_node_ends_a_snapshot_that_would_go_on_for_ever() {
    explore(1, || {
        let server = Server::new();
        let node = server.start();
        server.witness.notes().is_endless = true;
        block_on(node.handle.take_snapshot());
        wait_a_little();
        drop(node);
        server.assert_ended_well(0, 0);
    });
}

#[test]
fn the_call_for_a_snapshot_has_its_outcome() {
    explore(1, || {
        let server = Server::new();
        let node = server.start();
        block_on(node.handle.propose(Bytes::from("add"))).unwrap();
        server.witness.notes().trap = Some((Call::WriteTo, Trouble::Fails, 0));
        let failure = CallError::Snapshot("a passing fault".to_owned());
        assert_eq!(block_on(node.handle.snapshot()), Err(failure));
        let applied = server.witness.notes().memory.applied;
        assert_eq!(block_on(node.handle.snapshot()), Ok(applied));
        let files = server.memory.make_directory("snapshots").unwrap().list().unwrap();
        assert!(files.iter().any(|name| name.parse::<raft_node_core::SnapshotName>().is_ok()));
    });
}

#[test]
fn a_start_whose_restore_fails_stores_nothing_and_leaves_the_data_to_the_next() {
    explore(1, || {
        let server = Server::new();
        let node = server.start();
        block_on(node.handle.propose(Bytes::from("add"))).unwrap();
        let index = block_on(node.handle.snapshot()).unwrap();
        while block_on(node.handle.status()).unwrap().snapshot_index < index {
            wait_a_little();
        }
        drop(node);
        let mut notes = server.witness.notes();
        (notes.disk, notes.trap) = (Counts::default(), Some((Call::Restore, Trouble::Fails, 0)));
        drop(notes);
        server.try_start().unwrap_err();
        server.assert_ended_well(1, 1);
    });
}
