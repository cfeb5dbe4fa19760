//! Detects a field of a server that grows without bound, which would keep a search from terminating.
//!
//! In the unbounded network model, heartbeats and duplicates are unbounded, and crashes, snapshots and transfers may
//! be. The search terminates only if they lead to finitely many server states. A change to raft-core can break that,
//! for example by counting heartbeats, or by starting a new term at each restart. The search then gives up and names
//! the field.

use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, OnceLock, PoisonError};

use serde_json::Value;

use crate::cluster::budget::Bounds;
use crate::cluster::server::Server;

/// The fields are sampled once in this many steps. Sampling suffices, because a growing counter keeps producing new
/// steps.
const SAMPLE_INTERVAL: u64 = 61;

/// How many distinct values a field may take in addition to the allowance for terms, entries and reads.
const SPARE_VALUES: u64 = 24;

/// The detector of unbounded growth for one search.
pub(crate) struct Growth {
    max_terms: u64,
    max_entries: u64,
    max_values: u64,
    steps: AtomicU64,
    /// The distinct values seen for each numeric field, and the distinct lengths of each collection, by field path.
    values: Mutex<HashMap<String, HashSet<u64>>>,
    counter: OnceLock<String>,
}

impl Growth {
    /// Allows twice as many terms and entries as the bounds account for, so that a variant of Raft that uses more of
    /// them can still be explored.
    pub(crate) fn new(bounds: &Bounds) -> Growth {
        let entries = bounds.max_term + u64::from(bounds.proposals) + 2 * u64::from(bounds.changes);
        let (max_terms, max_entries) = (2 * bounds.max_term, 2 * entries);
        Growth {
            max_terms,
            max_entries,
            max_values: max_terms + max_entries + 2 * u64::from(bounds.reads) + SPARE_VALUES,
            steps: AtomicU64::new(0),
            values: Mutex::default(),
            counter: OnceLock::new(),
        }
    }

    /// Returns the path of the growing field, once one has been detected.
    pub(crate) fn counter(&self) -> Option<&str> {
        self.counter.get().map(String::as_str)
    }

    /// Inspects a server after a step has changed it. `again` repeats that step, unless a bound limits it.
    ///
    /// The step is repeated here because the search itself would take too long to raise a counter far: it first tries
    /// every set of messages with lower values.
    pub(crate) fn watch(&self, server: &Server, again: impl Fn(&Server) -> Option<Server>) {
        let Some(node) = server.node() else { return };
        // Each additional term or entry multiplies the number of states, so these two fields have tighter limits.
        if node.current_term.0 > self.max_terms {
            self.found("node.current_term");
        } else if node.log.last_index().0 > self.max_entries {
            self.found("node.log");
        } else if self.steps.fetch_add(1, Ordering::Relaxed).is_multiple_of(SAMPLE_INTERVAL) {
            let changed = |before: &Server| again(before).filter(|after| after != before);
            let repeated = std::iter::successors(Some(server.clone()), changed);
            for (_, server) in (0..=self.max_values).zip(repeated) {
                self.note_values(&server);
            }
        }
    }

    fn note_values(&self, server: &Server) {
        let Ok(fields) = serde_json::to_value(&server.process) else { return };
        let mut values = self.values.lock().unwrap_or_else(PoisonError::into_inner);
        for_each_number(&fields, "", &mut |path, number| {
            let seen = values.entry(path.to_owned()).or_default();
            if seen.insert(number) && seen.len() as u64 > self.max_values {
                self.found(path.trim_start_matches('.'));
            }
        });
    }

    fn found(&self, counter: &str) {
        self.counter.get_or_init(|| counter.to_owned());
    }
}

/// Calls `look` with the path and value of each number, and with the path and length of each list and map.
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
