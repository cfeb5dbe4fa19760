//! Chooses the places in a solution to which a report sends its reader.

use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools as _;

use crate::cause::Cause;
use crate::change::{Change, one_of, sentences, unsure};
use crate::damage::{Damage, Failure};
use crate::observer::natural;
use crate::record::{Message, RunRecord, StepRecord};
use crate::script::StepKind;

/// Returns the sentences that name places. `stall` has the places of a cluster that does not recover.
pub(crate) fn look_at(
    played: &RunRecord,
    failure: &Failure,
    cause: Option<&Cause>,
    stall: Option<Vec<Change>>,
) -> Vec<String> {
    let marked = cause.map(|it| it.places.clone()).filter(|it| !it.is_empty());
    let of_damage = stall.unwrap_or_else(|| match failure.damage {
        Damage::Deadlock | Damage::BusyLoop => of_standstill(&failure.text),
        Damage::AppliedOutOfOrder | Damage::WrongSnapshot => of_sends(played, failure.damage),
        Damage::SnapshotGoesBack => {
            of_old_snapshot(played).unwrap_or_else(|| of_sends(played, failure.damage))
        }
        Damage::Panic => of_panic(played, &failure.text),
        Damage::WrongResultOfStart => Change::at("Start"),
        Damage::TwoLeaders => of_lost_vote(played).unwrap_or_else(|| of_second_leader(played)),
        _ => of_lost_entry(played).unwrap_or_default(),
    });
    sentences(&match marked {
        Some(marked) if cause.is_some_and(|it| it.is_harmless) => {
            [marked, unsure(of_damage)].concat()
        }
        marked => marked.unwrap_or(of_damage),
    })
}

fn of_second_leader(played: &RunRecord) -> Vec<Change> {
    let last = played.steps.last().and_then(|(step, record)| Some((step, record.as_ref()?)));
    last.map_or_else(Vec::new, |(step, record)| record.places(step, &["role", "leads"]))
}

/// Returns the first statement that frees a vote within its term, or the one whose vote a crash finds unsaved.
fn of_lost_vote(played: &RunRecord) -> Option<Vec<Change>> {
    let mut voters = BTreeMap::new();
    played.recorded().find_map(|(step, record)| {
        let key = (step.server, record.term);
        if record.voted_for? >= 0 {
            voters.entry(key).or_insert((step, record));
            return None;
        }
        let (at, voter) = voters.get(&key)?;
        let is_unsaved = step.what == StepKind::Crash && !voter.changes.contains_key("saved vote");
        Some(if is_unsaved { voter.places(at, &["vote"]) } else { record.places(step, &["vote"]) })
    })
}

/// Returns the first statement that takes an entry out of a log after a service has got its command.
fn of_lost_entry(played: &RunRecord) -> Option<Vec<Change>> {
    let (mut applied, mut logs) = (BTreeSet::new(), BTreeMap::new());
    played.steps.iter().find_map(|(step, record)| {
        // A slow service may not have the commands of a snapshot yet.
        let record = record.as_ref().filter(|it| it.snapshot.index <= it.commands.len() as u64)?;
        let commands = record.log.as_ref()?.iter().filter_map(|it| it.command.as_ref());
        let has: BTreeSet<_> = commands.chain(&record.commands).collect();
        let had = logs.insert(step.server, has.clone())?;
        let is_lost =
            step.what != StepKind::Crash && had.difference(&has).any(|it| applied.contains(it));
        applied.extend(&record.commands);
        (is_lost && record.changes.contains_key("log")).then(|| record.places(step, &["log"]))
    })
}

/// A server may panic in the step in which it wins again, at a `nextIndex` of its last leadership. That step has no
/// record. Returns the statement by which it has won before.
fn of_kept_next_index(played: &RunRecord) -> Option<Vec<Change>> {
    let (last, _) = played
        .steps
        .last()
        .filter(|it| it.0.what == StepKind::Reply && it.0.method.to_lowercase().contains("vote"))?;
    let own = played.recorded().rev().filter(|it| it.0.server == last.server);
    let (_, former) = own.clone().next().filter(|it| !it.1.leads)?;
    let end = former.last_index()?;
    let ((step, won), _) =
        own.tuple_windows().find(|(it, before)| it.1.leads && !before.1.leads)?;
    former.next_index.iter().any(|it| *it > end + 1).then(|| won.places(step, &["role", "leads"]))
}

