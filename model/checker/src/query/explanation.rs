//! Explains a counterexample by collecting the values that make a formula true or false in a state. Each value is
//! written as a predicate of the query language that is true in that state.

use itertools::Itertools as _;
use raft_core::{Index, NodeId};
use raft_view::notation::describe_entry;

use super::evaluation::State;
use super::formula::{
    Domain, Field, Formula, MemberKind, Number, Operand, Place, Quantifier, Sequence, Server,
    Status, Variable,
};

/// The maximum number of values in one explanation.
const MAX_VALUES: usize = 16;

/// The step at which a run violates an invariant or satisfies a reachability query, and the values responsible.
#[derive(Clone, Debug)]
pub struct Evidence {
    /// The number of steps before the deciding state.
    pub step: usize,
    /// Facts such as `s = n2` and `n2 commit = 1`.
    pub values: Vec<String>,
    /// The log positions that the query reads in that state, whether or not they hold an entry.
    pub entries: Vec<(NodeId, Index)>,
}

pub(super) fn evidence(state: State<'_>, formula: &Formula, step: usize) -> Evidence {
    let mut explanation = Explanation { state, facts: Vec::new(), entries: Vec::new() };
    explanation.formula(formula);
    Evidence {
        step,
        values: explanation.facts.into_iter().unique().take(MAX_VALUES).collect(),
        entries: explanation.entries.into_iter().unique().collect(),
    }
}

/// Formats a variable's current value, such as `s = n2`. Returns `None` for an anonymous variable.
pub(super) fn binding(state: &State<'_>, variable: &Variable) -> Option<String> {
    let value = match variable.domain {
        Domain::Servers => state.id(Server::variable(variable.slot)).to_string(),
        Domain::Indexes { .. } | Domain::Terms => state.variables[variable.slot].to_string(),
    };
    (!variable.name.is_empty()).then(|| format!("{} = {value}", variable.name))
}

struct Explanation<'s> {
    state: State<'s>,
    facts: Vec<String>,
    entries: Vec<(NodeId, Index)>,
}

impl Explanation<'_> {
    fn formula(&mut self, formula: &Formula) {
        let holds = self.state.satisfies(formula);
        match formula {
            Formula::Step(inner) | Formula::Not(inner) => self.formula(inner),
            Formula::And(parts) | Formula::Or(parts) => {
                for part in parts {
                    if self.state.satisfies(part) == holds {
                        self.formula(part);
                    }
                }
            }
            Formula::Implies(parts, _) => parts.iter().for_each(|it| self.formula(it)),
            Formula::Quantified(quantifier, variable, body) => {
                let one_suffices =
                    *quantifier == if holds { Quantifier::Any } else { Quantifier::All };
                for value in self.state.domain(variable.domain) {
                    self.state.variables[variable.slot] = value;
                    if !one_suffices {
                        self.formula(body);
                    } else if self.state.satisfies(body) == holds {
                        self.facts.extend(binding(&self.state, variable));
                        return self.formula(body);
                    }
                }
            }
            _ => self.atom(formula, holds),
        }
    }

    fn atom(&mut self, atom: &Formula, holds: bool) {
        let not = if holds { "" } else { "not " };
        match atom {
            Formula::Is(server, status, term) => {
                self.status(*server, *status);
                if let Some(term) = term {
                    self.number(&Number::Of(*server, Field::Term));
                    self.number(term);
                }
            }
            Formula::Member(server, kind, other) => {
                let kind = if *kind == MemberKind::Voter { "voter" } else { "learner" };
                self.facts.push(format!(
                    "{} is {not}{kind} in {}",
                    self.state.id(*server),
                    self.name(*other)
                ));
            }
            Formula::VotedFor(server, _) => {
                let vote =
                    self.state.vote(*server).map_or("nobody".to_owned(), |it| it.to_string());
                self.facts.push(format!("{} voted for {vote}", self.name(*server)));
            }
            Formula::Numbers(a, _, b) => {
                self.number(a);
                self.number(b);
            }
            Formula::Entries(a, _, Operand::At(b)) => {
                self.entry(a);
                self.entry(b);
            }
            Formula::Filled(place) | Formula::OfKind(place, _) | Formula::Entries(place, ..) => {
                self.entry(place);
            }
            Formula::ReadServed => self.facts.push(format!("{not}read served")),
            Formula::StaleReadServed => self.facts.push(format!("{not}stale read served")),
            _ => {}
        }
    }

    fn name(&self, server: Server) -> String {
        let old = if server.is_old { "old " } else { "" };
        let disk = if server.is_disk { " disk" } else { "" };
        format!("{old}{}{disk}", self.state.id(server))
    }

    fn status(&mut self, server: Server, status: Status) {
        let not = if self.state.has_status(server, status) { "" } else { "not " };
        self.facts.push(format!("{} is {not}{status:?}", self.name(server)).to_lowercase());
    }

    fn number(&mut self, number: &Number) {
        let (server, name) = match number {
            Number::Literal(_) | Number::Variable(_) => return,
            Number::Plus(inner, _) => return self.number(inner),
            Number::TermAt(server, index) => {
                let Some(index) = self.index(Some(*server), index) else { return };
                (server, format!("term at {index}"))
            }
            Number::Of(server, Field::Match(other)) => {
                (server, format!("match {}", self.state.id(*other)))
            }
            Number::Of(server, Field::Next(other)) => {
                (server, format!("next {}", self.state.id(*other)))
            }
            Number::Of(server, field) => (server, format!("{field:?}").to_lowercase()),
        };
        // Say that the server is down, since that explains why a volatile value has dropped to zero.
        if !server.is_disk && self.state.has_status(*server, Status::Down) {
            self.status(*server, Status::Down);
        }
        let value = self.state.number(number).map_or("nothing".to_owned(), |it| it.to_string());
        self.facts.push(format!("{} {name} = {value}", self.name(*server)));
    }

    /// Explains an index expression, and records the log position that it refers to. Returns `None` if its value is
    /// undefined or below 1.
    fn index(&mut self, server: Option<Server>, index: &Number) -> Option<Index> {
        self.number(index);
        let index =
            u64::try_from(self.state.number(index)?).ok().filter(|it| *it > 0).map(Index)?;
        self.entries.extend(server.map(|it| (self.state.id(it), index)));
        Some(index)
    }

    fn entry(&mut self, place: &Place) {
        let (server, word) = match place.0 {
            Sequence::Log(server) => (Some(server), "at"),
            Sequence::Committed(server) => (Some(server), "committed"),
            Sequence::Applied(server) => (Some(server), "applied"),
            Sequence::Decided => (None, "committed"),
            Sequence::OldDecided => (None, "old committed"),
        };
        let Some(index) = self.index(server, &place.1) else { return };
        let server = server.map_or_default(|it| self.name(it) + " ");
        let entry = self.state.entry(place).map_or("nothing".to_owned(), describe_entry);
        self.facts.push(format!("{server}{word} {index} = {entry}"));
    }
}
