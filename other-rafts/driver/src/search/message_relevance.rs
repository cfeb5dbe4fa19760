//! Guesses which messages are dead (can no longer make a difference), and checks the guesses after a search.
//!
//! Nothing is known about the messages of another Raft. So the search guesses that a message which changes nothing
//! now never will. Afterwards, every server that can follow gets the message. A kind of guess that was wrong once is
//! not made again, and the search is repeated.

use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools as _;
use raft_explore::Relevance;
use raft_explore::control::Control;
use rayon::prelude::*;
use rustc_hash::{FxHashMap, FxHashSet};
use serde::{Deserialize, Serialize};

use crate::interface::view::Role;
use crate::learning::automaton::{Automaton, Problem};
use crate::learning::event::{Cause, MessageId};
use crate::learning::transitions::{State, StateId, Table, Transition};

/// A kind of guess about a message that leaves its receiver as it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Guess {
    message_kind: u64,
    /// The role of the receiver; none if the message is of an older term.
    role: Option<Role>,
    /// Whether the receiver may answer. Otherwise it sends nothing.
    refuses: bool,
}

/// The guesses that a search makes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Guesses {
    last_term: u64,
    /// Whether a server can fall back to what its disk has.
    crashes: bool,
    wrong: BTreeSet<Guess>,
    /// The roles to which a refusal makes a difference even in the last term.
    learning: BTreeSet<Role>,
}

/// The states after the explored steps of each state that represents its orbit.
type Successors = FxHashMap<StateId, BTreeSet<StateId>>;

impl Guesses {
    pub(crate) fn new(last_term: u64, crashes: bool) -> Guesses {
        Guesses { last_term, crashes, wrong: BTreeSet::new(), learning: BTreeSet::new() }
    }

    /// Guesses the relevance of a message, given what its receiver does at it now.
    pub(crate) fn relevance(
        &self,
        table: &Table,
        state: StateId,
        message: MessageId,
        now: &Transition,
    ) -> Relevance<MessageId> {
        match self.guess(table, state, message, now) {
            None => Relevance::Live,
            Some(Guess { refuses: true, .. }) => Relevance::Refused(message),
            Some(_) => Relevance::Dead,
        }
    }

    /// Guesses whether refusals can make a difference to a server. Mostly they only show a later term.
    pub(crate) fn learns_from_refusals(&self, table: &Table, state: StateId) -> bool {
        let state = table.state(state);
        self.lasting_term(state) < self.last_term
            || self.learning.contains(&state.view.role)
            || state.calls.iter().any(|call| table.message(*call).term < self.last_term)
    }

    fn lasting_term(&self, state: &State) -> u64 {
        if self.crashes { state.restarted.term } else { state.view.term }
    }

    fn guess(
        &self,
        table: &Table,
        id: StateId,
        message: MessageId,
        now: &Transition,
    ) -> Option<Guess> {
        let (state, known) = (table.state(id), table.message(message));
        let term = self.lasting_term(state);
        let role = (known.term == term).then_some(state.view.role);
        let guess = Guess { message_kind: known.kind, role, refuses: !now.sent.is_empty() };
        // An answer that a leader ignores now often matters after its next request.
        let is_over = state.view.role != Role::Leader || known.is_electoral;
        let is_late = known.term < term || (known.term == term && is_over && !guess.refuses);
        let is_made = is_late && state.view.role != Role::Stopped && !self.wrong.contains(&guess);
        (is_made && guess.fits(table, id, message, now)).then_some(guess)
    }

