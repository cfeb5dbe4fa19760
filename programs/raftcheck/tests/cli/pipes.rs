//! Drivers that misbehave, and the end of their processes.

use std::path::Path;
use std::process::{Child, Output};
use std::time::{Duration, Instant};

use raft_testing::{assert_exit, end_with, has_ended, wait_for};
use tempfile::TempDir;

use crate::python::{LONG_TIMEOUT, Python, assert_says, says};
use crate::support::{raftcheck, start};

/// The beginning of a script that greets, and reads the first request.
const GREETS: &str = r#"echo '{"protocol":1}'; read request;"#;

/// A script that hangs with a child, whose id it writes to a file.
const HANGS: &str = "trap '' TERM INT HUP; sleep 600 & echo $! > child; wait";

const REQUEST: &str = r#"request: {"start":{"id":"#;

fn check(script: &str, options: &[&str]) -> Output {
    let folder = TempDir::new().expect("a temporary folder");
    raftcheck(&[&["check", "--driver", script], options].concat(), folder.path())
}

/// Asserts the diagnosis of a driver that runs into a short timeout. A driver that the machine stalls is correctly
/// diagnosed as slow instead, so the check is repeated for up to a minute.
#[track_caller]
fn assert_diagnosis(script: &str, parts: &[&str]) {
    let began = Instant::now();
    let output = loop {
        let output = check(script, &["--driver-timeout=500ms"]);
        assert_exit(&output, 2);
        if parts.iter().all(|it| says(&output, it)) || began.elapsed() > Duration::from_mins(1) {
            break output;
        }
    };
    assert_says(&output, 2, parts);
}

