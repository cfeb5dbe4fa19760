//! The search checks only a few combinations of a cell, chosen by a trusted list of what the properties read. These
//! tests check all combinations instead.

use std::sync::Mutex;

use itertools::Itertools as _;
use raft_checker::cluster::unfolded_server::UnfoldedServer;
use raft_checker::search::bounded_cluster::{BoundedCluster, broken_properties};
use raft_checker::search::merged::{Detail, RaftPartition};
use raft_explore::merged::{Cell, Partition as _};
use raft_explore::{Findings, System as _};
use raft_view::properties::{Property, PropertySet};

use super::samples::SAMPLES;
use super::{ONE_THREAD, WITNESSES_OF_CELLS, built_in, cluster, mutant, mutated_cluster, search};

/// Returns the findings of each small cell, after asserting that the search has reported all of them.
fn findings_of_all_combinations(cluster: &BoundedCluster, about: &str) -> Vec<Findings> {
    let (max_combinations, cells) =
        (raft_testing::by_tier([2_000, 50_000]), Mutex::new(Vec::new()));
    let look = |cell: Cell<'_, BoundedCluster>| {
        if cell.servers.iter().map(Vec::len).product::<usize>() <= max_combinations {
            let mut findings = Findings::default();
            for servers in cell.servers.iter().map(|it| it.iter()).multi_cartesian_product() {
                findings.extend(cluster.check(&servers, cell.history));
            }
            findings.witnessed &= WITNESSES_OF_CELLS;
            cells.lock().unwrap().push(findings);
        }
    };
    let outcome = search(cluster, Detail::Disks, ONE_THREAD, Some(&look));
    let cells = cells.into_inner().unwrap();
    for findings in &cells {
        assert!(outcome.findings.include(*findings), "{findings:?} are missed in {about}");
    }
    // Otherwise the alarm of one cell could hide that another cell has none.
    let broken = cells.iter().filter(|it| it.broken != 0).count();
    assert!(broken <= outcome.alarms.len(), "a broken cell raises no alarm in {about}");
    cells
}

#[test]
fn the_search_finds_all_that_any_combination_of_a_cell_breaks() {
    for (id, name, property) in [
        ("LA-01", "election-3", Property::VotesAreFacts),
        ("AT-10", "election-3", Property::CommitIsFact),
        ("reset-progress", "election-3", Property::MatchIsFact),
        ("commit-quorum", "election-3", Property::CommittedOnMajority),
        ("EL-04", "replication-3", Property::LeaderCompleteness),
        ("RE-03", "replication-3", Property::LogMatching),
    ] {
        // An alarm at a step would end the search before the cell is checked.
        let others = PropertySet::all().iter().filter(|it| *it != property).collect();
        let cluster = mutated_cluster(&built_in(name), &mutant(id)).skipping(others);
        let cells = findings_of_all_combinations(&cluster, id);
        let broken = broken_properties(cells.iter().fold(0, |all, it| all | it.broken));
        assert!(broken.contains(property), "{id} breaks {:?}", broken.iter().collect_vec());
    }
}

/// Of the states with the same features, the search checks only one.
#[test]
fn the_properties_cannot_tell_apart_the_states_of_a_cell_that_have_the_same_features() {
    let cluster = cluster(&built_in("replication-3"));
    let (partition, compared) = (RaftPartition::new(&cluster, Detail::Disks), Mutex::new(0));
    let look = |cell: Cell<'_, BoundedCluster>| {
        for states in &cell.servers {
            for alike in
                states.iter().into_group_map_by(|it| partition.features(it).single).values()
            {
                let views = alike.iter().map(|it| UnfoldedServer::of(&it.server));
                assert!(views.map(|it| UnfoldedServer { commands_applied: 0, ..it }).all_equal());
                *compared.lock().unwrap() += alike.len() - 1;
            }
        }
    };
    search(&cluster, Detail::Disks, ONE_THREAD, Some(&look));
    assert!(compared.into_inner().unwrap() > 1000);
}

#[test]
#[ignore = "merge: a random configuration of each feature"]
fn no_combination_of_a_cell_of_correct_servers_is_broken() {
    let mut checked = 0;
    for sample in SAMPLES.iter() {
        let cells = findings_of_all_combinations(&cluster(&sample.config), &sample.file);
        assert!(cells.iter().all(|it| it.broken == 0), "{}", sample.file);
        checked += cells.len();
    }
    assert!(checked > 5 * SAMPLES.len(), "only {checked} cells are small enough");
}
