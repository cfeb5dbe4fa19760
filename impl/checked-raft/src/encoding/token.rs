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

/// The data of the extension type that stands for an uncompared field in a consistency check. It is never stored.
pub(super) const LEFT_OUT: &[u8] = b"\xc1uncompared\xc1";

/// `D` holds the bytes of a text or of binary data.
#[derive(Clone, Copy, Debug)]
pub(super) enum Token<D> {
    Nil,
    /// One value follows.
    Some,
    Bool(bool),
    Unsigned(u64),
    Signed(i64),
    F32(f32),
    F64(f64),
    Text(D),
    /// Bytes, or a 128-bit integer.
    Binary(D),
    Extension(i8, D),
    /// This many values follow.
    Array(u32),
    /// This many keys follow, each with its value.
    Map(u32),
}

/// The bytes that have not been read yet.
#[derive(Clone, Copy)]
pub(super) struct Tokens<'b>(pub(super) &'b [u8]);

impl<'b> Tokens<'b> {
    /// Reads a token. Every item takes a byte, so a length that the rest cannot hold is refused before anyone allocates.
    #[inline]
    pub(super) fn next(&mut self) -> Result<Token<&'b [u8]>> {
        let token = self.token().filter(|token| token.parts() <= self.0.len() as u64);
        token.ok_or_else(|| Problem::Truncated.into())
    }

    pub(super) fn since(self, earlier: Tokens<'b>) -> &'b [u8] {
        &earlier.0[..earlier.0.len() - self.0.len()]
    }

    /// Reads a token whose parts may follow elsewhere.
    #[inline]
    pub(super) fn token(&mut self) -> Option<Token<&'b [u8]>> {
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

    fn length<const N: usize>(&mut self) -> Option<u32> {
        Some(self.fixed::<N>()?.iter().fold(0, |high, low| high << 8 | u32::from(*low)))
    }

    fn prefixed<const N: usize>(&mut self) -> Option<&'b [u8]> {
        self.length::<N>().and_then(|length| self.take(length))
    }

    fn extension(&mut self, length: u32) -> Option<Token<&'b [u8]>> {
        Some(Token::Extension(i8::from_be_bytes(self.fixed()?), self.take(length)?))
    }
}

impl<D> Token<D> {
    pub(super) fn map<E>(self, convert: impl FnOnce(D) -> E) -> Token<E> {
        match self {
            Token::Nil => Token::Nil,
            Token::Some => Token::Some,
            Token::Bool(value) => Token::Bool(value),
            Token::Unsigned(number) => Token::Unsigned(number),
            Token::Signed(number) => Token::Signed(number),
            Token::F32(number) => Token::F32(number),
            Token::F64(number) => Token::F64(number),
            Token::Text(data) => Token::Text(convert(data)),
            Token::Binary(data) => Token::Binary(convert(data)),
            Token::Extension(tag, data) => Token::Extension(tag, convert(data)),
            Token::Array(items) => Token::Array(items),
            Token::Map(entries) => Token::Map(entries),
        }
    }

    /// Returns the number of values that follow and belong to it.
    #[inline]
    pub(super) fn parts(&self) -> u64 {
        match *self {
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
