//! A request does what it says, or fails: streamed and partial writes, load balancers, and files.

use std::io::Read as _;
use std::net::Shutdown;
use std::os::unix::fs::PermissionsExt as _;

use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};

use crate::support::cluster::{CALM, Cluster, wait_for};
use crate::support::http::{ask, get, rest, say};
use crate::support::programs::{assert_exit, assert_failure, raftctl, stdout};

fn put(port: u16, headers: &str, body: &str) -> u16 {
    let head = "PUT /v1/kv/k HTTP/1.1\r\nHost: localhost\r\nConnection: close";
    rest(say(port, format!("{head}\r\n{headers}\r\n\r\n{body}").as_bytes()))[9..12].parse().unwrap()
}

/// Starts a load balancer that gives each connection to the next server. Returns its URL.
fn round_robin(cluster: &Cluster) -> String {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let (url, ports) =
        (format!("http://{}", listener.local_addr().unwrap()), cluster.client_ports[..3].to_vec());
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    std::thread::spawn(move || {
        runtime.block_on(async {
            let listener = TcpListener::from_std(listener).unwrap();
            for port in ports.into_iter().cycle() {
                let (mut client, _) = listener.accept().await.unwrap();
                let mut server = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
                tokio::spawn(async move { copy_bidirectional(&mut client, &mut server).await });
            }
        });
    });
    url
}

#[test]
fn a_serial_number_that_is_reused_for_another_write_is_refused() {
    let cluster = Cluster::started(CALM);
    let port = cluster.client_ports[usize::try_from(cluster.leader()).unwrap() - 1];
    let (_, opened) = ask(port, "POST /v1/sessions HTTP/1.1", "Host: localhost\r\n");
    let client = opened.rsplit_once(':').unwrap().1.trim_end().trim_end_matches('}');
    let write = |serial: u64, value| {
        let headers =
            format!("Raft-Client: {client}\r\nRaft-Serial: {serial}\r\nContent-Length: 1");
        put(port, &headers, value)
    };
    assert_eq!([write(1, "a"), write(1, "b"), write(1, "a")], [200, 422, 200]);
    assert_eq!(stdout(&cluster.raftctl(&["get", "k"])), "a");
}

#[test]
fn a_follower_forwards_a_streamed_write_and_redirects_any_other() {
    let cluster = Cluster::started(CALM);
    let leader = usize::try_from(cluster.leader()).unwrap();
    let follower = cluster.client_ports[leader % 3];
    wait_for("a redirect", || (put(follower, "Content-Length: 3", "old") == 307).then_some(()));
    assert_eq!(put(follower, "Transfer-Encoding: chunked", "2\r\nne\r\n1\r\nw\r\n0\r\n\r\n"), 200);
    assert_eq!(stdout(&cluster.raftctl(&["get", "k"])), "new");
}

#[test]
fn a_write_of_a_part_is_refused() {
    let (_cluster, port) = Cluster::single("").ready();
    let with = |range: &str, body| put(port, &format!("Content-Length: 3\r\n{range}"), body);
    assert_eq!(with("Content-Range: bytes 0-2/3", "old"), 200);
    for part in ["Content-Range: bytes 3-5/6", "Content-Range: bytes 0-2/6", "Range: bytes=3-"] {
        assert_eq!(with(part, "new"), 400, "{part}");
    }
    assert!(get(port, "/v1/kv/k").1.ends_with("old"));
}

#[test]
fn a_body_that_ends_early_is_not_stored() {
    let (_cluster, port) = Cluster::single("").ready();
    for cut in ["Content-Length: 5\r\n\r\nval", "Transfer-Encoding: chunked\r\n\r\n3\r\nval\r\n"] {
        let stream =
            say(port, format!("PUT /v1/kv/k HTTP/1.1\r\nHost: localhost\r\n{cut}").as_bytes());
        stream.shutdown(Shutdown::Write).unwrap();
        assert_eq!(&rest(stream)[9..12], "400", "{cut}");
        assert_eq!(get(port, "/v1/kv/k").0, 404, "{cut}");
    }
}

