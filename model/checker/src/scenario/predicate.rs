//! A public syntax tree for predicates that have no variables and compare only with constants.
//!
//! These predicates are a subset of [the query language](crate::query). They are evaluated by conversion to a formula
//! of that language, so both always have the same meaning.

use itertools::Itertools as _;
use raft_core::{Entry, Index, NodeId, Term};
use raft_view::history::History;

use crate::cluster::server::Server;
use crate::node_properties::viewed_server::ViewedServer;
use crate::query::evaluation::State;
pub use crate::query::formula::Comparison;
use crate::query::formula::Number::{Literal, Of};
use crate::query::formula::{
    self, Domain, Field, Formula, Name, Operand, Quantifier, Sequence, Status, Variable,
};
pub use crate::query::reads::Reads;

/// A statement about a state of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Predicate {
    /// Both operands are true.
    And(Box<Predicate>, Box<Predicate>),
    /// At least one operand is true.
    Or(Box<Predicate>, Box<Predicate>),
    /// The operand is false.
    Not(Box<Predicate>),
    /// A claim is true of the selected servers.
    Servers(Who, Claim),
    /// A leader has committed an entry at an index, or a server has applied one.
    Committed(Place),
    /// At some index, the committed entry differs from the entry in this log, which starts at index 1. By Log Matching
    /// (Figure 3), the last entry of this log can then never be committed.
    CommittedOtherThan(Vec<Entry>),
    /// A read was served.
    ReadServed,
    /// A stale read was served: it missed an entry that was committed before the read began.
    StaleReadServed,
}

/// Selects the servers that a [`Claim`] must be true of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Who {
    /// This server.
    One(NodeId),
    /// At least one server.
    Anybody,
    /// More than half of the servers.
    Majority,
    /// All servers.
    Everybody,
}

/// A claim about one server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Claim {
    /// The server is leader, in this term if a term is given.
    Leads(Option<Term>),
    /// The server is a candidate, in this term if a term is given.
    Campaigns(Option<Term>),
    /// The server has voted for this candidate in its current term.
    VotedFor(NodeId),
    /// The server is running.
    IsUp,
    /// The server is down.
    IsDown,
    /// The server's log has a matching entry at the index.
    At(Place),
    /// The server knows that a matching entry at the index is committed.
    Committed(Place),
    /// The server's state machine has applied a matching entry at the index.
    Applied(Place),
    /// A numeric field of the server satisfies this comparison with a constant.
    Number(Number, Comparison, u64),
}

/// A log index, and a pattern that the entry at that index must match.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// The index.
    pub index: Index,
    /// The pattern for the entry.
    pub entry: Wanted,
}

/// A pattern for a log entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Wanted {
    /// Any entry.
    Any,
    /// This entry.
    This(Entry),
    /// Any entry except this entry.
    Other(Entry),
}

/// A numeric field of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Number {
    /// The current term.
    Term,
    /// The commit index.
    Commit,
    /// The number of entries that the state machine has applied.
    Applied,
    /// The index of the last log entry.
    Last,
}

impl Predicate {
    /// Evaluates the predicate in a state of the cluster.
    pub fn holds(&self, servers: &[&Server], history: &History, reads: Reads) -> bool {
        let servers = servers.iter().map(|it| ViewedServer::from((*it).clone())).collect_vec();
        State::new(&servers.iter().collect_vec(), history, reads).satisfies(&self.formula())
    }

    pub(super) fn formula(&self) -> Formula {
        match self {
            Predicate::And(a, b) => Formula::And(vec![a.formula(), b.formula()]),
            Predicate::Or(a, b) => Formula::Or(vec![a.formula(), b.formula()]),
            Predicate::Not(a) => a.formula().negated(),
            Predicate::Servers(who, claim) => {
                let server = formula::Server::variable(0);
                let claim = claim.formula(server);
                let (quantifier, body) = match who {
                    // A predicate built through the API may name a server that does not exist. Quantifying over the
                    // existing servers makes it false in that case.
                    Who::One(id) => (
                        Quantifier::Any,
                        Formula::And(vec![
                            Formula::Same(server, formula::Server::named(*id)),
                            claim,
                        ]),
                    ),
                    Who::Anybody => (Quantifier::Any, claim),
                    Who::Majority => (Quantifier::Majority, claim),
                    Who::Everybody => (Quantifier::All, claim),
                };
                let variable = Variable { name: String::new(), slot: 0, domain: Domain::Servers };
                Formula::Quantified(quantifier, variable, Box::new(body))
            }
            Predicate::Committed(place) => place.formula(Sequence::Decided),
            Predicate::CommittedOtherThan(log) => {
                let places = (1..)
                    .zip(log)
                    .map(|(at, it)| Place { index: Index(at), entry: Wanted::Other(it.clone()) });
                Formula::Or(places.map(|it| it.formula(Sequence::Decided)).collect())
            }
            Predicate::ReadServed => Formula::ReadServed,
            Predicate::StaleReadServed => Formula::StaleReadServed,
        }
    }

