//! [`Query`]: a parsed invariant, reachability query or liveness property, and its translation into the goals of a
//! search.

use std::collections::BTreeSet;

use itertools::Itertools as _;
use raft_trace::{ClusterTrace, Subject};
use raft_view::protocol::Protocol;
use serde::Serialize;

use super::explanation::Evidence;
use super::footprint::Footprint;
use super::formula::{Formula, Liveness};
use super::goals::{Goals, MAX_GOALS};
use super::liveness::Future;
use super::parser::{CONNECTIVES, Parser};
use super::run_states::RunStates;
use super::vacuity::premises;
use crate::cluster::Cluster;
use crate::fair_runs::{FairRuns, Fairness};
use crate::query::text_error::TextError;

/// The kind of claim that a query makes about its predicate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Kind {
    /// The predicate is true in every reachable state.
    Invariant,
    /// The predicate is true in some reachable state.
    Reachable,
    /// `eventually Q`, or `P leads to Q`: once the faults stop, `Q` becomes true.
    Liveness,
}

/// A claim about the reachable states of a configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Query {
    /// The kind of claim.
    pub kind: Kind,
    /// The predicate in one line, with its name if it has one.
    pub text: String,
    /// The name that the text begins with, as in `log-matching: forall ..`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The formula that a search looks for: the negation of an invariant, or the predicate of a reachability query. For
    /// a liveness property, it is true in the states where the trigger is true and the response is not.
    #[serde(skip)]
    pub(crate) goal: Formula,
    #[serde(skip)]
    pub(crate) liveness: Option<Liveness>,
    /// Warnings about states that a quantifier's range leaves out.
    #[serde(skip)]
    pub(crate) blind_spots: BTreeSet<String>,
}

impl Query {
    /// Parses a predicate about a cluster with this many servers. As in a scenario, an invariant may begin with `always` or
    /// `never`, and a reachability query with `can`.
    ///
    /// # Errors
    ///
    /// The first error, with its position in the text.
    pub fn parse(kind: Kind, text: &str, servers: u64) -> Result<Query, TextError> {
        let mut parser = Parser::new(text, servers)?;
        let mut liveness = None;
        let goal = match kind {
            Kind::Invariant if parser.tokens.accept("never") => parser.whole_predicate()?,
            Kind::Invariant => {
                parser.tokens.accept("always");
                parser.whole_predicate()?.negated()
            }
            Kind::Reachable => {
                parser.tokens.accept("can");
                parser.whole_predicate()?
            }
            Kind::Liveness => {
                let (property, nothing_waits) = parser.liveness()?;
                liveness = Some(property);
                nothing_waits.negated()
            }
        };
        parser.tokens.end(&CONNECTIVES)?;
        Ok(Query {
            kind,
            text: text.split_whitespace().join(" "),
            name: parser.tokens.name.map(str::to_owned),
            goal,
            liveness,
            blind_spots: parser.blind_spots,
        })
    }

    /// If a run ends in a state that violates the invariant or satisfies the reachability query, returns the values
    /// responsible. For a liveness property, returns the values in the first state that violates it.
    ///
    /// # Panics
    ///
    /// If the query names a server that the run does not have.
    pub fn values_after(
        &self,
        trace: &ClusterTrace,
        protocol: &dyn Protocol,
    ) -> Option<Vec<String>> {
        let evidence = match self.kind {
            Kind::Liveness => self.first_evidence(trace, protocol),
            _ => states(trace, protocol).evidence(&self.goal, trace.actions.len()),
        };
        Some(evidence?.values)
    }

    /// Returns the evidence for the first step of a run that violates the invariant or liveness property, or that
    /// satisfies the reachability query.
    #[doc(hidden)]
    pub fn first_evidence(
        &self,
        trace: &ClusterTrace,
        protocol: &dyn Protocol,
    ) -> Option<Evidence> {
        let (settings, runs) =
            (&trace.settings, &FairRuns::of_one_run(Fairness::for_one_run(&trace.settings)));
        self.first_evidence_in(trace, Future { settings, protocol, runs, every_run: false })
    }

    /// Like [`first_evidence`](Query::first_evidence), but judges a liveness property in the given graph of fair runs.
    pub(crate) fn first_evidence_in(
        &self,
        trace: &ClusterTrace,
        future: Future<'_>,
    ) -> Option<Evidence> {
        let states = states(trace, future.protocol);
        match &self.liveness {
            Some(liveness) => states.first_stall(liveness, future),
            None => states.first_evidence(&self.goal),
        }
    }

    /// Returns the record of this query that is stored in a counterexample's trace.
    #[doc(hidden)]
    pub fn subject(&self) -> Subject {
        let (mut subject, text) =
            (Subject::default(), |kind| (self.kind == kind).then(|| self.text.clone()));
        (subject.invariant, subject.liveness) = (text(Kind::Invariant), text(Kind::Liveness));
        subject
    }

    /// Returns the kind and the text of the query that a trace is a counterexample to.
    #[doc(hidden)]
    pub fn of_subject(subject: &Subject) -> Option<(Kind, &str)> {
        let liveness = || Some((Kind::Liveness, subject.liveness.as_deref()?));
        subject.invariant.as_deref().map(|it| (Kind::Invariant, it)).or_else(liveness)
    }

    /// Returns an error message if one search cannot check all these queries: there are too many, or two share a name.
    pub(crate) fn excess(queries: &[Query], checks_recovery: bool) -> Option<String> {
        // The outcomes of fair runs take the two highest bits of the premises.
        let has_liveness = checks_recovery || queries.iter().any(|it| it.liveness.is_some());
        let max_premises = MAX_GOALS - 2 * usize::from(has_liveness);
        if queries.len() > MAX_GOALS
            || queries.iter().map(|it| it.witnesses().len()).sum::<usize>() > max_premises
        {
            return Some(format!(
                "one search checks at most {MAX_GOALS} queries and {max_premises} premises"
            ));
        }
        let name = queries.iter().filter_map(|it| it.name.as_ref()).duplicates().next()?;
        Some(format!("two queries are named {name}"))
    }

    pub(crate) fn goals(queries: &[Query]) -> Goals {
        let invariants = queries.iter().filter(|it| it.kind == Kind::Invariant);
        Goals::new(
            invariants.map(|it| it.goal.clone()).collect(),
            queries.iter().flat_map(Query::witnesses).collect(),
        )
        .with_liveness(Query::all_liveness(queries))
    }

    pub(crate) fn all_liveness(queries: &[Query]) -> Vec<Liveness> {
        queries.iter().filter_map(|it| it.liveness.clone()).collect()
    }

    pub(crate) fn footprint<'a>(queries: impl IntoIterator<Item = &'a Query>) -> Footprint {
        Footprint::of(queries.into_iter().map(|it| &it.goal))
    }

    /// Returns the formulas that some state must satisfy, or else the query is vacuous.
    pub(crate) fn witnesses(&self) -> Vec<Formula> {
        match self.kind {
            Kind::Invariant | Kind::Liveness => {
                premises(&self.goal).into_iter().map(|(_, it)| it).collect()
            }
            Kind::Reachable => vec![self.goal.clone()],
        }
    }
}

fn states(
    ClusterTrace { settings, actions, .. }: &ClusterTrace,
    protocol: &dyn Protocol,
) -> RunStates {
    RunStates::of(Cluster::boot(settings, protocol), settings, protocol, actions)
}
