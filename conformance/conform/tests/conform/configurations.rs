//! Whole configurations conform. Configurations of three servers take longer: `raftgate run` checks them in the
//! smoke tier ("small conformance" in specs/gate.toml).

use raft_checker::config::BoundedConfig;
use raft_checker::control::{Control, StopReason};
use raft_conform::{CompletedTests, Conformed, Progress, conform};

use crate::support::config;

/// The numbers that do not depend on the layout of production's files.
#[derive(Debug, PartialEq, Eq)]
struct Counts {
    states: u64,
    transitions: u64,
    second_ways: u64,
    batches: u64,
    longer: u64,
    walked: u64,
}

fn conforms(config: &BoundedConfig) -> Counts {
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
    Counts {
        states: conformed.states,
        transitions: conformed.known(),
        second_ways: conformed.second_ways,
        batches: conformed.batches,
        longer: conformed.longer,
        walked: conformed.walks.steps,
    }
}

#[test]
fn one_election_among_two_conforms() {
    let mut config = config("election-2");
    (config.bounds.max_term, config.bounds.crashes) = (1, 0);
    assert!(conforms(&config).transitions > 0);
}

#[test]
#[ignore = "sweep: every input of a configuration, on failing disks"]
fn elections_among_two_conform() {
    let counts = conforms(&config("election-2"));
    let expected = Counts {
        states: 175,
        transitions: 3380,
        second_ways: 3206,
        batches: 22719,
        longer: 3065,
        walked: 2471,
    };
    assert_eq!(counts, expected);
}

#[test]
#[ignore = "sweep: every input of a configuration, on failing disks"]
fn servers_that_recover_with_snapshots_conform() {
    let counts = conforms(&config("recover-2-snapshot"));
    let expected = Counts {
        states: 172,
        transitions: 2452,
        second_ways: 2281,
        batches: 9962,
        longer: 2189,
        walked: 432,
    };
    assert_eq!(counts, expected);
}

#[test]
#[ignore = "sweep: every input of a configuration, on failing disks"]
fn servers_with_a_queued_disk_conform() {
    let mut config = config("persistence-2");
    config.bounds.crashes = 0;
    let expected = Counts {
        states: 392,
        transitions: 2453,
        second_ways: 2062,
        batches: 6454,
        longer: 2043,
        walked: 540,
    };
    assert_eq!(conforms(&config), expected);
}

#[test]
#[ignore = "sweep: every input of a configuration, on failing disks"]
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