    /// Converts a formula of the query language, or returns `None` if a predicate cannot represent it.
    pub(super) fn of(formula: &Formula) -> Option<Predicate> {
        let joined = |parts: &[Formula], join: fn(_, _) -> Predicate| {
            parts.iter().map(Predicate::of).reduce(|a, b| Some(join(Box::new(a?), Box::new(b?))))?
        };
        Some(match formula {
            Formula::And(parts) => joined(parts, Predicate::And)?,
            Formula::Or(parts) => joined(parts, Predicate::Or)?,
            Formula::Not(inner) => Predicate::Not(Box::new(Predicate::of(inner)?)),
            Formula::ReadServed => Predicate::ReadServed,
            Formula::StaleReadServed => Predicate::StaleReadServed,
            Formula::Quantified(quantifier, variable, claim) if variable.name.is_empty() => {
                let who = match quantifier {
                    Quantifier::All => Who::Everybody,
                    Quantifier::Any => Who::Anybody,
                    Quantifier::Majority => Who::Majority,
                    Quantifier::Quorum(_) => return None,
                };
                Predicate::Servers(who, Claim::of(claim)?.1)
            }
            atom => match (Place::of(atom), Claim::of(atom)) {
                (Some((Sequence::Decided, place)), _) => Predicate::Committed(place),
                (_, Some((formula::Server { name: Name::Id(id), .. }, claim))) => {
                    Predicate::Servers(Who::One(id), claim)
                }
                _ => return None,
            },
        })
    }
}

impl Claim {
    fn formula(&self, server: formula::Server) -> Formula {
        let is =
            |status, term: Option<Term>| Formula::Is(server, status, term.map(|it| Literal(it.0)));
        match self {
            Claim::Leads(term) => is(Status::Leader, *term),
            Claim::Campaigns(term) => is(Status::Candidate, *term),
            Claim::IsUp => is(Status::Up, None),
            Claim::IsDown => is(Status::Down, None),
            Claim::VotedFor(id) => Formula::VotedFor(server, Some(formula::Server::named(*id))),
            Claim::At(place) => place.formula(Sequence::Log(server)),
            Claim::Committed(place) => place.formula(Sequence::Committed(server)),
            Claim::Applied(place) => place.formula(Sequence::Applied(server)),
            Claim::Number(number, how, value) => {
                Formula::Numbers(Of(server, number.field()), *how, Literal(*value))
            }
        }
    }

    fn of(atom: &Formula) -> Option<(formula::Server, Claim)> {
        let (server, claim) = match *atom {
            Formula::Is(it, Status::Leader, None) => (it, Claim::Leads(None)),
            Formula::Is(it, Status::Leader, Some(Literal(term))) => {
                (it, Claim::Leads(Some(Term(term))))
            }
            Formula::Is(it, Status::Candidate, None) => (it, Claim::Campaigns(None)),
            Formula::Is(it, Status::Candidate, Some(Literal(term))) => {
                (it, Claim::Campaigns(Some(Term(term))))
            }
            Formula::Is(it, Status::Up, None) => (it, Claim::IsUp),
            Formula::Is(it, Status::Down, None) => (it, Claim::IsDown),
            Formula::VotedFor(it, Some(formula::Server { name: Name::Id(id), .. })) => {
                (it, Claim::VotedFor(id))
            }
            Formula::Numbers(Of(it, field), how, Literal(value)) => {
                let numbers = [Number::Term, Number::Commit, Number::Applied, Number::Last];
                (it, Claim::Number(numbers.into_iter().find(|it| it.field() == field)?, how, value))
            }
            _ => match Place::of(atom)? {
                (Sequence::Log(it), place) => (it, Claim::At(place)),
                (Sequence::Committed(it), place) => (it, Claim::Committed(place)),
                (Sequence::Applied(it), place) => (it, Claim::Applied(place)),
                (Sequence::Decided | Sequence::OldDecided, _) => return None,
            },
        };
        (!server.is_disk).then_some((server, claim))
    }
}

impl Number {
    fn field(self) -> Field {
        match self {
            Number::Term => Field::Term,
            Number::Commit => Field::Commit,
            Number::Applied => Field::Applied,
            Number::Last => Field::Last,
        }
    }
}

impl Place {
    fn formula(&self, sequence: Sequence) -> Formula {
        let place = formula::Place(sequence, Literal(self.index.0));
        match &self.entry {
            Wanted::Any => Formula::Filled(place),
            Wanted::This(entry) => Formula::Entries(place, true, Operand::Literal(entry.clone())),
            Wanted::Other(entry) => Formula::Entries(place, false, Operand::Literal(entry.clone())),
        }
    }

    fn of(atom: &Formula) -> Option<(Sequence, Place)> {
        let (place, entry) = match atom {
            Formula::Filled(place) => (place, Wanted::Any),
            Formula::Entries(place, true, Operand::Literal(it)) => {
                (place, Wanted::This(it.clone()))
            }
            Formula::Entries(place, false, Operand::Literal(it)) => {
                (place, Wanted::Other(it.clone()))
            }
            _ => return None,
        };
        let formula::Place(sequence, Literal(index)) = *place else { return None };
        Some((sequence, Place { index: Index(index), entry }))
    }
}
