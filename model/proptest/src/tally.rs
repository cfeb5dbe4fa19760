//! Calls a user's closure, and notes whether its assumptions ever held.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use proptest::test_runner::{TestCaseError, TestCaseResult};
use raft_checker::runs::lenient::Judgement;

use crate::panics;

#[derive(Default)]
pub(crate) struct Tally {
    has_passed: AtomicBool,
}

impl Tally {
    pub(crate) fn judge(&self, closure: impl FnOnce() -> TestCaseResult) -> Judgement {
        match panics::catch(closure)? {
            // Threads that only read the flag do not slow each other down.
            Ok(()) if !self.has_passed.load(Relaxed) => self.has_passed.store(true, Relaxed),
            Ok(()) | Err(TestCaseError::Reject(_)) => {}
            Err(TestCaseError::Fail(reason)) => return Err(reason.to_string()),
        }
        Ok(())
    }

    #[track_caller]
    pub(crate) fn assert_not_vacuous(&self) {
        assert!(
            self.has_passed.load(Relaxed),
            "VACUOUS: prop_assume! rejected every state or step, so nothing was tested."
        );
    }
}
