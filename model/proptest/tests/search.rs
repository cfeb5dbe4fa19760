//! A closure in a search, mostly in stateright's.

use std::collections::HashSet;
use std::sync::{Arc, Mutex};

use raft_checker::config::BoundedConfig;
use raft_checker::runs::replay::Replay;
use raft_checker::stateright_model::StaterightModel;
use raft_proptest::raft_core::NodeId;
use raft_proptest::{Action, Cluster, Property, prop_assert};
use stateright::Model as _;

use crate::{failure, leaders_have_committed_entries, one_leader};

const SMALL: &str =
    "servers = 2\nbounds = { terms = 1, commands = 0, crashes = 1, duplicates = 1 }";

type Steps = HashSet<(Cluster, Action, Cluster)>;

/// Returns the steps of `SMALL` that change something, by a search without any cache.
fn plain_steps() -> Steps {
    let model = StaterightModel::new(BoundedConfig::parse("small.toml".as_ref(), SMALL).unwrap());
    let (mut waiting, mut seen, mut steps) = (model.init_states(), HashSet::new(), Steps::new());
    while let Some(state) = waiting.pop() {
        for (action, next) in model.next_steps(&state) {
            steps.insert((state.cluster.clone(), action, next.cluster.clone()));
            waiting.extend(seen.insert(next.clone()).then_some(next));
        }
    }
    steps
}

#[test]
fn a_closure_sees_exactly_the_steps_of_the_plain_model() {
    let seen = Arc::<Mutex<Steps>>::default();
    let noted = Arc::clone(&seen);
    let property = Property::of_steps(move |before, action, after| {
        let step = (before != after).then(|| (before.clone(), action.clone(), after.clone()));
        noted.lock().unwrap().extend(step);
        Ok(())
    });
    property.regressions(None).search(SMALL);
    assert_eq!(*seen.lock().unwrap(), plain_steps());
}

#[test]
fn the_runs_of_a_search_have_every_step_of_every_server() {
    let local = |before: &Cluster, action: &Action| {
        Some((before.server(action.server()?)?.clone(), action.clone()))
    };
    let missing: HashSet<_> = plain_steps().iter().filter_map(|it| local(&it.0, &it.1)).collect();
    let missing = Mutex::new(missing);
    Property::of_states(|_| Ok(())).regressions(None).search(SMALL).replay_on(|run| {
        let Replay { start, steps, .. } = Replay::run(&run.settings, &run.actions)?;
        let befores = std::iter::once(&start).chain(steps.iter().map(|it| &it.after));
        for step in befores.zip(&run.actions).filter_map(|(before, action)| local(before, action)) {
            missing.lock().unwrap().remove(&step);
        }
        Ok::<_, raft_checker::runs::replay::ReplayError>(())
    });
    assert_eq!(missing.into_inner().unwrap().len(), 0);
}

#[test]
fn a_closure_may_name_any_server() {
    for id in (1..=3).map(NodeId) {
        let property = Property::of_states(move |cluster| {
            prop_assert!(!cluster.server(id).unwrap().is_leader());
            Ok(())
        });
        let message =
            failure(|| property.regressions(None).search("bounds = { terms = 1, commands = 0 }"));
        assert!(message.contains(&format!("{id} election timeout")), "{message}");
    }
}

#[test]
fn the_states_within_a_script_are_checked() {
    let property = Property::of_states(|cluster| {
        prop_assert!(cluster.servers[0].current_term().0 > 0);
        Ok(())
    });
    let config = "servers = 2\nscript = ['n1 election timeout']";
    assert!(failure(|| property.regressions(None).search(config)).contains("in the initial state"));
}

#[test]
fn a_search_in_which_a_requested_action_never_happens_fails() {
    let config = "servers = 2\nspares = 1\nbounds = { terms = 1, members = [{ voters = [1, 2] }] }";
    let message = failure(|| Property::of_states(|_| Ok(())).regressions(None).search(config));
    assert!(
        message.contains("VACUOUS") && message.contains("n2 must be a learner first"),
        "{message}"
    );
}

#[test]
#[ignore = "merge: a violation that takes 17 steps"]
fn a_stale_leader_that_lacks_a_committed_entry_is_found() {
    let property = Property::of_states(leaders_have_committed_entries).regressions(None);
    let message = failure(|| property.search("bounds = { terms = 3, commands = 0, crashes = 0 }"));
    assert!(message.contains("X Your property fails after step"), "{message}");
}

#[test]
fn a_failure_shows_a_shortest_run() {
    let property = Property::of_states(one_leader).regressions(None);
    let config = "bounds = { terms = 2, commands = 0, crashes = 0, heartbeats = 0, in_flight = 2 }";
    let model = StaterightModel::new(BoundedConfig::parse("test.toml".as_ref(), config).unwrap());
    let (mut level, mut steps) = (HashSet::<_>::from_iter(model.init_states()), 0);
    while level.iter().all(|it| one_leader(&it.cluster).is_ok()) {
        (level, steps) = (level.iter().flat_map(|it| model.next_states(it)).collect(), steps + 1);
    }
    let message = failure(|| property.search(config));
    assert!(
        message.contains("shortest run") && message.contains(&format!("after step {steps}:")),
        "{message}"
    );
}

#[test]
fn a_search_has_crashes_unless_its_bounds_exclude_them() {
    let nobody_is_down = || {
        Property::of_states(|cluster| {
            prop_assert!(cluster.nodes().count() == cluster.servers.len(), "a server is down");
            Ok(())
        })
        .regressions(None)
    };
    let search = |bounds| nobody_is_down().search(&format!("servers = 2\nbounds = {{ {bounds} }}"));
    search("terms = 1, commands = 0, crashes = 0");
    assert!(failure(|| search("terms = 1, commands = 0")).contains("a server is down"));
}
