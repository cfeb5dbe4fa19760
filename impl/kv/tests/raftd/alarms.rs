//! What `raftctl status` and `raftctl verify` say about servers that are not what they seem.

use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use redb::{Database, TableDefinition};

use crate::support::cluster::{Cluster, Processes, STEP_TIMEOUT, init, refuses, start, wait_for};
use crate::support::operator::says;

/// Writes a key, and waits until all servers have applied it and have told each other.
fn write_everywhere(cluster: &Cluster, value: &str) {
    says(cluster, &["put", "key", value, "--session"], 0, "");
    says(cluster, &["verify"], 0, "EQUAL");
}

/// Waits until one of the servers has a finding on its disk.
fn await_stored_finding(cluster: &Cluster, ids: &[u64], finding: &str) {
    let read = |id| std::fs::read_to_string(cluster.path(&format!("node-{id}/findings"))).ok();
    wait_for(finding, || ids.iter().filter_map(read).find(|text| text.contains(finding)));
}

#[test]
fn a_stranger_with_the_id_of_a_member_is_named_and_costs_no_redundancy() {
    let cluster = Cluster::started("");
    write_everywhere(&cluster, "value");
    let address = format!("127.0.0.1:{}", cluster.spare_ports()[0]);
    let text = cluster.config_text(3, "test").replace("node-3", "stranger");
    let text = text.replace(&format!("127.0.0.1:{}", cluster.peer_ports[2]), &address);
    std::fs::write(cluster.config(9), cluster.on_any_ports(&text)).unwrap();
    init(&cluster.config(9));
    let _stranger = Processes(vec![start(&cluster, 9)]);
    let said = says(&cluster, &["status"], 0, &format!("The server at {address} claims to be n3"));
    assert!(!said.to_lowercase().contains("replace"), "{said}");
}

#[test]
fn a_server_with_an_older_copy_of_its_data_catches_up_and_is_named() {
    let mut cluster = Cluster::started("");
    let (data, copy) = (cluster.path("node-2"), cluster.path("copy"));
    cluster.kill(2);
    assert!(Command::new("cp").arg("-R").args([&data, &copy]).status().unwrap().success());
    cluster.start(2);
    write_everywhere(&cluster, "value");
    cluster.kill(2);
    std::fs::remove_dir_all(&data).unwrap();
    std::fs::rename(copy, data).unwrap();
    cluster.start(2);
    says(&cluster, &["status"], 1, "replace n2");
    write_everywhere(&cluster, "later");
    // A follower may not have heard how far server 2 was.
    await_stored_finding(&cluster, &[1, 3], "went-back 2 ");
    (1..=3).for_each(|id| cluster.kill(id));
    (1..=3).for_each(|id| cluster.start(id));
    says(&cluster, &["status"], 1, "replace n2");
}

#[test]
fn the_state_of_another_server_is_refused() {
    let mut cluster = Cluster::started("");
    (1..=2).for_each(|id| cluster.kill(id));
    std::fs::copy(cluster.path("node-1/kv/state.redb"), cluster.path("node-2/kv/state.redb"))
        .unwrap();
    refuses(&cluster.config(2), 3, &["state.redb", "belongs to n1", "Remove it"]);
}

#[test]
fn a_state_that_differs_is_found_and_is_not_served_until_it_is_equal() {
    let mut cluster = Cluster::started("");
    write_everywhere(&cluster, "right");
    cluster.terminate(2);
    says(&cluster, &["verify"], 1, "INCOMPLETE");
    let database = Database::open(cluster.path("node-2/kv/state.redb")).unwrap();
    let change = database.begin_write().unwrap();
    let data = TableDefinition::<&[u8], &[u8]>::new("data");
    change.open_table(data).unwrap().insert(&b"key"[..], &b"\x02\0\0\0\0\0\0\0wrong"[..]).unwrap();
    change.commit().unwrap();
    drop(database);
    cluster.start(2);
    says(&cluster, &["verify"], 1, "DIFFERENT");
    says(&cluster, &["status"], 1, "n2 is diverged");
    wait_for("server 2 to know it", || cluster.status(2)?.draining.then_some(()));
    // The second time, it waits before it transfers leadership again.
    for _ in 0..2 {
        cluster.raftctl(&["transfer", "2"]);
        assert_eq!(says(&cluster, &["get", "key"], 0, "").trim(), "right");
    }

    await_stored_finding(&cluster, &[2], "differs 2 ");
    (1..=3).for_each(|id| cluster.kill(id));
    std::fs::remove_file(cluster.path("node-2/kv/state.redb")).unwrap();
    cluster.start(2);
    assert!(wait_for("its status", || cluster.status(2)).draining, "it was not compared yet");
    for id in [1, 3] {
        cluster.start(id);
    }
    says(&cluster, &["verify"], 0, "EQUAL");
    wait_for("server 2 to serve again", || (!cluster.status(2)?.draining).then_some(()));
}

#[test]
fn states_are_compared_at_one_index_while_clients_write() {
    let cluster = Cluster::started("");
    write_everywhere(&cluster, "value");
    let (done, began) = (AtomicBool::new(false), Instant::now());
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| {
                let mut client = cluster.client();
                while !done.load(Ordering::Relaxed) && began.elapsed() < 2 * STEP_TIMEOUT {
                    let _ = cluster.runtime.block_on(client.append(b"key", "x"));
                }
            });
        }
        says(&cluster, &["verify"], 0, "EQUAL");
        done.store(true, Ordering::Relaxed);
    });
    assert!((1..=3).all(|id| !cluster.log(id).contains("differs")));
}

#[test]
fn a_link_between_followers_that_works_one_way_costs_the_redundancy() {
    let mut cluster = Cluster::new("");
    let [right, wrong] =
        [cluster.peer_ports[2], cluster.spare_ports()[0]].map(|port| format!(":{port}"));
    std::fs::write(cluster.config(2), cluster.config_text(2, "test").replace(&right, &wrong))
        .unwrap();
    (1..=3).for_each(|id| cluster.start(id));
    let said = wait_for("server 1 to lead", || {
        says(&cluster, &["transfer", "1"], 0, "n1 is the leader");
        let said = says(&cluster, &["status"], 1, "n2 cannot connect to n3");
        said.contains("2 of 3 voters healthy; n3 is not reached by all").then_some(said)
    });
    assert!(said.contains("Only n3 may be restarted"), "{said}");
}

#[test]
#[ignore = "merge: waits for two scrubs"]
fn damage_fails_the_status_only_until_it_is_repaired() {
    let cluster = Cluster::started("");
    write_everywhere(&cluster, "value");
    // A repair writes the file under this name first.
    let obstacle = cluster.path("node-3/peers-new");
    wait_for("the end of the server's own write", || std::fs::create_dir(&obstacle).ok());
    std::fs::write(cluster.path("node-3/peers"), "damaged").unwrap();
    says(&cluster, &["status"], 1, "DATA AT RISK");
    std::fs::remove_dir(&obstacle).unwrap();
    says(&cluster, &["status"], 0, "Disk corruption on n3");
}
