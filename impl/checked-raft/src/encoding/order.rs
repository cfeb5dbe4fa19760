//! A hash of the order of a state's lists and tuples, in which the order of its sets does not count.
//!
//! Serde writes both as sequences, but they differ in what they read: a list keeps an item that comes twice, and a set
//! or a map does not. So a copy of the state is read from bytes in which each sequence begins with a duplicate of one of
//! its items. A sequence of the copy is a list if it still does. Unlike a test of whether the order survives, this does
//! not depend on chance or on the hasher.

use std::slice;

use raft_node::Order;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::error::{Problem, Result};
use super::fingerprint::{Domain, of_entry, of_pair, of_token};
use super::reader::read;
use super::stack::Budget;
use super::token::{Token, Tokens};
use super::writer::{Kind, Settings, Written, write};

/// Each level of sequences grows by half at most. The whole may grow to this multiple, and by this many bytes more.
const MAX_GROWTH: (usize, usize) = (3, 1 << 20);

pub(super) fn order<T: Serialize + DeserializeOwned>(
    state: &Written,
    settings: Settings,
) -> Result<Order> {
    let (factor, more) = MAX_GROWTH;
    let max_bytes = state.bytes.len().saturating_mul(factor).saturating_add(more);
    let mut probe = Vec::with_capacity(state.bytes.len());
    Walk::over(state).copy_with_duplicates(&mut probe, max_bytes)?;
    let Hashes { unordered, ordered } = if probe.len() == state.bytes.len() && !state.has_uncompared
    {
        Walk::over(state).hash()?
    } else if cfg!(panic = "unwind") {
        let copy: T = read(&probe, Budget::of_thread())?.value;
        drop(probe);
        Walk::over(&write(&copy, settings, Budget::of_thread())?).hash()?
    } else {
        // A `Deserialize` may panic at a length that it does not expect, and that must not end the process.
        return Ok(Order::Unknown);
    };
    Ok(Order::Known { basis: unordered, hash: ordered })
}

/// Two hashes of a value. Both tell a list from a set, and only one depends on the order of a list.
#[derive(Clone, Copy, Default)]
struct Hashes {
    unordered: u128,
    ordered: u128,
}

impl Hashes {
    fn map(self, hash: impl Fn(u128) -> u128) -> Hashes {
        Hashes { unordered: hash(self.unordered), ordered: hash(self.ordered) }
    }

    fn join(self, other: Hashes, by: impl Fn(u128, u128) -> u128) -> Hashes {
        Hashes {
            unordered: by(self.unordered, other.unordered),
            ordered: by(self.ordered, other.ordered),
        }
    }

    fn followed_by(self, item: Hashes) -> Hashes {
        Hashes {
            unordered: self.unordered.wrapping_add(item.unordered),
            ordered: of_pair(self.ordered, item.ordered),
        }
    }
}

struct Walk<'w> {
    tokens: Tokens<'w>,
    arrays: slice::Iter<'w, Kind>,
    stack: Budget,
}

impl<'w> Walk<'w> {
    fn over(written: &'w Written) -> Walk<'w> {
        Walk {
            tokens: Tokens(&written.bytes),
            arrays: written.arrays.iter(),
            stack: Budget::of_thread(),
        }
    }

    /// Returns the next token, and whether it begins a sequence that could have another order.
    fn next(&mut self) -> Result<(Token<&'w [u8]>, bool)> {
        self.stack.check()?;
        let token = self.tokens.next()?;
        let is_sequence =
            matches!(token, Token::Array(_)) && self.arrays.next() == Some(&Kind::Sequence);
        Ok((token, is_sequence && token.parts() > 1))
    }

    fn copy_with_duplicates(&mut self, out: &mut Vec<u8>, max_bytes: usize) -> Result<()> {
        let before = self.tokens;
        match self.next()? {
            (Token::Array(length), true) => {
                rmp::encode::write_array_len(out, length.saturating_add(1))?;
                let (first, mut shortest) = (out.len(), 0..usize::MAX);
                for _ in 0..length {
                    let start = out.len();
                    self.copy_with_duplicates(out, max_bytes)?;
                    if out.len() - start < shortest.len() {
                        shortest = start..out.len();
                    }
                }
                if out.len() + shortest.len() > max_bytes {
                    return Err(Problem::TooLong(max_bytes).into());
                }
                out.extend_from_within(shortest.clone());
                out[first..].rotate_right(shortest.len());
                Ok(())
            }
            (token, _) => {
                out.extend_from_slice(self.tokens.since(before));
                (0..token.parts()).try_for_each(|_| self.copy_with_duplicates(out, max_bytes))
            }
        }
    }

    fn hash(&mut self) -> Result<Hashes> {
        let ((token, is_sequence), mut parts) = (self.next()?, Hashes::default());
        if is_sequence {
            let first = self.hash()?;
            let (mut set, mut is_list) = (first, false);
            for _ in 1..token.parts() {
                let item = self.hash()?;
                is_list |= item.ordered == first.ordered;
                (set, parts) = (set.join(item, u128::wrapping_add), parts.followed_by(item));
            }
            if !is_list {
                return Ok(set.map(|sum| Domain::Set.of(sum)));
            }
        } else if let Token::Map(entries) = token {
            for _ in 0..entries {
                parts = parts.join(self.hash()?.join(self.hash()?, of_entry), u128::wrapping_add);
            }
        } else {
            for _ in 0..token.parts() {
                parts = parts.followed_by(self.hash()?);
            }
        }
        Ok(parts.map(|parts| of_token(token, parts)))
    }
}
