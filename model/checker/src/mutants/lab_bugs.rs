//! Bugs of public solutions of the course's lab that no other mutant has; see `specs/lab-solutions.md`.

#![expect(clippy::needless_pass_by_value, reason = "one type of function for every change")]

use raft_core::{Effect, Input, Message, Write};

use super::attacks::write_vote;
use super::bugs::bug;
use super::{Change, Moment, Mutant, Outcome};
use crate::properties::Property;

/// Returns all of them.
pub(super) fn all() -> Vec<Mutant> {
    let lab = |id, wrong, change: fn(&Moment<'_>, Outcome<'_>), property| {
        bug(id, "students", wrong).with(Change::After(change)).breaks(property).on(&["election-3"])
    };
    vec![
        // Its blank entry keeps this leader from voting again. A leader of the lab has none.
        lab("LA-01", "a new leader forgets its vote", leader_forgets, Property::VotesAreFacts),
        lab(
            "LA-02",
            "a follower forgets its vote at AppendEntries",
            follower_forgets,
            Property::VoteOnce,
        ),
        lab(
            "LA-03",
            "a candidate does not write its term and its vote",
            candidacy_is_not_written,
            Property::DiskIsFact,
        ),
        lab(
            "LA-04",
            "a leader takes a higher term, and stays leader",
            stays_leader,
            Property::ElectionSafety,
        ),
    ]
}

fn forget_vote(mut outcome: Outcome<'_>) {
    if outcome.node.voted_for.take().is_some() {
        write_vote(&mut outcome);
    }
}

fn is_append(input: &Input) -> bool {
    matches!(input, Input::Receive { message: Message::AppendEntries(_), .. })
}

fn write_of(effects: &mut [Effect]) -> Option<&mut Write> {
    if let [Effect::Persist { write, .. }, ..] = effects { Some(write) } else { None }
}

fn leader_forgets(moment: &Moment<'_>, outcome: Outcome<'_>) {
    if outcome.node.is_leader() && !moment.before.is_leader() {
        forget_vote(outcome);
    }
}

fn follower_forgets(moment: &Moment<'_>, outcome: Outcome<'_>) {
    if is_append(moment.input) && outcome.node.voted_for != Some(outcome.node.id()) {
        forget_vote(outcome);
    }
}

fn candidacy_is_not_written(moment: &Moment<'_>, outcome: Outcome<'_>) {
    if let (Input::ElectionTimeout, Some(write)) = (moment.input, write_of(outcome.effects)) {
        write.vote = None;
    }
}

fn stays_leader(moment: &Moment<'_>, outcome: Outcome<'_>) {
    if moment.before.is_leader() && outcome.node.current_term > moment.before.current_term {
        outcome.node.role = moment.before.role.clone();
    }
}
