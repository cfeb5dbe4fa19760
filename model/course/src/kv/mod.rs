//! The key/value lab.

use std::time::Duration;

use crate::error::Error;
use crate::go::Go;
use crate::options::Options;
use crate::part::Part;
use crate::solution::Solution;

/// Checks the key/value service beside a Raft for some time. Returns none if there is no such package.
pub(crate) fn check(
    _: &Go,
    _: &Solution,
    _: &Options<'_>,
    _: Duration,
) -> Result<Option<Part>, Error> {
    Ok(None)
}
