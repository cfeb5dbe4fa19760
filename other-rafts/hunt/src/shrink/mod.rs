pub(crate) mod execution;
pub(crate) mod finding;
pub(crate) mod reproducer;
