//! One place in the deployment: an address with a configuration, a disk, and perhaps a running server.

use std::collections::BTreeSet;
use std::sync::Arc;

use raft_core::{Index, LogPosition, Membership, NodeId, Term};
use raft_node::lifecycle::{
    Fence, Member, Newcomer, NodeView, Participation, Record, Seat, Settings,
};
use raft_node::protocol::inquiry::{Addresses, Answer};
use raft_node::{AddressBook, Members};

use crate::shared::Shared;

/// The distance between the indexes before and after a restore or recovery.
const GAP: u64 = 2_000_000_000_000;

/// Returns the pod at which an address arrives. `pod-1` and `other-name-1` are the same.
pub fn place_of(address: &str) -> usize {
    address.bytes().last().map_or(usize::MAX, |digit| usize::from(digit.wrapping_sub(b'0')))
}

pub(super) fn address_of(place: usize) -> String {
    format!("pod-{place}")
}

#[derive(Clone, Debug, Hash)]
pub(super) struct Pod {
    pub(super) settings: Arc<Settings>,
    /// Whether the operator wants a server to run here.
    pub(super) is_deployed: bool,
    pub(super) disk: Disk,
    /// How often data on this disk was moved aside.
    pub(super) healings: usize,
    pub(super) process: Process,
    /// The latest random number that was drawn here. The model assumes that they never collide.
    pub(super) drawn: u64,
}

#[derive(Clone, Debug, Hash)]
pub(super) enum Disk {
    Blank,
    Id(NodeId),
    Data(Data),
    /// The server cannot start with this data, but a salvage can read it.
    Damaged(Data),
}

#[derive(Clone, Debug, Hash)]
pub(super) struct Data {
    pub(super) seat: Arc<Seat>,
    /// Those of the seat. Only a server that is no member uses them, so the model then forgets them.
    pub(super) contacts: Addresses,
    pub(super) record: Option<Record>,
    pub(super) log: Shared<Log>,
    pub(super) is_restored: bool,
}

/// A Raft log whose entries are all committed.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Log {
    /// Names the bootstrap, restore or recovery with which the log began. Only the properties read it.
    pub(super) cluster: u64,
    pub(super) gaps: u64,
    pub(super) entries: u64,
    pub(super) membership: Arc<Membership>,
    /// A bit for each write.
    pub(super) writes: u8,
    /// Whether it has a command that no state machine can apply.
    pub(super) has_poison: bool,
}

#[derive(Clone, Debug, Hash)]
pub(super) enum Process {
    Stopped,
    /// It has found damage, and waits for a quorum. It does not listen.
    Healing,
    Newcomer(Newcomer),
    Member(Member),
}

