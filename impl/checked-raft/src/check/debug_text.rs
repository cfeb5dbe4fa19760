//! The parts in which two values differ, by what `{:?}` shows of them.
//!
//! Serde cannot show a field that it skips, and `Debug` does. The order of what stands between braces does not count, so
//! equal hash maps have no difference.

use std::collections::{BTreeMap, BTreeSet};

/// A part in which two values differ. A value that lacks the part has none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Difference {
    /// The way to the part, as in `.locks["a"].owner`. Empty for the whole value.
    pub(super) path: String,
    pub(super) expected: Option<String>,
    pub(super) found: Option<String>,
}

pub(super) fn differences(expected: &str, found: &str) -> Vec<Difference> {
    compare(String::new(), Some(expected), Some(found))
}

fn compare(path: String, expected: Option<&str>, found: Option<&str>) -> Vec<Difference> {
    if expected == found {
        return Vec::new();
    }
    if let (Some((head, left)), Some((other, right))) =
        (expected.and_then(parts), found.and_then(parts))
        && head == other
        && (head.ends_with('{') || left.len() == right.len())
    {
        let keys: BTreeSet<&String> = left.keys().chain(right.keys()).collect();
        let part =
            |key| compare(format!("{path}{key}"), left.get(key).copied(), right.get(key).copied());
        return keys.into_iter().flat_map(part).collect();
    }
    vec![Difference { path, expected: expected.map(Into::into), found: found.map(Into::into) }]
}

/// Returns the text up to the first bracket, and the parts between the brackets, each by its step in a path.
fn parts(text: &str) -> Option<(&str, BTreeMap<String, &str>)> {
    let opening = text.find(['{', '[', '(', '"', '\''])?;
    let (head, rest) = text.split_at(opening + 1);
    let inside = rest.strip_suffix(['}', ']', ')']).filter(|_| !head.ends_with(['"', '\'']))?;
    let items = split(inside, ',')?;
    let items: Vec<&str> = items.into_iter().map(str::trim).filter(|it| !it.is_empty()).collect();
    let mut parts = BTreeMap::new();
    for (place, item) in items.iter().copied().enumerate() {
        let key = split(item, ':')?[0];
        let value = item[key.len()..].strip_prefix(": ");
        let (step, value) = match (head, value) {
            ("{", Some(value)) => (format!("[{key}]"), value),
            ("{", None) => (format!("[{item}]"), item),
            (_, Some(value)) if head.ends_with('{') => (format!(".{key}"), value),
            _ if head.ends_with('[') => (format!("[{place}]"), item),
            _ if items.len() == 1 => (String::new(), item),
            _ => (format!(".{place}"), item),
        };
        parts.insert(step, value);
    }
    // Otherwise some hand-written `Debug` has shown two parts alike.
    (parts.len() == items.len()).then_some((head, parts))
}

/// Splits at the separators that are outside all brackets and quotes. Returns none if the brackets do not match.
fn split(text: &str, separator: char) -> Option<Vec<&str>> {
    let (mut pieces, mut start, mut depth) = (Vec::new(), 0, 0_usize);
    let (mut quote, mut is_escaped) = (None, false);
    for (at, letter) in text.char_indices() {
        match letter {
            _ if std::mem::take(&mut is_escaped) => {}
            '\\' => is_escaped = true,
            _ if quote == Some(letter) => quote = None,
            _ if quote.is_some() => {}
            '"' | '\'' => quote = Some(letter),
            '{' | '[' | '(' => depth += 1,
            '}' | ']' | ')' => depth = depth.checked_sub(1)?,
            // A colon without a space is part of an address or a time.
            _ if letter == separator && depth == 0 && text[at + 1..].starts_with(' ') => {
                pieces.push(&text[start..at]);
                start = at + 1;
            }
            _ => {}
        }
    }
    pieces.push(&text[start..]);
    (depth == 0 && quote.is_none()).then_some(pieces)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn paths(expected: &str, found: &str) -> Vec<String> {
        differences(expected, found).into_iter().map(|it| it.path).collect()
    }

    #[test]
    fn the_innermost_part_that_differs_is_named() {
        let state =
            |owner| format!(r#"S {{ n: 1, locks: {{"a, }}": Some(L {{ by: [0, {owner}] }})}} }}"#);
        assert_eq!(paths(&state(1), &state(2)), [r#".locks["a, }"].by[1]"#]);
    }

    #[test]
    fn the_order_of_maps_and_sets_does_not_count_and_that_of_lists_does() {
        assert!(
            paths("({1: {'a', '\\''}, [::1]:2: {}}, 3)", "({[::1]:2: {}, 1: {'\\'', 'a'}}, 3)")
                .is_empty()
        );
        assert_eq!(paths("[1, 2]", "[2, 1]"), ["[0]", "[1]"]);
    }

    #[test]
    fn a_part_that_one_value_lacks_is_a_difference() {
        let lacks =
            Difference { path: "[2]".to_owned(), expected: Some("2".to_owned()), found: None };
        assert_eq!(differences("{1, 2}", "{1}"), [lacks]);
    }

    #[test]
    fn values_of_other_forms_differ_as_a_whole() {
        for (expected, found) in [
            ("A { x: 1 }", "B { x: 1 }"),
            ("[1]", "[1, 1]"),
            ("a) (b)", "a) (c)"),
            ("{1, 1}", "{1}"),
        ] {
            assert_eq!(paths(expected, found).len(), 1, "{expected}");
        }
    }
}
