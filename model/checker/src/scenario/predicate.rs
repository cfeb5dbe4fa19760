//! Statements about a cluster that are true or false in a state.

use raft_core::{Entry, Index, Log, NodeId, Role, Term};
use raft_view::history::History;
use raft_view::snapshot_data::decode;

use crate::cluster::server::Server;

/// A statement about a state of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Predicate {
    /// Both are true.
    And(Box<Predicate>, Box<Predicate>),
    /// One of them is true, or both.
    Or(Box<Predicate>, Box<Predicate>),
    /// It is not true.
    Not(Box<Predicate>),
    /// A claim is true of one or several servers.
    Servers(Who, Claim),
    /// A leader has committed an entry at an index, or a server has applied one.
    Committed(Place),
    /// Another entry is committed in the place of one of this log, from index 1 on. By Log Matching
    /// (Figure 3), the last entry of the log is then never committed.
    CommittedOtherThan(Vec<Entry>),
    /// A read was served.
    ReadServed,
    /// A read was served from a state without something that was committed when it began.
    StaleReadServed,
}

/// The servers of a claim.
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
    /// It is the leader, of this term if one is given.
    Leads(Option<Term>),
    /// It is a candidate, in this term if one is given.
    Campaigns(Option<Term>),
    /// In its current term, it has voted for this server.
    VotedFor(NodeId),
    /// It runs.
    IsUp,
    /// It does not run.
    IsDown,
    /// Its log has an entry here.
    At(Place),
    /// It knows that the entry here is committed.
    Committed(Place),
    /// Its state machine has applied the entry here.
    Applied(Place),
    /// A number of it compares like this with another number.
    Number(Number, Comparison, u64),
}

/// An index, and the entry that has to be there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// The index.
    pub index: Index,
    /// The entry.
    pub entry: Wanted,
}

/// An entry that has to be at an index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Wanted {
    /// Any entry.
    Any,
    /// This entry.
    This(Entry),
    /// Another entry than this one.
    Other(Entry),
}

/// A number of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Number {
    /// Its current term.
    Term,
    /// Its commit index.
    Commit,
    /// The number of entries that its state machine has applied.
    Applied,
    /// The index of the last entry of its log.
    Last,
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

/// What the history of a run says about reads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Reads {
    /// A read was served.
    pub served: bool,
    /// A read was served that did not see everything.
    pub stale: bool,
}

impl Predicate {
    /// Returns whether it is true in a state.
    pub fn holds(&self, servers: &[&Server], history: &History, reads: Reads) -> bool {
        let holds = |part: &Predicate| part.holds(servers, history, reads);
        match self {
            Predicate::And(a, b) => holds(a) && holds(b),
            Predicate::Or(a, b) => holds(a) || holds(b),
            Predicate::Not(a) => !holds(a),
            Predicate::Servers(who, claim) => who.satisfies(claim, servers),
            Predicate::Committed(place) => {
                place.of(&history.decided).is_some_and(|decided| place.accepts(&decided.entry))
            }
            Predicate::CommittedOtherThan(log) => {
                history.decided.iter().zip(log).any(|(decided, entry)| decided.entry != *entry)
            }
            Predicate::ReadServed => reads.served,
            Predicate::StaleReadServed => reads.stale,
        }
    }
}

impl Who {
    fn satisfies(self, claim: &Claim, servers: &[&Server]) -> bool {
        let count = || servers.iter().filter(|server| claim.is_true_of(server)).count();
        match self {
            Who::One(id) => {
                servers.iter().any(|server| server.id == id && claim.is_true_of(server))
            }
            Who::Anybody => count() > 0,
            Who::Majority => 2 * count() > servers.len(),
            Who::Everybody => count() == servers.len(),
        }
    }
}

impl Claim {
    fn is_true_of(&self, server: &Server) -> bool {
        let (node, term, log) = (server.node(), server.current_term(), server.log());
        let commit = node.map_or(Index::ZERO, |node| node.commit_index);
        let in_term = |wanted: &Option<Term>| wanted.is_none_or(|wanted| wanted == term);
        match self {
            Claim::Leads(wanted) => server.is_leader() && in_term(wanted),
            Claim::Campaigns(wanted) => {
                node.is_some_and(|node| matches!(node.role, Role::Candidate { .. }))
                    && in_term(wanted)
            }
            Claim::VotedFor(candidate) => {
                let vote = node.map_or(server.disk.voted_for, |node| node.voted_for);
                vote == Some(*candidate)
            }
            Claim::IsUp => node.is_some(),
            Claim::IsDown => node.is_none(),
            Claim::At(place) => place.is_in(log),
            Claim::Committed(place) => commit >= place.index && place.is_in(log),
            Claim::Applied(place) => {
                place.of(&server.state_machine).is_some_and(|entry| place.accepts(entry))
            }
            Claim::Number(field, comparison, wanted) => {
                let number = match field {
                    Number::Term => term.0,
                    Number::Commit => commit.0,
                    Number::Applied => server.applied().0,
                    Number::Last => log.last_index().0,
                };
                comparison.holds(number, *wanted)
            }
        }
    }
}

impl Place {
    /// Returns the item at this index of a list that begins with index 1.
    fn of<'l, T>(&self, list: &'l [T]) -> Option<&'l T> {
        list.get(usize::try_from(self.index.0.checked_sub(1)?).ok()?)
    }

    fn accepts(&self, entry: &Entry) -> bool {
        match &self.entry {
            Wanted::Any => true,
            Wanted::This(wanted) => entry == wanted,
            Wanted::Other(unwanted) => entry != unwanted,
        }
    }

    /// Returns whether a log has an acceptable entry there, maybe inside its snapshot.
    fn is_in(&self, log: &Log) -> bool {
        if self.index > log.base().index {
            return log.entry(self.index).is_some_and(|entry| self.accepts(entry));
        }
        self.of(&decode(&log.snapshot().handle)).is_some_and(|entry| self.accepts(entry))
    }
}

impl Comparison {
    fn holds(self, a: u64, b: u64) -> bool {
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
