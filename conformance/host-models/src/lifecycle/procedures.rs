//! What an operator does. Each action is a list of operations, which conformance tests also perform on real servers.

use std::sync::Arc;

use raft_core::NodeId;
use raft_node_core::MemberChange;
use raft_node_core::decisions::lifecycle::{MemberIdentity, Participation, Settings, offline};
use raft_node_core::messages::inquiry::Addresses;

use super::action::Action;
use super::pod::{Data, Disk, Input, Loss, address_of, initial_membership, place_of};
use super::raft::join_with_fixed_id;
use super::world::{Delayed, Fact, World};

/// The writes in the backup: the one that a cluster has when a run begins.
const BACKUP: u8 = 1;

/// The contents of an imported state, as a write that no client makes.
const IMPORTED: u8 = 1 << 7;

#[derive(Clone, Debug)]
pub enum Operation {
    Start(usize),
    Stop(usize),
    Wipe(usize),
    /// With fixed ids: creates data that needs no bootstrap request, as `raftd init` does.
    Init(usize),
    Damage(usize, Loss),
    SwapDisks(usize, usize),
    CopyDisk(usize, usize),
    Deploy(usize, Settings),
    /// With fixed ids: writes an id and the initial members into a configuration.
    Assign(usize, NodeId, Addresses),
    Delete(usize),
    Isolate(usize),
    MissRotation(usize),
    Misdirect(usize, usize),
    RepairNetwork,
    // Calls of the library, which can be refused.
    Write(usize),
    Snapshot(usize),
    Bootstrap(usize),
    /// At the first pod, for the server of the second.
    RemoveServer(usize, usize),
    RemoveDead(usize),
    /// At the first pod, for the server of the second.
    AddServer(usize, usize),
    ConfirmMove(usize),
    Recover(usize),
    Restore(usize),
    Salvage(usize),
    /// With the writes in the state.
    Import(usize, u8),
    Poison(usize),
    RecoverWithout(usize),
}

