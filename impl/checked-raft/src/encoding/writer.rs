//! The serializer. Apart from [`SOME`], it writes the same bytes as rmp-serde does with named fields.

use raft_node_core::Scratch;
use rmp::encode;
use serde::ser::{self, Serialize, Serializer};
use xxhash_rust::xxh3::xxh3_64;

use super::error::{Error, Problem, Result, catching, message};
use super::prefetch;
use super::stack::Budget;
use super::token::{EXTENSION, LEFT_OUT, NIL, SOME, Token, Tokens, VARIANT};
use super::uncompared;

#[derive(Clone, Copy)]
pub(super) struct Settings {
    pub(super) max_depth: usize,
    pub(super) max_bytes: usize,
    /// Whether [`Written::arrays`] is filled.
    pub(super) lists_arrays: bool,
    /// Whether [`uncompared`] fields are left out. Such bytes can only be hashed.
    pub(super) omits_uncompared: bool,
}

/// For states, and for whatever a state on a disk stores.
pub(super) const ANY: Settings = Settings {
    max_depth: 16_384,
    max_bytes: usize::MAX,
    lists_arrays: false,
    omits_uncompared: false,
};

/// The bytes of a value, and what serde has said of it that they do not show.
#[derive(Default)]
pub(super) struct Written {
    pub(super) bytes: Scratch,
    /// The number of bytes before these, which a sink has taken.
    pub(super) streamed: usize,
    pub(super) depth: usize,
    /// A checksum of the types of its parts, which tells apart variants of an untagged enum that have equal bytes. It
    /// never leaves the process.
    pub(super) types: u64,
    /// The number of its parts of each [`Kind`].
    pub(super) kinds: KindCounts,
    /// The kind of each array in the bytes.
    pub(super) arrays: Vec<Kind>,
    pub(super) has_uncompared: bool,
}

pub(super) type KindCounts = [u32; Kind::Struct as usize + 1];

impl Written {
    #[inline]
    fn count(&mut self, kind: Kind) {
        self.kinds[kind as usize] = self.kinds[kind as usize].wrapping_add(1);
    }

    /// Returns whether its types could be those of another value, after parts were removed or replaced by `None`.
    pub(super) fn has_only_types_of(&self, other: &Written) -> bool {
        (0..self.kinds.len())
            .all(|it| it == Kind::None as usize || self.kinds[it] <= other.kinds[it])
    }
}

/// The types of serde's data model, without their names.
#[derive(Clone, Copy, PartialEq, Eq)]
#[rustfmt::skip]
pub(super) enum Kind {
    Bool, I8, I16, I32, I64, I128, U8, U16, U32, U64, U128, F32, F64, Char, Text, Bytes,
    None, Some, Unit, Sequence, Tuple, Map, Struct,
}

/// Takes the beginning of a value in chunks of whole tokens.
pub(super) type Sink<'s> = &'s mut dyn FnMut(&[u8]) -> Result<()>;

pub(super) fn write<T: Serialize>(value: &T, settings: Settings, stack: Budget) -> Result<Written> {
    write_into(Scratch::default(), value, settings, stack)
}

pub(super) fn write_into<T: Serialize>(
    empty: Scratch,
    value: &T,
    settings: Settings,
    stack: Budget,
) -> Result<Written> {
    stream_through(empty, value, settings, stack, usize::MAX, &mut |_| Ok(()))
}

/// Gives the bytes of a value to a sink, whenever there are more than `buffered` of them. Returns those that are left.
///
/// A collection that announces no length stays in memory until its end. One that announces a wrong length is
/// [`Problem::WrongLength`] if the sink has its header already.
pub(super) fn stream<T: Serialize>(
    value: &T,
    settings: Settings,
    stack: Budget,
    buffered: usize,
    sink: Sink<'_>,
) -> Result<Written> {
    stream_through(Scratch::default(), value, settings, stack, buffered, sink)
}

fn stream_through<T: Serialize>(
    bytes: Scratch,
    value: &T,
    settings: Settings,
    stack: Budget,
    buffered: usize,
    sink: Sink<'_>,
) -> Result<Written> {
    let (streamed, depth, types, kinds, arrays, has_uncompared) = Default::default();
    let out = Written { bytes, streamed, depth, types, kinds, arrays, has_uncompared };
    let mut writer =
        Writer { out, settings, stack, depth: 0, sink, buffered, held: 0, field: None };
    catching(|| value.serialize(&mut writer))?;
    writer.check_room(0)?;
    Ok(writer.out)
}

struct Writer<'s> {
    out: Written,
    settings: Settings,
    stack: Budget,
    depth: usize,
    sink: Sink<'s>,
    buffered: usize,
    /// The number of open values whose first bytes will be changed.
    held: usize,
    /// The position and depth of the value of the latest named field.
    field: Option<(usize, usize)>,
}

