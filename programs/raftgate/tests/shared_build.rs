//! The documented commands share the build of `cargo test`. These tests compile nothing: they compare the features that
//! Cargo resolves, and the options that select packages and profiles.

use std::collections::BTreeSet;

use raft_cli::cargo::cargo;
use raft_testing::{assert_exit, repository, stdout};

const HACK: &str = "workspace-hack";

/// The package behind `cargo verify`. It shares nothing, and starts a build of the default members.
const LAUNCHER: &str = "raft-verify-launcher";

/// Returns each package of a build with its features, once for each set of features.
fn features(selection: &[&str]) -> BTreeSet<String> {
    let mut tree = cargo();
    tree.args(["tree", "--locked", "--color=never", "--prefix=none", "--format={p} [{f}]"]);
    let output = tree.args(selection).current_dir(repository("")).output().unwrap();
    assert_exit(&output, 0);
    let text = stdout(&output).replace(" (*)", "");
    text.lines().filter(|it| !it.is_empty()).map(str::to_owned).collect()
}

#[test]
fn selecting_the_workspace_hack_gives_every_library_the_features_of_cargo_test() {
    let (of_tests, of_hack) = (features(&[]), features(&["--package", HACK, "--edges=no-dev"]));
    assert!(of_tests.len() > 100);
    // No package can depend on these, which have no library.
    let is_library = |package: &&String| {
        !package.starts_with("raft-node-driver ") && !package.starts_with(LAUNCHER)
    };
    let different: Vec<_> = of_tests.symmetric_difference(&of_hack).filter(is_library).collect();
    assert!(different.is_empty(), "update programs/{HACK}/Cargo.toml for these: {different:#?}");
}

fn read(path: &str) -> String {
    std::fs::read_to_string(repository(path)).unwrap()
}

/// Returns whether a command has the profile of `cargo test`, and selects the workspace hack.
fn shares_the_build(arguments: &str) -> bool {
    let config: toml::Table = read(".cargo/config.toml").parse().unwrap();
    let mut given = arguments.split_whitespace();
    let first = given.next().unwrap();
    let expanded = config["alias"].get(first).map_or(first, |it| it.as_str().unwrap());
    let words = expanded.split_whitespace().chain(given).take_while(|it| *it != "--");
    let words: Vec<&str> = words.flat_map(|it| it.split('=')).collect();
    let has = |options: &[&str]| words.iter().any(|it| options.contains(it));
    let changes_the_build = has(&["--release", "-r", "--profile", "--features", "--all-features"]);
    !changes_the_build && (!has(&["-p", "--package"]) || has(&[HACK, LAUNCHER]))
}

#[test]
fn the_launcher_has_no_dependencies() {
    assert_eq!(features(&["--package", LAUNCHER]).len(), 1);
}

#[test]
fn a_command_with_another_profile_or_only_some_packages_is_noticed() {
    for command in ["run --release -- list", "test -p raft-node", "build --package=raft-kv"] {
        assert!(!shares_the_build(command), "{command}");
    }
    assert!(shares_the_build("test-crate raft-node -- --release"));
}

#[test]
fn the_commands_of_the_readme_of_contributing_and_of_the_tutorials_share_the_build() {
    let summary = read("docs/SUMMARY.md");
    let tutorials = summary.lines().filter(|line| line.starts_with("- [Tutorial"));
    let tutorials =
        tutorials.map(|line| format!("docs/{}", line.split(['(', ')']).nth(1).unwrap()));
    let mut count = 0;
    for page in ["README.md", "CONTRIBUTING.md"].map(String::from).into_iter().chain(tutorials) {
        let text = read(&page);
        // The commands after `cargo new` run in the reader's own project.
        let in_clone = text.split("$ cargo new").next().unwrap();
        let commands = in_clone.lines().filter(|it| it.starts_with("$ "));
        for (_, arguments) in commands.filter_map(|it| it.split('#').next()?.split_once("cargo ")) {
            assert!(shares_the_build(arguments), "{page}: `cargo {arguments}` compiles again");
            count += 1;
        }
    }
    assert!(count >= 20, "only {count} commands were found");
}