impl World {
    /// Returns the operations of an action; none if it is a step of the servers.
    pub fn procedure(&self, action: Action) -> Vec<Operation> {
        use Operation::{CopyDisk, Delete, Deploy, Stop, SwapDisks, Wipe};
        let (all, count) = (self.deployed(), self.deployed().count());
        let stop_all = all.clone().map(Stop);
        let wipe = |pod| [Stop(pod), Wipe(pod)];
        let replace = |pod| [Wipe(pod)].into_iter().chain(self.new_id(pod, None));
        let wipe_all_but = |pod| self.deployed().filter(move |it| *it != pod).flat_map(replace);
        let wipe_all_for = |founder| {
            let renew = move |pod| self.new_id(pod, Some(founder));
            self.deployed().flat_map(move |pod| wipe(pod).into_iter().chain(renew(pod)))
        };
        let deploy = |pod| Deploy(pod, self.settings(pod).clone());
        let seeds = || self.settings(0).seeds.iter().map(|it| place_of(it));
        let deploy_elsewhere = |pod| {
            let seeds = seeds().map(|it| address_of(it + count)).collect();
            Deploy(pod + count, Settings { seeds, ..self.settings(pod + count).clone() })
        };
        let reinstall = |pod, settings| vec![Stop(pod), Wipe(pod), Deploy(pod, settings)];
        let leader_beside = |pod| {
            let mut leaders = self.leaders.iter().map(|it| it.place);
            leaders.find(|it| self.are_of_one_deployment(*it, pod)).unwrap_or(0)
        };
        match action {
            Action::Write(pod) => vec![Operation::Write(pod)],
            Action::Crash(pod) => vec![Stop(pod)],
            Action::StopAll => stop_all.collect(),
            Action::Isolate(pod) => vec![Operation::Isolate(pod)],
            Action::MissRotation(pod) => vec![Operation::MissRotation(pod)],
            Action::Misdirect(pod, to) => vec![Operation::Misdirect(pod, to)],
            Action::Heal => vec![Operation::RepairNetwork],
            Action::LoseDisk(pod) => [Stop(pod)].into_iter().chain(replace(pod)).collect(),
            Action::Unmount(pod) => wipe(pod).into(),
            Action::ReuseId(pod) => {
                [reinstall(pod, self.settings(pod).clone()), vec![Operation::Init(pod)]].concat()
            }
            Action::LoseSeeds => seeds().flat_map(wipe).collect(),
            Action::Start(pod) => vec![Operation::Start(pod)],
            Action::Bootstrap(pod) | Action::BootstrapAgain(pod) => vec![Operation::Bootstrap(pod)],
            Action::DuplicatedBootstrap => vec![Operation::Bootstrap(0)],
            Action::Add(pod) => vec![deploy(pod)],
            Action::Remove(pod) => {
                vec![
                    Operation::RemoveServer(leader_beside(pod), pod),
                    Stop(pod),
                    Wipe(pod),
                    Delete(pod),
                ]
            }
            Action::AddServer(pod) => vec![Operation::AddServer(leader_beside(pod), pod)],
            Action::RemoveDead => vec![Operation::RemoveDead(leader_beside(0))],
            Action::Move(from, to) => {
                vec![Stop(from), SwapDisks(from, to), Delete(from), deploy(to)]
            }
            Action::Swap(one, other) => vec![Stop(one), Stop(other), SwapDisks(one, other)],
            Action::MoveAll => {
                let relocate = |it| [SwapDisks(it, it + count), Delete(it), deploy_elsewhere(it)];
                stop_all.chain(all.flat_map(relocate)).collect()
            }
            Action::ConfirmMove(pod) => vec![Stop(pod), Operation::ConfirmMove(pod)],
            Action::Recover(pod) => {
                stop_all.chain([Operation::Recover(pod)]).chain(wipe_all_but(pod)).collect()
            }
            Action::Salvage(pod) => {
                stop_all.chain([Operation::Salvage(pod)]).chain(wipe_all_but(pod)).collect()
            }
            Action::RecoverWithout(pod) => {
                let stopped = [Operation::Poison(pod)].into_iter().chain(stop_all);
                stopped.chain([Operation::RecoverWithout(pod)]).chain(wipe_all_but(pod)).collect()
            }
            Action::Import(pod) => {
                wipe_all_for(pod).chain([Operation::Import(pod, IMPORTED)]).collect()
            }
            Action::Damage(pod) => vec![Stop(pod), Operation::Damage(pod, Loss::Commands)],
            Action::LoseLog(pod) => {
                vec![Operation::Snapshot(pod), Stop(pod), Operation::Damage(pod, Loss::Log)]
            }
            Action::SalvageOnly(pod) => vec![Stop(pod), Operation::Salvage(pod)],
            Action::Restore(pod) => wipe_all_for(pod).chain([Operation::Restore(pod)]).collect(),
            Action::RecoverOnly(pod) | Action::RecoverStaging(pod) => {
                vec![Stop(pod), Operation::Recover(pod)]
            }
            Action::RestoreOnly(pod) => {
                let alone = |it: &MemberIdentity| {
                    Operation::Assign(pod, it.id, [(it.id, address_of(pod))].into())
                };
                let assign = self.assigned(pod).map(alone);
                wipe(pod).into_iter().chain(assign).chain([Operation::Restore(pod)]).collect()
            }
            Action::Copy(from, to) => vec![CopyDisk(from, to), deploy(to)],
            Action::Stage => {
                all.flat_map(|it| [CopyDisk(it, it + count), deploy_elsewhere(it)]).collect()
            }
            Action::OwnSeed(pod) => reinstall(
                pod,
                Settings { seeds: [address_of(pod)].into(), ..self.settings(pod).clone() },
            ),
            Action::Respell(pod) => self.respell(pod),
            _ => Vec::new(),
        }
    }

    /// Returns the operations that wipe a pod and give it another address. A fixed id stays.
    fn respell(&self, pod: usize) -> Vec<Operation> {
        let address = format!("other-name-{pod}");
        let assign = self.assigned(pod).map(|MemberIdentity { id, founders, .. }| {
            let founders = founders.clone().into_iter().chain([(*id, address.clone())]);
            [Operation::Assign(pod, *id, founders.collect()), Operation::Init(pod)]
        });
        let deploy = Operation::Deploy(pod, Settings { address, ..self.settings(pod).clone() });
        [Operation::Stop(pod), Operation::Wipe(pod), deploy]
            .into_iter()
            .chain(assign.into_iter().flatten())
            .collect()
    }

