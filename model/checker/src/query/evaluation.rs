//! The meaning of a formula in a state.

use std::ops::Range;

use raft_core::{Entry, Membership, NodeId, Role};
use raft_view::history::History;

use super::formula::{
    Domain, Field, Formula, MOST_VARIABLES, Number, Operand, Place, Quantifier, Seat, Sequence,
    Server, Status,
};
use super::reads::Reads;
use crate::cluster::place;
use crate::cluster::server::leadership;
use crate::viewed_server::ViewedServer;

/// A state of a cluster, and the values of the variables in scope.
pub(crate) struct State<'s> {
    /// All servers, n1 first.
    servers: &'s [&'s ViewedServer],
    history: &'s History,
    reads: Reads,
    /// The end of the longest log.
    last_index: usize,
    /// By slot: an index, or a server's place in `servers`.
    pub(super) variables: [usize; MOST_VARIABLES],
}

impl<'s> State<'s> {
    pub(crate) fn new(
        servers: &'s [&'s ViewedServer],
        history: &'s History,
        reads: Reads,
    ) -> State<'s> {
        let last_index =
            servers.iter().map(|it| it.view.log.len()).fold(history.decided.len(), usize::max);
        State { servers, history, reads, last_index, variables: [0; MOST_VARIABLES] }
    }

    pub(crate) fn satisfies(&mut self, formula: &Formula) -> bool {
        match formula {
            Formula::Not(inner) => !self.satisfies(inner),
            Formula::And(parts) => parts.iter().all(|it| self.satisfies(it)),
            Formula::Or(parts) => parts.iter().any(|it| self.satisfies(it)),
            Formula::Implies(parts, _) => !self.satisfies(&parts[0]) || self.satisfies(&parts[1]),
            Formula::Quantified(quantifier, variable, body) => {
                let mut values = self.domain(variable.domain);
                let mut holds = |value| {
                    self.variables[variable.slot] = value;
                    self.satisfies(body)
                };
                match quantifier {
                    Quantifier::All => values.all(holds),
                    Quantifier::Any => values.any(holds),
                    Quantifier::Majority => {
                        values.len() < 2 * values.filter(|it| holds(*it)).count()
                    }
                }
            }
            Formula::Is(server, status, term) => {
                let is_current =
                    |it| self.number(it) == self.number(&Number::Of(*server, Field::Term));
                self.has_status(*server, *status) && term.as_ref().is_none_or(is_current)
            }
            Formula::Member(server, seat, other) => self.seat(*server, *other) == Some(*seat),
            Formula::VotedFor(server, candidate) => {
                self.vote(*server) == candidate.map(|it| self.id(it))
            }
            Formula::Same(a, b) => self.id(*a) == self.id(*b),
            Formula::Numbers(a, comparison, b) => self
                .number(a)
                .is_some_and(|a| self.number(b).is_some_and(|b| comparison.holds(a, b))),
            Formula::Filled(place) => self.entry(place).is_some(),
            Formula::Entries(place, are_equal, operand) => {
                let other = match operand {
                    Operand::Literal(entry) => Some(entry),
                    Operand::At(place) => self.entry(place),
                };
                self.entry(place).zip(other).is_some_and(|(a, b)| (a == b) == *are_equal)
            }
            Formula::ReadServed => self.reads.served,
            Formula::StaleReadServed => self.reads.stale,
        }
    }

    pub(super) fn domain(&self, domain: Domain) -> Range<usize> {
        match domain {
            Domain::Servers => 0..self.servers.len(),
            Domain::Indexes => 1..1 + self.last_index,
        }
    }

    fn server(&self, server: Server) -> &'s ViewedServer {
        match server {
            Server::Named(id) => self.servers[place(id)],
            Server::Variable(slot) => self.servers[self.variables[slot]],
        }
    }

    pub(super) fn id(&self, server: Server) -> NodeId {
        match server {
            Server::Named(id) => id,
            Server::Variable(_) => self.server(server).server.id,
        }
    }

    pub(super) fn has_status(&self, server: Server, status: Status) -> bool {
        let role = self.server(server).server.node().map(|it| &it.role);
        match status {
            Status::Up => role.is_some(),
            Status::Down => role.is_none(),
            Status::Follower => matches!(role, Some(Role::Follower { .. })),
            Status::PreCandidate => matches!(role, Some(Role::PreCandidate { .. })),
            Status::Candidate => matches!(role, Some(Role::Candidate { .. })),
            Status::Leader => matches!(role, Some(Role::Leader(_))),
            Status::Joint => self.membership(server).is_some_and(|it| !it.old_voters.is_empty()),
        }
    }

    /// Returns none for a server that is down and has no membership in its log.
    fn membership(&self, server: Server) -> Option<&'s Membership> {
        let ViewedServer { server, view } = self.server(server);
        let logged = || view.log.iter().rev().find_map(Entry::membership);
        server.node().map(|it| &it.membership).or_else(logged).map(|it| &**it)
    }

    /// Returns the seat of a server in the latest membership of another.
    pub(super) fn seat(&self, server: Server, other: Server) -> Option<Seat> {
        let (id, founders) = (self.id(server), &self.history.founders);
        let is_founder = |id| founders.is_empty() || founders.contains(&id);
        match self.membership(other) {
            Some(it) if it.voters.contains(&id) || it.old_voters.contains(&id) => Some(Seat::Voter),
            Some(it) => it.learners.contains(&id).then_some(Seat::Learner),
            None => (is_founder(id) && is_founder(self.id(other))).then_some(Seat::Voter),
        }
    }

    pub(super) fn vote(&self, server: Server) -> Option<NodeId> {
        let server = &self.server(server).server;
        server.node().map_or(server.disk.voted_for, |it| it.voted_for)
    }

    /// Returns none for the term of an entry that does not exist.
    #[inline]
    pub(super) fn number(&self, number: &Number) -> Option<i64> {
        // Nested quantifiers mostly read their variables, which is not worth a call.
        match number {
            Number::Variable(slot) => i64::try_from(self.variables[*slot]).ok(),
            _ => self.computed(number),
        }
    }

    #[inline(never)]
    fn computed(&self, number: &Number) -> Option<i64> {
        let value = match number {
            Number::Literal(value) => *value,
            Number::Variable(slot) => self.variables[*slot] as u64,
            Number::Of(server, field) => self.field(*server, *field),
            Number::TermAt(server, index) => {
                self.server(*server).view.log.get(self.offset(index)?)?.term.0
            }
            Number::Plus(number, amount) => {
                return Some(self.number(number)?.saturating_add(*amount));
            }
        };
        Some(i64::try_from(value).unwrap_or(i64::MAX))
    }

    fn field(&self, server: Server, field: Field) -> u64 {
        let ViewedServer { server, view } = self.server(server);
        let progress = |follower| leadership(server.node()?)?.followers.get(&self.id(follower));
        match field {
            Field::Term => server.current_term().0,
            Field::Commit => view.commit.0,
            Field::Applied => server.applied().0,
            Field::Last => server.log().last_index().0,
            Field::Snapshot => server.log().base().index.0,
            // Where there is no progress, these are the initial values of Ongaro's TLA+ specification.
            Field::Match(follower) => progress(follower).map_or(0, |it| it.match_index.0),
            Field::Next(follower) => progress(follower).map_or(1, |it| it.next_index.0),
        }
    }

    pub(super) fn entry(&self, Place(sequence, index): &Place) -> Option<&'s Entry> {
        let offset = self.offset(index)?;
        match *sequence {
            Sequence::Log(server) => self.server(server).view.log.get(offset),
            Sequence::Committed(server) => {
                let view = &self.server(server).view;
                view.log.get(offset).filter(|_| (offset as u64) < view.commit.0)
            }
            Sequence::Applied(server) => self.server(server).server.state_machine.get(offset),
            Sequence::Decided => self.history.decided.get(offset).map(|it| &it.entry),
        }
    }

    fn offset(&self, index: &Number) -> Option<usize> {
        usize::try_from(self.number(index)?).ok()?.checked_sub(1)
    }
}
