//! Where runs are stored, and the warnings about runs that are not tried. Each case starts this program again, in a
//! package that has a file with this file's path.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use raft_proptest::check_runs;
use tempfile::TempDir;

use crate::one_leader;

/// The compiler calls this file `model/proptest/tests/stored.rs`. The package is any directory on that path.
struct Package {
    workspace: TempDir,
    root: PathBuf,
}

impl Package {
    fn at(root: &str) -> Package {
        let workspace = tempfile::tempdir().unwrap();
        let (root, source) = (workspace.path().join(root), workspace.path().join(file!()));
        fs::create_dir_all(source.parent().unwrap()).unwrap();
        fs::write(source, "check_runs").unwrap();
        fs::write(root.join("Cargo.toml"), "").unwrap();
        Package { workspace, root }
    }

    /// A member of a workspace, with a stored run of three servers.
    fn with_stored_run() -> Package {
        let package = Package::at("model/proptest");
        package.test("3", true);
        package
    }

    fn runs(&self, name: &str) -> PathBuf {
        self.root.join("proptest-regressions").join(name)
    }

    /// Runs the test below from the workspace's root, and returns its output.
    fn test(&self, servers: &str, is_false: bool) -> String {
        let (passes, text) = self.try_test(servers, is_false);
        assert_eq!(passes, !is_false, "{text}");
        text
    }

    fn try_test(&self, servers: &str, is_false: bool) -> (bool, String) {
        let output = Command::new(std::env::current_exe().unwrap())
            .args(["--exact", "stored::a_property_is_checked"])
            .envs([("PROPTEST_CASES", "8"), ("PROPTEST_RNG_SEED", "1"), ("SERVERS", servers)])
            .envs(is_false.then_some(("FALSE_PROPERTY", "1")))
            .env("CARGO_MANIFEST_DIR", &self.root)
            .current_dir(&self.workspace)
            .output()
            .unwrap();
        (
            output.status.success(),
            String::from_utf8([output.stdout, output.stderr].concat()).unwrap(),
        )
    }
}

#[test]
fn a_property_is_checked() {
    let servers = std::env::var("SERVERS").map_or(1, |it| it.parse().unwrap());
    let is_false = std::env::var_os("FALSE_PROPERTY").is_some();
    check_runs(servers, |cluster| if is_false { one_leader(cluster) } else { Ok(()) });
}

fn assert_warns(text: &str, path: &Path, words: &str) {
    assert!(
        text.contains(&format!("warning: {}", path.display())) && text.contains(words),
        "{text}"
    );
}

#[test]
fn a_run_is_stored_by_the_path_of_its_source_within_the_package() {
    for (root, name) in [("model/proptest", "tests-stored"), ("model", "proptest-tests-stored")] {
        let package = Package::at(root);
        package.test("3", true);
        assert!(package.runs(name).join("run.jsonl").is_file(), "{name}");
        assert!(package.test("3", true).contains("A stored run fails."));
    }
}

#[test]
fn the_directories_of_0_5_0_are_read_also_after_the_package_has_moved() {
    for name in ["model-proptest-tests-stored", "crates-old-name-tests-stored"] {
        let package = Package::with_stored_run();
        fs::rename(package.runs("tests-stored"), package.runs(name)).unwrap();
        assert!(package.test("3", true).contains("A stored run fails."), "{name}");
    }
}

#[test]
fn a_pass_names_its_seed_and_its_stored_runs_although_the_output_is_captured() {
    let text = Package::with_stored_run().test("3", false).replace('\n', " ");
    for part in ["passed 8 random runs of 3 servers", "SEED=1 ", "1 stored run", "8 100%  all"] {
        assert!(text.contains(part) && !text.contains("warning"), "no {part:?} in {text}");
    }
}

#[test]
fn the_runs_of_a_source_file_without_a_property_fail_the_test() {
    let package = Package::with_stored_run();
    let (runs, source) = (package.runs("tests-old-name"), package.root.join("tests/old-name.rs"));
    fs::rename(package.runs("tests-stored"), &runs).unwrap();
    let assert_fails = || {
        let (passes, text) = package.try_test("3", false);
        assert!(!passes && text.contains("tests-old-name\n    No test tries"), "{text}");
    };
    assert_fails();
    fs::write(&source, "fn main() {}").unwrap();
    assert_fails();
    fs::write(&source, "Property::of_states").unwrap();
    assert!(!package.test("3", false).contains("warning"));
}

#[test]
fn a_run_outside_the_bounds_of_the_check_is_reported() {
    let package = Package::with_stored_run();
    assert_warns(&package.test("2", false), &package.runs("tests-stored/run.jsonl"), "not tried");
}

#[test]
fn a_run_without_a_possible_step_fails_the_test() {
    let package = Package::with_stored_run();
    let file = package.runs("tests-stored/run.jsonl");
    let text = fs::read_to_string(&file).unwrap();
    fs::write(&file, text.replace("election_timeout", "restart")).unwrap();
    let (passes, text) = package.try_test("3", false);
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        !passes && text.contains("VACUOUS") && text.contains("no step of this stored run"),
        "{text}"
    );
}
