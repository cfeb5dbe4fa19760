//! Replays traces of the lifecycle model on real servers.
//!
//! The test performs the operator's steps and injects the faults. The servers take their own steps. After each operator
//! step they have to come to rest in one of the outcomes that the model allows, and each call has to be refused if and only
//! if the model refuses it.

use std::collections::HashSet;
use std::mem::discriminant;
use std::sync::Arc;
use std::time::{Duration, Instant};

use itertools::Itertools as _;
use raft_host_models::lifecycle::{
    Action, Configuration, Observation, Operation, World, configurations,
};
use raft_testing::WAIT_TIMEOUT;
use rand::SeedableRng as _;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use stateright::Model as _;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use crate::deployment::Deployment;
use crate::traces::traces;

/// Servers are at rest if this many looks find them so. Together they take longer than a server listens.
const LOOKS: u32 = 15;
const BETWEEN_LOOKS: Duration = Duration::from_millis(100);

/// The number of looks for which a network fault lasts.
const FAULTY_LOOKS: u32 = 6;

/// The number of deployments that run at once. They are idle most of the time.
const AT_ONCE: usize = 12;

struct Replay {
    real: Deployment,
    /// The states of the model that explain all that was observed so far.
    worlds: Vec<World>,
}

fn prediction(world: &World) -> Vec<Observation> {
    world.places().map(|it| world.observe(it)).collect()
}

impl Replay {
    async fn run(
        &mut self,
        configuration: &Configuration,
        actions: &[Action],
    ) -> Result<(), String> {
        if !configuration.begins_empty {
            self.form_cluster(configuration.servers).await?;
        }
        let is_operators =
            actions.iter().map(|it| !self.worlds[0].procedure(*it).is_empty()).collect_vec();
        for step in is_operators.iter().positions(|it| *it) {
            let own_steps = (step + 1..actions.len()).take_while(|it| !is_operators[*it]);
            let faults =
                own_steps.map(|it| actions[it]).filter(|it| it.kind().is_some()).collect_vec();
            let done = self.step(actions[step], &faults).await;
            done.map_err(|why| format!("{}\n{why}", actions[..=step].iter().join("\n")))?;
        }
        Ok(())
    }

    async fn form_cluster(&mut self, servers: usize) -> Result<(), String> {
        for pod in 0..servers {
            self.real.perform(&Operation::Start(pod)).await;
        }
        self.real.perform(&Operation::Bootstrap(0)).await;
        let (began, mut looks) = (Instant::now(), tokio::time::interval(BETWEEN_LOOKS));
        while self.real.perform(&Operation::Write(0)).await.is_none()
            && began.elapsed() < WAIT_TIMEOUT
        {
            looks.tick().await;
        }
        self.come_to_rest(&[]).await
    }

    async fn step(&mut self, action: Action, faults: &[Action]) -> Result<(), String> {
        for operation in self.worlds[0].procedure(action) {
            if matches!(
                operation,
                Operation::Start(_) | Operation::Isolate(_) | Operation::RepairNetwork
            ) {
                self.real.set_faults(faults);
            }
            // The others take an election timeout to notice that a server has stopped.
            if matches!(
                operation,
                Operation::Recover(_) | Operation::Restore(_) | Operation::Salvage(_)
            ) {
                self.come_to_rest(&[]).await?;
            }
            let result = self.real.perform(&operation).await;
            self.worlds.retain_mut(|it| it.perform(&operation) == result);
            if self.worlds.is_empty() {
                return Err(format!("{operation:?} is refused by one side only; real: {result:?}"));
            } else if result.is_none() {
                break;
            }
        }
        self.real.set_faults(faults);
        self.come_to_rest(faults).await
    }

    async fn come_to_rest(&mut self, faults: &[Action]) -> Result<(), String> {
        let outcomes = || {
            self.worlds
                .drain(..)
                .flat_map(|it| it.outcomes(faults))
                .unique()
                .into_group_map_by(prediction)
        };
        let mut outcomes = tokio::task::block_in_place(outcomes);
        let (began, mut looks) = (Instant::now(), tokio::time::interval(BETWEEN_LOOKS));
        looks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        for _ in (0..FAULTY_LOOKS).filter(|_| !faults.is_empty()) {
            looks.tick().await;
        }
        self.real.set_faults(&[]);
        let (mut seen, mut times) = (Vec::new(), 0);
        while began.elapsed() < WAIT_TIMEOUT {
            looks.tick().await;
            let earlier = std::mem::replace(&mut seen, self.real.observe().await);
            times = if seen == earlier { times + 1 } else { 1 };
            if times >= LOOKS
                && let Some(worlds) = outcomes.remove(&seen)
            {
                self.worlds = worlds;
                return Ok(());
            }
        }
        Err(format!("real:  {seen:?}\nmodel: {:?}", outcomes.keys().format("\n   or: ")))
    }
}

async fn replay(configuration: &Configuration, actions: &[Action]) -> Result<(), String> {
    let worlds = configuration.init_states();
    let pods = worlds[0].places();
    let mut replay = Replay { real: Deployment::new(&worlds[0]), worlds };
    let result = replay.run(configuration, actions).await;
    for pod in pods {
        replay.real.perform(&Operation::Stop(pod)).await;
    }
    result
}

async fn assert_all_conform(runs: impl Iterator<Item = (String, Configuration, Vec<Action>)>) {
    let (mut replays, turns) = (JoinSet::new(), Arc::new(Semaphore::new(AT_ONCE)));
    for (name, configuration, actions) in runs {
        let turn = turns.clone().acquire_owned().await;
        replays.spawn(async move {
            // A busy machine delays messages, which is a fault that the trace does not have. A bug diverges again.
            let first = replay(&configuration, &actions).await.err()?;
            eprintln!("{name} has diverged, and is repeated:\n{first}");
            let second = replay(&configuration, &actions).await.err()?;
            drop(turn);
            Some(format!("{name}:\n{second}"))
        });
    }
    assert!(!replays.is_empty());
    let divergences = replays.join_all().await.into_iter().flatten().join("\n\n");
    assert!(divergences.is_empty(), "{divergences}");
}

#[test]
fn each_kind_of_action_occurs_in_a_trace() {
    let kind = |it: Action| match it {
        Action::FaultyRound(_, fault, _) => (discriminant(&it), Some(fault)),
        _ => (discriminant(&it), None),
    };
    let occurring: HashSet<_> = traces().into_iter().flat_map(|it| it.actions).map(kind).collect();
    assert_eq!(Action::all(2).filter(|it| !occurring.contains(&kind(*it))).collect_vec(), []);
}

#[tokio::test(flavor = "multi_thread")]
async fn real_servers_follow_the_stored_traces() {
    let chosen = traces().into_iter().step_by(raft_testing::by_tier([16, 1]));
    assert_all_conform(chosen.map(|it| (it.name, it.configuration, it.actions))).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "nightly: a random run of each configuration, on real servers"]
async fn real_servers_follow_random_runs() {
    let mut random = SmallRng::seed_from_u64(raft_testing::seed());
    let mut walk = |model: &Configuration| {
        let mut world = model.init_states().remove(0);
        let step = || {
            let (action, next) = model.next_steps(&world).choose(&mut random)?.clone();
            world = next;
            Some(action)
        };
        std::iter::from_fn(step).take(100).collect()
    };
    let runs =
        configurations(false).into_iter().map(|it| (it.name.to_owned(), it.clone(), walk(&it)));
    assert_all_conform(runs).await;
}
