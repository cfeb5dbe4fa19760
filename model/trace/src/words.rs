//! Words for the values of a variant of Raft, whose types only raft-core knows.

use std::fmt::Debug;

use serde::Serialize;
use serde_json::Value;

/// Describes a value by the names in its declaration, such as `promise index 2 to [1 3]`.
pub fn describe_value(value: &(impl Serialize + Debug)) -> String {
    serde_json::to_value(value).map_or_else(|_| format!("{value:?}"), |it| words(&it))
}

/// Describes the fields of a struct that differ from their defaults.
pub fn describe_changed_fields<T: Serialize + Debug + Default + PartialEq>(value: &T) -> String {
    let default = T::default();
    if *value == default {
        return String::new();
    }
    match [value, &default].map(serde_json::to_value) {
        [Ok(Value::Object(mut fields)), Ok(default)] => {
            fields.retain(|name, it| default.get(name) != Some(it));
            words(&fields.into())
        }
        _ => describe_value(value),
    }
}

/// Returns whether a value has a number in it, which may be a term or an index.
pub fn has_number(value: &impl Serialize) -> bool {
    serde_json::to_string(value).map_or(true, |it| it.contains(|it: char| it.is_ascii_digit()))
}

fn words(value: &Value) -> String {
    let joined = |parts: Vec<String>| parts.join(" ");
    match value {
        Value::Null => "none".to_owned(),
        Value::String(text) => text.escape_default().to_string(),
        Value::Array(items) => format!("[{}]", joined(items.iter().map(words).collect())),
        Value::Object(fields) => {
            let field = |(name, it)| format!("{name} {}", words(it)).trim_end().to_owned();
            joined(fields.iter().map(field).collect())
        }
        Value::Bool(_) | Value::Number(_) => value.to_string(),
    }
}
