//! `raftctl backup` at a leader that follows a script. A file gets the name of a backup only if it is complete and current.

use std::collections::BTreeMap;
use std::process::Output;

use raft_kv::api::Status;
use serde_json::{Value, json};

use crate::support::programs::{assert_exit, assert_failure, raftctl};
use crate::support::scripted::{Act, Server};

/// The last entry that the leader has applied.
const APPLIED: u64 = 10;

fn answer(status: &'static str, body: &Value) -> Act {
    Act::Answer(status, String::new(), body.to_string().leak())
}

fn not_found(error: &str) -> Act {
    answer("404 Not Found", &json!({ "error": error, "message": "", "outcome": "not_done" }))
}

fn leader_in(term: u64) -> Act {
    let status = Status {
        id: 1,
        role: "leader".to_owned(),
        term,
        leader: Some(1),
        last_index: APPLIED,
        durable_index: APPLIED,
        commit_index: APPLIED,
        applied_index: APPLIED,
        ..Status::default()
    };
    let mut status = json!(status);
    status["members"] =
        json!([{ "id": 1, "peer_address": "", "client_address": "", "vote": "votes" }]);
    answer("200 OK", &status)
}

/// Returns the answers to the search for the leader, and to a read between two questions for its term.
fn read_barrier(before: u64, after: u64) -> Vec<Act> {
    let mut acts = vec![leader_in(before); 3];
    acts.extend([not_found("not_found"), leader_in(after)]);
    acts
}

fn name(index: u64, contents: &str) -> String {
    format!("snapshot-{index}-1-{}-{:08x}", contents.len(), crc32fast::hash(contents.as_bytes()))
}

/// Returns the answer that names the latest complete snapshot.
fn offer(index: u64, contents: &str) -> Vec<Act> {
    let latest = json!({ "name": name(index, contents), "index": index, "bytes": contents.len() });
    vec![answer("200 OK", &latest)]
}

/// Returns the answers of a server that has only an outdated snapshot, and starts one at an index.
fn start_at(index: u64) -> Vec<Act> {
    [offer(APPLIED - 2, "outdated"), vec![answer("202 Accepted", &json!({ "index": index }))]]
        .concat()
}

fn parts(parts: &[&'static str]) -> Vec<Act> {
    parts.iter().map(|it| Act::Answer("200 OK", String::new(), it)).collect()
}

/// Returns the output of the command, and the files that it leaves.
async fn backup(script: &[Vec<Act>]) -> (Output, BTreeMap<String, String>) {
    let (server, home) = (Server::start(script.concat()), tempfile::tempdir().unwrap());
    let mut command = raftctl(&["--timeout", "10m", "--servers", &server.address.to_string()]);
    command.arg("backup").arg(home.path());
    let output = tokio::process::Command::from(command).output().await.unwrap();
    let files = home.path().read_dir().unwrap().map(Result::unwrap);
    let files = files.map(|it| {
        (it.file_name().into_string().unwrap(), std::fs::read_to_string(it.path()).unwrap())
    });
    (output, files.collect())
}

#[tokio::test]
async fn a_download_that_is_damaged_or_incomplete_is_not_kept() {
    for received in [&["sta", "ke", ""][..], &["sta", ""], &["state", "s", ""]] {
        let (output, files) =
            backup(&[read_barrier(1, 1), offer(APPLIED, "state"), parts(received)]).await;
        assert_failure(&output, 2, &["is corrupt"]);
        assert_eq!(files, BTreeMap::new());
    }
}

#[tokio::test]
async fn a_snapshot_that_is_outdated_or_is_replaced_during_the_download_gives_way_to_the_next() {
    let replaced = [offer(APPLIED, "earlier"), parts(&["ear"]), vec![not_found("no_snapshot")]];
    for first in [start_at(APPLIED), replaced.concat()] {
        let script =
            [read_barrier(1, 1), first, offer(APPLIED + 1, "later"), parts(&["la", "ter", ""])];
        let (output, files) = backup(&script).await;
        assert_exit(&output, 0);
        assert_eq!(files, [(name(APPLIED + 1, "later"), "later".to_owned())].into());
    }
}

#[tokio::test]
async fn a_server_that_may_lack_acknowledged_writes_gives_no_backup() {
    for (script, reason) in [
        (vec![read_barrier(1, 1), start_at(APPLIED - 1)], "the leader has restarted"),
        (
            vec![read_barrier(1, 2), read_barrier(2, 3), read_barrier(3, 4)],
            "the leader keeps changing",
        ),
    ] {
        let (output, files) = backup(&script).await;
        assert_failure(&output, 4, &[reason]);
        assert_eq!(files, BTreeMap::new());
    }
}

#[tokio::test]
async fn a_backup_whose_snapshots_keep_disappearing_ends_and_leaves_no_file() {
    let lost = |index| [offer(index, "state"), parts(&["sta"]), vec![not_found("no_snapshot")]];
    let attempts = [0, 1, 2].map(|it| lost(APPLIED + it).concat()).concat();
    let (output, files) = backup(&[read_barrier(1, 1), attempts]).await;
    assert_failure(&output, 4, &["keeps replacing its snapshot"]);
    assert_eq!(files, BTreeMap::new());
}
