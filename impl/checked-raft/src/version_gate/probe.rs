//! Derives the [`Schema`] of a type from its `Deserialize`, which tells a deserializer the names that it expects.
//!
//! A *probe* follows one path into the type, notes what is asked for there, and fails. So the program's own code never gets a
//! made-up value, and a type that parses its input hides nothing beside it.

use std::any::type_name;
use std::cell::Cell;
use std::collections::HashMap;
use std::fmt::Display;
use std::panic::{AssertUnwindSafe, catch_unwind};

use serde::de::value::MapDeserializer;
use serde::de::{
    self, DeserializeOwned, DeserializeSeed, Deserializer, IntoDeserializer as _, Visitor,
};

use super::schema::{Schema, Type, TypeId};

/// Types below this depth are not described.
const MAX_DEPTH: usize = 24;

/// Longer tuples are not described. They are usually arrays of bytes.
const LONGEST_TUPLE: usize = 16;

type Names = &'static [&'static str];

#[derive(Clone, Copy)]
enum Step {
    /// Into a field or a variant.
    Name(&'static str),
    Item(usize),
    Key,
    Value,
    /// The step was taken. Code that ignores errors would otherwise read the same item for ever.
    Done,
}

/// What a type asks its deserializer for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Found {
    Struct(Names),
    Enum(Names),
    /// The field with the variant of an internally tagged enum, and the variants at the step into that field.
    Tag(&'static str),
    Variants(Names),
    Tuple(usize),
    Sequence,
    Map,
    Nothing,
}

/// With the name of the visitor's type.
type Finding = (Found, &'static str);

/// Returns the schema of a type, with about `most` bytes of names. The names of outer types come first.
pub(super) fn schema_of<T: DeserializeOwned>(most: usize) -> Schema {
    derive(most, &|probe| drop(T::deserialize(probe)))
}

fn derive(mut room: usize, deserialize: &dyn Fn(Probe<'_>)) -> Schema {
    let probe = |path: &[Step]| {
        let finding = Cell::new((Found::Nothing, ""));
        // Code that unwraps the error has told what it expects before.
        let _ = catch_unwind(AssertUnwindSafe(|| {
            deserialize(Probe { path, finding: &finding, wrappers: 0 });
        }));
        finding.get()
    };
    let (mut paths, mut types) = (vec![(Vec::new(), probe(&[]).0)], Vec::new());
    let mut ids = HashMap::<Finding, TypeId>::from([(probe(&[]), 0)]);
    while let Some((path, found)) = paths.get(types.len()).cloned()
        && let Some(left) = room.checked_sub(found.bytes())
    {
        room = left;
        let inner = |step| [&path[..], &[step]].concat();
        let mut id_at = |step| {
            let (path, next) = (inner(step), paths.len());
            let finding = if path.len() < MAX_DEPTH { probe(&path) } else { (Found::Nothing, "") };
            // The visitors of an enum's variants all have one name, so only whole types are recognised.
            let id = if finding.1 == VARIANT { next } else { *ids.entry(finding).or_insert(next) };
            paths.extend((id == next).then_some((path, finding.0)));
            id
        };
        let mut by_name = |names: Names| {
            names.iter().map(|it| ((*it).to_owned(), id_at(Step::Name(it)))).collect()
        };
        types.push(match found {
            Found::Struct(names) => Type::Struct(by_name(names)),
            Found::Enum(names) => Type::Enum(by_name(names)),
            Found::Tag(tag) => match probe(&inner(Step::Name(tag))).0 {
                found @ Found::Variants(names) if found.bytes() <= room => {
                    room -= found.bytes();
                    Type::Tagged(tag.to_owned(), names.iter().map(|it| (*it).to_owned()).collect())
                }
                _ => Type::Any,
            },
            Found::Tuple(length @ ..=LONGEST_TUPLE) => {
                Type::Tuple((0..length).map(Step::Item).map(id_at).collect())
            }
            Found::Sequence => Type::Sequence(id_at(Step::Item(0))),
            Found::Map => Type::Map(id_at(Step::Key), id_at(Step::Value)),
            Found::Tuple(_) | Found::Variants(_) | Found::Nothing => Type::Any,
        });
    }
    Schema(types)
}

impl Found {
    /// Returns an upper bound on the length of its encoded type.
    fn bytes(self) -> usize {
        16 + match self {
            Found::Struct(names) | Found::Enum(names) | Found::Variants(names) => {
                names.iter().map(|it| it.len() + 6).sum()
            }
            Found::Tag(tag) => tag.len(),
            Found::Tuple(length) => 3 * length.min(LONGEST_TUPLE),
            Found::Sequence | Found::Map | Found::Nothing => 0,
        }
    }
}

/// The end of a probe. An internally tagged enum reveals its names only in its errors.
#[derive(Debug, thiserror::Error)]
#[error("the type is only being inspected")]
struct End(Found);

const END: End = End(Found::Nothing);

/// Stands for the visitor of a variant's fields.
const VARIANT: &str = "variant";

impl de::Error for End {
    fn custom<T: Display>(_: T) -> End {
        END
    }

    fn missing_field(field: &'static str) -> End {
        End(Found::Tag(field))
    }

    fn unknown_variant(_: &str, expected: Names) -> End {
        End(Found::Variants(expected))
    }
}

#[derive(Clone, Copy)]
struct Probe<'p> {
    path: &'p [Step],
    finding: &'p Cell<Finding>,
    /// The options and newtypes that it has passed. They take no step, and can be recursive.
    wrappers: usize,
}

/// The contents of a struct, enum, sequence or map, of which one part leads on.
struct Contents<'p>(Step, Probe<'p>);

impl<'p> Probe<'p> {
    fn wrapped(self) -> Result<Probe<'p>, End> {
        (self.wrappers < MAX_DEPTH)
            .then_some(Probe { wrappers: self.wrappers + 1, ..self })
            .ok_or(END)
    }

