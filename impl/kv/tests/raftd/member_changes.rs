//! The commands of `docs/operate/members.md`, in the right order and in wrong ones.

use std::path::Path;
use std::process::Output;
use std::time::Duration;

use raft_kv::api::{Replication, Vote};
use raft_kv::client::{Client, Options};

use crate::support::cluster::{CALM, Cluster, Processes, failing, init, start, wait_for};
use crate::support::operator::{client_of, joins, member, offline};
use crate::support::programs::{assert_exit, assert_failure, flat, raftd, stderr};

/// Runs `raftctl member`, which has to be refused with these words.
#[track_caller]
fn refused(cluster: &Cluster, arguments: &[&str], code: i32, words: &str) {
    assert_failure(&cluster.raftctl(&[&["member"], arguments].concat()), code, &[words]);
}

#[test]
fn a_server_joins_and_votes_and_another_one_leaves() {
    let mut cluster = Cluster::started("");
    let mut client = cluster.client();
    cluster.put(&mut client, b"key", "before");
    let [peer, address] = joins(&cluster, 4);
    let add = ["add", "4", "--peer", &peer, "--client", &address];

    refused(&cluster, &["promote", "4"], 2, "n4 is not a member");
    refused(&cluster, &["remove", "4"], 2, "n4 is not a member");
    assert!(member(&cluster, &add).starts_with("n4 is a learner."));
    assert!(member(&cluster, &add).starts_with("n4 is a learner."), "it can be repeated");
    refused(&cluster, &["promote", "4", "--patience", "300ms"], 1, "n4 has not caught up yet");
    let [taken, other] = [format!("127.0.0.1:{}", cluster.peer_ports[0]), "host:1".to_owned()];
    let same = ["add", "5", "--peer", &peer, "--client", &other];
    refused(&cluster, &same, 2, "n4 already uses that address");
    let of_founder = ["add", "5", "--peer", &taken, "--client", &other];
    refused(&cluster, &of_founder, 2, "n1 already uses that address");

    let _four = Processes(vec![start(&cluster, 4)]);
    assert_eq!(member(&cluster, &["promote", "4"]), "n4 is a voter. The voters are n1 n2 n3 n4.\n");
    assert_eq!(member(&cluster, &["promote", "4"]), "n4 is a voter. The voters are n1 n2 n3 n4.\n");
    let listed = member(&cluster, &["list"]);
    assert!(
        listed.lines().any(|line| line.contains("n4 voter") && line.contains(&address)),
        "{listed}"
    );

    // The leader transfers leadership before it leaves.
    let leader = cluster.leader();
    let left = member(&cluster, &["remove", &leader.to_string()]);
    assert!(left.starts_with(&format!("n{leader} was removed")), "{left}");
    member(&cluster, &["remove", &leader.to_string()]);
    let back = ["add", &leader.to_string(), "--peer", "host:2", "--client", "host:3"];
    refused(&cluster, &back, 2, "ids cannot be reused");
    wait_for("the others to refuse it", || {
        let members = cluster.status(leader)?.members;
        let reasons = members.into_iter().filter_map(|member| member.refuses);
        reasons.into_iter().find(|why| why.contains("was removed from the cluster"))
    });
    cluster.kill(leader);
    let mut client = client_of(&address);
    let found = cluster.runtime.block_on(client.get(b"key")).unwrap().unwrap();
    assert_eq!(found.value, "before");
    cluster.put(&mut client, b"key", "after");
}

#[test]
fn the_only_voter_stays_and_can_be_replaced() {
    let cluster = Cluster::started("");
    let leader = cluster.leader();
    let others: Vec<u64> = (1..=3).filter(|id| *id != leader).collect();
    for id in others {
        member(&cluster, &["remove", &id.to_string()]);
    }
    let leader = leader.to_string();
    refused(&cluster, &["remove", &leader], 2, "is the only voter");
    let [peer, address] = joins(&cluster, 4);
    let _four = Processes(vec![start(&cluster, 4)]);
    let replace = ["replace", &leader, "4", "--peer", &peer, "--client", &address];
    assert!(member(&cluster, &replace).contains("The voters are n4."));
    let mut client = client_of(&address);
    cluster.put(&mut client, b"key", "value");
}

#[test]
fn a_cluster_goes_on_with_one_server_after_it_has_lost_the_others() {
    let mut cluster = Cluster::started("");
    let mut client = cluster.client();
    cluster.put(&mut client, b"key", "value");
    let last = cluster.status(cluster.leader()).unwrap().commit_index;
    wait_for("server 3 to have it", || (cluster.status(3)?.commit_index >= last).then_some(()));
    let running = failing_recovery(&cluster.config(3));
    assert!(running.contains("another process is using the log"), "{running}");
    (1..=3).for_each(|id| cluster.kill(id));

    let asked = offline("recover", &cluster.config(3), &[]);
    assert!(
        asked.contains("Nothing was changed.") && asked.contains("permanently removes: n1 n2.")
    );
    let done = offline("recover", &cluster.config(3), &["--lose-what-is-missing"]);
    assert!(done.contains("is now the only member."), "{done}");
    cluster.start(3);
    let mut client = client_of(&format!("127.0.0.1:{}", cluster.client_ports[2]));
    let found = cluster.runtime.block_on(client.get(b"key")).unwrap().unwrap();
    assert_eq!(found.value, "value");
    let [peer, address] = joins(&cluster, 4);
    let _four = Processes(vec![start(&cluster, 4)]);
    member(&cluster, &["add", "4", "--peer", &peer, "--client", &address]);
    assert!(member(&cluster, &["promote", "4"]).contains("The voters are n3 n4."));
}

