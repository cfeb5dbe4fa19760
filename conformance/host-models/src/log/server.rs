//! A server that consists of its storage alone, and what it has promised to keep.

use std::io::{Read, Write as IoWrite};

use raft_core::{
    Bytes, Config, Entry, Index, LeaderStability, Limits, LogPosition, LogWrite, Mark, NodeId,
    Payload, PersistentState, Snapshot, VoteRecord, Write,
};
use raft_node_core::startup::{self, Started, Startup};
use raft_node_core::storage::log_store::{Identity, Sizes};
use raft_node_core::{NodeError, SnapshotView, StateMachine, StateMachineError};
use raft_testbed::disk::{Disk, Fault};

use super::image::{HEALTHY, inflict};
use super::step::{Call, Step};

const OWN: NodeId = NodeId(1);

/// With these, every compaction begins the other file, and each step writes little of it.
const SIZES: Sizes = Sizes { growth: (512, 512), part: 512, worthwhile: 512 };

/// A state machine that is nothing but its index.
#[derive(Clone, Copy)]
struct Applied(Index);

impl StateMachine for Applied {
    fn applied(&self) -> Index {
        self.0
    }

    fn apply(&mut self, _: Index, entries: &[Entry]) -> Result<Vec<Bytes>, StateMachineError> {
        self.0 = self.0.plus(entries.len());
        Ok(vec![Bytes::default(); entries.len()])
    }

    fn snapshot(&self) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        Ok(Box::new(*self))
    }

    fn restore(&mut self, index: Index, _: &mut dyn Read) -> Result<(), StateMachineError> {
        self.0 = index;
        Ok(())
    }

    fn sync(&mut self) -> Result<(), StateMachineError> {
        Ok(())
    }
}

impl SnapshotView for Applied {
    fn index(&self) -> Index {
        self.0
    }

    fn write_to(&self, out: &mut dyn IoWrite) -> Result<(), StateMachineError> {
        Ok(out.write_all(SNAPSHOT)?)
    }
}

/// The contents of every snapshot.
pub(super) const SNAPSHOT: &[u8] = b"state";

/// What the next start may find.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Promise {
    /// Whether the data was reported as created.
    pub(super) exists: bool,
    /// The state that was last reported durable, or that a start has returned.
    pub(super) acknowledged: PersistentState,
    /// The state after a transaction that has not returned.
    pub(super) in_flight: Option<PersistentState>,
    /// The states since `acknowledged` was last known to be synced. Only a power loss and damage together may leave one.
    pub(super) window: Vec<PersistentState>,
    /// The states that were in flight, and that a start has not found.
    pub(super) discarded: Vec<PersistentState>,
    /// Whether there is damage that no scrub has seen.
    pub(super) is_damaged: bool,
    /// Each start has another seed.
    starts: u8,
}

pub(super) struct Server {
    pub(super) disk: Disk,
    pub(super) promise: Promise,
    /// Each promise of the latest step, with the number of the disk operation from which it holds.
    pub(super) timeline: Vec<(u64, Promise)>,
    pub(super) running: Option<Started>,
    is_strict: bool,
}

pub(super) fn identity(founder: NodeId) -> Identity {
    Identity {
        cluster: "model".to_owned(),
        node: OWN,
        founders: [founder].into(),
        backup: None,
        disk: 1,
    }
}

/// Does what a server with existing data does at its start.
pub(super) fn start(disk: &Disk, seed: u64) -> Result<Started, NodeError> {
    let config = Config::new(OWN, [OWN].into(), Limits::default(), LeaderStability::default());
    let startup = Startup {
        identity: identity(OWN),
        config,
        snapshot_rate: u64::MAX,
        log_sizes: SIZES,
        seed,
    };
    startup::check_identity(&disk.root(), &startup.identity)?;
    startup::start(&disk.root(), &startup, Box::new(Applied(Index::ZERO)))
}

impl Server {
    pub(super) fn new(disk: Disk, promise: Promise, is_strict: bool) -> Server {
        Server { disk, promise, timeline: Vec::new(), running: None, is_strict }
    }

    /// A server whose call fails stops.
    pub(super) fn take(&mut self, step: &Step) {
        self.timeline.clear();
        self.promise(|_| ());
        let (call, fault) = match step {
            Step::Call(call) => (*call, None),
            Step::Failing(call, number) => (*call, Some(Fault::Once(*number as u64))),
            Step::Damage(damage) => {
                inflict(&self.disk, damage).expect(HEALTHY);
                return self.promise(|it| it.is_damaged = true);
            }
        };
        self.disk.fail(fault);
        if self.call(call).is_none() || call == Call::Stop {
            self.running = None;
        }
        self.disk.fail(None);
    }

