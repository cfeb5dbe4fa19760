//! Raft, reduced to what its theorem gives: committed entries form one sequence, and every leader has all of them.
//!
//! Terms, votes, uncommitted entries and joint configurations do not appear. A server *can commit* if a majority of the
//! voters in its log are connected to it and have no later log. It then appends an entry to its own log and to those of
//! all connected members in one step. A membership change needs a majority of the new voters too.
//!
//! There is no global log. So where the theorem's assumptions are violated, as by two disks with one id, this abstraction
//! loses writes as Raft would.

use std::sync::Arc;

use raft_core::NodeId;
use raft_node_core::decisions::lifecycle::{JoinStep, MemberIdentity, Participation, handshake};
use raft_node_core::messages::wire::{Hello, Purpose};
use raft_node_core::storage::log_store::Identity;
use raft_node_core::{Address, MemberChange};

use super::network::Network;
use super::pod::{Data, Disk, Input, Log, Pod, place_of};
use super::world::{Fact, Leader, World};
use crate::shared::{Shared, cached};

/// How one server reaches another, in the order in which it tries.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Route {
    /// At the address in its log, or at that of a contact.
    Usual,
    /// At an address from an inquiry or from the other's handshake.
    Fallback,
}

/// Returns whether a handshake of `from` with `to` succeeds.
fn accepts(from: &Pod, to: &Pod) -> bool {
    let (Some(sender), Some(receiver)) = (from.data(), to.data()) else { return false };
    let disk_identity = |data: &Data| Identity {
        cluster: String::new(),
        node: data.identity.id,
        founders: data.identity.founders.keys().copied().collect(),
        backup: None,
        disk: data.disk,
    };
    let recognizes = |one: &Pod, other: &Pod| {
        let both = one.member().zip(other.member());
        both.is_some_and(|(own, it)| {
            own.recognize(&one.node(false), &it.profile(&other.node(false))).is_ok()
        })
    };
    let Identity { cluster, node, founders, backup, disk } = disk_identity(sender);
    let (address, purpose) = (String::new(), Purpose::Messages);
    let hello = Hello {
        cluster,
        from: node,
        to: receiver.identity.id,
        address,
        founders,
        backup,
        disk,
        purpose,
    };
    handshake::verdict(&disk_identity(receiver), &hello).is_ok()
        && !receiver.members().have_removed(node)
        && recognizes(from, to)
        && recognizes(to, from)
}

/// Returns whether two servers heed each other's messages. A node ignores those from the other side of an index gap.
fn are_peers(one: &Pod, other: &Pod) -> bool {
    let is_near = |(one, other): (&Data, &Data)| {
        one.log.gaps == other.log.gaps || [one, other].iter().any(|it| it.log.last_index().0 == 0)
    };
    one.data().zip(other.data()).is_some_and(is_near) && accepts(one, other) && accepts(other, one)
}

/// Returns the next change that `join` asks for. It leaves the removal of a dead member to the operator.
pub(super) fn join_with_fixed_id(data: &Data) -> Option<MemberChange> {
    let MemberIdentity { id: server, first_address, founders, .. } =
        MemberIdentity::clone(&data.identity);
    if founders.contains_key(&server) || data.is_voter() {
        None
    } else if data.log.membership.learners.contains(&server) {
        Some(MemberChange::Promote { server, replaces: None })
    } else {
        let address = Address { peer: first_address, client: String::new() };
        Some(MemberChange::Add { server, address })
    }
}

impl World {
    /// Returns how `from` reaches `to`, if the two can exchange Raft messages.
    pub(super) fn route(&self, from: usize, to: usize) -> Option<Route> {
        let (one, other) = (&self.pods[from], &self.pods[to]);
        self.can_connect(from, to).then_some(())?;
        cached(("route", one, other, &self.detours, self.network), || {
            // Each sends on its own connection. Without an address, it takes the one in the other's handshake.
            let (there, back) = (self.dials(one, other), self.dials(other, one));
            let answers = |it: &Pod, dialler, place| {
                self.resolve(dialler, &it.settings.address) == Some(place)
            };
            let route = match (there, back) {
                (Some(_), None) => there.filter(|_| answers(one, to, from)),
                (None, Some(_)) => answers(other, from, to).then_some(Route::Fallback),
                _ => there,
            };
            route.filter(|_| are_peers(one, other))
        })
    }

