//! The program that writes the page.

use std::process::Command;

/// Returns whether the program succeeds, and its standard error.
fn other_rafts(arguments: &[&str]) -> (bool, String) {
    let output = Command::new(env!("CARGO_BIN_EXE_other-rafts")).args(arguments).output().unwrap();
    (output.status.success(), String::from_utf8(output.stderr).unwrap())
}

#[test]
fn the_page_has_what_the_cases_give() {
    let (passed, errors) = other_rafts(&["--check", "raft-rs-term-0", "raft-core-elections"]);
    assert!(passed, "{errors}");
}

#[test]
fn a_page_with_another_run_is_out_of_date() {
    let folder = env!("CARGO_TARGET_TMPDIR");
    let page = include_str!("../../../results/raft-rs.md");
    let page = page.replace("pre-vote? t1", "pre-vote? t2");
    std::fs::write(format!("{folder}/raft-rs.md"), page).unwrap();
    let (passed, errors) = other_rafts(&["--check", "--pages", folder, "raft-rs-term-0"]);
    assert!(!passed && errors.contains("is out of date"), "{errors}");
}

#[test]
fn a_driver_that_is_not_installed_fails() {
    let (passed, errors) = other_rafts(&["--check", "--go", "no-such-folder"]);
    assert!(!passed && errors.contains("not installed: etcd"), "{errors}");
}

#[test]
fn an_unknown_case_is_answered_with_the_known_ones() {
    let (passed, errors) = other_rafts(&["paxos"]);
    assert!(!passed && errors.contains("raft-rs-term-0"), "{errors}");
}
