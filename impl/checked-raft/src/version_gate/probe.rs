//! A *probe* gives a [`Value`] to a type's `Deserialize`, and collects the [replies](Reply).
//!
//! A plain type tells the deserializer what it expects. A *buffered* type (`tag`, `untagged`, `flatten`) reads from serde's own
//! buffer instead, but still constructs our error type, with the missing field or the known variants. Serde discards the errors
//! of an untagged enum's variants, so each error is recorded when it is constructed.

use std::any::type_name;
use std::cell::RefCell;
use std::fmt::Display;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use serde::de::{self, DeserializeSeed, Deserializer, Expected, Unexpected, Visitor};

use super::value::{Kind, Value};

/// The limit on directly nested options and newtypes, which consume no input and can be recursive.
const MAX_WRAPPERS: usize = 24;

/// The limit on the errors of a probe. An untagged enum that directly contains itself would fail for ever.
const MAX_REPLIES: usize = 1024;

/// What serde's buffer holds for a stop.
const STOP: char = '\u{1}';

pub(super) type Names = &'static [&'static str];

/// What a plain type asks its deserializer for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Request {
    Struct(Names),
    Enum(Names),
    Tuple(usize),
    Sequence,
    Map,
    /// A map that is not a collection, such as a struct with a flattened field.
    Record,
    Scalar,
    /// A scalar from which another type is made, as with `from`, `with` or `transparent`.
    Converted,
    /// No content, or content that is ignored.
    Nothing,
    /// `deserialize_any`, if the probe may not invent values.
    Any {
        is_tagged: bool,
    },
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Reply {
    /// A plain type has reached the hole. With a name that identifies the type, unless it is the content of a variant.
    Request(Request, Option<&'static str>),
    /// With the name of the field, if the type has gone on to a duplicate of that field.
    Accepted(Option<&'static str>),
    /// The rejected kind, or `None` for the hole, and serde's description of what was expected.
    WrongType(Option<Kind>, String),
    WrongValue(Option<Kind>),
    WrongLength(String),
    MissingField(&'static str),
    UnknownField(Names),
    UnknownVariant(Names),
    Custom,
    Panic,
}

impl Reply {
    pub(super) fn is_accepted(&self) -> bool {
        matches!(self, Reply::Accepted(_))
    }

    pub(super) fn rejects(&self, kind: Kind) -> bool {
        matches!(self, Reply::WrongType(Some(it), _) if *it == kind)
    }

    pub(super) fn expected(&self) -> &str {
        match self {
            Reply::WrongType(_, expected) | Reply::WrongLength(expected) => expected,
            _ => "",
        }
    }
}

thread_local! {
    static REPLIES: RefCell<Vec<Reply>> = const { RefCell::new(Vec::new()) };
}

/// Returns the result of `read` unless it panics, and the replies in order.
pub(super) fn run<T>(
    value: &Value,
    may_invent: bool,
    read: impl FnOnce(Probe<'_>) -> T,
) -> (Option<T>, Vec<Reply>) {
    let probe = Probe { value, may_invent, wrappers: 0, target: None };
    let result = catch_unwind(AssertUnwindSafe(|| read(probe))).ok();
    let mut replies = REPLIES.take();
    replies.extend(result.is_none().then_some(Reply::Panic));
    (result, replies)
}

/// The error of a probe. Its content is in `REPLIES`.
#[derive(Debug, thiserror::Error)]
#[error("the type is only being inspected")]
pub(super) struct End;

fn end(reply: Reply) -> End {
    if REPLIES.with_borrow(Vec::len) < MAX_REPLIES {
        REPLIES.with_borrow_mut(|replies| replies.push(reply));
    } else if cfg!(panic = "unwind") {
        resume_unwind(Box::new(()));
    }
    End
}

fn kind(found: Unexpected<'_>) -> Option<Kind> {
    Some(match found {
        Unexpected::Unit => Kind::Nil,
        Unexpected::Bool(_) => Kind::Bool,
        Unexpected::Unsigned(_) => Kind::Integer,
        Unexpected::Float(_) => Kind::Float,
        Unexpected::Str(_) => Kind::Text,
        Unexpected::Bytes(_) => Kind::Bytes,
        Unexpected::Seq => Kind::Sequence,
        Unexpected::Map => Kind::Map,
        _ => return None,
    })
}

impl de::Error for End {
    fn custom<T: Display>(_: T) -> End {
        end(Reply::Custom)
    }

    fn invalid_type(found: Unexpected<'_>, expected: &dyn Expected) -> End {
        end(match found {
            Unexpected::Char(STOP) => Reply::Accepted(None),
            Unexpected::Str(text) if text.starts_with(STOP) => Reply::Accepted(None),
            _ => Reply::WrongType(kind(found), expected.to_string()),
        })
    }

    fn invalid_value(found: Unexpected<'_>, _: &dyn Expected) -> End {
        end(Reply::WrongValue(kind(found)))
    }

    fn invalid_length(_: usize, expected: &dyn Expected) -> End {
        let expected = expected.to_string();
        // That is how serde's buffer reports the stops behind a complete tuple.
        let has_surplus = expected.ends_with(" in sequence");
        end(if has_surplus { Reply::Accepted(None) } else { Reply::WrongLength(expected) })
    }

    fn missing_field(field: &'static str) -> End {
        end(Reply::MissingField(field))
    }

    fn duplicate_field(field: &'static str) -> End {
        end(Reply::Accepted(Some(field)))
    }

    fn unknown_field(_: &str, expected: Names) -> End {
        end(Reply::UnknownField(expected))
    }

    fn unknown_variant(_: &str, expected: Names) -> End {
        end(Reply::UnknownVariant(expected))
    }
}

#[derive(Clone, Copy)]
pub(super) struct Probe<'v> {
    value: &'v Value,
    may_invent: bool,
    wrappers: usize,
    /// The name of the type that is being read, if it is known.
    target: Option<&'static str>,
}

impl<'v> Probe<'v> {
    fn at(self, value: &'v Value) -> Probe<'v> {
        Probe { value, wrappers: 0, target: None, ..self }
    }

    fn wrapped(self) -> Result<Probe<'v>, End> {
        if self.wrappers == MAX_WRAPPERS {
            return Err(end(Reply::Request(Request::Nothing, None)));
        }
        Ok(Probe { wrappers: self.wrappers + 1, ..self })
    }

    /// Ends the probe at a hole or a stop.
    fn note(self, request: Request, visitor: Option<&'static str>) -> Result<Self, End> {
        match self.value {
            Value::Hole => Err(end(Reply::Request(request, visitor))),
            Value::Stop => Err(end(Reply::Accepted(None))),
            _ => Ok(self),
        }
    }

    fn answer<'de, V: Visitor<'de>>(self, request: Request, visitor: V) -> Result<V::Value, End> {
        let is_converted = request == Request::Scalar
            && self.target.is_some_and(|it| !it.contains(type_name::<V::Value>()));
        let (request, name) = if is_converted {
            (Request::Converted, self.target)
        } else {
            (request, Some(type_name::<V>()))
        };
        self.note(request, name)?.visit(visitor)
    }

    fn visit<'de, V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, End> {
        match self.value {
            // In serde's buffer, a hole is more newtypes than any type unwraps, and a stop is a character.
            Value::Hole if self.wrappers < MAX_WRAPPERS => {
                visitor.visit_newtype_struct(self.wrapped()?)
            }
            Value::Stop => visitor.visit_char(STOP),
            Value::Nil | Value::Hole | Value::Placeholder => visitor.visit_unit(),
            Value::Bool => visitor.visit_bool(true),
            Value::Integer(number) => visitor.visit_u64(*number),
            Value::Float => visitor.visit_f64(0.5),
            Value::Text(text) => visitor.visit_str(text),
            Value::Bytes(length) => visitor.visit_bytes(&vec![1; *length]),
            Value::Map(entries) => visitor.visit_map(Parts(entries, self)),
            Value::Sequence(items) => {
                let mut parts = Parts(items, self);
                let value = visitor.visit_seq(&mut parts)?;
                if parts.0.is_empty() { Ok(value) } else { Err(end(Reply::Accepted(None))) }
            }
        }
    }

    pub(super) fn read<'de, T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, End> {
        match self.value {
            Value::Placeholder => seed.deserialize(self.at(&placeholder(type_name::<T::Value>())?)),
            Value::Stop if !type_name::<T::Value>().contains("content::Content") => {
                Err(end(Reply::Accepted(None)))
            }
            _ => seed.deserialize(Probe { target: Some(type_name::<T::Value>()), ..self }),
        }
    }
}

fn placeholder(type_name: &str) -> Result<Value, End> {
    Ok(match type_name.split('<').next().unwrap_or_default() {
        "bool" => Value::Bool,
        "char" | "alloc::string::String" => Value::text("a"),
        "alloc::vec::Vec" => Value::Sequence(Vec::new()),
        "core::option::Option" => Value::Nil,
        number if !number.contains("::") => Value::Integer(0),
        _ => return Err(end(Reply::Custom)),
    })
}

macro_rules! requests {
    ($request:ident: $($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, End> {
            self.answer(Request::$request, visitor)
        }
    )*};
}

impl<'de> Deserializer<'de> for Probe<'_> {
    type Error = End;

    requests!(Scalar: deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 deserialize_i128);
    requests!(Scalar: deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64 deserialize_u128);
    requests!(Scalar: deserialize_bool deserialize_f32 deserialize_f64 deserialize_char deserialize_identifier);
    requests!(Scalar: deserialize_str deserialize_string deserialize_bytes deserialize_byte_buf);
    requests!(Nothing: deserialize_unit);
    requests!(Sequence: deserialize_seq);

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, End> {
        if !self.may_invent {
            let is_tagged = type_name::<V>().contains("TaggedContentVisitor");
            return self.answer(Request::Any { is_tagged }, visitor);
        }
        self.visit(visitor)
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, End> {
        visitor.visit_unit()
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        _: &str,
        visitor: V,
    ) -> Result<V::Value, End> {
        self.answer(Request::Nothing, visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, End> {
        match self.value {
            Value::Nil => visitor.visit_none(),
            _ => visitor.visit_some(self.wrapped()?),
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &str,
        visitor: V,
    ) -> Result<V::Value, End> {
        visitor.visit_newtype_struct(Probe { target: None, ..self.wrapped()? })
    }

    fn deserialize_tuple<V: Visitor<'de>>(
        self,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, End> {
        self.answer(Request::Tuple(length), visitor)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &str,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, End> {
        self.deserialize_tuple(length, visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, End> {
        let is_collection = (&visitor as &dyn Expected).to_string() == "a map";
        self.answer(if is_collection { Request::Map } else { Request::Record }, visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &str,
        fields: Names,
        visitor: V,
    ) -> Result<V::Value, End> {
        self.answer(Request::Struct(fields), visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &str,
        variants: Names,
        visitor: V,
    ) -> Result<V::Value, End> {
        visitor.visit_enum(self.note(Request::Enum(variants), Some(type_name::<V>()))?)
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

/// The unread items or entries. In a map, the probe is at the value of the latest key.
struct Parts<'v, T>(&'v [T], Probe<'v>);

impl<'de> de::SeqAccess<'de> for Parts<'_, Value> {
    type Error = End;

    fn next_element_seed<T: DeserializeSeed<'de>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, End> {
        self.0.split_off_first().map(|item| self.1.at(item).read(seed)).transpose()
    }
}

impl<'de> de::MapAccess<'de> for Parts<'_, (Value, Value)> {
    type Error = End;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, End> {
        let Some((key, value)) = self.0.split_off_first() else { return Ok(None) };
        self.1 = self.1.at(value);
        self.1.at(key).read(seed).map(Some)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, End> {
        self.1.read(seed)
    }
}

impl<'de> de::EnumAccess<'de> for Probe<'_> {
    type Error = End;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self), End> {
        let (name, content) = match self.value.entries() {
            [(name, content)] => (name, content),
            _ => (self.value, &Value::Nil),
        };
        Ok((seed.deserialize(self.at(name))?, self.at(content)))
    }
}

impl<'de> de::VariantAccess<'de> for Probe<'_> {
    type Error = End;

    fn unit_variant(self) -> Result<(), End> {
        self.note(Request::Nothing, None).map(drop)
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, End> {
        self.read(seed)
    }

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, End> {
        self.note(Request::Tuple(length), None)?.visit(visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: Names, visitor: V) -> Result<V::Value, End> {
        self.note(Request::Struct(fields), None)?.visit(visitor)
    }
}
