//! Far states with megabytes of commands.
//!
//! Such a case takes the model a thousand times as long as a usual one. So of many short cases only one of each shape is
//! taken, and its entries are inflated.

use std::collections::HashSet;
use std::hash::Hash;
use std::mem::discriminant;

use raft_comparison_case::Case;
use raft_core::{Bytes, Effect, Entry, Input, Log, LogWrite, Message, Payload, Write};

use crate::far;

/// The far states that are searched for shapes.
pub(crate) const STATES: u64 = 1500;

/// The most entries of a log or an input, and the most members.
const SHORT: usize = 6;

/// Twice the bytes after which a server with default settings compacts its log.
const FULL_LOG: usize = 64 << 20;

/// Shows the cases, in which each command has this length.
pub(crate) fn walk(first_seed: u64, length: usize, visit: &mut (dyn FnMut(&Case) -> bool + Send)) {
    let (mut seen, command) = (HashSet::new(), Bytes::from(vec![7; length]));
    let mut inflating = |case: &Case| match inflated(case, &command) {
        Some(large) if seen.insert(shape(&large)) => visit(&large),
        _ => true,
    };
    (first_seed..first_seed + STATES).all(|seed| far::walk(seed, &mut inflating));
}

/// Shows a few cases whose log has [`FULL_LOG`] bytes: one for each kind of effect that carries several entries.
pub(crate) fn walk_full_logs(first_seed: u64, visit: &mut (dyn FnMut(&Case) -> bool + Send)) {
    let (mut seen, small) = (HashSet::new(), Bytes::from("7"));
    let mut inflating = |case: &Case| {
        let Some(short) = inflated(case, &small) else { return true };
        let commands =
            log_of(&short).entries().iter().filter(|it| it.membership().is_none()).count();
        if commands < 3 || !seen.insert((discriminant(&short), carriers(&short))) {
            return true;
        }
        inflated(case, &Bytes::from(vec![7; FULL_LOG.div_ceil(commands)]))
            .is_none_or(|it| visit(&it))
    };
    (first_seed..first_seed + STATES).all(|seed| far::walk(seed, &mut inflating));
}

/// Returns the kind of the call, and those of its effects that carry several entries.
fn shape(case: &Case) -> impl Eq + Hash + use<> {
    let call = match case {
        Case::Step { input: Input::Receive { message, .. }, .. } => {
            (None, Some(discriminant(message)))
        }
        Case::Step { input, .. } => (Some(discriminant(input)), None),
        Case::Restart { .. } | Case::Write { .. } => (None, None),
    };
    (discriminant(case), call, carriers(case))
}

/// Returns the kinds of the effects that carry several entries, and whether the step writes.
fn carriers(case: &Case) -> impl Eq + Hash + use<> {
    let carries_several = |effect: &&Effect| match effect {
        Effect::Apply { entries, .. }
        | Effect::Persist {
            write: Write { log: Some(LogWrite::Append { entries, .. }), .. },
            ..
        } => entries.iter().filter(|it| it.membership().is_none()).count() > 2,
        Effect::Send { message: Message::AppendEntries(request), .. } => request.entries.len() > 2,
        _ => false,
    };
    far::next(case.clone()).map(|(_, effects)| {
        let mut kinds: Vec<_> = effects.iter().filter(carries_several).map(discriminant).collect();
        kinds.dedup();
        (kinds, matches!(effects.first(), Some(Effect::Persist { .. })))
    })
}

fn log_of(case: &Case) -> &Log {
    match case {
        Case::Step { node, .. } => &node.log,
        Case::Restart { disk, .. } | Case::Write { disk, .. } => &disk.log,
    }
}

/// Returns a short case with this command in every entry that has no configuration.
fn inflated(case: &Case, command: &Bytes) -> Option<Case> {
    let inflate = |entries: &[Entry]| {
        let one = |entry: &Entry| match entry.payload {
            Payload::Membership(_) => entry.clone(),
            _ => Entry { term: entry.term, payload: Payload::Command(command.clone()) },
        };
        (entries.len() <= SHORT).then(|| entries.iter().map(one).collect::<Vec<_>>())
    };
    if matches!(case, Case::Step { node, .. } if node.membership.members().len() > SHORT) {
        return None;
    }
    let log = log_of(case);
    let log = Log::new(log.snapshot().clone(), inflate(log.entries()).filter(|it| it.len() > 2)?);
    let mut case = case.clone();
    match &mut case {
        Case::Restart { disk, .. } | Case::Write { disk, .. } => disk.log = log,
        Case::Step { node, input } => {
            node.log = log;
            match input {
                Input::Propose { commands } => {
                    *commands = vec![command.clone(); commands.len().min(SHORT)];
                }
                Input::Receive { message: Message::AppendEntries(it), .. } => {
                    it.entries = inflate(&it.entries)?;
                }
                _ => {}
            }
        }
    }
    Some(case)
}