/// The last step of the generator `SplitMix64`.
#[inline]
fn scramble(word: u64) -> u64 {
    let word = word.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let word = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    word ^ (word >> 31)
}

fn exact_length(items: &impl Iterator) -> Option<usize> {
    let (min, max) = items.size_hint();
    max.filter(|max| *max == min)
}

#[inline]
fn length_field(length: usize) -> Result<u32> {
    u32::try_from(length).map_err(|_| Problem::TooLong(u32::MAX as usize).into())
}

#[inline]
fn write_header(out: &mut Vec<u8>, kind: Kind, length: u32) -> Result<()> {
    match kind {
        Kind::Map | Kind::Struct => encode::write_map_len(out, length)?,
        _ => encode::write_array_len(out, length)?,
    };
    Ok(())
}

impl<'s> Writer<'s> {
    /// Notes a type. The checksum is a sum, because the order of a hash map must not count.
    #[inline]
    fn of_kind(&mut self, kind: Kind) -> &mut Self {
        self.out.count(kind);
        self.out.types = self.out.types.wrapping_add(scramble(kind as u64));
        self
    }

    #[inline]
    fn named(&mut self, name: &str) -> &mut Self {
        self.out.types = self.out.types.wrapping_add(xxh3_64(name.as_bytes()));
        self
    }

    #[inline]
    fn position(&self) -> usize {
        self.out.streamed + self.out.bytes.len()
    }

    #[cold]
    fn flush(&mut self) -> Result<()> {
        (self.sink)(&self.out.bytes)?;
        self.out.streamed = self.position();
        self.out.bytes.clear();
        Ok(())
    }

    #[inline]
    fn check_room(&self, more: usize) -> Result<()> {
        if self.out.bytes.len() + more > self.settings.max_bytes {
            return Err(Problem::TooLong(self.settings.max_bytes).into());
        }
        Ok(())
    }

    #[inline]
    fn text(&mut self, text: &str) -> Result<()> {
        self.check_room(text.len())?;
        encode::write_str_len(&mut *self.out.bytes, length_field(text.len())?)?;
        self.out.bytes.extend_from_slice(text.as_bytes());
        Ok(())
    }

    #[inline]
    fn binary(&mut self, bytes: &[u8]) -> Result<()> {
        self.check_room(bytes.len())?;
        encode::write_bin_len(&mut *self.out.bytes, length_field(bytes.len())?)?;
        self.out.bytes.extend_from_slice(bytes);
        Ok(())
    }

    /// Begins a variant with content, which is a map of one entry.
    #[inline]
    fn variant(&mut self, name: &str, variant: &str) -> Result<&mut Self> {
        self.out.bytes.push(VARIANT);
        self.text(variant)?;
        Ok(self.named(name))
    }

    #[inline]
    fn descend(&mut self) -> Result<()> {
        if self.depth == self.settings.max_depth {
            return Err(Problem::TooDeep(self.depth).into());
        }
        self.depth += 1;
        self.out.depth = self.out.depth.max(self.depth);
        self.stack.check()
    }

    fn nested<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<()> {
        self.descend()?;
        let result = value.serialize(&mut *self);
        self.depth -= 1;
        result
    }

    #[inline]
    fn begin(&mut self, kind: Kind, length: usize) -> Result<Compound<'_, 's>> {
        self.descend()?;
        self.out.count(kind);
        if self.settings.lists_arrays && matches!(kind, Kind::Sequence | Kind::Tuple) {
            self.out.arrays.push(kind);
        }
        let (start, announced) = (self.position(), u32::try_from(length).unwrap_or(0));
        self.held += usize::from(announced == 0);
        write_header(&mut self.out.bytes, kind, announced)?;
        let outer_types = std::mem::replace(&mut self.out.types, kind as u64);
        Ok(Compound { writer: self, kind, start, announced, parts: 0, outer_types })
    }

    #[inline]
    fn begin_named_field(&mut self) {
        if self.settings.omits_uncompared {
            self.field = Some((self.position(), self.depth));
        }
    }

    /// Stands in for an uncompared value. The key of a collection and the name of a variant still count.
    fn omit(&mut self) -> Result<()> {
        if self.field != Some((self.position(), self.depth)) {
            return self.serialize_unit();
        }
        encode::write_ext_meta(&mut *self.out.bytes, length_field(LEFT_OUT.len())?, 0)?;
        self.out.bytes.extend_from_slice(LEFT_OUT);
        Ok(())
    }

