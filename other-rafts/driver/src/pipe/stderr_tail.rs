//! What is kept of a driver's standard error.

use std::collections::VecDeque;
use std::io::{BufRead as _, BufReader, Read};
use std::sync::mpsc::{self, Receiver};
use std::time::Duration;

/// The number of lines that are kept.
const LINES: usize = 20;

/// The number of bytes that are kept of a line.
const LINE_BYTES: u64 = 500;

/// The number of lines that stand for a panic which no line announces. The shell may add the last, such as `Aborted`.
const END_LINES: usize = 4;

/// The beginnings of lines that announce a panic: in Go, in Java, and of the sanitizers for C.
const ANNOUNCEMENTS: [&str; 4] = ["panic:", "fatal error:", "Exception in thread ", "SUMMARY: "];

/// The packages of Go through which a panic only passes.
const GO_ITSELF: [&str; 5] = ["runtime/", "internal/sync", "sync/", "testing/", "log/"];

/// The end of a standard error.
#[derive(Debug, Default)]
pub(super) struct StderrTail {
    pub(super) lines: VecDeque<String>,
    /// The last line that announces a panic. Thousands of lines with stacks may follow it.
    panic: Option<String>,
    /// The file and the line of that panic.
    place: Option<String>,
}

/// A thread that reads a standard error, so that its writer never waits.
pub(super) struct Listener(Receiver<StderrTail>);

impl Listener {
    pub(super) fn start(stream: impl Read + Send + 'static) -> std::io::Result<Listener> {
        let (sender, receiver) = mpsc::channel();
        std::thread::Builder::new().spawn(move || sender.send(StderrTail::read(stream)).is_ok())?;
        Ok(Listener(receiver))
    }

    /// Returns the end of the standard error of processes that have ended.
    pub(super) fn finish(&self) -> StderrTail {
        // A process that has left the driver's group may keep the stream open.
        self.0.recv_timeout(Duration::from_secs(2)).unwrap_or_default()
    }
}

impl StderrTail {
    fn read(stream: impl Read) -> StderrTail {
        let (mut stream, mut tail) = (BufReader::new(stream), StderrTail::default());
        let mut line = Vec::new();
        while let Ok(1..) = stream.by_ref().take(LINE_BYTES).read_until(b'\n', &mut line) {
            if !line.ends_with(b"\n") {
                let _ = stream.skip_until(b'\n');
            }
            tail.hear(String::from_utf8_lossy(&line).trim_end());
            line.clear();
        }
        tail
    }

    fn hear(&mut self, line: &str) {
        // Each C library orders the file, the line and the condition in its own way.
        let is_assertion = line.contains("Assertion ") && line.contains("failed");
        if is_assertion || ANNOUNCEMENTS.iter().any(|start| line.starts_with(start)) {
            (self.panic, self.place) = (Some(line.to_owned()), None);
        } else if self.panic.is_some() && self.place.is_none() {
            self.place = place_in_go(line).map(str::to_owned);
        }
        if self.lines.len() == LINES {
            self.lines.pop_front();
        }
        self.lines.push_back(line.to_owned());
    }

    /// Returns the last few lines, each after a line feed.
    pub(super) fn end(&self) -> String {
        let end = self.lines.iter().skip(self.lines.len().saturating_sub(END_LINES));
        end.flat_map(|line| ["\n", line]).collect()
    }

    /// Returns the text of a panic, without the addresses and numbers that differ each time.
    pub(super) fn panic(&self) -> Option<String> {
        let text = self.panic.as_ref()?.trim_start_matches("panic:").trim();
        Some(self.place.as_ref().map_or_else(|| text.to_owned(), |at| format!("{text} ({at})")))
    }
}

/// Returns `raft.go:12` for a line of a goroutine's stack that is not in Go's own packages.
fn place_in_go(line: &str) -> Option<&str> {
    let path = line.strip_prefix('\t')?.split(" +0x").next()?;
    let package = path.rsplit("/src/").next()?;
    let is_own = path.contains(".go:") && !GO_ITSELF.iter().any(|go| package.starts_with(go));
    path.rsplit('/').next().filter(|_| is_own)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_keeps_its_place_however_many_stacks_follow() {
        let text = "panic: no entry\n\ngoroutine 7 [running]:\npanic({0x1})\n\
                    \t/go/src/runtime/panic.go:783 +0x132\nraft.send()\n\t/lab/src/raft/raft.go:12 +0x1d\n";
        let text = text.to_owned() + &"\t/lab/src/raft/other.go:1 +0x1\n".repeat(1000);
        let tail = StderrTail::read(text.as_bytes());
        assert_eq!(tail.panic().as_deref(), Some("no entry (raft.go:12)"));
        assert_eq!(tail.lines.len(), LINES);
    }

    #[test]
    fn a_failed_assertion_is_the_panic_whatever_the_shell_adds() {
        for assertion in [
            "driver: raft.c:12: append: Assertion `index > 0' failed.",
            "Assertion failed: index > 0 (raft.c: append: 12)",
            "Assertion failed: (index > 0), function append, file raft.c, line 12.",
        ] {
            let tail = StderrTail::read(format!("leads\n{assertion}\nAborted\n").as_bytes());
            assert_eq!(tail.panic().as_deref(), Some(assertion));
        }
    }

    #[test]
    fn the_cause_of_an_abort_is_among_the_last_lines() {
        let text = "terminate called after throwing 'std::out_of_range'\n  what():  at\nAborted\n";
        assert!(StderrTail::read(text.as_bytes()).end().contains("std::out_of_range"));
    }

    #[test]
    fn a_long_line_is_cut() {
        let tail = StderrTail::read(("x".repeat(100_000) + "\nlast").as_bytes());
        assert_eq!(tail.lines, ["x".repeat(500), "last".to_owned()]);
    }
}
