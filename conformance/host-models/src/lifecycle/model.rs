//! The lifecycle as a stateright model.

use std::collections::BTreeSet;
use std::sync::Arc;

use itertools::Itertools as _;
use raft_core::NodeId;
use raft_node_core::decisions::lifecycle::{Guard, MemberIdentity, Mode, Settings};
use stateright::{Model, Property};

use super::action::Action;
use super::configurations::{Configuration, configurations};
use super::pod::{Data, Disk, Pod, Process, SEEDS, TWIN, address_of};
use super::properties::Witness;
use super::world::{Cause, Fact, History, World};
use crate::harness::{Exemption, Explorable, Search};
use crate::shared::Shared;

/// Returns a search for each configuration.
pub fn searches(larger: bool, without: &BTreeSet<Guard>) -> Vec<Search> {
    let search = |it: Configuration| {
        Search::new(it.name, it.to_string(), Configuration { without: without.clone(), ..it })
    };
    configurations(larger).into_iter().map(search).collect()
}

impl Model for Configuration {
    type State = World;
    type Action = Action;

    fn init_states(&self) -> Vec<World> {
        let own_pods = if self.has_twin() { TWIN } else { self.pods() };
        let pod = |place| {
            let first = if place < own_pods { 0 } else { TWIN };
            let seeds = first..first + SEEDS;
            let (address, founders) = (address_of(place), seeds.clone());
            let seeds = seeds.map(address_of).collect();
            let mut pod = Pod {
                assigned: None,
                settings: Arc::new(Settings {
                    address,
                    seeds,
                    mode: self.mode,
                    without: self.without.clone(),
                }),
                is_deployed: place < self.servers,
                disk: Disk::Blank,
                healings: 0,
                process: Process::Stopped,
                drawn: 100 * (place as u64 + 1),
            };
            if self.mode == Mode::FixedIds {
                let id = |place: usize| NodeId((place - first) as u64 + 1);
                pod.assign(
                    id(place),
                    &founders.map(|it| (id(it), self.network.address(place - first, it))).collect(),
                );
            }
            Shared::new(pod)
        };
        let empty = World {
            pods: (0..self.pods()).map(pod).collect(),
            network: self.network,
            isolated: None,
            has_missed_rotation: false,
            detours: Vec::new(),
            own_pods,
            delayed: None,
            leaders: Vec::new(),
            deceived: 0,
            budget: self.bounds.iter().map(|(count, _)| *count).collect(),
            opened: 0,
            history: History::default(),
        };
        // If no cluster forms, the empty state violates `cluster-completes`.
        let formed = empty.fair_run().1.after(Action::Write(0));
        vec![formed.filter(|_| !self.begins_empty).unwrap_or(empty)]
    }

    fn actions(&self, world: &World, actions: &mut Vec<Action>) {
        if let Some(next) = self.opening.get(world.opened) {
            return actions.push(*next);
        }
        actions.extend(world.repairs().chain(world.own_steps()));
        let is_left = |kind| self.bound_of(kind).is_some_and(|bound| world.budget[bound] > 0);
        if world.budget.iter().any(|left| *left > 0) {
            let bounded = Action::all(self.pods()).filter(|it| it.kind().is_some_and(is_left));
            actions.extend(bounded.filter(|it| applies(world, *it)));
        }
    }

    fn next_state(&self, world: &World, action: Action) -> Option<World> {
        let mut next = world.after(action)?;
        if world.opened < self.opening.len() {
            next.opened += 1;
        } else if let Some(kind) = action.kind() {
            next.budget[self.bound_of(kind)?] -= 1;
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let (always, sometimes) = (Property::<Self>::always, Property::<Self>::sometimes);
        let mut properties = vec![
            always("one-cluster", |_, it| it.has_one_cluster()),
            always("writes-survive", |_, it| it.keeps_acknowledged_writes()),
            always("poison-stays-out", |_, it| it.leaders.iter().all(|at| !it.log(*at).has_poison)),
            always("copies-stay-out", |_, it| it.keeps_copies_out()),
            always("used-ids-stay-out", |_, it| it.keeps_used_ids_out()),
            always("strangers-stop-nobody", |_, it| it.fences_no_healthy_member()),
            always("twins-stay-apart", |_, it| it.keeps_twins_apart()),
            always("newcomers-take-no-side", |_, it| !it.knows(Fact::TookSides)),
            always("healing-needs-a-quorum", |_, it| !it.knows(Fact::HealedWithoutQuorum)),
            always("recovery-needs-a-lost-quorum", |_, it| !it.knows(Fact::RecoveredBesideQuorum)),
            always("no-false-alarm", |_, it| it.raises_no_false_alarm()),
            always("only-lost-disks-are-replaced", |_, it| it.removes_only_lost_disks()),
            always("dead-members-do-not-accumulate", |_, it| it.has_few_dead_members()),
            sometimes("every bound is reached", |_, it| it.budget.iter().all(|left| *left == 0)),
        ];
        properties.extend(liveness());
        properties.extend(self.witnesses.iter().map(|witness| match witness {
            Witness::Complete => {
                sometimes("the cluster is complete again", |_, it| it.shows(Witness::Complete))
            }
            Witness::Replaced => {
                sometimes("a member is replaced", |_, it| it.shows(Witness::Replaced))
            }
            Witness::Fenced => sometimes("a server is fenced", |_, it| it.shows(Witness::Fenced)),
            Witness::Stray => {
                sometimes("a dial reaches the other deployment", |_, it| it.shows(Witness::Stray))
            }
            Witness::Split => {
                sometimes("two clusters can commit", |_, it| it.shows(Witness::Split))
            }
        }));
        properties
    }
}

/// Returns the properties of the fair run from each state.
fn liveness() -> [Property<Configuration>; 3] {
    let always = Property::<Configuration>::always;
    [
        always("cluster-completes", |_, it| it.at_rest().is_complete),
        always("split-raises-alarms", |_, it| it.at_rest().reports_split),
        always("superseded-servers-stop", |_, it| it.at_rest().fences_superseded),
    ]
}

impl Explorable for Configuration {
    fn explain(&self, property: &str, world: &World) -> (Vec<Action>, Vec<String>) {
        let is_liveness = liveness().iter().any(|it| it.name == property);
        let (further, end) =
            if is_liveness { world.fair_run() } else { (Vec::new(), world.clone()) };
        (further, end.deployed().map(|pod| end.describe(pod)).collect())
    }

