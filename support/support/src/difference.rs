//! The structural difference of two values: the parts in which their JSON forms differ, each with its path.

use std::collections::BTreeSet;

use serde_json::Value;

/// A part in which two values differ.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Difference<'v> {
    /// The way to the part from the outside in, as in `effects[1].send.to`. The items of a list count from 0. A key
    /// that is a number is written in brackets too.
    pub path: String,
    /// The part in the first value; `None` if that lacks it.
    pub left: Option<&'v Value>,
    /// The part in the second value; `None` if that lacks it.
    pub right: Option<&'v Value>,
}

/// Returns the innermost parts in which two values differ. Their paths begin with `name`, which may be empty.
///
/// Of the keys of an object, those that the first value has come first; then names come before numbers, and each
/// in their order.
pub fn differences<'v>(name: &str, left: &'v Value, right: &'v Value) -> Vec<Difference<'v>> {
    compare(name.to_owned(), Some(left), Some(right))
}

fn compare<'v>(
    path: String,
    left: Option<&'v Value>,
    right: Option<&'v Value>,
) -> Vec<Difference<'v>> {
    match (left, right) {
        _ if left == right => Vec::new(),
        (Some(Value::Array(a)), Some(Value::Array(b))) => (0..a.len().max(b.len()))
            .flat_map(|place| compare(format!("{path}[{place}]"), a.get(place), b.get(place)))
            .collect(),
        (Some(Value::Object(a)), Some(Value::Object(b))) => {
            let ordered = |key: &'v String| (!a.contains_key(key), key.parse::<u64>().ok(), key);
            let keys: BTreeSet<_> = a.keys().chain(b.keys()).map(ordered).collect();
            let part = |(_, number, key): (_, Option<u64>, &String)| {
                let path = match number {
                    Some(_) => format!("{path}[{key}]"),
                    None if path.is_empty() => key.clone(),
                    None => format!("{path}.{key}"),
                };
                compare(path, a.get(key), b.get(key))
            };
            keys.into_iter().flat_map(part).collect()
        }
        _ => vec![Difference { path, left, right }],
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn found(name: &str, left: &Value, right: &Value) -> Vec<String> {
        let text = |part: Option<&Value>| part.map_or("nothing".to_owned(), Value::to_string);
        let line =
            |it: Difference<'_>| format!("{}: {} {}", it.path, text(it.left), text(it.right));
        differences(name, left, right).into_iter().map(line).collect()
    }

    #[test]
    fn every_part_that_differs_is_found_and_no_other() {
        let left = json!({"peers": [{"next": 3, "sent": 1}], "round": 0});
        let right = json!({"peers": [{"next": 4, "sent": 1}], "round": 7});
        assert_eq!(found("", &left, &right), ["peers[0].next: 3 4", "round: 0 7"]);
        assert_eq!(found("", &left, &left), [""; 0]);
    }

    #[test]
    fn a_part_that_one_side_lacks_is_named() {
        assert_eq!(found("x", &json!([1]), &json!([1, 2])), ["x[1]: nothing 2"]);
        let both = found("x", &json!({"b": null}), &json!({"a": 1}));
        assert_eq!(both, ["x.b: null nothing", "x.a: nothing 1"]);
    }

    #[test]
    fn keys_that_are_numbers_come_in_their_order() {
        let both = found("x", &json!({"9": 1, "10": 1}), &json!({"9": 2, "10": 2}));
        assert_eq!(both, ["x[9]: 1 2", "x[10]: 1 2"]);
    }

    #[test]
    fn values_of_different_kinds_differ_as_a_whole() {
        assert_eq!(found("x", &json!({"a": 1}), &json!([1])), [r#"x: {"a":1} [1]"#]);
    }
}
