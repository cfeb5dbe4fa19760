//! What an operator does to a cluster.

use std::path::Path;

use raft_kv::client::{Client, Options};

use super::cluster::{Cluster, STEP_TIMEOUT, init, wait_for};
use super::programs::{assert_exit, flat, raftd, stdout};

/// Writes the configuration of a server that joins, and creates its data. Returns its addresses.
pub(crate) fn joins(cluster: &Cluster, id: u64) -> [String; 2] {
    let ports = cluster.spare_ports();
    let place = usize::try_from(id % 2).unwrap() * 2;
    let [peer, client] = [0, 1].map(|port| format!("127.0.0.1:{}", ports[place + port]));
    let text = cluster.config_text(id, "test");
    let text = format!("{text}[join]\npeer = \"{peer}\"\nclient = \"{client}\"\n");
    std::fs::write(cluster.config(id), text).unwrap();
    init(&cluster.config(id));
    [peer, client]
}

/// Runs `raftctl member`, which has to succeed. Returns what it prints.
#[track_caller]
pub(crate) fn member(cluster: &Cluster, arguments: &[&str]) -> String {
    let output = cluster.raftctl(&[&["--timeout", "70s", "member"], arguments].concat());
    assert_exit(&output, 0);
    String::from_utf8(output.stdout).unwrap()
}

/// Waits until a command of `raftctl` ends with this code and prints these words. Returns what it prints.
pub(crate) fn says(cluster: &Cluster, command: &[&str], code: i32, words: &str) -> String {
    wait_for(words, || {
        let output = cluster.raftctl(command);
        let said = String::from_utf8(output.stdout).unwrap();
        println!("{said}");
        (output.status.code() == Some(code) && flat(&said).contains(&flat(words))).then_some(said)
    })
}

/// Runs a command of `raftd` on the data of a stopped server, which has to succeed. Returns what it prints.
#[track_caller]
pub(crate) fn offline(command: &str, config: &Path, options: &[&str]) -> String {
    let output = raftd(&[command, "--config"]).arg(config).args(options).output().unwrap();
    assert_exit(&output, 0);
    stdout(&output)
}

pub(crate) fn client_of(address: &str) -> Client {
    let options = Options { deadline: STEP_TIMEOUT, ..Options::default() };
    Client::new(vec![format!("http://{address}").parse().unwrap()], options).unwrap()
}
