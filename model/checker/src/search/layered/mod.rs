//! The layered search: an over-approximation of all runs over any network, one term after the other.
//!
//! Give each step the term of its server after the step. A message carries its sender's term and raises its receiver's, so a
//! stable sort by these terms turns a run into another real run with the same final state. The search therefore finishes a
//! term before it begins the next, and a server of an earlier term does nothing but enter the current one.
//!
//! A *cell* has a key, a set of states for each server, and a set of messages. It stands for every combination of them. A server
//! that wins or commits cuts the sets of the servers that it has counted down to the states that have sent what it relied on.
//!
//! # Invariants
//!
//! - If the search ends without an [`Alarm`], every reachable state lies in a cell, up to a renaming of the servers and of the
//!   commands and reads, and every step and cell has been checked.
//! - An alarm proves nothing. The combination may be unreachable.
//! - The result does not depend on the threads.
//!
//! `specs/searches.md#the-layered-search` has the argument, and what it trusts.
//!
//! | file | content |
//! | --- | --- |
//! | `cluster_checks`, `query_checks` | the built-in properties and the users' invariants in a cell |
//! | `layer`, `key` | the cells of one term |
//! | `closure`, `graph` | what one server can do with a set of messages; its stored steps |
//! | `real_steps`, `sorting`, `label` | the real steps of a state; their terms; their outputs |
//! | `outcomes`, `prophecy` | one action with every value of a leader's guesses; and with every fate of its writes |
//! | `ended_term`, `past` | the states and messages of ended terms |
//! | `blocks`, `ghost` | symmetry reduction; what a server has sent and relied on |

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

/// How to search.
#[derive(Clone, Copy)]
pub struct Options<'a> {
    /// The number of threads.
    pub threads: usize,
    /// Whether to use symmetry reduction.
    pub symmetry: bool,
    /// Whether a leader's guesses take every value, unless a query reads them. That is far faster, but less precise.
    pub all_guesses: bool,
    /// Gets each cell at the end of its term.
    pub look: Option<&'a (dyn Fn(ShownCell<'_>) + Sync)>,
}

/// A cell, as [`Options::look`] gets it.
pub struct ShownCell<'a> {
    /// The budgets.
    pub used: Used,
    /// The history. It may keep reads that have ended, and lacks those of earlier terms.
    pub history: &'a History,
    /// The states of each server. Each stands for all its renamings. Its pending writes are empty, and it has no outbox.
    pub servers: Vec<Vec<Server>>,
}

/// The result of a search.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    /// The reason why nothing is proved, with the term in which it arose.
    pub alarm: Option<(Alarm, Term)>,
    /// The number of cells, over all terms.
    pub cells: u64,
    /// The number of steps that were tried.
    pub steps: u64,
    /// The witnesses of queries that a cell may have, as bits. No run has another.
    pub possible: u64,
}

/// Searches a cluster over the unbounded network model. Its configuration must have no
/// [obstacle](crate::config::BoundedConfig::obstacle_to_layers). The result stands only if `symmetry` holds afterwards.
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

/// Gives a term its first cells. In term 0, that is the cluster as it boots.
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
