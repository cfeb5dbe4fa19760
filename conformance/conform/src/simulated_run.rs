//! Turns a simulated run into a trace of the model, which can be replayed and shrunk.

use raft_core::{Entry, InstallSnapshot, Message};
use raft_simulated_store::recorded_run::RecordedRun;
use raft_trace::{Action, ClusterTrace};
use raft_view::snapshot_data;

/// Returns the actions of a recorded run, mapped to the model. Production's snapshots are files,
/// and their contents follow from the committed entries. The model's snapshots have their contents
/// in their handles. Pass the `Outcome` of raft-simulation.
pub fn trace(outcome: &impl RecordedRun) -> ClusterTrace {
    let (trace, decided) = (outcome.recorded_trace(), outcome.decided());
    let actions = trace.actions.iter().map(|action| mapped_to_model(action, &decided)).collect();
    ClusterTrace { actions, ..trace }
}

fn mapped_to_model(action: &Action, decided: &[Entry]) -> Action {
    let mut action = action.clone();
    if let Action::Deliver(envelope) = &mut action
        && let Message::InstallSnapshot(InstallSnapshot { snapshot, .. }) = &mut envelope.message
    {
        let last = usize::try_from(snapshot.last_included_index.0).unwrap_or(usize::MAX);
        snapshot.handle = snapshot_data::encode(&decided[..last.min(decided.len())]);
    }
    action
}
