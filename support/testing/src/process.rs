//! A program under test: its output, its exit code, and signals to it.

use std::process::{Child, Command, Output};
use std::time::{Duration, Instant};

/// The time after which a wait counts as failed. It guards against hangs, and is not a bound on speed.
pub const WAIT_TIMEOUT: Duration = Duration::from_mins(1);

/// The time between two looks. Without it, a waiting test would take a core from the program.
const PAUSE: Duration = Duration::from_millis(1);

/// Returns the command for a program under test. It prints no colour into a pipe, whatever the user has set.
pub fn program(path: &str) -> Command {
    let mut command = Command::new(path);
    command.env_remove("CLICOLOR_FORCE").env_remove("FORCE_COLOR");
    // Zeroing huge pages is a large part of the CPU time of a short process.
    command.env("MIMALLOC_ALLOW_THP", "0");
    command
}

/// Returns what a program has written to standard output.
pub fn stdout(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Returns what a program has written to standard error.
pub fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// Asserts the exit code of a program. A failure shows all its output.
#[track_caller]
pub fn assert_exit(output: &Output, code: i32) {
    let (out, err) = (stdout(output), stderr(output));
    assert_eq!(output.status.code(), Some(code), "stdout:\n{out}\nstderr:\n{err}");
}

/// Raises the soft limit on open files. Tests run several clusters in one process, and macOS begins with 256.
pub fn raise_open_file_limit() {
    rlimit::increase_nofile_limit(8192).expect("a process may raise its soft limit");
}

/// Waits until `look` finds something, and returns that.
#[track_caller]
pub fn wait_for<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(began.elapsed() < WAIT_TIMEOUT, "{what} is not there");
        std::thread::sleep(PAUSE);
    }
}

/// Sends a signal such as `INT` to a process. It uses the shell's builtin, because slim images have no `kill` program.
pub fn send_signal(child: &Child, signal: &str) {
    let kill = format!("kill -s {signal} {}", child.id());
    assert!(Command::new("/bin/sh").args(["-c", &kill]).status().expect("a shell").success());
}

/// Sends a signal such as `INT` to a process, as soon as the process catches it. Returns the output of the process
/// and the time until it ended. Works on Linux and macOS.
pub fn end_with(signal: &str, mut child: Child) -> (Output, Duration) {
    wait_for("a handler of signals", || catches_signals(child.id()).then_some(()));
    let sent = Instant::now();
    send_signal(&child, signal);
    // A process that does not end is killed, so that a failure leaves nothing behind.
    while child.try_wait().expect("its state").is_none() && sent.elapsed() < WAIT_TIMEOUT {
        std::thread::sleep(PAUSE);
    }
    let elapsed = sent.elapsed();
    let _ = child.kill();
    (child.wait_with_output().expect("it ends"), elapsed)
}

/// Returns whether a process catches SIGINT and SIGTERM, and has begun its work in a second thread.
fn catches_signals(process: u32) -> bool {
    if cfg!(target_os = "macos") {
        // macOS does not show the handlers, which the programs install first. This prints a heading and the threads.
        return ps(process, &["-M"]).lines().count() > 2;
    }
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).unwrap_or_default();
    let caught = status.lines().find_map(|line| line.strip_prefix("SigCgt:"));
    let caught = caught.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).unwrap_or(0);
    let bits = 1 << (2 - 1) | 1 << (15 - 1);
    caught & bits == bits && !status.contains("Threads:\t1\n")
}

/// Returns whether a process has ended. In a container without an init process, an orphan remains a zombie.
pub fn has_ended(process: u32) -> bool {
    let state = if cfg!(target_os = "macos") {
        ps(process, &["-o", "stat="])
    } else {
        let stat = std::fs::read_to_string(format!("/proc/{process}/stat")).unwrap_or_default();
        stat.rsplit_once(") ").map_or_else(String::new, |(_, fields)| fields.to_owned())
    };
    matches!(state.trim().chars().next(), None | Some('Z'))
}

/// Returns what `ps` prints about a process, which on macOS replaces `/proc`.
pub fn ps(process: u32, options: &[&str]) -> String {
    let output = Command::new("ps").args(options).args(["-p", &process.to_string()]).output();
    stdout(&output.expect("ps is installed"))
}