/// The report has the stack anyway. A function that fails at what another one has left behind is not to blame.
fn of_panic(played: &RunRecord, text: &str) -> Vec<Change> {
    let stack = text.split_once("\n  in ").map_or("", |it| it.1);
    // Another goroutine may fail at what a handler has just done.
    let last = played.steps.last().map(|it| &it.0);
    let handler = last.filter(|it| it.what == StepKind::Request && !stack.contains(&it.method));
    let handler = Change::at(handler.map_or("", |it| &it.method));
    (of_kept_next_index(played).or_else(|| of_index_below_log(played, text)))
        .or_else(|| of_lost_entry(played))
        .unwrap_or_else(|| one_of([Change::at(stack), handler].concat()))
}

/// A server that reads below its log may have left `commitIndex` or `lastApplied` there. Returns the function that has
/// moved the log away from it.
fn of_index_below_log(played: &RunRecord, panic: &str) -> Option<Vec<Change>> {
    let server = played.steps.last().filter(|_| panic.contains("[-"))?.0.server;
    let own = played.recorded().rev().filter(|it| it.0.server == server);
    let is_below = |it: &StepRecord| {
        [it.commit, it.last_applied]
            .iter()
            .flatten()
            .any(|index| *index < it.snapshot.index.cast_signed())
    };
    let (step, record) = own.take_while(|it| is_below(it.1)).last()?;
    Some(record.places(step, &["base"]))
}

/// The goroutines that wait for a lock are victims of the one that holds it; see `main.go`.
fn of_standstill(text: &str) -> Vec<Change> {
    let after = |start| {
        let rest = text.lines().find_map(|it| it.strip_prefix(start))?;
        Change::at(rest.trim_end_matches('.')).pop()
    };
    let before = |end| Change::at(text.lines().find_map(|it| it.trim().strip_suffix(end))?).pop();
    let taken = after("The lock was taken in ");
    // A function may have returned without giving its lock back. One with a name like `lock` is meant to.
    let takers = taken.iter().flat_map(Change::functions);
    let takers = takers.take_while_inclusive(|it| it.to_lowercase().contains("lock")).collect_vec();
    let holder = after("Its holder waits in ")
        .filter(|it| it.functions().iter().any(|it| takers.contains(it)));
    let place = before(" runs").or(holder).or(taken);
    Vec::from_iter(place.or_else(|| before(" waits to send on a channel")))
}

/// Returns whether `CondInstallSnapshot` changes something in a step. One that never does leaves all to the handler.
fn installs_on_request(record: &StepRecord) -> bool {
    record.changes.values().flatten().any(|it| it.functions().contains(&"CondInstallSnapshot"))
}

/// Returns the function that takes a snapshot which ends before what its service has.
fn of_old_snapshot(played: &RunRecord) -> Option<Vec<Change>> {
    let server = played.steps.last()?.0.server;
    let own = played.recorded().rev().filter(|it| it.0.server == server);
    let (_, last) = own.clone().next()?;
    if installs_on_request(last) {
        return Some(Change::at(&last.installer)).filter(|it| !it.is_empty());
    }
    let ((step, taken), (_, before)) = own.tuple_windows().find(|((step, it), _)| {
        step.what == StepKind::Request && it.request.as_ref().is_some_and(Message::is_snapshot)
    })?;
    let is_old = natural(taken.request.as_ref()?.index) < before.commands.len() as u64;
    let is_taken = taken.fields != before.fields || taken.changes.contains_key("applyCh");
    (is_old && is_taken).then(|| taken.places(step, &["base"]))
}

