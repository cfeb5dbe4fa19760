//! Computes the steps of one server state with the real raft-core: its own actions, the deliveries of messages from
//! earlier terms, and the deliveries of letters.
//!
//! The graph sends a `Request` for the steps that it lacks, and gets an `Answer` with their *moves*: each move is a
//! step's next state and its label. Many threads run this code at once, so it only reads the search's tables. The graph
//! stores the answers afterwards.

use std::mem::{Discriminant, discriminant};
use std::ops::Range;

use raft_core::{Effect, Message};
use raft_trace::{Action, Envelope};

use super::alarm::Alarm;
use super::blocks::Memo;
use super::ghost::{Ghost, Link, Response, State, acknowledged, is_grant};
use super::label::{Label, Letter, Taken};
use super::outcomes::{Actor, Method, Outcomes, Raw};
use super::past::Past;
use super::prophecy;
use super::sets::Id;
use super::sorting::{Cause, Sorted, Sorter};
use crate::cluster::budget::Used;
use crate::cluster::interner::Interner;
use crate::cluster::rename::{Alike, set_apart};
use crate::cluster::server::Server;
use crate::cluster::{id, place};
use crate::node_properties::property_checks::reads_whole;

/// A server state, and which of its steps to compute.
pub(super) struct Request<'a> {
    pub(super) server: &'a Server,
    /// The state's ghost variables. `None` for a member of a group, for which only deliveries of letters are computed.
    pub(super) ghost: Option<&'a Ghost>,
    pub(super) memo: &'a Memo,
    /// Whether to compute the free steps: the actions that no bound counts, and the deliveries of messages from earlier
    /// terms.
    pub(super) free: bool,
    /// If set, the actions that count towards a bound are computed, starting from these budgets.
    pub(super) counted: Option<Used>,
    /// The letters to deliver.
    pub(super) letters: &'a [Id],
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

/// The steps that were computed for a request. `free`, `counted` and `by_letter` list the steps of each kind, as
/// positions in `moves`.
#[derive(Default)]
pub(super) struct Answer {
    /// For each step, the next state (`None` if the state is unchanged) and the label.
    pub(super) moves: Vec<(Option<Found<State>>, Found<Label>)>,
    pub(super) free: Vec<usize>,
    pub(super) counted: Vec<usize>,
    pub(super) by_letter: Vec<(Id, usize)>,
    /// The steps that enter a later term.
    pub(super) postponed: Vec<Taken>,
    /// The server after each step that changes it, not yet renamed to its canonical form. They are recorded only if a
    /// query is about steps.
    pub(super) successors: Vec<Server>,
    /// The number of steps that were tried.
    pub(super) tried: u64,
}

/// The read-only view of the search that a thread needs to answer requests.
#[derive(Clone, Copy)]
pub(super) struct Stepper<'a> {
    pub(super) method: Method<'a>,
    pub(super) sorter: Sorter<'a>,
    pub(super) past: &'a Past,
    pub(super) states: &'a Interner<State>,
    pub(super) labels: &'a Interner<Label>,
    pub(super) letters: &'a Interner<Letter>,
}

/// The parts of a delivered message that the runtime, the checks and the ghost variables read. Two deliveries from one
/// peer to one state have the same moves if they agree on these parts and on their raw result (see `outcomes`), so only
/// the first needs the runtime and the checks. This does not apply to a delivery for which `reads_whole` is true,
/// because the checks then read more of the message.
#[derive(PartialEq)]
struct Delivery {
    kind: Discriminant<Message>,
    /// The letter's `after_read`, or `None` for a message of an earlier term.
    after_read: Option<u8>,
    is_from_winner: bool,
    /// What the delivery would record in an empty link to the sender.
    link: Link,
    acknowledged: u8,
}

impl Delivery {
    fn of(message: &Message, cause: Cause<'_>, is_from_winner: bool, raw: &Raw) -> Delivery {
        let is_vote = |it: &Effect| matches!(it, Effect::Send { message, .. } if is_grant(message));
        let (mut link, grants_vote) = (Link::default(), raw.effects.iter().any(is_vote));
        link.receive(message, 0, Response { grants_vote, changes_server: raw.changed.is_some() });
        Delivery {
            kind: discriminant(message),
            after_read: if let Cause::Letter { after_read, .. } = cause {
                Some(after_read)
            } else {
                None
            },
            is_from_winner,
            link,
            acknowledged: if raw.effects.is_empty() { 0 } else { acknowledged(message) },
        }
    }
}

