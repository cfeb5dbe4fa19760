//! Notices a part of a server that grows without end.
//!
//! Heartbeats and repeated messages have no bound over any network, and crashes, snapshots and transfers need none.
//! The search ends only if they lead to finitely many servers. A change of raft-core can break that: a counter of
//! heartbeats, or a new term at each restart. Then the search gives up and names the counter.

use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, OnceLock, PoisonError};

use serde_json::Value;

use crate::cluster::budget::Bounds;
use crate::cluster::server::Server;

/// The fields are sampled once in this many steps. That is enough, because a growing counter keeps making new steps.
const SAMPLE: u64 = 61;

/// The number of values that a field may have beyond those for terms, entries and reads.
const SPARE_VALUES: u64 = 24;

/// The watch over the servers of one search.
pub(crate) struct Growth {
    most_terms: u64,
    most_entries: u64,
    most_values: u64,
    steps: AtomicU64,
    /// The values of each number and the lengths of each list, by the path of the field.
    values: Mutex<HashMap<String, HashSet<u64>>>,
    counter: OnceLock<String>,
}

impl Growth {
    /// Allows twice of what the bounds explain, so that a Raft with more entries or terms is still explored.
    pub(crate) fn new(bounds: &Bounds) -> Growth {
        let entries = bounds.max_term + u64::from(bounds.proposals) + 2 * u64::from(bounds.changes);
        let (most_terms, most_entries) = (2 * bounds.max_term, 2 * entries);
        Growth {
            most_terms,
            most_entries,
            most_values: most_terms + most_entries + 2 * u64::from(bounds.reads) + SPARE_VALUES,
            steps: AtomicU64::new(0),
            values: Mutex::default(),
            counter: OnceLock::new(),
        }
    }

    /// Returns the name of the part that grows, once one is known.
    pub(crate) fn counter(&self) -> Option<&str> {
        self.counter.get().map(String::as_str)
    }

    /// Looks at the server after a step that has changed it. `again` repeats the step, if no bound forbids that.
    ///
    /// The search alone would take too long to raise a counter far: it tries every set of messages with lower values.
    pub(crate) fn watch(&self, server: &Server, again: impl Fn(&Server) -> Option<Server>) {
        let Some(node) = server.node() else { return };
        // Each further term or entry multiplies the states, so these two cannot wait for many values.
        if node.current_term.0 > self.most_terms {
            self.found("node.current_term");
        } else if node.log.last_index().0 > self.most_entries {
            self.found("node.log");
        } else if self.steps.fetch_add(1, Ordering::Relaxed).is_multiple_of(SAMPLE) {
            let changed = |before: &Server| again(before).filter(|after| after != before);
            let repeated = std::iter::successors(Some(server.clone()), changed);
            for (_, server) in (0..=self.most_values).zip(repeated) {
                self.note_values(&server);
            }
        }
    }

    fn note_values(&self, server: &Server) {
        let Ok(fields) = serde_json::to_value(&server.process) else { return };
        let mut values = self.values.lock().unwrap_or_else(PoisonError::into_inner);
        for_each_number(&fields, "", &mut |path, number| {
            let seen = values.entry(path.to_owned()).or_default();
            if seen.insert(number) && seen.len() as u64 > self.most_values {
                self.found(path.trim_start_matches('.'));
            }
        });
    }

    fn found(&self, counter: &str) {
        self.counter.get_or_init(|| counter.to_owned());
    }
}

/// Calls `look` with each number, and the length of each list and map, with its path.
fn for_each_number(value: &Value, path: &str, look: &mut impl FnMut(&str, u64)) {
    match value {
        Value::Number(number) => {
            let negative = || number.as_i64().unwrap_or_default().cast_unsigned();
            look(path, number.as_u64().unwrap_or_else(negative));
        }
        Value::Array(items) => {
            look(path, items.len() as u64);
            let path = format!("{path}[]");
            for item in items {
                for_each_number(item, &path, look);
            }
        }
        Value::Object(fields) => {
            look(path, fields.len() as u64);
            for (name, field) in fields {
                for_each_number(field, &format!("{path}.{name}"), look);
            }
        }
        Value::Null | Value::Bool(_) | Value::String(_) => {}
    }
}
