//! Finds the parts of an encoded value that are missing or changed after a round trip through a type.
//!
//! These are only suspects: an alias looks like a dropped field, and a normalised value like a lost one.

use std::collections::HashMap;
use std::mem::discriminant;

use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::error::{Error, Problem, Result};
use super::fingerprint::fingerprint;
use super::input::Input as _;
use super::stack::Budget;
use super::token::{Token, Tokens};

/// A map with more entries is taken for a collection, whose values all have one type.
const MAX_FIELDS: u64 = 64;

/// Judging a suspect reads the whole value again, and a collection repeats a difference in each item. So only this many
/// distinct suspects are kept for one field of one struct, and in all.
const SUSPECTS_PER_FIELD: usize = 8;
const SUSPECTS: usize = 256;

/// The depth to which a missing part is searched. Each level takes a pass over it, and no type has bounded its depth.
const MISSING_LEVELS: u8 = 4;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    /// Fields and variants that the type may not know.
    Schema,
    /// Values that the type may not read back.
    Values,
    /// The same, and texts that differ only in case, spaces or punctuation.
    Exact,
}

/// An entry of a map, or an item of an array, whose key is empty.
#[derive(Clone, Copy, Default)]
pub(super) struct Part<'b> {
    pub(super) key: &'b [u8],
    pub(super) value: &'b [u8],
}

