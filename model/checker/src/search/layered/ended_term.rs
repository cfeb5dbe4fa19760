//! Carries the result of one term over to the next.
//!
//! - Each server state of the ended term joins a group (see `past`).
//! - Each letter that holds one of Raft's messages becomes an *old message*, which all cells of all later terms share.
//! - Each cell becomes a *seed*: one of the cells with which the next term begins.
//!
//! Sharing the old messages gives a cell messages that its own runs never sent. That costs no precision, because Raft
//! refuses messages of earlier terms. A variant may act on its own messages of earlier terms. So a variant's messages
//! remain letters, and stay with the cells whose runs can have sent them.

use itertools::Itertools as _;
use raft_core::Message;
use rustc_hash::{FxHashMap, FxHashSet};

use super::blocks::Blocks;
use super::key::{Cell, Key};
use super::label::{Letter, Taken};
use super::layer::Layer;
use super::past::{OldMessage, Past};
use super::sets::{Bits, Id, SetId};
use crate::cluster::interner::Interner;
use crate::cluster::server::Server;

/// A cell with which a term begins: its key, the set of groups for each server, and a variant's old messages.
pub(super) type Seed = (Key, Vec<Vec<Id>>, Vec<Letter>);

/// The data that the next term needs from a layer that has ended.
pub(super) struct EndedTerm {
    /// The cells, each with the key that it has in the next term.
    cells: Vec<(Key, Cell)>,
    /// The elements of each set that a cell uses.
    sets: FxHashMap<SetId, Vec<Id>>,
    /// The number of groups when the term began. Elements with lower ids are groups, and the others are states.
    groups: Id,
    /// The states that are in some cell, each with its id as an element.
    states: Vec<(Id, Server)>,
    postponed: Interner<(Id, Taken)>,
    messages: FxHashSet<OldMessage>,
    /// For each cell's set of letters, the variant's letters in that set. They remain letters in the next term.
    of_variant: FxHashMap<SetId, Vec<Letter>>,
}

impl EndedTerm {
    pub(super) fn of(layer: Layer<'_>) -> EndedTerm {
        let Layer { values, closures, keys, cells, .. } = layer;
        let (graph, groups) = (&closures.graph, closures.graph.groups);
        let letter_sets = || cells.iter().map(|it| it.letters).unique();
        let letters = |set| graph.letter_sets.get(set).iter().map(|it| &graph.letters[*it]);
        let is_of_variant = |it: &&Letter| matches!(it.message, Message::Variant { .. });
        let of_variant = letter_sets()
            .map(|set| (set, letters(set).filter(is_of_variant).map(Letter::aged).collect()))
            .collect();
        let messages = letter_sets().flat_map(|it| graph.letter_sets.get(it)).unique();
        let messages = messages
            .map(|it| &graph.letters[*it])
            .filter(|it| !is_of_variant(it))
            .map(|it| OldMessage { ends: (it.from, it.to), message: it.message.clone() })
            .collect();
        let sets = cells.iter().flat_map(|it| it.sets).unique();
        let sets: FxHashMap<_, _> = sets.map(|it| (it, closures.sets.get(it).to_vec())).collect();
        let mut in_cells = Bits::default();
        sets.values().flatten().for_each(|it| _ = in_cells.insert(*it));
        let (states, postponed) = closures.graph.into_states();
        let states = (groups..).zip(states).filter(|it| in_cells.contains(it.0));
        EndedTerm {
            cells: keys.values().map(|it| it.in_next_term(values)).zip(cells).collect(),
            sets,
            groups,
            states: states.map(|(element, state)| (element, state.server)).collect(),
            postponed,
            messages,
            of_variant,
        }
    }

    /// Adds the ended term's states and messages to `past`, and returns the seeds of the next term.
    pub(super) fn add_to(self, blocks: &Blocks, past: &mut Past) -> Vec<Seed> {
        let EndedTerm { cells, mut sets, groups, states, postponed, messages, of_variant } = self;
        let of_states =
            states.into_iter().map(|(element, it)| (element, past.add_server(blocks, it)));
        let group_of: FxHashMap<Id, Id> = (0..groups).map(|it| (it, it)).chain(of_states).collect();
        for (element, step) in postponed.into_values() {
            if let Some(group) = group_of.get(&element) {
                past.groups[*group as usize].postponed.add(step);
            }
        }
        past.add_messages(messages);
        for set in sets.values_mut() {
            *set = set.iter().map(|it| group_of[it]).sorted_unstable().dedup().collect();
        }
        let by_server =
            |cell: Cell| cell.sets[..blocks.size].iter().map(|it| sets[it].clone()).collect();
        let seed =
            |(key, cell): (Key, Cell)| (key, by_server(cell), of_variant[&cell.letters].clone());
        cells.into_iter().map(seed).collect()
    }
}
