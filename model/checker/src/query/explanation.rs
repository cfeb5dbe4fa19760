//! The values that make a formula true or false in a state.

use itertools::Itertools as _;
use raft_view::notation::describe_entry;

use super::evaluation::State;
use super::formula::{
    Domain, Field, Formula, Number, Operand, Place, Quantifier, Seat, Sequence, Server, Status,
};

/// The most values that are shown.
const MOST_VALUES: usize = 16;

/// Returns facts such as `s = n2` and `n2 commit = 1`.
pub(super) fn values(state: State<'_>, formula: &Formula) -> Vec<String> {
    let mut explanation = Explanation { state, facts: Vec::new() };
    explanation.formula(formula);
    explanation.facts.into_iter().unique().take(MOST_VALUES).collect()
}

struct Explanation<'s> {
    state: State<'s>,
    facts: Vec<String>,
}

impl Explanation<'_> {
    fn formula(&mut self, formula: &Formula) {
        let holds = self.state.satisfies(formula);
        match formula {
            Formula::Not(inner) => self.formula(inner),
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
                        let value = match variable.domain {
                            Domain::Servers => {
                                self.state.id(Server::Variable(variable.slot)).to_string()
                            }
                            Domain::Indexes => value.to_string(),
                        };
                        self.facts.extend(
                            (!variable.name.is_empty())
                                .then(|| format!("{} = {value}", variable.name)),
                        );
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
            Formula::Member(server, seat, other) => {
                let seat = if *seat == Seat::Voter { "voter" } else { "learner" };
                self.facts.push(format!(
                    "{} is {not}{seat} in {}",
                    self.state.id(*server),
                    self.state.id(*other)
                ));
            }
            Formula::VotedFor(server, _) => {
                let vote =
                    self.state.vote(*server).map_or("nobody".to_owned(), |it| it.to_string());
                self.facts.push(format!("{} voted for {vote}", self.state.id(*server)));
            }
            Formula::Numbers(a, _, b) => {
                self.number(a);
                self.number(b);
            }
            Formula::Entries(a, _, Operand::At(b)) => {
                self.entry(a);
                self.entry(b);
            }
            Formula::Filled(place) | Formula::Entries(place, ..) => self.entry(place),
            Formula::ReadServed => self.facts.push(format!("{not}read served")),
            Formula::StaleReadServed => self.facts.push(format!("{not}stale read served")),
            _ => {}
        }
    }

    fn status(&mut self, server: Server, status: Status) {
        let not = if self.state.has_status(server, status) { "" } else { "not " };
        self.facts.push(format!("{} is {not}{status:?}", self.state.id(server)).to_lowercase());
    }

    /// Also returns the value.
    fn number(&mut self, number: &Number) -> String {
        let value = self.state.number(number).map_or("nothing".to_owned(), |it| it.to_string());
        let (server, name) = match number {
            Number::Literal(_) | Number::Variable(_) => return value,
            Number::Plus(inner, _) => {
                self.number(inner);
                return value;
            }
            Number::TermAt(server, index) => (server, format!("term at {}", self.number(index))),
            Number::Of(server, Field::Match(other)) => {
                (server, format!("match {}", self.state.id(*other)))
            }
            Number::Of(server, Field::Next(other)) => {
                (server, format!("next {}", self.state.id(*other)))
            }
            Number::Of(server, field) => (server, format!("{field:?}").to_lowercase()),
        };
        // This explains a volatile value that has dropped to zero.
        if self.state.has_status(*server, Status::Down) {
            self.status(*server, Status::Down);
        }
        self.facts.push(format!("{} {name} = {value}", self.state.id(*server)));
        value
    }

    fn entry(&mut self, place: &Place) {
        let sequence = match place.0 {
            Sequence::Log(server) => format!("{} at", self.state.id(server)),
            Sequence::Committed(server) => format!("{} committed", self.state.id(server)),
            Sequence::Applied(server) => format!("{} applied", self.state.id(server)),
            Sequence::Decided => "committed".to_owned(),
        };
        let (index, entry) = (self.number(&place.1), self.state.entry(place));
        self.facts.push(format!(
            "{sequence} {index} = {}",
            entry.map_or("nothing".to_owned(), describe_entry)
        ));
    }
}
