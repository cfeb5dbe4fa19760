//! A driver's run in the forms from which raft-checker makes tables and pictures.

use std::collections::BTreeSet;

use raft_checker::cluster::server::Server;
use raft_checker::notation::describe_server;
use raft_checker::server_state::ServerState;
use raft_checker::story::{Departure, Fate, Message, Step, Story};
use raft_core::NodeId;

use crate::input::Input;
use crate::output::Sent;
use crate::paper;
use crate::run::{Run, RunStep};
use crate::view::{Role, View};

/// Returns a server that is only shown. What it has on its disk matters if it has stopped.
fn server(id: u64, now: &View, restarted: &View) -> Server {
    paper::server(id, &BTreeSet::from([NodeId(id)]), now, restarted, None)
}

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
    details.extend(view.calls.iter().map(|call| format!("waits for an answer of n{}", call.to)));
    details.extend(view.more.iter().map(|(name, value)| format!("{name}: {value}")));
    details.push(format!("after a restart: {}", describe(id, restarted)));
    let state = ServerState::of(&server(id, view, restarted));
    let role = if view.role == Role::Learner { "learner" } else { state.role };
    ServerState { role, details, ..state }
}

impl From<&Run> for Story {
    fn from(run: &Run) -> Story {
        let after = |steps| {
            let views = run.views(&run.steps[..steps]);
            views.map(|(id, now, restarted)| server(id, now, restarted)).collect()
        };
        let steps = run.steps.iter().enumerate().map(|(place, step)| Step {
            server: NodeId(step.action.server),
            text: step.text(),
            message: delivered(step, &run.steps[..place]),
            after: after(place + 1),
        });
        Story {
            start: after(0),
            steps: steps.collect(),
            violation: run.violation,
            contradicted: run.contradicted,
        }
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
