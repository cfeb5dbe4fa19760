//! The words for the values of a variant.

use raft_trace::words::{describe_changed_fields, describe_value};
use serde::Serialize;

#[derive(Debug, Default, PartialEq, Serialize)]
struct State {
    acks: Vec<u64>,
    promised: Option<u64>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "snake_case")]
enum Message {
    HandOver { to: u64 },
}

#[test]
fn a_message_reads_as_its_name_and_its_fields() {
    assert_eq!(describe_value(&Message::HandOver { to: 2 }), "hand_over to 2");
}

#[test]
fn a_field_with_its_default_is_left_out() {
    assert_eq!(describe_changed_fields(&State::default()), "");
    let state = State { acks: vec![1, 3], promised: None };
    assert_eq!(describe_changed_fields(&state), "acks [1 3]");
}
