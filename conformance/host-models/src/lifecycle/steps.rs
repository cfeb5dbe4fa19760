//! The transition function, and the fair schedule by which the liveness properties are checked.

use super::action::Action;
use super::pod::{Disk, SEEDS};
use super::world::{Delayed, Fact, World};

/// The number of steps after which a fair run counts as a livelock.
pub(super) const FAIR_STEPS: usize = 200;

impl World {
    /// Returns the state after an action, or none if the action is refused or changes nothing.
    pub fn after(&self, action: Action) -> Option<World> {
        let mut next = self.clone();
        match action {
            Action::Round(pod) => next.round(pod, None)?,
            Action::FaultyRound(pod, fault, to) => next.round(pod, Some((fault, to)))?,
            Action::Request(pod) => {
                let (leader, change) = self.request(pod)?;
                next.grant(leader, &change)?;
            }
            Action::LateRequest(pod) => {
                let (leader, change) = self.request(pod).filter(|_| self.delayed.is_none())?;
                next.delayed = Some(Delayed::Change(self.log(leader).cluster, change));
            }
            Action::DuplicatedBootstrap => {
                next = self.after(Action::Bootstrap(0)).filter(|it| it.delayed.is_none())?;
                next.delayed = Some(Delayed::Bootstrap(self.bootstrap_request(0)?));
            }
            Action::Deliver => next.deliver()?,
            Action::Replicate(pod) => {
                let leader = *self.leaders.iter().find(|it| it.place == pod)?;
                next.lead(leader);
            }
            Action::Timeout => next.deceived = 0,
            Action::Settle => next = self.settled(),
            _ => self.procedure(action).iter().try_for_each(|it| next.perform(it))?,
        }
        (next != *self || action == Action::Settle).then(|| {
            next.elect();
            next.note_action(action);
            next
        })
    }

    /// Returns what the servers and a working network do by themselves.
    pub(super) fn own_steps(&self) -> impl Iterator<Item = Action> {
        let running = self.places().filter(|it| self.pods[*it].runs());
        let deliver = self.delayed.iter().map(|_| Action::Deliver);
        deliver
            .chain((self.deceived != 0).then_some(Action::Timeout))
            .chain(self.leaders.iter().map(|it| Action::Replicate(it.place)))
            .chain(running.clone().map(Action::Round))
            .chain(running.map(Action::Request))
    }

    fn settled(&self) -> World {
        let step = |world: &World| world.own_steps().find_map(|it| world.after(it));
        let worlds = std::iter::successors(step(self), step);
        worlds.take(FAIR_STEPS).last().unwrap_or_else(|| self.clone())
    }

    /// Returns what the manual expects of an operator who wants the cluster to work.
    pub(super) fn repairs(&self) -> impl Iterator<Item = Action> {
        let confirm = self.deployed().take(1).filter(|_| self.knows(Fact::UnconfirmedMove));
        let stopped = self.deployed().filter(|it| !self.pods[*it].runs());
        let heal = (self.isolated.is_some() || !self.detours.is_empty())
            .then_some(Action::Heal)
            .into_iter();
        let remove = (self.has_fixed_ids() && self.own_leaders().next().is_some())
            .then_some(Action::RemoveDead);
        let is_new = self.history.writes == 0 && self.disks().all(|it| it.log.cluster == 0);
        heal.chain(confirm.map(Action::ConfirmMove))
            .chain(stopped.map(Action::Start))
            .chain(is_new.then_some(Action::Bootstrap(0)))
            .chain(remove)
    }

    /// Returns the actions of the fair run from this state, and the state in which it ends.
    pub(super) fn fair_run(&self) -> (Vec<Action>, World) {
        let steps = std::iter::successors(self.fair_step(), |(_, world)| world.fair_step());
        let (actions, mut worlds): (_, Vec<_>) = steps.take(FAIR_STEPS).unzip();
        (actions, worlds.pop().unwrap_or_else(|| self.clone()))
    }

    /// Returns the next step of one fair run without further faults, or none if the run has come to rest.
    pub(super) fn fair_step(&self) -> Option<(Action, World)> {
        // If a disk is lost while another moves, addresses no longer tell who replaces whom.
        let is_replaced = |it: &usize| {
            self.pods[*it].id().is_some_and(|id| self.knows(Fact::RemovedAutomatically(id)))
        };
        let tidy =
            self.places().filter(is_replaced).map(Action::LoseDisk).chain([Action::RemoveDead]);
        let tidy = tidy.filter(|_| self.knows(Fact::Moved));
        // A damaged server replaces itself only with discovery, and only through another seed.
        let has_other_seed = |it| self.deployed().any(|seed| seed != it && seed < SEEDS);
        let needs_new_disk = |it: &usize| {
            matches!(self.pods[*it].disk, Disk::Damaged(..))
                && (self.has_fixed_ids() || !has_other_seed(*it))
        };
        let replace = self.places().filter(needs_new_disk).map(Action::LoseDisk);
        // With fixed ids, a new member finds its cluster only through the addresses of the initial members.
        let add = self.deployed().filter(|it| self.has_fixed_ids() && !has_other_seed(*it));
        self.repairs()
            .chain(self.own_steps())
            .chain(tidy)
            .chain(replace)
            .chain(add.map(Action::AddServer))
            .find_map(|it| Some((it, self.after(it)?)))
    }
}
