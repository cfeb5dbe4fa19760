//! A closure in the search over any network.

use std::collections::{BTreeSet, HashSet};
use std::sync::{Arc, Mutex};

use raft_checker::runs::replay::{Replay, ReplayError};
use raft_proptest::raft_core::Message;
use raft_proptest::{Action, Cluster, Property, label, prop_assert};

use crate::{TINY, failure};

const TWO_TERMS: &str = "servers = 2\nbounds = { terms = 2, commands = 0, crashes = 0 }";

/// The servers before a step, the step, and the servers that have had a stale request before it.
type Step = (Vec<raft_checker::cluster::server::Server>, Action, BTreeSet<u64>);

/// Returns a property that notes its steps. Its history depends on deliveries that change no server.
fn noting() -> (Property, Arc<Mutex<HashSet<Step>>>) {
    let seen = Arc::<Mutex<HashSet<Step>>>::default();
    let noted = Arc::clone(&seen);
    let property = Property::with_history(BTreeSet::new(), move |stale, before, action, _| {
        if action.server().is_some() {
            noted.lock().unwrap().insert((before.servers.clone(), action.clone(), stale.clone()));
        }
        if let Action::Deliver(it) = action
            && it.message.term() < before.server(it.to).unwrap().current_term()
        {
            stale.insert(it.to.0);
        }
        Ok(())
    });
    (property.regressions(None), seen)
}

#[test]
fn any_network_has_every_step_and_history_of_a_bounded_one() {
    let steps = |config: &str| {
        let (property, seen) = noting();
        property.search(config);
        std::mem::take(&mut *seen.lock().unwrap())
    };
    let bounded = steps(&TWO_TERMS.replace(" }", ", in_flight = 3, duplicates = 1 }"));
    let any = steps(TWO_TERMS);
    assert!(bounded.iter().any(|it| it.2.len() == 2));
    assert_eq!(bounded.difference(&any).next(), None);
    assert!(any.len() > bounded.len());
}

#[test]
fn the_runs_of_a_search_are_real_and_have_every_step_that_changes_a_server() {
    let local = |before: &Cluster, action: &Action, after: &Cluster| {
        let server = before.server(action.server()?)?;
        (Some(server) != after.server(server.id)).then(|| (server.clone(), action.clone()))
    };
    let missing = Arc::new(Mutex::new(HashSet::new()));
    let noted = Arc::clone(&missing);
    let property = Property::of_steps(move |before, action, after| {
        noted.lock().unwrap().extend(local(before, action, after));
        Ok(())
    });
    let runs = property.regressions(None).search(TWO_TERMS);
    assert!(missing.lock().unwrap().len() > 20);
    runs.replay_on(|run| {
        let Replay { start, steps, .. } = Replay::run(&run.settings, &run.actions)?;
        let states: Vec<_> = [&start].into_iter().chain(steps.iter().map(|it| &it.after)).collect();
        for (pair, action) in states.windows(2).zip(&run.actions) {
            if let Some(step) = local(pair[0], action, pair[1]) {
                missing.lock().unwrap().remove(&step);
            }
        }
        Ok::<_, ReplayError>(())
    });
    assert_eq!(missing.lock().unwrap().len(), 0);
}

#[test]
fn a_failure_that_needs_a_duplicate_is_found_by_default() {
    let property = Property::with_history(BTreeSet::new(), |asked, _, action, _| {
        if let Action::Deliver(it) = action
            && matches!(it.message, Message::RequestVote(_))
        {
            prop_assert!(asked.insert(it.to), "asked twice");
        }
        Ok(())
    });
    let property = property.regressions(None);
    assert!(failure(|| property.search(TINY)).contains("asked twice"));
    property.search(&format!("network = 'bounded'\n{TINY}"));
}

#[test]
fn a_closure_that_reads_the_network_only_late_gets_the_bounded_one() {
    let property = Property::of_states(|cluster| {
        if cluster.nodes().any(|it| it.commit_index.0 > 0) {
            prop_assert!(cluster.network.is_empty(), "in flight");
        }
        Ok(())
    });
    assert!(failure(|| property.regressions(None).search(TINY)).contains("in flight"));
}

#[test]
fn a_closure_that_reacts_to_a_loss_only_late_gets_the_bounded_network() {
    let property = Property::of_steps(|before, action, _| {
        if let Action::Drop(it) = action
            && matches!(it.message, Message::RequestVote(_))
        {
            prop_assert!(before.server(it.to).unwrap().current_term().0 == 0, "lost late");
        }
        Ok(())
    });
    assert!(failure(|| property.regressions(None).search(TINY)).contains("lost late"));
}

#[test]
fn a_closure_that_labels_a_loss_gets_the_bounded_network() {
    let property = Property::of_steps(|_, action, _| {
        if matches!(action, Action::Drop(_)) {
            label("lost");
        }
        Ok(())
    });
    assert!(property.regressions(None).search(TINY).count("lost") > 0);
}

#[test]
fn a_bound_on_heartbeats_alone_is_kept() {
    let property = Property::with_history(0, |heartbeats, _, action, _| {
        *heartbeats += u8::from(matches!(action, Action::Heartbeat { .. }));
        label(&heartbeats.to_string());
        Ok(())
    });
    let runs = property.regressions(None).search(&TINY.replace(" }", ", heartbeats = 2 }"));
    assert!(runs.count("2") > 0);
    assert_eq!(runs.count("3"), 0);
}