    fn dials(&self, from: &Pod, to: &Pod) -> Option<Route> {
        let (data, id) = (from.data()?, to.id()?);
        let [here, there] = [from, to].map(|it| place_of(&it.settings.address));
        let is_there =
            |at: Option<&String>| at.is_some_and(|it| self.resolve(here, it) == Some(there));
        if is_there(data.addresses().get(&id).or(from.contacts()?.get(&id))) {
            return Some(Route::Usual);
        }
        is_there(from.member()?.found_elsewhere(id)).then_some(Route::Fallback)
    }

    fn can_connect(&self, from: usize, to: usize) -> bool {
        let takes_part = |it: usize| self.pods[it].participation() != Participation::None;
        from != to
            && self.may_meet(from, to)
            && takes_part(from)
            && takes_part(to)
            && self.reaches(from, to)
    }

    /// Returns whether `to` accepts a connection of `from`. It may be unable to dial back, and so to answer.
    fn connects(&self, from: usize, to: usize) -> bool {
        let (one, other) = (&self.pods[from], &self.pods[to]);
        self.can_connect(from, to)
            && (self.route(from, to).is_some()
                || cached(("connects", one, other, &self.detours, self.network), || {
                    self.dials(one, other).is_some() && accepts(one, other)
                }))
    }

    /// Makes all handshakes that are possible. Their receivers store the senders' disks.
    fn shake_hands(&mut self) {
        for (from, to) in itertools::iproduct!(self.places(), self.places()) {
            let (one, other) = (&self.pods[from], &self.pods[to]);
            let (Some(sender), Some(receiver)) = (one.data(), other.data()) else { continue };
            if !receiver.known_disks.contains_key(&sender.identity.id) && self.connects(from, to) {
                let mut data = receiver.clone();
                data.known_disks.insert(sender.identity.id, sender.disk);
                if self.network != Network::Flat {
                    data.advertised.insert(sender.identity.id, one.settings.address.clone());
                }
                self.edit(to, |it| it.disk = Disk::Data(data));
            }
        }
    }

    /// Recomputes who can commit. Of servers with the same group and log, one stands for all.
    pub(super) fn elect(&mut self) {
        if self.has_fixed_ids() {
            self.shake_hands();
        }
        let believers = self.leaders.drain(..).fold(self.deceived, |all, it| all | it.group);
        for place in self.places() {
            let Some(new) = self.campaign(place) else { continue };
            if !self
                .leaders
                .iter()
                .any(|it| it.group == new.group && self.log(*it) == self.log(new))
            {
                self.leaders.push(new);
            }
        }
        // Only a voter tells others of its leader.
        let is_deceived = |it: &usize| {
            believers >> it & 1 == 1
                && self.leader_of(*it).is_none()
                && self.pods[*it].participation() != Participation::None
                && self.pods[*it].data().is_some_and(Data::is_voter)
        };
        self.deceived = self.places().filter(is_deceived).fold(0, |all, it| all | 1 << it);
    }

    fn campaign(&self, place: usize) -> Option<Leader> {
        let votes = |at: usize| self.pods[at].participation() == Participation::Full;
        let log = &self.pods[place].data().filter(|it| it.is_voter() && votes(place))?.log;
        let (mut group, mut granted) = (0, 0);
        for id in log.membership.voters.iter().chain(&log.membership.learners) {
            let Some(at) = self.peer(place, *id) else { continue };
            group |= 1 << at;
            let is_behind = self.pods[at].data()?.log.last_index() <= log.last_index();
            granted += usize::from(log.membership.is_voter(*id) && votes(at) && is_behind);
        }
        (2 * granted > log.membership.voters.len()).then_some(Leader { place, group })
    }

    /// Returns the pod that gets the messages of `from` for an id.
    pub(super) fn peer(&self, from: usize, id: NodeId) -> Option<usize> {
        if self.pods[from].id() == Some(id) {
            return Some(from);
        }
        let with_id = self.places().filter(|it| self.pods[*it].id() == Some(id));
        with_id.filter_map(|to| Some((self.route(from, to)?, to))).min().map(|(_, to)| to)
    }

    pub(super) fn log(&self, leader: Leader) -> &Shared<Log> {
        &self.pods[leader.place].data().expect("a leader has data").log
    }

