//! The deserializer. It reads stored bytes as rmp-serde does, knows [`SOME`], and bounds every recursion.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::marker::PhantomData;

use raft_node_core::threads::large_stack;
use serde::de::value::{
    BorrowedBytesDeserializer, BytesDeserializer, SeqAccessDeserializer, SeqDeserializer,
};
use serde::de::{
    self, Deserialize, DeserializeOwned, DeserializeSeed, Deserializer, Error as _,
    IntoDeserializer, Unexpected, Visitor,
};

use super::error::{Error, Problem, Result, catching, message};
use super::input::{Input, Place};
use super::stack::Budget;
use super::token::{EXTENSION, NIL, SOME, Token, Tokens, VARIANT};

/// The depth of what is read without a type, on a large stack and on any other. Serde may buffer such a part, and then
/// recurses through its buffer, where no [`Budget`] is checked.
const UNTYPED_DEPTH: (usize, usize) = (1024, 256);

/// Whether a type has taken all of the bytes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Doubt {
    None,
    /// The type has had an occasion to drop a part.
    MayLackParts,
    /// Bytes are left over.
    Surplus,
}

pub(super) struct Read<T> {
    pub(super) value: T,
    pub(super) doubt: Doubt,
    /// Whether the whole value was read without a type, as an untagged enum is.
    pub(super) is_untyped: bool,
    pub(super) short_tuples: ShortTuples,
}

/// The tuples with fewer fields than their type has: the place of one for each name, full length and stored length.
type ShortTuples = BTreeMap<(&'static str, usize, u32), Place>;

pub(super) fn read<T: DeserializeOwned>(bytes: &[u8], stack: Budget) -> Result<Read<T>> {
    read_from(Tokens(bytes), stack)
}

pub(super) fn read_from<'de, T: DeserializeOwned>(
    input: impl Input<'de>,
    stack: Budget,
) -> Result<Read<T>> {
    let (start, mut reader) = (input.place(), Reader::new(input, stack));
    let value = catching(|| reader.part(PhantomData))?;
    Ok(Read {
        value,
        doubt: if reader.input.rest().0.is_empty() { reader.doubt } else { Doubt::Surplus },
        is_untyped: reader.last_untyped == start,
        short_tuples: reader.short_tuples,
    })
}

/// Checks that a short tuple cannot do without its last stored field. If it can, that field may have been skipped, and
/// a later one has taken its place. Serde does not tell a serializer which field of a tuple it skips.
pub(super) fn check_short_tuple<T: DeserializeOwned>(bytes: &[u8], tuple: Place) -> Result<()> {
    let mut reader =
        Reader { cuts_tuple: Some(tuple), ..Reader::new(Tokens(bytes), Budget::of_thread()) };
    match catching(|| T::deserialize(&mut reader)) {
        Err(error) if *error.problem() == Problem::Ambiguous => Err(error),
        _ => Ok(()),
    }
}

struct Reader<I> {
    input: I,
    stack: Budget,
    untyped_depth: usize,
    /// Where the last part that was read without a type has begun.
    last_untyped: Place,
    doubt: Doubt,
    short_tuples: ShortTuples,
    cuts_tuple: Option<Place>,
}

impl<'de, I: Input<'de>> Reader<I> {
    #[inline]
    fn new(input: I, stack: Budget) -> Reader<I> {
        Reader {
            input,
            stack,
            untyped_depth: 0,
            last_untyped: Place::MAX,
            doubt: Doubt::None,
            short_tuples: ShortTuples::new(),
            cuts_tuple: None,
        }
    }

    #[inline]
    fn may_lack_parts(&mut self) {
        self.doubt = self.doubt.max(Doubt::MayLackParts);
    }

    #[inline]
    fn part<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value> {
        let start = self.input.place();
        seed.deserialize(&mut *self).map_err(|error| {
            if self.last_untyped <= start { error.after_buffering() } else { error }
        })
    }

