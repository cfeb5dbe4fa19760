//! `raftd` and `raftctl` in scripts: output that nobody reads, JSON, and options.

use std::path::Path;
use std::process::{Command, Output, Stdio};

use crate::support::programs::{assert_exit, raftctl, raftd, stderr};

fn run(mut command: Command) -> Output {
    command.output().expect("the program was built")
}

/// An address at which no server listens, so that connections are refused.
const NOBODY: &str = "http://127.0.0.1:1";

#[test]
fn results_on_standard_output_are_nothing_but_json() {
    let output = run(raftctl(&["--servers", NOBODY, "status", "--json", "-"]));
    assert_exit(&output, 1);
    let results: serde_json::Value = serde_json::from_slice(&output.stdout).expect("only JSON");
    assert_eq!(results["majority_agrees"], false);
    assert!(stderr(&output).contains("NO LEADER"), "{}", stderr(&output));
}

#[test]
fn an_option_without_effect_is_refused() {
    let directory = tempfile::tempdir().expect("a directory");
    let out = directory.path().join("certs").display().to_string();
    for arguments in [
        &["cert", "--out", &out, "--servers", NOBODY][..],
        &["cert", "--out", &out, "--ca", "ca.pem"],
        &["cert", "--out", &out, "--timeout", "2s"],
        &["status", "--force"],
        &["status", "--json", "-", "--force"],
        &["bench", "--etcd", NOBODY, "--servers", NOBODY],
    ] {
        let output = run(raftctl(arguments));
        assert_exit(&output, 2);
        assert!(output.stdout.is_empty(), "{arguments:?}");
    }
    assert!(!Path::new(&out).exists());
    let output = run(raftd(&["dev", "--data", &out, "--configure-only", "--no-restart"]));
    assert_exit(&output, 2);
}

#[test]
fn a_reader_that_goes_away_is_no_error() {
    let directory = tempfile::tempdir().expect("a directory");
    let data = directory.path().join("data").display().to_string();
    let certificates = directory.path().join("certs").display().to_string();
    for mut command in [
        raftd(&["dev", "--data", &data, "--configure-only"]),
        raftctl(&["cert", "--out", &certificates]),
        raftd(&["--help"]),
        raftctl(&["--help"]),
    ] {
        let mut child =
            command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it starts");
        drop(child.stdout.take());
        let output = child.wait_with_output().expect("it ends");
        assert_exit(&output, 0);
        assert!(output.stderr.is_empty(), "{}", stderr(&output));
    }
}

#[cfg(target_os = "linux")]
mod full_device {
    use std::fs::File;
    use std::io::{Read as _, Write as _};
    use std::net::TcpStream;
    use std::time::{Duration, Instant};

    use super::*;

    fn full() -> File {
        File::options().write(true).open("/dev/full").expect("a device")
    }

    #[test]
    fn it_is_said_in_one_message() {
        let directory = tempfile::tempdir().expect("a directory");
        let data = directory.path().join("data").display().to_string();
        let certificates = directory.path().join("certs").display().to_string();
        for (mut command, code) in [
            (raftd(&["dev", "--data", &data, "--configure-only"]), 3),
            (raftctl(&["cert", "--out", &certificates]), 2),
            (raftctl(&["--servers", NOBODY, "status"]), 2),
        ] {
            let output = command.stdout(full()).output().expect("it ends");
            assert_exit(&output, code);
            let message = stderr(&output);
            assert!(
                message.contains("No space left") && !message.contains("panicked"),
                "{message}"
            );
        }
    }

    /// Threads that the server needs write log lines all the time, so a failed write must not end
    /// them.
    #[test]
    fn a_server_whose_log_cannot_be_written_goes_on() {
        let ports = raft_testing::Ports::reserve();
        let (peer, client) = (ports.at(0), ports.at(1));
        let directory = tempfile::tempdir().expect("a directory");
        let config = directory.path().join("one.toml");
        let members = format!(
            "[[members]]\nid = 1\npeer = \"127.0.0.1:{peer}\"\nclient = \"127.0.0.1:{client}\"\n"
        );
        std::fs::write(&config, format!("cluster = \"t\"\nid = 1\ndata = \"d\"\n{members}"))
            .expect("the directory is ours");
        let made = raftd(&["init", "--config", &config.display().to_string()]).status();
        assert!(made.expect("it starts").success());
        let mut command = raftd(&["run", "--config", &config.display().to_string()]);
        let mut child = command.stdin(Stdio::null()).stderr(full()).spawn().expect("it starts");
        let began = Instant::now();
        let answered = loop {
            if let Some(answer) = put(client) {
                break answer.starts_with("HTTP/1.1 200");
            }
            if began.elapsed() > Duration::from_secs(100) {
                break false;
            }
            std::thread::yield_now();
        };
        let _ = child.kill();
        let ended = child.wait().expect("it ends");
        assert!(answered, "it ended with {ended}");
    }

    /// Writes a key. Returns `None` if the server does not confirm the write.
    fn put(port: u16) -> Option<String> {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).ok()?;
        let request = format!(
            "PUT /v1/kv/a HTTP/1.1\r\nhost: 127.0.0.1:{port}\r\ncontent-length: 1\r\n\
             connection: close\r\n\r\nx"
        );
        stream.write_all(request.as_bytes()).ok()?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).ok()?;
        answer.starts_with("HTTP/1.1 200").then_some(answer)
    }
}