    /// Returns the operations that give a pod an unused fixed id. The server at pod `founder` becomes the only initial member.
    fn new_id(&self, pod: usize, founder: Option<usize>) -> Vec<Operation> {
        let Some(identity) = self.assigned(pod) else { return Vec::new() };
        let next = |identity: &MemberIdentity| NodeId(identity.id.0 + 10);
        let sole = |it| Some([(next(self.assigned(it)?), self.network.public(it))].into());
        let founders = founder.and_then(sole).unwrap_or_else(|| identity.founders.clone());
        let public = Settings { address: self.network.public(pod), ..self.settings(pod).clone() };
        let advertise = (public != *self.settings(pod)).then_some(Operation::Deploy(pod, public));
        advertise.into_iter().chain([Operation::Assign(pod, next(identity), founders)]).collect()
    }

    /// Performs an operation. Returns none if it is refused.
    pub fn perform(&mut self, operation: &Operation) -> Option<()> {
        match *operation {
            Operation::Start(pod) => self.input(pod, &Input::Start),
            Operation::Stop(pod) => {
                self.delayed.take_if(|it| matches!(it, Delayed::Inquiry(from, ..) if *from == pod));
                self.input(pod, &Input::Stop);
            }
            Operation::Wipe(pod) => {
                self.history.facts.remove(&Fact::Warned(pod));
                self.edit(pod, |it| (it.disk, it.healings) = (Disk::Blank, 0));
            }
            Operation::Init(pod) => self.edit(pod, |it| it.create_data(true)),
            Operation::Assign(pod, id, ref founders) => {
                self.edit(pod, |it| it.assign(id, founders));
            }
            Operation::Snapshot(pod) => drop(self.leader_of(pod)?),
            Operation::Damage(pod, loss) => {
                let data = self.pods[pod].data()?.clone();
                self.edit(pod, |it| it.disk = Disk::Damaged(data, loss));
            }
            Operation::SwapDisks(one, other) => {
                let [first, second] = [one, other].map(|it| self.pods[it].disk.clone());
                self.edit(one, |it| it.disk = second);
                self.edit(other, |it| it.disk = first);
            }
            Operation::CopyDisk(from, to) => {
                let disk = self.pods[from].disk.clone();
                self.edit(to, |it| it.disk = disk);
            }
            Operation::Deploy(pod, ref settings) => {
                self.edit(pod, |it| {
                    (it.is_deployed, it.settings) = (true, Arc::new(settings.clone()));
                });
            }
            Operation::Delete(pod) => self.edit(pod, |it| it.is_deployed = false),
            Operation::Isolate(pod) => self.isolated = Some(pod),
            Operation::MissRotation(pod) => {
                (self.isolated, self.has_missed_rotation) = (Some(pod), true);
            }
            Operation::Misdirect(pod, to) => {
                self.detours.retain(|it| it.0 != pod);
                self.detours.push((pod, to));
                self.detours.sort_unstable();
            }
            Operation::RepairNetwork => {
                (self.isolated, self.detours) = (None, Vec::new());
                self.has_missed_rotation = false;
            }
            Operation::Write(pod) => {
                let own = self.leaders.iter().copied().find(|it| it.place == pod);
                self.write(own.or(self.leader_of(pod)).filter(|it| self.has_begun(*it))?);
            }
            Operation::Bootstrap(pod) => self.request_bootstrap(pod, &self.bootstrap_request(pod)?),
            Operation::RemoveServer(at, pod) => {
                let server = self.pods[pod].id()?;
                self.change_members(self.leader_of(at)?, &MemberChange::Remove { server })?;
            }
            Operation::AddServer(at, pod) => {
                let addition = join_with_fixed_id(self.pods[pod].data()?)?;
                self.change_members(self.leader_of(at)?, &addition)?;
            }
            Operation::RemoveDead(at) => {
                let leader = self.leader_of(at)?;
                let server = self
                    .log(leader)
                    .membership
                    .members()
                    .into_iter()
                    .find(|it| !self.has_disk(*it))?;
                self.change_members(leader, &MemberChange::Remove { server })?;
            }
            Operation::ConfirmMove(pod) => {
                let (member, node) = (self.pods[pod].open()?, self.pods[pod].node(false));
                let record =
                    Some(offline::confirm_move(&member, &node, |it| self.ask(pod, it)).ok()?);
                let data = Data { record, ..self.pods[pod].data()?.clone() };
                self.edit(pod, |it| it.disk = Disk::Data(data));
            }
            Operation::Recover(pod) => {
                // Only a salvage reads a damaged disk.
                self.pods[pod].data()?;
                self.recover(pod)?;
            }
            Operation::Salvage(pod) => self.recover(pod)?,
            Operation::Restore(pod) => self.restore(pod, BACKUP)?,
            Operation::Import(pod, writes) => self.restore(pod, writes)?,
            Operation::Poison(pod) => self.poison(self.leader_of(pod)?),
            Operation::RecoverWithout(pod) => self.recover_without_poison(pod)?,
        }
        self.elect();
        Some(())
    }

