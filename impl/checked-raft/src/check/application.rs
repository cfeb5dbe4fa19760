//! The state under test as an application of the testbed: behind sessions and a router, as in a [`Service`](crate::Service).

use std::collections::btree_map::Entry as Place;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::marker::PhantomData;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use raft_core::{Bytes, Entry, Index, NodeId, Payload};
use raft_node::protocol::forwarded::Forwarded;
use raft_node::protocol::wire::HEADER;
use raft_node::replica::Replica;
use raft_node::replica::effect::ReplicaEffect;
use raft_node::router::Router;
use raft_node::startup::start_with_sessions;
use raft_node::{Call, CallError, Locked as _, Reply, SnapshotView, StateMachine};
use raft_testbed::application::{Application, ExchangeId, Frontend, Proposed, Start};
use raft_testbed::failure::Failure;
use raft_testbed::server::{ClientAnswer, Running, Sent, startup};

use super::folder::Folder;
use super::instance::reply_text;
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
    type Reply = (Index, String);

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
        Ok((
            running,
            Routed {
                router: Router::new(setup.id, setup.founders.clone(), seed),
                open: BTreeSet::new(),
            },
        ))
    }

    fn crash(&mut self, id: NodeId) -> Result<(), Failure> {
        let folder = self.folders.entry(id).or_default();
        *folder = folder.after_kill()?;
        Ok(())
    }

    fn query(machine: &Machine<S>, query: &S::Query) -> Result<(Index, String), Failure> {
        Ok((machine.inner.locked().applied(), reply_text::<S>(&machine.reader, query)?))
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

/// The end of a call.
#[derive(Debug)]
pub(super) struct Ended(pub(super) Result<Reply, CallError>);

impl std::hash::Hash for Ended {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        self.0.as_ref().ok().hash(state);
    }
}

/// The router of a process, and the calls that it has.
pub(super) struct Routed {
    router: Router<ExchangeId>,
    open: BTreeSet<ExchangeId>,
}

impl Frontend for Routed {
    type Request = Call;
    type Response = Ended;

    const LISTS_COMMANDS: bool = false;

    fn receive(
        &mut self,
        replica: &Replica,
        now: Duration,
        id: ExchangeId,
        call: &Call,
    ) -> Result<(), Failure> {
        self.open.insert(id);
        self.router.call(replica, now, call.clone(), id);
        Ok(())
    }

    fn hang_up(&mut self, id: ExchangeId) {
        self.open.remove(&id);
    }

    fn has(&self, id: ExchangeId) -> bool {
        self.open.contains(&id)
    }

    fn advance(&mut self, replica: &mut Replica, now: Duration, _: &mut Proposed) {
        self.router.advance(replica, now);
    }

    fn tell(&mut self, replica: &mut Replica, now: Duration, told: ClientAnswer) {
        let effect = match told {
            ClientAnswer::Proposal(id, result) => ReplicaEffect::AnswerProposal(id, result),
            ClientAnswer::Read(id, result) => ReplicaEffect::AnswerRead(id, result),
            ClientAnswer::MemberChange(id, result) => ReplicaEffect::AnswerMemberChange(id, result),
            ClientAnswer::Transfer(..) => return,
        };
        self.router.take_effect(replica, now, effect);
    }

    fn poll(&mut self, replica: &Replica) -> Vec<(ExchangeId, Ended)> {
        let replies = self.router.take_replies(replica).into_iter();
        replies.filter(|(id, _)| self.open.remove(id)).map(|(id, it)| (id, Ended(it))).collect()
    }

    fn take_sent(&mut self) -> Vec<Sent> {
        let frame = |(to, forwarded): (NodeId, Forwarded)| {
            let mut bytes = Vec::new();
            forwarded.encode(&mut bytes);
            Sent::Frames(to, bytes)
        };
        self.router.take_messages().into_iter().map(frame).collect()
    }

    fn arrive(&mut self, replica: &mut Replica, now: Duration, from: NodeId, frame: &[u8]) -> bool {
        let forwarded = frame.get(HEADER..).and_then(Forwarded::decode);
        forwarded.map(|it| self.router.receive(replica, now, from, it)).is_some()
    }

    fn deadline(&self, replica: &Replica) -> Option<Duration> {
        self.router.deadline(replica)
    }
}
