//! What a server tells whoever runs it, from its start to its end.

use std::io::{Read as _, Write as _};
use std::os::fd::OwnedFd;
use std::os::unix::net::{UnixDatagram, UnixStream};
use std::process::{Child, Command, Stdio};

use crate::support::cluster::{Cluster, STEP_TIMEOUT, refuses, server, wait_for};
use crate::support::http::{await_ok, get, metric};

/// Takes a lease on a file of the first server. Whoever opens the file waits, until the returned process is awaited.
fn hold_up_start(cluster: &Cluster) -> Child {
    let script = "import fcntl, signal, sys; signal.signal(signal.SIGIO, signal.SIG_IGN); \
                  f = open(sys.argv[1]); fcntl.fcntl(f, fcntl.F_SETLEASE, fcntl.F_RDLCK); \
                  print(flush=True); sys.stdin.read()";
    let mut python = Command::new("python3");
    python.args(["-c", script]).arg(cluster.path("node-1/acknowledged"));
    let mut holder = python.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    holder.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
    holder
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "only Linux has leases on files")]
fn a_server_that_starts_is_alive_and_says_how_far_it_is() {
    let mut cluster = Cluster::single("");
    let mut holder = hold_up_start(&cluster);
    cluster.start(1);
    for port in [cluster.client_ports[0], cluster.health_ports[0]] {
        await_ok(port, "/livez");
        assert_eq!(get(port, "/metrics").0, 200);
        for path in ["/readyz", "/v1/kv/k"] {
            let (status, answer) = get(port, path);
            assert!(status == 503 && answer.contains("KiB read"), "{answer}");
        }
    }
    holder.wait().unwrap();
    await_ok(cluster.health_ports[0], "/readyz");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "only Linux has leases on files")]
fn sigterm_during_a_start_ends_the_server_with_0() {
    let mut cluster = Cluster::single("");
    let mut holder = hold_up_start(&cluster);
    cluster.start(1);
    await_ok(cluster.health_ports[0], "/livez");
    assert_eq!(cluster.terminate(1), Some(0));
    assert!(!cluster.log(1).contains("serving"));
    holder.wait().unwrap();
    cluster.ready();
}

#[test]
fn a_server_is_ready_only_when_it_has_applied_what_it_missed() {
    let mut cluster = Cluster::started("snapshots = { log_mib = 1, mib_per_second = 1 }");
    let mut client = cluster.client();
    await_ok(cluster.health_ports[2], "/readyz");
    cluster.terminate(3);
    for key in 0..30 {
        cluster.put(&mut client, &[key], vec![0; 100_000]);
    }
    let compacted = || cluster.status(cluster.leader()).filter(|leader| leader.snapshot_index > 0);
    let missed = wait_for("a snapshot", compacted).commit_index;
    cluster.start(3);
    await_ok(cluster.health_ports[2], "/readyz");
    assert!(cluster.status(3).unwrap().applied_index >= missed);
}

#[test]
fn a_server_stays_ready_during_an_election_but_not_for_ever() {
    // Readiness lasts for four seconds. If a stall uses them up, the setup is repeated.
    let (_cluster, port) = wait_for("a candidate that is ready", || {
        let mut cluster = Cluster::started("timing = { election_max = \"200ms\" }");
        let port = cluster.health_ports[0];
        await_ok(port, "/readyz");
        (2..=3).for_each(|id| cluster.kill(id));
        wait_for("an election", || {
            cluster.status(1).filter(|status| status.role.ends_with("candidate"))
        });
        (get(port, "/readyz").0 == 200).then_some((cluster, port))
    });
    wait_for("the end of readiness", || (get(port, "/readyz").0 == 503).then_some(()));
}

#[test]
fn systemd_hears_of_the_start_and_the_stop_of_a_server_without_a_majority() {
    let mut cluster = Cluster::new("");
    let path = cluster.path("notify");
    let manager = UnixDatagram::bind(&path).unwrap();
    manager.set_read_timeout(Some(STEP_TIMEOUT)).unwrap();
    let mut heard = std::iter::repeat_with(|| {
        let mut message = [0; 256];
        let length = manager.recv(&mut message).unwrap();
        String::from_utf8_lossy(&message[..length]).into_owned()
    });
    cluster
        .start_as(1, server(&cluster.config(1)).env("NOTIFY_SOCKET", path).stderr(Stdio::null()));
    let first = heard.next().unwrap();
    assert!(first.contains("EXTEND_TIMEOUT_USEC=") && first.contains("STATUS=starting"), "{first}");
    heard.find(|message| message.contains("READY=1"));
    assert_eq!(get(cluster.client_ports[0], "/v1/status").0, 200);
    cluster.terminate(1);
    assert!(heard.next().unwrap().contains("STOPPING=1"));
}