    pub(super) fn replicate(&mut self, leader: Leader, log: Shared<Log>) {
        let input = Input::Replicated(log);
        self.places().filter(|it| leader.includes(*it)).for_each(|it| self.input(it, &input));
    }

    /// Replicates a leader's log. With fixed ids, it matters that the first leader appends a no-op entry: from then on its
    /// followers are no longer empty.
    pub(super) fn lead(&mut self, leader: Leader) {
        let mut log = self.log(leader).clone();
        if let Some(data) = self.pods[leader.place].data().filter(|_| !self.has_begun(leader)) {
            log = log.with(|it| (it.cluster, it.entries) = (data.disk, 1));
        }
        self.replicate(leader, log);
    }

    pub(super) fn has_begun(&self, leader: Leader) -> bool {
        self.log(leader).cluster != 0
    }

    /// Returns the position of a leader's next entry. Like a new term, it is above all others in the cluster.
    fn next_entry(&self, leader: Leader) -> u64 {
        let logs = self
            .pods
            .iter()
            .filter_map(|it| it.data())
            .filter(|it| it.log.cluster == self.log(leader).cluster);
        1 + logs.map(|it| it.log.entries).max().unwrap_or(0)
    }

    pub(super) fn write(&mut self, leader: Leader) {
        let bit = 1 << self.history.writes;
        self.history.writes += 1;
        // One side of an excused split brain has to lose its writes.
        if self.excuses().next().is_none() {
            self.history.acknowledged |= bit;
        }
        let log = self
            .log(leader)
            .with(|it| (it.entries, it.writes) = (self.next_entry(leader), it.writes | bit));
        self.replicate(leader, log);
    }

    pub(super) fn poison(&mut self, leader: Leader) {
        let log = self
            .log(leader)
            .with(|it| (it.entries, it.has_poison) = (self.next_entry(leader), true));
        self.replicate(leader, log);
    }

    /// Commits a change, unless it is done already or the leader would refuse it.
    pub(super) fn change_members(&mut self, leader: Leader, change: &MemberChange) -> Option<()> {
        self.has_begun(leader).then_some(())?;
        let (old, entry) = (self.log(leader), self.next_entry(leader));
        let new = cached(("change", old, entry, change), || {
            let membership = Arc::new(change.applied_to(&old.membership).ok()??);
            Some(old.with(|it| (it.entries, it.membership) = (entry, membership)))
        })?;
        let answers = |id| self.peer(leader.place, id).is_some();
        let mut promoted = new.membership.voters.difference(&old.membership.voters);
        (promoted.all(|id| answers(*id)) && new.membership.has_majority(answers)).then_some(())?;
        // A new learner gets the log at once.
        let learners = new.membership.learners.iter().filter_map(|id| self.peer(leader.place, *id));
        let group = learners.fold(leader.group, |group, it| group | 1 << it);
        self.replicate(Leader { group, ..leader }, new);
        Some(())
    }

    /// Returns the change that a server asks for, and the leader that gets the request.
    pub(super) fn request(&self, place: usize) -> Option<(Leader, MemberChange)> {
        let pod = &self.pods[place];
        let (member, data) = (pod.member()?, pod.data()?);
        let step = || match pod.assigned {
            Some(_) => {
                join_with_fixed_id(data).filter(|_| pod.participation() != Participation::None)
            }
            None => match member.join_step(&data.members()) {
                JoinStep::Request(change) => Some(change),
                JoinStep::Wait | JoinStep::Done => None,
            },
        };
        let change = cached(("join", pod), step)?;
        // A request needs no answer, so a server whose own address leads elsewhere is added too.
        let one_way = |id| {
            self.places().find(|it| self.pods[*it].id() == Some(id) && self.connects(place, *it))
        };
        let contact = |id: &NodeId| self.peer(place, *id).or_else(|| one_way(*id));
        let through_contact = || pod.contacts()?.keys().find_map(|id| self.leader_of(contact(id)?));
        Some((self.leader_of(place).or_else(through_contact)?, change))
    }

    /// Commits a change that a server has asked for.
    pub(super) fn grant(&mut self, leader: Leader, change: &MemberChange) -> Option<()> {
        self.change_members(leader, change)?;
        if let MemberChange::Remove { server: id }
        | MemberChange::Promote { replaces: Some(id), .. } = change
        {
            self.note(Fact::RemovedAutomatically(*id));
        }
        Some(())
    }
}
