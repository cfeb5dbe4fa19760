//! The cells depend neither on the threads nor on symmetry reduction.

use raft_checker::search::merged::{Detail, Key};
use raft_explore::merged::{Options, Outcome};

use super::samples::SAMPLES;
use super::{ONE_THREAD, WITNESSES_OF_CELLS, built_in, cluster, mutant, mutated_cluster, search};

fn findings(outcome: &Outcome<Key>) -> (u64, u64) {
    (outcome.findings.broken, outcome.findings.witnessed & WITNESSES_OF_CELLS)
}

#[test]
#[ignore = "merge: a random configuration of each feature"]
fn the_counts_and_findings_do_not_depend_on_the_threads() {
    let larger = built_in("election-3");
    for config in SAMPLES.iter().map(|it| &it.config).chain([&larger]) {
        let [one, several] = [1, 3].map(|threads| {
            let it =
                search(&cluster(config), Detail::Disks, Options { threads, ..ONE_THREAD }, None);
            let counts = [it.cells, it.unfolded, it.transitions, it.local_transitions];
            it.complete.then(|| (counts, findings(&it)))
        });
        assert_eq!(one, several, "{config:?}");
    }
}

#[test]
fn an_alarm_does_not_depend_on_the_threads() {
    for id in ["EL-01", "LA-04", "AT-01"] {
        let cluster = mutated_cluster(&built_in("election-3"), &mutant(id));
        let [one, several] = [1, 3].map(|threads| {
            search(&cluster, Detail::Disks, Options { threads, ..ONE_THREAD }, None).findings.broken
        });
        assert!(one != 0 && one == several, "{id}: {one:b} and {several:b}");
    }
}

#[test]
#[ignore = "merge: a random configuration of each feature"]
fn symmetry_reduction_changes_only_the_number_of_cells() {
    let mut reduced = 0;
    for sample in SAMPLES.iter() {
        let [folded, all] = [true, false].map(|symmetry| {
            search(
                &cluster(&sample.config),
                Detail::Disks,
                Options { symmetry, ..ONE_THREAD },
                None,
            )
        });
        assert_eq!(folded.complete, all.complete, "{}", sample.file);
        if all.complete {
            assert_eq!([folded.unfolded, all.unfolded], [all.cells; 2], "{}", sample.file);
            assert_eq!(findings(&folded), findings(&all), "{}", sample.file);
            reduced += usize::from(folded.cells < all.cells);
        }
    }
    assert!(reduced > SAMPLES.len() / 3, "only {reduced} searches are reduced");
}
