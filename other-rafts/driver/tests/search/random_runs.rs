//! Long runs with five servers, many terms and many changes, which no search reaches.

use itertools::Itertools as _;
use raft_driver::{
    Action, Bounds, Input, Members, Output, PropertySet, Raft as _, Role, Run, Server as _, replay,
};
use raft_testing::by_tier;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use crate::single_server::Habit;

const SEEDS: u64 = 200;

/// Replays a random run in which the operator asks for any voters. That checks every step, and a recovery at the end.
fn random_run(habit: Habit, seed: u64) -> Run {
    let mut random = StdRng::seed_from_u64(seed);
    let ids = (1..=2 + seed % 4).collect_vec();
    let sets = ids.iter().copied().powerset().skip(1).collect_vec();
    let mut servers = ids.iter().map(|id| habit.start(*id, &ids)).collect_vec();
    let (mut actions, mut network) = (Vec::new(), Vec::<Action>::new());
    for _ in 0..random.random_range(20..200) {
        let has_leader = servers.iter().any(|it| it.view().role == Role::Leader);
        let place = random.random_range(0..ids.len());
        let input = match (servers[place].view().role, random.random_range(0..20)) {
            (Role::Leader, 0..4) => Some(Input::Heartbeat),
            (Role::Leader, 4..6) => Some(Input::Propose { command: "a".to_owned() }),
            (Role::Leader, 6..18) => {
                let voters = sets.choose(&mut random).unwrap().clone();
                Some(Input::ChangeMembers { voters, learners: Vec::new() })
            }
            (Role::Follower | Role::Candidate, 0) if !has_leader || random.random_bool(0.3) => {
                Some(Input::ElectionTimeout)
            }
            (_, 18) if random.random_bool(0.3) => Some(Input::Restart { writes: None }),
            (_, 19) => Some(Input::Snapshot),
            _ => None,
        };
        // Most messages that arrive are recent ones.
        let ages = if random.random_bool(0.9) { ids.len() } else { network.len() };
        let arrival = network[network.len().saturating_sub(ages)..].choose(&mut random).cloned();
        let Some(action) = input.map(|input| Action { server: ids[place], input }).or(arrival)
        else {
            continue;
        };
        let (from, mut out) = (action.server, Output::default());
        servers[usize::try_from(from - 1).unwrap()].input(&action.input, &mut out);
        network.extend(out.sent.into_iter().map(|sent| Action {
            server: sent.to,
            input: Input::Receive { from, message: sent.message, answers: None },
        }));
        actions.push(action);
    }
    let members = sets.into_iter().map(|voters| Members { voters, learners: Vec::new() }).collect();
    let bounds = Bounds { servers: ids.len() as u64, changes: 1, members, ..Bounds::default() };
    replay(&habit, &bounds, PropertySet::default(), &actions).unwrap()
}

#[test]
fn no_run_of_a_correct_raft_raises_an_alarm() {
    for seed in raft_testing::seeds(by_tier([20, 20, SEEDS])) {
        let run = random_run(Habit::None, seed);
        assert_eq!(run.broken().next(), None, "seed {seed}\n{run}");
    }
}

#[test]
fn some_run_shows_that_a_raft_changes_too_many_members() {
    assert!((0..SEEDS).any(|seed| random_run(Habit::ChangesMany, seed).broken().next().is_some()));
}