/// Returns the statement that has sent a wrong message on `applyCh`, and what may have put it out of order.
fn of_sends(played: &RunRecord, damage: Damage) -> Vec<Change> {
    let server = played.steps.last().map(|it| it.0.server);
    let own = played.steps.iter().rev().filter(|it| Some(it.0.server) == server);
    let own = own.take_while_inclusive(|it| it.0.what != StepKind::Crash).collect_vec();
    let records = || own.iter().flat_map(|it| &it.1);
    let sends = |it: &StepRecord| it.changes.get("applyCh").cloned().unwrap_or_default();
    let mut places = Vec::from_iter(records().find_map(|it| sends(it).pop()));
    // A second goroutine matters only if it has sent while the service did not read, or at once.
    let is_switch = |it: &StepKind| matches!(it, StepKind::Pause | StepKind::Resume);
    let switch = own.iter().enumerate().skip(1).find(|(_, it)| is_switch(&it.0.what));
    let paused = switch.filter(|(_, it)| it.0.what == StepKind::Pause).map(|it| it.0);
    let overlapping = own.iter().take(paused.unwrap_or(0) + 1);
    let mut rivals = overlapping.flat_map(|it| &it.1).flat_map(sends);
    let rival = rivals.rfind(|it| places.iter().all(|of| of.function() != it.function()));
    // A goroutine that empties a queue of the solution only passes on what it gets.
    let channel =
        |it: &Change| it.statement.split("<-").next()?.trim().rsplit('.').next().map(str::to_owned);
    places.retain(|it| {
        rival
            .as_ref()
            .is_none_or(|of| channel(of) == channel(it) || damage != Damage::SnapshotGoesBack)
    });
    places.extend(rival.filter(|_| damage != Damage::WrongSnapshot));
    // An earlier sender may not have counted what it has sent.
    let lags = |it: &&StepRecord| {
        it.last_applied.is_some_and(|at| natural(Some(at)) < it.commands.len() as u64)
    };
    let earlier = records().skip(1).find(|it| !sends(it).is_empty()).filter(lags);
    let earlier =
        earlier.and_then(|it| sends(it).pop()).filter(|_| damage == Damage::AppliedOutOfOrder);
    places.extend(earlier.clone());
    // Another function may have set lastApplied back.
    let written = records().next().and_then(|it| it.changes.get("applied")).into_iter().flatten();
    let is_other = |it: &&Change| places.iter().all(|of| !of.functions().contains(&it.function()));
    let other = written.rev().find(is_other).cloned();
    places.extend(other);
    let requests = own.iter().filter(|it| it.0.what == StepKind::Request);
    let mut requests = requests.filter_map(|it| Some((&it.0, it.1.as_ref()?)));
    let is_snapshot = |it: &StepRecord| it.request.as_ref().is_some_and(Message::is_snapshot);
    // A snapshot that is sent beside the applier cannot keep its place among the commands.
    let is_beside = |it: &&Change| {
        it.statement.contains("<-") && it.place.to_lowercase().contains("installsnap")
    };
    let is_meant = damage == Damage::WrongSnapshot || records().any(installs_on_request);
    let beside = places.iter().find(is_beside).filter(|_| !is_meant).cloned();
    if let Some((step, handler)) = requests.find(|it| is_snapshot(it.1)) {
        let handler = handler.places(step, &["base"]).into_iter();
        let is_named =
            |of: &Change| places.iter().any(|it| it.functions().contains(&of.function()));
        let handler = handler.filter(|it| !is_named(it)).collect_vec();
        places.extend(handler);
        places.extend(records().flat_map(|it| Change::at(&it.installer)).take(1));
        return match beside {
            Some(sender) => [vec![sender], unsure(places)].concat(),
            None => one_of(places),
        };
    }
    // An applier is right to go on after the lastApplied with which it has restarted.
    match own.last() {
        Some((step, Some(start))) if step.what == StepKind::Crash && lags(&start) => {
            one_of([start.places(step, &["applied"]), places].concat())
        }
        _ if paused.is_none() && earlier.is_some() => {
            earlier.into_iter().chain(unsure(places)).collect()
        }
        _ => one_of(places),
    }
}
