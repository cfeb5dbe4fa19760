//! A trace of TLC as a trace of `raftcheck`.

use itertools::Itertools;
use raft_checker::cluster::Cluster;
use raft_checker::scenario::file::MAX_SERVERS;
use raft_core::{LeaderStability, Limits, Paper};
use raft_trace::{Action, ApplyMode, ClusterTrace, DiskMode, Settings};

use crate::error::Error;
use crate::step_mismatch::answer;
use crate::tlc_output::Transcript;
use crate::value::Value;
use crate::{decode, encode};

/// A behaviour of the specification, as far as raft-core follows it.
#[derive(Debug)]
pub struct Counterexample {
    /// Its steps.
    pub trace: ClusterTrace,
    /// Where raft-core does something else than the specification, in words. The trace ends there.
    pub divergence: Option<String>,
}

/// Returns whether a text is output of TLC.
pub fn is_of_tlc(text: &str) -> bool {
    text.lines().any(|line| line.starts_with("TLC2 Version") || line.starts_with("State 1:"))
}

/// Reads the trace in the output of TLC, and compares its servers with raft-core after each step.
///
/// # Errors
///
/// [`Error::Unreadable`] unless it has a trace of `Raft.tla` with servers n1, n2 and so on.
pub fn read(text: &str) -> Result<Counterexample, Error> {
    let transcript = Transcript(text);
    let (servers, events) = (transcript.trace("server")?, transcript.trace("event")?);
    let unreadable = |reason: &str| Error::Unreadable(reason.to_owned());
    let (first, constants) =
        servers.first().zip(events.first()).ok_or_else(|| unreadable("no trace found"))?;
    let settings = settings(first, constants).ok_or_else(|| {
        unreadable("state 1 is not Init with up to 7 servers n1, n2, .., initial members first")
    })?;
    let mut steps = Vec::new();
    for (number, (before, event)) in (2..).zip(servers.iter().zip(&events[1..])) {
        let unknown = || unreadable(&format!("state {number} has an unknown event"));
        steps.push(actions(event, before).ok_or_else(unknown)?);
    }
    let about = format!("TLC: {}", transcript.violation().unwrap_or("a behaviour"));
    let mut trace = ClusterTrace { settings, about, actions: Vec::new() };
    let divergence = follow(&mut trace, &steps, &servers[1..]).err();
    Ok(Counterexample { trace, divergence })
}

fn settings(first: &Value, constants: &Value) -> Option<Settings> {
    let servers = Some(first.fields().count()).filter(|count| *count <= MAX_SERVERS)? as u64;
    let founders = decode::ids(constants, "founders").filter(|all| !all.is_empty())?;
    let limit = |name| usize::try_from(constants.number(name)?).ok();
    let settings = Settings {
        spares: servers.checked_sub(founders.len() as u64)?,
        limits: Limits { batch: limit("batch")?, window: limit("window")?, ..Limits::default() },
        stability: LeaderStability {
            pre_vote: constants.flag("preVote")?,
            check_quorum: constants.flag("checkQuorum")?,
        },
        disk: DiskMode::Atomic,
        apply: ApplyMode::AtOnce,
        ..Settings::of_servers(servers)
    };
    let booted = encode::servers(&Cluster::boot(&settings, &Paper).servers);
    (settings.founders() == founders && booted == *first).then_some(settings)
}

/// Returns the actions of an event. `Tuples.tla` takes a set of idle steps at once.
fn actions(event: &Value, servers: &Value) -> Option<Vec<Action>> {
    let action = |it: &Value| decode::action(it.get("input")?, servers.get(it.text("server")?)?);
    match event {
        Value::Set(events) => events.iter().map(action).collect(),
        event => Some(vec![action(event)?]),
    }
}

/// Adds the steps to a trace until raft-core differs from the servers after one of them.
fn follow(
    trace: &mut ClusterTrace,
    steps: &[Vec<Action>],
    servers: &[Value],
) -> Result<(), String> {
    let mut cluster = Cluster::boot(&trace.settings, &Paper);
    let mut to_come = steps.iter().flatten().counts();
    for (number, (actions, expected)) in (2..).zip(steps.iter().zip(servers)) {
        for action in actions {
            to_come.entry(action).and_modify(|count| *count -= 1);
            // In a trace, a delivery takes the message off the network.
            let repeat = match action {
                Action::Deliver(it) if to_come[action] > 0 => Some(Action::Duplicate(it.clone())),
                _ => None,
            };
            for action in repeat.into_iter().chain([action.clone()]) {
                cluster.act(&trace.settings, &Paper, &action).map_err(|reason| {
                    format!("raft-core cannot take the step to state {number} of TLC: {reason}")
                })?;
                trace.actions.push(action);
            }
        }
        for (name, code) in encode::servers(&cluster.servers).fields() {
            let spec = expected.get(name).unwrap_or(expected);
            if spec != code {
                let (code, spec) = (answer(code), answer(spec));
                return Err(format!(
                    "{name} in state {number} of TLC\n  raft-core  {code}\n  Raft.tla   {spec}"
                ));
            }
        }
    }
    Ok(())
}
