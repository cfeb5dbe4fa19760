//! Describes a divergence: a state or a response of the production server that differs from the model's.

use std::fmt;

use raft_support::difference::differences;
use serde::Serialize;
use serde_json::{Map, Value};

/// The prefix of `Divergence::model` when the model allows several values.
const ONE_OF: &str = "one of ";

/// A difference between the model and production. Each side is a value in JSON, or else a few words.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Divergence {
    /// The name or a description of the field that differs.
    pub field: String,
    /// The value in the model.
    pub model: String,
    /// The value in the production node.
    pub node: String,
}

/// A part in which the two sides of a [`Divergence`] differ.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The place of the part in the value: names of fields, numbers and keys from outside in, as in
    /// `log[3].term`; empty if the values differ as a whole. The entries of a log are numbered by
    /// their indexes, the items of other lists from 0.
    pub path: String,
    /// The part in the model; `None` if the model lacks it.
    pub model: Option<String>,
    /// The part in the production node; `None` if the node lacks it.
    pub node: Option<String>,
}

impl Divergence {
    pub(crate) fn of(field: &str, model: impl Serialize, node: impl Serialize) -> Divergence {
        Divergence::from_text(field, json(model), json(node))
    }

    /// Creates a divergence for a production value that is not among the values that the model allows.
    pub(crate) fn of_several<T: Serialize>(field: &str, allowed: &[T], node: &T) -> Divergence {
        Divergence::from_text(field, format!("{ONE_OF}{}", json(allowed)), json(node))
    }

    pub(crate) fn from_text(
        field: &str,
        model: impl fmt::Display,
        node: impl fmt::Display,
    ) -> Divergence {
        Divergence { field: field.to_owned(), model: model.to_string(), node: node.to_string() }
    }

    /// Creates a divergence for a production server that fails where the model continues.
    pub(crate) fn failure(field: &str, failure: impl fmt::Display) -> Divergence {
        Divergence::from_text(field, "keeps running", failure)
    }

    /// Returns the differing parts; the list is never empty. If the model allows several values, production is compared
    /// with the closest of them.
    pub fn differences(&self) -> Vec<Difference> {
        let is_name = self.field.chars().all(|letter| letter.is_alphanumeric() || letter == '_');
        let name = if is_name { &self.field } else { "" };
        self.parts(name).filter(|parts| !parts.is_empty()).unwrap_or_else(|| {
            let (model, node) = (Some(self.model.clone()), Some(self.node.clone()));
            vec![Difference { path: name.to_owned(), model, node }]
        })
    }

    /// Compares the two sides structurally. Returns `None` unless both are JSON.
    fn parts(&self, name: &str) -> Option<Vec<Difference>> {
        let allowed = match self.model.strip_prefix(ONE_OF) {
            Some(list) => serde_json::from_str(list).ok()?,
            None => vec![serde_json::from_str(&self.model).ok()?],
        };
        let allowed: Vec<Value> = allowed.into_iter().map(with_indexed_logs).collect();
        let node = with_indexed_logs(serde_json::from_str(&self.node).ok()?);
        let each = allowed.iter().map(|model| differences(name, model, &node));
        let nearest = each.min_by_key(Vec::len)?.into_iter().map(|part| Difference {
            path: part.path,
            model: part.left.map(Value::to_string),
            node: part.right.map(Value::to_string),
        });
        Some(nearest.collect())
    }
}

impl fmt::Display for Divergence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Divergence { field, model, node } = self;
        write!(f, "{field}\n  model: {model}\n  node:  {node}")
    }
}

/// Returns an error if two values differ.
pub(crate) fn same<T: PartialEq + Serialize>(
    field: &str,
    model: &T,
    node: &T,
) -> Result<(), Divergence> {
    if model == node { Ok(()) } else { Err(Divergence::of(field, model, node)) }
}

fn json(value: impl Serialize) -> String {
    serde_json::to_string(&value)
        .unwrap_or_else(|error| format!("cannot serialize the value as JSON: {error}"))
}

/// Gives each entry of each log in a value its index as a key. Two logs with different snapshots are then compared
/// index by index.
fn with_indexed_logs(value: Value) -> Value {
    let base = value["snapshot"]["last_included_index"].as_u64();
    match (value, base) {
        (Value::Array(items), _) => items.into_iter().map(with_indexed_logs).collect(),
        (Value::Object(fields), _) => {
            let parts = fields.into_iter().flat_map(|field| match (field, base) {
                ((name, Value::Array(entries)), Some(base)) if name == "entries" => {
                    let indexes = (1..).map(|place| base.saturating_add(place).to_string());
                    indexes.zip(entries).collect()
                }
                ((name, value), _) => vec![(name, with_indexed_logs(value))],
            });
            parts.collect::<Map<_, _>>().into()
        }
        (value, _) => value,
    }
}

#[cfg(test)]
mod tests {
    use raft_core::{Entry, Index, Log, Payload, PersistentState, Snapshot, Term};
    use serde_json::json;

    use super::*;

    fn paths(divergence: &Divergence) -> Vec<String> {
        divergence.differences().into_iter().map(|difference| difference.path).collect()
    }

    #[test]
    fn a_path_begins_with_the_field_if_that_is_a_name() {
        let of = |field| Divergence::of(field, json!([{"a": 1}]), json!([{"a": 2}]));
        assert_eq!(paths(&of("writes")), ["writes[0].a"]);
        assert_eq!(paths(&of("the writes on their way")), ["[0].a"]);
    }

    #[test]
    fn of_several_allowed_values_the_nearest_is_compared() {
        let of = |allowed| Divergence::of_several("what is left", allowed, &[2, 9]);
        assert_eq!(paths(&of(&[[1, 1], [2, 1], [3, 4]])), ["[1]"]);
        assert_eq!(paths(&of(&[])), [""]);
    }

    #[test]
    fn words_differ_as_a_whole() {
        let (model, node) = (Some("keeps running".to_owned()), Some("broken: yes".to_owned()));
        let differences = Divergence::failure("the start", "broken: yes").differences();
        assert_eq!(differences, [Difference { path: String::new(), model, node }]);
    }

    #[test]
    fn a_divergence_always_shows_something() {
        assert_eq!(paths(&Divergence::of("the answer", 1, 1)), [""]);
    }

    #[test]
    fn the_entries_of_a_log_have_their_indexes() {
        let entry = |term| Entry { term: Term(term), payload: Payload::Noop };
        let snapshot = Snapshot { last_included_index: Index(2), ..Snapshot::none() };
        let state = |terms: &[u64]| {
            let log = Log::new(snapshot.clone(), terms.iter().copied().map(entry).collect());
            PersistentState { log, ..PersistentState::default() }
        };
        let of = |model, node| Divergence::of("the disk", state(model), state(node));
        assert_eq!(paths(&of(&[1, 1], &[2, 1])), ["log[3].term"]);
        assert_eq!(paths(&of(&[1], &[1, 5])), ["log[4]"]);
    }
}
