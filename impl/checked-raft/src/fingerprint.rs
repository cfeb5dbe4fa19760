//! A hash of what serde writes of a value, in which the order of a hash map does not count.
//!
//! Servers compare their states by it, so it is the same on every machine and with every compiler. The order of items
//! counts only in the sequences of the standard library. Of any other collection, serde does not say whether its order
//! means something, and a false alarm would take a server out of service.

use std::any::type_name;

use serde::de::value::Error;
use serde::ser::{self, Error as _, Serialize, Serializer};

/// The hash of `None` and of `()`, which have the same bytes.
const NONE: u64 = 0x6e6f_6e65;

pub(crate) fn fingerprint<T: Serialize + ?Sized>(value: &T) -> Result<u64, Error> {
    value.serialize(Hasher)
}

/// Adds a word to a hash, by the last step of the generator `SplitMix64`.
fn mix(hash: u64, word: u64) -> u64 {
    let mixed = (hash.rotate_left(5) ^ word).wrapping_add(0x9e37_79b9_7f4a_7c15);
    let mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

fn of_bytes(bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks();
    let rest = rest.iter().fold(0, |word, byte| word << 8 | u64::from(*byte));
    words.iter().map(|word| u64::from_le_bytes(*word)).fold(mix(bytes.len() as u64, rest), mix)
}

/// Returns whether a type is a sequence whose order is part of its value.
fn is_ordered<I>() -> bool {
    let name = type_name::<I>().trim_start_matches('&');
    let outermost = name.split('<').next().unwrap_or(name);
    name.starts_with('[')
        || ["::Vec", "::VecDeque", "::LinkedList"].iter().any(|it| outermost.ends_with(it))
}

struct Hasher;

/// The hash of the parts of a value so far.
struct Parts {
    hash: u64,
    is_ordered: bool,
    /// The hash of the key whose value comes next.
    key: u64,
}

impl Parts {
    fn new(name: &str, is_ordered: bool) -> Parts {
        Parts { hash: of_bytes(name.as_bytes()), is_ordered, key: 0 }
    }

    fn add<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        let part = mix(self.key, fingerprint(value)?);
        self.hash =
            if self.is_ordered { mix(self.hash, part) } else { self.hash.wrapping_add(part) };
        Ok(())
    }
}

macro_rules! numbers {
    ($($method:ident: $number:ty),*) => {$(
        fn $method(self, number: $number) -> Result<u64, Error> {
            Ok(of_bytes(&number.to_le_bytes()))
        }
    )*};
}

impl Serializer for Hasher {
    type Ok = u64;
    type Error = Error;
    type SerializeSeq = Parts;
    type SerializeTuple = Parts;
    type SerializeTupleStruct = Parts;
    type SerializeTupleVariant = Parts;
    type SerializeMap = Parts;
    type SerializeStruct = Parts;
    type SerializeStructVariant = Parts;

    numbers!(serialize_i8: i8, serialize_i16: i16, serialize_i32: i32, serialize_i64: i64);
    numbers!(serialize_u8: u8, serialize_u16: u16, serialize_u32: u32, serialize_u64: u64);
    numbers!(serialize_i128: i128, serialize_u128: u128, serialize_f32: f32, serialize_f64: f64);

    fn serialize_bool(self, value: bool) -> Result<u64, Error> {
        self.serialize_u8(value.into())
    }

    fn serialize_char(self, value: char) -> Result<u64, Error> {
        self.serialize_u32(value.into())
    }

    fn serialize_str(self, value: &str) -> Result<u64, Error> {
        self.serialize_bytes(value.as_bytes())
    }

    fn serialize_bytes(self, value: &[u8]) -> Result<u64, Error> {
        Ok(of_bytes(value))
    }

