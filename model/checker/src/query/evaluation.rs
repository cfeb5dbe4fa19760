//! Where a query is evaluated: [`State::satisfies`] decides whether a [`Formula`] is true in a state, or in a step
//! between two states.
//!
//! Evaluation never changes the cluster. An atom that reads a missing log entry is false, and quantifiers range over
//! the finite domains of [`State::domain`].

use std::ops::Range;

use raft_core::{Entry, Log, Membership, NodeId, Payload, Role};
use raft_view::history::History;

use super::formula::{
    Domain, EntryKind, Field, Formula, MAX_VARIABLES, MemberKind, Name, Number, Operand, Place,
    Quantifier, Sequence, Server, Status, Variable,
};
use crate::cluster::place;
use crate::cluster::server::leadership;
use crate::cluster::viewed_server::ViewedServer;
use crate::fair_runs::Servers;
use crate::fair_runs::cancellation::Cancellation;

/// The number of quantifiers that an evaluation may enter before it becomes cancellable. Short evaluations always
/// finish, so that a stopped search can still build its counterexample.
const UNCANCELLED_QUANTIFIERS: u64 = 10_000;

/// The evaluation context: a cluster state, its predecessor (which `old` refers to), and the values of the bound
/// variables.
pub(crate) struct State<'s> {
    /// All servers, n1 first.
    servers: &'s [&'s ViewedServer],
    history: &'s History,
    old_servers: &'s [&'s ViewedServer],
    old_history: &'s History,
    /// The highest index in any log or in the history's committed entries, over both states.
    last_index: usize,
    /// The value of each variable, by slot: an index, a term, or a position in `servers`.
    pub(super) variables: [usize; MAX_VARIABLES],
    /// The servers that stay down in a fair run. They refute no `forall`, and count for no other quantifier.
    pub(super) skipped: Servers,
    quantifiers_entered: u64,
    cancellation: Option<&'s Cancellation>,
    is_cancelled: bool,
}

impl<'s> State<'s> {
    /// Creates the context for a single state. The state is its own predecessor, as in a stuttering step.
    pub(crate) fn new(servers: &'s [&'s ViewedServer], history: &'s History) -> State<'s> {
        State {
            servers,
            history,
            old_servers: servers,
            old_history: history,
            last_index: last_index(servers, history),
            variables: [0; MAX_VARIABLES],
            skipped: Servers::NONE,
            quantifiers_entered: 0,
            cancellation: None,
            is_cancelled: false,
        }
    }

    /// Sets the predecessor state, so that the context describes a step.
    pub(crate) fn after(self, servers: &'s [&'s ViewedServer], history: &'s History) -> State<'s> {
        let last_index = self.last_index.max(last_index(servers, history));
        State { old_servers: servers, old_history: history, last_index, ..self }
    }