#[derive(Clone, Copy)]
pub(super) enum Change<'b> {
    /// The key of this entry is gone.
    Key(Part<'b>),
    /// This text, which may name a variant, has become another.
    Name(&'b [u8]),
    /// This value has changed, or is gone.
    Value(&'b [u8]),
    /// A number was rounded, or a part that was never written has appeared. That needs no probe.
    Certain,
}

pub(super) struct Suspect<'b> {
    pub(super) change: Change<'b>,
    /// What has taken the place of the key, name or value. It is empty if nothing has.
    pub(super) successor: &'b [u8],
    /// Whether it may have been paired with the wrong part, because a set has no order.
    pub(super) is_guess: bool,
    /// The entries around it from the outermost on, and whether the key of each is kept.
    pub(super) path: Vec<(Part<'b>, bool)>,
    /// The number of earlier suspects in the same field.
    rank: usize,
}

impl Suspect<'_> {
    pub(super) fn error(&self, problem: Problem) -> Error {
        self.path.iter().rfold(problem.into(), |error, (it, _)| error.within(&Tokens(it.key)))
    }
}

/// Where a part is, as hashes that are equal for all items of a collection.
#[derive(Clone, Copy, Default)]
struct Site {
    /// The nearest key and the keys beside it.
    field: u64,
    /// All keys that lead here.
    route: u64,
    is_guess: bool,
    /// The number of enclosing parts that have no successor.
    missing: u8,
}

pub(super) struct Difference<'b> {
    pub(super) suspects: Vec<Suspect<'b>>,
    /// Whether a part is gone or has another shape, so that the types of the parts cannot be equal.
    pub(super) is_reshaped: bool,
    scope: Scope,
    path: Vec<(Part<'b>, bool)>,
    seen: HashMap<u64, Vec<u64>>,
    stack: Budget,
}

impl<'b> Difference<'b> {
    pub(super) fn between(before: &'b [u8], after: &'b [u8], scope: Scope) -> Result<Self> {
        let mut found = Difference {
            suspects: Vec::new(),
            is_reshaped: false,
            scope,
            path: Vec::new(),
            seen: HashMap::new(),
            stack: Budget::of_thread(),
        };
        found.compare(before, after, Site::default())?;
        found.suspects.sort_by_key(|it| (it.rank, it.is_guess));
        found.suspects.truncate(SUSPECTS);
        Ok(found)
    }

    fn note(&mut self, change: Change<'b>, successor: &'b [u8], site: Site) {
        let distinction = match change {
            Change::Key(Part { key: it, .. }) | Change::Name(it) | Change::Value(it) => it,
            Change::Certain => &[],
        };
        let id = xxh3_64_with_seed(distinction, site.route);
        let seen = self.seen.entry(site.field).or_default();
        if seen.len() < SUSPECTS_PER_FIELD && !seen.contains(&id) {
            let (path, rank) = (self.path.clone(), seen.len());
            self.suspects.push(Suspect { change, successor, is_guess: site.is_guess, path, rank });
            seen.push(id);
        }
    }

    fn compare(&mut self, before: &'b [u8], after: &'b [u8], mut site: Site) -> Result<()> {
        site.missing += u8::from(after.is_empty());
        if before == after || site.missing > MISSING_LEVELS {
            return Ok(());
        }
        self.stack.check()?;
        let (old, new) = (Tokens(before).next()?, Tokens(after).token().unwrap_or(Token::Nil));
        let is_alike = discriminant(&old) == discriminant(&new);
        let is_shape =
            |it| matches!(it, Token::Nil | Token::Some | Token::Array(_) | Token::Map(_));
        self.is_reshaped |= !is_alike && (is_shape(old) || is_shape(new));
        if self.scope == Scope::Values && is_alike && new.parts() > old.parts() && !site.is_guess {
            self.note(Change::Certain, after, site);
        }
        let descends = is_alike || self.scope == Scope::Schema;
        match (old, new) {
            (Token::Map(_), _) if descends => self.compare_maps(before, after, site)?,
            (Token::Array(_), _) if descends => self.compare_arrays(before, after, site)?,
            (Token::Text(old), Token::Text(new))
                if self.scope != Scope::Exact && is_respelled(old, new) => {}
            (_, Token::F32(new)) if is_rounded(old, new) => self.note(Change::Certain, after, site),
            _ if self.scope != Scope::Schema => self.note(Change::Value(before), after, site),
            // A time or a decimal number is not the name of a catch-all variant.
            (_, Token::Text([b'0'..=b'9' | b'+' | b'-', ..])) => {}
            (Token::Text([_, ..]), _) if !after.is_empty() => {
                self.note(Change::Name(before), after, site);
            }
            _ => {}
        }
        Ok(())
    }

    fn compare_arrays(&mut self, before: &'b [u8], after: &'b [u8], mut site: Site) -> Result<()> {
        let Pairing { gone, new, moved, .. } = Pairing::of(before, after, |it| it.value)?;
        site.is_guess |= moved > 1 || gone.len() != new.len();
        self.is_reshaped |= gone.len() > new.len();
        // A set may have merged an item with any other.
        let any = parts(after).next().unwrap_or_default();
        for (place, Part { value, .. }) in gone.iter().enumerate() {
            if self.scope != Scope::Schema && gone.len() != new.len() {
                self.note(Change::Value(value), &[], site);
            } else {
                self.compare(value, new.get(place).unwrap_or(&any).value, site)?;
            }
        }
        Ok(())
    }

    fn compare_maps(&mut self, before: &'b [u8], after: &'b [u8], outer: Site) -> Result<()> {
        let Pairing { changed, gone, new, .. } = Pairing::of(before, after, |it| it.key)?;
        self.is_reshaped |= gone.len() > new.len();
        let is_struct = Tokens(before).next()?.parts() <= 2 * MAX_FIELDS
            && parts(before).all(|it| is_text(it.key));
        let keys = is_struct
            .then(|| parts(before).fold(0, |keys, it| keys ^ xxh3_64_with_seed(it.key, 0)));
        let site_of = |key| {
            keys.map_or(outer, |keys| Site {
                field: xxh3_64_with_seed(key, keys),
                route: xxh3_64_with_seed(key, outer.route),
                ..outer
            })
        };
        for (entry, value) in changed {
            self.path.push((entry, true));
            self.compare(entry.value, value, site_of(entry.key))?;
            self.path.pop();
        }
        // One variant of an internally tagged enum may know a field that another does not.
        let tag = parts(before).next().map(|it| it.value).filter(|it| is_text(it));
        // A variant with content can become a unit variant.
        let unit = Part { key: if is_text(after) { after } else { &[] }, value: &[] };
        for (place, entry) in gone.iter().enumerate() {
            let (site, successor) = (site_of(entry.key), new.get(place).unwrap_or(&unit));
            self.path.push((*entry, false));
            if self.scope == Scope::Schema {
                let route = xxh3_64_with_seed(tag.unwrap_or_default(), site.route);
                self.note(Change::Key(*entry), successor.key, Site { route, ..site });
            }
            if self.scope != Scope::Schema && gone.len() != new.len() {
                self.note(Change::Value(entry.value), &[], site);
            } else {
                let site = Site { is_guess: true, ..site };
                if self.scope != Scope::Schema || !is_text(entry.key) {
                    self.compare(entry.key, successor.key, site)?;
                }
                self.compare(entry.value, successor.value, site)?;
            }
            self.path.pop();
        }
        Ok(())
    }
}

/// The parts of two maps or arrays that are not equal, in their order.
#[derive(Default)]
struct Pairing<'b> {
    /// Parts that both have, each with its later value.
    changed: Vec<(Part<'b>, &'b [u8])>,
    gone: Vec<Part<'b>>,
    new: Vec<Part<'b>>,
    /// The number of parts that are not at their former position.
    moved: usize,
}

