//! Projects a server on what some formulas read. The layered search evaluates them once for each combination of
//! projections, instead of each combination of servers.
//!
//! Invariant: two servers with the same [`Projection`] give the same result in `evaluation.rs`. The matches below are
//! exhaustive, so that a new kind of atom cannot be forgotten.

use std::collections::BTreeSet;
use std::mem::{Discriminant, discriminant};
use std::sync::Arc;

use raft_core::{Entry, Index, Log, Membership, NodeId, Role, Term};

use super::formula::{Field, Formula, Number, Operand, Place, Quantifier, Sequence, Status};
use crate::cluster::server::leadership;
use crate::cluster::viewed_server::ViewedServer;

/// A part of a server that only some formulas read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    Role,
    Vote,
    Membership,
    Storing,
    Commit,
    StateMachine,
    Snapshot,
    Writes,
    Match,
    Next,
}

/// The parts that some formulas read.
#[derive(Clone, Debug, Default)]
pub(crate) struct Parts(BTreeSet<Part>);

/// What formulas can see of a server. A part that they do not read is `None`.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct Projection {
    /// The term, vote and log, in memory and on disk. Every quantifier over terms or indexes reads the terms and logs.
    state: [(Term, Option<NodeId>, Vec<Entry>); 2],
    /// The last indexes. They differ from the lengths of the logs only if a bug has damaged a snapshot.
    last: [Index; 2],
    local: Local,
    membership: Option<Arc<Membership>>,
    progress: Vec<(NodeId, Option<Index>, Option<Index>)>,
}

/// The parts of a projection that name no server.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Local {
    role: Option<Discriminant<Role>>,
    is_storing: Option<bool>,
    commit: Option<Index>,
    state_machine: Option<Vec<Entry>>,
    snapshots: Option<[Index; 2]>,
    writes: Option<usize>,
}

impl Parts {
    pub(crate) fn of<'a>(formulas: impl IntoIterator<Item = &'a Formula>) -> Parts {
        let mut parts = Parts::default();
        for formula in formulas {
            parts.formula(formula);
        }
        parts
    }

    /// Returns whether servers with the same projection have the same role.
    pub(crate) fn has_roles(&self) -> bool {
        self.0.contains(&Part::Role)
    }

    /// Returns whether a projection depends on the ids of the server's peers.
    pub(crate) fn name_peers(&self) -> bool {
        [Part::Vote, Part::Match, Part::Next].iter().any(|it| self.0.contains(it))
    }

    fn formula(&mut self, formula: &Formula) {
        match formula {
            Formula::Step(inner) | Formula::Not(inner) => self.formula(inner),
            Formula::And(parts) | Formula::Or(parts) => self.0.extend(Parts::of(parts).0),
            Formula::Implies(parts, _) => self.0.extend(Parts::of(&**parts).0),
            Formula::Quantified(quantifier, _, body) => {
                self.0.extend(
                    matches!(quantifier, Quantifier::Quorum(_)).then_some(Part::Membership),
                );
                self.formula(body);
            }
            Formula::Is(_, status, term) => {
                self.0.insert(match status {
                    Status::Joint => Part::Membership,
                    Status::Storing => Part::Storing,
                    Status::Up
                    | Status::Down
                    | Status::Follower
                    | Status::PreCandidate
                    | Status::Candidate
                    | Status::Leader => Part::Role,
                });
                if let Some(term) = term {
                    self.number(term);
                }
            }
            Formula::Member(..) => _ = self.0.insert(Part::Membership),
            Formula::Numbers(left, _, right) => {
                self.number(left);
                self.number(right);
            }
            Formula::Filled(place)
            | Formula::OfKind(place, _)
            | Formula::Entries(place, _, Operand::Literal(_)) => self.place(place),
            Formula::Entries(left, _, Operand::At(right)) => {
                self.place(left);
                self.place(right);
            }
            Formula::VotedFor(..) => _ = self.0.insert(Part::Vote),
            Formula::Same(..) | Formula::ReadServed | Formula::StaleReadServed => {}
        }
    }

    fn place(&mut self, Place(sequence, index): &Place) {
        self.0.extend(match sequence {
            Sequence::Committed(_) => Some(Part::Commit),
            Sequence::Applied(_) => Some(Part::StateMachine),
            Sequence::Log(_) | Sequence::Decided | Sequence::OldDecided => None,
        });
        self.number(index);
    }

    fn number(&mut self, number: &Number) {
        match number {
            Number::Literal(_) | Number::Variable(_) => {}
            Number::TermAt(_, inner) | Number::Plus(inner, _) => self.number(inner),
            Number::Of(_, field) => self.0.extend(match field {
                Field::Term | Field::Last => None,
                Field::Commit => Some(Part::Commit),
                Field::Applied => Some(Part::StateMachine),
                Field::Snapshot => Some(Part::Snapshot),
                Field::Writes => Some(Part::Writes),
                Field::Match(_) => Some(Part::Match),
                Field::Next(_) => Some(Part::Next),
            }),
        }
    }

    fn local(&self, ViewedServer { server, view }: &ViewedServer) -> Local {
        let (reads, process) = (|part| self.0.contains(&part), server.process.as_ref());
        Local {
            role: server.node().filter(|_| reads(Part::Role)).map(|it| discriminant(&it.role)),
            is_storing: reads(Part::Storing)
                .then(|| process.is_some_and(|it| it.storing.is_some())),
            commit: reads(Part::Commit).then_some(view.commit),
            state_machine: reads(Part::StateMachine).then(|| server.state_machine.clone()),
            snapshots: reads(Part::Snapshot)
                .then(|| [server.log(), &server.disk.log].map(|it| it.base().index)),
            writes: reads(Part::Writes).then(|| process.map_or(0, |it| it.writes.len())),
        }
    }

    pub(crate) fn project(&self, viewed: &ViewedServer) -> Projection {
        let (ViewedServer { server, view }, reads) = (viewed, |part| self.0.contains(&part));
        let vote = server.node().map_or(view.disk_vote, |it| it.voted_for);
        let followers =
            server.node().and_then(leadership).filter(|_| reads(Part::Match) || reads(Part::Next));
        let progress = followers.iter().flat_map(|it| &it.followers).map(|(id, it)| {
            (
                *id,
                reads(Part::Match).then_some(it.match_index),
                reads(Part::Next).then_some(*it.next_index),
            )
        });
        Projection {
            state: [
                (server.current_term(), vote.filter(|_| reads(Part::Vote)), view.log.to_vec()),
                (
                    view.disk_term,
                    view.disk_vote.filter(|_| reads(Part::Vote)),
                    view.durable.to_vec(),
                ),
            ],
            last: [server.log(), &server.disk.log].map(Log::last_index),
            local: self.local(viewed),
            membership: server
                .node()
                .filter(|_| reads(Part::Membership))
                .map(|it| Arc::clone(&it.membership)),
            progress: progress.collect(),
        }
    }
}
