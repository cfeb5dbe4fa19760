//! An encoded value without its type: a command that the gate searches, or the input of a probe.

use std::fmt;

use serde::Deserialize;
use serde::de::{Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};

pub(super) type Entries = Vec<(Value, Value)>;

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Value {
    Nil,
    Bool,
    Integer(u64),
    Float,
    Text(String),
    /// This many bytes.
    Bytes(usize),
    Sequence(Vec<Value>),
    Map(Entries),
    /// Only in a probe: no type accepts it, and the error tells what was expected.
    Hole,
    /// Only in a probe: reading it shows that everything before it was accepted.
    Stop,
    /// Only in a probe: some value of a simple type of the standard library.
    Placeholder,
}

/// The outermost form of a value. Servers exchange this by position, so the order is fixed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, serde::Serialize, Deserialize)]
pub(super) enum Kind {
    Nil,
    Bool,
    Integer,
    Float,
    Text,
    Bytes,
    Sequence,
    Map,
}

impl Value {
    pub(super) fn text(text: &str) -> Value {
        Value::Text(text.to_owned())
    }

    pub(super) fn entry(key: Value, value: Value) -> Value {
        Value::Map(vec![(key, value)])
    }

    pub(super) fn as_text(&self) -> Option<&str> {
        if let Value::Text(text) = self { Some(text) } else { None }
    }

    /// Returns no entries for anything but a map.
    pub(super) fn entries(&self) -> &[(Value, Value)] {
        if let Value::Map(entries) = self { entries } else { &[] }
    }

    pub(super) fn get(&self, field: &str) -> Option<&Value> {
        self.entries().iter().find(|(key, _)| key.as_text() == Some(field)).map(|(_, it)| it)
    }

    pub(super) fn kind(&self) -> Option<Kind> {
        Some(match self {
            Value::Nil => Kind::Nil,
            Value::Bool => Kind::Bool,
            Value::Integer(_) => Kind::Integer,
            Value::Float => Kind::Float,
            Value::Text(_) => Kind::Text,
            Value::Bytes(_) => Kind::Bytes,
            Value::Sequence(_) => Kind::Sequence,
            Value::Map(_) => Kind::Map,
            Value::Hole | Value::Stop | Value::Placeholder => return None,
        })
    }
}

impl<'de> Deserialize<'de> for Value {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(ValueVisitor)
    }
}

struct ValueVisitor;

macro_rules! visit_other {
    ($($method:ident($($type:ty)?) => $value:expr),*) => {$(
        fn $method<E>(self $(, _: $type)?) -> Result<Value, E> {
            Ok($value)
        }
    )*};
}

impl<'de> Visitor<'de> for ValueVisitor {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    // Only the kind of these matters.
    visit_other! {
        visit_bool(bool) => Value::Bool,
        visit_i64(i64) => Value::Integer(0),
        visit_f64(f64) => Value::Float,
        visit_bytes(&[u8]) => Value::Bytes(0),
        visit_unit() => Value::Nil,
        visit_none() => Value::Nil
    }

    fn visit_u64<E>(self, number: u64) -> Result<Value, E> {
        Ok(Value::Integer(number))
    }

    /// Reads an extension type of MessagePack.
    fn visit_newtype_struct<D: Deserializer<'de>>(self, data: D) -> Result<Value, D::Error> {
        IgnoredAny::deserialize(data).map(|_| Value::Bytes(0))
    }

    fn visit_str<E>(self, text: &str) -> Result<Value, E> {
        Ok(Value::Text(text.to_owned()))
    }

    fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        Value::deserialize(deserializer)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        std::iter::from_fn(|| items.next_element().transpose())
            .collect::<Result<_, _>>()
            .map(Value::Sequence)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut pairs: A) -> Result<Value, A::Error> {
        std::iter::from_fn(|| pairs.next_entry().transpose())
            .collect::<Result<_, _>>()
            .map(Value::Map)
    }
}