#[test]
fn a_wrong_greeting_is_explained() {
    for (script, message) in [
        ("./no-such-driver", "exited before its handshake (exit status: 127)"),
        ("echo broken build >&2", "standard error ends with: broken build"),
        ("echo Listening", "not a JSON object it wrote: Listening"),
        (r#"echo '{"colour":1,"protocol":2}'"#, "speaks protocol 2; this program speaks 1"),
        (r#"printf '{\n  "protocol": 1\n}\n'"#, "on one line, without indentation"),
        (r#"printf '{"protocol":1}'"#, "handshake does not end with a newline"),
        (r#"echo '{"name":"mine"}'"#, "missing field `protocol`"),
        (r#"echo '{"protocol":1,"nam":""}'"#, "unknown field `nam`"),
    ] {
        assert_says(&check(script, &[LONG_TIMEOUT]), 2, &[message]);
    }
}

#[test]
fn a_wrong_answer_is_explained_with_its_request() {
    for (script, message) in [
        ("echo became leader", "print everything else to standard error"),
        ("echo '{}'", "missing field `view` or `panic`"),
        (r#"echo '{"view":{"votedFor":1}}'"#, "unknown field `votedFor`"),
        (r#"echo '{"view":{"voted_for":-1}}'"#, "expected a non-negative integer"),
        (
            r#"echo '{"view":{"role":2}}'"#,
            "in `view.role`, invalid type: integer `2`, expected its name",
        ),
        (r#"echo '{"view":{},"sent":[{"to":2}]}'"#, "missing field `message`"),
        (r#"printf '{"panic":"\377"}\n'"#, "is not valid"),
        (r#"printf '{"view":{}}\n{}\n' > two; cat two"#, "another line"),
        ("cat /dev/zero", "longer than 4 MiB"),
        ("seq 100000 >&2; exit 3", "99999 100000"),
        ("sleep 600 & exit 3", "exited before its response (exit status: 3)"),
    ] {
        assert_says(&check(&format!("{GREETS} {script}"), &[LONG_TIMEOUT]), 2, &[message, REQUEST]);
    }
}

#[test]
fn silence_is_explained_by_its_cause() {
    for (script, message) in [
        (format!("{GREETS} sleep 600"), "sent no response within 500ms"),
        (format!("{GREETS} printf '{{}}'; cat"), "does not end with a newline"),
        (r#"printf '{"protocol":1}'; cat"#.to_owned(), "handshake does not end with a newline"),
        (format!("{GREETS} cat; echo '{{}}'"), "response came only after its input was closed"),
        (format!("cat; {GREETS}"), "handshake came only after its input was closed"),
    ] {
        assert_diagnosis(&script, &[message]);
    }
}

#[test]
fn a_driver_may_begin_with_a_byte_order_mark() {
    let python = Python::with(
        "    print(json.dumps({\"protocol",
        "    pipe.write('\\ufeff'); print(json.dumps({\"protocol",
    );
    assert_exit(&python.check("--servers 2"), 0);
}

#[test]
fn a_build_may_take_longer_than_the_timeout() {
    let script = format!("test -e built || cat > built; {GREETS} echo reached");
    assert_diagnosis(&script, &["it wrote: reached", REQUEST]);
}

#[test]
fn a_death_is_shown_with_a_request_from_a_first_start() {
    let output = Python::at_heartbeat("os._exit(3)").check("");
    assert_says(&output, 2, &["exit status: 3", REQUEST, "election_timeout"]);
}

#[test]
fn a_driver_that_is_not_deterministic_is_refused() {
    let python = Python::with(
        "self.tell(candidate, \"vote\")",
        "import os; self.tell(candidate, 'vote', id=os.urandom(8).hex())",
    );
    assert_says(&python.check(""), 2, &["deterministic", REQUEST]);
}

fn exits_at_heartbeat(statement: &str) -> Python {
    Python::at_heartbeat(statement)
        .and("\"protocol\": 1,", "\"protocol\": 1, \"exit_is_panic\": True,")
}

#[test]
fn an_exit_is_a_panic_if_the_driver_says_so() {
    let python = exits_at_heartbeat("print('panic: out of range'); os._exit(2)");
    assert_says(&python.check("--crashes 0 --servers 2"), 1, &["nobody-halts", "out of range"]);
}

#[test]
fn a_kill_is_never_a_panic() {
    let python = exits_at_heartbeat("os.kill(os.getpid(), signal.SIGKILL)");
    assert_says(&python.check(""), 2, &["exited before its response"]);
}

#[test]
fn a_process_is_replaced_after_its_most_starts() {
    let leaks = Python::with("class Host:", "LIVES = [0] * 50\nclass Host:")
        .and("host = Host(", "LIVES or sys.exit(); LIVES.pop(); host = Host(");
    assert_exit(&leaks.check("--servers 2 --threads 1"), 2);
    let replaced = leaks.and("\"protocol\": 1,", "\"protocol\": 1, \"most_starts\": 50,");
    assert_exit(&replaced.check("--servers 2 --threads 1"), 0);
}

#[test]
fn the_time_limit_ends_the_wait_for_a_greeting() {
    assert_says(
        &check(HANGS, &["--time-limit=100ms", LONG_TIMEOUT]),
        6,
        &["the time limit was reached"],
    );
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "only on Linux does the memory of a driver count")]
fn the_memory_of_a_driver_counts() {
    let script = "python3 -c 'import signal; held = b\"x\" * 200_000_000; signal.pause()'";
    let output = check(script, &["--memory-limit=150MB", "--time-limit=2m", LONG_TIMEOUT]);
    assert_says(&output, 6, &["the memory limit was reached"]);
}

/// Ends a check whose driver hangs, and waits until the driver's child is gone.
fn end_while_it_hangs(end: impl FnOnce(Child)) {
    let folder = TempDir::new().expect("a temporary folder");
    let script = format!("{GREETS} {HANGS}");
    let check = start(&["check", "--driver", &script, "--driver-timeout=10m"], folder.path());
    let read = |path: &Path| std::fs::read_to_string(path).unwrap_or_default();
    let child: u32 =
        wait_for("the child", || read(&folder.path().join("child")).trim().parse().ok());
    end(check);
    wait_for("the end of the child", || has_ended(child).then_some(()));
}

#[test]
fn ctrl_c_ends_a_driver_that_hangs() {
    end_while_it_hangs(|check| assert_says(&end_with("INT", check).0, 6, &["it was interrupted"]));
}

#[test]
fn no_driver_outlives_a_check_that_is_killed() {
    end_while_it_hangs(|check| assert_eq!(end_with("KILL", check).0.status.code(), None));
}
