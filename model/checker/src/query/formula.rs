//! The syntax tree of a predicate.

use std::collections::BTreeSet;

use raft_core::{Entry, NodeId};

/// The most variables in scope. Each multiplies the time for a state.
pub(crate) const MOST_VARIABLES: usize = 6;

/// A statement that is true or false in a state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Formula {
    Not(Box<Formula>),
    And(Vec<Formula>),
    Or(Vec<Formula>),
    /// A premise and its conclusion, with the text of the premise.
    Implies(Box<[Formula; 2]>, String),
    Quantified(Quantifier, Variable, Box<Formula>),
    /// The server has this status, in this term if one is given.
    Is(Server, Status, Option<Number>),
    /// The first server has this seat in the latest membership of the second.
    Member(Server, Seat, Server),
    VotedFor(Server, Option<Server>),
    Same(Server, Server),
    Numbers(Number, Comparison, Number),
    /// There is an entry in this place.
    Filled(Place),
    /// Both entries exist, and whether they are equal is as given.
    Entries(Place, bool, Operand),
    ReadServed,
    StaleReadServed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Quantifier {
    All,
    Any,
    Majority,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Variable {
    /// Empty for the server of `anybody`, `majority` or `everybody`.
    pub(crate) name: String,
    /// The number of variables that are declared around it.
    pub(crate) slot: usize,
    pub(crate) domain: Domain,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Domain {
    Servers,
    Indexes,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Server {
    Named(NodeId),
    Variable(usize),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Status {
    Up,
    Down,
    Follower,
    PreCandidate,
    Candidate,
    Leader,
    /// Its latest membership is a joint configuration.
    Joint,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Seat {
    Voter,
    Learner,
}

/// A term or an index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Number {
    Literal(u64),
    Variable(usize),
    Of(Server, Field),
    /// The term of an entry in a server's log.
    TermAt(Server, Box<Number>),
    Plus(Box<Number>, i64),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Field {
    Term,
    Commit,
    Applied,
    Last,
    Snapshot,
    Match(Server),
    Next(Server),
}

/// An index in a sequence of entries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Place(pub(crate) Sequence, pub(crate) Number);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sequence {
    Log(Server),
    /// The log up to the server's commit index.
    Committed(Server),
    Applied(Server),
    /// What any leader has committed or any server has applied so far.
    Decided,
}

/// What an entry is compared with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Operand {
    Literal(Entry),
    At(Place),
}

/// A comparison of two numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Comparison {
    /// They are equal.
    Equal,
    /// They differ.
    Different,
    /// The first one is less.
    Less,
    /// The first one is at most the second one.
    AtMost,
    /// The first one is greater.
    Greater,
    /// The first one is at least the second one.
    AtLeast,
}

/// What a formula can observe, and a reduction must therefore preserve.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Footprint {
    /// The servers that it names.
    pub(crate) named: BTreeSet<NodeId>,
    /// Whether it can tell a server that is down from one that has just restarted.
    pub(crate) sees_restarts: bool,
    pub(crate) sees_reads: bool,
}

impl Formula {
    pub(crate) fn negated(self) -> Formula {
        Formula::Not(Box::new(self))
    }
}

impl Comparison {
    pub(crate) fn holds<T: Ord + Copy>(self, a: T, b: T) -> bool {
        match self {
            Comparison::Equal => a == b,
            Comparison::Different => a != b,
            Comparison::Less => a < b,
            Comparison::AtMost => a <= b,
            Comparison::Greater => a > b,
            Comparison::AtLeast => a >= b,
        }
    }
}
