//! The first field in which a record of a log is not what the model computes.

use std::fmt;

use raft_support::difference::differences;
use raft_support::text_width::cut;
use serde::Serialize;
use serde_json::Value;

/// The most characters of a value in a report.
const SHOWN: usize = 62;

/// The first place at which the log differs from the model.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Difference {
    /// The path of the field, from the outside in: `after.commit`, `effects[1].send.to`.
    pub field: String,
    /// The value in the model.
    pub model: String,
    /// The value in the log.
    pub log: String,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Difference { field, model, log } = self;
        write!(f, "{field}: {model} in the model, {log} in the log")
    }
}

/// Returns the first difference between two values of one type, if there is one.
pub(super) fn first_difference<T: Serialize>(name: &str, model: &T, log: &T) -> Option<Difference> {
    let value = |of: &T| serde_json::to_value(of).unwrap_or(Value::Null);
    let (model, log) = (value(model), value(log));
    let first = differences(name, &model, &log).into_iter().next()?;
    let show =
        |part: Option<&Value>| part.map_or("nothing".into(), |it| cut(&it.to_string(), SHOWN));
    Some(Difference { field: first.path, model: show(first.left), log: show(first.right) })
}