    fn promise(&mut self, change: impl FnOnce(&mut Promise)) {
        change(&mut self.promise);
        self.timeline.push((self.disk.operations(), self.promise.clone()));
    }

    fn call(&mut self, call: Call) -> Option<()> {
        if call == Call::Start {
            return self.start();
        }
        let (PersistentState { current_term, log, .. }, life) =
            (&self.promise.acknowledged, self.promise.starts);
        let (term, base, last) = (current_term.next(), log.base(), log.last());
        let append = |padding| {
            let payload = Payload::Command([vec![life], vec![7; padding]].concat().into());
            let log = Some(LogWrite::Append {
                first: last.index.next(),
                entries: vec![Entry { term, payload }],
            });
            Write { vote: Some(VoteRecord::new(term, Some(OWN))), log }
        };
        let store = &mut self.running.as_mut()?.log;
        match call {
            Call::Vote => self.commit(vec![append(0)])?,
            Call::Append => self.commit(vec![append(600)])?,
            Call::Overwrite => self.commit(vec![append(1), append(2)])?,
            Call::Compact => {
                let first =
                    LogPosition { term: log.entries().first()?.term, index: base.index.next() };
                self.snapshot(first, LogWrite::Compact)?;
            }
            Call::Install => {
                self.snapshot(LogPosition { term, index: last.index.plus(2) }, LogWrite::Install)?;
            }
            Call::Idle => drop(store.reclaim_space().ok()? || store.reclaim_space().ok()?),
            Call::Scrub => {
                let (directory, mut extents) = (self.disk.root(), store.extents());
                extents.retain(|it| it.is_damaged(&*directory, &|| true));
                let scrubbed = store.repair(&*directory, &extents).ok()?;
                assert!(
                    scrubbed.files.is_empty() || self.promise.is_damaged,
                    "a false alarm: {scrubbed:?}"
                );
                self.promise(|it| it.is_damaged &= scrubbed.obstacle.is_some());
            }
            Call::Sync => store.acknowledged_file().sync().ok()?,
            Call::Stop | Call::Start => store.close().ok()?,
        }
        if matches!(call, Call::Sync | Call::Stop) {
            self.promise(|it| it.window.clear());
        }
        Some(())
    }

    fn start(&mut self) -> Option<()> {
        self.running = None;
        self.promise(|it| it.starts += 1);
        let seed = u64::from(self.promise.starts) << 32;
        if !self.promise.exists {
            // `startup::create` does this and opens the log, but with the file sizes of production.
            startup::open_files(&*self.disk.root()).ok()?;
            self.promise(|it| it.exists = true);
        }
        let started = self.running.insert(start(&self.disk, seed).ok()?);
        started.log.set_strict(self.is_strict);
        let found = started.state.clone();
        self.promise(|it| {
            it.discarded.extend(it.in_flight.take().filter(|state| *state != found));
            (it.acknowledged, it.window) = (found, Vec::new());
        });
        Some(())
    }

    fn commit(&mut self, writes: Vec<Write>) -> Option<()> {
        let (mut next, is_strict) = (self.promise.acknowledged.clone(), self.is_strict);
        for write in &writes {
            next.write(write);
        }
        self.promise(|it| it.in_flight = Some(next.clone()));
        self.running.as_mut()?.log.commit_up_to(Mark::default(), writes).ok()?;
        self.promise(|it| {
            let earlier = std::mem::replace(&mut it.acknowledged, next);
            it.window.extend((!is_strict).then_some(earlier));
            it.in_flight = None;
        });
        Some(())
    }

    fn snapshot(&mut self, at: LogPosition, write: fn(Snapshot) -> LogWrite) -> Option<()> {
        let snapshots = self.running.as_ref()?.snapshots.clone();
        let name = snapshots.store(&Applied(at.index), at.term).ok()?;
        let snapshot = Snapshot {
            last_included_index: at.index,
            last_included_term: at.term,
            handle: name.handle(),
            membership: None,
        };
        let is_new_term = at.term > self.promise.acknowledged.current_term;
        let vote = is_new_term.then_some(VoteRecord::new(at.term, None));
        self.commit(vec![Write { vote, log: Some(write(snapshot)) }])?;
        self.promise(|it| it.window.clear());
        snapshots.keep_only(name).ok()
    }
}
