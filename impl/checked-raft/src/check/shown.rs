//! Whether two results are equal, by what `Debug` shows of them. A reply has no other trait.
//!
//! With `{:#?}`, a derived `Debug` and those of the standard library put each part of a value on its own line. That is
//! the structure. All else is free text from a hand-written `Debug`, which may show equal values differently.

use std::any::type_name;
use std::fmt::Debug;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::OnceLock;

#[derive(Clone, Debug, Default)]
pub(super) struct Shown {
    /// What `{:?}` shows.
    pub(super) text: String,
    pretty: String,
    type_name: &'static str,
    /// A hash of the structure. A reply of a race is compared with a hundred others.
    digest: OnceLock<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Likeness {
    Same,
    /// Only free text differs, and by more than its order.
    Unsure,
    Different,
}

impl Shown {
    pub(super) fn of<T: Debug>(value: &T) -> Shown {
        let (text, pretty) = (format!("{value:?}"), format!("{value:#?}"));
        Shown { text, pretty, type_name: type_name::<T>(), digest: OnceLock::new() }
    }

    pub(super) fn likeness(&self, other: &Shown) -> Likeness {
        if self.text == other.text {
            Likeness::Same
        } else if self.digest() != other.digest() {
            Likeness::Different
        } else if has_address(&self.text)
            || is_permutation(self.text.as_bytes(), other.text.as_bytes())
        {
            Likeness::Same
        } else {
            Likeness::Unsure
        }
    }

    fn digest(&self) -> u64 {
        *self.digest.get_or_init(|| {
            let mut hasher = DefaultHasher::new();
            self.structure().hash(&mut hasher);
            hasher.finish()
        })
    }

    fn structure(&self) -> Option<Part<'_>> {
        // Hand-written lines could be taken for parts.
        if self.text.contains('\n') {
            return None;
        }
        // A derived `Debug` begins with a name. So a list or a string outside all names is hand-written, unless the
        // name of the type has it.
        let has = |names: &[&str]| names.iter().any(|name| self.type_name.contains(name));
        let real = Real {
            lists: has(&["Vec<", "VecDeque<", "LinkedList<", "["]),
            strings: has(&["::String", "str>", "&str"]),
        };
        part(&self.pretty.lines().collect::<Vec<_>>(), real)
    }
}

pub(super) fn is_permutation(one: &[u8], other: &[u8]) -> bool {
    let counts = |bytes: &[u8]| {
        let mut counts = [0_usize; 256];
        for byte in bytes {
            counts[usize::from(*byte)] += 1;
        }
        counts
    };
    one.len() == other.len() && counts(one) == counts(other)
}

/// A part of a value, in a form that is equal for equal values. `None` stands for free text.
#[derive(PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Part<'t> {
    Quoted(&'t str),
    /// A number or a name. Its bytes are sorted, because it may be the items of a set without a separator.
    Word(Vec<u8>),
    Group(&'t str, Vec<Option<Part<'t>>>),
}

/// Whether what looks like a list or a string is taken for one.
#[derive(Clone, Copy)]
struct Real {
    lists: bool,
    strings: bool,
}

const ALL_REAL: Real = Real { lists: true, strings: true };

fn part<'t>(lines: &[&'t str], real: Real) -> Option<Part<'t>> {
    let [head, inside @ .., "}" | "]" | ")"] = lines else {
        return if let [line] = lines { leaf(line, real) } else { None };
    };
    let name = head.strip_suffix(['{', '[', '('])?.trim_end();
    let is_list = head.ends_with('[');
    // `serde_json` calls its lists so.
    if !is_name(name) || is_list && name != "Array" && !(name.is_empty() && real.lists) {
        return None;
    }
    let real = if matches!(name, "" | "Some" | "Ok" | "Err") { real } else { ALL_REAL };
    let (mut parts, mut item) = (Vec::new(), Vec::new());
    for line in inside {
        let line = line.strip_prefix("    ")?;
        let last = line.strip_suffix(',').filter(|_| !line.starts_with(' '));
        item.push(last.unwrap_or(line));
        if last.is_some() {
            parts.push(part(&item, real).or_else(|| entry(&item, real)));
            item.clear();
        }
    }
    // `finish_non_exhaustive` leaves a rest: the parts are only a sample.
    if !item.is_empty() {
        return None;
    }
    if !is_list {
        parts.sort_unstable();
    }
    Some(Part::Group(name, parts))
}

/// Reads a field of a struct, or an entry of a map.
fn entry<'t>(lines: &[&'t str], real: Real) -> Option<Part<'t>> {
    let mut outer = lines.iter().enumerate().filter(|(_, line)| !line.starts_with(' '));
    let (at, key, value) = outer.find_map(|(at, line)| {
        let from = quoted_length(line).unwrap_or(0);
        let colon = from + line[from..].find(": ")?;
        Some((at, &line[..colon], &line[colon + 2..]))
    })?;
    let key = part(&[&lines[..at], &[key]].concat(), real)?;
    let value = part(&[&[value], &lines[at + 1..]].concat(), real)?;
    Some(Part::Group(":", vec![Some(key), Some(value)]))
}

fn leaf(text: &str, real: Real) -> Option<Part<'_>> {
    if quoted_length(text) == Some(text.len()) {
        return (real.strings || text.starts_with('\'')).then_some(Part::Quoted(text));
    }
    if let Some((name @ ("Bool" | "Number" | "String"), json)) = text.split_once('(') {
        return Some(Part::Group(name, vec![leaf(json.strip_suffix(')')?, ALL_REAL)]));
    }
    let is_word = text.chars().all(|it| it.is_alphanumeric() || "_.:-".contains(it));
    (is_word && !has_address(text) && !text.contains("..")).then(|| {
        let mut bytes = text.as_bytes().to_vec();
        bytes.sort_unstable();
        Part::Word(bytes)
    })
}

/// Fresh copies may all get the same address, and the server another.
fn has_address(text: &str) -> bool {
    text.contains("0x")
}

fn is_name(text: &str) -> bool {
    text.chars().all(|it| it.is_alphanumeric() || it == '_')
}

/// Returns the length of the string or character literal with which a text begins.
fn quoted_length(text: &str) -> Option<usize> {
    let quote = text.bytes().next().filter(|it| b"\"'".contains(it))?;
    let mut is_escaped = false;
    let inside = text.bytes().skip(1).position(|byte| {
        let ends = byte == quote && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        ends
    })?;
    Some(inside + 2)
}