    #[inline]
    fn value<V: Visitor<'de>>(&mut self, visitor: V) -> Result<V::Value> {
        let token = self.input.next()?;
        self.visit(token, visitor)
    }

    #[inline]
    fn visit<V: Visitor<'de>>(&mut self, token: Token<I::Data>, visitor: V) -> Result<V::Value> {
        match token {
            Token::Some => self.stack.check().and_then(|()| visitor.visit_some(self)),
            Token::Array(length) => self.items(length, |items| visitor.visit_seq(items)),
            Token::Map(length) => self.items(length, |items| visitor.visit_map(items)),
            _ => visit_scalar(token, visitor),
        }
    }

    fn tuple<V: Visitor<'de>>(
        &mut self,
        name: impl FnOnce() -> &'static str,
        fields: usize,
        visitor: V,
    ) -> Result<V::Value> {
        let (place, token) = (self.input.place(), self.input.next()?);
        if let Token::Array(stored @ 1..) = token
            && (stored as usize) < fields
        {
            if self.cuts_tuple == Some(place) {
                return self
                    .visit(Token::Array(stored - 1), visitor)
                    .and(Err(Problem::Ambiguous.into()));
            }
            self.short_tuples.insert((name(), fields, stored), place);
        }
        self.sequence(token, visitor)
    }

    fn sequence<V: Visitor<'de>>(&mut self, token: Token<I::Data>, visitor: V) -> Result<V::Value> {
        let Token::Binary(bytes) = token else { return self.visit(token, visitor) };
        let mut items = SeqDeserializer::<_, Error>::new(bytes.as_ref().iter().copied());
        let value = visitor.visit_seq(&mut items)?;
        if items.end().is_err() {
            self.doubt = Doubt::Surplus;
        }
        Ok(value)
    }

    fn items<T>(
        &mut self,
        length: u32,
        visit: impl FnOnce(&mut Items<'_, 'de, I>) -> Result<T>,
    ) -> Result<T> {
        self.stack.check()?;
        let mut items = Items { key: self.input.rest(), reader: self, length, taken: 0 };
        let result = visit(&mut items);
        if result.is_ok() && items.taken < length {
            return Err(Error::from(Problem::Dropped).within(&items.taken));
        }
        result
    }
}

/// An integer is passed in the narrowest type that holds it, as it is stored.
#[inline]
fn visit_scalar<'de, V: Visitor<'de>>(
    token: Token<impl Into<Cow<'de, [u8]>>>,
    visitor: V,
) -> Result<V::Value> {
    match token {
        Token::Nil => visitor.visit_unit(),
        Token::Bool(value) => visitor.visit_bool(value),
        Token::Unsigned(number) if let Ok(it) = number.try_into() => visitor.visit_u8(it),
        Token::Unsigned(number) if let Ok(it) = number.try_into() => visitor.visit_u16(it),
        Token::Unsigned(number) if let Ok(it) = number.try_into() => visitor.visit_u32(it),
        Token::Unsigned(number) => visitor.visit_u64(number),
        Token::Signed(number) if let Ok(it) = number.try_into() => visitor.visit_i8(it),
        Token::Signed(number) if let Ok(it) = number.try_into() => visitor.visit_i16(it),
        Token::Signed(number) if let Ok(it) = number.try_into() => visitor.visit_i32(it),
        Token::Signed(number) => visitor.visit_i64(number),
        Token::F32(number) => visitor.visit_f32(number),
        Token::F64(number) => visitor.visit_f64(number),
        Token::Text(text) => match text.into() {
            Cow::Borrowed(text) => {
                visitor.visit_borrowed_str(str::from_utf8(text).map_err(message)?)
            }
            Cow::Owned(text) => visitor.visit_string(String::from_utf8(text).map_err(message)?),
        },
        Token::Binary(bytes) => match bytes.into() {
            Cow::Borrowed(bytes) => visitor.visit_borrowed_bytes(bytes),
            Cow::Owned(bytes) => visitor.visit_byte_buf(bytes),
        },
        Token::Extension(tag, data) => visitor.visit_newtype_struct(SeqAccessDeserializer::new(
            Extension(Some(tag), Some(data.into())),
        )),
        Token::Some => Err(Error::invalid_type(Unexpected::Option, &visitor)),
        Token::Array(_) => Err(Error::invalid_type(Unexpected::Seq, &visitor)),
        Token::Map(_) => Err(Error::invalid_type(Unexpected::Map, &visitor)),
    }
}

