//! A configuration means the same however it was saved, and a file that is none is named as what it is.

use raft_kv::config::Config;

use super::{SMALLEST, file, read};

#[test]
fn a_configuration_is_the_same_however_it_was_saved() {
    let (directory, path) = file(SMALLEST);
    let expected = Config::read(&path).unwrap();
    let marked = format!("\u{feff}{SMALLEST}");
    for bytes in [
        SMALLEST.replace('\n', "\r\n").into_bytes(),
        marked.clone().into_bytes(),
        marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        format!("\n\t\n{}\n \n", SMALLEST.trim_end()).into_bytes(),
    ] {
        let path = directory.path().join("Node 1 (copy).TOML");
        std::fs::write(&path, &bytes).unwrap();
        assert_eq!(Config::read(&path).unwrap(), expected, "{bytes:?}");
    }
}

#[test]
fn a_file_that_is_no_configuration_of_a_server_is_named_as_what_it_is() {
    let scenario = include_str!("../../../../specs/scenarios/split-vote.toml");
    let said = read(scenario).unwrap_err().one_line();
    assert!(said.contains("this is a scenario, for `raftcheck ask`"), "{said}");
    let said = read("").unwrap_err().one_line();
    assert!(said.contains("this file is empty"), "{said}");
}
