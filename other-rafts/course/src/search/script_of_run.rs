//! Converts a run of the fuzzer or of a search, whose network may duplicate messages, into a script under labrpc's
//! rules.

use raft_driver::{Input, Run, RunStep};

use crate::run::script::{Script, ScriptStep, StepKind};

/// Returns the script that best approximates a run. labrpc never duplicates a message, so each duplicated request is
/// replaced by an extra heartbeat of its sender. The caller must check that the script still fails.
pub(crate) fn script(run: &Run) -> Script {
    // Space the step numbers apart, to leave room for the extra heartbeats.
    let room = run.steps.len() + 1;
    let mut steps: Vec<ScriptStep> = Vec::new();
    let mut calls: Vec<usize> = Vec::new(); // `sent_at` for each step of the run
    for (place, RunStep { action, message, .. }) in run.steps.iter().enumerate() {
        let last_sending = |by: u64| {
            let sends = |it: &RunStep| {
                it.action.server == by && it.sent.iter().any(|it| Some(it) == message.as_ref())
            };
            run.steps[..place].iter().rposition(sends).unwrap_or_default()
        };
        let local = |what| ScriptStep::local((place + 1) * room, index(action.server), what);
        let with_call = |what, peer, message: &str, sent_at| {
            let method = message.split(' ').next().unwrap_or_default().to_owned();
            ScriptStep { peer: index(peer), method, sent_at, nth: room, ..local(what) }
        };
        let mut step = match &action.input {
            Input::Receive { from, message, answers: None } => {
                with_call(StepKind::Request, *from, message, (last_sending(*from) + 1) * room)
            }
            Input::Receive { from, message, .. } => {
                with_call(StepKind::Reply, *from, message, calls[last_sending(*from)])
            }
            Input::Fail { to, message } => {
                with_call(StepKind::Fail, *to, message, (last_sending(action.server) + 1) * room)
            }
            Input::ElectionTimeout => local(StepKind::Timeout),
            Input::Propose { .. } => local(StepKind::Start),
            Input::Restart { .. } => local(StepKind::Crash),
            Input::Snapshot => local(StepKind::Snapshot),
            _ => local(StepKind::Heartbeat),
        };
        while step.what == StepKind::Request
            && steps.iter().any(|it| *it == ScriptStep { n: it.n, ..step.clone() })
        {
            step.sent_at += 1;
            steps.push(ScriptStep::local(step.sent_at, step.peer, StepKind::Heartbeat));
        }
        calls.push(step.sent_at);
        steps.push(step);
    }
    steps.sort_by_key(|step| step.n);
    steps.dedup();
    Script::empty(run.start.len(), 1).with(steps).renumbered()
}

/// Converts a driver's server id, counted from 1, to the lab's, counted from 0.
fn index(server: u64) -> usize {
    usize::try_from(server - 1).expect("there are at most five servers")
}
