//! Determines from a process's standard error why it exited, and whether the solution or the harness is to blame.

use itertools::Itertools as _;

use crate::shared::damage::{Damage, Failure};

/// The prefixes of the lines in which Go's runtime reports why it terminates a program.
pub(crate) const RUNTIME_REPORTS: [&str; 3] = ["panic: ", "fatal error: ", "WARNING: DATA RACE"];

/// The message of the panic that `build::instrument` substitutes for a call of `os.Exit`.
pub(crate) const EXIT: &str = "a call of os.Exit";

/// The maximum number of stack frames that are shown.
const MAX_FRAMES: usize = 3;

const OWN_TIME: &str = "Each server runs in its own testing/synctest bubble, so servers cannot share a channel, timer \
    or WaitGroup. Create it in Make, or remove it for the check.";

const OWN_FOLDER: &str = "raftcheck runs a solution in an empty directory, with a file size limit. It runs several \
    processes at once, and starts thousands of servers in each.";

/// Fragments of error messages that are caused by the harness's environment and not by a bug, each with an explanation
/// for the student.
const CONDITIONS: [(&str, &str); 5] = [
    ("synctest", OWN_TIME),
    ("no such file or directory", OWN_FOLDER),
    ("file too large", OWN_FOLDER),
    ("too many open files", OWN_FOLDER),
    ("address already in use", OWN_FOLDER),
];

/// The prefixes of the panics with which the harness rejects an RPC that the real labrpc would reject too.
const REFUSED_CALLS: [&str; 2] = ["panic: labrpc: ", "panic: gob: "];

/// Returns why a process exited on its own, judging by the end of its standard error.
pub(crate) fn cause_of_exit(errors: &str) -> Failure {
    let first = errors.lines().next().unwrap_or_default();
    let (line, text, is_own) = if RUNTIME_REPORTS.iter().any(|it| first.starts_with(it)) {
        let (text, is_own) = report(first, errors[first.len()..].trim_start());
        (first, text, is_own)
    } else {
        let last = errors.lines().rfind(|it| !it.trim().is_empty()).unwrap_or("none");
        (last, format!("The solution's process exited. Its last line of output: {last}"), true)
    };
    match CONDITIONS.iter().find(|(mark, _)| line.contains(mark)) {
        Some((_, condition)) => Failure::of_harness(format!("{text}\n{condition}")),
        None if is_own => Failure { damage: Damage::Panic, text },
        None => Failure::of_harness(format!(
            "{text}\nThis happened outside your code. Compare your types and methods with the course's skeleton."
        )),
    }
}

/// Returns why a process exited during the solution's `init`. No run has begun by then, so this is not a violation.
pub(crate) fn cause_of_early_exit(errors: &str) -> Failure {
    let text = cause_of_exit(errors).text;
    let text = text.trim_end_matches(OWN_FOLDER).trim_end();
    Failure::of_harness(format!("{text}\nNo server has started yet. {OWN_FOLDER}"))
}

/// Returns the Go runtime's crash or race report reduced to the solution's frames, and whether the solution caused it.
fn report(first: &str, rest: &str) -> (String, bool) {
    let mut stacks = rest.split("\n\n");
    if first.contains("RACE") {
        let accesses = stacks.take(2).collect_vec();
        let access = |stack: &&str| {
            let kind = stack.split(" at ").next().unwrap_or_default();
            format!("{kind} in {}", places(stack, SOLUTION))
        };
        let text = format!("{first}\n  {}", accesses.iter().map(access).join("\n  "));
        return (text, accesses.iter().any(|it| is_in_solution(it)));
    }
    let stack = stacks.find(|it| it.starts_with("goroutine ")).unwrap_or_default();
    let own = places(stack, SOLUTION);
    let is_refused = REFUSED_CALLS.iter().any(|it| first.starts_with(it))
        && (!own.is_empty() || !first.contains("gob: "));
    let is_own = is_in_solution(stack) || is_refused;
    let places = if own.is_empty() && !is_own { places(stack, HARNESS) } else { own };
    let first = first.split(" [recovered").next().unwrap_or(first);
    (if places.is_empty() { first.to_owned() } else { format!("{first}\n  in {places}") }, is_own)
}

