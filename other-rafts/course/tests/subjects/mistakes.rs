//! The injected bugs of `mistakes.toml`, for the tests of this crate and for those of `raftcheck lab`.

use std::collections::BTreeMap;

use serde::Deserialize;

/// The file's first lines describe the fields.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Bug {
    like: Option<String>,
    edits: Vec<[String; 2]>,
    file: Option<String>,
    pub(crate) stage: String,
    #[serde(rename = "in")]
    functions: Vec<String>,
    says: Option<String>,
}

pub(crate) fn mistakes() -> BTreeMap<String, Bug> {
    toml::from_str(include_str!("mistakes.toml")).expect("the mistakes are well-formed")
}

impl Bug {
    /// Returns the files of the package that have the bug, from the right `raft.go`.
    pub(crate) fn files(&self, right: &str) -> Vec<(&'static str, String)> {
        let earlier = self.like.iter().flat_map(|name| mistakes().remove(name).unwrap().edits);
        let text = earlier.chain(self.edits.clone()).fold(right.to_owned(), |text, [old, new]| {
            assert!(text.contains(&old), "raft.go has no {old:?}");
            text.replace(&old, &new)
        });
        let more = self.file.iter().map(|code| ("more.go", format!("package raft\n{code}")));
        more.chain([("raft.go", text)]).collect()
    }

    /// Returns what is wrong with a report of the bug.
    pub(crate) fn complaint(&self, report: &str) -> Option<String> {
        let report = itertools::join(report.split_whitespace(), " ");
        if let Some(words) = self.says.as_ref().filter(|it| !report.contains(*it)) {
            return Some(format!("no {words:?} in: {report}"));
        }
        // A place ends with its last frame.
        let end = |rest: &str| ["):", ").", ". "].iter().filter_map(|it| rest.find(it)).min();
        let mut places = report.split("Look at ").skip(1).map(|it| &it[..end(it).unwrap_or(0)]);
        let is_named = |word: &str| self.functions.iter().any(|it| it == word);
        let wrong = places.find(|place| !place.split([' ', '.']).any(is_named))?;
        Some(format!("\"Look at {wrong}\" is on right code: {report}"))
    }
}
