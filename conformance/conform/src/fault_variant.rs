//! Runs a step on the production server under different conditions: with crashes, with disk errors, or in a batch with
//! other steps.

use std::fmt;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};

use raft_checker::cluster::server::Server;
use raft_core::{Message, NodeId, Paper};
use raft_trace::{Action, Settings};

use super::crash_states::{self, Allowed};
use crate::lockstep::{Divergence, Lockstep, one_by_one, timer_runs};
use crate::refinement_mapping::Refinement;
use raft_simulated_store::disk::Fault;

/// The condition under which a step diverged from the model.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FaultVariant {
    /// Without crash, fault or batch.
    #[default]
    Plainly,
    /// Before the step, copies of both servers were probed for the inputs that they accept.
    Asked,
    /// A power loss, or a kill of the process, was simulated inside the step.
    Crash {
        /// The disk operation before which the crash happened, counted from 1. `of + 1` stands for
        /// a crash after all operations.
        before: usize,
        /// The number of disk operations in the step.
        of: u64,
    },
    /// A disk operation failed.
    Fault {
        /// The number of the operation, counted from 1.
        operation: u64,
    },
    /// The last steps were given to production as one batch.
    Batch {
        /// The number of steps.
        steps: usize,
    },
    /// The last steps were given to production as one batch, and a crash was simulated inside it.
    BatchCrash {
        /// The number of steps.
        steps: usize,
        /// The disk operation before which the crash happened, counted from 1. `of + 1` stands for
        /// a crash after all operations.
        before: usize,
        /// The number of disk operations in the batch.
        of: u64,
    },
    /// The state before the last step was reached on another path than the shortest.
    SecondWay,
}

impl FaultVariant {
    /// Returns how many steps at the end of the trace were involved in the divergence.
    pub fn steps(self) -> usize {
        match self {
            FaultVariant::Batch { steps } | FaultVariant::BatchCrash { steps, .. } => steps,
            _ => 1,
        }
    }
}

impl fmt::Display for FaultVariant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FaultVariant::Plainly => write!(f, "after the step"),
            FaultVariant::Asked => write!(f, "before the step, when probed for accepted inputs"),
            FaultVariant::Crash { before, of } if *before as u64 > *of => {
                write!(f, "after a crash at the end of the step")
            }
            FaultVariant::Crash { before, of } => {
                write!(f, "after a crash before disk operation {before} of {of}")
            }
            FaultVariant::Fault { operation } => {
                write!(f, "when disk operation {operation} of the step fails")
            }
            FaultVariant::Batch { steps } => write!(f, "after the last {steps} as one batch"),
            FaultVariant::BatchCrash { steps, before, of } if *before as u64 > *of => {
                write!(f, "after the last {steps} as one batch, and a crash at its end")
            }
            FaultVariant::BatchCrash { steps, before, of } => write!(
                f,
                "after the last {steps} as one batch, and a crash before operation {before} of {of}"
            ),
            FaultVariant::SecondWay => {
                write!(f, "after reaching a state by a path other than the shortest")
            }
        }
    }
}

/// A divergence, and the condition under which it occurred.
pub(super) type DivergedIn = (Divergence, FaultVariant);

pub(super) fn plainly(divergence: Divergence) -> DivergedIn {
    (divergence, FaultVariant::Plainly)
}

/// Returns a hash that is the same in every run, for making pseudo-random choices reproducibly.
pub(super) fn stable_hash(of: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(of)
}

/// A server's id, with the settings and the refinement mapping needed to start it in lockstep with its model.
#[derive(Clone, Copy)]
pub(super) struct ServerUnderTest<'a> {
    pub(super) settings: &'a Settings,
    pub(super) refinement: &'a Refinement,
    pub(super) id: NodeId,
}

/// The results of the crashes inside a step.
#[derive(Default)]
pub(super) struct Crashed {
    /// The number of disk operations in the step.
    pub(super) operations: u64,
    /// The number of points at which a crash was simulated.
    pub(super) moments: u64,
    /// The number of distinct disk images that those crashes left. A server was restarted from each.
    pub(super) disks: u64,
}

