//! The hunt on the switches, by steps and not by time. `other-rafts/adapters/benchmark` has all bugs, with ten seeds.

use clap::Parser as _;
use raft_driver::{Control, StopReason};
use raft_hunt::{Finding, Method, Options, Report, hunt_with};
use raft_switches::Switches;

/// Hunts until a finding whose name begins so, or for so many steps.
fn hunt(flags: &str, name: &str, steps: u64) -> Report {
    let raft = Switches::parse_from(["driver"].into_iter().chain(flags.split_whitespace()));
    let (mut options, control) = (Options::default(), Control::default());
    (options.most_steps, options.threads, options.method) = (Some(steps), 1, Method::LongRuns);
    options.time = std::time::Duration::from_hours(1);
    let stop = |finding: &Finding| {
        if finding.cause.name().starts_with(name) {
            control.stop(StopReason::Interrupted);
        }
    };
    hunt_with(&raft, &options, &control, &stop).unwrap()
}

#[test]
fn nothing_is_found_in_any_style_without_a_bug() {
    for flags in [
        "",
        "--joint --pre-vote --pipeline",
        "--no-blank --batch 1 --hints",
        "--joint --batch 1 --no-blank",
    ] {
        let report = hunt(flags, "", 40_000);
        assert!(report.found_nothing(), "{flags}\n{report}");
    }
}

#[test]
fn a_bug_of_each_kind_is_found_by_the_obligation_that_it_breaks() {
    for (flags, name) in [
        ("--bug old-vote", "majority-elects"),
        ("--bug vote-erased", "one-vote-per-term"),
        ("--bug compacted-voter", "vote-needs-up-to-date-log"),
        ("--bug stepdown-rollback", "follower-keeps-what-agrees: drops"),
        ("--bug figure-8 --no-blank", "commit-in-own-term"),
        ("--bug old-ack", "acknowledgement-is-true"),
        ("--bug ack-before-write", "promise-waits-for-disk: entries"),
        ("--bug late-refusal-obeyed", "next-above-match"),
        ("--bug probe-commits", "follower-learns-commit"),
        ("--bug snapshot-merges", "state-machine-safety"),
        ("--bug read-unconfirmed", "reads"),
        ("--bug change-before-commit", "change-after-commit: own term"),
        ("--bug joint-forgotten --joint", "can-recover: joint configuration"),
        ("--bug old-snapshot-unanswered", "can-recover: no progress"),
    ] {
        let report = hunt(flags, name, 200_000);
        assert!(report.findings.iter().any(|it| it.cause.name() == name), "{flags}\n{report}");
    }
}

#[test]
fn an_absence_leads_to_bugs_that_need_many_stages_in_a_row() {
    for bug in ["learner-refuses-vote", "old-probe-confirms", "snapshot-keeps-members"] {
        assert!(!hunt(&format!("--bug {bug}"), "", 500_000).findings.is_empty(), "{bug}");
    }
}

#[test]
fn nothing_is_found_in_a_host_that_offers_everything() {
    for style in [
        "--pre-vote --lease --joint --window 2 --hints --checked-transfer --apply-unstored",
        "--no-blank --batch 1 --index-file",
    ] {
        let flags = format!("--jobs all --errors --joining --clients --any-server --clock {style}");
        let report = hunt(&flags, "", 30_000);
        assert!(report.found_nothing(), "{flags}\n{report}");
    }
}

#[test]
fn a_bug_in_each_part_of_the_host_is_found_by_its_check() {
    for (flags, name) in [
        ("--bug stored-index-survives-truncation --jobs write", "promise-waits-for-disk: entries"),
        ("--bug full-batch-drops-notice --jobs apply", "can-recover: only by a command"),
        ("--bug asks-before-storing --errors", "promise-waits-for-disk: vote"),
        (
            "--bug change-at-joiner-panics --joining --any-server",
            "nobody-halts: there are no voters to change",
        ),
        ("--bug writes-during-transfer --clients", "transfer-ends: with a command"),
        ("--bug pre-vote-resets-timer --clock --pre-vote", "timer-runs-out"),
        ("--bug window-leaks --window 2", "can-recover: no progress"),
    ] {
        let report = hunt(flags, name, 200_000);
        assert!(report.findings.iter().any(|it| it.cause.name() == name), "{flags}\n{report}");
    }
}
