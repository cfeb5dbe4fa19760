//! The commands that a server has accepted: they wait for [admission](crate::decisions::adaptive_window), and enter the log in batches.

use std::collections::VecDeque;
use std::time::Duration;

use raft_core::{Bytes, Index};

use super::Replica;
use super::effect::ReplicaEffect;
use crate::decisions::adaptive_window::Admission;
use crate::decisions::node_stepper::ProposalId;
use crate::threads::lock::Locked as _;
use crate::types::ProposeError;

/// Commands that were proposed together, and are not all applied yet.
#[derive(Clone, Copy, Debug)]
struct Batch {
    last: Index,
    began: Duration,
    /// The unanswered commands in the log at that time, including these.
    in_flight: usize,
    bytes: usize,
}

#[derive(Clone, Debug, Default)]
pub(super) struct CommandQueue {
    waiting: VecDeque<(ProposalId, Bytes)>,
    batches: VecDeque<Batch>,
    /// The bytes of the commands in both.
    pub(super) bytes: usize,
    /// Twice as generous as that of a router, so forwarded commands rarely wait here: their sender could not promise that a
    /// rejection had no effect.
    admission: Admission<2>,
    /// A further limit on the commands in flight, while the state machines of a quorum lag.
    pub(super) quorum_window: Option<usize>,
    /// The time at which commands were last proposed, and the backpressure: the least time until the next ones.
    last_batch: Duration,
    pub(super) delay: Duration,
}

impl CommandQueue {
    pub(super) fn push(&mut self, id: ProposalId, command: Bytes) {
        self.bytes += command.as_slice().len();
        self.waiting.push_back((id, command));
    }

    pub(super) fn waiting(&self) -> usize {
        self.waiting.len()
    }

    /// Removes the command that has waited longest, if it has this id. Returns whether it has.
    pub(super) fn withdraw(&mut self, id: ProposalId) -> bool {
        let oldest = self.waiting.pop_front_if(|(oldest, _)| *oldest == id);
        oldest.inspect(|(_, command)| self.bytes -= command.as_slice().len()).is_some()
    }

    /// Forgets the batches of a leadership that has ended. Their indexes may be used again.
    pub(super) fn forget_batches(&mut self) {
        self.bytes -= self.batches.drain(..).map(|batch| batch.bytes).sum::<usize>();
    }
}

impl Replica {
    /// Returns how many of the waiting commands may be proposed. A server that does not lead redirects them all.
    fn admissible(&self) -> usize {
        let room = match self.pending_transfer {
            Some(_) => 0,
            None if self.leads() => {
                let (in_flight, most) =
                    (self.stepper.unanswered(), self.commands.quorum_window.unwrap_or(usize::MAX));
                self.commands.admission.room(in_flight).min(most.saturating_sub(in_flight))
            }
            None => usize::MAX,
        };
        room.min(self.commands.waiting())
    }

    /// Returns the time at which the commands that backpressure holds may begin.
    pub(super) fn commands_held_until(&self) -> Option<Duration> {
        let CommandQueue { last_batch, delay, .. } = self.commands;
        (!delay.is_zero() && self.admissible() > 0).then(|| last_batch + delay)
    }

    pub(super) fn begin_commands(&mut self, now: Duration) {
        let count = self.admissible();
        if count == 0 {
            return;
        }
        let commands: Vec<_> = self.commands.waiting.drain(..count).collect();
        let bytes = commands.iter().map(|(_, command)| command.as_slice().len()).sum();
        self.metrics.proposed(count);
        match &self.observer {
            None => self.stepper.propose(commands, None),
            Some(observer) => self.stepper.propose(commands, Some(&mut *observer.locked())),
        }
        let (last, in_flight) = (self.stepper.node().log.last_index(), self.stepper.unanswered());
        self.commands.batches.push_back(Batch { last, began: now, in_flight, bytes });
        self.commands.last_batch = now;
        self.unmeasured_bytes += bytes as u64;
        self.after_step(now);
    }

    /// Learns from the latest batch that is now applied.
    pub(super) fn observe_latency(&mut self, now: Duration, applied: Index) {
        let CommandQueue { batches, bytes, admission, .. } = &mut self.commands;
        while let Some(batch) = batches.pop_front_if(|batch| batch.last <= applied) {
            *bytes -= batch.bytes;
            admission.observe(
                batch.in_flight,
                now.saturating_sub(batch.began),
                self.base_latency,
                self.bounds.request_timeout,
            );
        }
    }

    /// Rejects the commands that have waited so long for admission that they could not finish in time.
    pub(super) fn shed_load(&mut self, now: Duration, effects: &mut Vec<ReplicaEffect>) {
        let end = now.saturating_add(self.commands.admission.needed_time());
        while let Some(&(id, _)) = self.commands.waiting.front()
            && self.leads()
            && !self.is_handing_over()
            && self.open.get(id.0).is_some_and(|(deadline, _)| *deadline <= end)
        {
            self.commands.withdraw(id);
            self.open.remove(id.0);
            self.metrics.overloaded();
            effects.push(ReplicaEffect::AnswerProposal(id, Err(ProposeError::Overloaded)));
        }
    }
}
