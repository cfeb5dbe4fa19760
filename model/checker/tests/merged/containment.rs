//! Every state of the exact search lies in a cell, and the cells have all its witnesses.

use std::sync::OnceLock;
use std::sync::{Arc, Mutex};

use itertools::{Itertools as _, iproduct};
use raft_checker::check;
use raft_checker::cluster::server::Server;
use raft_checker::config::Strategy;
use raft_checker::search::bounded_cluster::{BoundedCluster, ViewedServer};
use raft_checker::search::merged::Detail;
use raft_explore::merged::{Cell, Options};
use raft_view::properties::PropertySet;
use rustc_hash::{FxHashMap, FxHashSet};

use super::samples::{Reached, SAMPLES, Tuple, hash};
use super::{
    WITNESSES_OF_CELLS, built_in, cluster, is_by_cells, mutant, mutated_cluster, search, tiny,
};
use crate::invariants::config;

/// The cells of a search, as hashes.
#[derive(Default)]
struct Cells {
    all: Vec<Vec<FxHashSet<u64>>>,
    /// The positions of the cells, by their budgets and history, and by each state of their first server.
    positions: FxHashMap<(u64, u64), Vec<usize>>,
}

impl Cells {
    fn add(&mut self, cell: &Cell<'_, BoundedCluster>) {
        let hashes = |states: &Vec<ViewedServer>| states.iter().map(hash).collect::<FxHashSet<_>>();
        let (shared, sets) =
            (hash((cell.used, cell.history)), cell.servers.iter().map(hashes).collect_vec());
        for first in &sets[0] {
            self.positions.entry((shared, *first)).or_default().push(self.all.len());
        }
        self.all.push(sets);
    }

    fn contains(&self, Tuple { shared, servers }: &Tuple) -> bool {
        let mut positions = self.positions.get(&(*shared, servers[0])).into_iter().flatten();
        positions
            .any(|it| self.all[*it].iter().zip(servers).all(|(set, state)| set.contains(state)))
    }
}

/// Compares the exact search with four merged searches. Returns how many of them ended early, with a false alarm.
fn compare(cluster: &BoundedCluster, reached: &Reached, about: &str) -> usize {
    let mut alarms = 0;
    for (detail, symmetry) in iproduct!([Detail::Disks, Detail::Volatile], [true, false]) {
        let cells = Mutex::new(Cells::default());
        let look = |cell: Cell<'_, BoundedCluster>| cells.lock().unwrap().add(&cell);
        let outcome = search(cluster, detail, Options { threads: 1, symmetry }, Some(&look));
        let about = format!("{detail:?}, symmetry {symmetry}:\n{about}");
        if outcome.findings.broken != 0 {
            alarms += 1;
            continue;
        }
        assert!(outcome.complete, "{about}");
        let cells = cells.into_inner().unwrap();
        // A script tells the servers apart, so not every renaming of a reachable state is reachable.
        let needs_all = !symmetry && cluster.config().script.is_empty();
        let is_covered = |orbit: &[Tuple]| {
            if needs_all {
                orbit.iter().all(|it| cells.contains(it))
            } else {
                orbit.iter().any(|it| cells.contains(it))
            }
        };
        let missing = reached.orbits.iter().filter(|it| !is_covered(it)).count();
        assert_eq!(missing, 0, "of {} tuples, with {about}", reached.orbits.len());
        let missed = reached.witnessed & WITNESSES_OF_CELLS & !outcome.findings.witnessed;
        assert_eq!(missed, 0, "witnesses are missed with {about}");
    }
    alarms
}

#[test]
#[ignore = "merge: a random configuration of each feature"]
fn every_state_of_a_random_configuration_lies_in_a_cell() {
    let alarms = SAMPLES.iter().map(|it| compare(&cluster(&it.config), &it.reached, &it.file));
    let alarms: usize = alarms.sum();
    assert!(alarms <= SAMPLES.len() / 4, "{alarms} of {} searches ended early", 4 * SAMPLES.len());
}

#[test]
fn every_state_after_a_script_lies_in_a_cell() {
    let config = built_in("overwritten-queue-3");
    let reached = Reached::of(cluster(&config), u64::MAX).unwrap();
    assert_eq!(compare(&cluster(&config), &reached, &config.name), 0);
}

#[test]
#[ignore = "nightly: five searches of each mutant"]
fn every_state_of_a_harmless_mutant_lies_in_a_cell() {
    for (id, name) in [
        ("LV-12", "transfer-2"),
        ("LV-13", "sole-voter-1"),
        ("NC-PE-06", "persistence-2"),
        ("NC-EL-10", "election-3"),
        ("P-09", "pre-vote-3"),
    ] {
        let (config, mutant) = (built_in(name), mutant(id));
        let reached = Reached::of(mutated_cluster(&config, &mutant), u64::MAX).unwrap();
        assert_eq!(compare(&mutated_cluster(&config, &mutant), &reached, id), 0, "{id}");
    }
}

/// The key is designed for correct servers. With all properties skipped, the search goes on where a bug has broken the
/// assumptions of that design.
#[test]
fn the_cells_have_every_server_state_beyond_a_violation() {
    for (id, bounds) in [
        ("EL-08", "terms = 1, commands = 1"),
        ("RE-01", "terms = 1, commands = 1"),
        ("PE-01", "terms = 1, commands = 0, crashes = 1"),
    ] {
        let asked = config(&format!("servers = 2\nbounds = {{ {bounds} }}"));
        let [exact, merged] = [Strategy::Exact, Strategy::Merged].map(|engine| {
            let states = OnceLock::<FxHashSet<Server>>::new();
            let note = |steps: &[(&Server, _)]| {
                states.get_or_init(|| steps.iter().map(|it| it.0.clone()).collect());
            };
            let options = check::Options {
                skipped: PropertySet::all(),
                mutant: Some(Arc::new(mutant(id))),
                symmetry: false,
                on_transitions: Some(&note),
                ..tiny(engine)
            };
            assert_eq!(
                is_by_cells(&super::checked(&asked, &options)),
                engine == Strategy::Merged,
                "{id}"
            );
            drop(options);
            states.into_inner().unwrap()
        });
        assert!(!exact.is_empty() && exact.is_subset(&merged), "{id}");
    }
}
