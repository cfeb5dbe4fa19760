//! The package `raft` of TinyKV.

use std::path::Path;

use crate::error::Error;
use crate::go::Go;
use crate::options::Options;
use crate::part::Part;

/// Checks the projects that are written.
pub(crate) fn check(_: &Go, package: &Path, _: &Options<'_>) -> Result<Vec<Part>, Error> {
    Err(Error::NoSolution(package.to_owned()))
}