    fn exemptions(&self) -> Vec<Exemption<Self>> {
        const SAFETY: &[&str] = &["one-cluster", "writes-survive"];
        let exemption = |properties, reason, applies: fn(&Self, &World) -> bool| Exemption {
            properties,
            reason,
            applies,
        };
        vec![
            exemption(
                SAFETY,
                "after an operator error, a server was admitted while the other side was down or had no quorum",
                |_, it| it.excuses().contains(&Cause::Down),
            ),
            exemption(
                SAFETY,
                "after an operator error, a server was admitted while a network fault hid the other side",
                |_, it| it.excuses().contains(&Cause::CutOff),
            ),
            exemption(
                SAFETY,
                "after an operator error, a majority bootstrapped beside a cluster with other initial members",
                |_, it| it.excuses().contains(&Cause::Stranger),
            ),
            exemption(
                &["no-false-alarm", "cluster-completes"],
                "an operator has erred, a volume is missing, or a majority of the disks is lost",
                |_, it| it.needs_operator(),
            ),
            exemption(
                &["no-false-alarm"],
                "a stale name has led an empty initial member to the twin, so it waits",
                |_, it| it.waits_for_stale_name(),
            ),
            exemption(
                &["dead-members-do-not-accumulate"],
                "the operator removes dead members, because ids are fixed or an address has changed",
                |_, it| it.has_manual_removals(),
            ),
            exemption(
                &["only-lost-disks-are-replaced"],
                "an empty server has taken the address of a member that has moved and does not answer",
                |_, it| it.history.facts.iter().any(|it| matches!(it, Fact::Vacated(_))),
            ),
        ]
    }
}

/// Returns whether the pods of a bounded action exist, and are in a state in which it means something.
fn applies(world: &World, action: Action) -> bool {
    let is_deployed = |pod: usize| world.pods[pod].is_deployed;
    let votes =
        |pod: usize| pod < world.own_pods && world.pods[pod].data().is_some_and(Data::is_voter);
    match action {
        Action::Write(pod) => world.own_leaders().any(|it| it.place == pod),
        Action::FaultyRound(_, _, to) => world.pods[to].runs(),
        Action::Isolate(pod) | Action::MissRotation(pod) => {
            is_deployed(pod) && world.isolated.is_none()
        }
        // The twin's address of a server that it has removed is still a seed there.
        Action::Misdirect(pod, to) => {
            let exists =
                |it: usize| is_deployed(it) || it >= world.own_pods && world.pods[it].runs();
            let is_dialled = exists(pod) || (TWIN..TWIN + SEEDS).contains(&pod);
            is_dialled && exists(to) && pod.min(to) < world.own_pods
        }
        Action::Add(pod) => pod < world.own_pods && !is_deployed(pod),
        // The manual says that a seed has to remain.
        Action::Remove(pod) => votes(pod) && pod >= SEEDS - 1,
        Action::Move(from, to) | Action::Copy(from, to) => votes(from) && !is_deployed(to),
        Action::Swap(one, other) => one < other && is_deployed(one) && is_deployed(other),
        Action::Recover(pod)
        | Action::RecoverWithout(pod)
        | Action::RecoverOnly(pod)
        | Action::LoseLog(pod)
        | Action::Respell(pod) => votes(pod),
        Action::Salvage(pod) | Action::SalvageOnly(pod) => {
            matches!(&world.pods[pod].disk, Disk::Damaged(it, _) if it.is_voter())
        }
        Action::ReuseId(pod) => pod < SEEDS && !world.knows(Fact::ReusedId(pod)),
        Action::Unmount(pod) => {
            let is_founder = |it: &MemberIdentity| it.founders.contains_key(&it.id);
            world.assigned(pod).is_some_and(is_founder) && !world.knows(Fact::ReusedId(pod))
        }
        // A new request after a cluster has existed is `BootstrapAgain`.
        Action::DuplicatedBootstrap => world.history.writes == 0,
        Action::BootstrapAgain(pod) => matches!(world.pods[pod].process, Process::Newcomer(_)),
        Action::RecoverStaging(pod) => world.knows(Fact::Staging(pod)),
        Action::LoseDisk(pod)
        | Action::Restore(pod)
        | Action::Import(pod)
        | Action::RestoreOnly(pod)
        | Action::OwnSeed(pod) => is_deployed(pod),
        _ => true,
    }
}
