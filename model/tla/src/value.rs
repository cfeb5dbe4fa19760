//! Values of TLA+, written for SANY and read as TLC prints them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use itertools::Itertools;

/// A value. The functions of the specification are over names of servers, so they are records.
/// The empty function is the empty sequence, as in TLA+.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Value {
    Bool(bool),
    Number(i128),
    Text(String),
    Sequence(Vec<Value>),
    Set(BTreeSet<Value>),
    Record(BTreeMap<String, Value>),
}

/// Makes a record of fields whose values convert to [`Value`].
macro_rules! record {
    ($($name:ident: $value:expr),+ $(,)?) => {
        Value::function([$((stringify!($name), Value::from($value))),+])
    };
}
pub(crate) use record;

/// The deepest nesting that is read.
const MAX_DEPTH: usize = 32;

impl Value {
    pub(crate) fn function(pairs: impl IntoIterator<Item = (impl ToString, Value)>) -> Value {
        let fields: BTreeMap<_, _> = pairs.into_iter().map(|(k, v)| (k.to_string(), v)).collect();
        if fields.is_empty() { Value::Sequence(Vec::new()) } else { Value::Record(fields) }
    }

    pub(crate) fn set(items: impl IntoIterator<Item = impl Into<Value>>) -> Value {
        Value::Set(items.into_iter().map(Into::into).collect())
    }

    pub(crate) fn sequence(items: impl IntoIterator<Item = impl Into<Value>>) -> Value {
        Value::Sequence(items.into_iter().map(Into::into).collect())
    }

    /// Returns this record with the fields of another one, which take precedence.
    pub(crate) fn with(mut self, other: Value) -> Value {
        if let (Value::Record(fields), Value::Record(more)) = (&mut self, other) {
            fields.extend(more);
        }
        self
    }

    /// Returns the fields of a record; other values have none.
    pub(crate) fn fields(&self) -> impl Iterator<Item = (&str, &Value)> {
        let fields = if let Value::Record(fields) = self { Some(fields) } else { None };
        fields.into_iter().flatten().map(|(name, value)| (name.as_str(), value))
    }

    pub(crate) fn get(&self, field: &str) -> Option<&Value> {
        if let Value::Record(fields) = self { fields.get(field) } else { None }
    }

    pub(crate) fn flag(&self, field: &str) -> Option<bool> {
        if let Value::Bool(flag) = self.get(field)? { Some(*flag) } else { None }
    }

    /// Returns a field that is a natural number. Those of TLC have 32 bits.
    pub(crate) fn number(&self, field: &str) -> Option<u64> {
        let Value::Number(number) = self.get(field)? else { return None };
        u32::try_from(*number).ok().map(u64::from)
    }

    pub(crate) fn text(&self, field: &str) -> Option<&str> {
        self.get(field)?.as_text()
    }

    pub(crate) fn as_text(&self) -> Option<&str> {
        if let Value::Text(text) = self { Some(text) } else { None }
    }

    /// Reads each item of a field that is a set or a sequence.
    pub(crate) fn each<T, C: FromIterator<T>>(
        &self,
        field: &str,
        read: impl FnMut(&Value) -> Option<T>,
    ) -> Option<C> {
        match self.get(field)? {
            Value::Sequence(items) => items.iter().map(read).collect(),
            Value::Set(items) => items.iter().map(read).collect(),
            _ => None,
        }
    }

    /// Reads the value with which a text begins.
    pub(crate) fn parse(text: &str) -> Option<Value> {
        Parser { rest: text }.value(MAX_DEPTH)
    }
}

impl From<bool> for Value {
    fn from(flag: bool) -> Value {
        Value::Bool(flag)
    }
}

impl From<u64> for Value {
    fn from(number: u64) -> Value {
        Value::Number(number.into())
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Value {
        Value::Text(text.to_owned())
    }
}

impl fmt::Display for Value {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Bool(flag) => out.write_str(if *flag { "TRUE" } else { "FALSE" }),
            Value::Number(number) => write!(out, "{number}"),
            Value::Text(text) => write!(out, "{text:?}"),
            Value::Sequence(items) => write!(out, "<<{}>>", items.iter().format(", ")),
            Value::Set(items) => write!(out, "{{{}}}", items.iter().format(", ")),
            Value::Record(fields) => {
                let fields = fields.iter().map(|(name, value)| format!("{name} |-> {value}"));
                write!(out, "[{}]", fields.format(", "))
            }
        }
    }
}

struct Parser<'t> {
    rest: &'t str,
}

impl<'t> Parser<'t> {
    fn value(&mut self, depth: usize) -> Option<Value> {
        let depth = depth.checked_sub(1)?;
        if self.take("<<") {
            self.list(",", ">>", |it| it.value(depth)).map(Value::Sequence)
        } else if self.take("{") {
            self.list(",", "}", |it| it.value(depth)).map(Value::set)
        } else if self.take("[") {
            self.list(",", "]", |it| it.pair("|->", depth)).map(Value::function)
        } else if self.take("(") {
            self.list("@@", ")", |it| it.pair(":>", depth)).map(Value::function)
        } else {
            Some(match self.word()? {
                "TRUE" => Value::Bool(true),
                "FALSE" => Value::Bool(false),
                // A model value is read like the string of its name.
                word => word.parse().map_or_else(|_| word.trim_matches('"').into(), Value::Number),
            })
        }
    }

    fn pair(&mut self, arrow: &str, depth: usize) -> Option<(&'t str, Value)> {
        let name = self.word()?.trim_matches('"');
        self.take(arrow).then_some(())?;
        Some((name, self.value(depth)?))
    }

    fn list<T>(
        &mut self,
        separator: &str,
        end: &str,
        item: impl Fn(&mut Self) -> Option<T>,
    ) -> Option<Vec<T>> {
        let mut items = Vec::new();
        while !self.take(end) {
            (items.is_empty() || self.take(separator)).then_some(())?;
            items.push(item(self)?);
        }
        Some(items)
    }

    /// Takes a name, a number, or a string with its quotes.
    fn word(&mut self) -> Option<&'t str> {
        let text = self.rest.trim_start();
        let ends = |letter: char| !letter.is_alphanumeric() && !"_-".contains(letter);
        let length = match text.strip_prefix('"') {
            Some(quoted) => quoted.find('"')? + 2,
            None => text.find(ends).unwrap_or(text.len()),
        };
        self.rest = &text[length..];
        (length > 0).then(|| &text[..length])
    }

    fn take(&mut self, token: &str) -> bool {
        self.rest.trim_start().strip_prefix(token).map(|rest| self.rest = rest).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_read_as_it_is_written() {
        let text = r#"[a |-> <<-1, TRUE, "2">>, b |-> {<<>>, {}}]"#;
        assert_eq!(Value::parse(text).expect("a value").to_string(), text);
    }

    #[test]
    fn a_function_over_names_is_a_record() {
        let expected = record! { n1: 1, n2: 2 };
        assert_eq!(Value::parse("( \"n2\" :> 2 @@\n n1 :> 1 )"), Some(expected));
    }

    #[test]
    fn damaged_and_endless_values_are_refused() {
        for text in ["", "<<1", "{1 2}", "[a 1]", "\"a", "{1,}", &"{".repeat(100_000)] {
            assert_eq!(Value::parse(text), None);
        }
    }
}
