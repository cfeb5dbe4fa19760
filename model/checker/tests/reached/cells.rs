//! Whether reached states lie in the cells of a search, up to a renaming of each server.

use std::collections::BTreeSet;
use std::hash::Hash;
use std::sync::Mutex;

use itertools::Itertools as _;
use raft_checker::cluster::rename::Renaming;
use raft_checker::cluster::server::Server;
use raft_checker::config::{BoundedConfig, Strategy};
use raft_checker::query::Kind;
use raft_checker::search::layered::ShownCell;
use raft_core::{Guess, Pace, PersistentState, Role, Write};
use raft_view::history::History;
use rustc_hash::{FxHashMap, FxHashSet};

use super::cases::Case;
use super::runs::{Moment, Reached, State};
use super::searches;
use crate::samples::hash;

/// Numbers the reached servers, so that a server and its renamings have the same number.
#[derive(Default)]
struct Classes(FxHashMap<u64, u64>);

impl Classes {
    fn add(&mut self, mut server: Server, renamings: &[Renaming]) -> u64 {
        // Over any network, only the earliest copy of a message waits for the disk.
        if let Some(process) = &mut server.process {
            let mut seen = BTreeSet::new();
            process.outbox.retain(|(_, envelope)| seen.insert(envelope.clone()));
        }
        let class = hash(&server);
        if !self.0.contains_key(&class) {
            self.0.extend(renamings.iter().map(|it| (hash(it.server(&server)), class)));
        }
        self.0[&class]
    }

    fn of(&self, set: impl Iterator<Item = impl Hash>) -> FxHashSet<u64> {
        set.filter_map(|it| self.0.get(&hash(it)).copied()).collect()
    }
}

/// Removes what a cell of the layered search need not have: a leader's guesses, what pending writes hold and what waits for
/// them, and the disk of a server whose term is not on it. The queries about `next`, `writes` and `disk` test those. In a
/// cell, a vote has also left if a crash has kept its write and lost the message.
pub(crate) fn as_in_cells(server: &Server) -> Server {
    let mut server = server.clone();
    server.released_vote = None;
    if server.current_term() > server.disk.current_term {
        server.disk = PersistentState::default();
    }
    if let Some(process) = &mut server.process {
        process.outbox.clear();
        process.writes.iter_mut().for_each(|(_, write)| *write = Write::default());
        if let Role::Leader(leadership) = &mut process.node.role {
            leadership.answered = Guess::default();
            for it in leadership.followers.values_mut() {
                (it.next_index, it.pace) = (it.match_index.next().into(), Pace::Probe.into());
            }
        }
    }
    server
}

/// Hashes the part of a history that every cell keeps.
fn shared(history: &History) -> u64 {
    hash((&history.decided, &history.terms_won))
}

/// Returns whether each server is in a set of its own.
pub(crate) fn fit(servers: &[u64], sets: &[FxHashSet<u64>], taken: u32) -> bool {
    let Some((first, rest)) = servers.split_first() else { return true };
    let mut free = (0..sets.len()).filter(|at| taken >> at & 1 == 0);
    free.any(|at| sets[at].contains(first) && fit(rest, sets, taken | 1 << at))
}

/// Returns the states that lie in no cell, or `None` if the search has no cells, or has not ended.
pub(super) fn outside<'r>(
    case: &Case,
    strategy: Strategy,
    reached: &'r Reached,
) -> Option<Vec<&'r State>> {
    (strategy == Strategy::Layered).then_some(())?;
    let renamings = case.config.renamings();
    let (mut classes, cells) = (Classes::default(), Mutex::new(Vec::new()));
    // Each distinct server is hashed under every renaming.
    let states = reached.all().unique_by(|it| hash(&it.now));
    let states = states.map_while(|state| {
        let Moment { servers, history } = &*state.sorted_by_term(case);
        let servers =
            servers.iter().map(|it| classes.add(as_in_cells(it), &renamings)).collect_vec();
        (classes.0.len() < 200_000).then(|| (state, shared(history), servers))
    });
    let states = states.collect_vec();
    // This query keeps the states in which servers are down.
    let queries = vec![case.query(Kind::Reachable, "anybody is up")];
    let config = BoundedConfig { queries, ..case.config.clone() };
    let look = |cell: ShownCell<'_>| {
        let sets = cell.servers.iter().map(|it| classes.of(it.iter().map(as_in_cells)));
        cells.lock().unwrap().push((shared(cell.history), sets.collect_vec()));
    };
    searches::layered(case, &config, Some(&look)).filter(|it| it.broken == 0)?;
    let cells = cells.into_inner().unwrap().into_iter().into_group_map();
    let outside = states.into_iter().filter(|(_, shared, servers)| {
        !cells.get(shared).into_iter().flatten().any(|sets| fit(servers, sets, 0))
    });
    Some(outside.map(|it| it.0).collect())
}
