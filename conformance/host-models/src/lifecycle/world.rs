//! The state of the model.

use std::collections::BTreeSet;
use std::ops::Range;

use raft_core::NodeId;
use raft_node_core::MemberChange;
use raft_node_core::decisions::lifecycle::{MemberIdentity, Settings};
use raft_node_core::messages::inquiry::Answer;

use super::network::Network;
use super::pod::{Data, Input, Pod, place_of};
use crate::shared::{Shared, cached};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct World {
    pub(super) pods: Vec<Shared<Pod>>,
    pub network: Network,
    /// The pod that no other can reach.
    pub(super) isolated: Option<usize>,
    /// Whether that is because its handshakes fail.
    pub(super) has_missed_rotation: bool,
    /// The pods whose addresses lead to other pods.
    pub(super) detours: Vec<(usize, usize)>,
    /// The number of pods before those of the twin deployment.
    pub(super) own_pods: usize,
    pub(super) delayed: Option<Delayed>,
    /// The servers that can commit. They follow from the fields above.
    pub(super) leaders: Vec<Leader>,
    /// A bit for each pod that still believes in a leader that is gone.
    pub(super) deceived: u16,
    /// How many more actions each bound of the configuration allows.
    pub(super) budget: Vec<u8>,
    /// The number of actions of the configuration's opening that are done.
    pub(super) opened: usize,
    pub(super) history: History,
}

/// A message that arrives at some later time.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Delayed {
    /// An inquiry of a pod to an address, or the answer that it got.
    Inquiry(usize, String, Option<Shared<Answer>>),
    /// A request to the leader of a cluster.
    Change(u64, MemberChange),
    /// A request to the first seed.
    Bootstrap(BTreeSet<u64>),
}

/// A server that could win an election.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Leader {
    pub(super) place: usize,
    /// A bit for each pod to which it replicates, including its own.
    pub(super) group: u16,
}

/// What the properties need to know of the past. No server reads it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct History {
    /// A bit for each write that has to survive.
    pub(super) acknowledged: u8,
    pub(super) writes: u8,
    /// The number of crashes and network faults.
    pub(super) faults: usize,
    pub(super) facts: BTreeSet<Fact>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Fact {
    /// The operator has done something that the manual forbids.
    OperatorError,
    /// A server of this cluster was recovered, other than in staging.
    Recovered(u64),
    /// That has happened although a quorum answered at an address that the server had known.
    RecoveredBesideQuorum,
    NetworkFault,
    /// An empty server has joined one of two clusters that both answered at its seeds.
    TookSides,
    /// A server has moved its damaged data aside while its cluster could not commit.
    HealedWithoutQuorum,
    /// After an operator error, the server at this pod was admitted while it could hear no server that contradicts it.
    Blind(usize, Cause),
    /// That has happened to a copy or its original.
    BlindTwin,
    /// After an operator error, the restored or recovered server of this cluster was admitted.
    Established(u64),
    /// The server of a restored or recovered cluster has been fenced by the rival cluster at a pod.
    SawRival {
        own: u64,
        place: usize,
        rival: u64,
    },
    /// A majority of the disks is lost, and nothing was recovered since.
    QuorumLost,
    /// A server with a fixed id has started without its volume.
    MissingVolume,
    Moved,
    /// All servers have moved, and the operator has yet to confirm it.
    UnconfirmedMove,
    /// This pod has a copy of a disk.
    Copy(usize),
    /// That copy has run beside its original.
    SeenBesideOriginal(usize),
    Staging(usize),
    /// This pod has got an empty disk, and has kept its fixed id.
    ReusedId(usize),
    /// The empty server at this pod has heard from a seed of its own deployment that its id belongs to another disk.
    Warned(usize),
    /// An empty server has taken the address of this member, which had moved and could not be found.
    Vacated(NodeId),
    /// A server has had this member removed.
    RemovedAutomatically(NodeId),
}

