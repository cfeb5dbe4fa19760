//! The record of a simulated run. It lets raft-conform read raft-simulation's outcomes without depending on that crate.

use std::ops::Deref;

use raft_core::Entry;
use raft_trace::ClusterTrace;

/// A run of production servers whose actions were recorded.
pub trait RecordedRun {
    /// Returns the settings and the actions. The handles of its snapshots are production's file names.
    fn recorded_trace(&self) -> ClusterTrace;

    /// Returns all committed entries, from index 1 on.
    fn decided(&self) -> Vec<Entry>;
}

impl<P: Deref<Target: RecordedRun>> RecordedRun for P {
    fn recorded_trace(&self) -> ClusterTrace {
        (**self).recorded_trace()
    }

    fn decided(&self) -> Vec<Entry> {
        (**self).decided()
    }
}
