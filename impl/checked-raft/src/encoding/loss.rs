//! Decides whether a type loses data that it reads.
//!
//! Serde drops an unknown field of a tagged, untagged or flattened type without telling the deserializer. So a part that
//! does not come back is *probed*: the value is read again with something else in that place. If the result is the same,
//! the type ignores the part, and the part is lost. An alias, an omitted default and a normalised value all react.

use std::cmp::Ordering;
use std::iter;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::difference::{Change, Difference, Part, Scope, Suspect, parts};
use super::error::{Problem, Result};
use super::fingerprint::{fingerprint, locate};
use super::reader::{Doubt, read};
use super::stack::{Budget, with_enough_stack};
use super::token::{NIL, Token, Tokens, VARIANT};
use super::writer::{ANY, Written, write};

/// An extension type, which serde can skip and buffer, and which no ordinary type accepts.
const UNREADABLE: &[u8] = b"\xd4\x7f\x00";

/// A text that names no field or variant.
const UNKNOWN_NAME: &[u8] = b"\xa8qz7probe";

/// The position of no variant.
const UNKNOWN_INDEX: u8 = u8::MAX;

/// 0, 1 and 127, which fit into every number type.
const SMALL_NUMBERS: [&[u8]; 3] = [b"\x00", b"\x01", b"\x7f"];

/// The maxima of `i16`, `i32` and `i64`, for a type that rounds all small numbers alike.
const LARGE_NUMBERS: [&[u8]; 3] =
    [b"\xcd\x7f\xff", b"\xce\x7f\xff\xff\xff", b"\xcf\x7f\xff\xff\xff\xff\xff\xff\xff"];

/// The number of parts of a missing value that are probed.
const PARTS: usize = 32;

/// Checks that a value has every field and variant of the bytes from which it was read.
pub(super) fn check_schema<T: Serialize + DeserializeOwned>(
    bytes: &[u8],
    value: &T,
    doubt: Doubt,
) -> Result<()> {
    if doubt == Doubt::None { Ok(()) } else { check(bytes, value, doubt, Scope::Schema) }
}

/// Checks that a value also has every number and text of the bytes from which it was read.
pub(super) fn check_exact<T: Serialize + DeserializeOwned>(
    bytes: &[u8],
    value: &T,
    doubt: Doubt,
) -> Result<()> {
    check(bytes, value, doubt, Scope::Exact)
}

fn check<T: Serialize + DeserializeOwned>(
    bytes: &[u8],
    value: &T,
    doubt: Doubt,
    scope: Scope,
) -> Result<()> {
    // A type may read a variant that it no longer writes.
    let Ok(again) = write(value, ANY, Budget::of_thread()) else { return Ok(()) };
    if again.bytes[..] == *bytes {
        return Ok(());
    }
    if doubt == Doubt::Surplus {
        return Err(locate(Problem::Dropped.into(), bytes, &again.bytes));
    }
    let probe = Probe::new::<T>(bytes, &again.bytes)?;
    if fingerprint(bytes)? == probe.expected {
        return Ok(());
    }
    with_enough_stack(|| {
        probe.check(Scope::Schema, Problem::Dropped)?;
        if scope == Scope::Exact {
            probe.check(Scope::Exact, Problem::Dropped)?;
        }
        Ok(())
    })
}

/// Checks that a round trip has only normalised a value: nothing was ignored, and another round trip changes nothing.
pub(super) fn check_normalised<T: Serialize + DeserializeOwned>(
    before: &Written,
    after: &Written,
    doubt: Doubt,
) -> Result<()> {
    let probe = Probe::new::<T>(&before.bytes, &after.bytes)?;
    let is_reshaped = probe.check(Scope::Values, Problem::Changed)?.is_reshaped;
    // A program must never store what it would refuse to read.
    probe.check(Scope::Schema, Problem::Changed)?;
    if doubt != Doubt::Surplus
        && (before.types == after.types || is_reshaped && after.has_only_types_of(before))
        && round_trip::<T>(&after.bytes)? == probe.expected
    {
        return Ok(());
    }
    Err(locate(Problem::Changed.into(), &before.bytes, &after.bytes))
}