/// Why a server could not learn of a conflict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Cause {
    /// The other side was down, or had no quorum and looked like the remains of a lost cluster.
    Down,
    /// A network fault has hidden it.
    CutOff,
    /// It has other initial members, and is no different from a stranger at a wrong address.
    Stranger,
}

impl Leader {
    pub(super) fn includes(self, place: usize) -> bool {
        self.group >> place & 1 == 1
    }
}

impl World {
    pub fn places(&self) -> Range<usize> {
        0..self.pods.len()
    }

    /// Returns the pods of the operator. The twin has the others, and no operator after the opening.
    pub fn own_places(&self) -> Range<usize> {
        0..self.own_pods
    }

    pub(super) fn are_of_one_deployment(&self, one: usize, other: usize) -> bool {
        (one < self.own_pods) == (other < self.own_pods)
    }

    /// Returns false if no dial can connect two pods. `twins-stay-apart` shows that neither has an address of the other side.
    pub(super) fn may_meet(&self, one: usize, other: usize) -> bool {
        self.are_of_one_deployment(one, other)
            || self.detours.iter().any(|it| [one, other].contains(&it.1))
    }

    pub(super) fn own_leaders(&self) -> impl Iterator<Item = Leader> + Clone {
        self.leaders.iter().copied().filter(|it| it.place < self.own_pods)
    }

    /// Returns the pod at which a dial arrives, if the address has a route.
    pub(super) fn resolve(&self, from: usize, address: &str) -> Option<usize> {
        let place = place_of(address);
        let to = self.detours.iter().find(|it| it.0 == place).map_or(place, |it| it.1);
        self.network.routes(from, address).then_some(to)
    }

    pub fn settings(&self, place: usize) -> &Settings {
        &self.pods[place].settings
    }

    /// Returns the id and the initial members in the configuration of a pod with fixed ids.
    pub fn assigned(&self, place: usize) -> Option<&MemberIdentity> {
        self.pods[place].assigned.as_deref()
    }

    pub(super) fn has_fixed_ids(&self) -> bool {
        self.assigned(0).is_some()
    }

    pub(super) fn knows(&self, fact: Fact) -> bool {
        self.history.facts.contains(&fact)
    }

    pub(super) fn note(&mut self, fact: Fact) {
        self.history.facts.insert(fact);
    }

    pub(super) fn deployed(&self) -> impl Iterator<Item = usize> + Clone {
        self.places().filter(|it| self.pods[*it].is_deployed)
    }

    pub(super) fn disks(&self) -> impl Iterator<Item = &Data> + Clone {
        self.pods[self.own_places()].iter().filter_map(|pod| pod.data())
    }

    /// Returns the disk with the longest log.
    pub(super) fn latest(&self) -> Option<&Data> {
        self.disks().max_by_key(|data| (data.log.last_index(), data.is_voter()))
    }

    pub(super) fn has_disk(&self, id: NodeId) -> bool {
        self.pods[self.own_places()].iter().any(|pod| pod.id() == Some(id))
    }

    pub(super) fn reaches(&self, from: usize, to: usize) -> bool {
        from == to || self.isolated.is_none_or(|it| it != from && it != to)
    }

    pub(super) fn leader_of(&self, place: usize) -> Option<Leader> {
        self.leaders.iter().copied().find(|it| it.includes(place))
    }

    pub(super) fn believes_in_leader(&self, place: usize) -> bool {
        self.leader_of(place).is_some() || self.deceived >> place & 1 == 1
    }

    /// Returns a pod as it would be after an input.
    pub(super) fn pod_after(&self, place: usize, input: &Input) -> Shared<Pod> {
        let (pod, has_leader) = (&self.pods[place], self.believes_in_leader(place));
        cached(("handle", pod, input, has_leader), || pod.with(|it| it.handle(input, has_leader)))
    }

    pub(super) fn input(&mut self, place: usize, input: &Input) {
        self.pods[place] = self.pod_after(place, input);
    }

    pub(super) fn edit(&mut self, place: usize, change: impl FnOnce(&mut Pod)) {
        self.pods[place] = self.pods[place].with(change);
    }
}
