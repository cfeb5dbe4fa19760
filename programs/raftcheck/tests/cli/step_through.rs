//! The stepper's server, and its agreement with `raftcheck replay`.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::Child;

use itertools::Itertools as _;
use raft_checker::runs::replay::Replay;
use raft_checker::runs::{corpus, trace_file};
use raft_testing::{assert_exit, parse_json, stderr, stdout};
use serde_json::Value;

use crate::support::{SMALL, folder_with, raftcheck, start};

/// The program, which is killed at the end.
struct Served(Child);

impl Drop for Served {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Sends a request on a connection of its own. Returns the answer.
fn ask(address: &str, request: &str) -> String {
    let mut stream = TcpStream::connect(address).expect("it listens");
    stream.write_all(request.as_bytes()).expect("it reads");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).expect("it answers");
    answer
}

/// Starts the stepper with a file. Returns the address that it prints.
fn serve(file: &str, folder: &Path) -> (Served, String) {
    let mut served = Served(start(&["step-through", file, "--address", "127.0.0.1:0"], folder));
    let mut line = String::new();
    let out = served.0.stdout.as_mut().expect("a pipe");
    BufReader::new(out).read_line(&mut line).expect("a line");
    let address = line.strip_prefix("http://").and_then(|rest| rest.split('/').next());
    (served, address.expect("an address").to_owned())
}

fn head(host: &str) -> String {
    format!("HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n")
}

/// Returns the stepper's answer for the run that it has been started with.
fn first_run(address: &str) -> Value {
    let body = |answer: String| parse_json(answer.split_once("\r\n\r\n").expect("a body").1);
    let run =
        body(ask(address, &format!("GET /api/starts {}\r\n", head(address))))[0]["run"].to_string();
    let length = format!("Content-Length: {}\r\n", run.len());
    body(ask(address, &format!("POST /api/run {}{length}\r\n{run}", head(address))))
}

/// Replays a trace. Returns the exit code, the terminal's text, and the data of the page that it writes.
fn replay(trace: &str, folder: &Path) -> (Option<i32>, String, Value) {
    let output =
        raftcheck(&["replay", trace, "--width", "400", "--html", "run.html", "--force"], folder);
    let page = std::fs::read_to_string(folder.join("run.html")).expect("it was written");
    let data = page
        .split_once("id=\"data\">")
        .and_then(|it| it.1.split_once("</script>"))
        .expect("the run");
    (output.status.code(), stdout(&output), parse_json(data.0))
}

/// Asserts that the terminal, the written page and the stepper agree on a trace, also after the stepper has saved it.
fn assert_shown_alike(trace: &str, folder: &Path, verdict: &str) {
    let (code, terminal, page) = replay(trace, folder);
    let (_served, address) = serve(trace, folder);
    let stepper = first_run(&address);
    assert_eq!(stepper["page"], page);
    assert_eq!(
        (page["verdict"].as_str(), terminal.lines().next_back()),
        (Some(verdict), Some(verdict))
    );
    assert_eq!(code, Some(i32::from(page["is_violated"] == true)));
    let words = |text: &str| text.split_whitespace().filter(|it| *it != "|").join(" ");
    let rows = page["rows"].as_array().expect("rows").iter().map(|row| {
        let servers =
            row["servers"].as_array().expect("servers").iter().filter_map(Value::as_str).join(" ");
        format!(
            "{} {} {} {servers}",
            row["mark"].as_str().unwrap_or(""),
            row["number"],
            row["action"].as_str().expect("text")
        )
    });
    for part in rows.chain(page["explanation"].as_str().expect("text").lines().map(str::to_owned)) {
        assert!(words(&terminal).contains(&words(&part)), "{part} is not in {terminal}");
    }
    std::fs::write(folder.join("saved.jsonl"), stepper["trace"].as_str().expect("a trace"))
        .expect("ours");
    assert_eq!(replay("saved.jsonl", folder), (code, terminal, page));
}

