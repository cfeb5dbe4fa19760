//! Parses the header of a Go file: its package name and its imports.

use std::ops::Range;

use itertools::Itertools as _;

/// The package clause and the imports of a Go file.
pub(crate) struct GoHeader<'t> {
    text: &'t str,
    pub(crate) package: &'t str,
    /// The byte ranges of the import paths, without their quotes.
    imports: Vec<Range<usize>>,
}

impl<'t> GoHeader<'t> {
    pub(crate) fn of(text: &'t str) -> GoHeader<'t> {
        let mut tokens = std::iter::successors(token(text, 0), |last| token(text, last.end));
        let package = tokens.nth(1).map_or("", |name| &text[name]);
        let imports = tokens
            .take_while(|it| !["func", "type", "var", "const"].contains(&&text[it.clone()]))
            .filter(|it| text[it.clone()].starts_with(QUOTES))
            .map(|it| it.start + 1..it.end - 1);
        GoHeader { text, package, imports: imports.collect() }
    }

    pub(crate) fn imports(&self) -> impl Iterator<Item = &'t str> + use<'t> {
        let text = self.text;
        self.imports.iter().map(|place| &text[place.clone()]).collect_vec().into_iter()
    }

    /// Returns the file with some of its imports replaced.
    pub(crate) fn with_imports(&self, mut replace: impl FnMut(&str) -> Option<String>) -> String {
        let mut text = self.text.to_owned();
        for place in self.imports.iter().rev() {
            if let Some(new) = replace(&self.text[place.clone()]) {
                text.replace_range(place.clone(), &new);
            }
        }
        text
    }
}

const QUOTES: [char; 2] = ['"', '`'];

/// Returns the byte range of the next word or string literal, skipping comments.
fn token(text: &str, mut from: usize) -> Option<Range<usize>> {
    let is_of_a_word = |letter: char| letter.is_alphanumeric() || letter == '_';
    loop {
        let rest = &text[from..];
        let first = rest.chars().next()?;
        if QUOTES.contains(&first) {
            return Some(from..from + rest[1..].find(first)? + 2);
        } else if is_of_a_word(first) {
            return Some(from..from + rest.find(|it| !is_of_a_word(it)).unwrap_or(rest.len()));
        }
        from += match rest.get(..2) {
            Some("//") => rest.find('\n')?,
            Some("/*") => rest[2..].find("*/")? + 4,
            _ => first.len_utf8(),
        };
    }
}

#[cfg(test)]
mod tests {
    use super::GoHeader;

    #[test]
    fn only_imports_are_replaced_however_they_are_written() {
        let file = |it| {
            format!(
                "\u{feff}/*\npackage x \"a\"\nfunc */ package p; import `{it}`\r\nimport (\n\t// \"a\"\n\
                 variable \"{it}\"; . \"{it}\")\nvar x = \"a\"\n"
            )
        };
        let text = file("a");
        assert_eq!(GoHeader::of(&text).package, "p");
        assert_eq!(GoHeader::of(&text).with_imports(|_| Some("bb".to_owned())), file("bb"));
    }

    #[test]
    fn a_file_that_breaks_off_has_the_imports_before_that() {
        for end in ["\"", "/*", "//", "/", "`é"] {
            let text = format!("package p\nimport \"a\"\nimport {end}");
            assert_eq!(GoHeader::of(&text).imports().collect::<Vec<_>>(), ["a"]);
        }
    }
}
