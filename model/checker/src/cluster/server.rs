//! The state of one server of the model: the node, its disk, its state machine and its outgoing messages. The
//! results of its actions are here too; `execution.rs` does the actions.

use std::collections::VecDeque;
use std::ops::RangeInclusive;

use raft_core::{
    Bytes, Entry, Index, Leadership, Log, Mark, Node, NodeId, PersistentState, ReadId, Role,
    Snapshot, Term, Write,
};
use raft_trace::{ApplyMode, Envelope, Settings};
use raft_view::history::Fact;
use raft_view::protocol::Memory;
use serde::{Deserialize, Serialize};

/// A server, up or down.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Server {
    /// Its id.
    pub id: NodeId,
    /// The durable contents of its disk.
    pub disk: PersistentState,
    /// The entries that its state machine has applied. A real state machine holds only the
    /// resulting state. The model holds the whole list, so that any difference is visible.
    pub state_machine: Vec<Entry>,
    /// The running process; none if the server is down.
    pub process: Option<Process>,
    /// A history variable: the newest vote that this server has sent or counted for itself. It is kept across
    /// crashes until the disk has a later term. Only the properties use it; the node cannot see it.
    pub released_vote: Option<(Term, NodeId)>,
}

/// The volatile state of a server, which a crash loses.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Process {
    /// The node itself.
    pub node: Node,
    /// Writes on their way to the disk, oldest first.
    pub writes: VecDeque<(Mark, Write)>,
    /// Messages that wait for a write, sorted. The network keeps no order, so states that differ
    /// only in the order of sending must be equal.
    pub outbox: Vec<(Mark, Envelope)>,
    /// The tasks of the state machine, oldest first.
    pub apply_queue: VecDeque<ApplyTask>,
    /// The snapshot that is being stored: its last index, and its data.
    pub storing: Option<(Index, Bytes)>,
    /// The state that the protocol keeps beside the node.
    pub memory: Memory,
}

impl Process {
    /// Returns the process of a node that has just started.
    pub(crate) fn of(node: Node) -> Process {
        let (writes, outbox, apply_queue, storing, memory) = Default::default();
        Process { node, writes, outbox, apply_queue, storing, memory }
    }

    /// Returns whether the state machine has a task that does not wait for the disk.
    pub(super) fn can_apply(&self) -> bool {
        self.apply_queue.front().is_some_and(|task| match task {
            ApplyTask::Entry(..) => true,
            ApplyTask::Restore(_, after) => *after <= self.node.disk.durable,
        })
    }
}

/// A task of the state machine.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ApplyTask {
    /// Apply the entry at an index.
    Entry(Index, Entry),
    /// Restore the snapshot, once the write is durable.
    Restore(Snapshot, Mark),
}

/// The results of one action of a server, beside the change of the server.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reaction {
    /// Messages that left the server.
    pub sent: Vec<Envelope>,
    /// Facts that the cluster's history has to record.
    pub facts: Vec<Fact>,
}

/// An event inside an action that the server before and after the action does not show.
#[derive(Clone, Copy, Debug)]
pub enum Event<'a> {
    /// The node has handled an InstallSnapshot.
    SnapshotOffered {
        /// The snapshot of the message.
        snapshot: &'a Snapshot,
        /// The node's commit index before the message.
        commit_before: Index,
        /// The node after the message.
        node: &'a Node,
    },
    /// A message leaves the server.
    MessageLeaves {
        /// The message.
        envelope: &'a Envelope,
        /// The disk at that moment.
        disk: &'a PersistentState,
        /// The process at that moment.
        process: &'a Process,
    },
    /// A message that grants a vote leaves, or a candidate counts its own vote.
    VoteReleased {
        /// The newest vote that was released before; none once the disk has a later term.
        before: Option<(Term, NodeId)>,
        /// The term of this vote.
        term: Term,
        /// The candidate that gets the vote.
        candidate: NodeId,
    },
    /// The state machine is asked to apply an entry that is not its next one, or to go back.
    AppliesOutOfOrder,
    /// The state machine is restored from a snapshot.
    Restores(&'a Snapshot),
    /// The node rejects a message.
    Rejects,
    /// The node halts, or does not start.
    Halts,
    /// The node asks for a new period of its election timer.
    RestartsElectionTimer,
}

