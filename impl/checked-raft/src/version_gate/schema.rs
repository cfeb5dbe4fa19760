//! The names of the variants and fields that a program can read, and the search for others in a command.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::{Deserializer, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Serialize};

/// The place of a type in its [`Schema`].
pub(super) type TypeId = usize;

/// The types within a command, which is the first. Servers exchange and store this, so its names are fixed.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Schema(pub(super) Vec<Type>);

/// A type whose id is not in the schema may accept any value.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Type {
    Struct(BTreeMap<String, TypeId>),
    Enum(BTreeMap<String, TypeId>),
    /// An enum whose variant is the value of a field.
    Tagged(String, Vec<String>),
    Tuple(Vec<TypeId>),
    Sequence(TypeId),
    Map(TypeId, TypeId),
    Any,
}

impl Schema {
    /// Describes the first variant or field of a value that this schema lacks.
    pub(super) fn unknown_name(&self, value: &Value) -> Option<String> {
        self.search(0, value)
    }

    fn search(&self, id: TypeId, value: &Value) -> Option<String> {
        let named = |what, known: &BTreeMap<String, TypeId>, name: &Value, value| {
            let Value::Text(name) = name else { return None };
            known
                .get(name)
                .map_or_else(|| Some(format!("the {what} `{name}`")), |id| self.search(*id, value))
        };
        match (self.0.get(id)?, value) {
            (Type::Struct(fields), Value::Map(pairs)) => {
                pairs.iter().find_map(|(key, it)| named("field", fields, key, it))
            }
            (Type::Enum(variants), Value::Map(pairs)) => {
                pairs.iter().find_map(|(key, it)| named("variant", variants, key, it))
            }
            (Type::Enum(variants), name) => named("variant", variants, name, &Value::Other),
            (Type::Tagged(tag, variants), Value::Map(pairs)) => {
                pairs.iter().find_map(|pair| match pair {
                    (Value::Text(key), Value::Text(name))
                        if key == tag && !variants.contains(name) =>
                    {
                        Some(format!("the variant `{name}`"))
                    }
                    _ => None,
                })
            }
            (Type::Tuple(ids), Value::Sequence(items)) if items.len() > ids.len() => {
                Some(format!("a tuple of {} fields", items.len()))
            }
            (Type::Tuple(ids), Value::Sequence(items)) => {
                ids.iter().zip(items).find_map(|(id, it)| self.search(*id, it))
            }
            (Type::Sequence(id), Value::Sequence(items)) => {
                items.iter().find_map(|it| self.search(*id, it))
            }
            (Type::Map(keys, values), Value::Map(pairs)) => pairs
                .iter()
                .find_map(|(key, it)| self.search(*keys, key).or_else(|| self.search(*values, it))),
            _ => None,
        }
    }
}

/// An encoded value, as far as it can contain names.
pub(super) enum Value {
    Text(String),
    Sequence(Vec<Value>),
    Map(Vec<(Value, Value)>),
    Other,
}

impl<'de> Deserialize<'de> for Value {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(ValueVisitor)
    }
}

struct ValueVisitor;

macro_rules! visit_other {
    ($($method:ident($($type:ty)?))*) => {$(
        fn $method<E>(self $(, _: $type)?) -> Result<Value, E> {
            Ok(Value::Other)
        }
    )*};
}

impl<'de> Visitor<'de> for ValueVisitor {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    visit_other!(visit_bool(bool) visit_i64(i64) visit_u64(u64) visit_f64(f64) visit_bytes(&[u8]) visit_unit() visit_none());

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
