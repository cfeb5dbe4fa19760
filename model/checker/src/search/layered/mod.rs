//! The layered search: an over-approximation of all runs over the unbounded network, computed one term after the other.
//!
//! The exact search stores states of the whole cluster, so its cost grows with the product of the numbers of the
//! servers' states. This search stores a set of states for each server, so its cost grows with their sum.
//! `specs/searches.md#the-layered-search` argues that it is sound, and lists what it trusts.
//!
//! # One term after the other
//!
//! Assign each step of a run to the term that its server has after the step. A message carries its sender's term, and
//! its receiver adopts that term if it is higher, so no step has a lower term than a step that it depends on. A stable
//! sort by term therefore turns a run into another real run with the same final state, and it suffices to search the
//! *sorted* runs. The search finishes one term, a *layer*, before it begins the next. A server that is still in an
//! earlier term can only enter the current term, or answer a request without changing.
//!
//! # Cells
//!
//! A *cell* has a *key*, a set of states for each server, and a set of messages. It stands for every combination of one
//! state per server, with all of the messages in flight. The key holds the few values that all these combinations
//! share, such as the history variables, the *budgets* (how much of each bound is used), and the term's *winner*: the
//! server that has won the term's election, whether or not it still leads.
//!
//! A step that keeps the key adds its new state and its messages to its own cell. A step that changes the key, an
//! *exit*, adds them to the cell of the new key. Many combinations in a cell occur in no run, so an exit that wins an
//! election or commits an entry also *filters* the other servers' sets: a server whose vote or acknowledgement was
//! counted keeps only the states that have sent it.
//!
//! # Invariants
//!
//! - If the search ends without an [`Alarm`], every reachable state lies in a cell, up to a renaming of the servers and
//!   of the commands and reads, and every step and cell has been checked.
//! - An alarm does not prove a violation, because the combination that raised it may be unreachable.
//! - The result does not depend on the number of threads or on their timing.
//!
//! # Modules
//!
//! Each module's header defines the terms that are in italics in the table below. These terms are used throughout:
//!
//! - A *place* is a server's zero-based position in the cluster.
//! - A *node* is raft-core's state of a running server. The model's *runtime* is the rest of the server: its disk, its
//!   outbox and its state machine.
//! - The *real model* is the model that the exact search explores, without the approximations of this search.
//! - A *fact* is an event that a step reports to the history variables, such as a won election or a commit.
//! - A *variant* is a change to raft-core's protocol, which may have messages of its own. All other messages are called
//!   *Raft's messages*.
//!
//! | module | content |
//! | --- | --- |
//! | `layer`, `key` | expands the cells of one term; defines cells and their keys |
//! | `closure` | closes one server's set under the steps that keep the key, and filters a set |
//! | `graph` | caches the steps of single servers as edges between *elements*, the members of the sets |
//! | `label` | the outputs of a step: its *label*, with its messages as *letters*, and the *needs* of an exit |
//! | `ghost` | a server's *links*: what it has sent to each peer, and which of the peer's messages it has relied on |
//! | `blocks` | symmetry reduction within *blocks* of interchangeable servers |
//! | `real_steps` | tries every action and delivery in one state |
//! | `outcomes` | takes one action with every value of a leader's *guesses* |
//! | `prophecy` | models a queued disk, by deciding at once whether a write is *kept* or *lost* |
//! | `sorting`, `alarm` | assigns a step to its term; lists the conditions under which a run can be sorted |
//! | `ended_term`, `past` | ends a term; stores the messages of ended terms, and their states in *groups* |
//! | `cluster_checks`, `query_checks` | check the built-in properties and the user's queries in a cell |
//! | `sets` | interned sets of ids |

mod alarm;
mod blocks;
mod closure;
mod cluster_checks;
mod ended_term;
mod ghost;
mod graph;
mod key;
mod label;
mod layer;
mod outcomes;
mod past;
mod prophecy;
mod query_checks;
mod real_steps;
mod sets;
mod sorting;

use std::sync::atomic::Ordering::Relaxed;

use raft_core::Term;
use raft_explore::control::Control;
use raft_explore::parallel;
use raft_view::history::History;

use crate::cluster::Cluster;
use crate::cluster::budget::Used;
use crate::cluster::server::Server;
use crate::cluster::symmetry_check::SymmetryCheck;
use crate::query::Query;
use crate::query::footprint::Aspect;
use crate::search::bounded_cluster::BoundedCluster;
pub use alarm::{Alarm, Condition};
use blocks::Blocks;
use cluster_checks::ClusterChecks;
use ended_term::{EndedTerm, Seed};
use ghost::{Ghost, State};
use graph::Context;
use key::{Cell, Key, Values};
use layer::Layer;
use outcomes::Method;
use past::Past;
use prophecy::Prophecy;
use query_checks::QueryChecks;
use sets::SetId;
use sorting::Sorter;

/// The options of a layered search.
#[derive(Clone, Copy)]
pub struct Options<'a> {
    /// The number of threads.
    pub threads: usize,
    /// Whether to use symmetry reduction.
    pub symmetry: bool,
    /// Whether to leave a leader's guesses, such as `next_index`, out of the stored states, and to try all their values
    /// in each step. That is far faster, but can raise false alarms. It is ignored if a query reads the guesses.
    pub all_guesses: bool,
    /// A callback that is shown each cell when the cell's term ends.
    pub look: Option<&'a (dyn Fn(ShownCell<'_>) + Sync)>,
}