/// The prefixes that identify the functions of the solution and of the harness in a stack trace.
pub(crate) const SOLUTION: &str = "course/";
const HARNESS: &str = "harness";

/// Returns whether the solution is to blame for a stack, which is decided by the innermost frame that belongs to the
/// solution or to the harness. Libraries, locks and the course's own packages are skipped, because they only act for
/// their callers.
fn is_in_solution(stack: &str) -> bool {
    let mut functions = stack.lines().map(|it| it.trim().trim_start_matches("created by "));
    let owner = functions.find_map(|function| {
        let package = function.split('.').next().filter(|_| !function.contains(".go:"))?;
        // In a generated test, the harness is part of the solution's `_test` package.
        if ["harness", "harness/kv", "raftdriver"].contains(&package) || package.ends_with("_test")
        {
            return Some(false);
        }
        let is_given = package.ends_with("/labrpc")
            || package.ends_with("/labgob")
            || function.contains("(*Persister)");
        (package.starts_with(SOLUTION) && !is_given).then_some(true)
    });
    owner == Some(true)
}

/// Formats the innermost frames of a stack whose functions begin with `side`, such as [`SOLUTION`].
pub(crate) fn places(stack: &str, side: &str) -> String {
    let place = |(function, file): (&str, &str)| {
        let (package, name) =
            function.trim().strip_prefix(side)?.rsplit_once('(')?.0.split_once('.')?;
        let line = file.rsplit('/').next()?.split(' ').next()?;
        let is_shown = !package.ends_with("labgob") && !package.ends_with("_test");
        is_shown.then(|| format!("{} ({line})", name.trim_start_matches("(*Raft).")))
    };
    stack.lines().tuple_windows().filter_map(place).take(MAX_FRAMES).join(", from ")
}

#[cfg(test)]
mod tests {
    use itertools::Itertools as _;

    use super::{Damage, cause_of_exit};

    /// Returns whether a panic with these frames, the innermost first, is the solution's.
    fn is_own(first: &str, functions: &[&str]) -> bool {
        let frames =
            functions.iter().map(|it| format!("{it}(0x1)\n\tcourse/raft/a.go:1 +0x1\n")).join("");
        let errors = format!(
            "{first}\n\ngoroutine 7 [running, synctest bubble 1]:\n{frames}\ngoroutine 8:\n{RAFT}()\n"
        );
        cause_of_exit(&errors).damage == Damage::Panic
    }

    const RAFT: &str = "course/raft.(*Raft).Start";

    #[test]
    fn a_panic_belongs_to_the_side_that_is_innermost() {
        for library in
            ["reflect.Value.Bool", "harness/locks.(*lock).Unlock", "course/raft.(*Persister).Save"]
        {
            assert!(is_own("panic: x", &[library, RAFT, "harness.newServer"]), "{library}");
            for harness in ["harness.(*service).read", "course/raft_test.(*service).read"] {
                assert!(!is_own("panic: x", &[library, harness, RAFT]), "{library} {harness}");
            }
        }
        assert!(!is_own("fatal error: out of memory", &["runtime.gcBgMarkWorker"]));
    }

    #[test]
    fn a_rule_of_virtual_time_or_of_the_folder_is_no_bug_of_the_solution() {
        assert!(!is_own("fatal error: send on synctest channel from outside bubble", &[RAFT]));
        assert!(!is_own("panic: open logs/0: no such file or directory", &[RAFT]));
        assert_eq!(
            cause_of_exit("hello\nwrite log: file too large\n").damage,
            Damage::HarnessFailed
        );
        assert_eq!(cause_of_exit("hello\nno entry 7\n").damage, Damage::Panic);
    }

    #[test]
    fn a_call_that_labrpc_refuses_is_a_bug_of_the_solution() {
        assert!(is_own("panic: gob: type A has no exported fields", &["harness.must", RAFT]));
        assert!(is_own("panic: labrpc: unknown method Vote", &["harness.(*server).handler"]));
        assert!(!is_own("panic: gob: type mismatch", &["harness.must"]));
    }
}
