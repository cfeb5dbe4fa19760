//! The counterexamples that are kept as regression tests. Each is replayed [leniently](super::lenient), so it fails
//! with its bug and passes with the fix.

use std::path::{Path, PathBuf};
use std::{fmt, io};

use raft_explore::MAX_SERVERS;
use raft_support::printable::printable_line;
use raft_support::text;
use raft_trace::{Action, ClusterTrace, LassoMarks, Settings, Subject, TraceError};
use raft_view::properties::{Property, PropertySet};
use raft_view::protocol::Protocol;

use super::lasso::Lasso;
use super::lenient::{Test, Violation};
use super::trace_file;
use crate::fair_runs::Fairness;
use crate::query::Query;

/// The folder of the counterexamples, relative to the root of the repository.
pub const FOLDER: &str = "specs/corpus/counterexamples";

/// The extension of a trace.
pub const EXTENSION: &str = "jsonl";

/// A trace, with the invariant or liveness property that it was found for.
#[derive(Clone)]
pub struct Counterexample {
    trace: ClusterTrace,
    subject: Subject,
    invariant: Option<Query>,
}

/// The reason why a file is not a counterexample.
#[derive(Debug, thiserror::Error)]
pub enum CorpusError {
    #[error(transparent)]
    Trace(#[from] TraceError),
    #[error("a trace needs 1 to {MAX_SERVERS} servers, of which at least one is not a spare")]
    Servers,
    #[error("the trace's invariant is not valid: {0}")]
    Invariant(String),
}

/// A violation that occurred again when a counterexample was replayed.
#[derive(Debug)]
pub struct Recurrence {
    /// The name of a built-in property, or the invariant in backticks.
    pub violated: String,
    /// The actions that were executed, up to the violation.
    pub trace: ClusterTrace,
}

impl fmt::Display for Recurrence {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} is violated at step {}", self.violated, self.trace.actions.len())
    }
}

fn in_backticks(query: &Query) -> String {
    format!("`{}`", printable_line(&query.text))
}

/// Returns the paths of the traces in a folder, sorted.
pub fn paths(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = std::fs::read_dir(folder)?.map(|entry| Ok(entry?.path()));
    let mut paths = entries.collect::<io::Result<Vec<_>>>()?;
    paths.retain(|path| text::has_extension(path, EXTENSION));
    paths.sort();
    Ok(paths)
}

impl Counterexample {
    pub fn read(path: &Path) -> Result<Counterexample, CorpusError> {
        Counterexample::parse(&text::read(path).map_err(TraceError::from)?)
    }

    pub fn parse(text: &str) -> Result<Counterexample, CorpusError> {
        let (trace, subject) = (trace_file::parse(text)?, Subject::of(text).unwrap_or_default());
        let servers = trace.settings.servers;
        if servers > MAX_SERVERS as u64 || trace.settings.spares >= servers {
            return Err(CorpusError::Servers);
        }
        let invariant =
            Query::of_subject(&subject).map(|(kind, text)| Query::parse(kind, text, servers));
        let invariant = invariant.transpose().map_err(|it| CorpusError::Invariant(it.message))?;
        Ok(Counterexample { trace, subject, invariant })
    }

    /// Returns the id of the mutant that the counterexample was found with, if any.
    pub fn mutant(&self) -> Option<&str> {
        self.subject.mutant.as_deref()
    }

    /// Leaves out the properties that a configuration with these settings does, if that has the same variant of Raft.
    pub fn adopt_except(&mut self, settings: &Settings) {
        if self.trace.settings.variant == settings.variant {
            self.trace.settings.except.extend(settings.except);
        }
    }

    /// Returns whether none of its steps is possible any more, so that it tests nothing.
    pub fn is_dead(&self, protocol: &dyn Protocol) -> bool {
        !self.trace.actions.is_empty() && self.run(protocol).actions.is_empty()
    }

    /// Replays the counterexample leniently under a protocol, and returns the actions that were executed, up to the
    /// first violation of a built-in property.
    pub fn run(&self, protocol: &dyn Protocol) -> ClusterTrace {
        let ClusterTrace { settings, about, actions } = &self.trace;
        self.test(protocol).run_actions(settings, actions).trace(about.clone())
    }

    /// Returns the test of the built-in properties. A configuration has to ask for those about recovery, so a trace that is
    /// known to be about something else is not checked against them.
    fn test<'a>(&self, protocol: &'a dyn Protocol) -> Test<'a> {
        let words = || self.trace.about.split([' ', ',']);
        let is_named = |property: &Property| words().any(|word| word == property.name());
        let named: PropertySet = Property::ALL.into_iter().filter(is_named).collect();
        let is_known = !named.is_empty() || self.invariant.is_some();
        let optional =
            [Property::CanRecover, Property::RecoversOnAnyGraph].into_iter().filter(|_| is_known);
        Test {
            skipped_recoveries: optional.collect::<PropertySet>().without(named),
            ..Test::of(protocol)
        }
    }

    /// Searches the fair runs after the stem of a lasso again, under the weakest settings that show its kind of violation.
    fn recurrence_of_lasso(
        &self,
        marks: LassoMarks,
        protocol: &dyn Protocol,
    ) -> Option<Recurrence> {
        let ClusterTrace { settings, about, actions } = &self.trace;
        let stem = actions.get(..marks.faults_end)?;
        let trace = self.test(protocol).run_actions(settings, stem).trace(about.clone());
        let crashes = actions.iter().filter(|it| matches!(it, Action::Crash { .. })).count();
        let restarts = actions.iter().filter(|it| matches!(it, Action::Restart { .. })).count();
        let (all_up, every_run) = (crashes == restarts, marks.can_leave);
        let fairness = Fairness {
            all_up,
            every_run,
            probability_1: !every_run,
            ..Fairness::for_one_run(settings)
        };
        Lasso::find(&trace, self.invariant.as_ref(), protocol, fairness)
            .filter(|it| it.marks.is_violation)?;
        let violated = self
            .invariant
            .as_ref()
            .map_or_else(|| Property::CanRecover.name().to_owned(), in_backticks);
        Some(Recurrence { violated, trace })
    }

    /// Serializes the counterexample as a trace file.
    pub fn to_bytes(&self) -> Vec<u8> {
        trace_file::to_bytes(&self.trace, self.subject.clone())
    }

    /// Replays the counterexample, and returns the first violation of its invariant or of a built-in property.
    pub fn recurrence(&self, protocol: &dyn Protocol) -> Option<Recurrence> {
        let is_checked =
            self.invariant.is_some() || !self.trace.settings.except.contains(Property::CanRecover);
        let lasso = self.subject.lasso.filter(|_| is_checked);
        if let Some(recurrence) = lasso.and_then(|it| self.recurrence_of_lasso(it, protocol)) {
            return Some(recurrence);
        }
        let run = self.test(protocol).run_actions(&self.trace.settings, &self.trace.actions);
        let trace = run.trace(self.trace.about.clone());
        let of_invariant =
            self.invariant.as_ref().filter(|_| self.subject.lasso.is_none()).and_then(
                |invariant| {
                    let steps = invariant.first_evidence(&trace, protocol)?.step;
                    let trace =
                        ClusterTrace { actions: trace.actions[..steps].to_vec(), ..trace.clone() };
                    Some(Recurrence { violated: in_backticks(invariant), trace })
                },
            );
        of_invariant.or(match run.violation {
            Some(Violation::Property(it)) => {
                Some(Recurrence { violated: it.name().to_owned(), trace })
            }
            _ => None,
        })
    }
}