    fn serialize_none(self) -> Result<u64, Error> {
        Ok(NONE)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<u64, Error> {
        match fingerprint(value)? {
            NONE => Err(Error::custom(
                "`Some(None)` and `Some(())` would come back as `None`; use an enum",
            )),
            hash => Ok(mix(NONE, hash)),
        }
    }

    fn serialize_unit(self) -> Result<u64, Error> {
        Ok(NONE)
    }

    fn serialize_unit_struct(self, _: &str) -> Result<u64, Error> {
        Ok(0)
    }

    fn serialize_unit_variant(self, _: &str, _: u32, variant: &str) -> Result<u64, Error> {
        self.serialize_str(variant)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        _: &str,
        value: &T,
    ) -> Result<u64, Error> {
        fingerprint(value)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &str,
        _: u32,
        variant: &str,
        value: &T,
    ) -> Result<u64, Error> {
        Ok(mix(of_bytes(variant.as_bytes()), fingerprint(value)?))
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Parts, Error> {
        Ok(Parts::new("", false))
    }

    fn collect_seq<I: IntoIterator<Item: Serialize>>(self, items: I) -> Result<u64, Error> {
        let mut parts = Parts::new("", is_ordered::<I>());
        items.into_iter().try_for_each(|item| parts.add(&item))?;
        Ok(parts.hash)
    }

    fn serialize_tuple(self, _: usize) -> Result<Parts, Error> {
        Ok(Parts::new("", true))
    }

    fn serialize_tuple_struct(self, _: &str, _: usize) -> Result<Parts, Error> {
        Ok(Parts::new("", true))
    }

    fn serialize_tuple_variant(
        self,
        _: &str,
        _: u32,
        variant: &str,
        _: usize,
    ) -> Result<Parts, Error> {
        Ok(Parts::new(variant, true))
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Parts, Error> {
        Ok(Parts::new("", false))
    }

    fn serialize_struct(self, _: &str, _: usize) -> Result<Parts, Error> {
        Ok(Parts::new("", false))
    }

    fn serialize_struct_variant(
        self,
        _: &str,
        _: u32,
        variant: &str,
        _: usize,
    ) -> Result<Parts, Error> {
        Ok(Parts::new(variant, false))
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

macro_rules! parts {
    ($($kind:ident: $method:ident $(by $name:ident)?),*) => {$(
        impl ser::$kind for Parts {
            type Ok = u64;
            type Error = Error;

            fn $method<T: Serialize + ?Sized>(&mut self, $($name: &str,)? value: &T) -> Result<(), Error> {
                $(self.key = of_bytes($name.as_bytes());)?
                self.add(value)
            }

            fn end(self) -> Result<u64, Error> {
                Ok(self.hash)
            }
        }
    )*};
}

parts!(SerializeSeq: serialize_element, SerializeTuple: serialize_element);
parts!(SerializeTupleStruct: serialize_field, SerializeTupleVariant: serialize_field);
parts!(SerializeStruct: serialize_field by name, SerializeStructVariant: serialize_field by name);

impl ser::SerializeMap for Parts {
    type Ok = u64;
    type Error = Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), Error> {
        self.key = fingerprint(key)?;
        Ok(())
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        self.add(value)
    }

    fn end(self) -> Result<u64, Error> {
        Ok(self.hash)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};

    use super::*;

    fn of(value: &impl Serialize) -> u64 {
        fingerprint(value).unwrap()
    }

    #[test]
    fn the_order_of_hash_maps_and_sets_does_not_count() {
        let new =
            || -> HashMap<u32, HashSet<u32>> { (0..9).map(|n| (n, (0..n).collect())).collect() };
        assert_eq!(of(&new()), of(&new()));
    }

    #[test]
    fn the_order_of_the_standard_sequences_counts() {
        assert_ne!(of(&vec![1, 2]), of(&vec![2, 1]));
        assert_ne!(of(&VecDeque::from([1, 2])), of(&VecDeque::from([2, 1])));
        assert_ne!(of(&[1, 2].as_slice()), of(&[2, 1].as_slice()));
        assert_ne!(of(&(1, 2)), of(&(2, 1)));
    }

    #[test]
    fn a_value_belongs_to_its_key() {
        assert_ne!(of(&BTreeMap::from([(1, 3), (2, 4)])), of(&BTreeMap::from([(1, 4), (2, 3)])));
    }

    /// Servers of two releases compare their states during an upgrade.
    #[test]
    fn the_hash_of_a_value_never_changes() {
        let value =
            (BTreeMap::from([("a text of many bytes", Some(1.5))]), vec![Ok::<_, ()>(7_u8)]);
        assert_eq!(of(&value), 3_229_203_093_371_815_730);
    }
}
