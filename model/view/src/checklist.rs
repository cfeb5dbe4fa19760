//! The one rule for passing. A [`Checklist`] has a [`Case`] for each piece of work, which was either checked or skipped for a
//! reason. The exit code and the reports of a command for machines follow from it, and so does the result of a property test.
//!
//! Invariant: a checklist passes only if everything that was requested has been checked, and nothing that was seen to fail has
//! been left out.

use serde::{Deserialize, Serialize};

use crate::exit_code::Exit;

/// The reason why work was skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Skip {
    /// Nobody asked for it, or the user has left it out.
    NotRequested,
    /// It was requested, but there is nothing to check: it is not implemented, or its steps are impossible.
    NothingToCheck,
    /// It was requested, but the work has not come to an end, or has not begun.
    Unfinished,
    /// It failed when it was tried, and the work went on without it.
    Failed,
}

/// A piece of work and its result: a configuration, a slice, a stage or a finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Case {
    /// Its name. The cases of several shards are one if their names are equal.
    pub name: String,
    #[serde(rename = "exit_code")]
    exit: Exit,
    /// Of two cases with one name and one exit code, that with the lower rank tells more.
    pub rank: u8,
    /// Its result, or the reason why it was skipped, in a line.
    pub message: String,
    /// The report of a case that does not pass.
    pub details: String,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_skipped: bool,
}

impl Case {
    /// Returns work that was done, with its result.
    pub fn checked(name: &str, exit: Exit, message: &str) -> Case {
        let (name, message) = (name.to_owned(), message.to_owned());
        Case { name, exit, rank: 0, message, details: String::new(), is_skipped: false }
    }

    /// Returns work that was not done, or only in part.
    pub fn skipped(name: &str, skip: Skip, reason: &str) -> Case {
        let exit = match skip {
            Skip::NotRequested => Exit::Fine,
            Skip::NothingToCheck => Exit::Vacuous,
            Skip::Unfinished | Skip::Failed => Exit::Incomplete,
        };
        Case { is_skipped: true, ..Case::checked(name, exit, reason) }
    }

    /// Returns requested work that has ended with a failure, has been stopped, or has passed. A failure counts even if the
    /// work was stopped.
    pub fn of_work(name: &str, failure: Option<Exit>, is_finished: bool) -> Case {
        match failure {
            Some(exit) => Case::checked(name, exit, exit.verdict()),
            None if is_finished => Case::checked(name, Exit::Fine, Exit::Fine.verdict()),
            None => Case::skipped(name, Skip::Unfinished, "not finished"),
        }
    }

    /// Adds the report of a case that does not pass.
    #[must_use]
    pub fn with_details(self, details: String) -> Case {
        Case { details, ..self }
    }

    /// Returns the exit code that this case alone would cause.
    pub fn exit(&self) -> Exit {
        self.exit
    }

    /// Returns whether it was not checked in full.
    pub fn is_skipped(&self) -> bool {
        self.is_skipped
    }
}

/// What a command was asked to do, what it has checked, and what it has skipped.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Checklist {
    /// The cases, in the order of the report.
    pub cases: Vec<Case>,
}

impl Checklist {
    /// Returns the worst result of any case. If all cases were skipped, that is at best [`Exit::Vacuous`].
    pub fn exit(&self) -> Exit {
        let worst = self.cases.iter().map(Case::exit).min().unwrap_or(Exit::Fine);
        let is_all_skipped = !self.cases.is_empty() && self.cases.iter().all(Case::is_skipped);
        if is_all_skipped { worst.min(Exit::Vacuous) } else { worst }
    }

    /// Returns the skipped cases. JSON reports list them as `skipped`.
    pub fn skipped(&self) -> Vec<&Case> {
        self.cases.iter().filter(|it| it.is_skipped).collect()
    }

    /// Returns a sentence for each skipped case that keeps the checklist from passing.
    pub fn gaps(&self) -> impl Iterator<Item = String> {
        let gaps = self.cases.iter().filter(|it| it.is_skipped && it.exit != Exit::Fine);
        gaps.map(|it| format!("Not checked: {}: {}.", it.name, it.message.trim_end_matches('.')))
    }
}

impl FromIterator<Case> for Checklist {
    fn from_iter<I: IntoIterator<Item = Case>>(cases: I) -> Checklist {
        Checklist { cases: cases.into_iter().collect() }
    }
}