/// The old voters cannot decide alone, and the change goes on when a majority of the new ones is back.
#[test]
#[ignore = "merge: several starts or membership changes of real servers"]
fn a_change_waits_for_a_majority_of_the_new_voters() {
    let mut cluster = Cluster::started("");
    let leader = cluster.leader();
    let (stays, leaves) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    let [peer, address] = joins(&cluster, 4);
    let four = Processes(vec![start(&cluster, 4)]);
    member(&cluster, &["add", "4", "--peer", &peer, "--client", &address]);
    wait_for("server 4 to have the log", || {
        let members = cluster.status(cluster.leader())?.members;
        members.iter().any(|member| member.id == 4 && member.lag == Some(0)).then_some(())
    });
    cluster.kill(stays);
    drop(four);

    let leaves = leaves.to_string();
    let replace =
        ["member", "replace", &leaves, "4", "--peer", &peer, "--client", &address, "--force"];
    std::thread::scope(|scope| {
        let change =
            scope.spawn(|| cluster.raftctl(&[&["--timeout", "70s"][..], &replace].concat()));
        wait_for("the change to begin", || {
            let members = cluster.status(leader)?.members;
            members.iter().any(|member| member.vote == Vote::Leaves).then_some(())
        });
        let options = Options { deadline: Duration::from_secs(1), ..Options::default() };
        let mut client = Client::new(cluster.addresses(), options).unwrap();
        cluster.runtime.block_on(client.put(b"key", "of a minority")).unwrap_err();
        let _back = Processes(vec![start(&cluster, stays)]);
        let output = change.join().unwrap();
        assert_exit(&output, 0);
        cluster.put(&mut cluster.client(), b"key", "of the new voters");
    });
}

#[test]
#[ignore = "merge: several starts or membership changes of real servers"]
fn a_server_that_works_is_not_removed_while_another_one_of_three_is_down() {
    let mut cluster = Cluster::started("");
    let leader = cluster.leader();
    let (down, works) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    cluster.kill(down);
    let mut client = cluster.client();
    for healthy in [works, leader] {
        let healthy = healthy.to_string();
        refused(&cluster, &["remove", &healthy], 2, &format!("n{down} does not answer"));
        refused(&cluster, &["remove", &healthy], 2, &format!("Remove n{down} instead"));
        cluster.put(&mut client, b"key", "value");
    }
    assert!(member(&cluster, &["remove", &down.to_string()]).contains("was removed"));
    cluster.put(&mut client, b"key", "of two");
}

/// Tells the cluster that a follower is reached at another port. Returns the output.
fn move_to(cluster: &Cluster, follower: u64, peer: &str) -> Output {
    let (id, place) = (follower.to_string(), usize::try_from(follower - 1).unwrap());
    let client = format!("127.0.0.1:{}", cluster.client_ports[place]);
    cluster.raftctl(&["member", "add", &id, "--peer", peer, "--client", &client])
}

#[test]
fn a_server_that_answers_moves_only_to_where_it_answers() {
    let cluster = Cluster::started("");
    let moves = cluster.leader() % 3 + 1;
    let refused = move_to(&cluster, moves, &format!("127.0.0.1:{}", cluster.spare_ports()[0]));
    let said = flat(&stderr(&refused));
    assert_eq!(refused.status.code(), Some(2), "{said}");
    assert!(said.contains(&flat("answers at its current address, but not at")), "{said}");
    let port = cluster.peer_ports[usize::try_from(moves - 1).unwrap()];
    assert!(move_to(&cluster, moves, &format!("localhost:{port}")).status.success());
}

#[test]
fn a_server_that_is_stopped_moves_to_any_address() {
    let mut cluster = Cluster::started("");
    let moves = cluster.leader() % 3 + 1;
    let present = cluster.peer_ports[usize::try_from(moves - 1).unwrap()];
    let [present, later] =
        [present, cluster.spare_ports()[0]].map(|port| format!("127.0.0.1:{port}"));
    cluster.kill(moves);
    let config = std::fs::read_to_string(cluster.config(moves)).unwrap();
    std::fs::write(cluster.config(moves), config.replace(&present, &later)).unwrap();
    assert!(move_to(&cluster, moves, &later).status.success());
    cluster.start(moves);
    wait_for("the leader to reach it there", || {
        let members = cluster.status(cluster.leader())?.members;
        let seen = members.into_iter().find(|member| member.id == moves)?;
        (seen.replication == Some(Replication::Current)).then_some(())
    });
}

