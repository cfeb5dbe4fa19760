pub(crate) mod isolation;
pub(crate) mod late_job;
pub(crate) mod moves;
pub(crate) mod overlap;
