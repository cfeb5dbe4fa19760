//! The messages of the programs, and the files that they create.

use std::fs::Permissions;
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use crate::support::cluster::{Cluster, Ports, wait_for};
use crate::support::programs::{RAFTCTL, RAFTD, assert_exit, raftctl, raftd, stderr, stdout};

fn dev(arguments: &[&str]) -> Output {
    let mut command = raftd(&["dev"]);
    command.args(arguments);
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    wait_for("its end", || child.try_wait().unwrap());
    child.wait_with_output().unwrap()
}

#[test]
fn a_program_says_its_name_and_version() {
    let raftd = raftd(&["--version"]).output().unwrap();
    let raftctl = raftctl(&["--version"]).output().unwrap();
    let version = env!("CARGO_PKG_VERSION");
    assert_eq!(stdout(&raftd), format!("raftd {version}\n"));
    assert_eq!(stdout(&raftctl), format!("raftctl {version}\n"));
}

#[test]
fn dev_says_once_that_a_port_is_taken() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    let arguments = |taken: u16| {
        // The child of another test may still have the listener of the case before.
        let ports = Ports::reserve();
        let base = |number| ports.at(number).to_string();
        let taken = TcpListener::bind(("127.0.0.1", ports.at(taken))).unwrap();
        let (client, peer, health) = (base(0), base(3), base(6));
        let options = ["--client-port", &client, "--peer-port", &peer, "--health-port", &health];
        let mut arguments = vec!["--data", data.to_str().unwrap()];
        arguments.extend(options);
        (dev(&arguments), taken.local_addr().unwrap())
    };
    for taken in [1, 5, 6] {
        let (output, address) = arguments(taken);
        let text = stderr(&output);
        assert_eq!(output.status.code(), Some(4), "{text}");
        assert_eq!(text.matches(&address.to_string()).count(), 1, "{text}");
        assert_eq!(text.lines().count(), 1, "{text}");
        assert!(output.stdout.is_empty(), "nothing was started");
        assert!(!data.exists(), "nothing was written");
    }
}

#[test]
fn dev_refuses_ports_that_do_not_exist_or_overlap() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    let cases: [(&[&str], &str); 5] = [
        (&["--client-port", "65534"], "--client-port 65534"),
        (&["--peer-port", "65534"], "--peer-port 65534"),
        (&["--health-port", "65530", "--nodes", "9"], "--health-port 65530"),
        (&["--client-port", "0"], "--client-port 0"),
        (&["--client-port", "7200"], "overlap"),
    ];
    for (options, words) in cases {
        let output = dev(&[options, &["--data", data.to_str().unwrap()]].concat());
        let text = stderr(&output);
        assert_eq!(output.status.code(), Some(2), "{text}");
        assert!(text.contains(words), "{text}");
        assert_eq!(text.lines().count(), 1, "{text}");
        assert!(!data.exists(), "nothing was written");
    }
}

/// Finds the files and directories under `path` that do not have the permissions 0600 or 0700.
fn for_others(path: &Path, found: &mut Vec<String>) {
    let metadata = std::fs::symlink_metadata(path).unwrap();
    let mode = metadata.permissions().mode() & 0o777;
    let expected = if metadata.is_dir() { 0o700 } else { 0o600 };
    if mode != expected {
        found.push(format!("{} {mode:o}", path.display()));
    }
    if metadata.is_dir() {
        for entry in std::fs::read_dir(path).unwrap() {
            for_others(&entry.unwrap().path(), found);
        }
    }
}

fn without_umask(program: &str) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-c", r#"umask 000; exec "$0" "$@""#, program]);
    shell
}

