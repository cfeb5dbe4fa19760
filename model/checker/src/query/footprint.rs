//! The [`Footprint`] of a formula: the parts of the state that it reads. It is derived from the syntax tree, so two notations
//! for the same formula have the same footprint. The matches are exhaustive, so a new kind of atom cannot be forgotten.

use std::collections::BTreeSet;

use raft_core::{Bytes, NodeId, Payload};

use super::formula::{
    EntryKind, Field, Formula, Name, Number, Operand, Place, Quantifier, Sequence, Server, Status,
};

/// The parts of the state that some formulas observe. A state-space reduction must preserve them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Footprint {
    /// The servers that the formulas name explicitly.
    pub(crate) named: BTreeSet<NodeId>,
    /// The commands that they name.
    pub(crate) commands: BTreeSet<Bytes>,
    aspects: BTreeSet<Aspect>,
}

/// A kind of state or behaviour that a formula can observe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Aspect {
    /// The difference between a server that is down and one that has just restarted.
    Restarts,
    /// The state before a step.
    Steps,
    /// The decided entries before a step.
    EarlierDecisions,
    /// A leader's `next_index`.
    Guesses,
    Crashes,
    Reads,
    Applying,
    Disks,
    Snapshots,
    Storing,
    PreVotes,
    Memberships,
    Commands,
    /// A majority of all servers, whether or not they are members.
    Majority,
}

impl Footprint {
    pub(crate) fn of<'a>(formulas: impl IntoIterator<Item = &'a Formula>) -> Footprint {
        let mut footprint = Footprint::default();
        formulas.into_iter().for_each(|it| footprint.formula(it));
        footprint
    }

    pub(crate) fn sees(&self, aspect: Aspect) -> bool {
        self.aspects.contains(&aspect)
    }

    fn add(&mut self, aspects: &[Aspect]) {
        self.aspects.extend(aspects);
    }

    fn formula(&mut self, formula: &Formula) {
        match formula {
            Formula::Step(inner) | Formula::Not(inner) => self.formula(inner),
            Formula::And(parts) | Formula::Or(parts) => {
                for part in parts {
                    self.formula(part);
                }
            }
            Formula::Implies(parts, _) => parts.iter().for_each(|it| self.formula(it)),
            Formula::Quantified(quantifier, _, body) => {
                self.quantifier(*quantifier);
                self.formula(body);
            }
            Formula::Is(server, status, term) => {
                self.server(*server);
                self.status(*status);
                if let Some(term) = term {
                    self.number(term);
                }
            }
            Formula::Member(server, _, owner) => {
                self.add(&[Aspect::Restarts, Aspect::Memberships]);
                self.server(*server);
                self.server(*owner);
            }
            Formula::VotedFor(server, None) => self.server(*server),
            Formula::VotedFor(server, Some(other)) | Formula::Same(server, other) => {
                self.server(*server);
                self.server(*other);
            }
            Formula::Numbers(left, _, right) => {
                self.number(left);
                self.number(right);
            }
            Formula::Filled(place) => self.place(place),
            Formula::OfKind(place, kind) => {
                self.place(place);
                self.add(match kind {
                    EntryKind::Noop => &[],
                    EntryKind::Command => &[Aspect::Commands],
                    EntryKind::Membership | EntryKind::Joint => &[Aspect::Memberships],
                });
            }
            Formula::Entries(place, _, Operand::At(other)) => {
                self.place(place);
                self.place(other);
            }
            Formula::Entries(place, _, Operand::Literal(entry)) => {
                self.place(place);
                if let Payload::Command(command) = &entry.payload {
                    self.commands.insert(command.clone());
                }
            }
            Formula::ReadServed | Formula::StaleReadServed => self.add(&[Aspect::Reads]),
        }
    }

    fn quantifier(&mut self, quantifier: Quantifier) {
        match quantifier {
            Quantifier::All | Quantifier::Any | Quantifier::AtLeast(_) => {}
            Quantifier::Majority => self.add(&[Aspect::Majority]),
            Quantifier::Quorum(of) => {
                self.add(&[Aspect::Restarts]);
                self.server(of);
            }
        }
    }

    fn status(&mut self, status: Status) {
        self.add(match status {
            Status::Up | Status::Down => &[Aspect::Restarts, Aspect::Crashes],
            Status::Follower => &[Aspect::Restarts],
            Status::PreCandidate => &[Aspect::PreVotes],
            Status::Candidate | Status::Leader => &[],
            Status::Joint => &[Aspect::Restarts, Aspect::Memberships],
            Status::Storing => &[Aspect::Storing],
        });
    }

    fn server(&mut self, Server { name, is_old, is_disk }: Server) {
        if let Name::Id(id) = name {
            self.named.insert(id);
        }
        if is_old {
            self.old();
        }
        self.aspects.extend(is_disk.then_some(Aspect::Disks));
    }

    /// `old` can observe a crash and the following restart as two separate steps.
    fn old(&mut self) {
        self.add(&[Aspect::Steps, Aspect::Restarts]);
    }

    fn place(&mut self, Place(sequence, index): &Place) {
        self.number(index);
        match *sequence {
            Sequence::Log(server) => self.server(server),
            Sequence::Committed(server) => self.field(server, Field::Commit),
            Sequence::Applied(server) => self.field(server, Field::Applied),
            Sequence::Decided => {}
            Sequence::OldDecided => {
                self.old();
                self.add(&[Aspect::EarlierDecisions]);
            }
        }
    }

    fn number(&mut self, number: &Number) {
        match number {
            Number::Literal(_) | Number::Variable(_) => {}
            Number::Of(server, field) => self.field(*server, *field),
            Number::TermAt(server, index) => {
                self.server(*server);
                self.number(index);
            }
            Number::Plus(inner, _) => self.number(inner),
        }
    }

    fn field(&mut self, server: Server, field: Field) {
        self.server(server);
        match field {
            Field::Term | Field::Last => {}
            Field::Commit => self.add(&[Aspect::Restarts]),
            Field::Applied => self.add(&[Aspect::Applying]),
            Field::Snapshot => self.add(&[Aspect::Snapshots]),
            Field::Writes => self.add(&[Aspect::Disks]),
            Field::Match(follower) => self.server(follower),
            Field::Next(follower) => {
                self.add(&[Aspect::Guesses]);
                self.server(follower);
            }
        }
    }
}
