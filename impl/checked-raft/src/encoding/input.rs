//! Where the deserializer gets its tokens: from bytes in memory, or from a stream.

use std::borrow::Cow;
use std::io::Read;

use rmp::Marker;

use super::error::{Problem, Result, message};
use super::token::{Token, Tokens};

/// The number of bytes that are read from a stream at a time, unless a token is longer.
pub(super) const WINDOW: usize = 64 << 10;

/// A position in an input. It falls as the input is read.
pub(super) type Place = u64;

pub(super) trait Input<'de> {
    type Data: AsRef<[u8]> + Into<Cow<'de, [u8]>>;

    fn next(&mut self) -> Result<Token<Self::Data>>;

    /// Skips the next byte if it is this one, and returns whether it is.
    fn eat(&mut self, byte: u8) -> Result<bool>;

    fn place(&self) -> Place;

    /// Returns the bytes that have not been read, as far as they stay in memory.
    fn rest(&self) -> Tokens<'de>;

    /// Returns bytes that begin with the next token, without skipping it.
    fn peek(&mut self) -> Result<Tokens<'_>>;

    /// Reads a text of up to 31 bytes, if one is next and that is faster than `next`. Most tokens are such names.
    fn short_text(&mut self) -> Option<&'de str> {
        None
    }

    /// Skips a value of any depth, and returns its part of the [rest](Input::rest).
    fn skip(&mut self) -> Result<&'de [u8]> {
        let (start, mut missing) = (self.rest(), 1_u64);
        while missing > 0 {
            missing = (missing - 1).saturating_add(self.next()?.parts());
        }
        Ok(self.rest().since(start))
    }
}

impl<'de> Input<'de> for Tokens<'de> {
    type Data = &'de [u8];

    #[inline]
    fn next(&mut self) -> Result<Token<&'de [u8]>> {
        Tokens::next(self)
    }

    #[inline]
    fn eat(&mut self, byte: u8) -> Result<bool> {
        Ok(self.0.first() == Some(&byte) && self.0.split_off_first().is_some())
    }

    #[inline]
    fn place(&self) -> Place {
        self.0.len() as Place
    }

    #[inline]
    fn rest(&self) -> Tokens<'de> {
        *self
    }

    #[inline]
    fn peek(&mut self) -> Result<Tokens<'_>> {
        Ok(*self)
    }

    #[inline]
    fn short_text(&mut self) -> Option<&'de str> {
        let (marker, rest) = self.0.split_first()?;
        let Marker::FixStr(length) = Marker::from_u8(*marker) else { return None };
        let (text, rest) = rest.split_at_checked(length.into())?;
        str::from_utf8(text).ok().inspect(|_| self.0 = rest)
    }
}

/// An input of which only a window is in memory. It lends no `&str`, and its errors name no keys.
pub(super) struct Stream<'r> {
    source: &'r mut dyn Read,
    window: Vec<u8>,
    /// The number of bytes that were read in the window, and before it.
    used: usize,
    passed: u64,
}

impl<'r> Stream<'r> {
    pub(super) fn new(source: &'r mut dyn Read) -> Stream<'r> {
        Stream { source, window: Vec::new(), used: 0, passed: 0 }
    }

    fn read_more(&mut self) -> Result<()> {
        self.passed += self.window.drain(..std::mem::take(&mut self.used)).len() as u64;
        let wanted = self.window.len().max(WINDOW) as u64;
        match self.source.take(wanted).read_to_end(&mut self.window).map_err(message)? {
            0 => Err(Problem::Truncated.into()),
            _ => Ok(()),
        }
    }
}

impl Input<'static> for Stream<'_> {
    type Data = Vec<u8>;

    fn next(&mut self) -> Result<Token<Vec<u8>>> {
        loop {
            let mut tokens = Tokens(&self.window[self.used..]);
            if let Some(token) = tokens.token() {
                self.used = self.window.len() - tokens.0.len();
                return Ok(token.map(<[u8]>::to_vec));
            }
            self.read_more()?;
        }
    }

    fn eat(&mut self, byte: u8) -> Result<bool> {
        if self.used == self.window.len() {
            self.read_more()?;
        }
        let is_next = self.window[self.used] == byte;
        self.used += usize::from(is_next);
        Ok(is_next)
    }

    fn place(&self) -> Place {
        Place::MAX - 1 - self.passed - self.used as u64
    }

    fn peek(&mut self) -> Result<Tokens<'_>> {
        while Tokens(&self.window[self.used..]).token().is_none() {
            self.read_more()?;
        }
        Ok(Tokens(&self.window[self.used..]))
    }

    fn rest(&self) -> Tokens<'static> {
        Tokens(&[])
    }
}
