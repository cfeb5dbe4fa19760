//! Child processes that end with all that they have started, and that do not outlive this process.

use std::io::{self, Write as _};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

/// The leader of a group. It sends SIGTERM to the group for each line of its input, and SIGKILL at the end of that
/// input. The system ends the input however this process ends, so no signal handler is needed.
const GUARD: &str = "trap '' HUP INT TERM; while read _; do kill 0; done; kill -9 0";

/// A child process in a process group of its own, which Ctrl-C does not reach. The group is killed when this value
/// is dropped, and when this process ends in any way.
///
/// Only Unix has process groups. Elsewhere the child alone is killed, and only by this value.
#[derive(Debug)]
pub struct ProcessGroup {
    guard: Option<Child>,
    /// The process that the command has started.
    pub child: Child,
}

impl ProcessGroup {
    /// Starts a command.
    ///
    /// # Errors
    ///
    /// If the command or the shell that guards it cannot be started.
    pub fn spawn(command: &mut Command) -> io::Result<ProcessGroup> {
        let mut guard = cfg!(unix).then(|| guard_for(command)).transpose()?;
        let child = command.spawn().inspect_err(|_| kill_group(&mut guard))?;
        Ok(ProcessGroup { guard, child })
    }

    /// Waits for the end of the child as long as `goes_on` returns true for the time that has passed. It is called at
    /// least every 50 ms. Returns `None` if the child still runs.
    ///
    /// # Errors
    ///
    /// If the system does not know the child.
    pub fn wait_while(
        &mut self,
        mut goes_on: impl FnMut(Duration) -> bool,
    ) -> io::Result<Option<ExitStatus>> {
        let began = Instant::now();
        loop {
            let (status, waited) = (self.child.try_wait()?, began.elapsed());
            if status.is_some() || !goes_on(waited) {
                return Ok(status);
            }
            // A short process is not kept waiting, and a long one costs little.
            let millisecond = Duration::from_millis(1);
            std::thread::sleep((waited / 16).clamp(millisecond, 50 * millisecond));
        }
    }

    /// Asks all processes of the group to end, with SIGTERM.
    pub fn terminate(&mut self) {
        if let Some(input) = self.guard.as_mut().and_then(|guard| guard.stdin.as_mut()) {
            // Without a guard, the group has been killed already.
            let _ = input.write_all(b"\n");
        }
    }

    /// Kills all processes of the group. Returns the status of the child, which may have ended by itself before.
    pub fn kill(&mut self) -> Option<ExitStatus> {
        kill_group(&mut self.guard);
        // The child may have left the group.
        let _ = self.child.kill();
        self.child.wait().ok()
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Starts the leader of a new group, and lets a command run in that group.
#[cfg_attr(not(unix), expect(unused_variables, reason = "there are no groups"))]
fn guard_for(command: &mut Command) -> io::Result<Child> {
    #[cfg(unix)]
    use std::os::unix::process::CommandExt as _;
    let mut guard = shell(GUARD);
    #[cfg(unix)]
    guard.process_group(0);
    let guard = guard.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
    #[cfg(unix)]
    command.process_group(guard.id().cast_signed());
    Ok(guard)
}

fn kill_group(guard: &mut Option<Child>) {
    // `wait` closes the guard's input first.
    let _ = guard.take().map(|mut guard| guard.wait());
}

/// Returns the command that runs a script with `/bin/sh`.
pub fn shell(script: &str) -> Command {
    let mut command = Command::new("/bin/sh");
    command.args(["-c", script]);
    command
}

/// Runs a short command to its end, and returns its standard output.
///
/// # Errors
///
/// The standard error of a command that fails, or the reason why it cannot be started.
pub fn output(command: &mut Command) -> Result<String, String> {
    let output = command.output().map_err(|error| format!("cannot be started: {error}"))?;
    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
    if output.status.success() {
        Ok(text(&output.stdout))
    } else {
        Err(text(output.stderr.trim_ascii()))
    }
}

#[cfg(all(test, unix))]
mod tests {
    use std::io::{BufRead as _, BufReader};
    use std::process::ChildStdout;

    use super::*;

    /// Starts a script, and waits for its first line. The script waits by reading descriptor 3, which stays open.
    fn started(script: &str) -> (ProcessGroup, BufReader<ChildStdout>, io::PipeWriter) {
        let (input, open) = io::pipe().unwrap();
        let mut command = shell(&format!("exec 3<&0; {script}"));
        let mut group = ProcessGroup::spawn(command.stdin(input).stdout(Stdio::piped())).unwrap();
        let mut output = BufReader::new(group.child.stdout.take().unwrap());
        output.skip_until(b'\n').unwrap();
        (group, output, open)
    }

    #[test]
    fn the_children_of_the_child_end_with_the_group() {
        let (group, output, open) = started("(echo; read _ <&3; echo survived) & wait");
        drop(group);
        drop(open);
        assert_eq!(io::read_to_string(output).unwrap(), "");
    }

    #[test]
    fn a_group_that_is_asked_to_end_can_clean_up() {
        let (mut group, _output, _open) = started("trap 'exit 7' TERM; echo; while :; do :; done");
        group.terminate();
        let status = group.wait_while(|waited| waited < Duration::from_mins(1)).unwrap();
        assert_eq!(status.and_then(|status| status.code()), Some(7));
    }

    #[test]
    fn a_wait_that_is_given_up_leaves_the_child_running() {
        let (mut group, _output, open) = started("echo; read _ <&3; exit 3");
        assert_eq!(group.wait_while(|_| false).unwrap(), None);
        drop(open);
        group.wait_while(|_| true).unwrap();
        assert_eq!(group.kill().and_then(|status| status.code()), Some(3));
    }

    #[test]
    fn a_command_gives_its_output_or_else_its_errors() {
        assert_eq!(output(&mut shell("echo a; echo b >&2")), Ok("a\n".to_owned()));
        assert_eq!(output(&mut shell("echo a; echo b >&2; false")), Err("b".to_owned()));
    }
}
