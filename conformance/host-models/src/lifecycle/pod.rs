//! One place in the deployment: an address with a configuration, a disk, and perhaps a running server.

use std::collections::BTreeSet;
use std::sync::Arc;

use raft_core::{Index, LogPosition, Membership, NodeId, Term};
use raft_node_core::Members;
use raft_node_core::decisions::lifecycle::{
    Fence, Member, MemberIdentity, Newcomer, NodeView, Participation, Record, Settings, drawn_id,
};
use raft_node_core::messages::inquiry::{Addresses, Answer, Disks};

use crate::shared::Shared;

/// The first three pods are the seeds. With fixed ids, they are the initial members.
pub(super) const SEEDS: usize = 3;

/// The pods from this one on belong to a twin deployment, with the same name, the same fixed ids, and its own seeds.
pub(super) const TWIN: usize = 4;

/// The distance between the indexes before and after a restore or recovery.
const GAP: u64 = 2_000_000_000_000;

/// Returns the pod at which an address arrives. `pod-1` and `other-name-1` are the same.
pub fn place_of(address: &str) -> usize {
    address.bytes().last().map_or(usize::MAX, |digit| usize::from(digit.wrapping_sub(b'0')))
}

/// Returns the pod at which a random number was drawn.
pub(super) fn drawn_at(number: u64) -> usize {
    usize::try_from(number / 100 - 1).unwrap_or(usize::MAX)
}

pub(super) fn address_of(place: usize) -> String {
    format!("pod-{place}")
}

#[derive(Clone, Debug, Hash)]
pub(super) struct Pod {
    pub(super) settings: Arc<Settings>,
    /// With fixed ids, what the configuration says.
    pub(super) assigned: Option<Arc<MemberIdentity>>,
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
    Damaged(Data, Loss),
}

/// What a salvage cannot read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Loss {
    /// Only commands, if anything. Any recovery gives up the writes that its server lacks, so the model keeps them.
    Commands,
    /// The whole log, with all membership changes. A snapshot has none.
    Log,
}

#[derive(Clone, Debug, Hash)]
pub(super) struct Data {
    pub(super) identity: Arc<MemberIdentity>,
    /// The name of the disk.
    pub(super) disk: u64,
    /// The disks of the servers whose handshakes it has accepted. Drawn ids need none, so the model leaves those out.
    pub(super) known_disks: Disks,
    /// The addresses in those handshakes, behind NAT or gateways.
    pub(super) advertised: Addresses,
    /// The contacts from its identity. Only a server that is no member uses them, so the model then forgets them.
    pub(super) contacts: Addresses,
    pub(super) record: Option<Record>,
    pub(super) log: Shared<Log>,
    pub(super) is_restored: bool,
}

