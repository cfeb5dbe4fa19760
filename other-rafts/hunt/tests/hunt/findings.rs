//! What a hunt finds, and what it says about that.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use raft_driver::{Control, Input, Property, Server as _};
use raft_hunt::{Check, End, Feature, Harm, Method, hunt_with, replay};
use raft_testing::by_tier;

use crate::subjects::{Host, hunt, mutant, names, raft_core, steps, until_first};

#[test]
fn nothing_is_found_in_raft_core() {
    for config in ["replication-3", "stable-leader-3"] {
        let report = hunt(&raft_core(config), &steps(by_tier([5_000, 5_000, 40_000])));
        assert!(report.found_nothing(), "{report}");
        assert!(
            report.reach.servers == 5 && report.reach.leaders > 3 && report.reach.changes > 1,
            "{report}"
        );
    }
}

#[test]
fn the_features_of_a_driver_are_found_out() {
    use Feature::*;
    let report = hunt(&raft_core("replication-3"), &steps(1));
    for feature in [BlankEntries, Snapshots, Reads, Members, Learners, Transfers] {
        assert!(report.features.contains(&feature), "{feature:?}");
    }
    assert!(!report.features.contains(&CountedWrites) && !report.features.contains(&Calls));
}

#[test]
fn a_broken_obligation_is_pursued_to_its_damage_in_a_short_run_that_replays() {
    let (raft, mut options) = (mutant("EL-04"), until_first());
    options.servers = vec![3];
    let report = hunt(&raft, &options);
    let finding = &report.findings[0];
    assert_eq!(finding.cause.name(), "vote-needs-up-to-date-log", "{report}");
    let effect = finding.effect.as_ref().expect("the damage is found");
    assert_eq!(effect.check, Check::Property(Property::LeaderCompleteness));
    assert!(finding.cause.step < effect.step && effect.step <= 20, "{report}");
    let text = finding.script.to_string();
    let again = replay(&raft, &raft_hunt::Script::parse(&text).unwrap()).unwrap();
    assert_eq!(again.findings[0].effect.as_ref(), Some(effect));
}

#[test]
fn no_server_restarts_without_crashes() {
    let mut host = Host::plain();
    host.input = |it, input, out| {
        assert!(!matches!(input, Input::Restart { .. }), "it restarts");
        it.server.input(input, out);
        out.writes = 2; // so that a step can be torn as well
    };
    let is_found = |crashes| {
        let mut options = steps(5_000);
        (options.crashes, options.until_first) = (crashes, true);
        !hunt(&host, &options).findings.is_empty()
    };
    assert_eq!([true, false].map(is_found), [true, false]);
}

#[test]
fn no_message_arrives_twice_without_repeats() {
    let mut host = Host::plain();
    // A candidate asks each voter once in a term.
    host.input = |it, input, out| {
        if matches!(input, Input::Receive { message, .. } if message.starts_with("{\"request_vote\""))
        {
            let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(input);
            assert_ne!(std::mem::replace(&mut it.numbers[0], hash), hash, "a request comes twice");
        }
        it.server.input(input, out);
    };
    let is_found = |repeats| {
        let mut options = steps(5_000);
        (options.repeats, options.crashes, options.until_first) = (repeats, false, true);
        !hunt(&host, &options).findings.is_empty()
    };
    assert_eq!([true, false].map(is_found), [true, false]);
}

#[test]
fn a_stall_is_found_and_replays() {
    let raft = mutant("EL-17");
    let report = hunt(&raft, &until_first());
    assert_eq!(report.findings[0].harm(), Harm::Stall, "{report}");
    assert_eq!(replay(&raft, &report.findings[0].script).unwrap().findings[0].harm(), Harm::Stall);
}

#[test]
fn one_seed_gives_one_report_and_another_seed_gives_other_runs() {
    let with_seed = |seed| {
        let mut options = steps(3_000);
        options.seed = seed;
        let report = hunt(&mutant("EL-04"), &options);
        (report.findings.iter().map(|it| it.script.to_string()).collect::<Vec<_>>(), report.reach)
    };
    assert_eq!(with_seed(7), with_seed(7));
    assert_ne!(with_seed(7), with_seed(8));
}

#[test]
fn a_known_finding_is_listed_and_does_not_count() {
    let mut options = steps(3_000);
    options.known = vec!["vote-needs-up-to-date-log".to_owned()];
    let report = hunt(&mutant("EL-04"), &options);
    assert_eq!(names(&report), options.known);
    assert!(report.found_nothing() && report.to_string().contains("NOTHING NEW"), "{report}");
}

#[test]
fn a_known_name_may_have_capitals_and_a_comment_and_one_that_fits_nothing_is_named() {
    let mut options = steps(3_000);
    let lines = ["Vote-Needs-Up-To-Date-Log  # issue 12", "vote-needs", "reads"];
    options.known = lines.map(str::to_owned).into();
    let report = hunt(&mutant("EL-04"), &options);
    assert!(report.found_nothing(), "{report}");
    assert_eq!(report.known_not_found, lines[1..]);
    assert!(report.to_string().contains("\n    vote-needs\n"), "{report}");
}

#[test]
fn a_stored_run_is_taken_before_any_other() {
    let mut options = steps(100);
    options.stored = vec![hunt(&mutant("EL-04"), &until_first()).findings.remove(0).script];
    assert_eq!(hunt(&mutant("EL-04"), &options).findings[0].harm(), Harm::Damage);
    assert!(hunt(&raft_core("replication-3"), &options).found_nothing());
}

#[test]
fn plain_steps_report_no_obligation_without_its_damage() {
    let mut options = until_first();
    options.method = Method::PlainSteps;
    let listen = |finding: &raft_hunt::Finding| assert_ne!(finding.harm(), Harm::Danger);
    let report = hunt_with(&mutant("EL-04"), &options, &Control::default(), &listen).unwrap();
    assert!(!report.found_nothing());
}

#[test]
fn searches_run_after_the_long_runs_and_say_how_they_have_ended() {
    let mut options = steps(20_000);
    // Of five shards, the first has only the smallest search.
    (options.method, options.servers, options.shard) =
        (Method::Whole, vec![2], "1/5".parse().unwrap());
    let report = hunt(&raft_core("replication-3"), &options);
    let ends: Vec<_> = report.searches.iter().map(|search| &search.end).collect();
    assert_eq!(ends, [&End::Complete], "{report}");
    assert!(!report.to_string().contains("HOLDS"), "{report}");
}
