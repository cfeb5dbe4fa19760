//! One change of one line of raft-core.

use std::path::Path;

use raft_comparison::{Function, Functions};
use serde::{Deserialize, Serialize};

use crate::repository::CORE;

/// A change, and what came of it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Mutation {
    /// Its name in cargo-mutants: `PATH:LINE:COLUMN: CHANGE`.
    pub(super) name: String,
    /// The file, within the sources of raft-core.
    pub(super) file: String,
    /// The text of the line. Unlike its number, it stays when other lines change.
    pub(super) line: String,
    /// The change in words: `replace > with >= in raise_commit`.
    pub(super) change: String,
    pub(super) outcome: Outcome,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Outcome {
    /// A test fails, or does not end.
    Noticed,
    DoesNotCompile,
    /// No test that was run so far fails.
    Unnoticed,
    /// It is in a function that the comparison does not call, and was not tried.
    Outside,
}

impl Mutation {
    /// Returns the function that it changes; none if it changes a constant.
    pub(super) fn function<'f>(&self, all: &'f Functions) -> Option<&'f Function> {
        let mut place = self.name.split(':');
        let (path, number) = (place.next()?, place.next()?.parse().ok()?);
        all.rust.iter().find(|it| it.file == path && it.lines.contains(&number))
    }

    /// Returns the change of this name; none if it names no line of raft-core.
    pub(super) fn named(root: &Path, name: &str) -> Option<Mutation> {
        let (place, change) = name.split_once(": ")?;
        let mut place = place.split(':');
        let (path, number) = (place.next()?, place.next()?.parse::<usize>().ok()?);
        let text = std::fs::read_to_string(root.join(path)).ok()?;
        Some(Mutation {
            name: name.to_owned(),
            file: path.strip_prefix(CORE)?.to_owned(),
            line: text.lines().nth(number.checked_sub(1)?)?.trim().to_owned(),
            change: change.to_owned(),
            outcome: Outcome::Unnoticed,
        })
    }
}
