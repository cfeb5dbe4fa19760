//! Takes the real steps of one state. The threads run this code, and only read what the search has stored.
//!
//! Most deliveries repeat an earlier one: thousands of old messages are refused alike. So each message first goes to
//! raft-core alone, which is cheap. The model's runtime and its checks run only if the result is new. That first step is
//! taken by a renamed server, and the renaming changes from state to state, so it also samples the symmetry of raft-core.

use std::mem::{Discriminant, discriminant};

use raft_core::{Effect, Input, Message};
use raft_trace::{Action, Envelope};
use raft_view::protocol::{Protocol, are_equal};

use super::alarm::Alarm;
use super::blocks::id;
use super::ghost::{Ghost, Link, Response, State, acknowledged, is_grant};
use super::label::{Label, Letter};
use super::past::Past;
use super::sets::Id;
use super::sorting::{Cause, Sorted, Sorter, Taken};
use crate::cluster::budget::Used;
use crate::cluster::interner::Interner;
use crate::cluster::place;
use crate::cluster::rename::Renaming;
use crate::cluster::server::{Process, Server};
use crate::cluster::symmetry_check::{Mirror, Reflection, SymmetryCheck, Volatile};
use crate::node_properties::property_checks::reads_whole;
use crate::search::bounded_cluster::BoundedCluster;

/// The steps that a state has not taken yet.
pub(super) struct Request<'a> {
    pub(super) server: &'a Server,
    /// `None` for a member of a group, which takes no step but to receive a letter.
    pub(super) ghost: Option<&'a Ghost>,
    /// Whether the free actions and the messages of earlier terms are wanted.
    pub(super) free: bool,
    /// The budgets from which the counted actions are wanted.
    pub(super) counted: Option<Used>,
    pub(super) letters: &'a [Id],
    /// Chooses the renamings.
    pub(super) seed: u64,
}

/// A value, or its id if the search has stored it already.
pub(super) enum Found<T> {
    Known(Id),
    New(Box<T>),
}

impl<T: Eq + std::hash::Hash> Found<T> {
    fn in_table(table: &Interner<T>, value: T) -> Found<T> {
        table.find(&value).map_or_else(|| Found::New(Box::new(value)), Found::Known)
    }
}

/// What a request has yielded. The lists of causes have positions in `moves`.
#[derive(Default)]
pub(super) struct Answer {
    /// The state after a step, unless it stays, and the step's label.
    pub(super) moves: Vec<(Option<Found<State>>, Found<Label>)>,
    pub(super) free: Vec<usize>,
    pub(super) counted: Vec<usize>,
    pub(super) by_letter: Vec<(Id, usize)>,
    pub(super) postponed: Vec<Taken>,
    /// The number of actions and deliveries that were tried.
    pub(super) tried: u64,
}

#[derive(Clone, Copy)]
pub(super) struct Stepper<'a> {
    pub(super) system: &'a BoundedCluster,
    pub(super) symmetry: &'a SymmetryCheck,
    pub(super) sorter: Sorter<'a>,
    pub(super) past: &'a Past,
    pub(super) states: &'a Interner<State>,
    pub(super) labels: &'a Interner<Label>,
    pub(super) letters: &'a Interner<Letter>,
}

/// All that the runtime, the checks and the ghost variables read of a delivery, beside the state before it.
#[derive(PartialEq)]
struct Delivery {
    kind: Discriminant<Message>,
    /// `None` for a message of an earlier term.
    after_read: Option<u8>,
    is_from_winner: bool,
    link: Link,
    acknowledged: u8,
}

/// An earlier delivery on a channel, with its result.
struct Known {
    delivery: Delivery,
    /// The node, if it has changed.
    changed: Option<Volatile>,
    effects: Vec<Effect>,
    /// The position of its move, if it has one.
    found: Option<usize>,
}

/// Deliveries from one peer to one state.
struct Channel<'a> {
    peer: usize,
    process: &'a Process,
    renaming: &'a Renaming,
    /// The renamed node, and a copy that takes the steps.
    before: Volatile,
    scratch: Volatile,
    effects: Vec<Effect>,
    known: Vec<Known>,
}

/// A request in progress.
struct Work<'a> {
    stepper: Stepper<'a>,
    server: &'a Server,
    rng: fastrand::Rng,
    answer: Answer,
}

impl<'a> Stepper<'a> {
    pub(super) fn answer(self, request: &Request<'a>) -> Result<Answer, Alarm> {
        let Request { server, free, counted, letters, seed, .. } = *request;
        let (blocks, ghost) = (self.sorter.blocks, request.ghost.copied().unwrap_or_default());
        let rng = fastrand::Rng::with_seed(seed);
        let mut work = Work { stepper: self, server, rng, answer: Answer::default() };
        if free {
            work.answer.free = work.actions(&ghost, Used::default(), false)?;
        }
        if let Some(used) = counted {
            work.answer.counted = work.actions(&ghost, used, true)?;
        }
        if !free && letters.is_empty() {
            return Ok(work.answer);
        }
        for peer in blocks.distinct_peers(server, &ghost) {
            let Some(channel) = &mut work.channel(peer) else { break };
            let ends = (blocks.of[peer], blocks.of_server(server.id));
            for message in self.past.messages(ends).take_while(|_| free) {
                let found = work.deliver(channel, &ghost, message, None)?;
                work.answer.free.extend(found);
            }
            for (number, letter) in letters.iter().map(|it| (*it, &self.letters[*it])) {
                // A server of an earlier term learns from the letter who has won.
                let mut ghost = ghost;
                ghost[peer].is_winner |= request.ghost.is_none() && letter.from_winner;
                let (link, own) = (ghost[peer], ghost[place(server.id)]);
                // A letter of an earlier term answers a question of this term, which no member of a group has asked.
                let is_current = letter.message.term() == self.sorter.term;
                if (letter.from, letter.to) == ends
                    && letter.from_winner <= link.is_winner
                    && letter.to_winner <= own.is_winner
                    && letter.heard <= link.asked
                    && (is_current || request.ghost.is_some())
                {
                    let after_read = is_current.then_some(letter.after_read);
                    let found = work.deliver(channel, &ghost, &letter.message, after_read)?;
                    work.answer.by_letter.extend(found.map(|it| (number, it)));
                }
            }
        }
        work.answer.free.sort_unstable();
        work.answer.free.dedup();
        Ok(work.answer)
    }
}

