//! Replays the runs of a property test on the production node, without injecting faults.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::fmt;

use raft_checker::cluster::Cluster;
use raft_checker::control::Control;
use raft_core::{AppendOutcome, Message, Paper};
use raft_trace::{Action, ClusterTrace, Envelope, Settings};

use crate::Found;
use crate::lockstep::timer_runs;
use crate::refinement_mapping::Refinement;
use crate::server_projection::Projected;
use crate::show;
use crate::trace_replay::{BadTrace, Effort, ReplayCounts, with_model_snapshots};

thread_local! {
    /// The mapping of the last run, for its disks after a first start. All runs of a search have the same settings, and
    /// are so short that formatting those disks again would take longer than the steps.
    static LAST_REFINEMENT: Cell<Option<(Settings, Refinement)>> = const { Cell::new(None) };
}

/// The reason why a run was not replayed to its end. `Display` shows it, with the values of both sides.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum ReplayError {
    /// A production server differs from the model.
    Differs(Box<Found>),
    /// The model cannot perform the run.
    BadTrace(BadTrace),
}

/// Replays a run of the model on production servers with simulated disks, in lockstep. After each step, their state and
/// messages must match the model's. Pass this function to raft-proptest's `Runs::replay_on`.
///
/// Two kinds of step that have no effect in the model are skipped. The first is a timer that does not run in the
/// server's role, which production cannot fire. The second is a stale rejection of entries that follows another
/// rejection: after five, a production leader suspects that the follower has lost data, and checks with a round of
/// heartbeats.
///
/// # Errors
///
/// The first divergence of the first server that diverges, or the reason why the model cannot perform the run.
pub fn production_node(run: &ClusterTrace) -> Result<(), ReplayError> {
    let run = with_model_snapshots(&without_idle_steps(run)).map_err(ReplayError::BadTrace)?;
    let last = LAST_REFINEMENT.take().filter(|(settings, _)| *settings == run.settings);
    let (refinement, control) = (last.map_or_default(|it| it.1), Control::default());
    let found = Projected::of(&run).iter().find_map(|server| {
        server.replay(&refinement, Effort::default(), &control, &mut ReplayCounts::default())
    });
    LAST_REFINEMENT.set(Some((run.settings, refinement.without_snapshots())));
    found.map_or(Ok(()), |it| Err(ReplayError::Differs(Box::new(it))))
}

/// Removes the steps that [`production_node`] skips.
pub(crate) fn without_idle_steps(run: &ClusterTrace) -> ClusterTrace {
    let (mut cluster, mut kept) = (Cluster::boot(&run.settings, &Paper), run.clone());
    // The pairs of a leader and a follower whose last reply in the leader's term was a rejection.
    let mut rejecting = BTreeSet::new();
    kept.actions.retain(|action| {
        let server = |cluster: &Cluster| cluster.server(action.server()?).cloned();
        let before = server(&cluster);
        // An impossible step is kept, so that the replay reports it.
        let is_silent =
            cluster.act(&run.settings, &Paper, action).is_ok_and(|it| it.sent.is_empty());
        let is_idle = is_silent && before == server(&cluster);
        let Some(before) = before else { return true };
        match action {
            Action::Deliver(Envelope { from, to, message: Message::AppendEntriesReply(reply) })
                if reply.term == before.current_term() =>
            {
                if matches!(reply.outcome, AppendOutcome::Conflict { .. }) {
                    rejecting.insert((*to, *from)) || !is_idle
                } else {
                    rejecting.remove(&(*to, *from));
                    true
                }
            }
            _ => timer_runs(&before, action),
        }
    });
    kept
}

impl fmt::Display for ReplayError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReplayError::Differs(found) => {
                write!(out, "on {}\n{}", found.server, show::values(&found.divergence))
            }
            ReplayError::BadTrace(error) => error.fmt(out),
        }
    }
}

impl std::error::Error for ReplayError {}
