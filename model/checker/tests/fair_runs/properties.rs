//! Random liveness properties. Each has a text for the checker, and is evaluated here without the query language.

use fastrand::Rng;
use raft_checker::cluster::server::Server;
use raft_core::{Entry, Node, Payload, Role};

use super::faults::log;
use super::steps::{id, place};

const MAX_DEPTH: usize = 2;
/// One for the leading `forall`, one for each level of nesting, and one for a quantifier around an atom.
const VARIABLES: [&str; MAX_DEPTH + 2] = ["s", "t", "u", "v"];

/// A statement about the servers A and B, as text and as code.
type Atom = (&'static str, fn(&Server, &Server) -> bool);

/// The atoms in which `anybody`, `majority` or `everybody` can replace A.
const CLAIMS: [Atom; 13] = [
    ("A leads", |a, _| a.is_leader()),
    ("A is not leader", |a, _| !a.is_leader()),
    ("A is follower", |a, _| is_up_and(a, |it| matches!(it.role, Role::Follower { .. }))),
    ("A is candidate", |a, _| is_up_and(a, |it| matches!(it.role, Role::Candidate { .. }))),
    ("A is precandidate", |a, _| is_up_and(a, |it| matches!(it.role, Role::PreCandidate { .. }))),
    ("A is down", |a, _| a.process.is_none()),
    ("A voted for nobody", |a, _| vote(a).is_none()),
    ("A term >= 2", |a, _| a.current_term().0 >= 2),
    ("A last >= 1", |a, _| last(a) >= 1),
    ("A last >= 2", |a, _| last(a) >= 2),
    ("A commit >= 1", |a, _| commit(a) >= 1),
    ("A applied >= 1", |a, _| !a.state_machine.is_empty()),
    ("A writes > 0", |a, _| a.process.as_ref().is_some_and(|it| !it.writes.is_empty())),
];

const ABOUT_ONE: [Atom; 9] = [
    ("A commit = A last", |a, _| commit(a) == last(a)),
    ("A applied < A last", |a, _| a.state_machine.len() < log(a).entries().len()),
    ("A disk term = A term", |a, _| a.disk.current_term == a.current_term()),
    ("A term at A last = A term", |a, _| last(a) > 0 && log(a).last().term == a.current_term()),
    ("exists index i: A at i is command", |a, _| log(a).entries().iter().any(is_command)),
    ("A leads and A is voter", |a, _| {
        a.is_leader() && is_up_and(a, |it| it.membership.is_voter(a.id))
    }),
    ("A is up and A is voter", |a, _| is_up_and(a, |it| it.membership.is_voter(a.id))),
    ("A is up and A is learner", |a, _| is_up_and(a, |it| it.membership.learners.contains(&a.id))),
    ("A is up and A is joint", |a, _| is_up_and(a, |it| it.membership.is_joint())),
];

const ABOUT_TWO: [Atom; 8] = [
    ("A term = B term", |a, b| a.current_term() == b.current_term()),
    ("A term < B term", |a, b| a.current_term() < b.current_term()),
    ("A last = B last", |a, b| last(a) == last(b)),
    ("A last < B last", |a, b| last(a) < last(b)),
    ("A commit = B commit", |a, b| commit(a) == commit(b)),
    ("A voted for B", |a, b| vote(a) == Some(place(b.id))),
    ("B leads and A term = B term", |a, b| b.is_leader() && a.current_term() == b.current_term()),
    ("B is up and A is voter in B", |a, b| is_up_and(b, |it| it.membership.is_voter(a.id))),
];

fn is_up_and(server: &Server, test: impl Fn(&Node) -> bool) -> bool {
    server.process.as_ref().is_some_and(|it| test(&it.node))
}

fn vote(server: &Server) -> Option<usize> {
    server.process.as_ref().map_or(server.disk.voted_for, |it| it.node.voted_for).map(place)
}

fn last(server: &Server) -> u64 {
    log(server).last_index().0
}

fn commit(server: &Server) -> u64 {
    server.process.as_ref().map_or(0, |it| it.node.commit_index.0)
}

fn is_command(entry: &Entry) -> bool {
    matches!(entry.payload, Payload::Command(_))
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Who {
    Named(usize),
    Variable(usize),
}

impl Who {
    fn text(self) -> String {
        match self {
            Who::Named(place) => format!("n{}", id(place).0),
            Who::Variable(slot) => VARIABLES[slot].to_owned(),
        }
    }
}

#[derive(Clone, Copy)]
enum Quantifier {
    Forall,
    Exists,
    Quorum(Who),
}

enum Formula {
    Atom(Atom, Who, Who),
    Anybody(Atom),
    Majority(Atom),
    Everybody(Atom),
    Not(Box<Formula>),
    And(Box<[Formula; 2]>),
    Or(Box<[Formula; 2]>),
    /// The number is the slot of the variable.
    Quantified(Quantifier, usize, Box<Formula>),
}

impl Formula {
    fn text(&self) -> String {
        let inside = match self {
            Formula::Atom(atom, a, b) => atom.0.replace('A', &a.text()).replace('B', &b.text()),
            Formula::Anybody(atom) => atom.0.replace('A', "anybody"),
            Formula::Majority(atom) => atom.0.replace('A', "majority"),
            Formula::Everybody(atom) => atom.0.replace('A', "everybody"),
            Formula::Not(inner) => format!("not {}", inner.text()),
            Formula::And(parts) => format!("{} and {}", parts[0].text(), parts[1].text()),
            Formula::Or(parts) => format!("{} or {}", parts[0].text(), parts[1].text()),
            Formula::Quantified(quantifier, slot, body) => {
                let (name, body) = (VARIABLES[*slot], body.text());
                match quantifier {
                    Quantifier::Forall => format!("forall server {name}: {body}"),
                    Quantifier::Exists => format!("exists server {name}: {body}"),
                    Quantifier::Quorum(of) => {
                        format!("{0} is up and quorum {name} of {0}: {body}", of.text())
                    }
                }
            }
        };
        format!("({inside})")
    }

    /// `servers` has `None` for each server that stays down. `values` has the position that each variable stands for.
    fn is_true(&self, servers: &[Option<&Server>], values: [usize; VARIABLES.len()]) -> bool {
        let server = |who: Who| match who {
            Who::Named(place) => servers[place].unwrap(),
            Who::Variable(slot) => servers[values[slot]].unwrap(),
        };
        let live = || servers.iter().flatten().copied();
        match self {
            Formula::Atom((_, test), a, b) => test(server(*a), server(*b)),
            Formula::Anybody((_, test)) => live().any(|it| test(it, it)),
            Formula::Majority((_, test)) => {
                2 * live().filter(|it| test(it, it)).count() > servers.len()
            }
            Formula::Everybody((_, test)) => live().all(|it| test(it, it)),
            Formula::Not(inner) => !inner.is_true(servers, values),
            Formula::And(parts) => parts.iter().all(|it| it.is_true(servers, values)),
            Formula::Or(parts) => parts.iter().any(|it| it.is_true(servers, values)),
            Formula::Quantified(quantifier, slot, body) => {
                let agrees = |id| {
                    let mut values = values;
                    values[*slot] = place(id);
                    servers[place(id)].is_some() && body.is_true(servers, values)
                };
                match quantifier {
                    Quantifier::Forall => live().all(|it| agrees(it.id)),
                    Quantifier::Exists => live().any(|it| agrees(it.id)),
                    Quantifier::Quorum(of) => {
                        is_up_and(server(*of), |it| it.membership.has_majority(agrees))
                    }
                }
            }
        }
    }
}

pub(super) struct Property {
    pub(super) text: String,
    /// Whether it begins with `forall server s`.
    pub(super) binds_server: bool,
    trigger: Option<Formula>,
    response: Formula,
}

impl Property {
    pub(super) fn is_triggered(&self, servers: &[Option<&Server>], value: usize) -> bool {
        self.trigger.as_ref().is_none_or(|it| it.is_true(servers, [value; VARIABLES.len()]))
    }

    pub(super) fn is_answered(&self, servers: &[Option<&Server>], value: usize) -> bool {
        self.response.is_true(servers, [value; VARIABLES.len()])
    }

    /// Returns the servers that the property names or binds, as a bit mask.
    pub(super) fn always_live(&self, value: usize) -> u8 {
        let named = (0..8).filter(|place| self.text.contains(&Who::Named(*place).text()));
        named.chain(self.binds_server.then_some(value)).fold(0, |all, place| all | (1 << place))
    }
}

pub(super) struct Generator {
    random: Rng,
    servers: usize,
}

impl Generator {
    pub(super) fn new(seed: u64, servers: u64) -> Generator {
        Generator { random: Rng::with_seed(seed), servers: usize::try_from(servers).unwrap() }
    }

    pub(super) fn property(&mut self) -> Property {
        let binds_server = self.random.bool();
        let (bound, depth) = (usize::from(binds_server), self.random.usize(..=MAX_DEPTH));
        let trigger = (self.random.u8(..3) > 0).then(|| self.formula(1, bound));
        let response = self.formula(depth, bound);
        let prefix = if binds_server { "forall server s: " } else { "" };
        let left = trigger.as_ref().map_or("eventually".to_owned(), |it| it.text() + " leads to");
        let text = format!("{prefix}{left} {}", response.text());
        Property { text, binds_server, trigger, response }
    }

    /// `bound` is the number of variables in scope.
    fn formula(&mut self, depth: usize, bound: usize) -> Formula {
        let Some(depth) = depth.checked_sub(1) else { return self.leaf(bound) };
        match self.random.u8(..8) {
            0 => Formula::Not(Box::new(self.formula(depth, bound))),
            1 => Formula::And(Box::new([self.formula(depth, bound), self.formula(depth, bound)])),
            2 | 3 => {
                Formula::Or(Box::new([self.formula(depth, bound), self.formula(depth, bound)]))
            }
            4 | 5 => {
                let body = self.formula(depth, bound + 1);
                self.quantified(bound, body)
            }
            _ => self.leaf(bound),
        }
    }

    fn quantified(&mut self, bound: usize, body: Formula) -> Formula {
        let quantifier = match self.random.u8(..5) {
            0 | 1 => Quantifier::Forall,
            2 | 3 => Quantifier::Exists,
            _ => Quantifier::Quorum(self.who(bound)),
        };
        Formula::Quantified(quantifier, bound, Box::new(body))
    }

    fn leaf(&mut self, bound: usize) -> Formula {
        let a = self.who(bound);
        match self.random.u8(..10) {
            0 => Formula::Anybody(self.atom(&CLAIMS)),
            1 => Formula::Majority(self.atom(&CLAIMS)),
            2 => Formula::Everybody(self.atom(&CLAIMS)),
            3 | 4 => Formula::Atom(self.atom(&CLAIMS), a, a),
            5 | 6 => Formula::Atom(self.atom(&ABOUT_ONE), a, a),
            7 => {
                let b = std::iter::repeat_with(|| self.who(bound)).find(|b| *b != a).unwrap();
                Formula::Atom(self.atom(&ABOUT_TWO), a, b)
            }
            _ => {
                let body = Formula::Atom(self.atom(&ABOUT_TWO), a, Who::Variable(bound));
                self.quantified(bound, body)
            }
        }
    }

    fn atom(&mut self, atoms: &[Atom]) -> Atom {
        atoms[self.random.usize(..atoms.len())]
    }

    fn who(&mut self, bound: usize) -> Who {
        if bound > 0 && self.random.u8(..6) > 0 {
            Who::Variable(self.random.usize(..bound))
        } else {
            Who::Named(self.random.usize(..self.servers))
        }
    }
}
