//! The members of a cluster, and the state of each member as the others see it.

use std::fmt::Write as _;
use std::path::Path;

use raft_kv::api::Replication;
use raft_kv::client::{Client, Options};

use crate::support::cluster::{Cluster, Processes, STEP_TIMEOUT, failing, init, start, wait_for};
use crate::support::http::metric;
use crate::support::programs::{stderr, stdout};

/// Returns all files and directories under a directory, with the contents of the files.
fn contents(directory: &Path) -> Vec<(String, Vec<u8>)> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        let name = path.display().to_string();
        if path.is_dir() {
            found.push((name, Vec::new()));
            found.extend(contents(&path));
        } else {
            found.push((name, std::fs::read(&path).unwrap()));
        }
    }
    found.sort();
    found
}

/// Writes the configurations of servers 3, 4 and 5 of a cluster of five.
fn configure_five(cluster: &Cluster) {
    let ports = cluster.spare_ports();
    for id in 3..=5 {
        let mut text = cluster.config_text(id, "test");
        for (place, id) in (4..=5).enumerate() {
            let (peer, client) = (ports[2 * place], ports[2 * place + 1]);
            write!(
                text,
                "[[members]]\nid = {id}\npeer = \"127.0.0.1:{peer}\"\nclient = \"127.0.0.1:{client}\"\n"
            )
            .unwrap();
        }
        std::fs::write(cluster.config(id), text).unwrap();
    }
}

fn is_fenced(cluster: &Cluster, id: u64) -> bool {
    stdout(&cluster.raftctl(&["status"])).contains(&format!("n{id} is fenced"))
}

#[test]
fn servers_with_another_list_of_members_do_not_take_over() {
    let mut cluster = Cluster::started("");
    wait_for("server 3 to vote", || cluster.status(3)?.leader);
    cluster.kill(3);
    let options = Options { deadline: STEP_TIMEOUT, ..Options::default() };
    let mut client = Client::new(cluster.addresses()[..2].to_vec(), options).unwrap();
    cluster.put(&mut client, b"key", "acknowledged");

    // Server 3 has voted in a cluster of three, so it refuses to start in a cluster of five.
    configure_five(&cluster);
    let before = contents(&cluster.path("node-3"));
    let refused = failing(&cluster.config(3));
    let said = stderr(&refused);
    assert_eq!(refused.status.code(), Some(2), "{said}");
    assert!(said.contains("members 1 2 3, but the configuration lists 1 2 3 4 5"), "{said}");
    let after = contents(&cluster.path("node-3"));
    assert_eq!(after.len(), before.len(), "no file comes or goes");
    for ((path, then), (again, now)) in before.iter().zip(&after) {
        assert!(path == again && then == now, "{path} was changed");
    }

    // With new data, server 3 would complete a majority of the five. The first cluster knows its id, so it is fenced.
    std::fs::remove_dir_all(cluster.path("node-3")).unwrap();
    (3..=5).for_each(|id| init(&cluster.config(id)));
    let _others = Processes(vec![start(&cluster, 4), start(&cluster, 5)]);
    cluster.start(3);
    wait_for("server 3 to be fenced", || is_fenced(&cluster, 3).then_some(()));
    let refused = "raft_rejected_frames_total{reason=\"other_founders\"}";
    wait_for("the first cluster to count them", || {
        let port = cluster.client_ports[0];
        (metric(port, refused) > 0).then_some(())
    });
    let found = cluster.runtime.block_on(client.get(b"key")).unwrap().unwrap();
    assert_eq!(found.value, "acknowledged");
    let why = wait_for("server 1 to say so", || {
        cluster.status(1)?.members.into_iter().find(|member| member.id == 3)?.refused
    });
    assert!(why.contains("n3 previously connected with a different data directory"), "{why}");
    assert_eq!(cluster.status(3).unwrap().leader, None);
    assert!(wait_for("a leader", || cluster.status(1)?.leader) < 3);
}

#[test]
fn the_status_shows_that_a_server_with_new_data_is_refused() {
    let mut cluster = Cluster::started("");
    let mut client = cluster.client();
    cluster.put(&mut client, b"key", "value");
    wait_for("every server to do its part", || {
        cluster.raftctl(&["status"]).status.success().then_some(())
    });
    cluster.kill(3);
    std::fs::remove_dir_all(cluster.path("node-3")).unwrap();
    init(&cluster.config(3));
    cluster.start(3);
    let said = wait_for("the refusal", || {
        let output = cluster.raftctl(&["status"]);
        let said = stdout(&output);
        // A leader that was just elected has not heard from its follower yet.
        let is_settled = ["2 of 3 agree", "2 of 3 voters healthy", "n3 is fenced", "rejects n3"]
            .iter()
            .all(|it| said.contains(it));
        (output.status.code() == Some(1) && is_settled).then_some(said)
    });
    assert!(said.contains("REDUNDANCY LOST: 2 of 3 voters healthy; n3 is refused."), "{said}");
    assert!(
        said.contains("rejects n3: n3 previously connected with a different data directory"),
        "{said}"
    );
    assert!(said.lines().all(|line| line.chars().count() <= 100), "{said}");
    let leader = cluster.leader();
    let sees = |server: u64, other: u64| {
        let members = cluster.status(server).unwrap().members;
        members.into_iter().find(|member| member.id == other).unwrap()
    };
    let three = sees(leader, 3);
    assert_eq!(three.replication, Some(Replication::Refused));
    assert!(three.refused.is_some() && three.refuses.is_none(), "{three:?}");
    assert!(sees(3, leader).refused.is_none());
}
