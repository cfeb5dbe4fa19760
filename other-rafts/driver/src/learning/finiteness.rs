//! The check that a server has finitely many views: a counter in a view would make the search endless.

use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools as _;

use crate::bounds::{ANY, Bounds};
use crate::learning::automaton::{Automaton, Problem};
use crate::learning::event::{Cause, Event, Local};
use crate::learning::observation::fields;
use crate::learning::transitions::{State, StateId, Table};
use crate::report::{Growth, Obstacle};

/// The longest path on which every input may lead to a new view.
const LONGEST_PATH: usize = 128;

/// The most events of a cycle that is repeated to see whether it ends.
const LONGEST_CYCLE: usize = 8;

/// The number of values that a report shows.
const SHOWN: usize = 4;

/// Fails if a new state shows that views never repeat.
///
/// If the last events have changed only fields for which the paper has no name, they are repeated until a view is
/// known. The search would come to the same end, but only after all combinations with other servers.
pub(crate) fn check(automaton: &Automaton<'_, '_>, new: StateId) -> Result<(), Problem> {
    let table = &automaton.table;
    let mut cycle = cycle(table, new, automaton.pool.bounds).into_iter().cycle();
    let mut state = new;
    while table.state(state).path.len() <= LONGEST_PATH {
        let Some(event) = cycle.next() else { return Ok(()) };
        let next = automaton.step(state, event)?.to;
        let (before, after) = (table.state(state), table.state(next));
        if after.path.len() <= before.path.len() || after.view.term != before.view.term {
            return Ok(());
        }
        state = next;
    }
    let values = values(ancestors(table, state).take(LONGEST_PATH / 2));
    let field = values.into_iter().max_by_key(|(_, values)| values.len()).unwrap_or_default().0;
    Err(Obstacle::Grows(report(automaton, state, &field)).into())
}

/// Returns the last events before a state, if they can be repeated at will and leave the paper's fields as they were.
fn cycle(table: &Table, state: StateId, bounds: &Bounds) -> Vec<Event> {
    let is_free = |event: Event| match event.cause {
        _ if event.restarts() => bounds.crashes == ANY,
        Cause::Local(Local::Propose(_) | Local::Read(_) | Local::ChangeMembers(_)) => false,
        Cause::Local(Local::Transfer(_)) => bounds.transfers == ANY,
        Cause::Local(Local::Snapshot) => bounds.snapshots == ANY,
        _ => true,
    };
    let now = table.state(state);
    let steps = ancestors(table, state).filter_map(|state| state.parent).take(LONGEST_CYCLE);
    let mut events = Vec::new();
    for (from, event) in steps.take_while(|(_, event)| is_free(*event)) {
        events.insert(0, event);
        let then = table.state(from);
        if table.renamings.turns(0, &then.view, &now.view) && then.calls == now.calls {
            return events;
        }
    }
    Vec::new()
}

/// Returns the growth of an index at which the search has stopped a server. `start` is a first start.
pub(crate) fn growing_index(automaton: &Automaton<'_, '_>, start: StateId) -> Option<Growth> {
    let mut states = automaton.table.explored().map(|row| row.transition.to);
    states.find_map(|state| {
        Some(report(automaton, state, index_out_of_reach(automaton, start, state)?))
    })
}

/// Returns the name of a field with an index that no correct server reaches from `start` within the bounds.
pub(crate) fn index_out_of_reach(
    automaton: &Automaton<'_, '_>,
    start: StateId,
    state: StateId,
) -> Option<&'static str> {
    let (view, bounds) = (&automaton.table.state(state).view, automaton.pool.bounds);
    let first = automaton.table.state(start).view.last_index();
    // A leader may begin with a no-op entry and one with the members. A change takes up to one for each server and two.
    let changes = u64::from(bounds.changes) * (bounds.servers + 2);
    let most = first + 2 * bounds.terms + u64::from(bounds.commands) + changes + 2;
    let known = view.followers.values().map(|it| ("followers", it.match_index.max(it.next_index)));
    let own = [
        ("log", view.last_index()),
        ("commit", view.commit),
        ("applied", view.applied),
        ("commands", view.commands.len() as u64),
    ];
    own.into_iter().chain(known).find(|(_, index)| *index > most).map(|(field, _)| field)
}

/// Describes how a field grows on the way to a state.
fn report(automaton: &Automaton<'_, '_>, state: StateId, field: &str) -> Growth {
    let value = |state: &State| all_fields(state).remove(field);
    let mut values =
        ancestors(&automaton.table, state).filter_map(value).dedup().take(SHOWN).collect_vec();
    values.reverse();
    let State { server, path, .. } = automaton.table.state(state);
    let path = automaton.consistency(*server).words(path);
    Growth { server: *server, field: field.to_owned(), values, path }
}

/// Says how many views a server has, and which fields have the most values.
pub(crate) fn largest_fields(table: &Table) -> String {
    let states = || table.states().filter(|state| state.server == 1);
    let counts = values(states()).into_iter().map(|(name, values)| (values.len(), name));
    let largest = counts.sorted().rev().take(SHOWN);
    let largest = largest.map(|(count, name)| format!("`{name}` ({count})")).join(", ");
    let views = states().count();
    format!("n1 has had {views} views so far. The fields with the most values are {largest}.")
}

/// Returns a state, and the states on the first path to it, newest first.
fn ancestors(table: &Table, state: StateId) -> impl Iterator<Item = &State> {
    std::iter::successors(Some(table.state(state)), |state| Some(table.state(state.parent?.0)))
}

/// Returns the fields of a state. Those that only a restart shows belong to them.
fn all_fields(state: &State) -> BTreeMap<String, String> {
    let mut all = state.restarted.more.clone();
    all.extend(fields(&state.view));
    all
}

fn values<'t>(states: impl Iterator<Item = &'t State>) -> BTreeMap<String, BTreeSet<String>> {
    let mut values: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for (name, value) in states.flat_map(all_fields) {
        values.entry(name).or_default().insert(value);
    }
    values
}
