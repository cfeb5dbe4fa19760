//! A hash of an encoded value in which no order counts: serde writes a `HashSet` as it writes a `Vec`.
//!
//! Servers compare their states by it. It is computed from the bytes alone, so Rust's types and the compiler have no
//! say. Servers of two releases have to agree on it.

use std::collections::HashMap;
use std::io::{self, Read};

use xxhash_rust::xxh3::xxh3_128_with_seed;

use super::error::{Error, PATH_STEPS, Problem, Result};
use super::input::Input as _;
use super::token::{LEFT_OUT, Token, Tokens};

/// Keeps apart the hashes of different things with equal bytes.
#[derive(Clone, Copy)]
pub(super) enum Domain {
    Nil,
    Some,
    Bool,
    Integer,
    Float,
    Text,
    Binary,
    Array,
    Map,
    Pair,
    Set,
}

impl Domain {
    #[inline]
    fn of_bytes(self, bytes: &[u8]) -> u128 {
        xxh3_128_with_seed(bytes, self as u64)
    }

    pub(super) fn of(self, number: u128) -> u128 {
        self.of_bytes(&number.to_be_bytes())
    }
}

pub(super) fn of_pair(first: u128, second: u128) -> u128 {
    Domain::Pair.of_bytes([first.to_be_bytes(), second.to_be_bytes()].as_flattened())
}

/// The hash of an uncompared field.
const NOTHING: u128 = 0;

/// The name of an uncompared field does not count either, because `skip_serializing_if` may omit it on some servers.
pub(super) fn of_entry(key: u128, value: u128) -> u128 {
    if value == NOTHING { NOTHING } else { of_pair(key, value) }
}

/// Returns the hash of a value from its token, and from what the hashes of its parts add up to.
#[inline]
pub(super) fn of_token(token: Token<&[u8]>, parts: u128) -> u128 {
    match token {
        Token::Nil => Domain::Nil.of(0),
        Token::Some => Domain::Some.of(parts),
        Token::Bool(value) => Domain::Bool.of(value.into()),
        Token::Unsigned(number) => Domain::Integer.of(number.into()),
        Token::Signed(number) => Domain::Integer.of(i128::from(number).cast_unsigned()),
        Token::Binary(bytes) if bytes.len() == size_of::<u128>() => Domain::Integer.of_bytes(bytes),
        Token::F32(number) => of_float(number.into()),
        Token::F64(number) => of_float(number),
        Token::Text(text) => Domain::Text.of_bytes(text),
        Token::Binary(bytes) => Domain::Binary.of_bytes(bytes),
        Token::Extension(_, LEFT_OUT) => NOTHING,
        Token::Extension(tag, data) => {
            of_pair(tag.cast_unsigned().into(), Domain::Binary.of_bytes(data))
        }
        Token::Array(_) => Domain::Array.of(parts),
        Token::Map(_) => Domain::Map.of(parts),
    }
}

/// The bits of a NaN depend on the processor and the compiler, and so does the sign of `0.0.max(-0.0)`.
fn of_float(number: f64) -> u128 {
    Domain::Float.of(match number {
        _ if number.is_nan() => u128::MAX,
        0.0 => 0,
        _ => number.to_bits().into(),
    })
}

pub(super) fn fingerprint(bytes: &[u8]) -> Result<u128> {
    let mut hasher = Hasher::default();
    hasher.update(bytes)?;
    hasher.finish()
}

/// Hashes a value while it is read. A second pass would be slow, because a restore is rate-limited.
pub(super) struct Hashing<R> {
    source: R,
    /// The beginning of a token.
    pending: Vec<u8>,
    pub(super) hasher: Hasher,
}

impl<R> Hashing<R> {
    pub(super) fn new(source: R) -> Hashing<R> {
        Hashing { source, pending: Vec::new(), hasher: Hasher::default() }
    }
}

impl<R: Read> Read for Hashing<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.source.read(buffer)?;
        self.pending.extend_from_slice(&buffer[..length]);
        let hashed = self.hasher.take_whole_tokens(&self.pending);
        self.pending.drain(..hashed);
        Ok(length)
    }
}

/// Computes the fingerprint of a value that arrives in chunks of whole tokens.
#[derive(Default)]
pub(super) struct Hasher {
    /// The values that lack parts, from the outermost on.
    open: Vec<Open>,
    whole: Option<u128>,
}

struct Open {
    token: Token<&'static [u8]>,
    missing: u64,
    sum: u128,
    /// In a map, the hash of the latest key.
    key: u128,
}

impl Hasher {
    pub(super) fn update(&mut self, chunk: &[u8]) -> Result<()> {
        if self.take_whole_tokens(chunk) < chunk.len() {
            return Err(Problem::Truncated.into());
        }
        Ok(())
    }

    /// Returns the number of bytes that it has hashed.
    fn take_whole_tokens(&mut self, chunk: &[u8]) -> usize {
        let (mut tokens, mut left) = (Tokens(chunk), chunk.len());
        while let Some(token) = tokens.token() {
            left = tokens.0.len();
            match token.parts() {
                0 => self.add(of_token(token, 0)),
                missing => {
                    self.open.push(Open { token: token.map(|_| &[][..]), missing, sum: 0, key: 0 });
                }
            }
        }
        chunk.len() - left
    }

    #[inline]
    fn add(&mut self, mut hash: u128) {
        while let Some(open) = self.open.last_mut() {
            open.missing -= 1;
            match open.token {
                Token::Map(_) if open.missing % 2 == 1 => open.key = hash,
                Token::Map(_) => open.sum = open.sum.wrapping_add(of_entry(open.key, hash)),
                _ => open.sum = open.sum.wrapping_add(hash),
            }
            if open.missing > 0 {
                return;
            }
            hash = of_token(open.token, open.sum);
            self.open.pop();
        }
        self.whole = Some(hash);
    }

    pub(super) fn finish(self) -> Result<u128> {
        Ok(self.whole.ok_or(Problem::Truncated)?)
    }
}

/// Adds to an error the keys that lead to a part of `before` which `after` lacks or has changed.
pub(super) fn locate<'b>(error: Error, mut before: &'b [u8], mut after: &'b [u8]) -> Error {
    let mut path = Vec::new();
    while path.len() < PATH_STEPS {
        let others: HashMap<_, _> = entries(after).collect();
        let other = |key| others.get(key).copied().unwrap_or_default();
        let changed = entries(before)
            .find(|(key, value)| fingerprint(value).ok() != fingerprint(other(*key)).ok());
        let Some((key, value)) = changed.filter(|_| !after.is_empty()) else { break };
        path.push(Tokens(key));
        (before, after) = (value, other(key));
    }
    path.iter().rfold(error, |error, key| error.within(key))
}

/// Returns the keys and values of a map, and nothing for any other value.
fn entries(bytes: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    let mut tokens = Tokens(bytes);
    let length = if let Ok(Token::Map(length)) = tokens.next() { length } else { 0 };
    (0..length).map_while(move |_| tokens.skip().ok().zip(tokens.skip().ok()))
}
