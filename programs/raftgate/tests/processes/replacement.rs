//! All servers of a cluster are replaced by new ones, one after the other, while clients read and write.

use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt, SeedableRng};

use super::clients::Load;
use super::cluster::Cluster;
use super::latency::Writers;
use super::program::raftctl;
use super::verdict::{Floor, judge};

/// Each server, and the one that takes its place.
const REPLACEMENTS: [(u64, u64); 3] = [(1, 4), (2, 5), (3, 6)];

/// The environment variable with the number of clusters whose servers are all replaced.
const ROUNDS: &str = "REPLACEMENT_ROUNDS";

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
#[ignore = "merge: three replacements under kills"]
fn every_server_is_replaced_and_some_server_is_killed_meanwhile() {
    let rounds = std::env::var(ROUNDS).map_or(1, |rounds| rounds.parse().expect("a number"));
    for round in 0..rounds {
        let mut random = SmallRng::seed_from_u64(round);
        let mut cluster = Cluster::with_spares(3, 3, "");
        let load = Load::start(&cluster, 30 + round);
        for (old, new) in REPLACEMENTS {
            load.wait_for(&mut cluster, 50);
            cluster.join(new);
            let command = replace(&cluster, old, new);
            load.wait_for_at_most(random.random_range(0..100), Duration::from_millis(500));
            let killed = *cluster.ids().choose(&mut random).expect("there are four");
            cluster.kill(killed);
            load.wait_for_at_most(random.random_range(0..100), Duration::from_millis(500));
            cluster.start(killed);
            wait_until_replaced(&mut cluster, command, old, new);
            cluster.leave(old);
        }
        assert_eq!(cluster.ids(), [4, 5, 6]);
        judge(&mut cluster, load, Floor { answered: 200, elections: 2, kills: 3, resets: 0 });
    }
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
