//! The production server as an engine for the runs of a property test.

use std::collections::BTreeSet;
use std::fmt;

use raft_checker::cluster::Cluster;
use raft_checker::control::Control;
use raft_core::{AppendOutcome, Message, Paper};
use raft_trace::{Action, ClusterTrace, Envelope};

use crate::Found;
use crate::lockstep::timer_runs;
use crate::refinement_mapping::Refinement;
use crate::server_projection::Projected;
use crate::show;
use crate::trace::{BadTrace, Effort, ReplayCounts, with_model_snapshots};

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
/// their messages must be those of the model. This is the argument of raft-proptest's `Runs::replay_on`.
///
/// Two kinds of step that the model ignores are left out. One is the timer of another role, which production does not
/// have. The other is a late rejection of entries that follows another: after five, a production leader suspects that its
/// follower has lost data, and checks that with a round of heartbeats.
///
/// # Errors
///
/// The first difference of the first server that has one.
pub fn production_node(run: &ClusterTrace) -> Result<(), ReplayError> {
    let run = with_model_snapshots(&without_idle_steps(run)).map_err(ReplayError::BadTrace)?;
    let (refinement, control) = (Refinement::default(), Control::default());
    let found = Projected::of(&run).iter().find_map(|server| {
        server.replay(&refinement, Effort::default(), &control, &mut ReplayCounts::default())
    });
    found.map_or(Ok(()), |it| Err(ReplayError::Differs(Box::new(it))))
}

fn without_idle_steps(run: &ClusterTrace) -> ClusterTrace {
    let (mut cluster, mut kept) = (Cluster::boot(&run.settings, &Paper), run.clone());
    // The pairs of a leader and a follower whose last reply in the leader's term was a rejection.
    let mut rejecting = BTreeSet::new();
    kept.actions.retain(|action| {
        let server = |cluster: &Cluster| cluster.server(action.server()?).cloned();
        let before = server(&cluster);
        // The replay explains an impossible step.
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