impl<'b> Pairing<'b> {
    fn of(before: &'b [u8], after: &'b [u8], identity: fn(Part<'b>) -> &'b [u8]) -> Result<Self> {
        let (mut pairing, mut moved, mut others) = (Pairing::default(), Vec::new(), Vec::new());
        let mut after = parts(after).filter(|it| !identity(*it).is_empty());
        for part in parts(before) {
            match after.next() {
                Some(other) if identity(part) == identity(other) => pairing.add(part, other),
                other => {
                    moved.push(part);
                    others.push(other);
                }
            }
        }
        others.extend(after.map(Some));
        let mut places = HashMap::<_, Vec<_>>::new();
        for (place, other) in others.iter().enumerate() {
            if let Some(other) = other {
                places.entry(fingerprint(identity(*other))?).or_default().push(place);
            }
        }
        for &part in &moved {
            let place = places.get_mut(&fingerprint(identity(part))?).and_then(Vec::pop);
            match place.and_then(|place| others[place].take()) {
                Some(other) => pairing.add(part, other),
                None => pairing.gone.push(part),
            }
        }
        Ok(Pairing { new: others.into_iter().flatten().collect(), moved: moved.len(), ..pairing })
    }

    fn add(&mut self, part: Part<'b>, other: Part<'b>) {
        if part.value != other.value {
            self.changed.push((part, other.value));
        }
    }
}

/// Returns the parts of a map or an array, and nothing for any other value.
pub(super) fn parts(bytes: &[u8]) -> impl Iterator<Item = Part<'_>> {
    let mut tokens = Tokens(bytes);
    let (length, has_keys) = match tokens.token() {
        Some(Token::Map(length)) => (length, true),
        Some(Token::Array(length)) => (length, false),
        _ => (0, false),
    };
    (0..length).map_while(move |_| {
        let key = if has_keys { tokens.skip().ok()? } else { &[] };
        Some(Part { key, value: tokens.skip().ok()? })
    })
}

fn is_text(bytes: &[u8]) -> bool {
    matches!(Tokens(bytes).token(), Some(Token::Text(_)))
}

/// Returns whether two texts differ only in case, spaces and punctuation. Then the first was evidently read.
fn is_respelled(before: &[u8], after: &[u8]) -> bool {
    fn letters(text: &[u8]) -> impl Iterator<Item = u8> {
        let counts = |it: &u8| it.is_ascii_alphanumeric() || !it.is_ascii();
        text.iter().map(u8::to_ascii_lowercase).filter(counts)
    }
    letters(before).next().is_some() && letters(before).eq(letters(after))
}

/// Serde rounds any number that it reads as an `f32`.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_precision_loss,
    clippy::float_cmp,
    reason = "it repeats serde's cast"
)]
fn is_rounded(before: Token<&[u8]>, after: f32) -> bool {
    let before = match before {
        Token::F64(number) => number,
        Token::Unsigned(number) => number as f64,
        Token::Signed(number) => number as f64,
        _ => return false,
    };
    before as f32 == after && before != f64::from(after)
}
