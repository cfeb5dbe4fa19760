//! The option `--junit FILE`: results as XML that CI systems show.

use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};
use raft_cli::file::{Destination, FileError};
use raft_cli::json::{JsonArgs, JsonFile};
use raft_cli::output::Output;
use raft_support::printable::{printable, printable_line};
use raft_view::checklist::Case;
use raft_view::exit_code::Exit;

use crate::failure::{Failure, refuse_without_effect};
use crate::suite::Suite;

/// The beginning of every file.
const HEAD: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuite name=\"raftcheck ";

#[derive(Debug, Default, clap::Args)]
pub(crate) struct JunitArgs {
    #[arg(long = "junit", value_name = "FILE", id = "junit")]
    #[arg(
        help = "Write the results to a file as JUnit XML; overwrites only an earlier raftcheck report; - writes to standard output"
    )]
    path: Option<PathBuf>,
}

/// The destination of the results, if they are wanted.
pub(crate) struct JunitFile(Option<Destination>);

impl JunitArgs {
    /// Opens this file and that of `--json`. Also returns the output for people.
    pub(crate) fn open_with(
        &self,
        json: &JsonArgs,
    ) -> Result<(Output, JsonFile, JunitFile), Failure> {
        let (out, json) = json.open()?;
        let (out, junit) = self.open(out)?;
        Ok((out, json, junit))
    }

    /// Checks before the work begins that the results can be written. It removes earlier ones, which a CI system
    /// would show if this command failed. If they go to standard output, the text for people leaves it.
    pub(crate) fn open(&self, out: Output) -> Result<(Output, JunitFile), Failure> {
        let open = |path: &Path| {
            if is_earlier(path) {
                let failed = |source| FileError::Write { path: path.to_owned(), source };
                std::fs::remove_file(path).map_err(failed)?;
            }
            Destination::new(path, false)
        };
        let file = self.path.as_deref().map(open).transpose()?;
        if !file.as_ref().is_some_and(Destination::is_stdout) {
            return Ok((out, JunitFile(file)));
        }
        refuse_without_effect(
            !out.is_stdout(),
            "--junit -",
            "when another report also goes to standard output",
        )?;
        Ok((Output::stderr(), JunitFile(file)))
    }
}

fn is_earlier(path: &Path) -> bool {
    let mut head = [0; HEAD.len()];
    path.is_file()
        && File::open(path).and_then(|mut file| file.read_exact(&mut head)).is_ok()
        && head == HEAD.as_bytes()
}

impl JunitFile {
    pub(crate) fn write(&self, suite: &Suite) -> Result<(), FileError> {
        self.0.as_ref().map_or(Ok(()), |file| file.write(xml(suite).as_bytes()))
    }
}

fn test_case(case: &Case, command: &str) -> TestCase {
    let mut status = match case.exit() {
        Exit::Fine if case.is_skipped() => TestCaseStatus::skipped(),
        Exit::Fine => TestCaseStatus::success(),
        Exit::Violated | Exit::Diverged | Exit::Unproven | Exit::Vacuous | Exit::Changed => {
            TestCaseStatus::non_success(NonSuccessKind::Failure)
        }
        // An error means that the check did not reach a verdict.
        Exit::Internal | Exit::Usage | Exit::Incomplete => {
            TestCaseStatus::non_success(NonSuccessKind::Error)
        }
    };
    let message = printable_line(&case.message);
    status.set_message(&message).set_description(printable(&case.details));
    let mut test = TestCase::new(printable_line(&case.name), status);
    test.set_classname(format!("raftcheck.{command}"));
    if case.exit() == Exit::Fine {
        test.set_system_out(message);
    }
    test
}

fn xml(suite: &Suite) -> String {
    let command = printable_line(&suite.command);
    let mut tests = TestSuite::new(format!("raftcheck {command}"));
    tests.set_time(Duration::try_from_secs_f64(suite.seconds).unwrap_or_default());
    tests.add_test_cases(suite.checklist.cases.iter().map(|case| test_case(case, &command)));
    let xml = Report::new("raftcheck").add_test_suite(tests).to_string().expect("it is in memory");
    // XML forbids these two characters, and the library lets them pass.
    let xml = xml.replace(['\u{fffe}', '\u{ffff}'], "\u{fffd}");
    // The released format has the one suite as its root, without the library's `<testsuites>` around it.
    let lines = xml
        .split_inclusive('\n')
        .filter(|it| !it.starts_with("<testsuites") && !it.starts_with("</testsuites"));
    lines.map(|it| if it.contains("<testsuite ") { it.trim_start() } else { it }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_drivers_text_stays_text() {
        let case = Case::checked("a\"b", Exit::Violated, "<x>")
            .with_details("</failure>\u{1b}\u{0}\u{ffff}&".into());
        let xml = xml(&Suite { checklist: [case].into_iter().collect(), ..Suite::default() });
        assert!(xml.contains("name=\"a&quot;b\""), "{xml}");
        assert!(xml.contains("<failure message=\"&lt;x&gt;\">&lt;/failure&gt;"), "{xml}");
        assert!(!xml.contains(['\u{1b}', '\u{0}', '\u{ffff}']), "{xml}");
    }

    #[test]
    fn what_was_checked_only_in_part_is_skipped() {
        let case = Case::skipped("undisturbed", raft_view::checklist::Skip::NotRequested, "");
        let xml = xml(&Suite { checklist: [case].into_iter().collect(), ..Suite::default() });
        assert!(xml.contains("tests=\"1\" skipped=\"1\""), "{xml}");
    }

    #[test]
    fn a_violation_is_a_failure_and_a_limit_an_error() {
        let exits = [Exit::Fine, Exit::Violated, Exit::Vacuous, Exit::Incomplete];
        let checklist = exits.into_iter().map(|exit| Case::checked("", exit, "")).collect();
        let xml = xml(&Suite { checklist, ..Suite::default() });
        assert!(xml.starts_with(HEAD), "{xml}");
        assert!(xml.contains("tests=\"4\" skipped=\"0\" errors=\"1\" failures=\"2\""), "{xml}");
    }
}