    /// Turns the pair of a tag and bytes at `start` into an extension type.
    fn make_extension(&mut self, start: usize) -> Result<()> {
        let pair = self.out.bytes.split_off(start);
        let mut pair = Tokens(&pair);
        let (Token::Array(2), Ok(tag), Token::Binary(data)) =
            (pair.next()?, rmp::decode::read_int(&mut pair.0), pair.next()?)
        else {
            return Err(message(
                "a MessagePack extension type must be a pair of an `i8` and bytes",
            ));
        };
        self.out.arrays.pop();
        encode::write_ext_meta(&mut *self.out.bytes, length_field(data.len())?, tag)?;
        self.out.bytes.extend_from_slice(data);
        Ok(())
    }
}

macro_rules! numbers {
    ($write:ident: $($method:ident($number:ty) as $kind:ident),*) => {$(
        #[inline]
        fn $method(self, number: $number) -> Result<()> {
            encode::$write(&mut *self.of_kind(Kind::$kind).out.bytes, number.into())?;
            Ok(())
        }
    )*};
}

impl<'w, 's> Serializer for &'w mut Writer<'s> {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Compound<'w, 's>;
    type SerializeTuple = Compound<'w, 's>;
    type SerializeTupleStruct = Compound<'w, 's>;
    type SerializeTupleVariant = Compound<'w, 's>;
    type SerializeMap = Compound<'w, 's>;
    type SerializeStruct = Compound<'w, 's>;
    type SerializeStructVariant = Compound<'w, 's>;

    numbers!(write_sint: serialize_i8(i8) as I8, serialize_i16(i16) as I16);
    numbers!(write_sint: serialize_i32(i32) as I32, serialize_i64(i64) as I64);
    numbers!(write_uint: serialize_u8(u8) as U8, serialize_u16(u16) as U16);
    numbers!(write_uint: serialize_u32(u32) as U32, serialize_u64(u64) as U64);
    numbers!(write_f32: serialize_f32(f32) as F32);
    numbers!(write_f64: serialize_f64(f64) as F64);

    fn serialize_i128(self, number: i128) -> Result<()> {
        self.of_kind(Kind::I128).binary(&number.to_be_bytes())
    }

    fn serialize_u128(self, number: u128) -> Result<()> {
        self.of_kind(Kind::U128).binary(&number.to_be_bytes())
    }

    fn serialize_bool(self, value: bool) -> Result<()> {
        encode::write_bool(&mut *self.of_kind(Kind::Bool).out.bytes, value).map_err(message)
    }

    fn serialize_char(self, value: char) -> Result<()> {
        self.of_kind(Kind::Char).text(value.encode_utf8(&mut [0; 4]))
    }

    #[inline]
    fn serialize_str(self, value: &str) -> Result<()> {
        self.of_kind(Kind::Text).text(value)
    }

    fn serialize_bytes(self, value: &[u8]) -> Result<()> {
        self.of_kind(Kind::Bytes).binary(value)
    }

