//! What is said about a change that cannot be committed now, and may be later.

use std::process::Output;

use crate::support::cluster::{Cluster, wait_for};
use crate::support::http::ask;
use crate::support::programs::{flat, stderr};

/// A leader without followers leads for long enough to get the request.
const CALM: &str = "timing = { election_min = \"1s\", election_max = \"2s\" }\n";

fn said(output: &Output) -> String {
    flat(&stderr(output))
}

#[test]
fn a_change_that_began_while_the_followers_were_paused_is_unknown_and_can_be_asked_for_again() {
    // After a stall, the leader steps down before the request arrives. Then the setup is repeated.
    let (cluster, followers, answer) = wait_for("a change that ends with 504", || {
        let cluster = Cluster::started(CALM);
        // A leader begins no change before it has committed an entry, and a read waits for that.
        cluster.runtime.block_on(cluster.client().get(b"key")).unwrap();
        let leader = cluster.leader();
        let followers: Vec<u64> = (1..=3).filter(|id| *id != leader).collect();
        for id in &followers {
            cluster.pause(*id);
        }
        let port = cluster.client_ports[usize::try_from(leader - 1).unwrap()];
        let request = format!("DELETE /v1/members/{}?force=true HTTP/1.1", followers[0]);
        let (status, answer) = ask(port, &request, "Host: localhost\r\n");
        println!("{answer}");
        (status == 504).then_some((cluster, followers, answer))
    });
    assert!(answer.contains("\"outcome\":\"unknown\""), "{answer}");
    let leaves = followers[0].to_string();

    // Nobody leads now, and two servers do not answer.
    let remove = ["member", "remove", &leaves, "--force"];
    let within = |timeout: &str| cluster.raftctl(&[&["--timeout", timeout][..], &remove].concat());
    // If raftctl stalls before it sends anything, it rightly exits with 4.
    let output =
        wait_for("a sent request", || Some(within("1s")).filter(|it| it.status.code() != Some(4)));
    assert_eq!(output.status.code(), Some(3), "{}", said(&output));
    assert!(said(&output).contains(&flat("`raftctl member list` shows the members")));

    for id in &followers {
        cluster.signal(*id, "CONT");
    }
    let output = within("70s");
    assert!(output.status.success(), "{}", said(&output));
}

#[test]
fn a_replacement_whose_new_server_does_not_run_says_that_the_server_was_added() {
    let cluster = Cluster::with_fixed_leader("");
    let [peer, client, ..] = cluster.spare_ports().map(|port| format!("127.0.0.1:{port}"));
    let new = ["--peer", &peer, "--client", &client, "--patience", "100ms"];
    let output = cluster.raftctl(&[&["member", "replace", "3", "4"][..], &new].concat());
    assert_eq!(output.status.code(), Some(1), "{}", said(&output));
    let done = "n4 was added, but has not replaced n3";
    assert!(said(&output).contains(&flat(done)), "{}", said(&output));
}