#[test]
fn a_server_serves_and_stops_although_nobody_reads_its_log() {
    let (mut full, _unread) = UnixStream::pair().unwrap();
    full.set_nonblocking(true).unwrap();
    while full.write(b"x").is_ok() {}
    full.set_nonblocking(false).unwrap();
    let mut cluster = Cluster::single("");
    cluster.start_as(1, server(&cluster.config(1)).stderr(OwnedFd::from(full)));
    cluster.put(&mut cluster.client(), b"key", "value");
    assert_eq!(cluster.terminate(1), Some(0));
}

/// Returns a server that is down, with a store that is too large to be checked before the start.
fn with_large_store() -> Cluster {
    let (mut cluster, _) = Cluster::single("").ready();
    let mut client = cluster.client();
    for key in b'a'..=b'r' {
        cluster.put(&mut client, &[key], vec![key; 1 << 20]);
    }
    cluster.terminate(1);
    cluster
}

/// Changes the value of the key `r`, which the check reaches last.
fn damage_last_value(cluster: &Cluster) {
    let state = cluster.path("node-1/kv/state.redb");
    let mut bytes = std::fs::read(&state).unwrap();
    bytes.chunks_mut(4096).filter(|page| page == &[b'r'; 4096]).for_each(|page| page[7] ^= 1);
    std::fs::write(&state, bytes).unwrap();
}

#[test]
#[ignore = "merge: many megabytes through real servers"]
fn a_large_store_is_checked_after_the_start_and_damage_stops_the_server() {
    let (mut cluster, port) = with_large_store().ready();
    wait_for("the check", || (metric(port, "raft_store_checked") == 1).then_some(()));
    cluster.terminate(1);
    assert!(cluster.log(1).contains("store verified"));
    damage_last_value(&cluster);
    refuses(&cluster.config(1), 3, &["serving", "state.redb is corrupt"]);
}

#[test]
#[ignore = "merge: many megabytes through real servers"]
fn a_damaged_value_is_not_served_before_the_check_has_come_to_it() {
    let cluster = with_large_store();
    damage_last_value(&cluster);
    let slow_check =
        format!("snapshots = {{ mib_per_second = 1 }}\n{}", cluster.config_text(1, "test"));
    std::fs::write(cluster.config(1), slow_check).unwrap();
    let (mut cluster, port) = cluster.ready();
    let (status, answer) = get(port, "/v1/kv/r");
    assert!(status == 500 && answer.contains("state.redb is corrupt"), "{status}");
    wait_for("its end", || (!cluster.is_running(1)).then_some(()));
}

#[test]
#[ignore = "merge: a large state"]
fn a_busy_leader_that_is_killed_after_a_snapshot_does_not_load_it() {
    let mut cluster = Cluster::single("cache_mib = 1\nsnapshots = { log_mib = 256 }");
    let log = std::fs::File::create(cluster.path("node-1.log")).unwrap();
    cluster.start_as(1, server(&cluster.config(1)).env("RAFTD_LOG", "debug").stderr(log));
    let mut client = cluster.client();
    for key in 0..33 {
        cluster.put(&mut client, &[key], vec![0; 1 << 20]);
    }
    crate::support::http::ask(
        cluster.client_ports[0],
        "POST /v1/snapshot HTTP/1.1",
        "Host: localhost\r\n",
    );
    wait_for("a sync of a store that is never idle", || {
        cluster.put(&mut client, b"busy", "");
        cluster.log(1).split_once("snapshot taken")?.1.find("store synced")
    });
    // The log has its new base on the disk when a later entry is there.
    cluster.put(&mut client, b"busy", "");
    cluster.kill(1);
    let (cluster, _) = cluster.ready();
    assert!(cluster.status(1).unwrap().snapshot_index > 33);
    assert!(!cluster.log(1).contains("loading the snapshot"));
}
