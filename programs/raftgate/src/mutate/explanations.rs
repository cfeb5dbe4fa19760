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
    /// Changes that a test notices, and that give the same answers to the comparison.
    #[serde(default)]
    same_answers: Vec<Explanation>,
    #[serde(skip)]
    for_comparison: bool,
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
    /// Reads the reasons that count for the tests, or for the comparison.
    pub(super) fn read(root: &Path, for_comparison: bool) -> Result<Explanations, Failure> {
        let mut all: Explanations = read_settings(root.join(EXPLANATIONS), parse_toml)?;
        all.same_answers.retain(|_| for_comparison);
        Ok(Explanations { for_comparison, ..all })
    }

    /// Returns the reason why a change is not noticed.
    pub(super) fn of(&self, mutation: &Mutation) -> Option<&str> {
        let found = self
            .harmless
            .iter()
            .chain(&self.same_answers)
            .find(|explanation| explanation.explains(mutation));
        found.map(|explanation| explanation.because.as_str())
    }

    /// Returns the changes whose explanations explain nothing.
    pub(super) fn unused<'a>(&'a self, all: &'a [Mutation]) -> impl Iterator<Item = &'a str> {
        // The comparison has states that no run reaches, so it may notice a harmless change.
        let own = if self.for_comparison { &self.same_answers } else { &self.harmless };
        let unused = own.iter().filter(|it| !all.iter().any(|one| it.explains(one)));
        unused.map(|explanation| explanation.change.as_str())
    }
}
