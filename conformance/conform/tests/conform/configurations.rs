//! Whole configurations conform. Configurations of three servers take longer: `raftgate run` checks them in the
//! smoke tier ("small conformance" in specs/gate.toml).

use raft_checker::config::BoundedConfig;
use raft_checker::control::{Control, StopReason};
use raft_conform::{CompletedTests, Conformed, Progress, conform};

use crate::support::config;

fn conforms(config: &BoundedConfig) -> Conformed {
    let conformed =
        conform(config, &CompletedTests::default(), 2, &Control::default(), &Progress::default());
    assert!(conformed.divergence.is_none(), "{:#?}", conformed.divergence);
    assert!(conformed.bad_transfer.is_none(), "{:#?}", conformed.bad_transfer);
    assert!(conformed.complete);
    let Conformed { crash_points, disks, faults, asked, .. } = conformed;
    assert!([crash_points, disks, faults, asked].iter().all(|count| *count > 0));
    assert_eq!((conformed.covered(), conformed.unreached, conformed.collisions()), {
        (conformed.known(), 0, 0)
    });
    conformed
}

/// Also pins the numbers that do not depend on the layout of production's files.
fn conforms_with_pinned_counts(config: &BoundedConfig) {
    let conformed = conforms(config);
    let counts = [
        ("states", conformed.states),
        ("transitions", conformed.known()),
        ("second ways", conformed.second_ways),
        ("batches", conformed.batches),
        ("longer", conformed.longer),
        ("walked", conformed.walks.steps),
    ];
    raft_testing::assert_golden(
        &format!("conformance/conform/tests/conform/counts/{}.txt", config.name),
        &counts.map(|(name, count)| format!("{name}: {count}\n")).concat(),
    );
}

#[test]
fn one_election_among_two_conforms() {
    let mut config = config("election-2");
    (config.bounds.max_term, config.bounds.crashes) = (1, 0);
    assert!(conforms(&config).known() > 0);
}

#[test]
#[ignore = "merge: every input of a configuration, on failing disks"]
fn elections_among_two_conform_with_the_pinned_counts() {
    conforms_with_pinned_counts(&config("election-2"));
}

#[test]
#[ignore = "merge: every input of a configuration, on failing disks"]
fn servers_that_recover_with_snapshots_conform_with_the_pinned_counts() {
    conforms_with_pinned_counts(&config("recover-2-snapshot"));
}

#[test]
#[ignore = "merge: every input of a configuration, on failing disks"]
fn servers_with_a_queued_disk_conform_with_the_pinned_counts() {
    let mut config = config("persistence-2");
    config.bounds.crashes = 0;
    conforms_with_pinned_counts(&config);
}

#[test]
#[ignore = "merge: every input of a configuration, on failing disks"]
fn what_an_earlier_configuration_with_the_same_settings_has_tried_is_not_repeated() {
    let tried = CompletedTests::default();
    let run = |config: &BoundedConfig| {
        let conformed = conform(config, &tried, 2, &Control::default(), &Progress::default());
        assert!(conformed.complete);
        conformed
    };
    let mut config = config("election-2");
    config.bounds.max_term = 2;
    assert_eq!(run(&config).tried_before, 0);
    let again = run(&config);
    assert_eq!((again.tried_before, again.batches, again.faults), (again.known(), 0, 0));
    let mut wider = config.clone();
    wider.settings.limits.window += 1;
    let other = run(&wider);
    assert!(other.tried_before == 0 && other.batches > 0);
}

#[test]
fn what_was_stopped_is_not_complete() {
    let control = Control::default();
    control.stop(StopReason::TimeLimit);
    let (config, tried) = (config("election-2"), CompletedTests::default());
    let conformed = conform(&config, &tried, 1, &control, &Progress::default());
    assert!(!conformed.complete && !conformed.diverged());
    assert_eq!(conformed.covered(), 0);
}
