//! An invariant or a reachability query of a configuration.

use itertools::Itertools as _;
use raft_trace::ClusterTrace;
use raft_view::protocol::Protocol;
use serde::Serialize;

use super::explanation::Evidence;
use super::formula::{Footprint, Formula};
use super::goals::{Goals, MOST_GOALS};
use super::parser::{CONNECTIVES, Parser};
use super::run_states::RunStates;
use super::vacuity::premises;
use crate::cluster::Cluster;
use crate::mistake::Mistake;

/// What is claimed of a predicate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Kind {
    /// It is true in every reachable state.
    Invariant,
    /// It is true in some reachable state.
    Reachable,
}

/// A claim about the reachable states of a configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Query {
    /// What is claimed.
    pub kind: Kind,
    /// The predicate in one line, with its name if it has one.
    pub text: String,
    /// The name that the text begins with, as in `log-matching: forall ..`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// What is true in the states that decide the claim: for an invariant, its negation.
    #[serde(skip)]
    pub(crate) goal: Formula,
    #[serde(skip)]
    pub(crate) footprint: Footprint,
}

impl Query {
    /// Parses a predicate about a cluster with this many servers. As in a scenario, an invariant may begin with `always` or
    /// `never`, and a reachability query with `can`.
    ///
    /// # Errors
    ///
    /// The first mistake, with its place in the text.
    pub fn parse(kind: Kind, text: &str, servers: u64) -> Result<Query, Mistake> {
        let mut parser = Parser::new(text, servers)?;
        let is_negated = match kind {
            Kind::Invariant => parser.tokens.accept("always") || !parser.tokens.accept("never"),
            Kind::Reachable => {
                parser.tokens.accept("can");
                false
            }
        };
        let formula = parser.whole_predicate()?;
        parser.tokens.end(&CONNECTIVES)?;
        let goal = if is_negated { formula.negated() } else { formula };
        Ok(Query {
            kind,
            text: text.split_whitespace().join(" "),
            name: parser.tokens.name.map(str::to_owned),
            goal,
            footprint: parser.footprint,
        })
    }

    /// If a run ends in a state that violates the invariant or answers the reachability query, returns the values that do so.
    ///
    /// # Panics
    ///
    /// If the query names a server that the run does not have.
    pub fn values_after(
        &self,
        trace: &ClusterTrace,
        protocol: &dyn Protocol,
    ) -> Option<Vec<String>> {
        Some(states(trace, protocol).evidence(&self.goal, trace.actions.len())?.values)
    }

    /// Returns the first step of a run that violates the invariant or answers the reachability query.
    #[doc(hidden)]
    pub fn first_evidence(
        &self,
        trace: &ClusterTrace,
        protocol: &dyn Protocol,
    ) -> Option<Evidence> {
        states(trace, protocol).first_evidence(&self.goal)
    }

    /// Returns the reason why one search cannot check all of these, if there is one.
    pub(crate) fn excess(queries: &[Query]) -> Option<String> {
        let count = queries.len().max(queries.iter().map(|it| it.witnesses().len()).sum());
        if count > MOST_GOALS {
            return Some(format!(
                "one search checks at most {MOST_GOALS} queries and {MOST_GOALS} premises"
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
    }

    pub(crate) fn footprint(queries: &[Query]) -> Footprint {
        let all = || queries.iter().map(|it| &it.footprint);
        Footprint {
            named: all().flat_map(|it| &it.named).copied().collect(),
            aspects: all().flat_map(|it| &it.aspects).copied().collect(),
        }
    }

    fn witnesses(&self) -> Vec<Formula> {
        match self.kind {
            Kind::Invariant => premises(&self.goal).into_iter().map(|(_, it)| it).collect(),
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
