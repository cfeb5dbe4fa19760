//! The results as `JUnit` XML, which CI systems show.

use std::time::Duration;

use quick_junit::{NonSuccessKind, TestCase, TestCaseStatus, TestSuite};

use super::results::{CheckResult, Results, Status};

/// Returns the results as a test suite.
pub(crate) fn xml(results: &Results) -> String {
    let mut suite = TestSuite::new(format!("raftgate {}", results.tier.name()));
    suite.set_time(time(results.seconds)).add_test_cases(results.checks.iter().map(test_case));
    let mut report = quick_junit::Report::new("raftgate");
    let xml = report.add_test_suite(suite).to_string().expect("a string takes everything");
    // XML forbids these two characters, and the library lets them pass.
    let xml = xml.replace(['\u{fffe}', '\u{ffff}'], "\u{fffd}");
    // The root of the released file is the one suite. The library wraps it into a list of suites.
    let is_wrapper =
        |line: &&str| line.starts_with("<testsuites") || line.starts_with("</testsuites");
    xml.split_inclusive('\n').filter(|line| !is_wrapper(line)).collect()
}

fn test_case(check: &CheckResult) -> TestCase {
    let mut status = match check.status {
        Status::Passed => TestCaseStatus::success(),
        Status::Failed | Status::Diverged | Status::Changed | Status::Vacuous => {
            TestCaseStatus::non_success(NonSuccessKind::Failure)
        }
        // These are no results of the check: something has hindered it.
        Status::Incomplete | Status::Unusable | Status::Broken => {
            TestCaseStatus::non_success(NonSuccessKind::Error)
        }
    };
    status.set_type(check.status.name()).set_description(&check.output);
    status.set_message(check.because.as_ref().unwrap_or(&check.about));
    let mut case = TestCase::new(&check.name, status);
    case.set_classname("raftgate").set_time(time(check.seconds));
    case
}

/// The results may come from a file, with any number in it.
fn time(seconds: f64) -> Duration {
    Duration::try_from_secs_f64(seconds).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_output_is_escaped_and_has_no_control_characters() {
        let results = include_str!("../../../browser/results.json");
        let mut results: Results = serde_json::from_str(results).unwrap();
        results.checks[0].status = Status::Failed;
        results.checks[0].output = "a<b & c\u{1b}[0m\u{1}]]>".to_owned();
        let xml = xml(&results);
        assert!(xml.contains(">a&lt;b &amp; c]]&gt;</failure>"), "{xml}");
    }

    #[test]
    fn the_root_is_the_one_suite() {
        let xml =
            xml(&serde_json::from_str(include_str!("../../../browser/results.json")).unwrap());
        let root = xml.lines().nth(1).unwrap().trim();
        assert!(root.starts_with("<testsuite name=") && root.contains(" skipped=\"0\""), "{xml}");
        assert!(xml.trim_end().ends_with("</testsuite>"), "{xml}");
    }
}
