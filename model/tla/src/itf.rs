//! Runs in the Informal Trace Format of Apalache and Quint, with the names of the specification.

use std::collections::BTreeSet;

use itertools::Itertools;
use raft_checker::runs::replay::Replay;
use serde_json::{Value as Json, json};

use crate::encode;
use crate::value::{Value, record};

/// The fields of a server that are functions. ITF tells those from records and sequences.
const FUNCTIONS: [&str; 3] = ["nextIndex", "matchIndex", "ackedRound"];

/// Returns a run with the variables `server`, `messages` and `event`.
pub fn write(replay: &Replay, description: &str) -> String {
    let start = record! { server: None, input: record! { type: "Init" } };
    let steps = replay
        .steps
        .iter()
        .map(|step| (&step.after, record! { server: step.action.server(), input: &step.action }));
    let (mut sent, mut states) = (BTreeSet::new(), Vec::new());
    for (cluster, event) in [(&replay.start, start)].into_iter().chain(steps) {
        sent.extend(cluster.network.keys());
        states.push(json!({
            "#meta": { "index": states.len() },
            "server": function(&encode::servers(&cluster.servers)),
            "messages": value(&Value::set(sent.iter().copied())),
            "event": value(&event),
        }));
    }
    let trace = json!({
        "#meta": { "format": "ITF", "source": "Raft.tla", "description": description },
        "vars": ["server", "messages", "event"],
        "states": states,
    });
    format!("{trace}\n")
}

fn function(it: &Value) -> Json {
    json!({ "#map": it.fields().map(|(key, it)| (key, value(it))).collect_vec() })
}

fn value(it: &Value) -> Json {
    let field =
        |(name, it)| (name, if FUNCTIONS.contains(&name) { function(it) } else { value(it) });
    match it {
        Value::Bool(flag) => json!(flag),
        Value::Number(number) => json!({ "#bigint": number.to_string() }),
        Value::Text(text) => json!(text),
        Value::Sequence(items) => items.iter().map(value).collect(),
        Value::Set(items) => json!({ "#set": items.iter().map(value).collect_vec() }),
        Value::Record(_) => it.fields().map(field).collect(),
    }
}
