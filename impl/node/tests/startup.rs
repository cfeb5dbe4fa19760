//! A server starts as what it was: with its own data, and with a state that belongs to its log.

use std::collections::{BTreeMap, BTreeSet};
use std::net::TcpListener;
use std::path::PathBuf;
use std::sync::Arc;

use raft_core::{
    Config, Entry, Index, LeaderStability, Limits, LogWrite, Payload, Snapshot, Term, VoteRecord,
    Write,
};
use raft_node::{NodeError, Options, RunningNode};
use raft_node_core::apply::applier::ApplyError;
use raft_node_core::decisions::node_stepper::Task;
use raft_node_core::startup::{self, Started, Startup};
use raft_node_core::storage::SNAPSHOT_DIRECTORY;
use raft_node_core::storage::directory::{Directory, OsDirectory};
use raft_node_core::storage::log_store::{Identity, Sizes};
use tempfile::TempDir;

use crate::embedded::bank::{Accounts, Bank};
use crate::support::{ONE, TWO, single_server};

fn settings(home: &TempDir) -> (Arc<dyn Directory>, Startup) {
    let directory: Arc<dyn Directory> = OsDirectory::at(home.path()).unwrap();
    let founders = BTreeSet::from([ONE]);
    let config = Config::new(ONE, founders.clone(), Limits::default(), LeaderStability::off());
    let identity = Identity { cluster: "test".into(), node: ONE, founders, backup: None, disk: 1 };
    let log_sizes = Sizes::default();
    (directory, Startup { identity, config, snapshot_rate: u64::MAX, log_sizes, seed: 1 })
}

/// Starts server 1 without its threads. Its state machine has this on its disk.
fn start(home: &TempDir, disk: Accounts) -> (Started, Bank) {
    let ((directory, startup), bank) = (settings(home), Bank::default());
    bank.lock().disk = disk;
    (startup::start(&directory, &startup, bank.reopened()).unwrap(), bank)
}

fn commands(count: usize) -> Vec<Entry> {
    vec![Entry { term: Term(1), payload: Payload::Command("move".into()) }; count]
}

/// Returns the state after so many commands.
fn after(commands: u8) -> Accounts {
    let moved = 10 * i64::from(commands);
    Accounts { applied: Index(commands.into()), from: -moved, to: moved }
}

#[test]
fn a_server_whose_data_is_gone_does_not_start_as_a_new_one() {
    let home = tempfile::tempdir().unwrap();
    let options = single_server(home.path());
    assert!(matches!(RunningNode::create_data(&options), Err(NodeError::DataExists { .. })));
    std::fs::remove_dir_all(home.path()).unwrap();
    std::fs::create_dir(home.path()).unwrap();
    let started = RunningNode::start(options, Bank::default().reopened());
    assert!(matches!(started, Err(NodeError::NoData { .. })));
}

#[tokio::test]
async fn a_server_that_is_no_founder_starts_without_voters() {
    let (home, founder) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
    let founders = BTreeMap::from([(ONE, founder.local_addr().unwrap().to_string())]);
    let listen = ([127, 0, 0, 1], 0).into();
    let options = Options::new("test", TWO, founders, listen, home.path().to_owned());
    RunningNode::create_data(&options).unwrap();
    let node = RunningNode::start(options, Bank::default().reopened()).unwrap();
    assert_eq!(node.handle.status().await.unwrap().membership.members(), BTreeSet::new());
    node.handle.shutdown().await;
    node.join().unwrap();
}

