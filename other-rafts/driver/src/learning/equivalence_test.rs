//! The equivalence test: conformance testing of the learned automaton against real servers. It checks that a view
//! forgets nothing, and that the names of servers make no difference.
//!
//! Every step into a state is another path to its view. A server that has come that way has to do at each input what
//! the table says. So has a server that has come the first way under any renaming.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::BuildHasher as _;
use std::mem::discriminant;

use raft_explore::control::Control;
use rayon::prelude::*;
use rustc_hash::{FxBuildHasher, FxHashMap};

use crate::learning::automaton::{Automaton, Problem};
use crate::learning::event::{Cause, Event, Path};
use crate::learning::transitions::{Row, StateId, Table, Transition};

/// The most self-loops in one chain. In a long chain, one is likely to undo the hidden effect of another.
const LONGEST_CHAIN: usize = 16;

/// How much of the automaton a test has covered.
#[derive(Clone, Copy)]
pub(crate) struct Coverage {
    /// The number of pairs that were tried.
    pub(crate) tried: usize,
    /// The number of all pairs.
    pub(crate) all: usize,
}

/// A path to a state.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Arrival {
    /// The first path to another state, and a step from there.
    Step(StateId, Event),
    /// The first path to the state under a renaming.
    Renamed(StateId, usize),
}

/// A test case: a path to a state, and an event in that state.
type Pair = (Arrival, Event);

/// The explored steps into and out of a state, each with its kind.
#[derive(Default)]
struct Junction {
    arrivals: BTreeSet<(Arrival, u64)>,
    departures: BTreeSet<(Event, u64)>,
}

impl Junction {
    /// Returns the events that lead from its state to itself, without restarts, which would erase forgotten state.
    fn self_loops(&self, state: StateId) -> Vec<Event> {
        let event = |(arrival, _): &(Arrival, u64)| match *arrival {
            Arrival::Step(from, event) if from == state && !event.restarts() => Some(event),
            _ => None,
        };
        self.arrivals.iter().filter_map(event).collect()
    }
}

/// Tests a stratified sample of about `most` pairs. Each kind of pair gets the same share, so that rare kinds are
/// tested in full.
pub(crate) fn test_pairs(
    automaton: &Automaton<'_, '_>,
    most: usize,
    control: &Control,
) -> Result<Coverage, Problem> {
    let table = &automaton.table;
    let junctions = junctions(table);
    let pairs = || {
        let all =
            junctions.values().flat_map(|it| itertools::iproduct!(&it.arrivals, &it.departures));
        all.map(|((arrival, a), (departure, b))| ((*arrival, *departure), (*a, *b)))
    };
    let mut kinds: FxHashMap<(u64, u64), (usize, usize)> = FxHashMap::default();
    pairs().for_each(|(_, kind)| kinds.entry(kind).or_default().0 += 1);
    let all = kinds.values().map(|(count, _)| count).sum();
    let share = share(kinds.values().map(|(count, _)| *count).collect(), most);
    let is_chosen = |(_, kind): &(Pair, (u64, u64))| {
        let (count, seen) = kinds.entry(*kind).or_default();
        *seen += 1;
        (*seen - 1).is_multiple_of(count.div_ceil(share))
    };
    let chosen: Vec<Pair> = pairs().filter(is_chosen).map(|(pair, _)| pair).collect();
    let renamings = table.renamings.all().len();
    let running = chosen.par_iter().enumerate().filter(|_| control.stopped().is_none());
    let tried = running.map(|(n, pair)| try_pair(automaton, *pair, n % renamings).map(|()| 1));
    Ok(Coverage { tried: tried.sum::<Result<usize, Problem>>()?, all })
}

/// Tests the pairs that begin with a self-loop, in at most `most` groups.
///
/// An input that changes only forgotten state looks like a self-loop. So does every ignored message, and a sample
/// misses the one among the many. Self-loops can be chained, so that one request tries many of them before an event.
/// Only a pair that fails by itself is reported.
pub(crate) fn test_self_loops(
    automaton: &Automaton<'_, '_>,
    most: usize,
    control: &Control,
) -> Result<(), Problem> {
    let junctions = junctions(&automaton.table);
    let loops: Vec<_> = junctions.iter().map(|(state, it)| it.self_loops(*state)).collect();
    let groups = junctions.iter().zip(&loops).flat_map(|((state, junction), loops)| {
        let all = itertools::iproduct!(loops.chunks(LONGEST_CHAIN), &junction.departures);
        all.map(|(chain, (event, _))| (*state, chain, *event))
    });
    let stride = groups.clone().count().div_ceil(most).max(1);
    let chosen: Vec<_> = groups.step_by(stride).collect();
    let running = chosen.into_par_iter().filter(|_| control.stopped().is_none());
    running.try_for_each(|(state, chain, event)| {
        let first = automaton.table.state(state).path.clone();
        let path = chain.iter().fold(first, |path, event| path.then(*event));
        if agrees(automaton, state, &path, event)? {
            return Ok(());
        }
        chain.iter().try_for_each(|it| try_pair(automaton, (Arrival::Step(state, *it), event), 0))
    })
}

