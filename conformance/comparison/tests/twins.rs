//! The model can be laid beside the Rust, and what runs of it is what is proved.

use std::collections::BTreeSet;
use std::path::Path;

use raft_comparison::{Functions, MODEL};
use raft_testing::repository;

/// The functions that a step uses and the model lacks, with the reason.
const WITHOUT_TWIN: [(&str, &[&str]); 4] = [
    ("it builds this record in place", &["vote"]),
    ("its handlers have these loops themselves", &["for_followers", "send_to_voters"]),
    ("the model has no rules", &["holds", "value"]),
    ("its numbers are plain ones", &["next", "plus", "prev", "since"]),
];

fn functions() -> Functions {
    Functions::read(&repository("")).unwrap()
}

#[test]
#[ignore = "merge: it needs the Lean model to follow the Rust"]
fn every_function_that_a_step_or_a_restart_uses_has_a_twin_in_the_model() {
    let functions = functions();
    let compared = functions.compared();
    assert!(compared.len() > 100, "only {} functions were found", compared.len());
    // The model has a variant only with its default settings, under which that does nothing.
    let of_raft = compared.into_iter().filter(|it| !it.file.starts_with("model/core/src/variant"));
    let alone = of_raft.filter(|it| functions.twin(it).is_none());
    let alone: BTreeSet<_> = alone.map(|it| it.name.as_str()).collect();
    let explained: BTreeSet<_> = WITHOUT_TWIN.iter().flat_map(|it| it.1).copied().collect();
    assert_eq!(alone, explained, "{MODEL} needs a function of the same name, in camel case");
}

#[test]
#[ignore = "merge: it needs the Lean model to follow the Rust"]
fn a_twin_is_looked_for_in_the_file_of_the_same_topic_first() {
    let functions = functions();
    let appends = functions.rust.iter().filter(|it| it.name == "append");
    let twins: Vec<_> = appends.map(|it| functions.twin(it).unwrap().file.as_str()).collect();
    assert_eq!(twins, ["specs/proof/Core/Log.lean", "specs/proof/Core/Step/Append.lean"]);
}

/// Returns the texts of a file, or of all files below a folder.
fn texts(path: &Path) -> Vec<String> {
    match std::fs::read_dir(path) {
        Ok(folder) => folder.flat_map(|entry| texts(&entry.unwrap().path())).collect(),
        Err(_) => vec![std::fs::read_to_string(path).unwrap()],
    }
}

#[test]
fn the_model_runs_no_other_code_than_its_definitions() {
    let replacing = ["implemented_by", "extern", "csimp"];
    let unproved = ["partial", "unsafe", "opaque"];
    let places = [
        (MODEL, [replacing, unproved].concat()),
        ("specs/proof/Compare", replacing.to_vec()),
        ("specs/proof/Compare.lean", replacing.to_vec()),
    ];
    for (place, forbidden) in places {
        for text in texts(&repository(place)) {
            let mut words = text.split(|it: char| !it.is_alphanumeric() && it != '_');
            assert_eq!(words.find(|word| forbidden.contains(word)), None, "in {place}");
        }
    }
}
