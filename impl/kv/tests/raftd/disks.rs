//! Disks that are full, and room that comes back.

use std::process::{Command, Stdio};

use raft_kv::api::{Outcome, StoredSnapshot};
use raft_kv::client::Error;

use crate::support::cluster::{CALM, Cluster, wait_for};
use crate::support::http::get;
use crate::support::operator::says;
use crate::support::programs::RAFTD;

/// Starts a server whose files can have 50 MiB at most.
fn start_confined(cluster: &mut Cluster, id: u64) {
    let mut shell = Command::new("bash");
    shell.args(["-c", "ulimit -f 51200 && exec \"$0\" run \"$1\"", RAFTD]);
    shell.env_remove("NOTIFY_SOCKET");
    cluster.start_as(id, shell.arg(cluster.config(id)).stderr(Stdio::null()));
}

#[test]
#[ignore = "merge: many megabytes through real servers"]
fn a_full_server_refuses_values_starts_again_and_takes_values_after_deletes() {
    let mut cluster = Cluster::single("");
    start_confined(&mut cluster, 1);
    let put = |cluster: &Cluster, key| {
        cluster.runtime.block_on(cluster.client().put(&[key], vec![0; 500_000]))
    };
    let (stored, refusal) =
        (0..100).find_map(|key| Some((key, put(&cluster, key).err()?))).unwrap();
    assert!(
        stored > 0 && matches!(refusal, Error::Refused { status: 507, .. }),
        "{stored}: {refusal}"
    );
    assert_eq!(refusal.outcome(), Outcome::NotDone);
    cluster.kill(1);
    start_confined(&mut cluster, 1);
    let mut client = cluster.client();
    for key in 0..=stored {
        assert_eq!(cluster.runtime.block_on(client.get(&[key])).unwrap().is_some(), key < stored);
        cluster.runtime.block_on(client.delete(&[key])).unwrap();
    }
    wait_for("room", || put(&cluster, 0).ok());
}

#[test]
#[ignore = "merge: fills a disk"]
fn a_follower_whose_disk_alone_is_full_runs_on_and_is_not_ready() {
    let mut cluster = Cluster::new(CALM);
    (1..=2).for_each(|id| cluster.start(id));
    cluster.leader();
    start_confined(&mut cluster, 3);
    wait_for("the third server", || cluster.status(3)?.leader);
    let (mut client, port) = (cluster.client(), cluster.health_ports[2]);
    for key in 0..60 {
        cluster.put(&mut client, &[key], vec![0; 1_000_000]);
    }
    wait_for("the reason", || get(port, "/readyz").1.find("the disk is full"));
    assert!(cluster.is_running(3));
}

#[test]
fn below_the_reserve_only_what_adds_to_the_state_is_refused() {
    let (_cluster, port) = Cluster::single("reserve_mib = 1073741824").ready();
    let status = |line: &str, headers: &str| {
        crate::support::http::ask(
            port,
            &format!("{line} HTTP/1.1"),
            &format!("Host: localhost\r\n{headers}"),
        )
        .0
    };
    wait_for("a refusal", || (status("PUT /v1/kv/k", "") == 507).then_some(()));
    assert_eq!(status("POST /v1/kv/k/append", ""), 507);
    assert_eq!(status("POST /v1/kv/k/cas", "If-None-Match: *\r\n"), 507);
    assert_eq!(status("POST /v1/sessions", ""), 201);
    assert_eq!(status("DELETE /v1/kv/k", ""), 200);
}

#[test]
fn while_writes_are_refused_the_status_fails_and_a_server_may_be_restarted() {
    let cluster = Cluster::started("reserve_mib = 1073741824");
    says(&cluster, &["status"], 1, "WRITES REFUSED");
    says(&cluster, &["status", "--may-restart", "2"], 0, "may be restarted");
}

#[test]
fn a_snapshot_is_not_kept_for_a_backup_while_large_writes_are_refused() {
    let mut cluster = Cluster::single("reserve_mib = 41");
    start_confined(&mut cluster, 1);
    let port = cluster.client_ports[0];
    let next_snapshot = || {
        let written = cluster.put(&mut cluster.client(), b"key", "small");
        says(&cluster, &["snapshot"], 0, "");
        wait_for("the snapshot", || {
            let answer = get(port, "/v1/snapshot").1;
            let latest: StoredSnapshot =
                serde_json::from_str(answer.split_once("\r\n\r\n")?.1).ok()?;
            (latest.index >= written.version).then(|| format!("/v1/snapshot/{}", latest.name))
        })
    };
    wait_for("a tight disk", || cluster.status(1)?.no_space);
    let first = next_snapshot();
    let read = |offset| get(port, &format!("{first}/{offset}")).0;
    assert_eq!(read(0), 200);
    assert_ne!(next_snapshot(), first);
    wait_for("the release of the first snapshot", || (read(1) == 404).then_some(()));
}

#[test]
#[ignore = "merge: many megabytes through real servers"]
fn an_idle_server_gives_the_room_of_deleted_values_back() {
    let (cluster, _) = Cluster::single("").ready();
    let mut client = cluster.client();
    for key in 0..12 {
        cluster.put(&mut client, &[key], vec![0; 1_000_000]);
    }
    for key in 0..11 {
        cluster.runtime.block_on(client.delete(&[key])).unwrap();
    }
    for file in ["kv/state.redb", "log-a", "log-b"] {
        let path = cluster.path("node-1").join(file);
        wait_for(file, || (path.metadata().unwrap().len() < 5 << 20).then_some(()));
    }
}
