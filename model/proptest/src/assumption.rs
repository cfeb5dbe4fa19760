//! Assumptions about steps.

use proptest::test_runner::TestCaseError;

/// The reason that tells an assumption about a step from a `prop_assume!`.
const REASON: &str = "the step breaks assume_step!";

/// Assumes something about a step, like an `ACTION_CONSTRAINT` of TLC. If the condition is false, the step is not taken, in
/// random runs or in a search, and the history variable stays as it was. So the built-in properties are checked under the
/// assumption too. [`prop_assume!`](crate::prop_assume) takes the step, and only does not judge it.
///
/// ```
/// use raft_proptest::{Action, Property, assume_step, prop_assert};
///
/// let one_leader = Property::of_steps(|before, action, after| {
///     let times_out = matches!(action, Action::ElectionTimeout { .. });
///     assume_step!(!times_out || before.nodes().all(|it| it.current_term.0 == 0));
///     prop_assert!(after.nodes().filter(|it| it.is_leader()).count() <= 1);
///     Ok(())
/// });
/// one_leader.search("bounds = { terms = 2, commands = 0, crashes = 0 }");
/// ```
#[macro_export]
macro_rules! assume_step {
    ($condition:expr $(,)?) => {
        if !$condition {
            return ::core::result::Result::Err($crate::broken_assumption());
        }
    };
}

/// Returns the error of [`assume_step!`].
#[doc(hidden)]
pub fn broken_assumption() -> TestCaseError {
    TestCaseError::reject(REASON)
}

pub(crate) fn is_broken_assumption(error: &TestCaseError) -> bool {
    matches!(error, TestCaseError::Reject(reason) if reason.message() == REASON)
}
