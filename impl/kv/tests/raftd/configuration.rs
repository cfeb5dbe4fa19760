//! `raftd config check`, `raftd run --help`, and the messages of a server that does not start.

use std::path::Path;
use std::process::Output;

use crate::support::cluster::{Cluster, failing, wait_for};
use crate::support::programs::{assert_exit, assert_failure, raftctl, raftd, stderr, stdout};

fn run(arguments: &[&str]) -> Output {
    raftd(arguments).output().unwrap()
}

fn check(config: &Path) -> Output {
    run(&["config", "check", config.to_str().unwrap()])
}

#[track_caller]
fn refused(output: &Output, words: &[&str]) {
    assert_failure(output, 2, words);
    assert!(output.stdout.is_empty());
}

fn with_tls(cluster: &Cluster, key: &str) {
    let text = cluster.config_text(1, "test")
        + "[tls]\nauthority = \"pki/ca.pem\"\ncertificate = \"pki/node-1.pem\"\n"
        + &format!("key = \"{key}\"\n");
    std::fs::write(cluster.config(1), text).unwrap();
}

#[test]
fn the_help_of_run_describes_the_whole_configuration() {
    for command in [&["run", "--help"][..], &["config", "check", "--help"]] {
        let help = String::from_utf8(run(command).stdout).unwrap();
        for key in raft_kv::config::KEYS {
            let described = help.lines().any(|line| line.trim_start().starts_with(key.name));
            assert!(described, "{} is not in: {help}", key.path());
        }
        assert!(help.lines().all(|line| line.chars().count() <= 100), "{help}");
    }
}

#[test]
fn a_valid_configuration_is_checked_with_one_line_and_no_data() {
    let cluster = Cluster::new("");
    std::fs::remove_dir_all(cluster.path("node-2")).unwrap();
    let output = check(&cluster.config(2));
    let said = String::from_utf8(output.stdout).unwrap();
    assert_eq!(output.status.code(), Some(0));
    assert_eq!(said, "OK: server 2 of 3 in cluster \"test\", without TLS\n");
    assert!(!cluster.path("node-2").exists());
}

#[test]
fn a_listener_beyond_loopback_needs_tls_or_its_name_in_insecure_plaintext() {
    let cluster = Cluster::new("");
    let config = cluster.config(1);
    for listener in ["peers", "clients", "health"] {
        let text = cluster.config_text(1, "test");
        let others = text.lines().filter(|it| !it.starts_with("listen_health"));
        let others = others.collect::<Vec<_>>().join("\n");
        let open =
            format!("listen_{listener} = \"0.0.0.0:{}\"\n{others}", cluster.spare_ports()[0]);
        let remedy = format!("insecure_plaintext = [\"{listener}\"]");
        std::fs::write(&config, &open).unwrap();
        refused(&check(&config), &["insecure_plaintext", listener]);
        refused(&run(&["run", config.to_str().unwrap()]), &["insecure_plaintext", listener]);
        std::fs::write(&config, format!("{remedy}\n{open}")).unwrap();
        assert_exit(&check(&config), 0);
    }
}

#[test]
fn every_command_takes_the_configuration_with_and_without_the_option() {
    let cluster = Cluster::new("");
    let config = cluster.config(2);
    let config = config.to_str().unwrap();
    for arguments in [&["config", "check", config][..], &["config", "check", "--config", config]] {
        assert_eq!(run(arguments).status.code(), Some(0), "{arguments:?}");
    }
    std::fs::remove_dir_all(cluster.path("node-2")).unwrap();
    for command in ["run", "recover"] {
        for arguments in [&[command, config][..], &[command, "--config", config]] {
            assert_eq!(run(arguments).status.code(), Some(3), "there is no data: {arguments:?}");
        }
        refused(&run(&[command]), &["--config"]);
    }
    assert_eq!(run(&["init", config]).status.code(), Some(0));
    assert_eq!(run(&["init", "--config", config]).status.code(), Some(3), "there is data now");
}

#[test]
fn an_error_is_shown_with_its_key_its_file_and_its_line() {
    let cluster = Cluster::new("");
    let text = cluster.config_text(1, "test");
    std::fs::write(
        cluster.config(1),
        text.replace("data = \"node-1\"\n", "") + "data = \"node-1\"\n",
    )
    .unwrap();
    let words = [
        "`data` is not allowed inside the table [[members]]",
        "move `data` above",
        "node-1.toml:17",
    ];
    refused(&check(&cluster.config(1)), &words);
    refused(&failing(&cluster.config(1)), &words);

    let unknown = text.replace("client = \"127.0.0.1", "client = \"no.such.host.invalid");
    std::fs::write(cluster.config(1), unknown).unwrap();
    let words = ["members[1].client: cannot resolve \"no.such.host.invalid:", "node-1.toml:9"];
    refused(&check(&cluster.config(1)), &words);
}

#[test]
fn a_server_waits_for_its_name_to_resolve_and_can_be_stopped_meanwhile() {
    let mut cluster = Cluster::single("");
    let text = cluster.config_text(1, "test").replace("127.0.0.1", "no.such.host.invalid");
    std::fs::write(cluster.config(1), text).unwrap();
    cluster.start(1);
    wait_for("a second lookup", || {
        (cluster.log(1).matches("cannot resolve").count() > 1).then_some(())
    });
    assert_eq!(cluster.terminate(1), Some(0));
}

