//! Converts the run of a driver into that of raft-view, which tables and pictures show.

use raft_core::NodeId;
use raft_view::notation::describe_server;
use raft_view::run::{self, Departure, Fate, Message};
use raft_view::server_state::ServerState;

use crate::interface::common_view::server;
use crate::interface::input::Input;
use crate::interface::output::Sent;
use crate::interface::view::View;
use crate::run::{Run, RunStep};

/// Describes a view in the notation of runs.
pub(super) fn describe(id: u64, view: &View) -> String {
    describe_server(&server(id, view, view))
}

impl Run {
    /// Returns each server after some steps: its number, its view, and its view after a restart.
    pub(super) fn views<'r>(
        &'r self,
        steps: &'r [RunStep],
    ) -> impl Iterator<Item = (u64, &'r View, &'r View)> {
        (1..).zip(&self.start).map(move |(id, start)| {
            let last = steps.iter().rfind(|step| step.action.server == id);
            last.map_or((id, start, start), |step| (id, &step.after, &step.restarted))
        })
    }

    /// Returns the run, followed by at most so many steps of its attempt to recover. If the servers are stuck
    /// from the start, the last of these steps is marked.
    pub fn with_attempt(&self, most: usize) -> Run {
        let mut run = self.clone();
        if let Some(stuck) = run.stuck.take() {
            run.steps.extend(stuck.steps.into_iter().take(most));
            let (last, broken) =
                (run.steps.len().checked_sub(1), [stuck.property].into_iter().collect());
            run.violation = run.violation.or(last.map(|last| (last, broken)));
        }
        run
    }

    /// Returns the servers as a page draws them: before the first step, and after each.
    pub fn states(&self) -> Vec<Vec<ServerState>> {
        let after = |steps| self.views(&self.steps[..steps]).map(state).collect();
        (0..=self.steps.len()).map(after).collect()
    }
}

fn state((id, view, restarted): (u64, &View, &View)) -> ServerState {
    let leader = view.leader.filter(|leader| *leader != id);
    let mut details = Vec::from_iter(leader.map(|leader| format!("follows n{leader}")));
    details.extend(view.followers.iter().map(|(id, known)| {
        format!("n{id}: match index {}, next index {}", known.match_index, known.next_index)
    }));
    if !view.commands.is_empty() {
        details.push(format!("has applied {}", view.commands.join(" ")));
    }
    details.extend(view.calls.iter().map(|call| format!("waits for a response from n{}", call.to)));
    let voters = view.snapshot_members.voters.iter().filter(|_| view.snapshot.index > 0);
    details
        .extend(voters.map(|ids| format!("voters of the snapshot: {}", itertools::join(ids, ","))));
    details.extend(view.more.iter().map(|(name, value)| format!("{name}: {value}")));
    details.push(format!("after a restart: {}", describe(id, restarted)));
    ServerState { details, ..ServerState::of(&server(id, view, restarted)) }
}

impl From<&Run> for run::Run {
    fn from(run: &Run) -> run::Run {
        let after = |steps| {
            run.views(&run.steps[..steps])
                .map(|(id, now, restarted)| server(id, now, restarted))
                .collect()
        };
        let mut common = run::Run::new(after(0));
        (common.violation, common.contradicted) = (run.violation, run.contradicted);
        for (place, step) in run.steps.iter().enumerate() {
            let message = delivered(step, &run.steps[..place]);
            common.push(NodeId(step.action.server), step.text(), message, after(place + 1));
        }
        common
    }
}

/// Returns the message that a step receives. It comes from the last step that sent an equal one.
fn delivered(step: &RunStep, before: &[RunStep]) -> Option<Message> {
    let Input::Receive { from, message, answers } = &step.action.input else { return None };
    let is_it = |sent: &Sent| {
        (sent.to, &sent.message, &sent.answers) == (step.action.server, message, answers)
    };
    let sends = |step: &RunStep| step.action.server == *from && step.sent.iter().any(is_it);
    Some(Message {
        from: NodeId(*from),
        text: step.message.as_ref()?.line(),
        fate: Fate::Delivered,
        departure: before.iter().rposition(sends).map(|step| Departure { step, is_copy: false }),
    })
}