    fn serialize_none(self) -> Result<()> {
        self.of_kind(Kind::None).out.bytes.push(NIL);
        Ok(())
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<()> {
        let start = self.position();
        self.of_kind(Kind::Some).nested(value)?;
        // Only an array or a map can have gone to the sink.
        if let Some(start) = start.checked_sub(self.out.streamed)
            && let Some(&(NIL | SOME)) = self.out.bytes.get(start)
        {
            self.out.bytes.insert(start, SOME);
        }
        Ok(())
    }

    fn serialize_unit(self) -> Result<()> {
        self.of_kind(Kind::Unit).out.bytes.push(NIL);
        Ok(())
    }

    fn serialize_unit_struct(self, name: &str) -> Result<()> {
        self.named(name).begin(Kind::Tuple, 0)?.finish()
    }

    fn serialize_unit_variant(self, name: &str, _: u32, variant: &str) -> Result<()> {
        self.named(name).text(variant)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, name: &str, value: &T) -> Result<()> {
        if name == uncompared::NAME {
            self.out.has_uncompared = true;
            if self.settings.omits_uncompared {
                return self.omit();
            }
        }
        let (start, is_extension) = (self.out.bytes.len(), name == EXTENSION);
        self.held += usize::from(is_extension);
        self.named(name).nested(value)?;
        self.held -= usize::from(is_extension);
        if is_extension { self.make_extension(start) } else { Ok(()) }
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        name: &str,
        _: u32,
        variant: &str,
        value: &T,
    ) -> Result<()> {
        self.variant(name, variant)?.nested(value).map_err(|error| error.within(&variant))
    }

    #[inline]
    fn serialize_seq(self, length: Option<usize>) -> Result<Compound<'w, 's>> {
        self.begin(Kind::Sequence, length.unwrap_or(0))
    }

    #[inline]
    fn serialize_tuple(self, length: usize) -> Result<Compound<'w, 's>> {
        self.begin(Kind::Tuple, length)
    }

    #[inline]
    fn serialize_tuple_struct(self, name: &str, length: usize) -> Result<Compound<'w, 's>> {
        self.named(name).begin(Kind::Tuple, length)
    }

    #[inline]
    fn serialize_tuple_variant(
        self,
        name: &str,
        _: u32,
        variant: &str,
        length: usize,
    ) -> Result<Compound<'w, 's>> {
        self.variant(name, variant)?.begin(Kind::Tuple, length)
    }

    #[inline]
    fn serialize_map(self, length: Option<usize>) -> Result<Compound<'w, 's>> {
        self.begin(Kind::Map, length.unwrap_or(0))
    }

    #[inline]
    fn serialize_struct(self, name: &str, length: usize) -> Result<Compound<'w, 's>> {
        self.named(name).begin(Kind::Struct, length)
    }

    #[inline]
    fn serialize_struct_variant(
        self,
        name: &str,
        _: u32,
        variant: &str,
        length: usize,
    ) -> Result<Compound<'w, 's>> {
        self.variant(name, variant)?.begin(Kind::Struct, length)
    }

    fn collect_seq<I: IntoIterator<Item: Serialize>>(self, items: I) -> Result<()> {
        let items = items.into_iter();
        let mut array = self.serialize_seq(exact_length(&items))?;
        prefetch::for_each(items, |item| array.item(&item))?;
        array.finish()
    }

    fn collect_map<K: Serialize, V: Serialize, I: IntoIterator<Item = (K, V)>>(
        self,
        entries: I,
    ) -> Result<()> {
        let entries = entries.into_iter();
        let mut map = self.serialize_map(exact_length(&entries))?;
        prefetch::for_each(entries, |(key, value)| map.item(&key).and_then(|()| map.item(&value)))?;
        map.finish()
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

/// An array or a map that is being written.
struct Compound<'w, 's> {
    writer: &'w mut Writer<'s>,
    kind: Kind,
    /// The offset of its header, and the length in that.
    start: usize,
    announced: u32,
    /// The number of its items or fields so far. In a map, keys and values both count.
    parts: usize,
    outer_types: u64,
}

impl Compound<'_, '_> {
    fn item<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<()> {
        self.parts += 1;
        self.writer.check_room(0)?;
        if self.writer.out.bytes.len() > self.writer.buffered && self.writer.held == 0 {
            self.writer.flush()?;
        }
        value.serialize(&mut *self.writer)
    }

    /// Writes a part whose type belongs to its position.
    fn field<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<()> {
        self.writer.out.types = scramble(self.writer.out.types);
        self.item(value)
    }

    fn named_field<T: Serialize + ?Sized>(&mut self, name: &str, value: &T) -> Result<()> {
        self.writer.text(name)?;
        self.writer.begin_named_field();
        self.field(value).map_err(|error| error.within(&name))
    }

    fn map_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<()> {
        // Serde writes a struct with a flattened field as a map of unknown length.
        if self.announced == 0 {
            self.writer.begin_named_field();
        }
        self.item(value)
    }

    #[inline]
    fn finish(self) -> Result<()> {
        self.writer.depth -= 1;
        self.writer.held -= usize::from(self.announced == 0);
        self.writer.out.types = self.outer_types.wrapping_add(scramble(self.writer.out.types));
        let length = length_field(match self.kind {
            Kind::Map if self.parts % 2 == 1 => {
                return Err(message("a map key was serialized without a value"));
            }
            Kind::Map => self.parts / 2,
            _ => self.parts,
        })?;
        if length == self.announced { Ok(()) } else { self.correct_header(length) }
    }

    /// A `Serialize` may announce no length, or a wrong one.
    fn correct_header(self, length: u32) -> Result<()> {
        let start = self.start.checked_sub(self.writer.out.streamed).ok_or(Problem::WrongLength)?;
        let mut headers = Vec::new();
        write_header(&mut headers, self.kind, self.announced)?;
        let wrong = headers.len();
        write_header(&mut headers, self.kind, length)?;
        self.writer.out.bytes.splice(start..start + wrong, headers.drain(wrong..));
        Ok(())
    }
}

macro_rules! compound {
    ($kind:ident: $($method:ident($($name:ident)?) => $own:ident),*) => {
        impl ser::$kind for Compound<'_, '_> {
            type Ok = ();
            type Error = Error;

            $(fn $method<T: Serialize + ?Sized>(&mut self, $($name: &str,)? value: &T) -> Result<()> {
                self.$own($($name,)? value)
            })*

            #[inline]
            fn end(self) -> Result<()> {
                self.finish()
            }
        }
    };
}

compound!(SerializeSeq: serialize_element() => item);
compound!(SerializeMap: serialize_key() => item, serialize_value() => map_value);
compound!(SerializeTuple: serialize_element() => field);
compound!(SerializeTupleStruct: serialize_field() => field);
compound!(SerializeTupleVariant: serialize_field() => field);
compound!(SerializeStruct: serialize_field(name) => named_field);
compound!(SerializeStructVariant: serialize_field(name) => named_field);
