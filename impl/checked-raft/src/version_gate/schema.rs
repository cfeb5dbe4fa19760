//! The names of the variants and fields that a program can read, and the search for others in a command.

use std::collections::{BTreeMap, BTreeSet};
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
    /// Describes the variants and fields of a value that this schema lacks.
    pub(super) fn unknown_names(&self, value: &Value) -> BTreeSet<String> {
        let (mut unknown, mut open) = (BTreeSet::new(), vec![(0, value)]);
        while let Some((id, value)) = open.pop() {
            let Some(known) = self.0.get(id) else { continue };
            let what = if matches!(known, Type::Struct(_)) { "field" } else { "variant" };
            let mut lacks = |name: &str| unknown.extend([format!("the {what} `{name}`")]);
            match (known, value) {
                (Type::Struct(names) | Type::Enum(names), Value::Map(pairs)) => {
                    for (key, inner) in pairs {
                        let Value::Text(name) = key else { continue };
                        names.get(name).map_or_else(|| lacks(name), |id| open.push((*id, inner)));
                    }
                }
                (Type::Enum(names), Value::Text(name)) if !names.contains_key(name) => lacks(name),
                (Type::Tagged(tag, names), Value::Map(pairs)) => {
                    let tagged =
                        pairs.iter().find(|(key, _)| matches!(key, Value::Text(it) if it == tag));
                    if let Some((_, Value::Text(name))) = tagged
                        && !names.contains(name)
                    {
                        lacks(name);
                    }
                }
                (Type::Tuple(ids), Value::Sequence(items)) if items.len() > ids.len() => {
                    unknown.insert(format!("a tuple of {} fields", items.len()));
                }
                (Type::Tuple(ids), Value::Sequence(items)) => {
                    open.extend(ids.iter().copied().zip(items));
                }
                (Type::Sequence(id), Value::Sequence(items)) => {
                    open.extend(items.iter().map(|it| (*id, it)));
                }
                (Type::Map(keys, values), Value::Map(pairs)) => {
                    open.extend(pairs.iter().flat_map(|(key, it)| [(*keys, key), (*values, it)]));
                }
                _ => {}
            }
        }
        unknown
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
