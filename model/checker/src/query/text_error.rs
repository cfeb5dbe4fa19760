//! Mistakes in the text of a query, a scenario or a configuration.

use std::ops::Range;

use toml::Spanned;

/// A mistake at a place of a text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mistake {
    /// The place in the text, in bytes.
    pub span: Range<usize>,
    /// The mistake.
    pub message: String,
    /// Advice on what to write instead.
    pub help: Option<String>,
}

impl Mistake {
    /// Makes a mistake without advice.
    pub fn new(span: Range<usize>, message: impl Into<String>) -> Mistake {
        Mistake { span, message: message.into(), help: None }
    }

    /// Adds advice.
    pub fn with_help(self, help: impl Into<String>) -> Mistake {
        Mistake { help: Some(help.into()), ..self }
    }
}

/// Moves a mistake in a value to its place in the file. The value begins after its quotes, unless it
/// has escapes; then the whole value is the place.
pub(crate) fn inside(text: &str, value: &Spanned<String>, mistake: Mistake) -> Mistake {
    let span = value.span();
    let found = text.get(span.clone()).and_then(|whole| whole.find(value.get_ref().as_str()));
    let span = match found {
        Some(begin) => {
            let begin = span.start + begin;
            begin + mistake.span.start..begin + mistake.span.end
        }
        None => span,
    };
    Mistake { span, ..mistake }
}
