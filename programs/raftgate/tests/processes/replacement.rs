//! All servers of a cluster are replaced by new ones, one after the other, while clients read and write.

use std::process::{Child, Command, Stdio};

use super::clients::Load;
use super::cluster::Cluster;
use super::latency::Writers;
use super::program::raftctl;
use super::verdict::{Floor, judge};

/// Each server, and the one that takes its place.
const REPLACEMENTS: [(u64, u64); 3] = [(1, 4), (2, 5), (3, 6)];

/// Begins to replace a server, as an operator does.
fn replace(cluster: &Cluster, old: u64, new: u64) -> Child {
    let [peer, client] = cluster.addresses(new);
    let mut command = Command::new(raftctl());
    command.args(["--servers", &cluster.all_doors(), "member", "replace"]);
    command.args([&old.to_string(), &new.to_string(), "--peer", &peer, "--client", &client]);
    command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("raftctl can be started")
}

/// Waits until a server is replaced. The command is repeated if it fails.
fn wait_until_replaced(cluster: &mut Cluster, mut command: Child, old: u64, new: u64) {
    cluster.wait_for("a server to be replaced", |cluster| {
        let ended = command.try_wait().expect("it is ours")?;
        if !ended.success() {
            command = replace(cluster, old, new);
        }
        ended.success().then_some(())
    });
}

#[test]
#[ignore = "merge: repeated failures of real servers"]
fn every_server_is_replaced_and_no_write_waits_for_an_election() {
    let mut cluster = Cluster::without_election_timeouts(3);
    let load = Load::start(&cluster, 16);
    let writers = Writers::start(&cluster);
    for (old, new) in REPLACEMENTS {
        load.wait_for(&mut cluster, 100);
        cluster.join(new);
        let command = replace(&cluster, old, new);
        wait_until_replaced(&mut cluster, command, old, new);
        cluster.leave(old);
    }
    writers.assert_no_write_waited_for_an_election(&cluster);
    cluster.restore_election_timeouts();
    judge(&mut cluster, load, Floor { answered: 300, elections: 4, kills: 0, resets: 0 });
}
