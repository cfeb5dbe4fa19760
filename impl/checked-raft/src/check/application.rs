//! The state under test as an application of the testbed: behind sessions and a router, as in a [`Service`](crate::Service).

use std::collections::BTreeMap;
use std::collections::btree_map::Entry as Place;
use std::io::Read;
use std::marker::PhantomData;
use std::sync::{Arc, Mutex};

use raft_core::{Bytes, Entry, Index, NodeId, Payload};
use raft_node::startup::start_with_sessions;
use raft_node::{Locked as _, SnapshotView, StateMachine};
use raft_testbed::application::{Application, Start};
use raft_testbed::failure::Failure;
use raft_testbed::routed::Routed;
use raft_testbed::server::{Running, startup};

use super::folder::Folder;
use super::instance::reply;
use super::shown::Shown;
use super::step::Checkable;

/// The entries that state machines were given. Each command has the number of its step.
pub(super) type Given = BTreeMap<Index, (Option<usize>, Entry)>;

/// Returns a command with the number of its step before it, which [`Spy`] takes away.
pub(super) fn numbered(step: usize, command: &Bytes) -> Bytes {
    [&step.to_le_bytes()[..], command.as_slice()].concat().into()
}

pub(super) struct Tested<S> {
    pub(super) given: Arc<Mutex<Given>>,
    folders: BTreeMap<NodeId, Folder>,
    remembered: usize,
    state: PhantomData<S>,
}

/// The state machine of a process, without its sessions.
pub(super) struct Machine<S: Checkable> {
    pub(super) inner: Arc<Mutex<Box<dyn StateMachine>>>,
    pub(super) reader: S::Reader,
}

impl<S: Checkable> Application for Tested<S> {
    type Machine = Machine<S>;
    type Reference = ();
    type Frontend = Routed;
    type Query = S::Query;
    type Reply = (Index, Shown);

    fn new(_: u64, sessions: u64) -> Result<Self, Failure> {
        let (given, folders) = Default::default();
        Ok(Tested { given, folders, remembered: sessions.try_into()?, state: PhantomData })
    }

    fn start(&mut self, start: Start<'_>) -> Result<(Running<Machine<S>>, Routed), Failure> {
        let Start { setup, disk, now, seed, observer } = start;
        let (inner, reader) = S::open(self.folders.entry(setup.id).or_default().directory(disk)?)?;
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

    fn query(machine: &Machine<S>, query: &S::Query) -> Result<(Index, Shown), Failure> {
        Ok((machine.inner.locked().applied(), reply::<S>(&machine.reader, query)?))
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
                let (number, command) = bytes.as_slice().split_first_chunk().ok_or("no number")?;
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