/// A cell in the form in which [`Options::look`] is shown it.
pub struct ShownCell<'a> {
    /// The budgets: how much of each bound is used.
    pub used: Used,
    /// The history variables. Unlike a real history, this one may still list reads that have ended, and it omits the
    /// pending reads of earlier terms.
    pub history: &'a History,
    /// The possible states of each server. Each state also stands for all its renamings. Its pending writes have their
    /// marks but no content, and its outbox is empty.
    pub servers: Vec<Vec<Server>>,
}

/// The result of a search.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    /// The alarm that ended the search, and the term in which it was raised. `None` if the search has proved the
    /// properties.
    pub alarm: Option<(Alarm, Term)>,
    /// The number of cells, over all terms.
    pub cells: u64,
    /// The number of steps that were tried.
    pub steps: u64,
    /// The witnesses of queries that some cell may contain, as bits. If there was no alarm, no run reaches a witness
    /// whose bit is clear.
    pub possible: u64,
}

/// Searches a cluster over the unbounded network model. Its configuration must have no
/// [obstacle](crate::config::BoundedConfig::obstacle_to_layers).
///
/// The search records raft-core's steps in `symmetry`. The result is valid only if that check afterwards confirms that
/// the steps treat the servers alike.
///
/// # Panics
///
/// If no threads can be started.
pub fn search(
    system: &BoundedCluster,
    symmetry: &SymmetryCheck,
    options: Options<'_>,
    control: &Control,
) -> Outcome {
    let config = system.config();
    let start = Cluster::boot(&config.settings, system.protocol());
    let renamings = system.usable_renamings();
    let renamings = if options.symmetry { renamings } else { &renamings[..1] };
    let blocks = &Blocks::new(start.servers.len(), renamings.to_vec());
    let (footprint, pre_votes) =
        (Query::footprint(&config.queries), &prophecy::all_pre_votes(config));
    let method = Method {
        prophecy: Prophecy { system, keeps_disks: footprint.sees(Aspect::Disks) },
        symmetry,
        has_all_guesses: options.all_guesses && !footprint.sees(Aspect::Guesses),
    };
    for server in &start.servers {
        symmetry.note_restart(server.id, &server.disk, server.applied());
    }
    parallel::in_pool(&parallel::pool(options.threads), || {
        let (mut past, mut values, mut outcome) =
            (Past::default(), Values::default(), Outcome::default());
        let (mut queries, mut seeds) = (QueryChecks::new(system, &start.servers), Vec::new());
        for term in (0..=config.bounds.max_term).map(Term) {
            control.progress.depth.store(term.0, Relaxed);
            let sorter = Sorter { system, blocks, pre_votes, term };
            let mut layer =
                Layer::new(Context { method, control, sorter, past: &past }, &mut values);
            let mut checks = ClusterChecks::default();
            queries.begin_term();
            let result = seed(&mut layer, &start, seeds).and_then(|()| {
                layer.run(|layer, key, cell| {
                    checks.check(layer, key, cell)?;
                    queries.check(layer, key, cell)
                })?;
                queries.check_steps(&layer)
            });
            outcome.cells += layer.cells.len() as u64;
            outcome.steps += layer.closures.graph.tried;
            outcome.possible = queries.possible;
            outcome.alarm = result.err().map(|it| (it, term));
            options.look.inspect(|look| show(&layer, look));
            if outcome.alarm.is_some() || term.0 == config.bounds.max_term {
                break;
            }
            seeds = EndedTerm::of(layer).add_to(blocks, &mut past);
        }
        outcome
    })
}

/// Adds a term's first cells to its layer. They are the `seeds` that the previous term has left or, in term 0, one cell
/// for the freshly booted cluster.
fn seed(layer: &mut Layer<'_>, start: &Cluster, mut seeds: Vec<Seed>) -> Result<(), Alarm> {
    let sorter = layer.closures.graph.context.sorter;
    if sorter.term == Term::ZERO {
        let mut sets = Vec::new();
        for server in &start.servers {
            let terms = [server.current_term(), server.disk.current_term];
            alarm::require(terms == [Term::ZERO; 2], Condition::CarriesTerm)?;
            alarm::require(!server.is_leader(), Condition::OneWinner)?;
            let state =
                sorter.normal_form(State { server: server.clone(), ghost: Ghost::default() });
            sets.push(vec![layer.closures.graph.add_state(state)]);
        }
        seeds.push((Key::initial(start.history.clone(), layer.values), sets, Vec::new()));
    }
    for (key, sets, letters) in seeds {
        let graph = &mut layer.closures.graph;
        let letters = letters.into_iter().map(|it| graph.letters.add(it)).collect();
        let mut cell = Cell { letters: graph.letter_sets.of(letters), ..Cell::default() };
        cell.sets
            .iter_mut()
            .zip(sets)
            .for_each(|(set, elements)| *set = layer.closures.sets.of(elements));
        layer.arrive(key, cell);
    }
    Ok(())
}

/// Calls `look` with each cell of a layer, except the cells that only search for a stale read.
fn show(layer: &Layer<'_>, look: &dyn Fn(ShownCell<'_>)) {
    let (graph, sets) = (&layer.closures.graph, &layer.closures.sets);
    let servers = |set: &SetId| {
        sets.get(*set)
            .iter()
            .flat_map(|it| graph.servers(*it))
            .filter_map(prophecy::as_real)
            .collect()
    };
    for (key, cell) in layer.keys.values().zip(&layer.cells).filter(|it| !it.0.follows_read()) {
        let servers = cell.sets[..graph.context.sorter.blocks.size].iter().map(servers).collect();
        look(ShownCell { used: key.used, history: &layer.values.histories[key.history], servers });
    }
}
