//! A key for the content of sources. Sources that mean the same to the compiler have the same key:
//! comments and layout make no difference.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use proc_macro2::{Delimiter, TokenStream, TokenTree};
use sha2::{Digest, Sha256};

/// A hash of contents, as 64 hexadecimal digits.
pub(crate) type ContentKey = String;

/// Returns the key of a list of texts.
pub(crate) fn of_texts(texts: impl IntoIterator<Item = impl AsRef<[u8]>>) -> ContentKey {
    let mut hasher = Sha256::new();
    for text in texts {
        hasher.update((text.as_ref().len() as u64).to_le_bytes());
        hasher.update(text);
    }
    hex::encode(hasher.finalize())
}

/// The keys of the files below a root. Each file is read once.
pub(crate) struct FileKeys<'r> {
    root: &'r Path,
    known: BTreeMap<PathBuf, ContentKey>,
}

impl FileKeys<'_> {
    pub(crate) fn below(root: &Path) -> FileKeys<'_> {
        FileKeys { root, known: BTreeMap::new() }
    }

    /// Returns the key of files and folders with everything in them.
    ///
    /// # Errors
    ///
    /// If one of them cannot be read.
    pub(crate) fn of(&mut self, paths: &BTreeSet<PathBuf>) -> io::Result<ContentKey> {
        let mut keys = Vec::new();
        for path in paths {
            for file in files_at(self.root, path)? {
                let key = match self.known.entry(file) {
                    Entry::Occupied(known) => known.into_mut(),
                    Entry::Vacant(new) => {
                        let key = of_file(self.root, new.key())?;
                        new.insert(key)
                    }
                };
                keys.push(key.clone());
            }
        }
        Ok(of_texts(keys))
    }
}

/// Returns a file, or the files below a folder, sorted. Hidden files and what builds write are left out.
pub(crate) fn files_at(root: &Path, path: &Path) -> io::Result<Vec<PathBuf>> {
    let full = root.join(path);
    if !full.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let mut files = Vec::new();
    for entry in std::fs::read_dir(&full).map_err(at(&full))? {
        let name = entry.map_err(at(&full))?.file_name();
        if !name.to_string_lossy().starts_with('.') && name != "target" && name != "__pycache__" {
            files.extend(files_at(root, &path.join(name))?);
        }
    }
    files.sort();
    Ok(files)
}

/// Returns the key of a file's name and meaning.
fn of_file(root: &Path, file: &Path) -> io::Result<ContentKey> {
    let full = root.join(file);
    let content = std::fs::read(&full).map_err(at(&full))?;
    let is_rust = file.extension().is_some_and(|extension| extension == "rs");
    let meaning = is_rust.then(|| without_comments(&content)).flatten().unwrap_or(content);
    Ok(of_texts([file.as_os_str().as_encoded_bytes(), &meaning]))
}

fn at(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("cannot read {}: {error}", path.display()))
}

/// Returns the tokens of a Rust source without comments; none if it is no Rust.
fn without_comments(content: &[u8]) -> Option<Vec<u8>> {
    let text = std::str::from_utf8(content).ok()?;
    let tokens = TokenStream::from_str(text).ok()?;
    let mut out = String::new();
    write_tokens(tokens, &mut out);
    Some(out.into_bytes())
}

/// Writes tokens, each in a line, without the attributes that documentation comments stand for.
fn write_tokens(tokens: TokenStream, out: &mut String) {
    let tokens: Vec<TokenTree> = tokens.into_iter().collect();
    let mut place = 0;
    while place < tokens.len() {
        if let Some(length) = doc_attribute(&tokens[place..]) {
            place += length;
            continue;
        }
        match &tokens[place] {
            TokenTree::Group(group) => {
                let (open, close) = match group.delimiter() {
                    Delimiter::Parenthesis => ("(", ")"),
                    Delimiter::Brace => ("{", "}"),
                    Delimiter::Bracket => ("[", "]"),
                    Delimiter::None => ("", ""),
                };
                out.push_str(open);
                out.push('\n');
                write_tokens(group.stream(), out);
                out.push_str(close);
            }
            token => out.push_str(&token.to_string()),
        }
        out.push('\n');
        place += 1;
    }
}

/// Returns the number of tokens of a documentation comment at the beginning of a list: `#[doc = ".."]`
/// or `#![doc = ".."]`.
fn doc_attribute(tokens: &[TokenTree]) -> Option<usize> {
    let is = |place: usize, sign: char| matches!(tokens.get(place), Some(TokenTree::Punct(punct)) if punct.as_char() == sign);
    let length = if is(0, '#') && is(1, '!') { 3 } else { 2 };
    let Some(TokenTree::Group(group)) = tokens.get(length - 1).filter(|_| is(0, '#')) else {
        return None;
    };
    let mut inner = group.stream().into_iter();
    let is_doc = matches!(inner.next(), Some(TokenTree::Ident(name)) if name == "doc");
    let is_text = matches!(inner.next(), Some(TokenTree::Punct(punct)) if punct.as_char() == '=');
    let is_literal = matches!(inner.next(), Some(TokenTree::Literal(_)));
    (is_doc && is_text && is_literal && inner.next().is_none()).then_some(length)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(files: &[(&str, &str)]) -> ContentKey {
        let folder = tempfile::tempdir().expect("a folder");
        for (name, text) in files {
            let path = folder.path().join("src").join(name);
            std::fs::create_dir_all(path.parent().expect("a folder")).expect("it can be made");
            std::fs::write(path, text).expect("it can be written");
        }
        FileKeys::below(folder.path()).of(&["src".into()].into()).expect("it can be read")
    }

    #[test]
    fn comments_and_layout_make_no_difference() {
        let plain = key(&[("a.rs", "fn a(x: u8) -> bool { x > 1 }")]);
        let commented = "//! A module.\n/// A function.\nfn a(x: u8)\n-> bool { // why\n x > 1 }\n";
        assert_eq!(key(&[("a.rs", commented)]), plain);
        assert_ne!(key(&[("a.rs", "fn a(x: u8) -> bool { x > 2 }")]), plain);
        assert_ne!(key(&[("a.rs", "fn a(x: u8) -> bool { x >= 1 }")]), plain);
    }

    #[test]
    fn other_attributes_and_texts_count() {
        let with = |text: &str| key(&[("a.rs", text)]);
        assert_ne!(with("#[cfg(test)] fn a() {}"), with("fn a() {}"));
        assert_ne!(with("#[doc(hidden)] fn a() {}"), with("fn a() {}"));
        assert_ne!(with("fn a() { b(\"// x\") }"), with("fn a() { b(\"// y\") }"));
    }

    #[test]
    fn names_and_places_of_files_count() {
        let one = key(&[("a.rs", "fn a() {}"), ("b/c.toml", "x = 1")]);
        assert_ne!(key(&[("a.rs", "fn a() {}"), ("b/d.toml", "x = 1")]), one);
        assert_ne!(key(&[("a.rs", "fn a() {}"), ("b/c.toml", "x = 2")]), one);
        assert_eq!(key(&[("b/c.toml", "x = 1"), ("a.rs", "fn  a() {}")]), one);
    }

    #[test]
    fn a_file_that_is_no_rust_counts_as_it_is() {
        assert_ne!(key(&[("a.rs", "fn a( // x")]), key(&[("a.rs", "fn a( // y")]));
    }

    #[test]
    fn a_file_that_does_not_exist_is_an_error() {
        let error = FileKeys::below(Path::new("/nowhere")).of(&["src".into()].into());
        assert!(error.expect_err("an error").to_string().contains("/nowhere/src"));
    }
}
