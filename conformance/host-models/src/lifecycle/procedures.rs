//! What an operator does. Each action is a list of operations, which conformance tests also perform on real servers.

use std::sync::Arc;

use raft_node::MemberChange;
use raft_node::lifecycle::{Mode, Seat, Settings, offline};

use super::action::{Action, Fault};
use super::pod::{Data, Disk, Input, address_of, place_of};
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
    Damage(usize),
    SwapDisks(usize, usize),
    CopyDisk(usize, usize),
    Deploy(usize, Settings),
    Delete(usize),
    Isolate(Option<usize>),
    // Calls of the library, which can be refused.
    Write(usize),
    Bootstrap(usize),
    /// At the first pod, for the server of the second.
    RemoveServer(usize, usize),
    RemoveDead(usize),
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
        let wipe_all_but = |pod| self.deployed().filter(move |it| *it != pod).map(Wipe);
        let deploy = |pod| Deploy(pod, self.settings(pod).clone());
        let seeds = || self.settings(0).seeds.iter().map(|it| place_of(it));
        let deploy_elsewhere = |pod| {
            let seeds = seeds().map(|it| address_of(it + count)).collect();
            Deploy(pod + count, Settings { seeds, ..self.settings(pod + count).clone() })
        };
        let reinstall = |pod, settings| vec![Stop(pod), Wipe(pod), Deploy(pod, settings)];
        let leader = self.leaders.first().map_or(0, |it| it.place);
        match action {
            Action::Write(pod) => vec![Operation::Write(pod)],
            Action::Crash(pod) => vec![Stop(pod)],
            Action::StopAll => stop_all.collect(),
            Action::Isolate(pod) => vec![Operation::Isolate(Some(pod))],
            Action::Heal => vec![Operation::Isolate(None)],
            Action::LoseDisk(pod) => wipe(pod).into(),
            Action::LoseSeeds => seeds().flat_map(wipe).collect(),
            Action::Start(pod) => vec![Operation::Start(pod)],
            Action::Bootstrap | Action::DuplicatedBootstrap => vec![Operation::Bootstrap(0)],
            Action::Add(pod) => vec![deploy(pod)],
            Action::Remove(pod) => {
                vec![Operation::RemoveServer(leader, pod), Stop(pod), Wipe(pod), Delete(pod)]
            }
            Action::RemoveDead => vec![Operation::RemoveDead(leader)],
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
                all.flat_map(wipe).chain([Operation::Import(pod, IMPORTED)]).collect()
            }
            Action::Damage(pod) => vec![Stop(pod), Operation::Damage(pod)],
            Action::Restore(pod) => all.flat_map(wipe).chain([Operation::Restore(pod)]).collect(),
            Action::RecoverOnly(pod) | Action::RecoverStaging(pod) => {
                vec![Stop(pod), Operation::Recover(pod)]
            }
            Action::RestoreOnly(pod) => vec![Stop(pod), Wipe(pod), Operation::Restore(pod)],
            Action::Copy(from, to) => vec![CopyDisk(from, to), deploy(to)],
            Action::Stage => {
                all.flat_map(|it| [CopyDisk(it, it + count), deploy_elsewhere(it)]).collect()
            }
            Action::OwnSeed(pod) => reinstall(
                pod,
                Settings { seeds: [address_of(pod)].into(), ..self.settings(pod).clone() },
            ),
            Action::Respell(pod) => reinstall(
                pod,
                Settings { address: format!("other-name-{pod}"), ..self.settings(pod).clone() },
            ),
            _ => Vec::new(),
        }
    }

    /// Performs an operation. Returns none if it is refused.
    pub fn perform(&mut self, operation: &Operation) -> Option<()> {
        match *operation {
            Operation::Start(pod) => self.input(pod, &Input::Start),
            Operation::Stop(pod) => {
                self.delayed.take_if(|it| matches!(it, Delayed::Inquiry(from, ..) if *from == pod));
                self.input(pod, &Input::Stop);
            }
            Operation::Wipe(pod) => self.edit(pod, |it| (it.disk, it.healings) = (Disk::Blank, 0)),
            Operation::Damage(pod) => {
                let data = self.pods[pod].data()?.clone();
                self.edit(pod, |it| it.disk = Disk::Damaged(data));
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
            Operation::Isolate(pod) => self.isolated = pod,
            Operation::Write(pod) => {
                let own = self.leaders.iter().copied().find(|it| it.place == pod);
                self.write(own.or(self.leader_of(pod))?);
            }
            Operation::Bootstrap(pod) => {
                let founders =
                    offline::bootstrap(self.settings(pod), |it| self.ask(pod, it)).ok()?;
                self.input(pod, &Input::BootstrapRequest(founders));
            }
            Operation::RemoveServer(at, pod) => {
                let server = self.pods[pod].id()?;
                self.change_members(self.leader_of(at)?, &MemberChange::Remove { server })?;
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
            Operation::Recover(pod) => self.recover(pod)?,
            Operation::Salvage(pod) => self.salvage(pod)?,
            Operation::Restore(pod) => self.restore(pod, BACKUP)?,
            Operation::Import(pod, writes) => self.restore(pod, writes)?,
            Operation::Poison(pod) => self.poison(self.leader_of(pod)?),
            Operation::RecoverWithout(pod) => self.recover_without_poison(pod)?,
        }
        self.elect();
        Some(())
    }

    fn recover(&mut self, place: usize) -> Option<()> {
        let (member, node) = (self.pods[place].open()?, self.pods[place].node(false));
        let record = Some(offline::recover(&member, &node, |it| self.ask(place, it)).ok()?);
        let data = self.pods[place].data()?.clone();
        if !self.knows(Fact::Staging(place)) {
            self.note(Fact::Recovered(data.log.cluster));
        }
        self.edit(place, |pod| {
            let log = data.log.with(|log| {
                (log.cluster, log.gaps, log.entries) = (pod.draw(), log.gaps + 1, 0);
                log.membership =
                    offline::recovered_membership(data.seat.id, &log.membership, log.cluster)
                        .into();
            });
            pod.disk = Disk::Data(Data { record, log, ..data });
        });
        Some(())
    }

    /// What a salvage drops does not matter here: any recovery gives up the writes that its server lacks.
    fn salvage(&mut self, place: usize) -> Option<()> {
        if let Disk::Damaged(data) = self.pods[place].disk.clone() {
            self.edit(place, |it| it.disk = Disk::Data(data));
        }
        self.recover(place)
    }

    fn recover_without_poison(&mut self, place: usize) -> Option<()> {
        self.recover(place)?;
        let data = self.pods[place].data()?.clone();
        let log = data.log.with(|it| it.has_poison = false);
        self.edit(place, |it| it.disk = Disk::Data(Data { log, ..data }));
        Some(())
    }

    fn restore(&mut self, place: usize, writes: u8) -> Option<()> {
        offline::restore(self.settings(place), |it| self.ask(place, it)).ok()?;
        self.edit(place, |pod| {
            let data = Data::new(Seat::of_sole_founder(
                raft_core::NodeId(pod.draw()),
                &pod.settings.address,
            ));
            let log = data.log.with(|it| (it.gaps, it.writes) = (1, writes));
            pod.disk = Disk::Data(Data { log, is_restored: true, ..data });
        });
        Some(())
    }

    /// Records what an action that has just happened means for the properties.
    pub(super) fn note_action(&mut self, action: Action) {
        let on_some_disk = self.disks().fold(0, |all, it| all | it.log.writes);
        let (count, has_data) = (self.deployed().count(), self.latest().is_some());
        let facts = match action {
            Action::FaultyRound(_, Fault::Lost, _) if self.knows(Fact::OperatorError) => {
                vec![Fact::NetworkFault, Fact::MessageLost]
            }
            Action::FaultyRound(..) | Action::LateRequest(_) | Action::Isolate(_) => {
                vec![Fact::NetworkFault]
            }
            // The manual says that automatic bootstrap needs one seed to keep its disk.
            Action::LoseSeeds if self.settings(0).mode == Mode::Automatic => {
                vec![Fact::OperatorError]
            }
            Action::Bootstrap if has_data => vec![Fact::OperatorError],
            Action::Move(..) | Action::Swap(..) => vec![Fact::Moved],
            Action::MoveAll => vec![Fact::Moved, Fact::UnconfirmedMove],
            Action::Copy(_, to) => vec![Fact::OperatorError, Fact::Copy(to)],
            Action::Stage => {
                (count / 2..count).map(Fact::Staging).chain([Fact::OperatorError]).collect()
            }
            Action::RecoverOnly(_) | Action::RestoreOnly(_) | Action::OwnSeed(_) => {
                vec![Fact::OperatorError]
            }
            _ => Vec::new(),
        };
        self.history.faults +=
            usize::from(matches!(action, Action::Crash(_)) || facts.contains(&Fact::NetworkFault));
        self.history.facts.extend(facts);
        if self.isolated.is_some() && self.knows(Fact::OperatorError) {
            self.note(Fact::MessageLost);
        }
        match action {
            Action::Recover(_) | Action::Restore(_) | Action::Salvage(_) => {
                self.history.facts.remove(&Fact::QuorumLost);
                self.history.acknowledged &= on_some_disk;
            }
            Action::Import(_) => {
                self.history.facts.remove(&Fact::QuorumLost);
                self.history.acknowledged = IMPORTED;
            }
            Action::ConfirmMove(_) => drop(self.history.facts.remove(&Fact::UnconfirmedMove)),
            _ => {}
        }
        // This includes initial members that lose their disks just before the first seed chooses them.
        let has_quorum = |it: &Data| it.log.membership.has_majority(|id| self.has_disk(id));
        let voter = self.disks().filter(|it| it.is_voter()).max_by_key(|it| it.log.last_index());
        if !voter.is_some_and(has_quorum) {
            let has_remains =
                self.pods.iter().any(|it| it.healings > 0 || matches!(it.disk, Disk::Damaged(_)));
            self.history.facts.extend((has_data || has_remains).then_some(Fact::QuorumLost));
            // With manual bootstrap or beside damaged data, not even the loss of all disks lets an empty cluster serve.
            if self.settings(0).mode == Mode::Automatic && !has_remains {
                self.history.acknowledged &= on_some_disk;
            }
        }
    }
}
