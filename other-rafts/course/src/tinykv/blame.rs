//! Finds the first wrong step of a run, and the Go statement that made the offending change.

use raft_driver::{Input, Role, RunStep};
use raft_hunt::{Check, Finding, Harm};
use raft_view::obligations::Obligation as O;
use raft_view::properties::Property as P;

use super::record::{Story, Write};
use crate::run::change::{Change, one_of, unsure};

/// The first wrong step.
pub(super) struct Blame {
    /// The index of the step, counted from 0.
    pub(super) step: usize,
    /// A description of the error, if it differs from the obligation that the finding names.
    pub(super) wrong: Option<String>,
    pub(super) places: Vec<Change>,
}

/// Finds the first wrong step. Returns `None` for a panic or a stall that no wrong step precedes.
pub(super) fn blame(finding: &Finding, story: &Story<'_>) -> Option<Blame> {
    let check = &finding.cause.check;
    let step = finding.cause.step.checked_sub(1).min(story.length.checked_sub(1))?;
    let earlier = unsaved(story, step).or_else(|| match check {
        Check::Obligation(O::OneVotePerTerm) => forgotten_vote(story, step),
        Check::Obligation(O::VoteNeedsUpToDateLog) => overstated_log(story, step),
        _ => None,
    });
    let own = || Blame { step, wrong: None, places: writer(story, check, step) };
    earlier.or_else(|| (!matches!(check.harm(), Harm::Halt | Harm::Stall)).then(own))
}

/// Returns the statement in step `at` that last wrote the field that `check` concerns.
fn writer(story: &Story<'_>, check: &Check, at: usize) -> Vec<Change> {
    let (step, record) = &story.steps[at];
    let places = match record.change(field_of(check, step.after.role)) {
        Some(write) => write.places(),
        None if matches!(step.action.input, Input::Restart { .. }) => restart(),
        None => unsure(record.changes.first().map_or_default(Write::places)),
    };
    match check {
        // A receiver has to trust parts of a message, so the sender may be at fault instead.
        Check::Obligation(O::AcknowledgementIsTrue | O::FollowerLearnsCommit) => {
            one_of([places, story.sender(at).map_or_default(Write::places)].concat())
        }
        Check::Obligation(_) | Check::SnapshotHasItsMembers => places,
        // A correct step can cause the failure after an earlier wrong step that the server's view did not reveal.
        _ => unsure(places),
    }
}

/// Returns the field of TinyKV's Raft that a check concerns. `role` is the server's role after the step.
fn field_of(check: &Check, role: Role) -> &'static str {
    match check {
        Check::Obligation(O::TermNeverFalls) => "Term",
        Check::Obligation(O::OneVotePerTerm | O::VoteNeedsUpToDateLog) if role != Role::Leader => {
            "Vote"
        }
        Check::Obligation(O::OneVotePerTerm | O::VoteNeedsUpToDateLog | O::MajorityElects)
        | Check::Property(P::ElectionSafety | P::LeaderCompleteness) => "State",
        Check::Obligation(O::AcknowledgementIsTrue) => "Match",
        Check::Obligation(
            O::MajorityCommits
            | O::CommitInOwnTerm
            | O::FollowerLearnsCommit
            | O::SnapshotIsCommitted
            | O::AppliesWhatIsCommitted,
        ) => "committed",
        Check::SnapshotHasItsMembers => "Prs",
        _ => "entries",
    }
}

fn restart() -> Vec<Change> {
    Change::part_of("the code that reads from storage in ", "newRaft and newLog")
}

/// Finds a change that was never included in a `Ready`, and that a crash then lost. State reaches the storage only
/// through a `Ready`.
fn unsaved(story: &Story<'_>, cause: usize) -> Option<Blame> {
    let steps = &story.steps[..=cause];
    let (crash, server, field) = steps.iter().enumerate().find_map(|(at, (step, _))| {
        let field = story.before(at, step.action.server).unsaved.as_ref()?;
        matches!(step.action.input, Input::Restart { .. }).then_some((
            at,
            step.action.server,
            field,
        ))
    })?;
    let own = steps[..crash].iter().enumerate().filter(|it| it.1.0.action.server == server);
    let (step, (_, record)) = own.rev().take_while(|it| it.1.1.unsaved.is_some()).last()?;
    // Code that replaces entries must also lower `stabled`, or no `Ready` includes the new entries.
    let writer = record.change(field).filter(|_| field == "entries").map(Write::places);
    let places = one_of([writer.unwrap_or_default(), Change::at("Ready and HasReady")].concat());
    let wrong = format!(
        "n{server} changes {field}, but no Ready contains the change. The crash at step {} loses it.",
        crash + 1
    );
    Some(Blame { step, wrong: Some(wrong), places })
}

/// Given a second vote in one term, finds the step at which the server forgot, or did not record, its first vote.
fn forgotten_vote(story: &Story<'_>, cause: usize) -> Option<Blame> {
    let (second, steps) = (story.steps[cause].0, story.steps[..=cause].iter());
    let (server, term) = (second.action.server, second.after.term);
    let mut own = steps
        .enumerate()
        .filter(|(_, (step, _))| (step.action.server, step.after.term) == (server, term));
    own.find_map(|(at, (step, after))| {
        let before = story.before(at, server);
        let (vote, now) = (before.field("Vote")?, after.field("Vote")?);
        let (wrong, places) = if before.field("Term") == after.field("Term") {
            let forgets = vote != "0" && now != vote;
            let write = forgets.then(|| after.changes.iter().find(|it| it.field == "Vote"))?;
            let places = write.map_or_else(restart, Write::places);
            (format!("n{server} forgets that it has voted for n{vote} in term {term}."), places)
        } else {
            let omits = step.after.role == Role::Candidate && now != server.to_string();
            let write = after.change("State").or(after.change("Term")).filter(|_| omits)?;
            (format!("n{server} campaigns, but its Vote is {now}."), write.places())
        };
        Some(Blame { step: at, wrong: Some(wrong), places })
    })
}

/// Finds the step at which a candidate claimed a more recent log than it has. The voter is not at fault then, because
/// it must trust the request.
fn overstated_log(story: &Story<'_>, vote: usize) -> Option<Blame> {
    let (step, sent) = (story.origin(vote)?, story.sender(vote)?);
    let RunStep { action, after, .. } = story.steps[step].0;
    let (term, index) = sent.position?;
    let last_term = after.log.last().map_or(after.snapshot.term, |it| it.term);
    let last = after.snapshot.index + after.log.len() as u64;
    let wrong = format!(
        "n{} requests votes with last entry {index}@{term}, but its log ends at {last}@{last_term}.",
        action.server
    );
    ((term, index) > (last_term, last)).then(|| Blame {
        step,
        wrong: Some(wrong),
        places: sent.places(),
    })
}
