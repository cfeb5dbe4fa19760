//! Errors with a position in the text of a query, a scenario or a configuration.

use std::ops::Range;

use toml::Spanned;

/// An error at a position in a text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TextError {
    /// The byte range of the error in the text.
    pub span: Range<usize>,
    /// The error message.
    pub message: String,
    /// Advice on what to write instead.
    pub help: Option<String>,
}

impl TextError {
    /// Creates an error without advice.
    pub fn new(span: Range<usize>, message: impl Into<String>) -> TextError {
        TextError { span, message: message.into(), help: None }
    }

    /// Adds advice.
    pub fn with_help(self, help: impl Into<String>) -> TextError {
        TextError { help: Some(help.into()), ..self }
    }
}

/// Translates an error's span from within a TOML string to the enclosing file. If the string contains escapes, its
/// offsets do not match the file's, so the span covers the whole string.
pub(crate) fn inside(text: &str, value: &Spanned<String>, error: TextError) -> TextError {
    let span = value.span();
    let found = text.get(span.clone()).and_then(|whole| whole.find(value.get_ref().as_str()));
    let span = match found {
        Some(begin) => {
            let begin = span.start + begin;
            begin + error.span.start..begin + error.span.end
        }
        None => span,
    };
    TextError { span, ..error }
}
