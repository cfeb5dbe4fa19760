//! `--shard`, `raftcheck merge` and `--junit`.

use std::path::Path;
use std::process::Output;

use raft_testing::{json, stdout};
use tempfile::TempDir;

use crate::python::assert_says;
use crate::support::{SMALL, command, folder_with, raftcheck};

const STEPS: &str = "steps follower --entries 2 --terms 2";

fn run(words: &str, folder: &Path) -> Output {
    raftcheck(&words.split(' ').collect::<Vec<_>>(), folder)
}

/// Returns a folder with `1.json` and `2.json`.
fn two_shards() -> TempDir {
    let folder = TempDir::new().unwrap();
    for part in 1..=2 {
        let shard = run(&format!("{STEPS} --shard {part}/2 --json {part}.json"), folder.path());
        assert!(shard.status.success() && !stdout(&shard).contains("HOLDS"), "{shard:?}");
        assert!(json(&folder.path().join(format!("{part}.json")))["verdict"].is_null());
    }
    folder
}

#[test]
fn the_shards_of_steps_together_take_the_steps_of_the_whole() {
    let folder = two_shards();
    assert_says(&run(&format!("{STEPS} --json whole.json"), folder.path()), 0, &["HOLDS"]);
    assert_says(&run("merge 2.json 1.json --json all.json", folder.path()), 0, &["HOLDS"]);
    let [whole, all] = ["whole.json", "all.json"].map(|name| json(&folder.path().join(name)));
    assert_eq!(all["counts"]["steps"], whole["slices"][0]["steps"]);
    assert_eq!(all["counts"]["moved"], whole["slices"][0]["moved"]);
}

#[test]
fn nothing_holds_while_a_shard_is_missing() {
    assert_says(&run("merge 1.json", two_shards().path()), 6, &["INCOMPLETE", "missing: 2"]);
}

#[test]
fn a_shard_is_read_as_windows_saves_it() {
    let folder = two_shards();
    let text =
        |name| format!("\u{feff}{}", std::fs::read_to_string(folder.path().join(name)).unwrap());
    let utf16: Vec<u8> = text("2.json").encode_utf16().flat_map(u16::to_le_bytes).collect();
    std::fs::write(folder.path().join("1.json"), text("1.json")).unwrap();
    std::fs::write(folder.path().join("2.json"), utf16).unwrap();
    let first = std::fs::File::open(folder.path().join("1.json")).unwrap();
    let merged = command(&["merge", "-", "2.json"], folder.path()).stdin(first).output().unwrap();
    assert_says(&merged, 0, &["HOLDS"]);
}

#[test]
fn a_shard_counts_once() {
    assert_says(&run("merge 1.json 1.json", two_shards().path()), 2, &["duplicate shard 1/2"]);
}

#[test]
fn shards_of_other_work_and_other_files_are_refused() {
    let folder = two_shards();
    run(&format!("{STEPS} --servers 2 --shard 2/2 --json other.json"), folder.path());
    run(&format!("{STEPS} --json whole.json"), folder.path());
    assert_says(
        &run("merge 1.json other.json", folder.path()),
        2,
        &["other.json: shards of different jobs"],
    );
    assert_says(&run("merge 1.json whole.json", folder.path()), 2, &["not a result file"]);
}

#[test]
fn the_violation_of_one_shard_is_that_of_all() {
    let folder = two_shards();
    let path = folder.path().join("2.json");
    let mut results = json(&path);
    results["shard"]["cases"][0]["exit_code"] = 1.into();
    std::fs::write(path, results.to_string()).unwrap();
    assert_says(&run("merge 1.json 2.json", folder.path()), 1, &["VIOLATED"]);
}

#[test]
fn a_junit_file_replaces_an_earlier_one_and_no_other_file() {
    let (folder, _) = folder_with("small.toml", SMALL);
    for _ in 0..2 {
        assert_says(&run("check small.toml --junit out.xml", folder.path()), 0, &["HOLDS"]);
    }
    let xml = std::fs::read_to_string(folder.path().join("out.xml")).unwrap();
    assert!(
        xml.contains("tests=\"1\" skipped=\"0\" errors=\"0\" failures=\"0\"")
            && xml.contains("name=\"small\""),
        "{xml}"
    );
    assert_says(&run("check small.toml --junit small.toml", folder.path()), 2, &["already exists"]);
}

#[test]
fn a_command_that_fails_leaves_no_earlier_junit_file() {
    let (folder, _) = folder_with("small.toml", SMALL);
    assert_says(&run("check small.toml --junit out.xml", folder.path()), 0, &["HOLDS"]);
    assert_eq!(run("hunt false --junit out.xml", folder.path()).status.code(), Some(2));
    assert!(!folder.path().join("out.xml").exists());
}
