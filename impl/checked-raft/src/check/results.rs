//! Whether the answers and replies of a server are those of a fresh copy.

use std::fmt::Debug;

use raft_core::{Bytes, Entry};
use raft_node::MAX_CALL;
use raft_testbed::failure::Failure;

use super::diagnosis::Diagnosis;
use super::excerpt::{excerpt, excerpts};
use super::instance::{Instance, reply};
use super::mismatch::Mismatch;
use super::shown::{Likeness, Shown, is_permutation};
use super::step::Checkable;
use super::subject::Subject;
use crate::encoding::decode_known_fields;

/// How often equal values have to be shown alike before their text is trusted. Two hash sets agree half of the time,
/// and a check compares thousands.
const CONFIRMATIONS: usize = 40;

/// Returns an answer as the caller of `submit` would get it.
pub(super) fn delivered<S: Checkable>(answer: &Bytes) -> Result<S::Answer, Mismatch> {
    match answer.as_slice().len() {
        0 => {
            let line = "An answer cannot be encoded, exceeds a limit, or would be read back as a \
                 different value. Its caller gets `AnswerLost`.";
            Err(Mismatch::new(Diagnosis::Fails, line.into()))
        }
        1..=MAX_CALL => Ok(decode_known_fields(answer.as_slice()).map_err(Failure::from)?),
        length => {
            let line = format!("An answer has {length} bytes, but the limit is {MAX_CALL}.");
            Err(Mismatch::new(Diagnosis::LargeAnswer, line))
        }
    }
}

/// Says how an answer differs from that of the fresh copy, if it does.
pub(super) fn wrong_answer<S: Checkable>(
    command: &S::Command,
    expected: &Bytes,
    found: &Bytes,
) -> Result<Option<String>, Mismatch> {
    if expected == found {
        return Ok(None);
    }
    let show = |answer| delivered::<S>(answer).map(|it| Shown::of(&it));
    let (one, other) = (show(expected)?, show(found)?);
    // Serde writes a set as it writes a list. The order counts if `Debug` shows it and decoding keeps it.
    if is_permutation(expected.as_slice(), found.as_slice()) {
        let differs = |it: &Shown| one.likeness(it) == Likeness::Different;
        let varies = |_| show(expected).is_ok_and(|again| differs(&again));
        if !differs(&other) || (0..CONFIRMATIONS).any(varies) {
            return Ok(None);
        }
    }
    Ok(Some(difference(command, &one, &other)))
}

/// Says how a reply differs from that of the fresh copy, if it does. Both have applied `log`.
pub(super) fn wrong_reply<S: Checkable>(
    subject: &Subject<S>,
    log: &[Entry],
    query: &S::Query,
    expected: &Shown,
    found: &Shown,
) -> Result<Option<String>, Failure> {
    let is_wrong = match expected.likeness(found) {
        Likeness::Same => false,
        Likeness::Unsure => impossible_reply(subject, log, log.len(), query, [found])?.is_some(),
        Likeness::Different => true,
    };
    Ok(is_wrong.then(|| difference(query, expected, found)))
}

/// Returns one of the replies that a fresh copy never gives while it has applied `from` or more entries of `log`.
pub(super) fn impossible_reply<'r, S: Checkable>(
    subject: &Subject<S>,
    log: &[Entry],
    from: usize,
    query: &S::Query,
    replies: impl IntoIterator<Item = &'r Shown>,
) -> Result<Option<&'r Shown>, Failure> {
    let replay = || Instance::replay(subject, log, from, |copy| reply::<S>(&copy.reader, query));
    let possible = replay()?;
    let is = |likeness, found| possible.iter().any(|it| it.likeness(found) == likeness);
    let Some(found) = replies.into_iter().find(|found| !is(Likeness::Same, found)) else {
        return Ok(None);
    };
    if is(Likeness::Unsure, found) {
        for _ in 0..CONFIRMATIONS {
            if replay()?.iter().zip(&possible).any(|it| it.0.likeness(it.1) != Likeness::Same) {
                return Ok(None);
            }
        }
    }
    Ok(Some(found))
}

fn difference(asked: &dyn Debug, expected: &Shown, found: &Shown) -> String {
    let asked = excerpt(&format!("{asked:?}"));
    let [expected, found] = excerpts(&expected.text, &found.text);
    let hidden = if expected == found { " They differ in a part that `Debug` hides." } else { "" };
    format!("The server answers {asked} with {found}, and a fresh copy with {expected}.{hidden}")
}