    /// Also salvages a damaged disk.
    fn recover(&mut self, place: usize) -> Option<()> {
        let (mut pod, loss) = match self.pods[place].disk.clone() {
            Disk::Damaged(data, loss) => {
                (self.pods[place].with(|it| it.disk = Disk::Data(data)), Some(loss))
            }
            _ => (self.pods[place].clone(), None),
        };
        let whole = pod.data()?.clone();
        if loss == Some(Loss::Log) {
            let log = whole.log.with(|it| it.membership = initial_membership(&whole.identity));
            pod = pod.with(|it| it.disk = Disk::Data(Data { log, ..whole.clone() }));
        }
        let (member, node, data) = (pod.open()?, pod.node(false), pod.data()?.clone());
        let record = offline::recover(&member, &node, |it| self.ask_patiently(place, it)).ok()?;
        // A recovery lifts every fence.
        self.history.facts.remove(&Fact::Warned(place));
        if !self.knows(Fact::Staging(place)) {
            self.note(Fact::Recovered(data.log.cluster));
            let is_beside_quorum = self.could_find_quorum(place, &whole);
            self.history.facts.extend(is_beside_quorum.then_some(Fact::RecoveredBesideQuorum));
        }
        self.edit(place, |pod| {
            let log = data.log.with(|log| {
                let remembered = loss.and(record.cluster.membership.as_deref());
                let (known, name) = ([&*log.membership].into_iter().chain(remembered), pod.draw());
                log.membership =
                    offline::recovered_membership(data.identity.id, known, name).into();
                log.ancestors.push(log.cluster);
                (log.cluster, log.gaps, log.entries) = (name, log.gaps + 1, 0);
            });
            pod.disk = Disk::Data(Data { record: Some(record), log, ..data });
        });
        Some(())
    }

    /// Returns whether a cluster commits, and has a server at a seed or at an address in the undamaged log.
    fn could_find_quorum(&self, place: usize, data: &Data) -> bool {
        let founders = data.identity.founders.values().filter(|_| self.has_fixed_ids()).cloned();
        let seeds = self.settings(place).seeds.iter().cloned().chain(founders);
        let mut known = seeds.chain(data.addresses().into_values()).map(|it| place_of(&it));
        let notices = |it| self.reaches(place, it) || self.has_missed_rotation;
        known.any(|it| notices(it) && self.leader_of(it).is_some())
    }

    fn recover_without_poison(&mut self, place: usize) -> Option<()> {
        self.recover(place)?;
        let data = self.pods[place].data()?.clone();
        let log = data.log.with(|it| it.has_poison = false);
        self.edit(place, |it| it.disk = Disk::Data(Data { log, ..data }));
        Some(())
    }

    fn restore(&mut self, place: usize, writes: u8) -> Option<()> {
        offline::restore(self.settings(place), |it| self.ask_patiently(place, it)).ok()?;
        self.edit(place, |pod| {
            let id = pod.assigned.clone().map_or_else(|| pod.draw_id(), |it| it.id);
            let data =
                Data::new(MemberIdentity::of_sole_founder(id, &pod.settings.address), pod.draw());
            let log = data.log.with(|it| (it.cluster, it.gaps, it.writes) = (data.disk, 1, writes));
            pod.disk = Disk::Data(Data { log, is_restored: true, ..data });
        });
        Some(())
    }