/// A receiver of the events inside actions.
pub trait Observer {
    /// Receives an event.
    fn observe(&mut self, event: Event<'_>);
}

/// An observer that ignores all events.
pub struct Unobserved;

impl Observer for Unobserved {
    fn observe(&mut self, _: Event<'_>) {}
}

impl Server {
    /// Returns its node, if it is up.
    pub(crate) fn node(&self) -> Option<&Node> {
        self.process.as_ref().map(|process| &process.node)
    }

    /// Returns its log, or the log on its disk if it is down.
    pub(crate) fn log(&self) -> &Log {
        self.node().map_or(&self.disk.log, |node| &node.log)
    }

    /// Returns its current term, or the term on its disk if it is down.
    pub fn current_term(&self) -> Term {
        self.node().map_or(self.disk.current_term, |node| node.current_term)
    }

    /// Returns whether it is up and leads.
    pub fn is_leader(&self) -> bool {
        self.node().is_some_and(Node::is_leader)
    }

    /// Returns the reads that wait in this server.
    pub fn pending_reads(&self) -> impl Iterator<Item = ReadId> + '_ {
        let leadership = self.node().and_then(leadership);
        leadership.into_iter().flat_map(|leadership| &leadership.reads).map(|read| read.id)
    }

    /// Returns the index of the last entry that its state machine has applied.
    pub(crate) fn applied(&self) -> Index {
        Index(self.state_machine.len() as u64)
    }

    pub(super) fn can_start_snapshot(&self) -> bool {
        let is_idle = self.process.as_ref().is_some_and(|process| process.storing.is_none());
        is_idle && self.applied() > self.log().base().index
    }

    /// Returns the indexes at which a crash can leave the state machine, given the disk after the crash.
    pub(super) fn applied_after_crash(
        &self,
        settings: &Settings,
        disk: &PersistentState,
    ) -> RangeInclusive<u64> {
        let base = disk.log.base().index.0;
        match settings.apply {
            ApplyMode::AtOnce => base..=base,
            ApplyMode::Separate => base..=base.max(self.applied().0),
        }
    }

    /// Brings the server into a canonical form, so that states with the same behaviour are equal: counts marks from
    /// the newest durable write, sorts the outbox, and drops a released vote once the disk has a later term.
    pub fn forget_what_is_settled(&mut self) {
        if self.released_vote.is_some_and(|(term, _)| self.disk.current_term > term) {
            self.released_vote = None;
        }
        let Some(process) = self.process.as_mut() else { return };
        let base = process.node.disk.durable.0;
        let renumber = |mark: &mut Mark| mark.0 = mark.0.saturating_sub(base);
        let disk = &mut process.node.disk;
        renumber(&mut disk.issued);
        renumber(&mut disk.durable);
        disk.unsynced.iter_mut().for_each(|part| renumber(&mut part.mark));
        disk.unsynced_vote.iter_mut().for_each(renumber);
        process.writes.iter_mut().for_each(|(mark, _)| renumber(mark));
        process.outbox.iter_mut().for_each(|(mark, _)| renumber(mark));
        process.outbox.sort_unstable();
        for task in &mut process.apply_queue {
            if let ApplyTask::Restore(_, mark) = task {
                renumber(mark);
            }
        }
    }
}

/// Returns the state that only a leader has.
pub(crate) fn leadership(node: &Node) -> Option<&Leadership> {
    if let Role::Leader(leadership) = &node.role { Some(leadership) } else { None }
}
