//! The data that released programs wrote opens whole. `release/make_data.py` has made the archives.

use std::collections::BTreeMap;
use std::fs;
use std::process::Command;

use raft_kv::api::Written;
use serde::Deserialize;

use crate::support::cluster::{Cluster, wait_for};
use crate::support::http::{rest, say};

/// What the released servers answered before they were killed.
#[derive(Deserialize)]
struct Expected {
    keys: BTreeMap<String, Option<(u64, String)>>,
    sessions: Vec<LastRequest>,
    term: u64,
    joined: BTreeMap<u64, String>,
    removed: Vec<u64>,
}

#[derive(Deserialize)]
struct LastRequest {
    client: u64,
    serial: u64,
    key: String,
    answer: Written,
}

fn unpack(release: &str) -> (Cluster, Expected) {
    let cluster = Cluster::new("");
    for id in 1..=3 {
        fs::remove_dir_all(cluster.path(&format!("node-{id}"))).unwrap();
    }
    let archive = format!("{}/../../release/data/{release}.tar.gz", env!("CARGO_MANIFEST_DIR"));
    let tar = Command::new("tar").args(["xzf", &archive]).current_dir(cluster.path("")).status();
    assert!(tar.unwrap().success());
    let expected = serde_json::from_slice(&fs::read(cluster.path("expected.json")).unwrap());
    (cluster, expected.unwrap())
}

/// Returns the head and the body of what one server answers as the leader.
fn ask(cluster: &Cluster, id: usize, line: &str, headers: &str, body: &str) -> (String, String) {
    let send = |port, line: &str, headers, body: &str| {
        let usual =
            format!("Host: localhost\r\nConnection: close\r\nContent-Length: {}", body.len());
        rest(say(port, format!("{line} HTTP/1.1\r\n{headers}{usual}\r\n\r\n{body}").as_bytes()))
    };
    wait_for(line, || {
        let answer = send(cluster.client_ports[id - 1], line, headers, body);
        if answer[9..].starts_with(['2', '4']) {
            return answer.split_once("\r\n\r\n").map(|(head, body)| (head.into(), body.into()));
        }
        for port in &cluster.client_ports {
            send(*port, &format!("POST /v1/transfer/{id}"), "", "");
        }
        None
    })
}

fn compare(cluster: &Cluster, id: usize, expected: &Expected) {
    assert!(expected.sessions.len() > 1 && expected.keys.len() > 20);
    for LastRequest { client, serial, key, answer } in &expected.sessions {
        let headers = format!("Raft-Client: {client}\r\nRaft-Serial: {serial}\r\n");
        let (_, body) = ask(cluster, id, &format!("POST /v1/kv/{key}/append"), &headers, ", once");
        assert_eq!(serde_json::from_str(&body).ok().as_ref(), Some(answer), "n{id}: {body}");
    }
    for (key, wanted) in &expected.keys {
        let (head, body) = ask(cluster, id, &format!("GET /v1/kv/{key}"), "", "");
        let version = head.lines().find_map(|line| line.strip_prefix("etag: "));
        let found = version.map(|version| (version.trim_matches('"').parse().unwrap(), body));
        assert_eq!(&found, wanted, "n{id}: {key}");
    }
    let status = wait_for("a status", || cluster.status(id as u64));
    assert!(status.term > expected.term);
    let joined = status.members.into_iter().filter(|member| member.id > 3);
    assert_eq!(
        joined.map(|it| (it.id, it.peer_address)).collect::<BTreeMap<_, _>>(),
        expected.joined
    );
    for removed in &expected.removed {
        let [peer, client, ..] = cluster.spare_ports().map(|port| format!("127.0.0.1:{port}"));
        let member = serde_json::json!({ "peer_address": peer, "client_address": client });
        let (_, body) =
            ask(cluster, id, &format!("POST /v1/members/{removed}"), "", &member.to_string());
        assert!(body.contains("removed"), "{body}");
    }
}

/// Compares what each server has, after its first start and after one from its snapshot and its log alone.
fn opens_whole(release: &str) -> Cluster {
    let (mut cluster, expected) = unpack(release);
    for _ in 0..2 {
        (1..=3).for_each(|id| cluster.start(id));
        (1..=3).for_each(|id| wait_for("every server", || cluster.status(id).map(drop)));
        (1..=3).for_each(|id| compare(&cluster, id, &expected));
        for id in 1..=3 {
            cluster.kill(id);
            fs::remove_dir_all(cluster.path(&format!("node-{id}/kv"))).unwrap();
        }
    }
    cluster
}

#[test]
fn the_data_of_the_first_release_is_converted_once_and_whole() {
    let log = opens_whole("5aadfdf").log(1);
    assert_eq!(log.matches("converted the log from format version 2 to 5").count(), 1, "{log}");
}

#[test]
fn the_data_of_the_second_release_opens_whole() {
    let cluster = opens_whole("d64e897");
    let peers =
        (1..=3).map(|id| fs::read_to_string(cluster.path(&format!("node-{id}/peers"))).unwrap());
    assert!(peers.collect::<String>().contains("\n4 "), "the disk of a former member is forgotten");
}

#[test]
fn the_data_of_the_later_releases_opens_whole() {
    let newest_first = [
        "7d1dd1ba", "b475db13", "f2ab1b5e", "02918603", "22537592", "a2401177", "fe3d2209",
        "29e1b263", "0695191",
    ];
    for release in raft_testing::by_tier([&newest_first[..1], &newest_first]) {
        println!("The data of {release}:");
        opens_whole(release);
    }
}

#[test]
fn a_server_names_the_versions_of_the_members_that_run() {
    let mut cluster = Cluster::started("");
    let names = |cluster: &Cluster, members: &str| {
        let wanted = format!(r#""versions":{{"{}":[{members}]}}"#, env!("CARGO_PKG_VERSION"));
        wait_for(&wanted, || {
            ask(cluster, 1, "GET /v1/status", "", "").1.contains(&wanted).then_some(())
        });
    };
    names(&cluster, "1,2,3");
    cluster.kill(2);
    names(&cluster, "1,3");
}