/// Returns the largest quota for each kind with which the sample has at most `most` pairs. It is at least one.
fn share(mut counts: Vec<usize>, mut most: usize) -> usize {
    counts.sort_unstable();
    for (place, count) in counts.iter().enumerate() {
        let even = most / (counts.len() - place);
        if even < *count {
            return even.max(1);
        }
        most -= count;
    }
    usize::MAX
}

/// Returns the junctions of the states that represent their orbits.
fn junctions(table: &Table) -> BTreeMap<StateId, Junction> {
    let mut junctions: BTreeMap<StateId, Junction> = BTreeMap::new();
    let intact = table.explored().filter(|row| row.transition.broken().is_none());
    for row in intact.filter(|row| table.reaches(row.from, row.event.cause)) {
        let (kind, to) = (kind(table, row), row.transition.to);
        for by in table.to_least(row.from) {
            let (from, event) = table.rename(by, row.from, row.event);
            junctions.entry(from).or_default().departures.insert((event, kind));
        }
        if let Some(by) = table.to_least(to).next() {
            let (from, event) = table.rename(by, row.from, row.event);
            let junction = junctions.entry(table.state(to).orbit[by]).or_default();
            junction.arrivals.insert((Arrival::Step(from, event), kind));
        }
    }
    for (state, junction) in &mut junctions {
        let renamed = table.renamings.all().map(|by| (Arrival::Renamed(*state, by), by as u64));
        junction.arrivals.extend(renamed);
    }
    junctions
}

/// Returns a hash that similar steps share.
fn kind(table: &Table, row: &Row) -> u64 {
    let Row { from, event, transition, .. } = row;
    let view = &table.state(*from).view;
    let message = event.cause.message().map(|id| table.message(id));
    // All late messages are one kind, or else they would be most of the kinds.
    let message = message.filter(|it| it.term >= view.term).map(|it| it.kind);
    let local =
        if let Cause::Local(local) = event.cause { Some(discriminant(&local)) } else { None };
    let (cause, stays) = (discriminant(&event.cause), transition.to == *from);
    FxBuildHasher.hash_one((view.role, cause, message, local, stays, transition.sent.len()))
}

fn try_pair(
    automaton: &Automaton<'_, '_>,
    (arrival, event): Pair,
    by: usize,
) -> Result<(), Problem> {
    let table = &automaton.table;
    let (from, arrival) = match arrival {
        Arrival::Step(from, arrival) => (from, arrival),
        Arrival::Renamed(state, by) => {
            let (state, event) = table.rename(by, state, event);
            return verify(automaton, state, &table.state(state).path, event);
        }
    };
    let (_, event) = table.rename(by, from, event);
    let (from, arrival) = table.rename(by, from, arrival);
    let (first, state) = (&table.state(from).path, automaton.step(from, arrival)?.to);
    let path = first.then(arrival);
    if agrees(automaton, state, &path, event)? {
        return Ok(());
    }
    verify(automaton, from, first, arrival)?;
    explain(automaton, state, &path, event)
}

/// Fails unless the server at the end of a path to a state does at an event what the table says.
pub(crate) fn verify(
    automaton: &Automaton<'_, '_>,
    state: StateId,
    path: &Path,
    event: Event,
) -> Result<(), Problem> {
    if agrees(automaton, state, path, event)? {
        Ok(())
    } else {
        explain(automaton, state, path, event)
    }
}

fn agrees(
    automaton: &Automaton<'_, '_>,
    state: StateId,
    path: &Path,
    event: Event,
) -> Result<bool, Problem> {
    // The text of a violation names servers, and is not renamed.
    let without_text = |mut transition: Transition| {
        let rest = transition.rest.as_mut().map(std::sync::Arc::make_mut);
        rest.into_iter().flat_map(|rest| &mut rest.broken).for_each(|broken| broken.text.clear());
        transition
    };
    let expected = without_text(automaton.step(state, event)?);
    let consistency = automaton.consistency(automaton.table.state(state).server);
    let seen = consistency.observe(&path.then(event), false)?;
    Ok(automaton.recognise(state, &seen, None).map(without_text) == Some(expected))
}

/// Fails with the reason why the server at the end of a path does not do what the table says.
fn explain(
    automaton: &Automaton<'_, '_>,
    state: StateId,
    path: &Path,
    event: Event,
) -> Result<(), Problem> {
    let compare = |state: StateId, path: &Path, event: Event| {
        let state = automaton.table.state(state);
        automaton.consistency(state.server).compare([&state.path, path], event)
    };
    compare(state, path, event)?;
    let row = automaton.row(state, event)?;
    if let Some(detour) = &row.detour {
        compare(row.from, detour, row.event)?;
    }
    if (row.from, row.event) != (state, event) {
        return Err(Problem::NotSymmetric);
    }
    let consistency = automaton.consistency(automaton.table.state(state).server);
    Err(consistency.not_deterministic(&path.then(event), &[]).into())
}

#[cfg(test)]
mod tests {
    use super::share;

    #[test]
    fn frequent_kinds_share_what_rare_kinds_leave() {
        assert_eq!(share(vec![1000, 2, 500, 8], 110), 50);
    }

    #[test]
    fn every_kind_is_tried_at_least_once() {
        assert_eq!(share(vec![5, 5, 5], 1), 1);
    }
}
