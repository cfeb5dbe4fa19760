//! A *layer* holds the cells of one term, and expands them until none grows.
//!
//! A cell is expanded in three phases:
//!
//! 1. Close: add the results of all steps that keep the key to the cell's sets and letters.
//! 2. Check the properties in the closed cell.
//! 3. Leave: for each exit (a step that changes the key), filter the sets of the peers that the step relies on, and
//!    merge the result into the cell of the new key.
//!
//! A server's *inbox* is the subset of a cell's letters that can be addressed to that server.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::rc::Rc;
use std::sync::atomic::Ordering::Relaxed;

use itertools::Itertools as _;
use raft_core::Message;
use raft_view::checks::broken_by;
use raft_view::history::{Fact, Finding};
use raft_view::properties::{Property, PropertySet};
use rustc_hash::FxHashMap;

use super::alarm::{Alarm, Condition, require, unless_broken};
use super::blocks::{Block, Blocks};
use super::closure::{Closure, Closures, Departure, Reliance, Start};
use super::ghost::Link;
use super::graph::{Context, Graph};
use super::key::{Cell, Key, Values};
use super::label::{Exit, Need};
use super::sets::{EMPTY, Id, SetId};
use crate::cluster::interner::Interner;

pub(super) struct Layer<'a> {
    context: Context<'a>,
    blocks: &'a Blocks,
    pub(super) values: &'a mut Values,
    pub(super) closures: Closures<'a>,
    pub(super) keys: Interner<Key>,
    /// The cell of each key, indexed by the key's id in `keys`.
    pub(super) cells: Vec<Cell>,
    is_queued: Vec<bool>,
    /// The cells that have grown since their last expansion, with the lowest `Key::rank` first.
    queue: BinaryHeap<Reverse<([usize; 4], Id)>>,
    /// A cache of inboxes, by a cell's letters, the receiver's block, and whether the receiver is the winner. Each
    /// inbox is split into Raft's own letters and the letters of a variant.
    inboxes: FxHashMap<(SetId, Block, bool), [SetId; 2]>,
    /// The union of the winner's inboxes over all cells whose keys have the same winner's log, winner's block and
    /// accepted reads.
    ///
    /// The winner gets this union instead of the inbox of its own cell. Delivering more letters is always sound, and
    /// cells with the same inbox can share the winner's closure, which is by far the largest closure. A variant's
    /// letters are not pooled, because they may tell the winner something that is true only in another cell.
    winners_inboxes: FxHashMap<(Option<Id>, Block, u8), SetId>,
    /// A cache for `record`: maps a history and a list of facts to the history that results from recording them.
    recorded: FxHashMap<(Id, Id), Id>,
}

/// An exit that the server at `place` is taking from a cell.
#[derive(Clone, Copy)]
struct Leaving<'e> {
    place: usize,
    exit: &'e Exit,
    facts: Id,
    /// The place of the term's winner before the step.
    winner: Option<usize>,
    /// Whether the exit starts a read branch (see `key`), in which the leader and the peers that have confirmed the
    /// served read take no further step.
    bars: bool,
}