    /// Takes the next step, or notes the finding at the end of the path.
    fn enter(self, found: Found, visitor: &'static str) -> Result<Contents<'p>, End> {
        let Some((step, path)) = self.path.split_first() else {
            self.finding.set((found, visitor));
            return Err(END);
        };
        Ok(Contents(*step, Probe { path, ..self }))
    }
}

impl<'de> Deserializer<'de> for Probe<'_> {
    type Error = End;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, End> {
        if type_name::<V>().contains("TaggedContentVisitor") {
            let tag = if let [Step::Name(tag)] = self.path { Some((*tag, "\0")) } else { None };
            if let Err(End(found)) = visitor.visit_map(MapDeserializer::new(tag.into_iter())) {
                self.finding.set((found, type_name::<V>()));
            }
        }
        Err(END)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, End> {
        visitor.visit_some(self.wrapped()?)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, End> {
        visitor.visit_newtype_struct(self.wrapped()?)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, End> {
        visitor.visit_seq(self.enter(Found::Sequence, type_name::<V>())?)
    }

    fn deserialize_tuple<V: Visitor<'de>>(
        self,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, End> {
        visitor.visit_seq(self.enter(Found::Tuple(length), type_name::<V>())?)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, End> {
        self.deserialize_tuple(length, visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, End> {
        visitor.visit_map(self.enter(Found::Map, type_name::<V>())?)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: Names,
        visitor: V,
    ) -> Result<V::Value, End> {
        visitor.visit_map(self.enter(Found::Struct(fields), type_name::<V>())?)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        variants: Names,
        visitor: V,
    ) -> Result<V::Value, End> {
        visitor.visit_enum(self.enter(Found::Enum(variants), type_name::<V>())?)
    }

    fn is_human_readable(&self) -> bool {
        false
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit unit_struct identifier ignored_any
    }
}

impl<'de> de::SeqAccess<'de> for Contents<'_> {
    type Error = End;

    fn next_element_seed<T: DeserializeSeed<'de>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, End> {
        match std::mem::replace(&mut self.0, Step::Done) {
            Step::Item(0) => seed.deserialize(self.1).map(Some),
            Step::Item(place) => {
                self.0 = Step::Item(place - 1);
                placeholder(seed).map(Some)
            }
            _ => Err(END),
        }
    }
}

impl<'de> de::MapAccess<'de> for Contents<'_> {
    type Error = End;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, End> {
        match std::mem::replace(&mut self.0, Step::Done) {
            Step::Name(name) => seed.deserialize(name.into_deserializer()).map(Some),
            Step::Key => seed.deserialize(self.1).and(Err(END)),
            Step::Value => placeholder(seed).map(Some),
            Step::Item(_) | Step::Done => Err(END),
        }
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, End> {
        seed.deserialize(self.1)
    }
}

impl<'de, 'p> de::EnumAccess<'de> for Contents<'p> {
    type Error = End;
    type Variant = Probe<'p>;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Probe<'p>), End> {
        let Contents(Step::Name(name), probe) = self else { return Err(END) };
        seed.deserialize(name.into_deserializer()).map(|variant| (variant, probe))
    }
}

impl<'de> de::VariantAccess<'de> for Probe<'_> {
    type Error = End;

    fn unit_variant(self) -> Result<(), End> {
        Err(END)
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, End> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, End> {
        visitor.visit_seq(self.enter(Found::Tuple(length), VARIANT)?)
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: Names, visitor: V) -> Result<V::Value, End> {
        visitor.visit_map(self.enter(Found::Struct(fields), VARIANT)?)
    }
}

/// Gets past a map's key or an earlier item of a tuple, if it has a simple type of the standard library.
fn placeholder<'de, T: DeserializeSeed<'de>>(seed: T) -> Result<T::Value, End> {
    match type_name::<T::Value>().split('<').next().unwrap_or_default() {
        "bool" => seed.deserialize(false.into_deserializer()),
        "char" | "alloc::string::String" => seed.deserialize("a".into_deserializer()),
        "alloc::vec::Vec" => seed.deserialize(Vec::<u8>::new().into_deserializer()),
        "core::option::Option" => seed.deserialize(().into_deserializer()),
        number if !number.contains("::") => seed.deserialize(0_u8.into_deserializer()),
        _ => Err(END),
    }
}