macro_rules! forward {
    ($target:ident: $($method:ident($($unused:ty),*)),*) => {$(
        #[inline]
        fn $method<V: Visitor<'de>>(self, $(_: $unused,)* visitor: V) -> Result<V::Value> {
            self.$target(visitor)
        }
    )*};
}

impl<'de, I: Input<'de>> Deserializer<'de> for &mut Reader<I> {
    type Error = Error;

    forward!(value: deserialize_i8(), deserialize_i16(), deserialize_i32(), deserialize_i64());
    forward!(value: deserialize_u8(), deserialize_u16(), deserialize_u32(), deserialize_u64());
    forward!(value: deserialize_bool(), deserialize_f64(), deserialize_unit(), deserialize_map());
    forward!(deserialize_str: deserialize_char(), deserialize_string(), deserialize_identifier());
    forward!(value: deserialize_bytes(), deserialize_byte_buf());
    forward!(deserialize_seq: deserialize_tuple(usize), deserialize_struct(&str, &[&str]));

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        let (large, usual) = UNTYPED_DEPTH;
        if self.untyped_depth > large || self.untyped_depth > usual && !large_stack::is_current() {
            return Err(Problem::TooDeep(self.untyped_depth - 1).into());
        }
        let start = self.input.place();
        self.untyped_depth += 1;
        let result = self.value(visitor);
        self.untyped_depth -= 1;
        self.last_untyped = start;
        self.may_lack_parts();
        result
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        self.may_lack_parts();
        self.input.skip()?;
        visitor.visit_unit()
    }

    #[inline]
    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.input.short_text() {
            Some(text) => visitor.visit_borrowed_str(text),
            None => self.value(visitor),
        }
    }

    fn deserialize_f32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        let token = self.input.next()?;
        // Serde rounds any other number.
        if !matches!(token, Token::F32(_)) {
            self.may_lack_parts();
        }
        visit_scalar(token, visitor)
    }

    fn deserialize_i128<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.input.next()? {
            Token::Binary(bytes) if let Ok(it) = bytes.as_ref().try_into() => {
                visitor.visit_i128(i128::from_be_bytes(it))
            }
            Token::Unsigned(number) => visitor.visit_i128(number.into()),
            Token::Signed(number) => visitor.visit_i128(number.into()),
            token => visit_scalar(token, visitor),
        }
    }

    fn deserialize_u128<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.input.next()? {
            Token::Binary(bytes) if let Ok(it) = bytes.as_ref().try_into() => {
                visitor.visit_u128(u128::from_be_bytes(it))
            }
            Token::Unsigned(number) => visitor.visit_u128(number.into()),
            token => visit_scalar(token, visitor),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        self.stack.check()?;
        if self.input.eat(NIL)? {
            return visitor.visit_none();
        }
        self.input.eat(SOME)?;
        visitor.visit_some(self)
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value> {
        match self.input.next()? {
            Token::Array(0) => visitor.visit_unit(),
            token => self.visit(token, visitor),
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &str,
        visitor: V,
    ) -> Result<V::Value> {
        self.stack.check()?;
        if name == EXTENSION {
            return visit_scalar(self.input.next()?, visitor);
        }
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        let token = self.input.next()?;
        self.sequence(token, visitor)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        fields: usize,
        visitor: V,
    ) -> Result<V::Value> {
        self.tuple(|| name, fields, visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &str,
        known: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        visitor.visit_enum(Variant::begin(self, known)?)
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

/// The items of an array, or the entries of a map.
struct Items<'r, 'de, I> {
    reader: &'r mut Reader<I>,
    length: u32,
    taken: u32,
    key: Tokens<'de>,
}

impl<'de, I: Input<'de>> de::SeqAccess<'de> for Items<'_, 'de, I> {
    type Error = Error;

    #[inline]
    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        if self.taken == self.length {
            return Ok(None);
        }
        self.taken += 1;
        self.reader.part(seed).map(Some).map_err(|error| error.within(&(self.taken - 1)))
    }

    fn size_hint(&self) -> Option<usize> {
        Some((self.length - self.taken) as usize)
    }
}

impl<'de, I: Input<'de>> de::MapAccess<'de> for Items<'_, 'de, I> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        if self.taken == self.length {
            return Ok(None);
        }
        self.taken += 1;
        self.key = self.reader.input.rest();
        self.reader.part(seed).map(Some)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value> {
        self.reader.part(seed).map_err(|error| error.within(&self.key))
    }

    fn size_hint(&self) -> Option<usize> {
        de::SeqAccess::size_hint(self)
    }
}