/// A Raft log whose entries are all committed.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Log {
    /// Names the bootstrap, restore or recovery with which the log began. Only the properties read it. With fixed ids, it is
    /// 0 until the first leader has appended its no-op entry.
    pub(super) cluster: u64,
    /// The clusters from which it was recovered, the first one first.
    pub(super) ancestors: Vec<u64>,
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
    Member(Box<Member>),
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
    /// An inquiry of a member, which would give this answer, to an address.
    ContactedBy(Shared<Answer>, &'i str),
    Confirm(&'i str),
    BootstrapRequest(BTreeSet<u64>),
    Replicated(Shared<Log>),
}

impl Log {
    pub(super) fn last_index(&self) -> Index {
        Index(self.gaps * GAP + self.entries)
    }

    /// Returns the bootstrap or restore from which it descends.
    pub(super) fn origin(&self) -> u64 {
        self.ancestors.first().copied().unwrap_or(self.cluster)
    }
}

/// Returns the configuration of an empty log.
pub(super) fn initial_membership(identity: &MemberIdentity) -> Arc<Membership> {
    let voters = identity.founders.keys().filter(|_| identity.founders.contains_key(&identity.id));
    Arc::new(Membership::of_voters(voters.copied().collect()))
}

impl Data {
    /// Returns the data of a server that has just found its cluster.
    pub(super) fn discovered(identity: MemberIdentity) -> Data {
        let first = identity
            .founders
            .keys()
            .next()
            .filter(|_| identity.founders.contains_key(&identity.id));
        let (cluster, disk) = (first.map_or(0, |id| id.0), identity.id.0);
        let data = Data::new(identity, disk);
        Data { log: data.log.with(|it| it.cluster = cluster), ..data }
    }

    pub(super) fn new(mut identity: MemberIdentity, disk: u64) -> Data {
        Data {
            contacts: std::mem::take(&mut identity.contacts),
            log: Shared::new(Log { membership: initial_membership(&identity), ..Log::default() }),
            identity: Arc::new(identity),
            disk,
            known_disks: Disks::new(),
            advertised: Addresses::new(),
            record: None,
            is_restored: false,
        }
    }

    pub(super) fn members(&self) -> Members {
        Members::at_rest(self.log.membership.clone())
    }

    pub(super) fn addresses(&self) -> Addresses {
        self.members().addresses(&self.identity.founders)
    }

    pub(super) fn is_voter(&self) -> bool {
        self.log.membership.is_voter(self.identity.id)
    }
}

impl Pod {
    pub(super) fn data(&self) -> Option<&Data> {
        if let Disk::Data(data) = &self.disk { Some(data) } else { None }
    }

    pub(super) fn id(&self) -> Option<NodeId> {
        match &self.disk {
            Disk::Blank => self.assigned.as_ref().filter(|_| self.is_deployed).map(|it| it.id),
            Disk::Damaged(..) => None,
            Disk::Id(id) => Some(*id),
            Disk::Data(data) => Some(data.identity.id),
        }
    }

    pub(super) fn member(&self) -> Option<&Member> {
        if let Process::Member(member) = &self.process { Some(member) } else { None }
    }

    /// Returns the servers that it asks to add it.
    pub(super) fn contacts(&self) -> Option<&Addresses> {
        self.member()?.new_contacts().or(self.data().map(|it| &it.contacts))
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
            backup: data.is_restored.then_some(Index(GAP)),
            disk: data.disk,
            known_disks: data.known_disks.clone(),
            advertised: data.advertised.clone(),
        })
    }

    /// Returns the lifecycle with which the data on the disk would start.
    pub(super) fn open(&self) -> Option<Member> {
        let Data { identity, record, .. } = self.data()?.clone();
        Some(Member::new(self.settings.clone(), identity, record, &self.node(false)))
    }

    pub(super) fn answer(&self, has_leader: bool, asker: Option<NodeId>) -> Answer {
        match &self.process {
            Process::Stopped | Process::Healing => Answer::Silent(String::new()),
            Process::Newcomer(newcomer) => newcomer.answer(),
            Process::Member(member) => member.answer(&self.node(has_leader), asker),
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

    pub(super) fn draw_id(&mut self) -> NodeId {
        drawn_id(self.draw() << 12)
    }

    /// Does what the host does: passes an input to the lifecycle, and stores what that decides.
    pub(super) fn handle(&mut self, input: &Input, has_leader: bool) {
        if let (Input::Replicated(log), Disk::Data(data)) = (input, &mut self.disk) {
            data.log = log.clone();
            data.contacts.clear();
        }
        let node = self.node(has_leader);
        match (&mut self.process, input) {
            (Process::Stopped, Input::Start) => self.start(),
            (process, Input::Stop) => *process = Process::Stopped,
            (Process::Newcomer(it), Input::BeginRound(_)) => it.begin_round(),
            (Process::Newcomer(it), Input::Receive(at, answer)) => {
                it.receive(at, Answer::clone(answer));
            }
            (Process::Newcomer(it), Input::ContactedBy(sender, to)) => {
                if let (Some(sender), true) =
                    (sender.profile(), it.settings().is_addressee(Some(to)))
                {
                    it.contacted_by(sender.address());
                }
            }
            (Process::Newcomer(it), Input::BootstrapRequest(ids)) => {
                it.request_bootstrap(ids.clone());
            }
            (Process::Newcomer(it), Input::Confirm(to)) if it.settings().is_addressee(Some(to)) => {
                it.confirm();
            }
            (Process::Newcomer(it), Input::EndRound) => {
                if let Ok(identity) = it.end_round(true) {
                    self.disk = Disk::Data(Data::discovered(identity));
                    self.start();
                }
            }
            (Process::Member(it), Input::BeginRound(ids)) => {
                it.begin_round(&node, |id| ids.contains(&id));
            }
            (Process::Member(it), Input::Receive(at, answer)) => {
                // The host remembers who has answered as it remembers who has called. So rounds come to rest.
                if self.assigned.is_some() && !it.listens(&node) && it.heeds_answer(&node, answer) {
                    answer.profile().inspect(|other| it.contacted_by(&node, other));
                }
                it.receive(&node, at, Answer::clone(answer));
            }
            (Process::Member(it), Input::ContactedBy(sender, to)) => {
                if let Some(sender) =
                    sender.profile().filter(|sender| it.heeds_inquiry(&node, sender, Some(to)))
                {
                    it.contacted_by(&node, sender);
                }
            }
            (Process::Member(it), Input::BootstrapRequest(disks)) => {
                it.request_bootstrap(&node, disks);
            }
            (Process::Member(it), Input::Replicated(_)) => it.remember_members(&node),
            (Process::Member(it), Input::StopWaiting) => it.stop_waiting(&node),
            (Process::Member(it), Input::EndRound) => it.end_round(&node),
            _ => {}
        }
        if let (Process::Member(member), Disk::Data(data)) = (&self.process, &mut self.disk) {
            data.record = Some(member.record().clone());
        }
    }

    /// Gives it a configuration with fixed ids.
    pub(super) fn assign(&mut self, id: NodeId, founders: &Addresses) {
        let Settings { address, without, .. } = Settings::clone(&self.settings);
        self.assigned = Some(Arc::new(MemberIdentity::with_fixed_id(id, &address, founders)));
        self.settings = Arc::new(Settings::with_fixed_ids(&address, founders, without));
    }

    /// Creates the data of a server with a fixed id: as `raftd init` does, or as a `Service` does that finds none.
    pub(super) fn create_data(&mut self, is_requested: bool) {
        if let (Disk::Blank, Some(identity)) = (&self.disk, self.assigned.clone()) {
            let record = (!is_requested).then(|| Record::of_empty_directory(&identity));
            self.disk = Disk::Data(Data {
                record,
                ..Data::new(MemberIdentity::clone(&identity), self.draw())
            });
        }
    }

    pub(super) fn start(&mut self) {
        self.create_data(false);
        self.process = match (self.open(), &self.disk) {
            (Some(member), _) => Process::Member(Box::new(member)),
            // Self-healing needs a new id.
            (None, Disk::Damaged(..)) if self.assigned.is_some() => Process::Stopped,
            (None, Disk::Damaged(..)) => Process::Healing,
            (None, _) => {
                let id = self.id().unwrap_or_else(|| self.draw_id());
                self.disk = Disk::Id(id);
                Process::Newcomer(Newcomer::new(self.settings.clone(), id))
            }
        };
    }
}
