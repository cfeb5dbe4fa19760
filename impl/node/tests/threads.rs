//! The threads of a running node: no work counts as done before the thread that does it has reported it.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::path::PathBuf;
use std::sync::{Arc, Condvar, Mutex};
use std::time::Duration;

use raft_core::{
    AppendEntries, Bytes, Entry, Index, LogPosition, Membership, Message, NodeId, Payload,
    ReadRound, Term,
};
use raft_node::{NodeError, Options, RunningNode, SnapshotView, StateMachine, StateMachineError};
use raft_node_core::messages::wire::{self, Frame, Hello, Purpose};
use raft_node_core::storage::directory::{Directory, File, OsDirectory, RandomAccessFile};
use raft_node_core::storage::{ACKNOWLEDGED_FILE, LOG_FILES};

use crate::support::single_server;

/// A gate. While it is closed, the syncs of the log wait.
#[derive(Debug, Default)]
struct Gate {
    state: Mutex<GateState>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct GateState {
    closed: bool,
    waiting: usize,
}

impl Gate {
    fn set_closed(&self, closed: bool) {
        self.state.lock().unwrap().closed = closed;
        self.changed.notify_all();
    }

    fn pass(&self) {
        let mut state = self.state.lock().unwrap();
        state.waiting += 1;
        self.changed.notify_all();
        state = self.changed.wait_while(state, |state| state.closed).unwrap();
        state.waiting -= 1;
    }

    fn wait_for_somebody(&self) {
        let state = self.state.lock().unwrap();
        let waited = self
            .changed
            .wait_timeout_while(state, raft_testing::WAIT_TIMEOUT, |state| state.waiting == 0);
        assert!(!waited.unwrap().1.timed_out(), "nobody came to the gate");
    }
}

/// A directory with such a gate before each sync of some files.
#[derive(Debug)]
struct Gated {
    inner: Arc<dyn Directory>,
    files: &'static [&'static str],
    gate: Arc<Gate>,
}

#[derive(Debug)]
struct GatedFile {
    inner: File,
    gate: Arc<Gate>,
}

impl RandomAccessFile for GatedFile {
    fn len(&self) -> io::Result<u64> {
        self.inner.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.inner.read(offset, out)
    }

    fn set_len(&self, length: u64) -> io::Result<()> {
        self.inner.set_len(length)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.gate.pass();
        self.inner.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.inner.write(offset, data)
    }
}

impl Directory for Gated {
    fn open_alone(&self, name: &str) -> io::Result<File> {
        let inner = self.inner.open_alone(name)?;
        if !self.files.contains(&name) {
            return Ok(inner);
        }
        Ok(Box::new(GatedFile { inner, gate: self.gate.clone() }))
    }

    fn open(&self, name: &str) -> io::Result<File> {
        self.inner.open(name)
    }

    fn create(&self, name: &str) -> io::Result<File> {
        self.inner.create(name)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.inner.rename(from, to)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.inner.remove(name)
    }

    fn list(&self) -> io::Result<Vec<String>> {
        self.inner.list()
    }

    fn sync(&self) -> io::Result<()> {
        self.inner.sync()
    }

    fn make_directory(&self, name: &str) -> io::Result<Arc<dyn Directory>> {
        self.inner.make_directory(name)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.inner.path(name)
    }
}

/// A state machine that answers each command with the command itself, when it has passed a gate.
#[derive(Default)]
struct Echo(Index, Arc<Gate>);

impl StateMachine for Echo {
    fn applied(&self) -> Index {
        self.0
    }

    fn apply(&mut self, first: Index, entries: &[Entry]) -> Result<Vec<Bytes>, StateMachineError> {
        self.1.pass();
        self.0 = first.prev().plus(entries.len());
        let answer = |entry: &Entry| match &entry.payload {
            raft_core::Payload::Command(command) => command.clone(),
            _ => Bytes::empty(),
        };
        Ok(entries.iter().map(answer).collect())
    }

    fn snapshot(&self) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        Ok(Box::new(EchoView(self.0)))
    }

    fn restore(&mut self, index: Index, _: &mut dyn Read) -> Result<(), StateMachineError> {
        self.0 = index;
        Ok(())
    }

    fn sync(&mut self) -> Result<(), StateMachineError> {
        Ok(())
    }
}

struct EchoView(Index);

impl SnapshotView for EchoView {
    fn index(&self) -> Index {
        self.0
    }