#[test]
fn a_url_as_an_address_is_refused_when_it_is_entered_and_keeps_no_existing_server_down() {
    let mut cluster = Cluster::new("");
    let address = format!("127.0.0.1:{}", cluster.client_ports[1]);
    let url = format!("http://{address}");
    std::fs::write(cluster.config(1), cluster.config_text(1, "test").replace(&address, &url))
        .unwrap();
    refused(&check(&cluster.config(1)), &["members[2].client", "it is a URL", &url]);
    refused(&run(&["init", cluster.config(1).to_str().unwrap()]), &[&url, "`host:port`"]);
    refused(
        &cluster.raftctl(&["member", "add", "4", "--peer", "a:1", "--client", &url]),
        &[&url, "`host:port`"],
    );
    cluster.start(1);
    wait_for("a start with a warning", || {
        cluster.status(1).filter(|_| cluster.log(1).contains("it is a URL"))
    });
}

#[test]
fn a_tilde_is_not_taken_for_the_name_of_a_directory() {
    let cluster = Cluster::single("");
    std::fs::write(cluster.config(1), cluster.config_text(1, "test").replace("node-1", "~/raft"))
        .unwrap();
    refused(&run(&["init", cluster.config(1).to_str().unwrap()]), &["only a shell expands"]);
}

#[test]
fn certificates_and_keys_that_cannot_be_used_are_named_with_their_keys() {
    let cluster = Cluster::new("");
    with_tls(&cluster, "pki/node-1.key");
    let words = ["tls.authority: cannot read", "pki/ca.pem", "No such file", "raftctl cert --out"];
    refused(&check(&cluster.config(1)), &words);
    refused(&failing(&cluster.config(1)), &words);

    let made =
        raftctl(&["cert", "--nodes", "2", "--out"]).arg(cluster.path("pki")).output().unwrap();
    assert_exit(&made, 0);
    let valid = check(&cluster.config(1));
    assert_eq!(valid.status.code(), Some(0), "{}", stderr(&valid));
    assert!(stdout(&valid).contains("with TLS"));

    with_tls(&cluster, "pki/node-1.pem");
    let words = ["tls.key: ", "pki/node-1.pem cannot be used: no private key found"];
    refused(&check(&cluster.config(1)), &words);
    with_tls(&cluster, "pki/node-2.key");
    let words =
        ["tls.certificate: ", "node-1.pem cannot be used", "belong to the key in", "node-2.key"];
    refused(&check(&cluster.config(1)), &words);
    std::fs::remove_file(cluster.path("pki/node-1.pem")).unwrap();
    refused(&check(&cluster.config(1)), &["tls.certificate: cannot read", "node-1.toml:"]);
}

#[test]
fn a_snapshot_that_cannot_be_read_is_named_with_what_to_do() {
    let mut cluster = Cluster::started("");
    let mut client = cluster.client();
    cluster.put(&mut client, b"key", "value");
    let leader = cluster.leader();
    let address = cluster.addresses().swap_remove(usize::try_from(leader - 1).unwrap());
    let taken = raftctl(&["--servers", &address.to_string(), "snapshot"]).output().unwrap();
    assert_exit(&taken, 0);
    wait_for("a snapshot", || (cluster.status(leader)?.snapshot_index > 0).then_some(()));
    assert_eq!(cluster.terminate(leader), Some(0));
    let directory = cluster.path(&format!("node-{leader}/snapshots"));
    let snapshot = std::fs::read_dir(directory).unwrap().next().unwrap().unwrap().path();
    let bytes = std::fs::read(&snapshot).unwrap();
    std::fs::remove_file(&snapshot).unwrap();
    let name = snapshot.file_name().unwrap().to_str().unwrap();
    let refuses = |why: &str| {
        let output = failing(&cluster.config(leader));
        let said = stderr(&output);
        assert_eq!(output.status.code(), Some(3), "{said}");
        for word in ["the snapshot that the log builds on", name, why, "Put the original file back"]
        {
            assert!(said.contains(word), "\"{word}\" is not in: {said}");
        }
    };
    refuses("No such file");
    std::fs::write(&snapshot, &bytes[1..]).unwrap();
    refuses("is corrupt");
}

#[test]
fn the_reason_of_an_end_is_printed_once_and_as_json_if_the_log_is() {
    let cluster = Cluster::started("");
    let taken = cluster.config_text(1, "test").replace("data = \"node-1\"", "data = \"other\"");
    let config = cluster.path("other.toml");
    std::fs::write(&config, taken).unwrap();
    let said = stderr(&failing(&config));
    assert_eq!(said.matches("cannot listen for clients on").count(), 1, "{said}");

    let broken = cluster.path("broken.toml");
    std::fs::write(&broken, "cluster = 1").unwrap();
    for (config, code, words) in
        [(&config, 4, "cannot listen for clients on"), (&broken, 2, "broken.toml:1: ")]
    {
        let config = config.to_str().unwrap();
        let output = run(&["--log-format", "json", "run", "--config", config]);
        let said = stderr(&output);
        assert_eq!(output.status.code(), Some(code), "{said}");
        let lines: Vec<serde_json::Value> =
            said.lines().map(|line| serde_json::from_str(line).expect(line)).collect();
        let errors: Vec<_> = lines.iter().filter(|line| line["level"] == "ERROR").collect();
        assert_eq!(errors.len(), 1, "{said}");
        assert!(errors[0]["fields"]["message"].as_str().unwrap().contains(words), "{said}");
    }
}