impl<'a> Layer<'a> {
    pub(super) fn new(context: Context<'a>, values: &'a mut Values) -> Layer<'a> {
        let (keys, cells, is_queued, queue, inboxes, winners_inboxes, recorded) =
            Default::default();
        let (blocks, closures) = (context.sorter.blocks, Closures::new(Graph::new(context)));
        Layer {
            context,
            blocks,
            values,
            closures,
            keys,
            cells,
            is_queued,
            queue,
            inboxes,
            winners_inboxes,
            recorded,
        }
    }

    /// Merges `cell` into the stored cell of `key`, and queues the stored cell if it has grown. The servers of each
    /// block are first sorted by their `Slot` in the key, so keys that differ only by a renaming share a cell.
    pub(super) fn arrive(&mut self, mut key: Key, cell: Cell) {
        let Blocks { size, of: block, places, .. } = *self.blocks;
        let servers =
            (0..size).map(|at| ((block[at], key.slots[at]), cell.sets[at])).sorted().collect_vec();
        servers.iter().zip(places).for_each(|(((_, slot), _), at)| key.slots[at] = *slot);
        let id = self.keys.add(key);
        if id as usize == self.cells.len() {
            self.cells.push(Cell::default());
            self.is_queued.push(false);
            self.context.control.progress.add(1, 0);
        }
        let (stored, mut places) = (&mut self.cells[id as usize], places.into_iter());
        let before = *stored;
        for alike in servers.chunk_by(|a, b| a.0 == b.0) {
            let union = alike.iter().fold(EMPTY, |all, it| self.closures.sets.union(all, it.1));
            for at in places.by_ref().take(alike.len()) {
                stored.sets[at] = self.closures.sets.union(stored.sets[at], union);
            }
        }
        stored.letters = self.closures.graph.letter_sets.union(stored.letters, cell.letters);
        // A read branch (see `key`) looks for a commit that can precede the read. In the read's own term, all further
        // commits follow the read, so the branch is not expanded until the next term.
        let waits = key.slots.iter().any(|it| it.is_barred && it.is_winner);
        if *stored != before && !waits && !std::mem::replace(&mut self.is_queued[id as usize], true)
        {
            self.queue.push(Reverse((key.rank(self.values), id)));
        }
    }

    /// Expands cells until none grows. `check` is called with each cell after the cell has been closed.
    pub(super) fn run(
        &mut self,
        mut check: impl FnMut(&Layer<'_>, &Key, &Cell) -> Result<(), Alarm>,
    ) -> Result<(), Alarm> {
        while let Some(Reverse((_, id))) = self.queue.pop() {
            if self.context.control.stopped().is_some() {
                return Err(Alarm::Stopped);
            }
            self.context.control.progress.queue.store(self.queue.len() as u64, Relaxed);
            self.is_queued[id as usize] = false;
            let (key, mut cell) = (self.keys[id], self.cells[id as usize]);
            let closures = self.close(&key, &mut cell)?;
            self.cells[id as usize] = cell;
            check(self, &key, &cell)?;
            for (place, closure) in closures {
                for facts in &closure.facts {
                    self.record(key.history, *facts)?;
                }
                closure.departures.iter().try_for_each(|it| self.depart(key, cell, place, it))?;
            }
        }
        Ok(())
    }

    /// Closes the sets of a cell under the steps that keep its key. Servers with the same block and the same `Slot`
    /// form a class, and share a closure. Returns a pair for each class: the place of one of its servers, and the
    /// closure. Barred servers (see `key`) take no steps, and are left out.
    fn close(&mut self, key: &Key, cell: &mut Cell) -> Result<Vec<(usize, Rc<Closure>)>, Alarm> {
        let Blocks { size, of: block, .. } = *self.blocks;
        let kind = |at: usize| (block[at], key.slots[at]);
        // The winner's closure is the most expensive, and is computed again whenever its inbox grows. So it comes last,
        // when the other servers have sent all that they can.
        let places = (0..size).unique_by(|at| kind(*at)).filter(|at| !key.slots[*at].is_barred);
        let places = places.sorted_by_key(|at| key.slots[*at].is_winner).collect_vec();
        let mut closed: Vec<Option<(SetId, Rc<Closure>)>> = vec![None; places.len()];
        let mut next = 0;
        while let Some(&at) = places.get(next) {
            cell.letters = self.closures.with_answers(cell.letters)?;
            let inbox = self.inbox(key, cell.letters, at);
            if closed[next].as_ref().is_some_and(|it| it.0 == inbox) {
                next += 1;
                continue;
            }
            let winner = key.winner().filter(|it| *it != at).map(|it| block[it]);
            let start = Start { elements: cell.sets[at], inbox, used: key.used, winner };
            let closure = self.closures.close(start)?;
            (0..size)
                .filter(|it| kind(*it) == kind(at))
                .for_each(|it| cell.sets[it] = closure.elements);
            cell.letters = self.closures.graph.letter_sets.union(cell.letters, closure.sent);
            (closed[next], next) = (Some((inbox, closure)), 0);
        }
        Ok(places.into_iter().zip(closed.into_iter().flatten().map(|it| it.1)).collect())
    }

    /// Returns the inbox of the server at place `at`, given the letters of its cell.
    fn inbox(&mut self, key: &Key, letters: SetId, at: usize) -> SetId {
        let (block, is_winner) = (self.blocks.of[at], key.slots[at].is_winner);
        let Graph { letters: all, letter_sets: sets, .. } = &mut self.closures.graph;
        let [inbox, of_variant] =
            *self.inboxes.entry((letters, block, is_winner)).or_insert_with(|| {
                let fits = |id: &Id| {
                    let letter = &all[*id];
                    letter.to == block
                        && !(if is_winner { letter.from_winner } else { letter.to_winner })
                };
                let is_of_raft = |id: &Id| !matches!(all[*id].message, Message::Variant { .. });
                let (of_raft, of_variant) =
                    sets.get(letters).iter().copied().filter(fits).partition(is_of_raft);
                [sets.of(of_raft), sets.of(of_variant)]
            });
        if !is_winner {
            return sets.union(inbox, of_variant);
        }
        let shared = self.winners_inboxes.entry((key.log, block, key.accepted)).or_default();
        *shared = sets.union(*shared, inbox);
        sets.union(*shared, of_variant)
    }

    /// Returns the history after it has recorded a step's facts. Raises an alarm if the facts violate a property, or a
    /// condition for sorting runs.
    fn record(&mut self, history: Id, facts: Id) -> Result<Id, Alarm> {
        if let Some(known) = self.recorded.get(&(history, facts)) {
            return Ok(*known);
        }
        let mut after = self.values.histories[history].clone();
        for fact in &self.closures.graph.facts[facts] {
            let has_begun =
                !matches!(fact, Fact::ReadServed(read, _) if !after.reads.contains_key(read));
            let decided = after.decided.len();
            let finding = after.record(fact);
            self.unless_broken(broken_by(finding))?;
            if self.context.system().records_reads() {
                after.record_served_read(fact, false);
            }
            require(finding != Some(Finding::DecidedOtherwise), Condition::DecidesOnce)?;
            require(has_begun, Condition::ServesInTerm)?;
            let commits = matches!(fact, Fact::Committed { .. });
            require(commits || after.decided.len() == decided, Condition::DecidesByCommit)?;
        }
        let after = self.values.histories.add(after);
        self.recorded.insert((history, facts), after);
        Ok(after)
    }

    /// Raises an alarm if `broken` has a property that is being checked. If a query asks about reads, a stale read
    /// raises an alarm even if the user has skipped the property that forbids it.
    fn unless_broken(&self, broken: PropertySet) -> Result<(), Alarm> {
        let system = self.context.system();
        unless_broken(system.reported(broken.bits()))?;
        require(
            !system.records_reads() || !broken.contains(Property::Reads),
            Condition::ReadsAreFresh,
        )
    }

    /// Takes the steps of a departure of the server at `place`, and merges the results into the cells of their new
    /// keys.
    fn depart(
        &mut self,
        key: Key,
        mut cell: Cell,
        place: usize,
        how: &Departure,
    ) -> Result<(), Alarm> {
        let exit = &self.closures.graph.exits[how.exit].clone();
        cell.sets[place] = how.elements;
        cell.letters = self.closures.graph.letter_sets.union(cell.letters, how.sent);
        let leaving = Leaving { place, exit, facts: how.facts, winner: key.winner(), bars: false };
        self.meet_needs((key, cell), leaving, 0, &exit.needs)?;
        // Sorting by term moves a stale read before the commit that it has missed. So a served read also starts a read
        // branch (see `key`), which looks for such a commit.
        if exit.serves_read && !key.follows_read() {
            self.meet_needs((key, cell), Leaving { bars: true, ..leaving }, 0, &exit.needs)?;
        }
        Ok(())
    }

    /// Tries each way in which the peers can have sent the votes and acknowledgements that an exit relies on, and calls
    /// `leave` for each way that is possible.
    ///
    /// Each `Need` describes the messages of one peer, but gives only that peer's block. So this assigns each of
    /// `needs` in turn to the server at place `peer`, and recurses with the other needs and the next place. The
    /// server's set is filtered down to the states that have sent the assigned messages. If no state remains, the
    /// assignment is impossible.
    fn meet_needs(
        &mut self,
        (key, cell): (Key, Cell),
        leaving: Leaving<'_>,
        peer: usize,
        needs: &[Need],
    ) -> Result<(), Alarm> {
        let (Leaving { place, exit, winner, bars, .. }, block) = (leaving, self.blocks.of);
        let peer = peer + usize::from(peer == place);
        if needs.is_empty() {
            return self.leave(key, cell, leaving);
        }
        for (position, need) in needs.iter().enumerate().dedup_by(|a, b| a.1 == b.1) {
            if need.block != block[peer] || (need.link.is_winner && winner != Some(peer)) {
                continue;
            }
            let (mut key, mut cell) = (key, cell);
            let link = Link { is_winner: winner == Some(place), ..need.link };
            let reliance =
                Reliance { link, block: block[place], wins: exit.wins && winner.is_none() };
            cell.sets[peer] = self.closures.filter(cell.sets[peer], reliance);
            if cell.sets[peer] == EMPTY {
                continue;
            }
            let slot = &mut key.slots[peer];
            slot.has_voted |= link.counted;
            slot.is_barred |= bars && need.confirms;
            exit.commit_epoch.inspect(|epoch| slot.note_commit(*epoch, need.share));
            let others = [&needs[..position], &needs[position + 1..]].concat();
            self.meet_needs((key, cell), leaving, peer + 1, &others)?;
        }
        Ok(())
    }

    /// Completes an exit after `meet_needs` has filtered the peers' sets: checks the step, updates the key, and merges
    /// the cell into the cell of the new key.
    fn leave(&mut self, mut key: Key, cell: Cell, leaving: Leaving<'_>) -> Result<(), Alarm> {
        let Leaving { place, exit, facts, winner, bars } = leaving;
        unless_broken(exit.broken)?;
        key.history = self.record(key.history, facts)?;
        require(!exit.wins || winner.is_none(), Condition::OneWinner)?;
        if exit.commit_epoch.is_some() && key.follows_read() && !bars {
            self.unless_broken([Property::Reads].into_iter().collect())?;
        }
        key.used = exit.used.unwrap_or(key.used);
        key.log = exit.log.as_ref().map(|it| self.values.logs.id(it)).or(key.log);
        key.accepted |= exit.accepts;
        let slot = &mut key.slots[place];
        slot.is_barred |= bars;
        slot.is_winner |= exit.wins;
        exit.commit_epoch.inspect(|epoch| slot.note_commit(*epoch, exit.own_share));
        self.arrive(key, cell);
        Ok(())
    }
}