    fn write_to(&self, _: &mut dyn Write) -> Result<(), StateMachineError> {
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_is_neither_durable_nor_answered_while_the_disk_is_still_busy_with_it() {
    let place = tempfile::tempdir().unwrap();
    let gate = Arc::<Gate>::default();
    let inner = OsDirectory::at(place.path()).unwrap();
    let directory: Arc<dyn Directory> =
        Arc::new(Gated { inner, files: &LOG_FILES, gate: gate.clone() });
    let mut options = single_server(place.path());
    options.directory = Some(directory);
    let node = RunningNode::start(options, Box::new(Echo::default())).unwrap();
    // Wait until the server leads.
    while node.handle.propose(Bytes::from("first")).await.is_err() {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }

    gate.set_closed(true);
    let handle = node.handle.clone();
    let proposing = tokio::spawn(async move { handle.propose(Bytes::from("second")).await });
    let watched = gate.clone();
    tokio::task::spawn_blocking(move || watched.wait_for_somebody()).await.unwrap();
    let status = node.handle.status().await.unwrap();
    assert_eq!(status.durable_index.next(), status.last_index, "{status:?}");
    assert!(status.commit_index < status.last_index, "{status:?}");
    assert!(!proposing.is_finished());

    gate.set_closed(false);
    assert_eq!(proposing.await.unwrap(), Ok(Bytes::from("second")));
    node.handle.shutdown().await;
    node.join().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_is_synced_soon_after_an_answer_and_if_strict_before_it() {
    for is_strict in [false, true] {
        let (place, gate) = (tempfile::tempdir().unwrap(), Arc::<Gate>::default());
        let inner = OsDirectory::at(place.path()).unwrap();
        let directory: Arc<dyn Directory> =
            Arc::new(Gated { inner, files: &[ACKNOWLEDGED_FILE], gate: gate.clone() });
        let mut options = single_server(place.path());
        (options.directory, options.strict_durability) = (Some(directory), is_strict);
        let node = RunningNode::start(options, Box::new(Echo::default())).unwrap();
        while node.handle.propose(Bytes::from("first")).await.is_err() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }

        gate.set_closed(true);
        let limit = if is_strict { Duration::from_millis(300) } else { raft_testing::WAIT_TIMEOUT };
        let answer = tokio::time::timeout(limit, node.handle.propose(Bytes::from("second"))).await;
        assert_eq!(answer.is_err(), is_strict, "{answer:?}");
        gate.wait_for_somebody();
        gate.set_closed(false);
        node.handle.shutdown().await;
        node.join().unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_answers_while_a_state_machine_that_was_quick_hangs() {
    let place = tempfile::tempdir().unwrap();
    let options = single_server(place.path());
    let gate = Arc::<Gate>::default();
    gate.set_closed(true);
    let node = RunningNode::start(options, Box::new(Echo(Index::ZERO, gate.clone()))).unwrap();
    gate.wait_for_somebody();
    let status = tokio::time::timeout(raft_testing::WAIT_TIMEOUT, node.handle.status()).await;
    assert_eq!(status.unwrap().unwrap().applied_index, Index::ZERO);
    gate.set_closed(false);
    node.handle.shutdown().await;
    node.join().unwrap();
}

/// With an empty list in the place of the one that it cannot read, it would let removed servers come back.
#[tokio::test]
async fn a_node_whose_leader_sends_members_in_an_unknown_format_stops_and_says_so() {
    let place = tempfile::tempdir().unwrap();
    let [one, two] = [1, 2].map(NodeId);
    let addresses = raft_testing::Ports::for_this_thread(2);
    let founders: BTreeMap<_, _> = [one, two].into_iter().zip(addresses).collect();
    // The real n2 answers the inquiries about the server in whose name the test speaks.
    let [(node, _), (_leader, disk)] = [one, two].map(|id| {
        let (address, data) = (founders[&id].parse().unwrap(), place.path().join(id.to_string()));
        let options = Options::new("test", id, founders.clone(), address, data);
        RunningNode::create_data(&options).unwrap();
        let disk = RunningNode::stored_identity(&options).unwrap().unwrap().disk;
        (RunningNode::start(options, Box::new(Echo::default())).unwrap(), disk)
    });

    let hello = Hello {
        cluster: "test".to_owned(),
        from: two,
        to: one,
        address: founders[&two].clone(),
        founders: [one, two].into(),
        backup: None,
        disk,
        purpose: Purpose::Messages,
    };
    let context = Bytes::from("of a later release");
    let membership = Membership { context, ..Membership::of_voters([one, two].into()) };
    let term = Term(100);
    let append = AppendEntries {
        term,
        prev_log: LogPosition::default(),
        entries: vec![Entry { term, payload: Payload::Membership(Arc::new(membership)) }],
        leader_commit: Index(0),
        read_round: ReadRound(0),
    };
    let mut frames = Vec::new();
    wire::encode(&Frame::Hello(hello), &mut frames);
    wire::encode(&Frame::Raft(Message::AppendEntries(append)), &mut frames);
    // The real n2 may replace this connection by its own. A closed port means that n1 has stopped.
    raft_testing::wait_for("the end of n1", || {
        let Ok(mut stream) = TcpStream::connect(node.address) else { return Some(()) };
        stream.write_all(&frames).ok()?;
        stream.read_to_end(&mut Vec::new()).ok();
        None
    });

    tokio::time::timeout(raft_testing::WAIT_TIMEOUT, node.handle.ended()).await.expect("it stops");
    assert!(matches!(node.join(), Err(NodeError::UnknownMembers)));
}
