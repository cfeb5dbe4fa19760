//! The syntax tree of a predicate.

use std::collections::BTreeSet;

use raft_core::{Entry, NodeId};

/// The most variables in scope. Each multiplies the time for a state.
pub(crate) const MOST_VARIABLES: usize = 6;

/// A statement that is true or false in a state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Formula {
    /// An action property: a whole predicate that also reads the state before a step.
    Step(Box<Formula>),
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
    /// The entry in this place exists and is of this kind.
    OfKind(Place, EntryKind),
    /// Both entries exist, and whether they are equal is as given.
    Entries(Place, bool, Operand),
    ReadServed,
    StaleReadServed,
}

/// A liveness property: for all values of the variables, a state in which the trigger is true is, or is followed by,
/// one in which the response is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Liveness {
    pub(crate) variables: Vec<Variable>,
    /// None if every state triggers it.
    pub(crate) trigger: Option<Formula>,
    pub(crate) response: Formula,
    pub(crate) response_text: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Quantifier {
    All,
    Any,
    Majority,
    /// A majority of the voters in a server's latest membership; of the old and the new ones, if that is joint.
    Quorum(Server),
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
    /// From 1 to the end of the longest log. The logs on disks count only in a query that reads them.
    Indexes {
        with_disks: bool,
    },
    /// From 0 to the highest term.
    Terms,
}

/// The domain of an index variable while its body is parsed.
pub(crate) const INDEXES: Domain = Domain::Indexes { with_disks: false };

/// A server, and which of its states is meant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Server {
    pub(crate) name: Name,
    /// Whether it is the state before the step.
    pub(crate) is_old: bool,
    /// Whether it is what its disk has.
    pub(crate) is_disk: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Name {
    Id(NodeId),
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
    /// It is storing a snapshot.
    Storing,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EntryKind {
    Noop,
    Command,
    Membership,
    /// A membership that is a joint configuration.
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
    /// The number of its writes that are not durable yet.
    Writes,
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
    /// The same, before the step.
    OldDecided,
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
    pub(crate) aspects: BTreeSet<Aspect>,
    /// A sentence for each value that it asks about and that its variables do not reach.
    pub(crate) blind_spots: BTreeSet<String>,
}

/// Something that a formula observes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Aspect {
    /// The difference between a server that is down and one that has just restarted.
    Restarts,
    /// The state before a step.
    Steps,
    Crashes,
    Reads,
    Applying,
    Disks,
    Snapshots,
    Storing,
    PreVotes,
    Memberships,
    Commands,
    /// A majority of all servers, members or not.
    Majority,
}

impl Footprint {
    pub(crate) fn sees(&self, aspect: Aspect) -> bool {
        self.aspects.contains(&aspect)
    }
}

impl Formula {
    pub(crate) fn negated(self) -> Formula {
        Formula::Not(Box::new(self))
    }

    pub(crate) fn is_about_steps(&self) -> bool {
        match self {
            Formula::Step(_) => true,
            Formula::Not(inner) => inner.is_about_steps(),
            Formula::And(parts) => parts.iter().any(Formula::is_about_steps),
            _ => false,
        }
    }
}

impl Number {
    /// Returns it without the constants that are added.
    pub(crate) fn base(&self) -> &Number {
        if let Number::Plus(inner, _) = self { inner.base() } else { self }
    }

    /// Returns whether it is a term or an index, if that is known.
    pub(crate) fn domain(&self, scope: &[Variable]) -> Option<Domain> {
        match self {
            Number::Literal(_) | Number::Of(_, Field::Writes) => None,
            Number::Variable(slot) => Some(scope[*slot].domain),
            Number::Of(_, Field::Term) | Number::TermAt(..) => Some(Domain::Terms),
            Number::Of(..) => Some(INDEXES),
            Number::Plus(inner, _) => inner.domain(scope),
        }
    }
}

impl Server {
    pub(crate) fn named(id: NodeId) -> Server {
        Server { name: Name::Id(id), is_old: false, is_disk: false }
    }

    pub(crate) fn variable(slot: usize) -> Server {
        Server { name: Name::Variable(slot), is_old: false, is_disk: false }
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
