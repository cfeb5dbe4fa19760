//! What programs need that were written against earlier releases.

use crate::run::Run;

impl raft_view::DriverRun for Run {
    fn run(&self) -> raft_view::run::Run {
        self.into()
    }
}