#[test]
fn a_snapshot_that_is_being_downloaded_outlasts_the_next_one() {
    let (cluster, port) = Cluster::single("").ready();
    let snapshots = cluster.path("node-1").join(raft_node_core::storage::SNAPSHOT_DIRECTORY);
    let back_up = |value| {
        assert_exit(&cluster.raftctl(&["put", "key", value]), 0);
        let path = stdout(&cluster.raftctl(&["backup", cluster.path("").to_str().unwrap()]));
        path.trim().rsplit('/').next().unwrap().to_owned()
    };
    let name = back_up("first");
    let read_at = |offset| {
        let request =
            format!("GET /v1/snapshot/{name}/{offset} HTTP/1.0\r\nHost: localhost\r\n\r\n");
        let mut status = [0; 12];
        say(port, request.as_bytes()).read_exact(&mut status).unwrap();
        status.ends_with(b"200")
    };
    assert!(read_at(0));
    back_up("second");
    wait_for("its deletion", || (!snapshots.join(&name).exists()).then_some(()));
    assert!(read_at(1));
}

#[test]
fn a_part_of_a_snapshot_that_is_gone_is_an_error_and_not_the_end_of_the_file() {
    let (_cluster, port) = Cluster::single("").ready();
    let (status, answer) = get(port, "/v1/snapshot/snapshot-1-1-100-00000000/0");
    assert!(status == 404 && answer.contains("no_snapshot"), "{answer}");
}

#[test]
fn the_exit_code_of_raftctl_says_whether_a_command_on_a_key_took_effect() {
    let (cluster, _) = Cluster::single("").ready();
    let run = |command: &[&str], code| {
        let output = cluster.raftctl(&[&["--timeout", "70s"], command].concat());
        assert_exit(&output, code);
        stdout(&output)
    };
    run(&["get", "k"], 1);
    run(&["cas", "k", "no", "--expect", "1"], 1);
    run(&["cas", "k", "a", "--absent"], 0);
    let outdated = run(&["get", "k", "--version"], 0);
    run(&["append", "k", "b"], 0);
    run(&["cas", "k", "no", "--absent"], 1);
    run(&["cas", "k", "no", "--expect", outdated.trim()], 1);
    assert_eq!(run(&["get", "k"], 0), "ab");
    run(&["cas", "k", "c", "--expect", run(&["get", "k", "--version"], 0).trim()], 0);
    assert_eq!(run(&["get", "k"], 0), "c");
    run(&["delete", "k"], 0);
    run(&["delete", "k"], 1);
}

#[test]
fn a_request_for_another_server_has_no_effect() {
    let (_cluster, port) = Cluster::single("").ready();
    let snapshot = |id| {
        ask(
            port,
            "POST /v1/snapshot HTTP/1.1",
            &format!("Host: localhost\r\nRaft-Server: {id}\r\n"),
        )
        .0
    };
    assert_eq!([2, 1].map(snapshot), [421, 202]);
}

#[test]
fn through_a_load_balancer_each_command_reaches_the_server_that_it_means() {
    let cluster = Cluster::started(CALM);
    let (url, backups) = (round_robin(&cluster), cluster.path("backups"));
    let run = |command: &[&str]| {
        assert_exit(&raftctl(&["--servers", &url]).args(command).output().unwrap(), 0);
    };
    let follower = cluster.leader() % 3 + 1;
    wait_for("a healthy cluster", || cluster.raftctl(&["status"]).status.success().then_some(()));
    // Each round begins at another server.
    for id in 1..=3 {
        let at_next = |command: &[&str]| {
            let port = url.rsplit(':').next().unwrap().parse().unwrap();
            wait_for("the balancer's turn", || {
                (ask(
                    port,
                    "GET /livez HTTP/1.1",
                    &format!("Host: localhost\r\nRaft-Server: {id}\r\n"),
                )
                .0 == 200)
                    .then_some(())
            });
            run(command);
        };
        at_next(&["drain", &follower.to_string()]);
        let draining: Vec<_> = (1..=3).filter(|id| cluster.status(*id).unwrap().draining).collect();
        assert_eq!(draining, [follower]);
        at_next(&["drain", "--undo", &follower.to_string()]);
        at_next(&["backup", backups.to_str().unwrap()]);
        at_next(&["verify"]);
    }
}

#[test]
fn only_its_owner_can_read_a_backup() {
    let (cluster, _) = Cluster::single("").ready();
    let saved = stdout(&cluster.raftctl(&["backup", cluster.path("backups").to_str().unwrap()]));
    assert_eq!(std::fs::metadata(saved.trim()).unwrap().permissions().mode() & 0o077, 0);
}

#[test]
fn an_endless_file_is_refused_as_a_value() {
    let output = Cluster::single("").raftctl(&["put", "k", "--file", "/dev/zero"]);
    assert_failure(&output, 2, &["at most 1048576 bytes"]);
}
