//! Splits bytes into the tokens of MessagePack.

use std::fmt;

use rmp::Marker;

use super::error::{Problem, Result};

/// `None`, `()` and JSON's `null`.
pub(super) const NIL: u8 = 0xc0;

/// A `Some` around a value that begins with [`NIL`] or with this byte. Any other `Some` has no byte of its own.
///
/// MessagePack never uses this byte, so a reader that does not know it fails. An extension type could be misread.
pub(super) const SOME: u8 = 0xc1;

/// A map of one entry, with which a variant with content begins.
pub(super) const VARIANT: u8 = 0x81;

/// The name of the newtype by which crates such as rmpv pass an extension type through serde.
pub(super) const EXTENSION: &str = "_ExtStruct";

#[derive(Clone, Copy, Debug)]
pub(super) enum Token<'b> {
    Nil,
    /// One value follows.
    Some,
    Bool(bool),
    Unsigned(u64),
    Signed(i64),
    F32(f32),
    F64(f64),
    Text(&'b [u8]),
    /// Bytes, or a 128-bit integer.
    Binary(&'b [u8]),
    Extension(i8, &'b [u8]),
    /// This many values follow.
    Array(u32),
    /// This many keys follow, each with its value.
    Map(u32),
}

/// The bytes that have not been read yet.
#[derive(Clone, Copy)]
pub(super) struct Tokens<'b>(pub(super) &'b [u8]);

impl<'b> Tokens<'b> {
    #[inline]
    pub(super) fn next(&mut self) -> Result<Token<'b>> {
        self.token().ok_or_else(|| Problem::Truncated.into())
    }

    /// Passes over the next byte if it is this one, and returns whether it is.
    #[inline]
    pub(super) fn eat(&mut self, byte: u8) -> bool {
        self.0.first() == Some(&byte) && self.0.split_off_first().is_some()
    }

    /// Reads a text of up to 31 bytes, if one is next. Most tokens are such names, and this is faster than `next`.
    #[inline]
    pub(super) fn short_text(&mut self) -> Option<&'b str> {
        let (marker, rest) = self.0.split_first()?;
        let Marker::FixStr(length) = Marker::from_u8(*marker) else { return None };
        let (text, rest) = rest.split_at_checked(length.into())?;
        str::from_utf8(text).ok().inspect(|_| self.0 = rest)
    }

    /// Passes over a value of any depth, and returns its bytes.
    pub(super) fn skip(&mut self) -> Result<&'b [u8]> {
        let (start, mut missing) = (*self, 1_u64);
        while missing > 0 {
            missing = (missing - 1).saturating_add(self.next()?.parts());
        }
        Ok(self.since(start))
    }

    pub(super) fn since(self, earlier: Tokens<'b>) -> &'b [u8] {
        &earlier.0[..earlier.0.len() - self.0.len()]
    }

    #[inline]
    fn token(&mut self) -> Option<Token<'b>> {
        Some(match Marker::from_u8(*self.0.split_off_first()?) {
            Marker::Null => Token::Nil,
            Marker::Reserved => Token::Some,
            Marker::False => Token::Bool(false),
            Marker::True => Token::Bool(true),
            Marker::FixPos(number) => Token::Unsigned(number.into()),
            Marker::U8 => Token::Unsigned(u8::from_be_bytes(self.fixed()?).into()),
            Marker::U16 => Token::Unsigned(u16::from_be_bytes(self.fixed()?).into()),
            Marker::U32 => Token::Unsigned(u32::from_be_bytes(self.fixed()?).into()),
            Marker::U64 => Token::Unsigned(u64::from_be_bytes(self.fixed()?)),
            Marker::FixNeg(number) => Token::Signed(number.into()),
            Marker::I8 => Token::Signed(i8::from_be_bytes(self.fixed()?).into()),
            Marker::I16 => Token::Signed(i16::from_be_bytes(self.fixed()?).into()),
            Marker::I32 => Token::Signed(i32::from_be_bytes(self.fixed()?).into()),
            Marker::I64 => Token::Signed(i64::from_be_bytes(self.fixed()?)),
            Marker::F32 => Token::F32(f32::from_be_bytes(self.fixed()?)),
            Marker::F64 => Token::F64(f64::from_be_bytes(self.fixed()?)),
            Marker::FixStr(length) => Token::Text(self.take(length.into())?),
            Marker::Str8 => Token::Text(self.prefixed::<1>()?),
            Marker::Str16 => Token::Text(self.prefixed::<2>()?),
            Marker::Str32 => Token::Text(self.prefixed::<4>()?),
            Marker::Bin8 => Token::Binary(self.prefixed::<1>()?),
            Marker::Bin16 => Token::Binary(self.prefixed::<2>()?),
            Marker::Bin32 => Token::Binary(self.prefixed::<4>()?),
            Marker::FixArray(length) => Token::Array(length.into()),
            Marker::Array16 => Token::Array(self.length::<2>()?),
            Marker::Array32 => Token::Array(self.length::<4>()?),
            Marker::FixMap(length) => Token::Map(length.into()),
            Marker::Map16 => Token::Map(self.length::<2>()?),
            Marker::Map32 => Token::Map(self.length::<4>()?),
            Marker::FixExt1 => self.extension(1)?,
            Marker::FixExt2 => self.extension(2)?,
            Marker::FixExt4 => self.extension(4)?,
            Marker::FixExt8 => self.extension(8)?,
            Marker::FixExt16 => self.extension(16)?,
            Marker::Ext8 => self.length::<1>().and_then(|it| self.extension(it))?,
            Marker::Ext16 => self.length::<2>().and_then(|it| self.extension(it))?,
            Marker::Ext32 => self.length::<4>().and_then(|it| self.extension(it))?,
        })
    }

    #[inline]
    fn take(&mut self, length: u32) -> Option<&'b [u8]> {
        self.0.split_off(..length as usize)
    }

    fn fixed<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.0.split_off(..N)?.try_into().ok()
    }

    /// Reads a length. Every item takes a byte, so one that the rest cannot hold is refused before anyone allocates.
    fn length<const N: usize>(&mut self) -> Option<u32> {
        let length = self.fixed::<N>()?.iter().fold(0, |high, low| high << 8 | u32::from(*low));
        (length as usize <= self.0.len()).then_some(length)
    }

    fn prefixed<const N: usize>(&mut self) -> Option<&'b [u8]> {
        self.length::<N>().and_then(|length| self.take(length))
    }

    fn extension(&mut self, length: u32) -> Option<Token<'b>> {
        Some(Token::Extension(i8::from_be_bytes(self.fixed()?), self.take(length)?))
    }
}

impl Token<'_> {
    /// Returns the number of values that follow and belong to it.
    pub(super) fn parts(self) -> u64 {
        match self {
            Token::Some => 1,
            Token::Array(items) => items.into(),
            Token::Map(entries) => 2 * u64::from(entries),
            _ => 0,
        }
    }
}

/// Shows the next value as a key in the path of an error.
impl fmt::Display for Tokens<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match Tokens(self.0).token() {
            Some(Token::Text(text)) => write!(f, "{:.40}", String::from_utf8_lossy(text)),
            Some(Token::Unsigned(number)) => write!(f, "{number}"),
            Some(Token::Signed(number)) => write!(f, "{number}"),
            _ => f.write_str("_"),
        }
    }
}