    /// Checks every guess that a search can have made. Returns the guesses without those that were wrong.
    ///
    /// The result means nothing if the control stops the check.
    pub(crate) fn checked(
        &self,
        automaton: &Automaton<'_, '_>,
        control: &Control,
    ) -> Result<Guesses, Problem> {
        let table = &automaton.table;
        let successors = successors(table);
        let claims = self.claims(table, &successors);
        let check = |(state, claims): (&StateId, &Vec<(MessageId, Guess)>)| {
            let (mut wrong, mut refusals) = (Vec::new(), Vec::new());
            for (message, guess) in claims.iter().filter(|_| control.stopped().is_none()) {
                let now = automaton.step(*state, Cause::Receive(*message).into())?;
                if guess.fits(table, *state, *message, &now) {
                    refusals.extend(now.messages());
                } else {
                    wrong.push(*guess);
                }
            }
            Ok((wrong, refusals))
        };
        let results: Vec<_> = claims.par_iter().map(check).collect::<Result<_, Problem>>()?;
        let mut checked = self.clone();
        checked.wrong.extend(results.iter().flat_map(|(wrong, _)| wrong));
        let refusals = results.iter().flat_map(|(_, refusals)| refusals).unique();
        let refusals = refusals.flat_map(|id| &table.message(*id).orbit).copied().collect();
        while let Some(role) =
            checked.role_that_learns(automaton, &successors, &refusals, control)?
        {
            checked.learning.insert(role);
        }
        Ok(checked)
    }

    /// Returns for each state the messages about which a guess was made there, or in a state before it. Leaves out
    /// those that do not reach the server.
    fn claims(
        &self,
        table: &Table,
        successors: &Successors,
    ) -> BTreeMap<StateId, Vec<(MessageId, Guess)>> {
        let mut open = Vec::new();
        for row in table.explored().filter(|row| row.event.crash_after.is_none()) {
            if let Cause::Receive(message) = row.event.cause {
                let guess = self.guess(table, row.from, message, &row.transition);
                open.extend(guess.map(|guess| (row.from, message, guess)));
            }
        }
        let (mut known, mut claims) = (FxHashSet::default(), BTreeMap::<_, Vec<_>>::new());
        while let Some((state, message, guess)) = open.pop() {
            let (state, event) = table.least(state, Cause::Receive(message).into());
            let message = event.cause.message().unwrap_or(message);
            if known.insert((state, message, guess)) {
                let after = successors.get(&state).into_iter().flatten();
                open.extend(after.map(|next| (*next, message, guess)));
                if table.reaches(state, event.cause) {
                    claims.entry(state).or_default().push((message, guess));
                }
            }
        }
        claims
    }

    /// Returns the role of a server that learns from a refusal, now or later, although the guess is that it does not.
    fn role_that_learns(
        &self,
        automaton: &Automaton<'_, '_>,
        successors: &Successors,
        refusals: &BTreeSet<MessageId>,
        control: &Control,
    ) -> Result<Option<Role>, Problem> {
        let table = &automaton.table;
        let learns = |state: StateId, next: &BTreeSet<StateId>| {
            let server = table.state(state).server;
            let to_it = refusals.iter().filter(|id| table.message(**id).sent.to == server);
            let arrivals = to_it.map(|id| Cause::Receive(*id));
            for cause in arrivals.filter(|cause| table.reaches(state, *cause)) {
                let now = automaton.step(state, cause.into())?;
                if !now.is_idle(state) || !now.sent.is_empty() {
                    return Ok(true);
                }
            }
            Ok(next.iter().any(|next| self.learns_from_refusals(table, *next)))
        };
        let is_guessed = |state| !refusals.is_empty() && !self.learns_from_refusals(table, state);
        let guessed = successors
            .par_iter()
            .filter(|(state, _)| is_guessed(**state) && control.stopped().is_none());
        let role = |state: &StateId| table.state(*state).view.role;
        guessed
            .find_map_any(|(state, next)| {
                learns(*state, next).map(|it| it.then(|| role(state))).transpose()
            })
            .transpose()
    }
}

impl Guess {
    /// Returns whether a server does at a message what the guess says.
    fn fits(self, table: &Table, state: StateId, message: MessageId, now: &Transition) -> bool {
        let is_refusal =
            |sent| self.refuses && table.message(sent).sent.to == table.message(message).from;
        now.is_idle(state) && now.messages().all(is_refusal)
    }
}

fn successors(table: &Table) -> Successors {
    let mut successors = Successors::default();
    for row in table.explored() {
        let (from, to) = (table.state(row.from), table.state(row.transition.to));
        for by in table.to_least(row.from) {
            successors.entry(from.orbit[by]).or_default().insert(to.orbit[by]);
        }
        for by in table.to_least(row.transition.to) {
            successors.entry(to.orbit[by]).or_default();
        }
    }
    successors
}