    /// Records what an action that has just happened means for the properties.
    pub(super) fn note_action(&mut self, action: Action) {
        let on_some_disk = self.disks().fold(0, |all, it| all | it.log.writes);
        let (count, has_data) = (self.deployed().count(), self.latest().is_some());
        let facts = match action {
            Action::FaultyRound(..)
            | Action::LateRequest(_)
            | Action::Isolate(_)
            | Action::MissRotation(_)
            | Action::Misdirect(..) => {
                vec![Fact::NetworkFault]
            }
            Action::Unmount(pod) => vec![Fact::MissingVolume, Fact::ReusedId(pod)],
            Action::Respell(pod) if self.has_fixed_ids() => {
                vec![Fact::OperatorError, Fact::ReusedId(pod)]
            }
            Action::Move(..) | Action::Swap(..) | Action::Respell(_) => vec![Fact::Moved],
            Action::MoveAll => vec![Fact::Moved, Fact::UnconfirmedMove],
            Action::ReuseId(pod) => vec![Fact::OperatorError, Fact::ReusedId(pod)],
            Action::Copy(_, to) => vec![Fact::OperatorError, Fact::Copy(to)],
            Action::Stage => {
                (count / 2..count).map(Fact::Staging).chain([Fact::OperatorError]).collect()
            }
            Action::BootstrapAgain(_)
            | Action::RecoverOnly(_)
            | Action::RestoreOnly(_)
            | Action::SalvageOnly(_)
            | Action::OwnSeed(_) => {
                vec![Fact::OperatorError]
            }
            _ => Vec::new(),
        };
        self.history.faults +=
            usize::from(matches!(action, Action::Crash(_)) || facts.contains(&Fact::NetworkFault));
        self.history.facts.extend(facts);
        match action {
            Action::Recover(_) | Action::Restore(_) | Action::Salvage(_) => {
                self.history.facts.remove(&Fact::QuorumLost);
                self.history.acknowledged &= on_some_disk;
            }
            // It has given up what its server lacks, whether or not that server is fenced later.
            Action::RecoverOnly(pod) | Action::SalvageOnly(pod) => {
                self.history.acknowledged &= self.pods[pod].data().map_or(0, |it| it.log.writes);
            }
            Action::BootstrapAgain(_) => self.history.acknowledged &= on_some_disk,
            Action::Import(_) => {
                self.history.facts.remove(&Fact::QuorumLost);
                self.history.acknowledged = IMPORTED;
            }
            Action::ConfirmMove(_) => drop(self.history.facts.remove(&Fact::UnconfirmedMove)),
            _ => {}
        }
        // The writes that one side of an excused split brain lacks stay lost when the split ends.
        if self.excuses().next().is_some() {
            self.history.acknowledged &= self.writes_of_all_sides();
        }
        self.end_excuses();
        // This includes initial members that lose their disks just before the first seed chooses them.
        let has_quorum = |it: &Data| it.log.membership.has_majority(|id| self.has_disk(id));
        let voter = self.disks().filter(|it| it.is_voter()).max_by_key(|it| it.log.last_index());
        if !voter.is_some_and(has_quorum) {
            let has_remains =
                self.pods.iter().any(|it| it.healings > 0 || matches!(it.disk, Disk::Damaged(..)));
            let had_cluster = has_data || has_remains || self.history.writes > 0;
            self.history.facts.extend(had_cluster.then_some(Fact::QuorumLost));
        }
    }

    /// A copy that takes part is a side before it has a quorum: it can vote without the writes of its original.
    fn writes_of_all_sides(&self) -> u8 {
        let copies = self.places().filter(|it| {
            self.knows(Fact::Copy(*it)) && self.pods[*it].participation() != Participation::None
        });
        let sides = self.leaders.iter().map(|it| it.place).chain(copies);
        sides.filter_map(|it| self.pods[it].data()).fold(u8::MAX, |all, it| all & it.log.writes)
    }
}
