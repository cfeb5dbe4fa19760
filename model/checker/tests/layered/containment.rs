//! Every state that the exact search reaches lies in a cell. Sorting a run can exchange the names of two commands or reads,
//! so the configurations have at most one of each.

use std::cell::RefCell;
use std::sync::{Arc, Mutex};

use fastrand::Rng;
use itertools::Itertools as _;
use raft_checker::cluster::budget::Used;
use raft_checker::cluster::rename::Renaming;
use raft_checker::cluster::server::Server;
use raft_checker::config::BoundedConfig;
use raft_checker::control::Control;
use raft_checker::search::layered::{Options, ShownCell};
use raft_checker::search::over_any_network;
use raft_core::Paper;
use raft_explore::any_network;
use raft_testing::by_tier;
use raft_view::history::History;
use raft_view::properties::PropertySet;
use raft_view::protocol::SharedProtocol;
use rustc_hash::FxHashMap;

use super::{ONE_THREAD, cluster, search};
use crate::invariants::config;
use crate::kill_matrix::{SMOKE, safety_kills};
use crate::reached::cells::{as_in_cells, fit};
use crate::samples::{FEATURES, draw, hash};

fn shared(used: Used, history: &History) -> u64 {
    hash((used, History { reads: [].into(), ..history.clone() }))
}

/// Returns a hash that a server has in common with its renamings.
fn class(server: &Server, renamings: &[Renaming], known: &mut FxHashMap<u64, u64>) -> u64 {
    let lowest = || renamings.iter().map(|it| hash(it.server(&as_in_cells(server)))).min().unwrap();
    *known.entry(hash(server)).or_insert_with(lowest)
}

/// Returns how many states of the exact search lie in no cell, or `None` if the layered search has given up.
fn missing(
    config: &BoundedConfig,
    protocol: SharedProtocol,
    skipped: PropertySet,
    max_expanded: u64,
) -> Option<usize> {
    let (renamings, seen) = (config.renamings(), Mutex::new((FxHashMap::default(), Vec::new())));
    let look = |cell: ShownCell<'_>| {
        let (classes, cells) = &mut *seen.lock().unwrap();
        let set = |all: &Vec<Server>| all.iter().map(|it| class(it, &renamings, classes)).collect();
        cells.push((shared(cell.used, cell.history), cell.servers.iter().map(set).collect_vec()));
    };
    let options = Options { look: Some(&look), ..ONE_THREAD };
    let outcome = search(config, Arc::clone(&protocol), skipped, options);
    outcome.alarm.is_none().then_some(())?;
    let (classes, cells) = seen.into_inner().unwrap();
    let (classes, cells, mut missing) =
        (RefCell::new(classes), cells.into_iter().into_group_map(), 0);
    let options =
        any_network::Options { max_expanded, prune: false, ..any_network::Options::default() };
    let exact =
        over_any_network(cluster(config, protocol).skipping(skipped), options, &Control::default());
    exact.for_each_tuple(|servers, used, history| {
        let servers = servers
            .iter()
            .map(|it| class(&it.server, &renamings, &mut classes.borrow_mut()))
            .collect_vec();
        let mut cells = cells.get(&shared(used, history)).into_iter().flatten();
        missing += usize::from(!cells.any(|sets| fit(&servers, sets, 0)));
    });
    Some(missing)
}

#[test]
fn every_state_of_a_random_configuration_lies_in_a_cell() {
    let mut rng = Rng::with_seed(raft_testing::seed());
    let (each, states) = by_tier([(1, 2_000), (2, 5_000), (10, 40_000)]);
    let files =
        FEATURES.iter().flat_map(|it| std::iter::repeat_n(it, each)).map(|it| draw(it, &mut rng));
    for file in files {
        assert_eq!(
            missing(&config(&file), Arc::new(Paper), PropertySet::default(), states),
            Some(0),
            "{file}"
        );
    }
}

#[test]
fn every_state_with_leaders_of_several_terms_lies_in_a_cell() {
    for file in [
        "servers = 3\nbounds = { terms = 2, commands = 0 }",
        "servers = 2\nbounds = { terms = 4, commands = 0 }",
        "servers = 2\ndisk = 'queued'\nbounds = { terms = 2, commands = 0, pending_writes = 3 }",
        "servers = 2\nstability = { pre_vote = true, check_quorum = true }\nbounds = { terms = 3, commands = 0 }",
    ] {
        assert_eq!(
            missing(
                &config(file),
                Arc::new(Paper),
                PropertySet::default(),
                by_tier([20_000, 100_000])
            ),
            Some(0),
            "{file}"
        );
    }
}

#[test]
#[ignore = "merge: two searches of each mutant"]
fn every_state_of_a_mutant_beyond_its_violation_lies_in_a_cell() {
    let asked = config("servers = 2\nbounds = { terms = 2, commands = 1, crashes = 1 }");
    let mut compared = 0;
    for (mutant, _) in safety_kills(SMOKE).into_iter().step_by(by_tier([3, 3, 1])) {
        let found = missing(&asked, Arc::new(mutant.clone()), PropertySet::all(), 3_000);
        assert_eq!(found.unwrap_or(0), 0, "{}", mutant.id);
        compared += usize::from(found.is_some());
    }
    assert!(compared >= 12, "only {compared} mutants keep the conditions for sorting");
}
