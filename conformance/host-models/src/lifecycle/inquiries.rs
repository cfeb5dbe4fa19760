//! Rounds of inquiries. A round is one step, unless a fault delays one of its messages.

use std::collections::BTreeSet;

use itertools::Itertools as _;
use raft_node_core::Alarm;
use raft_node_core::decisions::lifecycle::{Answers, Participation, offline};
use raft_node_core::messages::inquiry::Answer;

use super::action::Fault;
use super::hindsight::Earshot;
use super::pod::{Data, Disk, Input, Process, place_of};
use super::raft::Route;
use super::world::{Delayed, Fact, World};
use crate::shared::{Shared, cached};

fn silence() -> Shared<Answer> {
    Shared::new(Answer::Silent(String::new()))
}

impl World {
    /// Returns none if the pod cannot begin a round, or does not send the inquiry that the fault is for.
    pub(super) fn round(&mut self, place: usize, fault: Option<(Fault, usize)>) -> Option<()> {
        (self.pods[place].runs() && self.pods[place].unanswered().next().is_none()).then_some(())?;
        if matches!(self.pods[place].process, Process::Healing) {
            return self.heal(place).filter(|()| fault.is_none());
        }
        if fault.is_none() {
            self.listen(place);
        }
        self.input(place, &self.begin_round(place));
        if let Some((fault, to)) = fault {
            let address = self.pods[place].unanswered().find(|it| place_of(it) == to)?.clone();
            if fault == Fault::Lost {
                self.input(place, &Input::Receive(&address, silence()));
            } else {
                let answer = (fault == Fault::LateAnswer).then(|| self.inquire(place, &address));
                self.delayed
                    .replace(Delayed::Inquiry(place, address, answer))
                    .is_none()
                    .then_some(())?;
            }
        }
        self.note_who_is_seen(place, fault.map(|(_, to)| to));
        let has_to_wait =
            fault.is_none() && self.pods[place].data().is_none() && self.are_seeds_split(place);
        self.continue_round(place, fault.map_or(Earshot::All, |it| Earshot::Asked(Some(it))));
        if has_to_wait && self.pods[place].data().is_some() {
            self.note(Fact::TookSides);
        }
        Some(())
    }

    fn heal(&mut self, place: usize) -> Option<()> {
        let pod = self.pods[place].clone();
        let Disk::Damaged(data, _) = &pod.disk else { return None };
        let founders = data.identity.founders.keys().copied().collect();
        offline::heal(&pod.settings, pod.healings, Some(&founders), |it| self.ask(place, it))
            .ok()?;
        if !self.has_running_quorum() {
            self.note(Fact::HealedWithoutQuorum);
        }
        self.edit(place, |it| {
            (it.disk, it.healings) = (Disk::Blank, it.healings + 1);
            it.start();
        });
        Some(())
    }

    /// Returns whether some server can commit, or a majority of the latest configuration runs and has yet to elect one.
    fn has_running_quorum(&self) -> bool {
        let runs = |id| {
            self.pods
                .iter()
                .any(|it| it.id() == Some(id) && it.participation() != Participation::None)
        };
        !self.leaders.is_empty()
            || self.latest().is_some_and(|it| it.log.membership.has_majority(runs))
    }

    fn are_seeds_split(&self, place: usize) -> bool {
        let seeds = self.settings(place).seeds.iter().map(|it| place_of(it));
        let voters = seeds.filter(|it| {
            self.reaches(place, *it) && self.pods[*it].data().is_some_and(Data::is_voter)
        });
        !voters.filter_map(|it| Some(self.log(self.leader_of(it)?).cluster)).all_equal()
    }

    pub(super) fn deliver(&mut self) -> Option<()> {
        match self.delayed.take()? {
            Delayed::Inquiry(place, address, answer) => {
                let answer = answer.unwrap_or_else(|| self.inquire(place, &address));
                self.input(place, &Input::Receive(&address, answer));
                self.continue_round(place, Earshot::Asked(None));
            }
            Delayed::Bootstrap(disks) => self.request_bootstrap(0, &disks),
            Delayed::Change(cluster, change) => {
                let leader =
                    self.leaders.iter().copied().find(|it| self.log(*it).cluster == cluster);
                leader.and_then(|leader| self.grant(leader, &change));
            }
        }
        Some(())
    }

    /// Returns the answers that an offline operation at a pod gets.
    pub(super) fn ask(&self, from: usize, addresses: BTreeSet<String>) -> Answers {
        let answer = |at: &str| {
            Answer::clone(&self.resolve(from, at).map_or_else(silence, |to| self.answer(from, to)))
        };
        addresses.into_iter().map(|at| (at.clone(), answer(&at))).collect()
    }

    /// Returns the request that the operator at a pod would send, unless that is refused.
    pub(super) fn bootstrap_request(&self, from: usize) -> Option<BTreeSet<u64>> {
        let founders = self.assigned(from).map_or_default(|it| it.founders.clone());
        offline::bootstrap(self.settings(from), &founders, |it| self.ask(from, it)).ok()
    }

    pub(super) fn request_bootstrap(&mut self, from: usize, disks: &BTreeSet<u64>) {
        let founders = self.assigned(from).map(|it| it.founders.values().cloned().collect());
        for address in founders.unwrap_or_else(|| self.settings(from).seeds.clone()) {
            if let Some(to) = self.resolve(from, &address).filter(|to| self.reaches(from, *to)) {
                self.input(to, &Input::BootstrapRequest(disks.clone()));
            }
        }
    }

