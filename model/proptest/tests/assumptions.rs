//! Assumptions about steps.

use raft_proptest::{Action, Property, assume_step, prop_assert};

use crate::{TINY, failure, one_leader};

const TWO_TERMS: &str = "bounds = { terms = 2, commands = 0, crashes = 0, heartbeats = 0 }";

/// Returns the messages of all three engines, which have to fail.
fn failures(property: &Property, config: &str) -> [String; 3] {
    [
        failure(|| property.search(config)),
        failure(|| property.search(&format!("network = 'bounded'\n{config}"))),
        failure(|| property.check_runs_in(config)),
    ]
}

fn never(is_forbidden: fn(&Action) -> bool) -> Property {
    let property = Property::of_steps(move |_, action, _| {
        assume_step!(!is_forbidden(action));
        Ok(())
    });
    property.regressions(None)
}

fn is_timeout(action: &Action) -> bool {
    matches!(action, Action::ElectionTimeout { .. })
}

#[test]
fn no_engine_goes_on_through_a_forbidden_step() {
    let property = |assumes: bool| {
        let property = Property::of_steps(move |before, action, after| {
            let is_late = is_timeout(action) && before.nodes().any(|it| it.current_term.0 > 0);
            assume_step!(!(assumes && is_late));
            one_leader(after)
        });
        property.regressions(None)
    };
    property(true).search(TWO_TERMS);
    property(true).search(&format!("network = 'bounded'\n{TWO_TERMS}"));
    property(true).check_runs_in(TWO_TERMS);
    for message in failures(&property(false), TWO_TERMS) {
        assert!(message.contains("two leaders"), "{message}");
    }
}

#[test]
fn a_forbidden_step_leaves_the_history_as_it_was() {
    let property = Property::with_history(false, |has_crashed, _, action, _| {
        prop_assert!(!*has_crashed);
        *has_crashed = matches!(action, Action::Crash { .. });
        assume_step!(!*has_crashed);
        Ok(())
    });
    let (property, config) =
        (property.regressions(None), TINY.replace("crashes = 0", "crashes = 1"));
    property.search(&config);
    property.check_runs_in(&config);
}

#[test]
fn the_invariants_of_a_configuration_are_checked_under_the_assumption() {
    let only_n1 = never(|it| is_timeout(it) && it.server().unwrap().0 != 1);
    only_n1.search(&format!("invariants = ['not n2 leads']\n{TINY}"));
    for message in failures(&only_n1, &format!("invariants = ['not n1 leads']\n{TINY}")) {
        assert!(message.contains("X An invariant is violated"), "{message}");
    }
}

#[test]
fn a_failing_run_is_not_shrunk_into_one_that_breaks_the_assumption() {
    let property = Property::with_history(false, |has_crashed, _, action, after| {
        *has_crashed |= matches!(action, Action::Crash { .. });
        assume_step!(*has_crashed || !is_timeout(action));
        prop_assert!(after.nodes().all(|it| !it.is_leader()));
        Ok(())
    });
    let config = TINY.replace("crashes = 0", "crashes = 1");
    for message in failures(&property.regressions(None), &config) {
        assert!(message.contains("CRASH"), "{message}");
    }
}

#[test]
fn an_assumption_that_leaves_no_election_fails_and_says_what_it_removed() {
    for message in failures(&never(is_timeout), &TINY.replace("crashes = 0", "crashes = 1")) {
        assert!(message.starts_with("VACUOUS"), "{message}");
        assert!(message.contains("removed by assume_step!: election timeout"), "{message}");
    }
}

#[test]
fn an_assumption_that_prevents_every_use_of_a_bound_fails() {
    let no_commands = never(|it| matches!(it, Action::Propose { .. }));
    for message in failures(&no_commands, &TINY.replace("commands = 0", "commands = 1")) {
        assert!(message.starts_with("VACUOUS") && message.contains("commands"), "{message}");
    }
}

#[test]
fn a_script_that_breaks_the_assumption_is_refused() {
    for message in
        failures(&never(is_timeout), &format!("script = ['n1 election timeout']\n{TINY}"))
    {
        assert!(message.contains("Step 1 of the script"), "{message}");
    }
}

#[test]
fn liveness_is_refused_under_an_assumption() {
    let only_n1 = never(|it| is_timeout(it) && it.server().unwrap().0 != 1);
    let message =
        failure(|| only_n1.search(&format!("liveness = ['eventually n1 leads']\n{TINY}")));
    assert!(message.contains("cannot follow assume_step!"), "{message}");
}

#[test]
fn an_assumption_in_a_property_of_states_is_refused() {
    let property = Property::of_states(|_| {
        assume_step!(false);
        Ok(())
    });
    assert!(failure(|| property.regressions(None).search(TINY)).contains("a property of steps"));
}
