//! The lexer of the query language, and the error messages for unexpected tokens.

use std::ops::Range;

use itertools::Itertools as _;
use raft_support::name::{did_you_mean, similar};

use crate::query::text_error::TextError;

/// The maximum length of a query, in bytes.
const MAX_BYTES: usize = 16 << 10;

/// The maximum number of characters of a token that an error message quotes.
const MAX_QUOTED_CHARS: usize = 30;

/// A cursor over the tokens of a text: words, numbers and punctuation.
pub(crate) struct Tokens<'a> {
    text: &'a str,
    /// The label that a text such as `log-matching: forall ..` begins with. It is not one of the tokens.
    pub(super) name: Option<&'a str>,
    spans: Vec<Range<usize>>,
    taken: usize,
}

impl<'a> Tokens<'a> {
    pub(super) fn of(text: &'a str) -> Result<Tokens<'a>, TextError> {
        if text.len() > MAX_BYTES {
            let end = text.floor_char_boundary(MAX_BYTES);
            let message =
                format!("the query is {} bytes long, but the limit is {MAX_BYTES}", text.len());
            return Err(
                TextError::new(end..end, message).with_help("split the query, or use `forall`")
            );
        }
        let label = text.split_once(':').map(|(label, _)| label).filter(|it| is_name(it.trim()));
        let (mut spans, mut start) = (Vec::new(), label.map_or(0, |it| it.len() + 1));
        while let Some(first) = text[start..].chars().next() {
            let mut span = start..start + first.len_utf8();
            let rest = &text[span.end..];
            span.end += match first {
                '<' | '>' | '!' if rest.starts_with('=') => 1,
                '=' if rest.starts_with(['=', '>']) => return Err(foreign(text, start..start + 2)),
                '(' | ')' | '[' | ']' | '=' | '<' | '>' | '+' | ',' | ':' => 0,
                '{' => match rest.split_once('}') {
                    Some((members, term)) => members.len() + 1 + digits(term),
                    None => return Err(TextError::new(span, "this `{` is not closed")),
                },
                _ if first.is_whitespace() => 0,
                _ if first.is_alphanumeric() || first == '-' => rest_of_word(first, rest),
                _ => return Err(foreign(text, span)),
            };
            start = span.end;
            spans.extend((!first.is_whitespace()).then_some(span));
        }
        Ok(Tokens { text, name: label.map(str::trim), spans, taken: 0 })
    }

    /// Returns the next token without consuming it, or the empty string at the end of the text.
    pub(super) fn peek(&self) -> &'a str {
        &self.text[self.span()]
    }

    pub(super) fn peek_second(&self) -> &'a str {
        self.spans.get(self.taken + 1).map_or("", |it| &self.text[it.clone()])
    }

    pub(super) fn span(&self) -> Range<usize> {
        self.spans.get(self.taken).cloned().unwrap_or(self.text.len()..self.text.len())
    }

    /// Returns the span from the byte offset `start` to the end of the last consumed token.
    pub(super) fn span_since(&self, start: usize) -> Range<usize> {
        start..self.spans[..self.taken].last().map_or(start, |it| it.end.max(start))
    }

    /// Returns the text from the byte offset `start` up to the next token, with its whitespace collapsed.
    pub(super) fn since(&self, start: usize) -> String {
        self.text[start..self.span().start].split_whitespace().join(" ")
    }

    /// Applies `meaning` to the next token, and consumes the token if the result is `Some`.
    pub(crate) fn take<T>(&mut self, meaning: impl FnOnce(&'a str) -> Option<T>) -> Option<T> {
        meaning(self.peek()).inspect(|_| self.taken += 1)
    }

    pub(crate) fn accept(&mut self, word: &str) -> bool {
        self.take(|it| (it == word).then_some(())).is_some()
    }

    /// Consumes the next token, which must be one of `words`.
    pub(crate) fn one_of(&mut self, words: &[&str]) -> Result<&'a str, TextError> {
        self.take(|it| words.contains(&it).then_some(it)).ok_or_else(|| self.unexpected(words))
    }

    /// Checks that all tokens are consumed. Otherwise the error suggests `words` as valid continuations.
    pub(crate) fn end(&self, words: &[&str]) -> Result<(), TextError> {
        if self.peek().is_empty() { Ok(()) } else { Err(self.unexpected(words)) }
    }

    pub(crate) fn expected(&self, what: &str) -> TextError {
        match self.quoted() {
            Some(found) => TextError::new(self.span(), format!("{found:?} is not {what}")),
            None => TextError::new(self.span(), format!("the query ends before {what}")),
        }
    }

    pub(super) fn unexpected(&self, words: &[&str]) -> TextError {
        let all = format!("expected {}", words.iter().map(|it| format!("`{it}`")).join(", "));
        let Some(found) = self.quoted() else {
            return TextError::new(self.span(), "the query ends too early").with_help(all);
        };
        let help = did_you_mean(&similar(&found, words.iter().copied()), &all);
        TextError::new(self.span(), format!("unexpected {found:?} in the query")).with_help(help)
    }

    fn quoted(&self) -> Option<String> {
        Some(self.peek().chars().take(MAX_QUOTED_CHARS).collect())
            .filter(|it: &String| !it.is_empty())
    }
}

fn is_name(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|it| it.is_alphanumeric() || "-_".contains(it))
}

fn digits(text: &str) -> usize {
    text.bytes().take_while(u8::is_ascii_digit).count()
}

/// Returns how many bytes of `rest` continue the word that starts with `first`. `no-op@2` is one token, and `i-1` is
/// two.
fn rest_of_word(first: char, rest: &str) -> usize {
    let neighbours = [first].into_iter().chain(rest.chars()).chain([' ']).tuple_windows();
    let goes_on = |&(before, it, after): &(char, char, char)| match it {
        '-' => before.is_alphabetic() && after.is_alphabetic(),
        '@' => after.is_ascii_digit(),
        _ => it.is_alphanumeric() || it == '_',
    };
    neighbours.take_while(goes_on).map(|(_, it, _)| it.len_utf8()).sum()
}

fn foreign(text: &str, span: Range<usize>) -> TextError {
    let message =
        format!("'{}' is not part of the query language", text[span.clone()].escape_debug());
    TextError::new(span, message)
        .with_help("for example: n1 leads and not n2 term = 1 implies n2 commit <= n1 last")
}
