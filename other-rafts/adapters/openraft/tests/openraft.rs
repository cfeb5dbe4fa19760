//! What searches and hunts find in openraft.

use openraft_driver::Openraft;
use raft_driver::{
    Answer, Bounds, Control, Driver, Input, Pipe, Property, Request, Start, StopReason, Trace,
    check, replay,
};
use raft_hunt::{Method, Options, hunt_with};

#[test]
fn two_elections_hold_with_any_crashes() {
    let report = check(&Openraft::default(), &Bounds { commands: 0, ..Bounds::default() });
    assert!(report.holds(), "{report}");
    assert!(report.summary.properties_tested.contains(&Property::LeaderCompleteness), "{report}");
}

#[test]
fn a_host_that_forgets_the_vote_elects_two_leaders() {
    let pipe = Pipe::new(concat!("'", env!("CARGO_BIN_EXE_openraft-driver"), "' --forget-vote"));
    let report = check(&pipe, &Bounds { terms: 1, commands: 0, ..Bounds::default() });
    assert_eq!(report.summary.property, Some(Property::ElectionSafety), "{report}");
}

#[test]
fn a_former_leader_sends_an_entry_of_its_successor() {
    let trace = Trace::parse(include_str!("../former-leader.jsonl")).unwrap();
    let run = replay(&Openraft::default(), &trace.bounds, trace.except, &trace.actions).unwrap();
    assert!(run.violation.is_some_and(|(_, all)| all.contains(Property::LogMatching)), "{run}");
}

#[test]
fn a_hunt_finds_the_former_leader() {
    let (mut options, control) = (Options::default(), Control::default());
    (options.most_steps, options.threads, options.method) = (Some(60_000), 1, Method::LongRuns);
    (options.servers, options.time) = (vec![5], std::time::Duration::from_hours(1));
    let stop = |_: &_| control.stop(StopReason::Interrupted);
    let report = hunt_with(&Openraft::default(), &options, &control, &stop).unwrap();
    let name = report.findings.first().map(|finding| finding.cause.name());
    assert_eq!(name.as_deref(), Some("follower-keeps-what-agrees: takes"), "{report}");
}

#[test]
fn the_panic_of_a_replication_task_is_noticed() {
    // n1 is elected, and hears of a conflict at the start of the log. A debug assertion says that there is none.
    let trace = Trace::parse(include_str!("../former-leader.jsonl")).unwrap();
    let inputs = trace.actions.into_iter().filter(|action| action.server == 1).take(4);
    let mut inputs: Vec<_> = inputs.map(|action| action.input).collect();
    let Input::Receive { message, .. } = &mut inputs[3] else { panic!("{inputs:?}") };
    *message = message.replace("Success", "Conflict");
    let start = Some(Start { id: 1, servers: (1..=5).collect() });
    let request = Request { start, inputs: inputs.into_iter().map(Into::into).collect() };
    let answer = Openraft::default().connect().unwrap().ask(&request).unwrap();
    assert!(
        matches!(&answer, Answer::Panicked(text) if text.contains("replication")),
        "{answer:?}"
    );
}