/// Positions in [`Answer::moves`].
type Moves = Range<usize>;

/// The working state of a thread while it answers one request.
struct Work<'a> {
    stepper: Stepper<'a>,
    server: &'a Server,
    alike: Alike,
    actor: Actor<'a>,
    /// The deliveries so far from the peer that is being handled, each with its raw result and its moves, for reuse by
    /// equivalent deliveries. Deliveries that read a guess are not listed.
    known: Vec<(Delivery, Raw, Moves)>,
    /// One combined step for the messages of earlier terms that leave the server unchanged. It sends the replies to all
    /// of these messages.
    refusals: Taken,
    answer: Answer,
}

impl<'a> Stepper<'a> {
    pub(super) fn answer(self, request: &Request<'a>) -> Result<Answer, Alarm> {
        let Request { server, memo, free, counted, letters, .. } = *request;
        let (blocks, ghost) = (self.sorter.blocks, request.ghost.copied().unwrap_or_default());
        let alike = *memo.alike.get_or_init(|| blocks.alike(server, &ghost));
        let actor = Actor::new(self.method, server, &memo.is_settled);
        let (known, refusals, answer) = Default::default();
        let mut work = Work { stepper: self, server, alike, actor, known, refusals, answer };
        if free {
            work.answer.free = work.actions(&ghost, Used::default(), false)?;
        }
        if let Some(used) = counted {
            work.answer.counted = work.actions(&ghost, used, true)?;
        }
        for peer in blocks.distinct_peers(server, alike).filter(|_| server.process.is_some()) {
            work.known.clear();
            let ends = (blocks.of[peer], blocks.of_server(server.id));
            for message in
                self.past.messages(ends).chain(self.sorter.pre_votes).take_while(|_| free)
            {
                let moves = work.deliver(&ghost, peer, message, Cause::Free)?;
                work.answer.free.extend(moves);
            }
            for number in
                letters.iter().filter(|it| (self.letters[**it].from, self.letters[**it].to) == ends)
            {
                let moves = work.deliver_letter(request.ghost, peer, &self.letters[*number])?;
                work.answer.by_letter.extend(moves.map(|it| (*number, it)));
            }
        }
        let refusals = std::mem::take(&mut work.refusals);
        let moves = work.sort(&ghost, Cause::Free, vec![refusals])?;
        work.answer.free.extend(moves);
        Ok(Answer { tried: work.actor.tried, ..work.answer })
    }
}