#[test]
fn the_files_of_a_server_are_for_its_owner() {
    let (directory, ports) = (tempfile::tempdir().unwrap(), Ports::reserve());
    // Files that a program creates here without explicit permissions are accessible to everybody.
    let open_to_all = Permissions::from_mode(0o777);
    std::fs::set_permissions(directory.path(), open_to_all).unwrap();
    let data = directory.path().join("data");
    let [client, peer, health] = [0, 1, 2].map(|it| ports.at(it).to_string());
    let mut child = without_umask(RAFTD)
        .args(["dev", "--nodes", "1", "--trace-log", "--data"])
        .arg(&data)
        .args(["--client-port", &client, "--peer-port", &peer, "--health-port", &health])
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let servers = format!("http://127.0.0.1:{}", ports.at(0));
    let put = |key: &str| {
        let mut command = raftctl(&[]);
        command.args(["--servers", &servers, "--timeout", "1s", "put", key, "value"]);
        command.output().unwrap().status.success().then_some(())
    };
    wait_for("a server", || put("key"));
    let snapshot = raftctl(&["--servers", &servers, "snapshot"]).output().unwrap();
    assert_exit(&snapshot, 0);
    let snapshots = data.join("node-1/snapshots");
    wait_for("a snapshot", || {
        let mut files = std::fs::read_dir(&snapshots).ok()?.flatten();
        files.find(|file| file.file_name().to_string_lossy().starts_with("snapshot-"))
    });
    let mut wrong = Vec::new();
    for_others(&data, &mut wrong);
    raft_testing::send_signal(&child, "TERM");
    child.wait().unwrap();
    assert!(wrong.is_empty(), "{wrong:#?}");
    for name in ["kv/state.redb", "log-a", "trace.jsonl", "acknowledged"] {
        assert!(data.join("node-1").join(name).exists(), "{name}");
    }
}

#[test]
fn the_keys_of_certificates_are_for_their_owner() {
    let directory = tempfile::tempdir().unwrap();
    let pki = directory.path().join("pki");
    assert_exit(&without_umask(RAFTCTL).args(["cert", "--out"]).arg(&pki).output().unwrap(), 0);
    for name in ["ca", "node-1", "node-2", "node-3", "client"] {
        let key = std::fs::metadata(pki.join(format!("{name}.key"))).unwrap();
        assert_eq!(key.permissions().mode() & 0o777, 0o600, "{name}");
    }
}

#[test]
fn generated_keys_have_the_default_type_of_rcgen() {
    let default = rcgen::KeyPair::generate().unwrap().algorithm();
    let directory = tempfile::tempdir().unwrap();
    assert_exit(&raftctl(&["cert", "--out"]).arg(directory.path()).output().unwrap(), 0);
    for name in ["ca.key", "node-1.key", "client.key"] {
        let pem = std::fs::read_to_string(directory.path().join(name)).unwrap();
        let key = rcgen::KeyPair::from_pem(&pem).unwrap();
        assert_eq!(key.algorithm(), default, "{name}");
    }
}

#[test]
fn a_client_waits_as_long_as_it_is_told_whatever_it_meets() {
    // `the_deadline_covers_all_attempts_and_pauses` checks the exact duration, in simulated time.
    let mut cluster = Cluster::new("");
    cluster.start(1);
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let silent = silent.local_addr().unwrap();
    assert!(
        raftctl(&["cert", "--out"]).arg(cluster.path("pki")).output().unwrap().status.success()
    );
    let authority = cluster.path("pki/ca.pem");
    let dead = format!("http://127.0.0.1:{}", cluster.client_ports[1]);
    let no_leader = format!("http://127.0.0.1:{}", cluster.client_ports[0]);
    wait_for("the server", || cluster.status(1).map(drop));
    let (silent, silent_tls) = (format!("http://{silent}"), format!("https://{silent}"));
    let all = [dead.as_str(), &no_leader, &silent].join(",");
    let servers = [&dead, &no_leader, &silent, &silent_tls, &all];
    let commands: [&[&str]; 5] = [
        &["get", "k"],
        &["put", "k", "v"],
        &["put", "k", "v", "--session"],
        &["status"],
        &["snapshot"],
    ];
    let mut running = Vec::new();
    for servers in servers {
        for command in commands {
            let mut program = raftctl(&[]);
            program.args(["--timeout", "1s", "--servers", servers, "--ca"]).arg(&authority);
            program.args(command).stdout(Stdio::null()).stderr(Stdio::piped());
            let what = format!("{command:?} of {servers}");
            running.push((what, program.spawn().unwrap()));
        }
    }
    wait_for("all of them to end", || {
        running.retain_mut(|(what, child)| {
            let Some(status) = child.try_wait().unwrap() else { return true };
            let code = status.code();
            assert!(matches!(code, Some(1 | 3 | 4)), "{what} ended with {code:?}");
            false
        });
        running.is_empty().then_some(())
    });
}