impl<'a> ServerUnderTest<'a> {
    /// Starts both servers and performs some actions on them. `next` are the actions that will
    /// follow.
    pub(super) fn after(
        &self,
        actions: &[Action],
        next: &[&Action],
    ) -> Result<Lockstep<'a>, Divergence> {
        let plan: Vec<&Action> = actions.iter().chain(next.iter().copied()).collect();
        let mut lockstep = Lockstep::boot(self.settings, self.refinement, self.id, &plan)?;
        for action in actions {
            lockstep.act(action)?;
        }
        Ok(lockstep)
    }

    /// Returns a fresh lockstep pair in the state after `actions`. Copies `at_state` if possible. If there is no copy,
    /// or `next` needs the real key-value store, starts new servers and replays `actions`.
    pub(super) fn again(
        &self,
        at_state: Option<&Lockstep<'a>>,
        actions: &[Action],
        next: &[&Action],
    ) -> Result<Lockstep<'a>, Divergence> {
        match at_state {
            Some(at_state) if !next.iter().any(|action| needs_store(action)) => {
                at_state.copied()?.map_or_else(|| self.after(actions, next), Ok)
            }
            _ => self.after(actions, next),
        }
    }

    /// Performs a step, or several as one batch, and compares. Then simulates crashes before each
    /// disk operation inside, and after the last one.
    pub(super) fn with_crashes(
        &self,
        lockstep: &mut Lockstep<'a>,
        actions: &[&Action],
    ) -> Result<Crashed, DivergedIn> {
        let batch = FaultVariant::Batch { steps: actions.len() };
        let variant = if actions.len() > 1 { batch } else { FaultVariant::Plainly };
        let differs = |divergence| (divergence, variant);
        let before = lockstep.model.clone();
        let disk = lockstep.disk.clone();
        let earlier = disk.moment();
        disk.record();
        let outcome = lockstep.act_together(actions);
        let mut moments = disk.recorded();
        outcome.map_err(differs)?;
        lockstep.compare().map_err(differs)?;
        let of = moments.len() as u64;
        if of == 0 {
            return Ok(Crashed::default());
        }
        moments.push(disk.moment());
        let allowed = Allowed::during(self.settings, self.refinement, &before, actions);
        let seed = stable_hash((&before, actions));
        let tried = crash_states::try_all(&allowed, &lockstep.setup, &earlier, &moments, seed);
        let disks = tried.map_err(|(place, divergence)| {
            let (before, steps) = (place + 1, actions.len());
            let crash = FaultVariant::Crash { before, of };
            let in_batch = FaultVariant::BatchCrash { steps, before, of };
            (divergence, if steps > 1 { in_batch } else { crash })
        })?;
        Ok(Crashed { operations: of, moments: of + 1, disks })
    }

    /// Performs a step in which one disk operation fails. If the node stops, its disk must be in a state that a crash
    /// may leave. If it continues, it must match the model as if nothing had failed.
    pub(super) fn with_fault(
        &self,
        mut lockstep: Lockstep<'a>,
        action: &Action,
        operation: u64,
    ) -> Result<(), DivergedIn> {
        let fault = FaultVariant::Fault { operation: operation + 1 };
        let before = lockstep.model.clone();
        let disk = lockstep.disk.clone();
        let earlier = disk.moment();
        disk.fail(Some(Fault::Once(operation)));
        let outcome = lockstep.act(action);
        disk.fail(None);
        if outcome.is_ok() {
            return lockstep.compare().map_err(|divergence| (divergence, fault));
        }
        let allowed = Allowed::during(self.settings, self.refinement, &before, &[action]);
        let seed = stable_hash((&before, action, operation));
        let tried =
            crash_states::try_all(&allowed, &lockstep.setup, &earlier, &[disk.moment()], seed);
        tried.map(drop).map_err(|(_, divergence)| (divergence, fault))
    }

    /// Returns the number of disk operations that a step takes on a copy.
    pub(super) fn operations(copy: Option<&Lockstep<'a>>, action: &Action) -> Option<u64> {
        let mut copy = copy?.fork().ok()??;
        let disk = copy.disk.clone();
        let earlier = disk.operations();
        copy.act(action).ok()?;
        Some(disk.operations() - earlier)
    }
}

/// Returns whether an action reads or changes the state machine's files.
fn needs_store(action: &Action) -> bool {
    match action {
        Action::StartSnapshot { .. }
        | Action::FinishSnapshot { .. }
        | Action::Crash { .. }
        | Action::Restart { .. } => true,
        Action::Deliver(envelope) => matches!(envelope.message, Message::InstallSnapshot(_)),
        _ => false,
    }
}

/// Returns whether the model can take actions as one batch, given that it can take them one after the other.
///
/// No disk write completes within a batch. A server that becomes a candidate during the batch therefore cannot count
/// its own vote yet, and cannot send heartbeats as a leader.
pub(super) fn is_possible_batch<'a>(
    settings: &Settings,
    server: &Server,
    actions: impl IntoIterator<Item = &'a Action>,
) -> bool {
    let (settings, mut server) = (one_by_one(settings), server.clone());
    actions
        .into_iter()
        .all(|it| timer_runs(&server, it) && server.run(&settings, &Paper, it).is_ok())
}

/// Returns whether production could get both actions from its inboxes at once, in this order:
/// reports of the disk and the state machine, messages, commands, reads, timers. Two actions of the
/// same kind are a batch only if they are messages. Several commands, for example, are one input of
/// production and several of the model.
pub(super) fn is_batch(first: &Action, second: &Action) -> bool {
    let rank = |action: &Action| match action {
        Action::Sync { .. } | Action::Apply { .. } => Some(0),
        Action::Deliver(_) => Some(1),
        Action::Propose { .. } => Some(2),
        Action::Read { .. } => Some(3),
        Action::ElectionTimeout { .. } | Action::Heartbeat { .. } => Some(4),
        _ => None,
    };
    let both = rank(first).zip(rank(second));
    both.is_some_and(|(first, second)| first < second || (first, second) == (1, 1))
}