impl Work<'_> {
    /// If `counted` is true, takes the server's actions that count towards a bound. Otherwise takes its other actions.
    /// Returns the positions of their moves.
    fn actions(&mut self, ghost: &Ghost, used: Used, counted: bool) -> Result<Vec<usize>, Alarm> {
        let (system, mut found) = (self.stepper.method.prophecy.system, Vec::new());
        for (action, after) in system.allowed_actions(self.server, used) {
            let action = action.of(self.server.id);
            if (after != used) != counted || !prophecy::has_action(self.server, &action) {
                continue;
            }
            let alike = match action {
                Action::TransferLeadership { to, .. } => set_apart(self.alike, place(to)),
                _ => self.alike,
            };
            if let Outcomes::New(taken, _) = self.actor.take(&action, &alike, |_| None::<()>)? {
                let cause = if counted { Cause::Counted(after) } else { Cause::Free };
                found.extend(self.sort(ghost, cause, taken)?);
            }
        }
        Ok(found)
    }

    /// Delivers a letter as a message from `peer`, unless the ghost variables show that this peer cannot have sent it
    /// to this state. `of_state` holds the state's ghost variables, and is `None` for a member of a group.
    fn deliver_letter(
        &mut self,
        of_state: Option<&Ghost>,
        peer: usize,
        letter: &Letter,
    ) -> Result<Moves, Alarm> {
        let Letter { message, after_read, .. } = letter;
        // A member of a group has no ghost variables for this term, so the letter decides whether its sender is the
        // winner.
        let mut ghost = of_state.copied().unwrap_or_default();
        ghost[peer].is_winner |= of_state.is_none() && letter.from_winner;
        let (link, own) = (ghost[peer], ghost[place(self.server.id)]);
        // A letter that carries an earlier term is not delivered to a member of a group. There are two kinds of such
        // letters. One is the reply to a request of the current term (see `Sorter::is_question`), which the member
        // cannot have sent. The other is a variant's old message, which the search already delivered to the groups in
        // the message's own term.
        let is_current = message.term() == self.stepper.sorter.term;
        let fits = letter.from_winner <= link.is_winner
            && letter.to_winner <= own.is_winner
            && letter.heard <= link.asked
            && (letter.heard == 0 || own.waits == 0)
            && (is_current || of_state.is_some());
        let cause = Cause::Letter { from: peer, message, after_read: *after_read };
        match (fits, is_current) {
            (false, _) => Ok(0..0),
            (true, true) => self.deliver(&ghost, peer, message, cause),
            (true, false) => self.deliver(&ghost, peer, message, Cause::OldLetter),
        }
    }

    fn deliver(
        &mut self,
        ghost: &Ghost,
        peer: usize,
        message: &Message,
        cause: Cause<'_>,
    ) -> Result<Moves, Alarm> {
        let envelope = Envelope { from: id(peer), to: self.server.id, message: message.clone() };
        let delivery = |raw: &Raw| Delivery::of(message, cause, ghost[peer].is_winner, raw);
        let is_whole =
            |raw: &Raw| reads_whole(message, self.server.current_term(), raw.changed.is_some());
        let recognise = |raw: &Raw| {
            let own = (!is_whole(raw)).then(|| delivery(raw))?;
            let is_same = |(other, result, _): &&(_, Raw, _)| {
                *other == own && result.effects == raw.effects && result.has_node_of(raw)
            };
            self.known.iter().rev().find(is_same).map(|it| it.2.clone())
        };
        let alike = set_apart(self.alike, peer);
        let (mut taken, raw) =
            match self.actor.take(&Action::Deliver(envelope), &alike, recognise)? {
                Outcomes::Known(moves) => return Ok(moves),
                Outcomes::New(taken, raw) => (taken, raw.filter(|it| !is_whole(it))),
            };
        // This delivery only sends a reply, so it is merged into `refusals`, which saves many edges. That loses
        // nothing: every cell has the messages of earlier terms, so a state that can send one such reply can send all
        // of them.
        if let (Cause::Free, None, [only]) = (cause, &raw, &mut taken[..])
            && only.only_sends()
        {
            only.sent.retain(|it| !self.refusals.sent.contains(it));
            self.refusals.sent.append(&mut only.sent);
            return Ok(0..0);
        }
        let moves = self.sort(ghost, cause, taken)?;
        self.known.extend(raw.map(|raw| (delivery(&raw), raw, moves.clone())));
        Ok(moves)
    }

    /// Assigns each outcome to its term. An outcome that enters a later term is postponed, an outcome without any
    /// effect is dropped, and the others become moves. Returns the positions of the new moves.
    fn sort(&mut self, ghost: &Ghost, cause: Cause<'_>, all: Vec<Taken>) -> Result<Moves, Alarm> {
        let Stepper { method, sorter, states, labels, .. } = self.stepper;
        let first = self.answer.moves.len();
        for taken in all.into_iter().filter(|it| *it != Taken::default() || cause.is_counted()) {
            if method.prophecy.system.goals().has_action_property() {
                self.answer.successors.extend(taken.after.as_deref().cloned());
            }
            match sorter.sort((Some(self.server), ghost), cause, taken)? {
                Sorted::Later(taken) => self.answer.postponed.push(taken),
                Sorted::Now(None, label) if label == Label::default() => {}
                Sorted::Now(state, label) => {
                    let state = state.map(|it| Found::in_table(states, it));
                    self.answer.moves.push((state, Found::in_table(labels, label)));
                }
            }
        }
        Ok(first..self.answer.moves.len())
    }
}
