//! All servers get new addresses at once, while the log has their former ones.

use std::process::Stdio;

use crate::support::cluster::{Cluster, Processes, server, start, wait_for};
use crate::support::operator::{client_of, joins, member, says};

/// Gives the servers the ports of another cluster, in their files only.
fn move_all(from: &Cluster, to: &Cluster, servers: &[u64]) {
    let ports = |of: &Cluster| [&of.peer_ports[..], &of.client_ports, &of.spare_ports()].concat();
    for id in servers {
        let mut text = std::fs::read_to_string(from.config(*id)).unwrap();
        for (old, new) in ports(from).into_iter().zip(ports(to)) {
            text = text.replace(&format!(":{old}"), &format!(":{new}"));
        }
        std::fs::write(from.config(*id), text).unwrap();
    }
}

/// Returns a cluster in which the servers 4 and 5 have replaced 2 and 3, and these two.
fn with_two_that_joined() -> (Cluster, Processes) {
    let mut cluster = Cluster::started("");
    let mut joined = Processes(Vec::new());
    for (old, new) in [(2, 4), (3, 5)] {
        let [peer, client] = joins(&cluster, new);
        joined.0.push(start(&cluster, new));
        member(
            &cluster,
            &["replace", &old.to_string(), &new.to_string(), "--peer", &peer, "--client", &client],
        );
        cluster.kill(old);
    }
    says(&cluster, &["verify"], 0, "EQUAL");
    (cluster, joined)
}

#[test]
#[ignore = "merge: several starts or membership changes of real servers"]
fn servers_that_have_joined_find_each_other_through_a_founder() {
    let ((mut cluster, joined), there) = (with_two_that_joined(), Cluster::new(""));
    cluster.kill(1);
    drop(joined);
    move_all(&cluster, &there, &[1, 4, 5]);
    let _moved = Processes([1, 4, 5].map(|id| start(&cluster, id)).into());
    says(&there, &["transfer", "4"], 0, "n4 is the leader");
    says(&there, &["put", "key", "value"], 0, "");
    let said = says(&there, &["status"], 0, "n5 has moved");
    for command in said.lines().filter_map(|line| line.trim().strip_prefix("raftctl member ")) {
        member(&there, &command.split(' ').collect::<Vec<_>>());
    }
    wait_for("the log to have the addresses", || {
        (!says(&there, &["status"], 0, "").contains("moved")).then_some(())
    });
}

#[test]
#[ignore = "merge: several starts or membership changes of real servers"]
fn without_a_founder_one_address_on_the_command_line_is_enough() {
    let ((mut cluster, joined), there) = (with_two_that_joined(), Cluster::new(""));
    cluster.kill(1);
    drop(joined);
    move_all(&cluster, &there, &[4, 5]);
    let [peer, client, ..] = there.spare_ports().map(|port| format!("127.0.0.1:{port}"));
    let mut five = server(&cluster.config(5));
    five.args(["--peer", &format!("4={peer}")]).stderr(Stdio::null());
    let _moved = Processes(vec![start(&cluster, 4), five.spawn().unwrap()]);
    cluster.runtime.block_on(client_of(&client).open_session()).unwrap();
}
