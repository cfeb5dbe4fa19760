//! The reasons why no test can notice some changes: `specs/mutations.toml`.

use std::path::Path;

use serde::Deserialize;

use super::mutation::{Mutation, Outcome};
use crate::failure::Failure;
use crate::files::{parse_toml, read_settings};

/// The file's place below the root of the repository.
pub(super) const EXPLANATIONS: &str = "specs/mutations.toml";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Explanations {
    #[serde(default)]
    harmless: Vec<Explanation>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Explanation {
    change: String,
    line: String,
    because: String,
}

impl Explanation {
    fn explains(&self, mutation: &Mutation) -> bool {
        mutation.outcome == Outcome::Unnoticed
            && mutation.change == self.change
            && mutation.line == self.line
    }
}

impl Explanations {
    pub(super) fn read(root: &Path) -> Result<Explanations, Failure> {
        read_settings(root.join(EXPLANATIONS), parse_toml)
    }

    /// Returns the reason why a change is not noticed.
    pub(super) fn of(&self, mutation: &Mutation) -> Option<&str> {
        let found = self.harmless.iter().find(|explanation| explanation.explains(mutation));
        found.map(|explanation| explanation.because.as_str())
    }

    /// Returns the changes whose explanations explain nothing.
    pub(super) fn unused<'a>(&'a self, all: &'a [Mutation]) -> impl Iterator<Item = &'a str> {
        let unused = self.harmless.iter().filter(|it| !all.iter().any(|one| it.explains(one)));
        unused.map(|explanation| explanation.change.as_str())
    }
}
