//! Replays a model trace on the production node. Start at [`replay`].
//!
//! A server's behaviour depends only on its own state and inputs. A trace is therefore split into the actions of each
//! server, and each server is replayed separately, in a [`Lockstep`] with its model. The trace need not be a run of a
//! whole cluster: a shrunk trace contains only the inputs of the server that diverges.
//!
//! The whole trace is first run on the model alone, so an invalid trace is reported as a [`BadTrace`] and not as a
//! divergence.

use std::collections::BTreeMap;

use raft_checker::cluster::Impossible;
use raft_checker::cluster::server::Server;
use raft_checker::control::Control;
use raft_core::{Bytes, Index, Message, NodeId, Paper, Payload, Snapshot, Term};
use raft_kv_store::command::Command;
use raft_trace::{Action, ClusterTrace, Envelope, Settings};
use raft_view::snapshot_data::{decode, encode};

use super::fault_variant::{
    DivergedIn, FaultVariant, ServerUnderTest, is_batch, is_possible_batch, plainly,
};
use super::server_projection::Projected;
use super::shrink_trace::shrink;
use super::{Found, Progress};
use crate::lockstep::{Lockstep, timer_runs};
use crate::refinement_mapping::Refinement;

/// Selects the tests to run in addition to the comparison after each step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Effort {
    /// Whether to simulate crashes within each step.
    pub crashes: bool,
    /// Whether to also inject disk errors, batch steps, and probe which inputs the servers accept. Ignored unless
    /// `crashes` is set.
    pub rest: bool,
}

/// The budget of steps for re-executing a trace's prefix, which is how a disk error or a batch is tested in a state
/// that cannot be copied. If a trace would exceed the budget, only a sample of those states is tested.
const MAX_REPEATED_STEPS: usize = 50_000;

/// The number of plain steps that take about as long as one step with crashes and failing disks.
const FAULT_STEP_COST: usize = 8;

/// The maximum number of servers in a trace: more than a real cluster has, but few enough to start them all.
const MAX_SERVERS: u64 = 64;

/// The maximum length of a model command in bytes. The limit exists because each command is appended to a value in the
/// key-value store.
const MAX_NAME: usize = 256;

/// Counts of the tests performed while replaying a trace.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct ReplayCounts {
    /// The number of steps replayed, summed over all servers.
    pub steps: u64,
    /// The number of inputs used to probe whether both servers accept and reject the same inputs.
    pub asked: u64,
    /// The number of points within steps at which a crash was simulated.
    pub crash_points: u64,
    /// The number of distinct disk images that those crashes left. A server was restarted from each.
    pub disks: u64,
    /// Disk operations that were made to fail.
    pub faults: u64,
    /// Pairs of steps that were performed as one batch.
    pub batches: u64,
}

/// The reason why a trace cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadTrace {
    /// No server could run with these settings or perform such a step.
    #[error("{0}")]
    Unusable(String),
    /// The model cannot perform a step.
    #[error("step {step} is not possible: {reason}")]
    Impossible {
        /// The step, counted from 1.
        step: usize,
        /// The reason.
        reason: Impossible,
    },
}

/// Replays a model trace on production servers, and compares each server with the model after every step. Steps are
/// also tested with crashes, disk errors and batching. Returns the counts of these tests and the first divergence, if
/// any, with a shrunk trace that reproduces it.
///
/// # Errors
///
/// The model cannot perform the trace.
pub fn replay(
    trace: &ClusterTrace,
    control: &Control,
    progress: &Progress,
) -> Result<(ReplayCounts, Option<Found>), BadTrace> {
    use std::sync::atomic::Ordering::Relaxed;
    let trace = with_model_snapshots(trace)?;
    let refinement =
        if has_service_commands(&trace) { Refinement::of_service() } else { Refinement::default() };
    let effort = Effort { crashes: true, rest: true };
    let mut counts = ReplayCounts::default();
    progress.known.fetch_add(trace.actions.len() as u64, Relaxed);
    for projected in Projected::of(&trace) {
        let before = counts.steps;
        let found = projected.replay(&refinement, effort, control, &mut counts);
        progress.tried.fetch_add(counts.steps - before, Relaxed);
        if let Some(found) = found {
            // If the divergence occurred without faults, shrink without them too, which is much faster.
            let (effort, cost) = match found.variant {
                FaultVariant::Plainly => (Effort::default(), 1),
                _ => (effort, FAULT_STEP_COST),
            };
            let again = |projected: &Projected<'_>| {
                projected.replay(&refinement, effort, control, &mut ReplayCounts::default())
            };
            return Ok((counts, Some(shrink(&projected, found, cost, again))));
        }
    }
    Ok((counts, None))
}

