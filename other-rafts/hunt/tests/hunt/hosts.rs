//! Drivers of other styles, and drivers with bugs.

use std::sync::atomic::{AtomicU64, Ordering};

use raft_driver::{Broken, Control, Input, Output, Server as _};
use raft_hunt::{Error, hunt_with};

use crate::subjects::{Host, Hosted, hunt, names, steps};

/// Numbers its messages to each peer, and notes a gap that no broken connection explains.
fn numbering(it: &mut Hosted, input: &Input, out: &mut Output) {
    let at = |row: usize, peer: u64| 6 * row + usize::try_from(peer).unwrap();
    let (sent, got, may_skip) = (0, 1, 2);
    match input {
        Input::Receive { from, message, .. } => {
            let (number, message) = message.split_once(' ').unwrap();
            let (number, last) = (number.parse().unwrap(), it.numbers[at(got, *from)]);
            if number <= last || (number > last + 1 && it.numbers[at(may_skip, *from)] == 0) {
                out.broken = Some(Broken::of_check("in-order", &format!("{number} after {last}")));
            }
            (it.numbers[at(got, *from)], it.numbers[at(may_skip, *from)]) = (number, 0);
            it.server.input(
                &Input::Receive { from: *from, message: message.to_owned(), answers: None },
                out,
            );
        }
        Input::Disconnect { peer } => it.numbers[at(may_skip, *peer)] = 1,
        Input::Restart { .. } => {
            it.numbers[at(may_skip, 0)..].fill(1);
            it.server.input(input, out);
        }
        _ => it.server.input(input, out),
    }
    for message in &mut out.sent {
        it.numbers[at(sent, message.to)] += 1;
        message.message = format!("{} {}", it.numbers[at(sent, message.to)], message.message);
    }
}

#[test]
fn an_ordered_network_loses_messages_only_with_a_connection_and_repeats_none() {
    let report =
        hunt(&Host { input: numbering, needs_order: true, ..Host::plain() }, &steps(10_000));
    assert!(report.is_ordered && report.found_nothing(), "{report}");
}

#[test]
fn a_check_of_the_driver_is_a_finding_under_its_own_name() {
    let report = hunt(&Host { input: numbering, ..Host::plain() }, &steps(1_000));
    assert_eq!(names(&report), ["in-order"]);
    assert!(
        !report.findings[0].disorder.is_needed(),
        "a loss is enough, and is preferred:\n{report}"
    );
}

#[test]
fn a_view_that_never_repeats_gets_a_result() {
    static CLOCK: AtomicU64 = AtomicU64::new(0);
    let host = Host {
        view: |_, view| view.more("now", &CLOCK.fetch_add(1, Ordering::Relaxed)),
        ..Host::plain()
    };
    assert!(hunt(&host, &steps(3_000)).found_nothing());
}

#[test]
fn a_view_with_nothing_but_the_state_machine_raises_no_alarm() {
    let view = |_: &Hosted, view: &mut raft_driver::View| {
        let raft_driver::View { term, role, snapshot, applied, commands, .. } =
            std::mem::take(view);
        *view = raft_driver::View { term, role, snapshot, applied, commands, ..Default::default() };
    };
    let report = hunt(&Host { view, ..Host::plain() }, &steps(5_000));
    assert!(report.found_nothing(), "{report}");
}

#[test]
fn a_panic_at_every_input_of_a_kind_is_a_finding() {
    let input = |it: &mut Hosted, input: &Input, out: &mut Output| {
        assert!(!matches!(input, Input::Transfer { .. }), "unknown input");
        it.server.input(input, out);
    };
    let report = hunt(&Host { input, ..Host::plain() }, &steps(2_000));
    assert!(
        !report.found_nothing() && report.to_string().contains("nobody-halts: unknown input"),
        "{report}"
    );
}

#[test]
fn an_input_that_the_driver_ignores_is_named() {
    let input = |it: &mut Hosted, input: &Input, out: &mut Output| {
        if !matches!(input, Input::Read { .. }) {
            it.server.input(input, out);
        }
    };
    assert!(hunt(&Host { input, ..Host::plain() }, &steps(1_000)).without_effect.contains(&"read"));
}

#[test]
fn two_bugs_are_two_findings() {
    let input = |it: &mut Hosted, input: &Input, out: &mut Output| {
        let view = it.server.view();
        assert!(*input != Input::Heartbeat || view.term < 3, "a late heartbeat");
        it.server.input(input, out);
    };
    let host = Host { raft: crate::subjects::mutant("EL-04"), input, ..Host::plain() };
    let found = names(&hunt(&host, &steps(5_000)));
    assert_eq!(found, ["vote-needs-up-to-date-log", "nobody-halts: a late heartbeat"]);
}

#[test]
fn a_driver_that_is_not_deterministic_is_refused() {
    static TIMEOUTS: AtomicU64 = AtomicU64::new(0);
    let input = |it: &mut Hosted, input: &Input, out: &mut Output| {
        if *input == Input::ElectionTimeout && TIMEOUTS.fetch_add(1, Ordering::Relaxed) == 0 {
            it.server.input(input, &mut Output::default());
        }
        it.server.input(input, out);
    };
    let result =
        hunt_with(&Host { input, ..Host::plain() }, &steps(1), &Control::default(), &|_| {});
    assert!(matches!(result, Err(Error::Driver(it)) if it.problem.contains("not deterministic")));
}
