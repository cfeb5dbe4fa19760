//! Diagnoses of histories in which one write is retried.

use super::Evidence;
use crate::kv::history::{Event, Kind};
use crate::kv::runner::{Property, Run};

const ERR_MAYBE: &str = "must then return ErrMaybe";
const TABLE: &str = "table";
const LOST_TABLE: &str = "Likely cause: the deduplication table is not in the snapshot";

/// The events of one clerk, whose calls all use one key.
struct History(Vec<Event>);

impl History {
    /// S0 applies a write, but its reply is lost. `restorer` gets a snapshot, and then S1 applies and answers the retry.
    fn with_retry(op: &str, restorer: u8, result: &str) -> History {
        let feature = if op == "Append" { "" } else { "versions" };
        let mut history = History(vec![event(Kind::Can, 0, 0, feature)]);
        history.call(op, "[1]");
        history.apply(0, 1);
        history.0.push(event(Kind::Snapshot, restorer, 1, ""));
        history.apply(1, 2);
        history.0.extend([event(Kind::Received, 1, 2, result), event(Kind::Return, 0, 0, result)]);
        history
    }

    fn call(&mut self, op: &str, value: &str) {
        self.0.push(Event { op: op.into(), value: value.into(), ..event(Kind::Call, 0, 0, "") });
    }

    /// The request has the number of its index.
    fn apply(&mut self, server: u8, index: i64) {
        let kinds = [Kind::Request, Kind::Started, Kind::Applied, Kind::Reply];
        self.0.extend(kinds.map(|kind| event(kind, server, index, "a command")));
    }

    /// Ends with a Get on S1, and returns the diagnosis of a run that needs its snapshots.
    fn read(mut self, value: &str, version: u64) -> String {
        self.call("Get", "");
        self.apply(1, 3);
        self.0.push(event(Kind::Received, 1, 3, "OK"));
        self.0.push(Event { value: value.into(), version, ..event(Kind::Return, 0, 0, "OK") });
        let run = Run::of(self.0, None);
        assert_eq!(run.broken(), Some(Property::Linearizable));
        Evidence { run: &run, is_tapped: true, needs_snapshots: true }
            .diagnosis(Property::Linearizable)
    }
}

fn event(kind: Kind, server: u8, number: i64, text: &str) -> Event {
    Event { kind, server, number, key: "k".into(), text: text.into(), ..Event::default() }
}

#[test]
fn a_rejected_retry_needs_err_maybe_and_no_table_although_its_run_needs_a_snapshot() {
    let text = History::with_retry("Put", 2, "ErrVersion").read("[1]", 1);
    assert!(text.contains(ERR_MAYBE) && !text.contains(TABLE), "{text}");
}

#[test]
fn a_table_is_only_a_second_possibility_if_the_server_that_rejects_a_retry_has_restored() {
    let text = History::with_retry("Put", 1, "ErrVersion").read("[1]", 1);
    assert!(text.contains(ERR_MAYBE) && !text.contains(LOST_TABLE), "{text}");
    assert!(text.contains("needs no deduplication table. If your clerk relies on one"), "{text}");
}

#[test]
fn err_maybe_is_not_advised_if_it_would_leave_the_history_wrong() {
    let text = History::with_retry("Put", 1, "ErrVersion").read("", 1);
    assert!(!text.contains(ERR_MAYBE) && text.contains("the complete state"), "{text}");
}

#[test]
fn a_put_with_a_version_that_runs_twice_needs_its_version_compared_and_no_table() {
    let text = History::with_retry("Put", 1, "OK").read("[1]", 2);
    assert!(text.contains("must compare the version") && !text.contains(TABLE), "{text}");
}

#[test]
fn a_table_is_missing_from_a_snapshot_only_if_the_server_that_answers_has_restored() {
    let diagnosis = |restorer| History::with_retry("Append", restorer, "OK").read("[1][1]", 0);
    assert!(diagnosis(1).contains(LOST_TABLE), "{}", diagnosis(1));
    assert!(diagnosis(2).contains("a retried call is executed twice"), "{}", diagnosis(2));
}
