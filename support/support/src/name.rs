//! Names that people type on a command line: of configurations, scenarios, mutants, situations.

use std::path::Path;

use crate::text::{STDIN, has_extension};

/// What a word on the command line stands for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Meant<'a> {
    /// One of the known names.
    Known(&'a str),
    /// A file.
    File(&'a Path),
    /// Nothing. These names and files are similar.
    Nothing(Vec<String>),
}

/// Returns the known name that a person has typed. Capital letters, blanks around the name, and `_`
/// instead of `-` make no difference.
pub fn find<'a>(typed: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let plain = |name: &str| name.trim().replace('_', "-").to_lowercase();
    let typed = plain(typed);
    known.into_iter().find(|name| plain(name) == typed)
}

/// Decides whether a word is one of the known names, or a TOML file that defines another one. `-` is
/// standard input.
pub fn name_or_file<'a>(
    word: &'a str,
    known: impl IntoIterator<Item = &'a str, IntoIter: Clone>,
) -> Meant<'a> {
    let known = known.into_iter();
    if let Some(name) = known.clone().find(|name| *name == word) {
        return Meant::Known(name);
    }
    let path = Path::new(word);
    if word == STDIN || std::fs::metadata(path).is_ok_and(|found| !found.is_dir()) {
        return Meant::File(path);
    }
    if let Some(name) = find(word, known.clone()) {
        return Meant::Known(name);
    }
    if path.is_dir() {
        // The attempt to read it gives the error that it is a folder.
        return Meant::File(path);
    }
    if word.contains('/') || has_extension(path, "toml") {
        // The file is not there. Its name may be that of something known.
        let stem = path.file_stem().and_then(|stem| find(stem.to_str()?, known));
        return stem.map_or(Meant::File(path), |name| Meant::Nothing(vec![name.to_owned()]));
    }
    let file = format!("{word}.toml");
    let is_there = Path::new(&file).is_file();
    Meant::Nothing(if is_there { vec![file] } else { similar(word, known) })
}

/// The maximum number of similar names to suggest.
const MAX_SIMILAR: usize = 3;

/// Returns the known names that are similar to `name`, the most similar first. The list is empty if
/// no name is similar.
pub fn similar<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    let name = name.to_lowercase();
    let near = |known: &'a str| {
        let lower = known.to_lowercase();
        let distance = strsim::damerau_levenshtein(&name, &lower);
        let longest = name.chars().count().max(lower.chars().count());
        let begins = !name.is_empty() && lower.starts_with(&name);
        (begins || distance <= longest / 3).then_some((distance, known))
    };
    let mut near: Vec<_> = known.into_iter().filter_map(near).collect();
    near.sort_unstable();
    near.into_iter().take(MAX_SIMILAR).map(|(_, name)| name.to_owned()).collect()
}

/// Returns a question about an unknown name, such as `did you mean a, b or c?`. Returns `otherwise`
/// if there are no similar names.
pub fn did_you_mean(similar: &[String], otherwise: &str) -> String {
    match similar {
        [] => otherwise.to_owned(),
        [name] => format!("did you mean {name}?"),
        [names @ .., last] => format!("did you mean {} or {last}?", names.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KNOWN: [&str; 2] = ["election-3", "EL-04"];

    #[test]
    fn a_name_is_known_in_every_usual_spelling() {
        for typed in ["election-3", "Election-3", "election_3", " election-3 "] {
            assert_eq!(find(typed, KNOWN), Some("election-3"), "{typed}");
        }
        assert_eq!(find("el-04", KNOWN), Some("EL-04"));
        assert_eq!(find("election3", KNOWN), None, "that is an error, and not a spelling");
    }

    #[test]
    fn a_word_is_a_file_if_it_is_there_or_looks_like_one() {
        for word in ["-", "my.toml", "my.TOML", "./my", "Cargo.toml", "/dev/null", "src"] {
            assert_eq!(name_or_file(word, KNOWN), Meant::File(Path::new(word)));
        }
        assert_eq!(name_or_file("ELECTION-3", KNOWN), Meant::Known("election-3"));
    }

    #[test]
    fn a_missing_file_and_a_missing_name_suggest_what_is_there() {
        let nothing =
            |names: &[&str]| Meant::Nothing(names.iter().map(ToString::to_string).collect());
        assert_eq!(name_or_file("nowhere/election-3.toml", KNOWN), nothing(&["election-3"]));
        assert_eq!(name_or_file("election-4", KNOWN), nothing(&["election-3"]));
        assert_eq!(name_or_file("Cargo", KNOWN), nothing(&["Cargo.toml"]));
    }

    #[test]
    fn only_similar_names_are_told() {
        let known = ["EL-04", "EL-09", "PE-11", "commit-own-term-only"];
        assert_eq!(similar("el-4", known), ["EL-04"]);
        assert_eq!(similar("EL", known), ["EL-04", "EL-09"]);
        assert_eq!(similar("commit-own-term", known), ["commit-own-term-only"]);
        assert!(similar("XX-99", known).is_empty());
        assert_eq!(did_you_mean(&[], "there is none"), "there is none");
        let three = ["a", "b", "c"].map(str::to_owned);
        assert_eq!(did_you_mean(&three, ""), "did you mean a, b or c?");
        assert_eq!(did_you_mean(&three[..1], ""), "did you mean a?");
    }
}
