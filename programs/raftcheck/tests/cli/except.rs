//! The choice of the oracle: `except`, and queries that count servers.

use std::process::Output;

use raft_testing::{assert_exit, stdout};
use raft_view::properties::Property;
use tempfile::TempDir;

use crate::python::assert_says;
use crate::support::{SMALL, folder_with, raftcheck};

fn run(line: &str, folder: &TempDir) -> Output {
    raftcheck(&line.split(' ').collect::<Vec<_>>(), folder.path())
}

#[test]
fn every_property_can_be_left_out_and_the_verdict_names_it() {
    let folder = TempDir::new().unwrap();
    for name in Property::ALL.map(Property::name) {
        let output = run(&format!("check --servers 2 --terms 1 --except {name}"), &folder);
        assert_exit(&output, 0);
        let text = stdout(&output);
        assert!(text[text.rfind("HOLDS").unwrap()..].contains(name), "{text}");
    }
}

#[test]
fn a_saved_configuration_leaves_out_the_same_properties() {
    let folder = TempDir::new().unwrap();
    assert_exit(&run("check --servers 2 --except log-matching --save my.toml", &folder), 0);
    assert_says(&run("check my.toml", &folder), 0, &["log-matching"]);
}

#[test]
fn a_misspelt_property_and_an_undeclared_setting_are_refused() {
    for (before, after, named) in [
        ("except = [\"log-maching\"]", "", "log-maching"),
        ("", "[variant]\nno_such_setting = 1", "no_such_setting"),
    ] {
        let (folder, _) = folder_with("my.toml", &format!("{before}{SMALL}{after}"));
        assert_says(&run("check my.toml", &folder), 2, &[named]);
    }
}

#[test]
fn a_query_counts_servers() {
    let (folder, _) = folder_with("my.toml", SMALL);
    for (invariant, exit) in [
        ("at most 1 server s: s leads", 0),
        ("at most 0 servers s: s leads", 1),
        ("n1 leads implies at least 2 servers s: s term = 1", 0),
        ("n1 leads implies at least 3 servers s: s term = 1", 1),
        ("at least 4 servers s: s leads", 2),
    ] {
        assert_exit(
            &raftcheck(&["check", "my.toml", "--invariant", invariant], folder.path()),
            exit,
        );
    }
}