impl<'a> Projected<'a> {
    /// Splits a cluster's trace into the actions of each server.
    pub(super) fn of(trace: &'a ClusterTrace) -> Vec<Projected<'a>> {
        let own = |id| trace.actions.iter().filter(move |action| action.server() == Some(id));
        let ids = (1..=trace.settings.servers).map(NodeId);
        let servers = ids.map(|id| Projected {
            settings: &trace.settings,
            id,
            actions: own(id).cloned().collect(),
        });
        servers.collect()
    }

    /// Replays this server's actions on a production server in lockstep with the model, and returns the first
    /// divergence. Adds the tests performed to `counts`.
    pub(super) fn replay(
        &self,
        refinement: &Refinement,
        effort: Effort,
        control: &Control,
        counts: &mut ReplayCounts,
    ) -> Option<Found> {
        let server = ServerUnderTest { settings: self.settings, refinement, id: self.id };
        let plan: Vec<&Action> = self.actions.iter().collect();
        let booted = server.after(&[], &plan);
        let mut done = 0;
        let outcome = booted.map_err(plainly).and_then(|mut lockstep| {
            while done < self.actions.len() && control.stopped().is_none() {
                self.step(server, &mut lockstep, done, effort, counts)?;
                counts.steps += 1;
                done += 1;
            }
            Ok(())
        });
        outcome.err().map(|(divergence, variant)| {
            let last = done + variant.steps();
            let actions = self.actions[..last.min(self.actions.len())].to_vec();
            let about = format!("what happens to {} until production differs", self.id);
            let trace = ClusterTrace { settings: self.settings.clone(), about, actions };
            Found { divergence, trace, server: self.id, variant }
        })
    }

    /// Replays the action at index `place` and compares the two servers, with the additional tests that `effort`
    /// selects.
    fn step<'w>(
        &self,
        server: ServerUnderTest<'w>,
        lockstep: &mut Lockstep<'w>,
        place: usize,
        effort: Effort,
        counts: &mut ReplayCounts,
    ) -> Result<(), DivergedIn> {
        let (before, action) = (&self.actions[..place], &self.actions[place]);
        if !effort.crashes {
            lockstep.act(action).map_err(plainly)?;
            return lockstep.compare().map_err(plainly);
        }
        let next = self.actions.get(place + 1).filter(|next| {
            is_batch(action, next)
                && is_possible_batch(self.settings, &lockstep.model, [action, *next])
        });
        let mut copy = None;
        if effort.rest {
            let asked = lockstep.accepts();
            counts.asked += asked.map_err(|divergence| (divergence, FaultVariant::Asked))?;
            copy = lockstep.copied().map_err(plainly)?;
        }
        let crashed = server.with_crashes(lockstep, &[action])?;
        counts.crash_points += crashed.moments;
        counts.disks += crashed.disks;
        if !effort.rest {
            return Ok(());
        }
        let copy = copy.as_ref();
        let every = (self.actions.len() * self.actions.len() / MAX_REPEATED_STEPS).max(1);
        let sampled = place.is_multiple_of(every);
        let alike =
            copy.filter(|_| ServerUnderTest::operations(copy, action) == Some(crashed.operations));
        for operation in (0..crashed.operations).filter(|_| sampled || alike.is_some()) {
            counts.faults += 1;
            let lockstep = server.again(alike, before, &[action]).map_err(plainly)?;
            server.with_fault(lockstep, action, operation)?;
        }
        if let Some(next) = next.filter(|_| sampled || copy.is_some()) {
            counts.batches += 1;
            let pair = [action, next];
            let in_batch = |divergence| (divergence, FaultVariant::Batch { steps: 2 });
            let mut lockstep = server.again(copy, before, &pair).map_err(in_batch)?;
            server.with_crashes(&mut lockstep, &pair)?;
        }
        Ok(())
    }
}

/// Returns whether there are commands and all of them are requests of the key-value service.
fn has_service_commands(trace: &ClusterTrace) -> bool {
    let commands = commands(trace);
    !commands.is_empty()
        && commands.iter().all(|command| Command::decode(command.as_slice()).is_ok())
}

