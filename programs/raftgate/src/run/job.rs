//! Runs one command with a budget.

use std::fs::File;
use std::io::{self, BufRead, Read, Seek, SeekFrom};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use raft_support::process::ProcessGroup;

/// The time that a program has to end by itself once it was told to.
const GRACE: Duration = Duration::from_secs(10);

/// The most bytes of a program's output that are kept: its end.
const MAX_OUTPUT: u64 = 64 << 10;

/// The way in which a program ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ended {
    /// With an exit code; none if a signal ended it.
    ByItself(Option<i32>),
    /// It was told to end, because its budget was used up.
    OutOfBudget,
    /// It was told to end, because the user wanted it.
    Interrupted,
}

/// A program that has ended.
#[derive(Debug)]
pub(crate) struct Finished {
    pub(crate) ended: Ended,
    pub(crate) took: Duration,
    /// The end of its output, standard output and standard error together.
    pub(crate) output: String,
}

/// Runs a command in a process group of its own. The file `log` gets its whole output. `watch` is called
/// now and then, and returns whether the user wants the program to end.
///
/// # Errors
///
/// If the program cannot be started or its output cannot be kept.
pub(crate) fn run(
    mut command: Command,
    log: &Path,
    budget: Duration,
    watch: impl Fn() -> bool,
) -> io::Result<Finished> {
    let file = File::create(log)?;
    command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file);
    let (started, mut is_interrupted) = (Instant::now(), false);
    let mut group = ProcessGroup::spawn(&mut command)?;
    let status = group.wait_while(|elapsed| {
        is_interrupted = watch();
        !is_interrupted && elapsed < budget
    })?;
    let ended = match status {
        Some(status) => Ended::ByItself(status.code()),
        None if is_interrupted => Ended::Interrupted,
        None => Ended::OutOfBudget,
    };
    if status.is_none() {
        group.terminate();
        group.wait_while(|waited| waited < GRACE)?;
    }
    group.kill();
    Ok(Finished { ended, took: started.elapsed(), output: tail(log)? + &failed_tests(log)? })
}

/// Lists the first tests that have failed. The end of the output of `cargo test --no-fail-fast` does not name them.
fn failed_tests(log: &Path) -> io::Result<String> {
    let lines = io::BufReader::new(File::open(log)?).split(b'\n').map_while(Result::ok);
    let failed = lines.filter(|line| line.starts_with(b"test ") && line.ends_with(b" ... FAILED"));
    let failed: Vec<_> = failed.take(20).flat_map(String::from_utf8).collect();
    if failed.is_empty() {
        return Ok(String::new());
    }
    Ok(format!("{}\nTheir output is in {}\n", failed.join("\n"), log.display()))
}

/// Returns the end of a file.
fn tail(path: &Path) -> io::Result<String> {
    let mut file = File::open(path)?;
    let len = file.seek(SeekFrom::End(0))?;
    file.seek(SeekFrom::Start(len.saturating_sub(MAX_OUTPUT)))?;
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy_owned(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_test_that_fails_early_in_a_long_log_is_named() {
        let log = tempfile::NamedTempFile::new().unwrap();
        let text = format!("test early ... FAILED\n{}", "test late ... ok\n".repeat(10_000));
        std::fs::write(&log, text).unwrap();
        assert!(failed_tests(log.path()).unwrap().starts_with("test early ... FAILED\nTheir"));
    }
}