#[test]
fn a_start_loads_the_snapshot_that_the_log_names_unless_the_state_has_more() {
    for (kept, expected) in [(0, 2), (1, 2), (2, 2), (3, 3)] {
        let home = tempfile::tempdir().unwrap();
        let (Started { mut log, snapshots, mut applier, .. }, _) = start(&home, after(0));
        let mut take_snapshot = |first| {
            applier.run(Task::Apply { first: Index(first), entries: commands(2) }).unwrap();
            snapshots.store(applier.view().unwrap().as_ref(), Term(1)).unwrap().handle()
        };
        // The process ends before its log names the second snapshot.
        let (handle, _) = (take_snapshot(1), take_snapshot(3));
        let (last_included_index, last_included_term) = (Index(2), Term(1));
        let base = Snapshot { last_included_index, last_included_term, handle, membership: None };
        let vote = Some(VoteRecord::new(Term(1), None));
        let append = LogWrite::Append { first: Index(1), entries: commands(4) };
        let writes = [append, LogWrite::Compact(base)]
            .map(|log| Write { vote: vote.clone(), log: Some(log) });
        log.commit(writes.to_vec()).unwrap();
        drop(log);

        let (started, bank) = start(&home, after(kept));
        assert_eq!(bank.lock().memory, after(expected), "it had kept {kept} entries");
        assert_eq!(started.node.last_applied, after(expected).applied);
    }
}

/// Leaves a log that builds on a damaged snapshot at index 2. Returns the file of an intact snapshot at index 1.
fn damage_the_base(home: &TempDir) -> PathBuf {
    let (Started { mut log, snapshots, mut applier, .. }, _) = start(home, after(0));
    let [older, base] = [1, 2].map(|index| {
        applier.run(Task::Apply { first: Index(index), entries: commands(1) }).unwrap();
        snapshots.store(applier.view().unwrap().as_ref(), Term(1)).unwrap()
    });
    let (last_included_index, last_included_term, handle) = (Index(2), Term(1), base.handle());
    let snapshot = Snapshot { last_included_index, last_included_term, handle, membership: None };
    let vote = Some(VoteRecord::new(Term(1), None));
    log.commit(vec![Write { vote, log: Some(LogWrite::Install(snapshot)) }]).unwrap();
    let [older, base] =
        [older, base].map(|it| home.path().join(SNAPSHOT_DIRECTORY).join(it.to_string()));
    let mut bytes = std::fs::read(&base).unwrap();
    bytes[0] ^= 1;
    std::fs::write(base, bytes).unwrap();
    older
}

#[test]
fn a_start_deletes_no_snapshot_in_favour_of_a_damaged_one() {
    let home = tempfile::tempdir().unwrap();
    let older = damage_the_base(&home);
    let (directory, settings) = settings(&home);
    let error = startup::start(&directory, &settings, Bank::default().reopened()).err();
    assert!(matches!(error, Some(NodeError::OpenSnapshot(_))), "{error:?}");
    assert!(older.exists());
}

#[test]
fn unreadable_sessions_in_a_damaged_snapshot_are_blamed_on_the_file() {
    let home = tempfile::tempdir().unwrap();
    damage_the_base(&home);
    let ((directory, settings), bank) = (settings(&home), Bank::default());
    bank.lock().disk = after(2);
    let error = startup::start_with_sessions(&directory, &settings, bank.reopened(), 10).err();
    assert!(matches!(error, Some(NodeError::OpenSnapshot(_))), "{error:?}");
}

#[test]
fn a_state_machine_that_is_not_where_its_task_ends_is_not_reported_as_done() {
    let home = tempfile::tempdir().unwrap();
    let (Started { mut applier, .. }, _) = start(&home, after(0));
    let done = applier.run(Task::Apply { first: Index(2), entries: commands(1) });
    assert!(matches!(done, Err(ApplyError::Contract { applied: Index(1), .. })), "{done:?}");
}

#[cfg(unix)]
#[test]
fn a_file_can_be_locked_again_at_once_while_the_program_starts_child_processes() {
    let home = tempfile::tempdir().unwrap();
    let directory = OsDirectory::at(home.path()).unwrap();
    let run = |_| std::process::Command::new("true").status().unwrap().success();
    let children = std::thread::spawn(move || (0..100).all(run));
    while !children.is_finished() {
        directory.open_alone("log").unwrap();
    }
    assert!(children.join().unwrap());
}
