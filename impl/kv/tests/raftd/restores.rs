//! Versions and sessions that were given out before a restore or a recovery mean nothing else after it.

use raft_kv::client::Client;

use crate::support::cluster::{Cluster, Processes, start, wait_for};
use crate::support::http::ask;
use crate::support::operator::{joins, member, offline, says};
use crate::support::programs::{assert_exit, raftd};

fn put(cluster: &Cluster, key: &str) -> u64 {
    cluster.runtime.block_on(session(cluster).put(key.as_bytes(), "value")).unwrap().version
}

fn version(cluster: &Cluster, key: &str) -> Option<u64> {
    cluster
        .runtime
        .block_on(cluster.client().get(key.as_bytes()))
        .unwrap()
        .map(|found| found.version)
}

fn session(cluster: &Cluster) -> Client {
    let mut client = cluster.client();
    cluster.runtime.block_on(client.open_session()).unwrap();
    client
}

fn backup(cluster: &Cluster) -> String {
    let output = wait_for("a backup", || {
        let output = cluster.raftctl(&["backup", cluster.path("backups").to_str().unwrap()]);
        output.status.success().then_some(output)
    });
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

fn restore(cluster: &mut Cluster, name: &str, backup: &str) {
    create_from(cluster, &[1, 2, 3], name, backup);
    (1..=3).for_each(|id| cluster.start(id));
}

fn create_from(cluster: &mut Cluster, ids: &[u64], name: &str, backup: &str) {
    for &id in ids {
        cluster.kill(id);
        std::fs::remove_dir_all(cluster.path(&format!("node-{id}"))).unwrap();
        std::fs::write(cluster.config(id), cluster.config_text(id, name)).unwrap();
        offline("init", &cluster.config(id), &["--backup", backup]);
    }
}

#[test]
fn a_renamed_backup_is_restored_beside_its_original_unless_it_is_incomplete() {
    let mut cluster = Cluster::started("");
    put(&cluster, "key");
    let (original, renamed) = (backup(&cluster), cluster.path("monday.bak"));
    let bytes = std::fs::read(&original).unwrap();
    create_from(&mut cluster, &[1, 2], "test", &original);
    cluster.kill(3);
    std::fs::remove_dir_all(cluster.path("node-3")).unwrap();
    let init = |bytes: &[u8]| {
        std::fs::write(&renamed, bytes).unwrap();
        raftd(&["init", "--backup"]).arg(&renamed).arg(cluster.config(3)).output().unwrap()
    };
    assert_exit(&init(&bytes[..bytes.len() - 1]), 3);
    assert_exit(&init(&bytes), 0);
    (2..=3).for_each(|id| cluster.start(id));
    assert!(version(&cluster, "key").is_some());
}

#[test]
#[ignore = "merge: several restores of real servers"]
fn a_founder_that_comes_late_gets_the_numbers_of_the_others_and_not_those_of_an_earlier_restore() {
    let mut cluster = Cluster::started("");
    put(&cluster, "key");
    let backup = backup(&cluster);
    create_from(&mut cluster, &[1, 2, 3], "test", &backup);
    (1..=2).for_each(|id| cluster.start(id));
    let first = put(&cluster, "key");
    cluster.start(3);
    says(&cluster, &["verify"], 0, "EQUAL");
    let met = || std::fs::read_to_string(cluster.path("node-3/peers")).unwrap_or_default();
    wait_for("server 3 to have met both", || (met().lines().skip(1).count() == 2).then_some(()));

    create_from(&mut cluster, &[1, 2], "test", &backup);
    cluster.start(1);
    wait_for("a refusal", || {
        cluster.log(1).contains("cannot join the restored peer").then_some(())
    });
    cluster.start(2);
    assert!(put(&cluster, "key").abs_diff(first) > 500_000);
}

#[test]
#[ignore = "merge: several restores of real servers"]
fn histories_that_follow_the_same_one_have_numbers_far_from_it_and_from_each_other() {
    let mut cluster = Cluster::started("");
    let kept = put(&cluster, "kept");
    let earlier = backup(&cluster);
    let mut numbers = vec![put(&cluster, "key")];
    let later = backup(&cluster);
    for (name, backup) in [("test", &later), ("test", &earlier), ("test", &earlier)] {
        restore(&mut cluster, name, backup);
        assert_eq!(version(&cluster, "kept"), Some(kept));
        let number = put(&cluster, "key");
        assert!(numbers.iter().all(|used| used.abs_diff(number) > 500_000), "{number} {numbers:?}");
        numbers.push(number);
    }
}

#[test]
fn a_recovery_keeps_snapshot_and_log_and_does_not_use_the_numbers_of_what_is_lost() {
    let mut cluster = Cluster::started("");
    let in_snapshot = put(&cluster, "in the snapshot");
    wait_for("a snapshot on server 3", || {
        cluster.raftctl(&["snapshot", "--all"]);
        (cluster.status(3)?.snapshot_index >= in_snapshot).then_some(())
    });
    let in_log = put(&cluster, "in the log");
    wait_for("server 3 to have it", || (cluster.status(3)?.durable_index >= in_log).then_some(()));
    cluster.kill(3);
    let lost = put(&cluster, "lost");
    (1..=2).for_each(|id| cluster.kill(id));
    // An earlier attempt was interrupted.
    std::fs::create_dir(cluster.path("node-3/kv-recovery")).unwrap();
    std::fs::write(cluster.path("node-3/kv-recovery/state.redb"), "half").unwrap();

    offline("recover", &cluster.config(3), &["--lose-what-is-missing"]);
    cluster.start(3);
    let versions = ["in the snapshot", "in the log", "lost"].map(|key| version(&cluster, key));
    assert_eq!(versions, [Some(in_snapshot), Some(in_log), None]);
    assert!(session(&cluster).session().unwrap() > lost + 999_000_000_000);
}

#[test]
#[ignore = "merge: several restores of real servers"]
fn a_server_that_has_joined_the_former_cluster_has_no_say_in_the_restored_one() {
    let mut cluster = Cluster::started("");
    put(&cluster, "key");
    let backup = backup(&cluster);
    let [peer, client] = joins(&cluster, 4);
    let four = Processes(vec![start(&cluster, 4)]);
    member(&cluster, &["add", "4", "--peer", &peer, "--client", &client]);
    member(&cluster, &["promote", "4"]);
    wait_for("server 4 to lead", || {
        cluster.raftctl(&["transfer", "4"]).status.success().then_some(())
    });
    drop(four);
    restore(&mut cluster, "test", &backup);
    let _four = Processes(vec![start(&cluster, 4)]);
    wait_for("a word about it", || {
        cluster.log(1).contains("cluster identity mismatch").then_some(())
    });
}

#[test]
fn a_founder_that_was_killed_while_it_made_its_log_anew_goes_on() {
    let mut cluster = Cluster::started("");
    let kept = put(&cluster, "key");
    let backup = backup(&cluster);
    create_from(&mut cluster, &[1, 2, 3], "test", &backup);
    let data = cluster.path("node-1");
    let snapshot = std::fs::read_dir(data.join("snapshots")).unwrap().next().unwrap().unwrap();
    let agreed = format!("{} 7\n", snapshot.file_name().display());
    std::fs::write(data.join("founding-after-restore/agreed"), agreed).unwrap();
    std::fs::write(data.join("unfinished"), "").unwrap();
    std::fs::remove_file(data.join("log-a")).unwrap();
    (1..=2).for_each(|id| cluster.start(id));
    assert_eq!(version(&cluster, "key"), Some(kept));
}

#[test]
fn a_salvage_keeps_the_writes_before_the_damage() {
    let mut cluster = Cluster::started("strict_durability = true");
    let (kept, last) = (put(&cluster, "kept"), put(&cluster, "in between"));
    wait_for("server 3 to have them", || (cluster.status(3)?.durable_index >= last).then_some(()));
    let dropped = put(&cluster, "dropped");
    wait_for("server 3 to have it", || (cluster.status(3)?.durable_index >= dropped).then_some(()));
    (1..=3).for_each(|id| cluster.kill(id));
    let mut log = std::fs::read(cluster.path("node-3/log-a")).unwrap();
    let place = log.windows(7).position(|it| it == b"dropped").unwrap();
    log[place] ^= 1;
    std::fs::write(cluster.path("node-3/log-a"), log).unwrap();

    let store = std::fs::read(cluster.path("node-3/kv/state.redb")).unwrap();
    for _ in 0..2 {
        offline("recover", &cluster.config(3), &["--salvage", "--lose-what-is-missing"]);
    }
    cluster.start(3);
    assert_eq!(["kept", "dropped"].map(|key| version(&cluster, key)), [Some(kept), None]);
    assert!(
        std::fs::read(cluster.path("node-3/damaged-1/kv/state.redb")).unwrap() == store,
        "the copy differs"
    );
}

#[test]
fn a_leader_that_cannot_confirm_its_state_takes_no_snapshot_for_a_backup() {
    let mut cluster = Cluster::with_fixed_leader("request_timeout = \"500ms\"");
    backup(&cluster);
    (2..=3).for_each(|id| cluster.kill(id));
    let (status, text) =
        ask(cluster.client_ports[0], "POST /v1/snapshot HTTP/1.1", "Host: localhost\r\n");
    assert!(status == 503 && text.contains("cannot confirm"), "{text}");
}

#[test]
fn a_store_that_is_ahead_of_its_log_is_not_recovered() {
    let (mut cluster, _) = Cluster::single("").ready();
    cluster.terminate(1);
    let log = ["log-a", "log-b", "acknowledged"].map(|name| cluster.path("node-1").join(name));
    let log = log.map(|path| (std::fs::read(&path).unwrap(), path));
    cluster.start(1);
    put(&cluster, "key");
    cluster.terminate(1);
    for (older, path) in log {
        std::fs::write(path, older).unwrap();
    }
    let output =
        raftd(&["recover", "--lose-what-is-missing"]).arg(cluster.config(1)).output().unwrap();
    assert_exit(&output, 3);
    assert!(String::from_utf8_lossy(&output.stderr).contains("the log ends at"));
}