fn failing_recovery(config: &Path) -> String {
    let output = raftd(&["recover", "--config"]).arg(config).output().unwrap();
    assert_eq!(output.status.code(), Some(3));
    String::from_utf8(output.stderr).unwrap()
}

/// A leader keeps its last snapshot as long as a server that is down needs the entries before it.
#[test]
#[ignore = "merge: several starts or membership changes of real servers"]
fn every_backup_has_the_latest_state_also_with_a_server_down() {
    let mut cluster = Cluster::started(CALM);
    let leader = cluster.leader();
    cluster.kill(leader % 3 + 1);
    let mut client = cluster.client();
    let folder = cluster.path("backups");
    std::fs::create_dir(&folder).unwrap();
    for _ in 0..3 {
        let written = cluster.put(&mut client, b"key", "value");
        let output = cluster.raftctl(&["backup", folder.to_str().unwrap()]);
        assert_exit(&output, 0);
        let file = String::from_utf8(output.stdout).unwrap();
        assert!(file.contains(&format!("snapshot-{}-", written.version)), "{file}");
    }
}

/// Writes a key, and begins a new cluster in the place of this one: each server with a backup, except for
/// `without`. Returns the path of the backup.
fn begin_again(cluster: &mut Cluster, without: Option<u64>) -> String {
    let mut client = cluster.client();
    cluster.put(&mut client, b"key", "value");
    let output = cluster.raftctl(&["backup", cluster.path("backups").to_str().unwrap()]);
    assert_exit(&output, 0);
    let backup = String::from_utf8(output.stdout).unwrap().trim().to_owned();
    for id in 1..=3 {
        cluster.kill(id);
        std::fs::remove_dir_all(cluster.path(&format!("node-{id}"))).unwrap();
        let options: &[&str] = if without == Some(id) { &[] } else { &["--backup", &backup] };
        offline("init", &cluster.config(id), options);
    }
    (1..=3).for_each(|id| cluster.start(id));
    backup
}

#[test]
#[ignore = "merge: several starts or membership changes of real servers"]
fn a_founder_without_the_backup_of_the_others_is_refused() {
    let mut cluster = Cluster::started("");
    begin_again(&mut cluster, Some(1));
    let mut client = cluster.client();
    let found = cluster.runtime.block_on(client.get(b"key")).unwrap().unwrap();
    assert_eq!(found.value.as_ref(), b"value");
    wait_for("a refusal", || {
        let status = cluster.raftctl(&["status"]);
        let status = String::from_utf8(status.stdout).unwrap();
        status.contains("were restored from different backups").then_some(())
    });
}

#[test]
fn a_new_cluster_begins_with_the_backup_of_another_one() {
    let mut cluster = Cluster::started("");
    let backup = begin_again(&mut cluster, None);
    let mut client = cluster.client();
    let found = cluster.runtime.block_on(client.get(b"key")).unwrap().unwrap();
    assert_eq!(found.value.as_ref(), b"value");
    // A key keeps its version.
    assert!(backup.contains(&format!("snapshot-{}-", found.version)), "{backup}");
    cluster.put(&mut client, b"key", "later");

    // A server that joins could have the wrong one.
    joins(&cluster, 4);
    std::fs::remove_dir_all(cluster.path("node-4")).unwrap();
    let mut command = raftd(&["init", "--backup", &backup, "--config"]);
    command.arg(cluster.config(4));
    assert_eq!(command.output().unwrap().status.code(), Some(2));

    // A backup that was changed is refused, and no server starts from it.
    cluster.kill(1);
    std::fs::remove_dir_all(cluster.path("node-1")).unwrap();
    let mut bytes = std::fs::read(&backup).unwrap();
    bytes[20] ^= 1;
    std::fs::write(&backup, bytes).unwrap();
    let mut command = raftd(&["init", "--backup", &backup, "--config"]);
    command.arg(cluster.config(1));
    assert_eq!(command.output().unwrap().status.code(), Some(3));
    assert_eq!(failing(&cluster.config(1)).status.code(), Some(3));
}

#[test]
#[ignore = "merge: several starts or membership changes of real servers"]
fn the_refusal_of_a_replacement_on_the_same_machine_shows_a_way_that_works() {
    let mut cluster = Cluster::started("");
    cluster.kill(2);
    let [peer, client] =
        [cluster.peer_ports[1], cluster.client_ports[1]].map(|port| format!("127.0.0.1:{port}"));
    let join = format!("[join]\npeer = \"{peer}\"\nclient = \"{client}\"\n");
    std::fs::write(cluster.config(4), cluster.config_text(4, "test") + &join).unwrap();
    init(&cluster.config(4));
    let _four = Processes(vec![start(&cluster, 4)]);
    let replace = ["replace", "2", "4", "--peer", &peer, "--client", &client];
    refused(&cluster, &replace, 2, "run `raftctl member remove 2` first");
    member(&cluster, &["remove", "2"]);
    wait_for("server 1 to know it", || (cluster.status(1)?.members.len() == 2).then_some(()));
    assert!(member(&cluster, &replace).contains("The voters are n1 n3 n4."));
}