#[test]
fn the_terminal_the_page_and_the_stepper_show_the_same_states_and_verdict() {
    let folder = tempfile::tempdir().unwrap();
    let two = ["check", "--servers", "2", "--terms", "2", "--commands", "0"];
    let of_two = |flags: &[&'static str]| [&two[..], flags].concat();
    for (arguments, trace, verdict) in [
        (vec!["mutants", "EL-02", "--show"], "mutant-EL-02", "VIOLATED: vote-once."),
        (vec!["mutants", "EL-17", "--show"], "mutant-EL-17", "VIOLATED: can-recover."),
        (
            of_two(&["--invariant", "n1 commit = 0"]),
            "custom-invariant",
            "VIOLATED: `n1 commit = 0`.",
        ),
        (
            of_two(&["--liveness", "eventually n1 leads"]),
            "custom-liveness",
            "VIOLATED: `eventually n1 leads`.",
        ),
    ] {
        raftcheck(&arguments, folder.path());
        assert_shown_alike(&format!("raftcheck-traces/{trace}.jsonl"), folder.path(), verdict);
    }
}

/// In a clone with a variant, these are the traces with its settings.
#[test]
fn all_three_agree_on_the_kept_counterexamples() {
    let folder = tempfile::tempdir().unwrap();
    let mut kept = corpus::paths(&raft_testing::repository(corpus::FOLDER)).unwrap();
    // The fix of a bug may have made its run impossible.
    kept.retain(|path| {
        let text = std::fs::read_to_string(path).unwrap();
        let trace = trace_file::parse(&text).unwrap();
        let has_mutant = corpus::Counterexample::parse(&text).unwrap().mutant().is_some();
        has_mutant || Replay::run(&trace.settings, &trace.actions).is_ok()
    });
    assert!(!kept.is_empty());
    for path in kept {
        let trace = path.to_str().unwrap();
        let (_, terminal, _) = replay(trace, folder.path());
        assert_shown_alike(trace, folder.path(), terminal.lines().next_back().unwrap());
    }
}

#[test]
fn all_three_pass_over_the_exceptions_of_a_trace() {
    let folder = tempfile::tempdir().unwrap();
    raftcheck(&["steps", "votes", "--mutant", "EL-02"], folder.path());
    let trace = "raftcheck-traces/one-vote-per-term.jsonl";
    assert!(
        std::fs::read_to_string(folder.path().join(trace))
            .unwrap()
            .contains("\"except\":[\"vote-once\"")
    );
    assert_shown_alike(trace, folder.path(), "VIOLATED: Election Safety.");
}

#[test]
fn a_file_that_cannot_be_shown_is_refused_in_the_terminal() {
    let (folder, _) = folder_with("cut.jsonl", "{\"schema\":\"raft-cluster-trace\"");
    assert_exit(
        &raftcheck(&["step-through", "cut.jsonl", "--address", "127.0.0.1:0"], folder.path()),
        2,
    );
}

#[test]
fn the_page_is_served_at_the_address_that_is_printed() {
    let (folder, _) = folder_with("small.toml", SMALL);
    let (_served, address) = serve("small.toml", folder.path());
    let address = address.as_str();
    let page = ask(address, &format!("GET / {}\r\n", head(address)));
    assert!(page.starts_with("HTTP/1.1 200 ") && page.contains("Content-Security-Policy: "));
    assert!(page.ends_with("</html>\n"), "{page}");
    assert_eq!(first_run(address)["run"]["start"]["configuration"]["name"], "small");
    let other = ask(address, &format!("GET / {}\r\n", head("evil.example")));
    assert!(other.starts_with("HTTP/1.1 403 "), "{other}");
    // A body that nobody can hold.
    let length = format!("Content-Length: {}\r\n", 1_u64 << 60);
    let mut huge = TcpStream::connect(address).expect("it listens");
    let request = format!("POST /api/run {}{length}\r\n", head(address));
    huge.write_all(request.as_bytes()).expect("it reads");
    let page = ask(address, &format!("GET / {}\r\n", head(address)));
    assert!(page.starts_with("HTTP/1.1 200 "), "it goes on: {page}");

    let taken = raftcheck(&["step-through", "--address", address], folder.path());
    assert_exit(&taken, 2);
    assert!(stderr(&taken).contains("cannot listen on"), "{}", stderr(&taken));
}