impl<'a> Work<'a> {
    fn next_renaming(&mut self) -> &'a Renaming {
        let all = &self.stepper.sorter.blocks.renamings;
        &all[self.rng.usize(usize::from(all.len() > 1)..all.len())]
    }

    /// Takes either the actions that a bound counts, or the others.
    fn actions(&mut self, ghost: &Ghost, used: Used, counted: bool) -> Result<Vec<usize>, Alarm> {
        let (Stepper { system, symmetry, .. }, mut found) = (self.stepper, Vec::new());
        let allowed = system.allowed_actions(self.server, used).into_iter();
        for (action, after) in allowed.filter(|it| (it.1 != used) == counted) {
            let mirror = symmetry.mirror(self.next_renaming(), None);
            if system.offers(self.server, &mirror, action) {
                self.answer.tried += 1;
                let cause = if counted { Cause::Counted(after) } else { Cause::Free };
                found.extend(self.take(&mirror, ghost, &action.of(self.server.id), cause)?);
            }
        }
        Ok(found)
    }

    /// Returns `None` if the server is down.
    fn channel(&mut self, peer: usize) -> Option<Channel<'a>> {
        let (process, renaming) = (self.server.process.as_ref()?, self.next_renaming());
        let before = renaming.volatile(&process.node, &process.memory);
        let (scratch, effects, known) = (before.clone(), Vec::new(), Vec::new());
        Some(Channel { peer, process, renaming, before, scratch, effects, known })
    }

    fn deliver(
        &mut self,
        channel: &mut Channel<'_>,
        ghost: &Ghost,
        message: &Message,
        after_read: Option<u8>,
    ) -> Result<Option<usize>, Alarm> {
        let Channel { peer, process, renaming, before, scratch, effects, known } = channel;
        self.answer.tried += 1;
        effects.clear();
        let input = Input::Receive { from: renaming.id(id(*peer)), message: message.clone() };
        self.stepper.system.protocol().step(&mut scratch.0, &mut scratch.1, input, effects);
        let same = |a: &Volatile, b: &Volatile| are_equal((&a.0, &a.1), (&b.0, &b.1));
        let changed = (!same(scratch, before)).then(|| std::mem::replace(scratch, before.clone()));

        let is_vote = |it: &Effect| matches!(it, Effect::Send { message, .. } if is_grant(message));
        let changes_server = changed.is_some();
        let (mut link, grants_vote) = (Link::default(), effects.iter().any(is_vote));
        link.receive(message, 0, Response { grants_vote, changes_server });
        let delivery = Delivery {
            kind: discriminant(message),
            after_read,
            is_from_winner: ghost[*peer].is_winner,
            link,
            acknowledged: if effects.is_empty() { 0 } else { acknowledged(message) },
        };
        let is_same = |it: &&Known| {
            it.delivery == delivery
                && it.effects == *effects
                && it.changed.is_some() == changes_server
                && it.changed.iter().zip(&changed).all(|(a, b)| same(a, b))
        };
        if let Some(earlier) = known.iter().rev().find(is_same) {
            return Ok(earlier.found);
        }
        let result = match &changed {
            Some(after) => Reflection::Changed(after, effects),
            None => Reflection::Unchanged(process, effects),
        };
        let mirror = self.stepper.symmetry.mirror(renaming, Some(result));
        let envelope = Envelope { from: id(*peer), to: self.server.id, message: message.clone() };
        let cause = after_read.map_or(Cause::Free, |after_read| Cause::Letter {
            from: *peer,
            message,
            after_read,
        });
        let found = self.take(&mirror, ghost, &Action::Deliver(envelope), cause)?;
        if !reads_whole(message, process.node.current_term, changes_server) {
            known.push(Known { delivery, changed, effects: effects.clone(), found });
        }
        Ok(found)
    }

    /// Takes a step with the model's runtime and checks. Returns the position of its move, if it does anything in this term.
    fn take(
        &mut self,
        mirror: &Mirror<'_>,
        ghost: &Ghost,
        action: &Action,
        cause: Cause<'_>,
    ) -> Result<Option<usize>, Alarm> {
        let Stepper { system, symmetry, sorter, states, labels, .. } = self.stepper;
        let step = system.checked_step(self.server, mirror as &dyn Protocol, action);
        if symmetry.asymmetry().is_some() {
            return Err(Alarm::Asymmetric);
        }
        let Some((after, reaction, findings)) = step else { return Ok(None) };
        let taken =
            Taken { after, sent: reaction.sent, facts: reaction.facts, broken: findings.broken };
        match sorter.sort((Some(self.server), ghost), cause, taken)? {
            Sorted::Later(taken) => self.answer.postponed.push(taken),
            Sorted::Now(None, label) if label == Label::default() => {}
            Sorted::Now(state, label) => {
                let state = state.map(|it| Found::in_table(states, it));
                self.answer.moves.push((state, Found::in_table(labels, label)));
                return Ok(Some(self.answer.moves.len() - 1));
            }
        }
        Ok(None)
    }
}