/// Returns the commands that are proposed or delivered.
fn commands(trace: &ClusterTrace) -> Vec<&Bytes> {
    let mut commands = Vec::new();
    for action in &trace.actions {
        match action {
            Action::Propose { command, .. } => commands.push(command),
            Action::Deliver(Envelope { message: Message::AppendEntries(request), .. }) => {
                commands.extend(request.entries.iter().filter_map(|entry| match &entry.payload {
                    Payload::Command(command) => Some(command),
                    Payload::Noop | Payload::Membership(_) => None,
                }));
            }
            _ => {}
        }
    }
    commands
}

/// Validates a trace by running it on the model, and returns a copy in which every snapshot has the model's handle. A
/// run recorded from production uses file names as handles, which the model cannot read.
pub(super) fn with_model_snapshots(trace: &ClusterTrace) -> Result<ClusterTrace, BadTrace> {
    check(trace)?;
    let mut trace = trace.clone();
    let settings = trace.settings.clone();
    let ids = (1..=settings.servers).map(NodeId);
    let mut servers: Vec<Server> = ids.map(|id| Server::boot(&settings, &Paper, id)).collect();
    let mut snapshots: BTreeMap<(Index, Term), Bytes> = BTreeMap::new();
    for (place, action) in trace.actions.iter_mut().enumerate() {
        let bad = |reason| BadTrace::Impossible { step: place + 1, reason };
        let unusable = |what| Err(BadTrace::Unusable(format!("step {}: {what}", place + 1)));
        let Some(id) = action.server() else { continue };
        if let Action::Deliver(envelope) = action
            && let Message::InstallSnapshot(offer) = &mut envelope.message
            && !translate(&mut offer.snapshot, &snapshots)
        {
            return unusable("delivers a snapshot whose contents are unknown");
        }
        let server = servers.iter_mut().find(|server| server.id == id);
        let server = server.ok_or_else(|| bad(Impossible::NoSuchServer(id)))?;
        if !timer_runs(server, action) {
            return unusable("fires a timer that does not run in the server's current role");
        }
        server.run(&settings, &Paper, action).map_err(bad)?;
        let log = server.process.as_ref().map_or(&server.disk.log, |process| &process.node.log);
        let base = log.snapshot();
        let position = (base.last_included_index, base.last_included_term);
        snapshots.entry(position).or_insert_with(|| base.handle.clone());
    }
    Ok(trace)
}

/// Replaces the handle of a snapshot by the model's handle, if necessary and if that is known.
/// Returns whether the snapshot then has the model's handle.
fn translate(snapshot: &mut Snapshot, known: &BTreeMap<(Index, Term), Bytes>) -> bool {
    let entries = decode(&snapshot.handle);
    let own = encode(&entries) == snapshot.handle
        && entries.len() as u64 == snapshot.last_included_index.0;
    let position = (snapshot.last_included_index, snapshot.last_included_term);
    if !own && let Some(handle) = known.get(&position) {
        snapshot.handle = handle.clone();
        return true;
    }
    own
}

/// Checks that servers can be set up with these settings, and that all actions can be mapped to
/// production.
fn check(trace: &ClusterTrace) -> Result<(), BadTrace> {
    let Settings { servers, limits, .. } = &trace.settings;
    let bad = |reason: String| Err(BadTrace::Unusable(reason));
    if *servers == 0 || *servers > MAX_SERVERS {
        return bad(format!("the trace has {servers} servers; expected 1 to {MAX_SERVERS}"));
    }
    if limits.batch == 0 || limits.window == 0 || limits.reads == 0 {
        return bad("a limit is 0: batch, window and reads must be at least 1".to_owned());
    }
    let long = commands(trace).into_iter().find(|command| command.as_slice().len() > MAX_NAME);
    if let Some(command) = long.filter(|_| !has_service_commands(trace)) {
        let length = command.as_slice().len();
        return bad(format!(
            "a command of {length} bytes is neither a service request nor a model command (at \
             most {MAX_NAME} bytes)"
        ));
    }
    let is_empty_snapshot = |action: &Action| match action {
        Action::Deliver(Envelope { message: Message::InstallSnapshot(offer), .. }) => {
            offer.snapshot.last_included_index == Index::ZERO
        }
        _ => false,
    };
    match trace.actions.iter().position(is_empty_snapshot) {
        Some(place) => bad(format!("step {}: the snapshot covers no entries", place + 1)),
        None => Ok(()),
    }
}
