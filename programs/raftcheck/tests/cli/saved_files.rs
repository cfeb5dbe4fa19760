//! Files as people save them: with the marks, line ends and names of other systems, through pipes, or of
//! another kind. The result is the same, or the message says what to do.

use std::io::Write as _;
use std::path::Path;
use std::process::{Output, Stdio};

use raft_testing::{assert_exit, parse_json, stderr, stdout};

use crate::support::{SMALL, command, folder_with, raftcheck};

const TRACE: &str = include_str!("../../../../specs/corpus/vote-survives-a-crash.jsonl");

const SCENARIO: &str = include_str!("../../../../specs/scenarios/split-vote.toml");

/// Returns a text as editors and shells of other systems save it.
fn saved(text: &str) -> Vec<(&'static str, Vec<u8>)> {
    let utf16 = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    vec![
        ("Windows line ends", text.replace('\n', "\r\n").into_bytes()),
        ("a byte order mark", format!("\u{feff}{text}").into_bytes()),
        ("UTF-16", utf16(&format!("\u{feff}{}", text.replace('\n', "\r\n")))),
        ("no newline at the end", text.trim_end().as_bytes().to_vec()),
        ("blank lines around it", format!("\n \n{text}\n  \n\t\n").into_bytes()),
    ]
}

fn write(folder: &Path, name: &str, bytes: &[u8]) {
    std::fs::write(folder.join(name), bytes).expect("the folder is ours");
}

/// Returns the error message in one line, as long messages are wrapped.
fn message(output: &Output) -> String {
    let words = stderr(output);
    words.split_whitespace().filter(|word| *word != "|").collect::<Vec<_>>().join(" ")
}

/// Runs the program with a text as its standard input.
fn with_input(arguments: &[&str], folder: &Path, text: &str) -> Output {
    let mut command = command(arguments, folder);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("raftcheck was built");
    let mut input = child.stdin.take().expect("it is piped");
    input.write_all(text.as_bytes()).expect("it is read");
    drop(input);
    child.wait_with_output().expect("it ends")
}

#[test]
fn a_trace_is_replayed_however_it_was_saved() {
    let (folder, _) = folder_with("run.jsonl", TRACE);
    let expected = raftcheck(&["replay", "run.jsonl"], folder.path());
    assert_exit(&expected, 0);
    for (how, bytes) in saved(TRACE) {
        write(folder.path(), "My run (2).JSONL", &bytes);
        let output = raftcheck(&["replay", "My run (2).JSONL"], folder.path());
        assert_exit(&output, 0);
        assert_eq!(stdout(&output), stdout(&expected), "{how}");
    }
    for arguments in [&["replay", "-"][..], &["replay", "--trace", "/dev/stdin"]] {
        let output = with_input(arguments, folder.path(), TRACE);
        assert_eq!(stdout(&output), stdout(&expected), "{arguments:?}");
    }
}

#[test]
fn a_configuration_is_checked_however_it_was_saved() {
    let (folder, _) = folder_with("small.toml", SMALL);
    let transitions = |output: &Output| {
        assert_exit(output, 0);
        parse_json(&stdout(output))["configs"][0]["transitions"].as_u64()
    };
    let expected = transitions(&raftcheck(&["check", "small.toml", "--json", "-"], folder.path()));
    assert!(expected > Some(0));
    for (how, bytes) in saved(SMALL) {
        write(folder.path(), "Größe.TOML", &bytes);
        let output = raftcheck(&["check", "Größe.TOML", "--json", "-"], folder.path());
        assert_eq!(transitions(&output), expected, "{how}");
    }
    let piped = with_input(&["check", "-", "--json", "-"], folder.path(), SMALL);
    assert_eq!(transitions(&piped), expected);
    assert_eq!(parse_json(&stdout(&piped))["configs"][0]["name"], "stdin");
}

#[test]
fn a_scenario_is_asked_however_it_was_saved() {
    let (folder, _) = folder_with("split.toml", SCENARIO);
    for (how, bytes) in saved(SCENARIO) {
        write(folder.path(), "split.TOML", &bytes);
        let output = raftcheck(&["ask", "./split.TOML"], folder.path());
        assert_exit(&output, 0);
        assert!(stdout(&output).contains("questions answered"), "{how}");
    }
}

#[test]
fn a_folder_of_configurations_may_hold_capital_endings_and_hidden_files() {
    let (folder, _) = folder_with("small.TOML", SMALL);
    write(folder.path(), "._small.TOML", b"\x00\x05\x16\x07");
    let listed = raftcheck(&["list", "--configs", "."], folder.path());
    assert_exit(&listed, 0);
    assert!(stdout(&listed).contains("small  (smoke)"), "{}", stdout(&listed));
}

#[test]
fn names_are_known_in_capital_letters_too() {
    let (folder, _) = folder_with("small.toml", SMALL);
    let named = ["trace", "Election-2", "--witness", "VOTE_ONCE"];
    assert_exit(&raftcheck(&named, folder.path()), 0);
    assert_exit(&raftcheck(&["list", "--tier", "Smoke"], folder.path()), 0);
}

#[test]
fn a_file_of_another_kind_is_said_to_be_one_with_its_command() {
    let (folder, _) = folder_with("run.jsonl", TRACE);
    write(folder.path(), "small.toml", SMALL.as_bytes());
    write(folder.path(), "split.toml", SCENARIO.as_bytes());
    for (arguments, expected) in [
        (["ask", "run.jsonl"], "this is a cluster trace, for `raftcheck replay`"),
        (["check", "run.jsonl"], "this is a cluster trace, for `raftcheck replay`"),
        (["check", "split.toml"], "this is a scenario, for `raftcheck ask`"),
        (["ask", "small.toml"], "this is a bounded configuration, for `raftcheck check`"),
        (["replay", "small.toml"], "this is a bounded configuration, for `raftcheck check`"),
        (["replay", "."], "found a directory"),
        (["check", "small"], "did you mean small.toml?"),
    ] {
        let output = raftcheck(&arguments, folder.path());
        assert_exit(&output, 2);
        assert!(message(&output).contains(expected), "{arguments:?}: {}", message(&output));
    }
}

#[test]
fn a_compressed_file_is_refused_with_the_advice_to_unpack_it() {
    let (folder, _) = folder_with("small.toml", SMALL);
    write(folder.path(), "run.jsonl.gz", b"\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\x03\x03\x00");
    let output = raftcheck(&["replay", "run.jsonl.gz"], folder.path());
    assert_exit(&output, 2);
    assert!(message(&output).contains("unpack it"), "{}", message(&output));
}
