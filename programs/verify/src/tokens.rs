//! A minimal Rust tokenizer, used to find number literals, narrow integer types and multiplications in raft-core's
//! source. It skips comments, string literals and character literals.

/// An identifier, a keyword, a number, or a single punctuation character.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Token<'s> {
    pub(crate) text: &'s str,
    /// The token's byte offset in the source.
    pub(crate) place: usize,
}

pub(crate) fn tokens(source: &str) -> Vec<Token<'_>> {
    let (mut all, mut rest) = (Vec::new(), source.trim_start());
    while let Some(first) = rest.chars().next() {
        let length = ignored(rest).unwrap_or_else(|| {
            let word =
                rest.find(|it: char| !it.is_alphanumeric() && it != '_').unwrap_or(rest.len());
            let length = word.max(first.len_utf8());
            all.push(Token { text: &rest[..length], place: source.len() - rest.len() });
            length
        });
        rest = rest[length..].trim_start();
    }
    all
}

/// If `text` starts with a comment, a string literal or a character literal, returns the length of that item in bytes.
fn ignored(text: &str) -> Option<usize> {
    let up_to = |start: usize, end: &str| {
        text[start..].find(end).map_or(text.len(), |it| start + it + end.len())
    };
    let raw = text.strip_prefix("br").or_else(|| text.strip_prefix('r'));
    if let Some(after_r) = raw.filter(|it| it.trim_start_matches('#').starts_with('"')) {
        let hashes = &after_r[..after_r.find('"')?];
        let start = text.len() - after_r.len() + hashes.len() + 1;
        return Some(up_to(start, &format!("\"{hashes}")));
    }
    match text.chars().take(3).collect::<Vec<_>>()[..] {
        ['/', '/', ..] => Some(up_to(2, "\n")),
        ['/', '*', ..] => Some(up_to(2, "*/")),
        ['\'', '\\', escaped] => Some(up_to(2 + escaped.len_utf8(), "'")),
        ['\'', letter, '\''] => Some(2 + letter.len_utf8()),
        ['"', ..] => {
            let mut is_escaped = true;
            let end = text.find(|it| {
                let ends = it == '"' && !is_escaped;
                is_escaped = it == '\\' && !is_escaped;
                ends
            });
            Some(end.map_or(text.len(), |it| it + 1))
        }
        _ => None,
    }
}
