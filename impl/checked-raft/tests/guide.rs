//! Checks that the manual's Rust blocks are compiled code, and that the crate has few dependencies.

use std::collections::BTreeSet;
use std::process::Command;

use raft_testing::{assert_exit, stdout};

fn without_space(text: &str) -> String {
    text.split_whitespace().collect()
}

#[test]
fn all_code_of_the_guide_is_code_that_is_built() {
    let built = without_space(concat!(
        include_str!("../examples/locks.rs"),
        include_str!("../examples/tls.rs"),
        include_str!("readme.rs"),
        include_str!("upgrades.rs"),
        include_str!("version_gate.rs"),
        include_str!("large_states.rs"),
        include_str!("embedding/context.rs"),
        include_str!("embedding/import.rs"),
        include_str!("embedding/poison.rs"),
        include_str!("../examples/sqlite/state.rs"),
        include_str!("embedding/guide.rs")
    ));
    let pages = concat!(
        include_str!("../README.md"),
        include_str!("../CALLS.md"),
        include_str!("../TESTING.md"),
        include_str!("../../../docs/operate/tls.md"),
        include_str!("../VALUES.md"),
        include_str!("../EMBEDDING.md"),
        include_str!("../../../docs/operate/clusters.md"),
        include_str!("../../../docs/operate/backup.md"),
        include_str!("../PERFORMANCE.md")
    );
    let blocks: Vec<&str> = pages.split("```rust\n").skip(1).collect();
    assert!(blocks.len() >= 12);
    for block in blocks {
        let code = block.split_once("```").unwrap().0;
        assert!(built.contains(&without_space(code)), "{code}");
    }
}

fn crates_below(features: &str) -> BTreeSet<String> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo
        .args("tree --locked --package checked-raft --edges normal,build --prefix none".split(' '));
    let output = cargo.args(["--color=never", "--features", features]).output().unwrap();
    assert_exit(&output, 0);
    stdout(&output).lines().skip(1).map(|it| it.trim_end_matches(" (*)").to_owned()).collect()
}

#[test]
fn a_program_without_a_feature_builds_at_most_40_crates_with_this_one() {
    let below = crates_below("");
    assert!((1..40).contains(&below.len()), "{} crates: {below:#?}", below.len());
}

#[test]
fn the_check_brings_no_web_server() {
    let below = crates_below("check");
    assert!(below.iter().any(|it| it.starts_with("raft-testbed")));
    assert!(
        !below
            .iter()
            .any(|it| ["axum", "hyper", "http", "raft-kv"].iter().any(|web| it.starts_with(web)))
    );
}
