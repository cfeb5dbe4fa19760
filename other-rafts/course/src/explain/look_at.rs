//! Fault localization: chooses the source locations that a report points to.
//!
//! Normally these are the locations of the first violated obligation. Without one, two kinds of failure still point to
//! a field: two leaders to the vote, and a wrong order on `applyCh` to `lastApplied`. Other failures get no location,
//! because their description already has a stack trace or the stuck state.

use std::collections::BTreeMap;

use itertools::Itertools as _;

use crate::explain::cause::Cause;
use crate::explain::observer::natural;
use crate::run::change::{Change, one_of, sentences, unsure};
use crate::run::record::{Field, Recorded, RunRecord};
use crate::run::script::StepKind;
use crate::shared::damage::Damage;

/// The maximum number of functions that are listed for a wrong message on `applyCh`.
const MAX_SUSPECTS: usize = 4;

/// Returns a sentence for each suspicious source location.
pub(crate) fn look_at(played: &RunRecord, damage: Damage, cause: Option<&Cause>) -> Vec<String> {
    let of_damage = match damage {
        Damage::TwoLeaders => of_lost_vote(played).unwrap_or_default(),
        Damage::AppliedOutOfOrder => of_apply_ch(played),
        // These locations are uncertain: the handler that accepted the snapshot may pass it on through a field that the
        // harness does not recognize.
        Damage::SnapshotGoesBack => unsure([of_old_snapshot(played), of_apply_ch(played)].concat()),
        _ => Vec::new(),
    };
    sentences(&match cause.filter(|it| !it.places.is_empty()) {
        Some(cause) if cause.is_harmless => unsure([cause.places.clone(), of_damage].concat()),
        Some(cause) => cause.places.clone(),
        None => of_damage,
    })
}

/// Finds where a server cleared or lost its vote within a term, which no correct Raft does. This works even if the
/// solution's messages differ from the paper's.
fn of_lost_vote(played: &RunRecord) -> Option<Vec<Change>> {
    let mut voters = BTreeMap::new();
    played.recorded().find_map(|(step, record)| {
        let key = (step.server, record.term);
        if record.voted_for? >= 0 {
            voters.entry(key).or_insert((step, record));
            return None;
        }
        let (at, voter) = voters.get(&key)?;
        let is_saved = voter.writes(Field::Vote).last().is_some_and(|it| it.saved_in.is_some());
        let is_undone = step.what == StepKind::Crash && !is_saved;
        let (step, record) = if is_undone { (*at, *voter) } else { (step, record) };
        Some(record.places(step, &[Field::Vote]))
    })
}

/// Returns the statements that determine the order on `applyCh`: sends on the channel, and writes of `lastApplied`. It
/// keeps each function's last such statement since the server started.
fn of_apply_ch(played: &RunRecord) -> Vec<Change> {
    let own = since_start(played).map(|it| it.1);
    let writes = |field| own.clone().flat_map(move |it| it.writes(field).iter().rev());
    let places = writes(Field::ApplyCh).chain(writes(Field::Applied)).unique_by(|it| it.function());
    let places = places.take(MAX_SUSPECTS).cloned().collect();
    let sees_both = [Field::ApplyCh, Field::Applied].iter().all(|it| writes(*it).next().is_some());
    if sees_both { one_of(places) } else { unsure(places) }
}

/// Returns the handler that most recently received a snapshot older than the service's state. It compares with the
/// highest index that the service ever reached, because a slow service may reach it only after the request.
fn of_old_snapshot(played: &RunRecord) -> Vec<Change> {
    let reached = since_start(played).map(|it| it.1.commands.len() as u64).max().unwrap_or(0);
    let is_old = |(step, record): &Recorded<'_>| {
        let request = record.request.as_ref().filter(|_| step.what == StepKind::Request);
        request.is_some_and(|it| it.is_snapshot() && natural(it.index) < reached)
    };
    since_start(played).find(is_old).map_or_default(|it| Change::at(&it.1.place))
}

/// Returns the steps of the failing server in reverse order, back to its latest start.
fn since_start(played: &RunRecord) -> impl Iterator<Item = Recorded<'_>> + Clone {
    let server = played.steps.last().map(|it| it.0.server);
    let own = played.recorded().rev().filter(move |it| Some(it.0.server) == server);
    own.take_while_inclusive(|it| it.0.what != StepKind::Crash)
}
