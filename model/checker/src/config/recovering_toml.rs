//! A TOML reader with error recovery, so that all errors in a file can be reported at once.

use std::ops::Range;

use itertools::Itertools as _;
use serde::de::DeserializeOwned;
use toml::Spanned;
use toml::de::{DeTable, DeValue, Deserializer};

use crate::query::text_error::TextError;

/// The maximum number of errors that are reported for one file.
pub(super) const MAX_ERRORS: usize = 20;

/// Deserializes `text`, dropping each invalid key and trying again. Returns the value and the first error of each line.
/// All keys of `T` must be optional.
pub(super) fn read<T: DeserializeOwned + Default>(text: &str) -> (T, Vec<TextError>) {
    let blanks = with_plain_spaces(text);
    let (mut table, mut errors) = DeTable::parse_recoverable(&blanks);
    errors.truncate(MAX_ERRORS);
    let value = loop {
        let error = match T::deserialize(Deserializer::from(table.clone())) {
            Ok(value) => break value,
            Err(error) => error,
        };
        let is_removed = error.span().is_some_and(|it| remove(table.get_mut(), it.start));
        errors.push(error);
        if !is_removed || errors.len() >= MAX_ERRORS {
            break T::default();
        }
    };
    let located = errors.iter().map(|error| {
        let Range { start, end } = error.span().unwrap_or_default();
        let span = text.floor_char_boundary(start)..text.ceil_char_boundary(end);
        let help = text[span.start..]
            .starts_with(['“', '”', '‘', '’'])
            .then(|| "use straight quotes".to_owned());
        TextError { span, message: error.message().to_owned(), help }
    });
    (value, located.unique_by(|it| text[..it.span.start].rfind('\n')).collect())
}

/// Replaces non-ASCII whitespace, such as the non-breaking spaces in text pasted from a web page, with plain spaces.
/// Each byte becomes one space, so that all byte offsets stay valid.
pub(crate) fn with_plain_spaces(text: &str) -> String {
    let plain = |it: char| match it {
        _ if it.is_whitespace() && !it.is_ascii() => std::iter::repeat_n(' ', it.len_utf8()),
        _ => std::iter::repeat_n(it, 1),
    };
    text.chars().flat_map(plain).collect()
}

/// Removes the innermost key whose name or value covers the byte offset `at`. Returns whether a key was removed.
fn remove(table: &mut DeTable<'_>, at: usize) -> bool {
    for (_, value) in table.iter_mut() {
        if let DeValue::Table(inner) = value.get_mut()
            && remove(inner, at)
        {
            return true;
        }
    }
    let found = table.iter().find(|(key, value)| key.span().contains(&at) || contains(value, at));
    found.map(|(key, _)| key.clone()).and_then(|key| table.remove(&key)).is_some()
}

/// Returns whether a value covers the byte offset `at`. It has to recurse, because the span of a table with a
/// `[header]` covers only that header.
fn contains(value: &Spanned<DeValue<'_>>, at: usize) -> bool {
    let is_inside = match value.get_ref() {
        DeValue::Array(items) => items.iter().any(|it| contains(it, at)),
        DeValue::Table(table) => {
            table.iter().any(|(key, it)| key.span().contains(&at) || contains(it, at))
        }
        _ => false,
    };
    is_inside || (value.span().start..=value.span().end).contains(&at)
}

/// Returns the byte range of a key, either at the top level or in a top-level table.
#[inline]
pub(super) fn place_of(text: &str, name: &str) -> Option<Range<usize>> {
    let top = DeTable::parse_recoverable(text).0.into_inner();
    let tables = top.values().filter_map(|it| it.get_ref().as_table());
    top.keys()
        .chain(tables.flat_map(DeTable::keys))
        .find(|it| it.get_ref() == name)
        .map(Spanned::span)
}
