//! The state under test as an application of the testbed: behind sessions and a router, as in a [`Service`](crate::Service).

use std::any::Any;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry as Place;
use std::convert::Infallible;
use std::io::Read;
use std::sync::{Arc, Mutex};

use raft_core::{Bytes, Entry, Index, NodeId, Payload};
use raft_node::{SnapshotView, StateMachine};
use raft_node_core::startup::start_with_sessions;
use raft_node_core::storage::directory::Directory;
use raft_node_core::threads::lock::Locked as _;
use raft_testbed::application::{Application, Start};
use raft_testbed::cluster::{Cluster, Options};
use raft_testbed::failure::Failure;
use raft_testbed::routed::Routed;
use raft_testbed::server::{Running, startup};

use super::folder::Folder;
use super::step::Checkable;
use super::subject::Subject;

/// The entries that state machines were given. Each command has the number of its step.
pub(super) type Given = BTreeMap<Index, (Option<usize>, Entry)>;

/// Returns a command with the number of its step before it, which [`Spy`] takes away.
pub(super) fn numbered(step: usize, command: &Bytes) -> Bytes {
    [&step.to_le_bytes()[..], command.as_slice()].concat().into()
}

/// Opens the state of a server in a directory. Returns its state machine and its reader.
type Opener = Box<
    dyn Fn(NodeId, Arc<dyn Directory>) -> Result<(Box<dyn StateMachine>, Box<dyn Any>), Failure>,
>;

/// It does not name the type of the state, so a test program compiles the simulation once for all its states.
pub(super) struct Tested {
    pub(super) given: Arc<Mutex<Given>>,
    folders: BTreeMap<NodeId, Folder>,
    remembered: usize,
    open: Opener,
}

/// The state machine of a process, without its sessions.
pub(super) struct Machine {
    pub(super) inner: Arc<Mutex<Box<dyn StateMachine>>>,
    reader: Box<dyn Any>,
}

impl Machine {
    pub(super) fn reader<S: Checkable>(&self) -> Result<&S::Reader, Failure> {
        Ok(self.reader.downcast_ref().ok_or("the cluster has another type of state")?)
    }
}

impl Tested {
    /// Starts a cluster of servers with the state `S`.
    pub(super) fn cluster<S: Checkable>(
        subject: &Subject<S>,
        options: Options,
    ) -> Result<Cluster<Tested>, Failure> {
        let typed = subject.open.clone();
        let open: Opener = Box::new(move |server, directory| {
            let (machine, reader) = typed(server.0, directory)?;
            Ok((machine, Box::new(reader)))
        });
        let (given, folders) = Default::default();
        let remembered = options.sessions.try_into()?;
        Cluster::with_application(Tested { given, folders, remembered, open }, options)
    }
}

impl Application for Tested {
    type Machine = Machine;
    type Reference = ();
    type Frontend = Routed;
    /// The caller knows the type of the state, and asks [`Machine::reader`].
    type Query = Infallible;
    type Reply = Infallible;

    fn new(_: u64, _: u64) -> Result<Self, Failure> {
        Err("only `Tested::cluster` knows the type of the state".into())
    }

    fn start(&mut self, start: Start<'_>) -> Result<(Running<Machine>, Routed), Failure> {
        let Start { setup, disk, now, seed, observer } = start;
        let (inner, reader) =
            (self.open)(setup.id, self.folders.entry(setup.id).or_default().directory(disk)?)?;
        let inner = Arc::new(Mutex::new(inner));
        let spy = Box::new(Spy { inner: inner.clone(), given: self.given.clone() });
        let directory = disk.root().directory("node")?;
        let started = start_with_sessions(&directory, &startup(setup, seed), spy, self.remembered)?;
        let running =
            Running::new(setup, started, Machine { inner, reader }, now, seed, Some(observer));
        Ok((running, Routed::new(setup, seed)))
    }

    fn crash(&mut self, id: NodeId) -> Result<(), Failure> {
        let folder = self.folders.entry(id).or_default();
        *folder = folder.after_kill()?;
        Ok(())
    }

    fn query(_: &Machine, query: &Infallible) -> Result<Infallible, Failure> {
        match *query {}
    }

    fn reference(&self, _: &[Entry]) {}
}

/// Notes what the sessions pass on.
struct Spy {
    inner: Arc<Mutex<Box<dyn StateMachine>>>,
    given: Arc<Mutex<Given>>,
}

impl StateMachine for Spy {
    fn applied(&self) -> Index {
        self.inner.locked().applied()
    }

    fn apply(&mut self, first: Index, entries: &[Entry]) -> Result<Vec<Bytes>, Failure> {
        let mut passed = entries.to_vec();
        for (index, entry) in (first.0..).map(Index).zip(&mut passed) {
            let mut step = None;
            if let Payload::Command(bytes) = &mut entry.payload {
                let (number, command) = bytes
                    .as_slice()
                    .split_first_chunk()
                    .ok_or("the test command lacks its step number")?;
                (step, *bytes) = (Some(usize::from_le_bytes(*number)), command.into());
            }
            match self.given.locked().entry(index) {
                Place::Vacant(place) => drop(place.insert((step, entry.clone()))),
                Place::Occupied(place) if place.get().0 == step => {}
                Place::Occupied(_) => {
                    return Err(
                        format!("the servers' sessions disagree about index {index}").into()
                    );
                }
            }
        }
        self.inner.locked().apply(first, &passed)
    }

    fn snapshot(&self) -> Result<Box<dyn SnapshotView>, Failure> {
        self.inner.locked().snapshot()
    }

    fn restore(&mut self, index: Index, data: &mut dyn Read) -> Result<(), Failure> {
        self.inner.locked().restore(index, data)
    }

    fn sync(&mut self) -> Result<(), Failure> {
        self.inner.locked().sync()
    }
}