/// What the host of a server passes to its lifecycle.
#[derive(Clone, Debug, Hash)]
pub(super) enum Input<'i> {
    Start,
    Stop,
    /// With the members that are connected.
    BeginRound(Vec<NodeId>),
    Receive(&'i str, Shared<Answer>),
    StopWaiting,
    EndRound,
    ContactedBy(&'i str),
    Confirm,
    BootstrapRequest(BTreeSet<NodeId>),
    Replicated(Shared<Log>),
}

impl Log {
    pub(super) fn last_index(&self) -> Index {
        Index(self.gaps * GAP + self.entries)
    }
}

impl Data {
    /// Returns the data of a server that has just found its cluster.
    pub(super) fn new(mut seat: Seat) -> Data {
        let contacts = std::mem::take(&mut seat.contacts);
        let founders: BTreeSet<NodeId> = seat.founders.keys().copied().collect();
        let mut log = Log::default();
        if founders.contains(&seat.id) {
            log.cluster = founders.first().map_or(0, |id| id.0);
            log.membership = Arc::new(Membership::of_voters(founders));
        }
        Data {
            seat: Arc::new(seat),
            contacts,
            record: None,
            log: Shared::new(log),
            is_restored: false,
        }
    }

    pub(super) fn members(&self) -> Members {
        let membership = self.log.membership.clone();
        Members { book: AddressBook::of(&membership), membership, are_changing: false }
    }

    pub(super) fn addresses(&self) -> Addresses {
        self.members().addresses(&self.seat.founders)
    }

    pub(super) fn is_voter(&self) -> bool {
        self.log.membership.is_voter(self.seat.id)
    }
}

impl Pod {
    pub(super) fn data(&self) -> Option<&Data> {
        if let Disk::Data(data) = &self.disk { Some(data) } else { None }
    }

    pub(super) fn id(&self) -> Option<NodeId> {
        match &self.disk {
            Disk::Blank | Disk::Damaged(_) => None,
            Disk::Id(id) => Some(*id),
            Disk::Data(data) => Some(data.seat.id),
        }
    }

    pub(super) fn member(&self) -> Option<&Member> {
        if let Process::Member(member) = &self.process { Some(member) } else { None }
    }

    pub(super) fn runs(&self) -> bool {
        !matches!(self.process, Process::Stopped)
    }

    pub(super) fn participation(&self) -> Participation {
        self.member().map_or(Participation::None, Member::participation)
    }

    pub(super) fn fence(&self) -> Option<&Fence> {
        self.data()?.record.as_ref()?.fence.as_ref()
    }

    pub(super) fn node(&self, has_leader: bool) -> NodeView {
        self.data().map_or_else(NodeView::default, |data| NodeView {
            members: data.members(),
            contacts: data.contacts.clone(),
            last: LogPosition { term: Term(1), index: data.log.last_index() },
            has_leader,
            is_restored: data.is_restored,
            disk: data.seat.id.0,
            known_disks: [].into(),
        })
    }

    /// Returns the lifecycle with which the data on the disk would start.
    pub(super) fn open(&self) -> Option<Member> {
        let Data { seat, record, .. } = self.data()?.clone();
        Some(Member::new(self.settings.clone(), seat, record, &self.node(false)))
    }

    pub(super) fn answer(&self, has_leader: bool) -> Answer {
        match &self.process {
            Process::Stopped | Process::Healing => Answer::Silent(String::new()),
            Process::Newcomer(newcomer) => newcomer.answer(),
            Process::Member(member) => member.answer(&self.node(has_leader)),
        }
    }

    pub(super) fn unanswered(&self) -> impl Iterator<Item = &String> {
        let addresses = match &self.process {
            Process::Stopped | Process::Healing => None,
            Process::Newcomer(newcomer) => Some(newcomer.unanswered()),
            Process::Member(member) => Some(member.unanswered()),
        };
        addresses.into_iter().flatten()
    }

    pub(super) fn draw(&mut self) -> u64 {
        self.drawn += 1;
        self.drawn
    }

    /// Does what the host does: passes an input to the lifecycle, and stores what that decides.
    pub(super) fn handle(&mut self, input: &Input, has_leader: bool) {
        let node = self.node(has_leader);
        match (&mut self.process, input) {
            (Process::Stopped, Input::Start) => self.start(),
            (process, Input::Stop) => *process = Process::Stopped,
            (Process::Newcomer(it), Input::BeginRound(_)) => it.begin_round(),
            (Process::Newcomer(it), Input::Receive(at, answer)) => {
                it.receive(at, Answer::clone(answer));
            }
            (Process::Newcomer(it), Input::ContactedBy(address)) => it.contacted_by(address),
            (Process::Newcomer(it), Input::BootstrapRequest(ids)) => {
                it.request_bootstrap(ids.clone());
            }
            (Process::Newcomer(it), Input::Confirm) => it.confirm(),
            (Process::Newcomer(it), Input::EndRound) => {
                if let Ok(seat) = it.end_round(true) {
                    self.disk = Disk::Data(Data::new(seat));
                    self.start();
                }
            }
            (Process::Member(it), Input::BeginRound(ids)) => {
                it.begin_round(&node, |id| ids.contains(&id));
            }
            (Process::Member(it), Input::Receive(at, answer)) => {
                it.receive(&node, at, Answer::clone(answer));
            }
            (Process::Member(it), Input::ContactedBy(address)) => it.contacted_by(address),
            (Process::Member(it), Input::StopWaiting) => it.stop_waiting(),
            (Process::Member(it), Input::EndRound) => it.end_round(&node),
            _ => {}
        }
        if let (Process::Member(member), Disk::Data(data)) = (&self.process, &mut self.disk) {
            data.record = Some(member.record().clone());
            if let Input::Replicated(log) = input {
                data.log = log.clone();
                data.contacts.clear();
            }
        }
    }

    pub(super) fn start(&mut self) {
        self.process = match (self.open(), &self.disk) {
            (Some(member), _) => Process::Member(member),
            (None, Disk::Damaged(_)) => Process::Healing,
            (None, _) => {
                let id = self.id().unwrap_or_else(|| NodeId(self.draw()));
                let mode = self.settings.mode.after_healings(self.healings);
                self.disk = Disk::Id(id);
                Process::Newcomer(Newcomer::new(
                    Arc::new(Settings { mode, ..Settings::clone(&self.settings) }),
                    id,
                ))
            }
        };
    }
}