/// A variant: its name alone, or a map from its name to its content.
struct Variant<'r, 'de, I> {
    reader: &'r mut Reader<I>,
    name: Tokens<'de>,
    has_content: bool,
    known: &'static [&'static str],
}

impl<'r, 'de, I: Input<'de>> Variant<'r, 'de, I> {
    #[inline]
    fn begin(reader: &'r mut Reader<I>, known: &'static [&'static str]) -> Result<Self> {
        reader.stack.check()?;
        let has_content = reader.input.eat(VARIANT)?;
        // `#[serde(other)]` takes any name.
        if !has_content && known_name(reader.input.peek()?, known).is_none() {
            reader.may_lack_parts();
        }
        Ok(Variant { name: reader.input.rest(), reader, has_content, known })
    }

    fn content<T>(self, read: impl FnOnce(&mut Reader<I>) -> Result<T>) -> Result<T> {
        let result = if self.has_content {
            read(self.reader)
        } else {
            Err(message("a unit variant is stored, and this type expects fields"))
        };
        result.map_err(|error| error.within(&self.name))
    }
}

fn known_name(mut name: Tokens<'_>, known: &[&'static str]) -> Option<&'static str> {
    let Ok(Token::Text(name)) = name.next() else { return None };
    known.iter().copied().find(|it| it.as_bytes() == name)
}

impl<'de, I: Input<'de>> de::EnumAccess<'de> for Variant<'_, 'de, I> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self)> {
        Ok((self.reader.part(seed)?, self))
    }
}

impl<'de, I: Input<'de>> de::VariantAccess<'de> for Variant<'_, 'de, I> {
    type Error = Error;

    fn unit_variant(self) -> Result<()> {
        if self.has_content {
            self.reader.may_lack_parts();
            return self.content(|reader| <()>::deserialize(reader));
        }
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value> {
        self.content(|reader| reader.part(seed))
    }

    fn tuple_variant<V: Visitor<'de>>(self, fields: usize, visitor: V) -> Result<V::Value> {
        let Variant { name, known, .. } = self;
        let name = || known_name(name, known).unwrap_or_default();
        self.content(|reader| reader.tuple(name, fields, visitor))
    }

    fn struct_variant<V: Visitor<'de>>(self, _: &[&str], visitor: V) -> Result<V::Value> {
        self.content(|reader| reader.deserialize_seq(visitor))
    }
}

/// The tag and the data of an extension type, as a pair.
struct Extension<'de>(Option<i8>, Option<Cow<'de, [u8]>>);

impl<'de> de::SeqAccess<'de> for Extension<'de> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        if let Some(tag) = self.0.take() {
            return seed.deserialize(tag.into_deserializer()).map(Some);
        }
        match self.1.take() {
            Some(Cow::Borrowed(data)) => {
                seed.deserialize(BorrowedBytesDeserializer::new(data)).map(Some)
            }
            Some(Cow::Owned(data)) => seed.deserialize(BytesDeserializer::new(&data)).map(Some),
            None => Ok(None),
        }
    }
}
