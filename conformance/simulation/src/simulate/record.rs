//! The outcome of a run as a trace, for a replay on the model.

use raft_core::Entry;
use raft_simulated_store::recorded_run::RecordedRun;
use raft_trace::{ApplyMode, ClusterTrace, DiskMode, Settings};

use super::Outcome;

impl RecordedRun for Outcome {
    fn recorded_trace(&self) -> ClusterTrace {
        let settings = Settings {
            spares: self.variant.servers - self.founders,
            limits: self.limits,
            stability: self.stability,
            disk: DiskMode::Queued,
            apply: ApplyMode::Separate,
            ..Settings::of_servers(self.variant.servers)
        };
        let what = self.broken.as_ref().map_or_else(
            || "a run of the simulation".to_owned(),
            |broken| format!("breaks {}", broken.property),
        );
        let about = format!("seed {}: {what}", self.variant.seed);
        ClusterTrace { settings, about, actions: self.recorded.clone() }
    }

    fn decided(&self) -> Vec<Entry> {
        self.decided.clone()
    }
}
