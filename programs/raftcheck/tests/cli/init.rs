//! `raftcheck init`. `other-rafts/languages/check` runs what it writes, in every language.

use raft_testing::repository;
use tempfile::TempDir;

use crate::python::assert_says;
use crate::support::{folder_with, raftcheck};

#[test]
fn the_driver_in_python_runs_at_once() {
    let folder = TempDir::new().unwrap();
    let written = raftcheck(&["init", "python", "my raft"], folder.path());
    assert_says(&written, 0, &["cd 'my raft' && pytest"]);
    let check = ["check", "--driver", "python3 driver.py", "--servers", "2", "--terms", "1"];
    assert_says(&raftcheck(&check, &folder.path().join("my raft")), 0, &["HOLDS"]);
}

#[test]
fn nothing_is_written_if_one_file_exists() {
    let (folder, path) = folder_with("raft.c", "mine");
    let refused = raftcheck(&["init", "c", "."], folder.path());
    assert_says(&refused, 2, &["raft.c already exists", "nothing was written"]);
    assert_eq!(std::fs::read_to_string(path).unwrap(), "mine");
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1);
}

#[test]
fn nothing_is_written_if_a_file_is_in_the_place_of_a_folder() {
    let (folder, _) = folder_with("raftdriver", "mine");
    assert_says(&raftcheck(&["init", "python", "."], folder.path()), 2, &["nothing was written"]);
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1);
}

#[test]
fn the_list_of_ignored_files_of_a_project_stays() {
    let (folder, path) = folder_with(".gitignore", "mine");
    assert_says(&raftcheck(&["init", "go", "."], folder.path()), 0, &["go test"]);
    assert_eq!(std::fs::read_to_string(path).unwrap(), "mine");
}

#[test]
fn the_pages_that_messages_name_are_written_and_those_of_a_project_stay() {
    let (folder, path) = folder_with("README.md", "mine");
    for name in [".", "new"] {
        assert_says(&raftcheck(&["init", "c", name], folder.path()), 0, &["docs the manual"]);
    }
    assert_eq!(std::fs::read_to_string(path).unwrap(), "mine");
    let read = |name| std::fs::read_to_string(folder.path().join("new").join(name)).unwrap();
    assert!(read("README.md").contains("make test"));
    assert!(
        read("docs/driver-protocol.md").starts_with("# ") && read("docs/hunt.md").starts_with("# ")
    );
}

#[test]
fn the_picture_in_the_tutorial_is_what_the_program_draws_of_the_starter_that_forgets_its_vote() {
    const RUN: &str = "servers 3\nn1 election timeout\nn2 <- n1 vote?\nn1 <- n2 vote\n\
        n2 CRASH and restart\nn3 election timeout\nn2 <- n3 vote?\nn3 <- n2 vote\n";
    let (folder, _) = folder_with("run.txt", RUN);
    assert_says(&raftcheck(&["init", "python", "."], folder.path()), 0, &[]);
    let read = |name| std::fs::read_to_string(folder.path().join(name)).unwrap();
    let raft = read("raft.py");
    let forgetful = raft.lines().filter(|line| !line.contains("before the vote leaves"));
    std::fs::write(folder.path().join("raft.py"), forgetful.collect::<Vec<_>>().join("\n"))
        .unwrap();

    let replay = ["replay", "run.txt", "--driver", "python3 driver.py", "--svg", "run.svg"];
    let headline = "one-vote-per-term, which breaks election-safety";
    assert_says(&raftcheck(&replay, folder.path()), 1, &[headline]);
    let kept = repository("docs/forgotten-vote.svg");
    if std::env::var_os("BLESS").is_some() {
        std::fs::write(&kept, read("run.svg")).unwrap();
    }
    let is_current = std::fs::read_to_string(kept).unwrap() == read("run.svg");
    assert!(is_current, "write it again: BLESS=1 cargo test-crate raftcheck picture");
}