fn round_trip<T: Serialize + DeserializeOwned>(bytes: &[u8]) -> Result<u128> {
    let value: T = read(bytes, Budget::of_thread())?.value;
    fingerprint(&write(&value, ANY, Budget::of_thread())?.bytes)
}

struct Probe<'b> {
    before: &'b [u8],
    after: &'b [u8],
    /// The fingerprint of `after`.
    expected: u128,
    round_trip: fn(&[u8]) -> Result<u128>,
}

impl<'b> Probe<'b> {
    fn new<T: Serialize + DeserializeOwned>(before: &'b [u8], after: &'b [u8]) -> Result<Self> {
        Ok(Probe { before, after, expected: fingerprint(after)?, round_trip: round_trip::<T> })
    }

    fn check(&self, scope: Scope, problem: Problem) -> Result<Difference<'b>> {
        let difference = Difference::between(self.before, self.after, scope)?;
        let is_fault = |it: &&Suspect<'_>| match scope {
            Scope::Values => self.is_lost(it),
            Scope::Schema => self.is_lost(it) && !self.is_skipped_on_purpose(it),
            Scope::Exact => self.is_misread(it) && !self.is_skipped_on_purpose(it),
        };
        match difference.suspects.iter().find(is_fault) {
            Some(lost) => Err(lost.error(problem)),
            None => Ok(difference),
        }
    }

    fn is_lost(&self, suspect: &Suspect<'_>) -> bool {
        let Suspect { change, successor, is_guess, .. } = *suspect;
        // After a wrong pairing, the part is still there, in another place.
        let growth = |it| count(self.after, it).cmp(&count(self.before, it));
        let is_gone = |it| !is_guess || growth(it).is_lt();
        let is_replaced = || !successor.is_empty() && (!is_guess || growth(successor).is_gt());
        // A text has no effect either if its item is filtered out, or if its field is read and never written.
        let is_unknown_variant = |name, path: &[(Part<'_>, bool)]| {
            let is_variant = || self.ignores_variant(name, UNKNOWN_INDEX);
            self.ignores(name, UNKNOWN_NAME)
                && if path.iter().all(|&(_, is_kept)| is_kept) {
                    is_replaced() || is_variant()
                } else {
                    is_variant() && !self.ignores_variant(name, 0)
                }
        };
        match change {
            Change::Certain => true,
            Change::Key(entry) => {
                let outer = &suspect.path[..suspect.path.len() - 1];
                (self.ignores(entry.value, UNREADABLE)
                    || is_unknown_variant(entry.key, outer) && !self.is_optional_field(entry))
                    && is_gone(self.whole(entry))
            }
            Change::Name(name) => is_gone(name) && is_unknown_variant(name, &suspect.path),
            Change::Value(value) => {
                (self.ignores(value, UNREADABLE) || self.is_discarded(value)) && is_gone(value)
            }
        }
    }

    /// Returns whether a value has become another of its kind, or nothing. A later program may give it another form instead,
    /// rename or retire its field, or add parts.
    fn is_misread(&self, suspect: &Suspect<'_>) -> bool {
        let Suspect { change: Change::Value(value), successor, is_guess, path, .. } = suspect
        else {
            return false;
        };
        let is_changed = match (Tokens(value).token(), Tokens(successor).token()) {
            (None | Some(Token::Nil), _) | (Some(Token::Array(_) | Token::Map(_)), None) => false,
            // An alias and a local time are read, and written otherwise. Neither takes just any text.
            (Some(Token::Text(_)), None | Some(Token::Nil | Token::Text(_))) => {
                self.is_same(value, UNKNOWN_NAME).is_some()
            }
            (_, None | Some(Token::Nil))
            | (Some(Token::Bool(_)), Some(Token::Bool(_)))
            | (Some(Token::Binary(_)), Some(Token::Binary(_))) => true,
            (Some(old), Some(new)) => differ_as_numbers(old, new),
        };
        is_changed
            && path.iter().all(|&(_, is_kept)| is_kept)
            && (!is_guess || count(self.after, value) < count(self.before, value))
    }

    /// Returns whether a suspect is within a `skip_deserializing` field. The type knows that field, because it writes it.
    fn is_skipped_on_purpose(&self, suspect: &Suspect<'_>) -> bool {
        suspect.path.iter().rev().take(PARTS).any(|&(entry, is_kept)| {
            is_kept && self.ignores(entry.value, UNREADABLE) && self.is_optional_field(entry)
        })
    }

    fn is_optional_field(&self, entry: Part<'_>) -> bool {
        self.ignores(self.whole(entry), &[UNKNOWN_NAME, UNREADABLE].concat())
    }

    /// Returns whether a value has numbers or texts, and the type reads them without any effect on the result.
    fn is_discarded(&self, value: &[u8]) -> bool {
        // A `Deserialize` may panic at a value that it does not expect, and that must not end the process.
        if !cfg!(panic = "unwind") {
            return false;
        }
        let (mut open, mut has_data) = (vec![value], false);
        for _ in 0..PARTS {
            let Some(part) = open.pop() else { break };
            let (is_data, is_ignored) = match Tokens(part).token() {
                Some(Token::Text(text)) => (!text.is_empty(), self.ignores(part, UNKNOWN_NAME)),
                Some(Token::Binary(bytes)) if !bytes.is_empty() => {
                    (true, self.ignores(bytes, &bytes.iter().map(|it| !it).collect::<Vec<_>>()))
                }
                Some(Token::Unsigned(_) | Token::Signed(_) | Token::F32(_) | Token::F64(_)) => (
                    true,
                    SMALL_NUMBERS.iter().all(|it| self.ignores(part, it))
                        && LARGE_NUMBERS.iter().all(|it| self.is_same(part, it) != Some(false)),
                ),
                // A flag alone proves nothing: both signs of a zero have the same result.
                Some(Token::Bool(_)) => (false, self.ignores(part, &[part[0] ^ 1])),
                _ => (false, true),
            };
            if !is_ignored {
                return false;
            }
            has_data |= is_data;
            open.extend(parts(part).take(PARTS).map(|it| it.value));
        }
        has_data
    }

    /// Serde takes the position of a variant for its name, which a string does not accept.
    fn ignores_variant(&self, name: &[u8], index: u8) -> bool {
        let marker = rmp::Marker::U8.to_u8();
        self.ignores(name, &[VARIANT, marker, index, NIL]) || self.ignores(name, &[marker, index])
    }

    fn ignores(&self, part: &[u8], replacement: &[u8]) -> bool {
        self.is_same(part, replacement) == Some(true)
    }

    /// Returns whether the result stays the same if a slice of `before` is replaced, or `None` if the type rejects that.
    fn is_same(&self, part: &[u8], replacement: &[u8]) -> Option<bool> {
        let (head, rest) = self.before.split_at(self.offset(part));
        let bytes = [head, replacement, &rest[part.len()..]].concat();
        let result = with_enough_stack(|| (self.round_trip)(&bytes));
        result.ok().map(|it| it == self.expected)
    }

    fn whole(&self, entry: Part<'_>) -> &'b [u8] {
        &self.before[self.offset(entry.key)..][..entry.key.len() + entry.value.len()]
    }

    fn offset(&self, part: &[u8]) -> usize {
        part.as_ptr().addr() - self.before.as_ptr().addr()
    }
}

/// Returns whether two tokens are numbers, and not the same number in two forms.
#[expect(clippy::cast_precision_loss, reason = "it repeats serde's cast")]
fn differ_as_numbers(old: Token<&[u8]>, new: Token<&[u8]>) -> bool {
    let number = |token| match token {
        Token::Unsigned(it) => Some((Some(i128::from(it)), it as f64)),
        Token::Signed(it) => Some((Some(i128::from(it)), it as f64)),
        Token::F32(it) => Some((None, it.into())),
        Token::F64(it) => Some((None, it)),
        _ => None,
    };
    match (number(old), number(new)) {
        (Some((Some(old), _)), Some((Some(new), _))) => old != new,
        (Some((_, old)), Some((_, new))) => old.partial_cmp(&new).is_some_and(Ordering::is_ne),
        _ => false,
    }
}

/// Returns how often a run of tokens occurs in a value.
fn count(bytes: &[u8], run: &[u8]) -> usize {
    let rests = iter::successors(Some(Tokens(bytes)), |&(mut rest)| rest.token().map(|_| rest));
    rests.filter(|rest| rest.0.starts_with(run)).count()
}