    /// A belief in a leader that is gone can only get a restore or recovery refused. The operator then tries again.
    pub(super) fn ask_patiently(&self, from: usize, addresses: BTreeSet<String>) -> Answers {
        World { deceived: 0, ..self.clone() }.ask(from, addresses)
    }

    /// Returns the alarms that a pod has after every server has made a round.
    pub(super) fn alarms(&self, place: usize) -> Vec<Alarm> {
        let pod = &self.pods[place];
        let about = |other: usize| {
            let (member, answer) = (pod.member()?, self.answer(place, other));
            let Answer::Member(report) = &*answer else { return None };
            let node = || pod.node(false);
            let alarm = cached(("alarm", pod, &answer), || member.alarm(&node(), &report.profile))?;
            let is_heeded = |to: String| member.heeds_inquiry(&node(), &report.profile, Some(&to));
            let is_seen = self.would_ask(place, other).next().is_some()
                && member.heeds_answer(&node(), &answer)
                || self.would_ask(other, place).any(is_heeded);
            is_seen.then_some(alarm)
        };
        self.places().filter(|it| self.may_meet(place, *it)).filter_map(about).collect()
    }

    /// Returns the addresses at which the next round of one pod would reach another.
    pub(super) fn would_ask(&self, from: usize, to: usize) -> impl Iterator<Item = String> {
        let asked = if self.are_of_one_deployment(from, to) {
            let mut world = self.clone();
            world.input(from, &self.begin_round(from));
            world.ask_all(from)
        } else {
            // No server follows the referrals of another deployment.
            self.pod_after(from, &self.begin_round(from)).unanswered().cloned().collect()
        };
        asked.into_iter().filter(move |it| self.resolve(from, it) == Some(to))
    }

    fn begin_round(&self, place: usize) -> Input<'static> {
        let sends_here =
            |from| self.pods[place].id().and_then(|id| self.peer(from, id)) == Some(place);
        let connected = self
            .places()
            .filter(|it| self.route(place, *it) == Some(Route::Usual) && sends_here(*it));
        Input::BeginRound(connected.filter_map(|it| self.pods[it].id()).collect())
    }

    /// A server listens before it creates a cluster. Without a fault, the inquiries of all members arrive meanwhile.
    fn listen(&mut self, place: usize) {
        let pod = &self.pods[place];
        let listens = || pod.member().is_none_or(|it| it.listens(&pod.node(false)));
        if !cached(("listens", pod), listens) {
            return;
        }
        for from in self.places() {
            if self.pods[from].member().is_some() {
                for to in self.pod_after(from, &self.begin_round(from)).unanswered() {
                    self.inquire(from, to);
                }
            }
        }
    }

    fn answer(&self, from: usize, to: usize) -> Shared<Answer> {
        let (pod, has_leader) = (&self.pods[to], self.believes_in_leader(to));
        if !self.reaches(from, to) {
            let listens = matches!(pod.process, Process::Newcomer(_) | Process::Member(_));
            let rejects = listens && self.has_missed_rotation;
            return if rejects { Shared::new(Answer::Unknown(String::new())) } else { silence() };
        }
        let asker = self.pods[from].member().and(self.pods[from].id());
        cached(("answer", pod, has_leader, asker), || Shared::new(pod.answer(has_leader, asker)))
    }

    fn inquire(&mut self, from: usize, address: &str) -> Shared<Answer> {
        let Some(to) = self.resolve(from, address) else { return silence() };
        let sender = self.pods[from].clone();
        match &sender.process {
            _ if !self.reaches(from, to) => {}
            Process::Member(_) => {
                self.input(to, &Input::ContactedBy(self.answer(from, from), address));
            }
            Process::Newcomer(it) if it.seeks_confirmation() => {
                self.input(to, &Input::Confirm(address));
            }
            _ => {}
        }
        self.answer(from, to)
    }

    /// Gets all answers of a round that are not delayed. Returns the addresses that were asked.
    fn ask_all(&mut self, place: usize) -> Vec<String> {
        let mut asked = Vec::new();
        loop {
            let pod = self.pods[place].clone();
            let is_delayed = |address: &String| matches!(&self.delayed, Some(Delayed::Inquiry(from, to, _)) if *from == place && to == address);
            let Some(address) = pod.unanswered().find(|it| !is_delayed(it)) else { return asked };
            let answer = self.inquire(place, address);
            self.note_warning(place, address);
            self.input(place, &Input::Receive(address, answer));
            asked.push(address.clone());
        }
    }

    fn continue_round(&mut self, place: usize, earshot: Earshot) {
        let before = self.pods[place].participation();
        self.ask_all(place);
        let is_complete = self.pods[place].unanswered().next().is_none();
        self.input(place, if is_complete { &Input::EndRound } else { &Input::StopWaiting });
        let is_admitted =
            ![before, Participation::None].contains(&self.pods[place].participation());
        // A slow round decides on the answers that it has now.
        if is_admitted || (!is_complete && before == Participation::None) {
            self.note_blindness(place, earshot, before);
        }
    }
}