    pub(super) fn cancelled_by(self, cancellation: &'s Cancellation) -> State<'s> {
        State { cancellation: Some(cancellation), ..self }
    }

    /// Returns whether an evaluation was aborted. If so, its result and all later results are meaningless.
    pub(super) fn is_cancelled(&self) -> bool {
        self.is_cancelled
    }

    /// Evaluates a formula in this context.
    pub(crate) fn satisfies(&mut self, formula: &Formula) -> bool {
        match formula {
            Formula::Step(inner) => self.satisfies(inner),
            Formula::Not(inner) => !self.satisfies(inner),
            Formula::And(parts) => parts.iter().all(|it| self.satisfies(it)),
            Formula::Or(parts) => parts.iter().any(|it| self.satisfies(it)),
            Formula::Implies(parts, _) => !self.satisfies(&parts[0]) || self.satisfies(&parts[1]),
            Formula::Quantified(quantifier, variable, body) => {
                self.quantified(*quantifier, variable, body)
            }
            Formula::Is(server, status, term) => {
                let is_current =
                    |it| self.number(it) == self.number(&Number::Of(*server, Field::Term));
                self.has_status(*server, *status) && term.as_ref().is_none_or(is_current)
            }
            Formula::Member(server, kind, other) => {
                self.member_kind(*server, *other) == Some(*kind)
            }
            Formula::VotedFor(server, candidate) => {
                self.vote(*server) == candidate.map(|it| self.id(it))
            }
            Formula::Same(a, b) => self.id(*a) == self.id(*b),
            Formula::Numbers(a, comparison, b) => self
                .number(a)
                .is_some_and(|a| self.number(b).is_some_and(|b| comparison.holds(a, b))),
            Formula::Filled(place) => self.entry(place).is_some(),
            Formula::OfKind(place, kind) => self.entry(place).is_some_and(|it| is_of(it, *kind)),
            Formula::Entries(place, are_equal, operand) => {
                let other = match operand {
                    Operand::Literal(entry) => Some(entry),
                    Operand::At(place) => self.entry(place),
                };
                self.entry(place).zip(other).is_some_and(|(a, b)| (a == b) == *are_equal)
            }
            Formula::ReadServed => self.history.read_served,
            Formula::StaleReadServed => self.history.stale_read_served,
        }
    }

    fn quantified(&mut self, quantifier: Quantifier, variable: &Variable, body: &Formula) -> bool {
        self.quantifiers_entered += 1;
        if self.quantifiers_entered > UNCANCELLED_QUANTIFIERS
            && self.cancellation.is_some_and(Cancellation::ends_evaluation)
        {
            self.is_cancelled = true;
            return false;
        }
        let mut values = self.domain(variable.domain);
        let skipped = if variable.domain == Domain::Servers { self.skipped } else { Servers::NONE };
        let mut holds = |value| {
            if skipped.contains(value) {
                return quantifier == Quantifier::All;
            }
            self.variables[variable.slot] = value;
            self.satisfies(body)
        };
        match quantifier {
            Quantifier::All => values.all(holds),
            Quantifier::Any => values.any(holds),
            Quantifier::Majority => values.len() < 2 * values.filter(|it| holds(*it)).count(),
            Quantifier::AtLeast(count) => count <= values.filter(|it| holds(*it)).count(),
            Quantifier::Quorum(of) => {
                let agreeing: u64 = values.filter(|it| holds(*it)).map(|it| 1 << it).sum();
                self.is_quorum(of, |id| agreeing >> place(id) & 1 == 1)
            }
        }
    }

    pub(super) fn is_quorum(&self, of: Server, agrees: impl Fn(NodeId) -> bool) -> bool {
        if let Some(membership) = self.membership(of) {
            return membership.has_majority(agrees);
        }
        let ids = self.servers.iter().map(|it| it.server.id);
        let voters = ids.filter(|id| self.is_initial_member(*id)).collect();
        // The server is down and has no configuration in its log. So it uses the initial members, unless it is a spare,
        // which starts without a membership.
        self.is_initial_member(self.id(of)) && Membership::of_voters(voters).has_majority(agrees)
    }

    fn is_initial_member(&self, id: NodeId) -> bool {
        self.history.founders.is_empty() || self.history.founders.contains(&id)
    }

    /// Returns the values that a variable of this domain ranges over.
    pub(super) fn domain(&self, domain: Domain) -> Range<usize> {
        let both = || self.servers.iter().chain(self.old_servers);
        match domain {
            Domain::Servers => 0..self.servers.len(),
            Domain::Indexes { with_disks: false } => 1..1 + self.last_index,
            Domain::Indexes { with_disks: true } => {
                1..1 + both().map(|it| it.view.durable.len()).fold(self.last_index, usize::max)
            }
            Domain::Terms => {
                let terms = both().flat_map(|ViewedServer { view, .. }| {
                    let of_entry = view.log.last().map(|it| it.term);
                    [view.term, view.disk_term].into_iter().chain(of_entry)
                });
                0..terms.max().and_then(|it| usize::try_from(it.0).ok()).unwrap_or(0) + 1
            }
        }
    }

    fn server(&self, server: Server) -> &'s ViewedServer {
        let servers = if server.is_old { self.old_servers } else { self.servers };
        match server.name {
            Name::Id(id) => servers[place(id)],
            Name::Variable(slot) => servers[self.variables[slot]],
        }
    }

    pub(super) fn id(&self, server: Server) -> NodeId {
        match server.name {
            Name::Id(id) => id,
            Name::Variable(_) => self.server(server).server.id,
        }
    }

