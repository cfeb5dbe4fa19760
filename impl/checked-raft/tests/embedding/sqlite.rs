//! The example with SQLite: its state, its transport, and three processes of it.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Stdio;

use checked_raft::Check;
use checked_raft::proptest::prelude::*;
use raft_testing::{WAIT_TIMEOUT, by_tier, wait_for};
use serde_json::{Value, json};

use super::example::state::{Command, Notes, Query};
use super::example::{self, transport};
use crate::support::Site;

/// Makes the test a process of the example. It has the arguments, one on each line.
const ARGUMENTS: &str = "CHECKED_RAFT_TEST_ARGUMENTS";

const NAME: &str =
    "embedding::sqlite::three_processes_outlive_a_lost_disk_a_lost_majority_and_the_loss_of_all";

struct Process(std::process::Child);

impl Drop for Process {
    fn drop(&mut self) {
        self.0.kill().and_then(|()| self.0.wait()).unwrap();
    }
}

#[test]
fn the_notes_are_the_same_on_every_server() {
    let commands = prop_oneof![
        3 => ("[a-c]", ".{0,3}", prop::option::of(0..4_i64)).prop_map(|(key, text, expires)| Command::Put { key, text, expires }),
        1 => (0..4_i64).prop_map(|now| Command::Expire { now }),
    ];
    let queries = prop_oneof![
        "[a-c]".prop_map(|key| Query::Text { key }),
        (0..4_i64).prop_map(|now| Query::FirstExpired { now }),
    ];
    let check =
        Check::<Notes>::with_context(|_, directory| directory.path("notes"), commands, queries);
    check
        .seed(1)
        .runs_alone(by_tier([4, 30]))
        .longest_run(40)
        .cluster_runs(2)
        .regressions(None)
        .run()
        .unwrap();
}

#[tokio::test]
async fn upgraded_requests_pass_the_check_of_a_transport_and_need_the_secret() -> std::io::Result<()>
{
    let (transport, route) = transport::over_http("right".into());
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?.to_string();
    tokio::spawn(axum::serve(listener, route).into_future());
    transport.check(&address).await?;
    let refused = transport::over_http("wrong".into()).0.check(&address).await.unwrap_err();
    assert!(refused.to_string().contains("403"), "{refused}");
    Ok(())
}

struct Servers(Site);

impl Servers {
    fn folder(&self, id: u64) -> String {
        format!("{}/{id}", self.0.home.path().display())
    }

    fn spawn(&self, id: u64, action: &str) -> Process {
        let seeds = [1, 2, 3].map(|id| self.0.address(id)).join(",");
        let arguments = [&self.0.address(id), &self.folder(id), &seeds, action].join("\n");
        let mut command = std::process::Command::new(std::env::current_exe().unwrap());
        command
            .args(["--include-ignored", "--exact", NAME])
            .env(ARGUMENTS, arguments)
            .env("SECRET", "s");
        Process(
            command
                .stdin(Stdio::piped())
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn()
                .unwrap(),
        )
    }

    /// Kills all servers, wipes some, lets the third do something, and starts all again.
    fn disaster(&self, processes: [Process; 3], wiped: &[u64], action: &str) -> [Process; 3] {
        drop(processes);
        for id in wiped {
            std::fs::remove_dir_all(self.folder(*id)).unwrap();
        }
        if !action.is_empty() {
            let mut process = self.spawn(3, action);
            assert!(wait_for(action, || process.0.try_wait().unwrap()).success(), "{action}");
        }
        [1, 2, 3].map(|id| self.spawn(id, ""))
    }

    /// Repeats a request until it succeeds, and returns the body of the response.
    fn bytes(&self, id: u64, request: &str, body: &str) -> Vec<u8> {
        let head = format!(
            "{request} HTTP/1.0\r\ncontent-type: application/json\r\ncontent-length: {}",
            body.len()
        );
        wait_for(request, || {
            let (mut server, mut response) =
                (TcpStream::connect(self.0.address(id)).ok()?, Vec::new());
            server.set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();
            server.write_all(format!("{head}\r\n\r\n{body}").as_bytes()).ok()?;
            server.read_to_end(&mut response).ok()?;
            let end = response.windows(4).position(|it| it == b"\r\n\r\n")?;
            response.starts_with(b"HTTP/1.0 200").then(|| response.split_off(end + 4))
        })
    }

    fn json(&self, id: u64, request: &str, body: &str) -> Value {
        serde_json::from_slice(&self.bytes(id, request, body)).unwrap()
    }

    #[track_caller]
    fn expect_everywhere(&self, text: &str) {
        assert_eq!([1, 2, 3].map(|id| self.json(id, "GET /notes/a", "")), [text; 3]);
    }
}

#[test]
#[ignore = "merge: three disasters of real servers"]
fn three_processes_outlive_a_lost_disk_a_lost_majority_and_the_loss_of_all() {
    if let Ok(arguments) = std::env::var(ARGUMENTS) {
        // It must not outlive the test.
        std::thread::spawn(|| {
            std::process::exit(std::io::stdin().lines().count().try_into().unwrap())
        });
        return example::run(&arguments.lines().map(String::from).collect::<Vec<_>>()).unwrap();
    }
    let servers = Servers(Site::of(3));
    let processes = [1, 2, 3].map(|id| servers.spawn(id, ""));
    let _init = servers.spawn(1, "init");
    let first = &servers.json(1, "PUT /notes/a", r#"{"text": "saved"}"#)["index"];
    servers.expect_everywhere("saved");
    let second = &servers.json(2, "PUT /notes/b", r#"{"text": "old", "expires": 1}"#)["index"];
    let change = |after| servers.json(3, &format!("GET /changes/{after}"), "");
    assert_eq!(
        change(first)["command"],
        json!({ "Put": { "key": "b", "text": "old", "expires": 1 } })
    );
    assert!(change(second)["command"]["Expire"].is_object());

    let backup = servers.0.home.path().join("backup");
    std::fs::write(&backup, servers.bytes(2, "GET /backup", "")).unwrap();
    servers.json(1, "PUT /notes/a", r#"{"text": "later"}"#);
    let processes = servers.disaster(processes, &[1], "");
    servers.expect_everywhere("later");
    let processes = servers.disaster(processes, &[1, 2], "recover");
    servers.expect_everywhere("later");
    let _processes =
        servers.disaster(processes, &[1, 2, 3], &format!("restore\n{}", backup.display()));
    servers.expect_everywhere("saved");
    assert_eq!(change(second)["gap"], true);
}
