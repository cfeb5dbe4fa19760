//! Reads ahead in large collections.
//!
//! The strings of a hash map are all over the heap, and an encoder that takes them one by one spends most of its time on
//! cache misses. A loop that only touches the next few is so short that the processor waits for all of them at once.

use std::fmt::{Display, Error};

use serde::ser::{self, Serialize, Serializer};

/// The number of items from which on a collection is unlikely to be in a cache.
const LARGE: usize = 1 << 14;

/// The number of items that are touched together.
const AHEAD: usize = 32;

/// The number of parts of an item that are touched. This also bounds the recursion.
const PARTS: u8 = 12;

/// Visits the items in their order.
pub(super) fn for_each<T: Serialize, E>(
    items: impl Iterator<Item = T>,
    mut visit: impl FnMut(T) -> Result<(), E>,
) -> Result<(), E> {
    // An item that is not plain data or a reference may hold a lock.
    if !std::mem::needs_drop::<T>() && items.size_hint().0 >= LARGE {
        return touch_and_visit(items, visit);
    }
    // Without optimisation, `try_for_each` would put three more frames on the stack for each level of a value.
    for item in items {
        visit(item)?;
    }
    Ok(())
}

fn touch_and_visit<T: Serialize, E>(
    items: impl Iterator<Item = T>,
    mut visit: impl FnMut(T) -> Result<(), E>,
) -> Result<(), E> {
    let (mut items, mut next, mut touch) =
        (items.fuse(), Vec::with_capacity(AHEAD), Touch::default());
    loop {
        next.extend(items.by_ref().take(AHEAD));
        if next.is_empty() {
            return Ok(());
        }
        for item in &next {
            touch.parts = 0;
            // An error of the item comes again when it is visited.
            let _ = item.serialize(&mut touch);
        }
        std::hint::black_box(touch.seen);
        next.drain(..).try_for_each(&mut visit)?;
    }
}

/// A serializer that loads the beginning of a value into the cache, and writes nothing.
#[derive(Default)]
struct Touch {
    seen: u8,
    parts: u8,
}

type Touched = Result<(), Error>;

impl Touch {
    #[inline]
    fn part<T: Serialize + ?Sized>(&mut self, value: &T) -> Touched {
        // No error ends the item early: a `Serialize` may unwrap it.
        self.parts = self.parts.saturating_add(1);
        if self.parts > PARTS { Ok(()) } else { value.serialize(self) }
    }
}

macro_rules! methods {
    (numbers: $($method:ident($number:ty)),*) => {$(
        #[inline]
        fn $method(self, number: $number) -> Touched {
            self.seen ^= number.to_ne_bytes()[0];
            Ok(())
        }
    )*};
    (empty: $($method:ident($($unused:ty),*)),*) => {$(
        #[inline]
        fn $method(self, $(_: $unused),*) -> Touched {
            Ok(())
        }
    )*};
    (wrappers: $($method:ident($($unused:ty),*)),*) => {$(
        #[inline]
        fn $method<T: Serialize + ?Sized>(self, $(_: $unused,)* value: &T) -> Touched {
            self.part(value)
        }
    )*};
    (compounds: $($method:ident($($unused:ty),*) -> $kind:ident),*) => {$(
        type $kind = Self;

        #[inline]
        fn $method(self, $(_: $unused),*) -> Result<Self, Error> {
            Ok(self)
        }
    )*};
}

impl Serializer for &mut Touch {
    type Ok = ();
    type Error = Error;

    methods!(numbers: serialize_i8(i8), serialize_i16(i16), serialize_i32(i32), serialize_i64(i64));
    methods!(numbers: serialize_u8(u8), serialize_u16(u16), serialize_u32(u32), serialize_u64(u64));
    methods!(numbers: serialize_i128(i128), serialize_u128(u128), serialize_f32(f32), serialize_f64(f64));
    methods!(empty: serialize_bool(bool), serialize_char(char), serialize_none(), serialize_unit());
    methods!(empty: serialize_unit_struct(&str), serialize_unit_variant(&str, u32, &str));
    methods!(wrappers: serialize_some(), serialize_newtype_struct(&str));
    methods!(wrappers: serialize_newtype_variant(&str, u32, &str));
    methods!(compounds:
        serialize_seq(Option<usize>) -> SerializeSeq,
        serialize_map(Option<usize>) -> SerializeMap,
        serialize_tuple(usize) -> SerializeTuple,
        serialize_tuple_struct(&str, usize) -> SerializeTupleStruct,
        serialize_tuple_variant(&str, u32, &str, usize) -> SerializeTupleVariant,
        serialize_struct(&str, usize) -> SerializeStruct,
        serialize_struct_variant(&str, u32, &str, usize) -> SerializeStructVariant
    );

    #[inline]
    fn serialize_str(self, text: &str) -> Touched {
        self.serialize_bytes(text.as_bytes())
    }

    #[inline]
    fn serialize_bytes(self, bytes: &[u8]) -> Touched {
        if let [first, .., last] = bytes {
            self.seen ^= first ^ bytes[bytes.len() / 2] ^ last;
        }
        Ok(())
    }

    fn collect_seq<I: IntoIterator<Item: Serialize>>(self, items: I) -> Touched {
        items.into_iter().next().map_or(Ok(()), |first| self.part(&first))
    }

    fn collect_map<K: Serialize, V: Serialize, I: IntoIterator<Item = (K, V)>>(
        self,
        entries: I,
    ) -> Touched {
        self.collect_seq(entries)
    }

    fn collect_str<T: Display + ?Sized>(self, _: &T) -> Touched {
        Ok(())
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

macro_rules! compound {
    ($kind:ident: $($method:ident($($unused:ty)?)),*) => {
        impl ser::$kind for &mut Touch {
            type Ok = ();
            type Error = Error;

            $(#[inline]
            fn $method<T: Serialize + ?Sized>(&mut self, $(_: $unused,)? value: &T) -> Touched {
                self.part(value)
            })*

            methods!(empty: end());
        }
    };
}

compound!(SerializeSeq: serialize_element());
compound!(SerializeMap: serialize_key(), serialize_value());
compound!(SerializeTuple: serialize_element());
compound!(SerializeTupleStruct: serialize_field());
compound!(SerializeTupleVariant: serialize_field());
compound!(SerializeStruct: serialize_field(&str));
compound!(SerializeStructVariant: serialize_field(&str));