    /// Returns a server's log from index 1, including the entries covered by its snapshot.
    fn entries(&self, server: Server) -> &'s [Entry] {
        let view = &self.server(server).view;
        if server.is_disk { &view.durable } else { &view.log }
    }

    fn log(&self, server: Server) -> &'s Log {
        let whole = &self.server(server).server;
        if server.is_disk { &whole.disk.log } else { whole.log() }
    }

    pub(super) fn has_status(&self, server: Server, status: Status) -> bool {
        let process = self.server(server).server.process.as_ref();
        let role = process.map(|it| &it.node.role);
        match status {
            Status::Up => role.is_some(),
            Status::Down => role.is_none(),
            Status::Follower => matches!(role, Some(Role::Follower { .. })),
            Status::PreCandidate => matches!(role, Some(Role::PreCandidate { .. })),
            Status::Candidate => matches!(role, Some(Role::Candidate { .. })),
            Status::Leader => matches!(role, Some(Role::Leader(_))),
            Status::Joint => self.membership(server).is_some_and(|it| !it.old_voters.is_empty()),
            Status::Storing => process.is_some_and(|it| it.storing.is_some()),
        }
    }

    /// Returns a server's latest membership, or `None` if it is down and its log contains no configuration.
    fn membership(&self, server: Server) -> Option<&'s Membership> {
        let ViewedServer { server, view } = self.server(server);
        let logged = || view.log.iter().rev().find_map(Entry::membership);
        server.node().map(|it| &it.membership).or_else(logged).map(|it| &**it)
    }

    /// Returns whether `server` is a voter, a learner or neither in the latest membership of `other`.
    pub(super) fn member_kind(&self, server: Server, other: Server) -> Option<MemberKind> {
        let id = self.id(server);
        match self.membership(other) {
            Some(it) if it.voters.contains(&id) || it.old_voters.contains(&id) => {
                Some(MemberKind::Voter)
            }
            Some(it) => it.learners.contains(&id).then_some(MemberKind::Learner),
            None => (self.is_initial_member(id) && self.is_initial_member(self.id(other)))
                .then_some(MemberKind::Voter),
        }
    }

    pub(super) fn vote(&self, server: Server) -> Option<NodeId> {
        let whole = &self.server(server).server;
        whole.node().filter(|_| !server.is_disk).map_or(whole.disk.voted_for, |it| it.voted_for)
    }

    /// Evaluates a numeric expression. Returns `None` if it reads the term of an entry that does not exist.
    #[inline]
    pub(super) fn number(&self, number: &Number) -> Option<i64> {
        // Fast path: nested quantifiers mostly read their own variables, so that case is inlined.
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
            Number::TermAt(server, index) => self.entries(*server).get(self.offset(index)?)?.term.0,
            Number::Plus(number, amount) => {
                return Some(self.number(number)?.saturating_add(*amount));
            }
        };
        Some(i64::try_from(value).unwrap_or(i64::MAX))
    }

    fn field(&self, meant: Server, field: Field) -> u64 {
        let ViewedServer { server, view } = self.server(meant);
        let progress = |follower| leadership(server.node()?)?.followers.get(&self.id(follower));
        match field {
            Field::Term if meant.is_disk => view.disk_term.0,
            Field::Term => server.current_term().0,
            Field::Commit => view.commit.0,
            Field::Applied => server.applied().0,
            Field::Last => self.log(meant).last_index().0,
            Field::Snapshot => self.log(meant).base().index.0,
            Field::Writes => server.process.as_ref().map_or(0, |it| it.writes.len() as u64),
            // If the server tracks no progress for that follower, use the initial values of Ongaro's TLA+
            // specification.
            Field::Match(follower) => progress(follower).map_or(0, |it| it.match_index.0),
            Field::Next(follower) => progress(follower).map_or(1, |it| it.next_index.0),
        }
    }

    pub(super) fn entry(&self, Place(sequence, index): &Place) -> Option<&'s Entry> {
        let offset = self.offset(index)?;
        match *sequence {
            Sequence::Log(server) => self.entries(server).get(offset),
            Sequence::Committed(server) => {
                let view = &self.server(server).view;
                view.log.get(offset).filter(|_| (offset as u64) < view.commit.0)
            }
            Sequence::Applied(server) => self.server(server).server.state_machine.get(offset),
            Sequence::Decided => self.history.decided.get(offset).map(|it| &it.entry),
            Sequence::OldDecided => self.old_history.decided.get(offset).map(|it| &it.entry),
        }
    }

    fn offset(&self, index: &Number) -> Option<usize> {
        usize::try_from(self.number(index)?).ok()?.checked_sub(1)
    }
}

fn last_index(servers: &[&ViewedServer], history: &History) -> usize {
    servers.iter().map(|it| it.view.log.len()).fold(history.decided.len(), usize::max)
}

fn is_of(entry: &Entry, kind: EntryKind) -> bool {
    match (&entry.payload, kind) {
        (Payload::Membership(it), EntryKind::Joint) => it.is_joint(),
        (Payload::Membership(_), EntryKind::Membership)
        | (Payload::Command(_), EntryKind::Command)
        | (Payload::Noop, EntryKind::Noop) => true,
        _ => false,
    }
}
