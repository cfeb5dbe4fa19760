//! The layer between raft-core's step function and its environment. It uses no thread, no clock, no
//! file and no socket. It corresponds to `RawNode` in etcd and raft-rs.
//!
//! A [`NodeStepper`] owns the [`Node`]. It passes inputs to the node, and keeps the resulting effects in
//! four queues. The caller empties the queues in any order and at any pace:
//!
//! - [`take_writes`](NodeStepper::take_writes): writes for the disk, as one transaction. The caller then
//!   passes the input [`Input::Durable`];
//! - [`take_sends`](NodeStepper::take_sends): messages that may be sent *now*. A message that confirms a
//!   write is not among them before that write is durable;
//! - [`take_task`](NodeStepper::take_task): the next task of the state machine. The caller then calls
//!   [`answer_applied`](NodeStepper::answer_applied) and passes the input [`Input::Applied`];
//! - [`take_answers`](NodeStepper::take_answers): answers for clients.
//!
//! So a leader sends its entries while its own disk is still writing them, and one transaction
//! contains all writes that arrived meanwhile. No caller can send a message too early, because the
//! stepper enforces this rule, and all callers, in production and in tests, run the node through the
//! stepper.

use std::collections::VecDeque;

use raft_core::{
    Bytes, Effect, HaltReason, Index, Input, LogWrite, Mark, MembershipRefusal, Message, Node,
    NodeId, Pace, Paper, ReadId, ReadRefusal, Rejection, Role, Term, TermAt, TransferRefusal,
    Write, step,
};

pub use super::task::Task;
use crate::types::QueueMap;

/// The caller's id for a command that a client proposed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ProposalId(pub u64);

/// The answer to a client's request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The command was committed and applied. Contains the answer of the state machine.
    Applied(ProposalId, Bytes),
    /// The command was not appended, and will never be. Contains the leader, if this server knows
    /// it.
    NotLeader(ProposalId, Option<NodeId>),
    /// Another entry is committed in place of the command's entry, or in place of an entry before
    /// it. The command will never be applied.
    Superseded(ProposalId),
    /// This server can no longer tell whether the command was or will be applied, or with which answer.
    Unknown(ProposalId),
    /// The read may be served from the current state of the state machine, or from a later one.
    ReadReady(ReadId, Index),
    /// This server cannot serve the read.
    ReadRefused(ReadId, ReadRefusal),
}

/// A node with its queues.
#[derive(Clone, Debug)]
pub struct NodeStepper {
    node: Node,
    effects: Vec<Effect>,
    /// Writes that were issued and not yet taken.
    writes: Vec<Write>,
    /// The mark of the newest issued write.
    issued: Mark,
    /// Messages that wait for a write, in the order in which they were made.
    waiting: Vec<(Mark, NodeId, Message)>,
    sends: Vec<(NodeId, Message)>,
    tasks: VecDeque<(Option<Mark>, Task)>,
    /// Commands whose entries are in this server's log and are not yet committed, by the index of
    /// the entry and with its term.
    proposed: VecDeque<(Index, Term, ProposalId)>,
    /// Commands that are committed and are being applied.
    applying: QueueMap<ProposalId>,
    answers: Vec<Answer>,
    election_timer_reset: bool,
    granted_pre_vote: Option<NodeId>,
    transfer_refusal: Option<TransferRefusal>,
    membership_refusal: Option<MembershipRefusal>,
    rejections: Vec<(NodeId, Rejection)>,
    halted: Option<HaltReason>,
}

/// The contents of the queues of a node stepper.
#[derive(Clone, Debug)]
pub struct Queues<'s> {
    /// Writes that were not taken yet, the newest issued last.
    pub writes: &'s [Write],
    /// Messages that wait for a write.
    pub waiting: &'s [(Mark, NodeId, Message)],
    /// Tasks that were not taken yet, with the write for which each has to wait.
    pub tasks: Vec<(Option<Mark>, &'s Task)>,
}

/// An observer of every step.
pub trait Observe {
    /// Called after each step, with the input, the resulting effects, and the node as it is now.
    fn step(&mut self, input: &Input, effects: &[Effect], node: &Node);
}

impl NodeStepper {
    /// Creates a node stepper around a node that was started from its disk.
    pub fn new(node: Node) -> NodeStepper {
        NodeStepper {
            node,
            effects: Vec::new(),
            writes: Vec::new(),
            issued: Mark::default(),
            waiting: Vec::new(),
            sends: Vec::new(),
            tasks: VecDeque::new(),
            proposed: VecDeque::new(),
            applying: QueueMap::default(),
            answers: Vec::new(),
            election_timer_reset: false,
            granted_pre_vote: None,
            transfer_refusal: None,
            membership_refusal: None,
            rejections: Vec::new(),
            halted: None,
        }
    }

    /// Returns the node, for inspection.
    pub fn node(&self) -> &Node {
        &self.node
    }

    /// Returns the queues, for inspection.
    pub fn queues(&self) -> Queues<'_> {
        Queues {
            writes: &self.writes,
            waiting: &self.waiting,
            tasks: self.tasks.iter().map(|(after, task)| (*after, task)).collect(),
        }
    }

    /// Returns the number of commands that wait for their answer.
    pub fn unanswered(&self) -> usize {
        self.proposed.len() + self.applying.len()
    }

    /// Passes an input to the node and queues the resulting effects. After a halt, inputs have no
    /// effect.
    pub fn input(&mut self, input: Input, observe: Option<&mut dyn Observe>) {
        if self.halted.is_some() {
            return;
        }
        let sender = match &input {
            Input::Receive { from, .. } => *from,
            _ => self.node.id(),
        };
        let kept = observe.as_ref().map(|_| input.clone());
        let mut effects = std::mem::take(&mut self.effects);
        step(&Paper, &mut self.node, input, &mut effects);
        if let (Some(observe), Some(input)) = (observe, kept) {
            observe.step(&input, &effects, &self.node);
        }
        for effect in effects.drain(..) {
            if let Effect::Send { to, message: Message::PreVoteReply(reply), .. } = &effect {
                self.granted_pre_vote = reply.granted.then_some(*to);
            }
            self.execute(effect, sender);
        }
        self.effects = effects;
        self.release();
    }

    /// Makes a leader know as little of a follower's log as after an election. This is the only change of the node
    /// that is not a step: it follows a disk that has gone back, which the model excludes. A lower `match_index`
    /// can only delay commitment.
    pub(crate) fn forget_progress(&mut self, follower: NodeId) {
        if let Role::Leader(leadership) = &mut self.node.role
            && let Some(progress) = leadership.followers.get_mut(&follower)
        {
            (progress.match_index, *progress.pace) = (Index::ZERO, Pace::Probe);
        }
    }

    /// Proposes the commands of clients, in this order.
    pub fn propose(
        &mut self,
        commands: Vec<(ProposalId, Bytes)>,
        observe: Option<&mut dyn Observe>,
    ) {
        let (ids, commands): (Vec<_>, Vec<_>) = commands.into_iter().unzip();
        let accepts = matches!(&self.node.role, Role::Leader(leader) if leader.transfer.is_none());
        if !accepts || self.halted.is_some() {
            let leader = self.transfer_target().or(self.node.known_leader());
            self.answers.extend(ids.into_iter().map(|id| Answer::NotLeader(id, leader)));
            return;
        }
        let (first, term) = (self.node.log.last_index().next(), self.node.current_term);
        let indexes = (first.0..).map(Index);
        self.proposed.extend(indexes.zip(ids).map(|(index, id)| (index, term, id)));
        self.input(Input::Propose { commands }, observe);
    }

    /// Takes the answers of the state machine to consecutive entries, the last of which has index
    /// `index`. The caller must also pass the input [`Input::Applied`].
    pub fn answer_applied(&mut self, index: Index, answers: Vec<Bytes>) {
        let first = (index.0 + 1).saturating_sub(answers.len() as u64);
        for (index, answer) in (first..).zip(answers) {
            if let Some(id) = self.applying.remove(index) {
                self.answers.push(Answer::Applied(id, answer));
            }
        }
    }

    fn execute(&mut self, effect: Effect, sender: NodeId) {
        match effect {
            Effect::Persist { mark, write } => {
                assert!(mark == self.issued.next(), "writes are numbered one by one");
                self.issued = mark;
                match &write.log {
                    Some(LogWrite::Append { first, .. }) => self.answer_truncated(*first),
                    Some(LogWrite::Install(_)) => self.answer_replaced(),
                    Some(LogWrite::Compact(_)) | None => {}
                }
                self.writes.push(write);
            }
            Effect::Send { to, message, after } => match after {
                Some(mark) if mark > self.node.disk.durable => {
                    self.waiting.push((mark, to, message));
                }
                _ => self.sends.push((to, message)),
            },
            Effect::Apply { first, entries } => {
                self.begin_applying(first.plus(entries.len()));
                self.tasks.push_back((None, Task::Apply { first, entries }));
            }
            Effect::Restore { snapshot, after } => {
                self.tasks.push_back((Some(after), Task::Restore(snapshot)));
            }
            Effect::ResetElectionTimer => self.election_timer_reset = true,
            Effect::ReadReady { id, read_index } => {
                self.answers.push(Answer::ReadReady(id, read_index));
            }
            Effect::ReadRefused { id, reason } => {
                self.answers.push(Answer::ReadRefused(id, reason));
            }
            Effect::Rejected(rejection) => self.rejections.push((sender, rejection)),
            Effect::Halt(reason) => self.halted = Some(reason),
            Effect::TransferRefused { reason, .. } => self.transfer_refusal = Some(reason),
            Effect::MembershipRefused { reason } => self.membership_refusal = Some(reason),
            // `propose` has checked before that this server accepts commands.
            Effect::Proposed { .. } | Effect::ProposalRefused { .. } => {}
        }
    }

    /// Marks the commands whose entries are before `end` as being applied: these entries are
    /// committed.
    fn begin_applying(&mut self, end: Index) {
        while let Some((index, _, id)) = self.proposed.pop_front_if(|(index, ..)| *index < end) {
            self.applying.insert(index.0, id);
        }
    }

    /// Answers the commands whose entries were removed when the log was overwritten from `first`
    /// on. So each of them has its answer before its index is used again.
    ///
    /// An entry that is removed from this log may still be in the logs of other servers, and one of
    /// these servers may become leader later and commit it (paper, Figure 8). For example, in a
    /// cluster of five servers, server 1 appends x in term 2 and replicates it to server 2. Server
    /// 3, elected in term 3 by 3, 4 and 5, overwrites x on server 1. Server 2, elected in term 4 by
    /// 2, 4 and 5, commits x after all. So the outcome is unknown, unless the new entry at `first`
    /// is committed. In that case every later leader has the new entry, and no log with the new
    /// entry contains the command's entry (Log Matching).
    fn answer_truncated(&mut self, first: Index) {
        let committed = self.node.commit_index >= first;
        let kept = self.proposed.partition_point(|(index, ..)| *index < first);
        for (index, term, id) in self.proposed.split_off(kept) {
            if self.node.log.term_at(index) == TermAt::Present(term) {
                // The command's entry was appended by this write.
                self.proposed.push_back((index, term, id));
            } else if committed {
                self.answers.push(Answer::Superseded(id));
            } else {
                self.answers.push(Answer::Unknown(id));
            }
        }
    }

    /// Answers all waiting commands after a snapshot has replaced the whole log. The snapshot may
    /// or may not reflect the commands.
    fn answer_replaced(&mut self) {
        let gone = std::mem::take(&mut self.proposed);
        self.answers.extend(gone.into_iter().map(|(.., id)| Answer::Unknown(id)));
    }

    /// Releases the messages whose write is durable.
    fn release(&mut self) {
        let durable = self.node.disk.durable;
        let released = self.waiting.extract_if(.., |(mark, _, _)| *mark <= durable);
        self.sends.extend(released.map(|(_, to, message)| (to, message)));
    }

    /// Returns all writes that were issued and not yet taken, and the mark to report when they are
    /// on the disk. They must be written after all writes that were taken earlier.
    pub fn take_writes(&mut self) -> Option<(Mark, Vec<Write>)> {
        if self.writes.is_empty() {
            return None;
        }
        Some((self.issued, std::mem::take(&mut self.writes)))
    }

    /// Returns the messages that may be sent now, in order.
    pub fn take_sends(&mut self) -> Vec<(NodeId, Message)> {
        std::mem::take(&mut self.sends)
    }

    /// Returns the next task of the state machine, if it may begin. A snapshot may be restored only
    /// after it is the durable base of the log.
    pub fn take_task(&mut self) -> Option<Task> {
        if self.has_task() { self.tasks.pop_front().map(|(_, task)| task) } else { None }
    }

    /// Returns whether [`take_task`](NodeStepper::take_task) has a task to return.
    pub fn has_task(&self) -> bool {
        let durable = self.node.disk.durable;
        self.tasks.front().is_some_and(|(after, _)| after.is_none_or(|mark| mark <= durable))
    }

    /// Drops the tasks whose results a queued restore would overwrite. Their commands are committed, but this server will
    /// never compute their answers.
    pub fn drop_replaced_tasks(&mut self) {
        // The server's own snapshots cover only applied entries, so a base beyond a task is that of a queued restore.
        let base = self.node.log.base().index;
        let is_replaced = |(_, task): &mut (_, Task)| match task {
            Task::Apply { first, .. } => *first <= base,
            Task::Restore(snapshot) => snapshot.last_included_index < base,
        };
        while let Some((_, task)) = self.tasks.pop_front_if(is_replaced) {
            if let Task::Apply { first, entries } = task {
                let waiting =
                    (first.0..).take(entries.len()).filter_map(|it| self.applying.remove(it));
                self.answers.extend(waiting.map(Answer::Unknown));
            }
        }
    }

    /// Puts back the task that was taken last and has not begun.
    pub fn put_back(&mut self, task: Task) {
        self.tasks.push_front((None, task));
    }

    /// Returns the answers for clients.
    pub fn take_answers(&mut self) -> Vec<Answer> {
        std::mem::take(&mut self.answers)
    }

    /// Returns whether the election timer has to be reset, and clears this flag.
    pub fn take_timer_reset(&mut self) -> bool {
        std::mem::take(&mut self.election_timer_reset)
    }

    /// Takes the server to which the latest answer about a pre-vote was a grant.
    pub(crate) fn take_granted_pre_vote(&mut self) -> Option<NodeId> {
        self.granted_pre_vote.take()
    }

    /// Returns the server to which this server is transferring leadership.
    pub fn transfer_target(&self) -> Option<NodeId> {
        match &self.node.role {
            Role::Leader(leadership) => leadership.transfer,
            _ => None,
        }
    }

    /// Returns why leadership is not transferred, if a transfer was refused, and forgets it.
    pub fn take_transfer_refusal(&mut self) -> Option<TransferRefusal> {
        self.transfer_refusal.take()
    }

    /// Returns why the members of the cluster are not replaced, if a change was refused, and forgets it.
    pub fn take_membership_refusal(&mut self) -> Option<MembershipRefusal> {
        self.membership_refusal.take()
    }

    /// Returns the rejections of messages since the last call, each with the sender.
    pub fn take_rejections(&mut self) -> Vec<(NodeId, Rejection)> {
        std::mem::take(&mut self.rejections)
    }

    /// Returns the reason why the node has halted, if it has. The outcome of all unanswered
    /// commands is then unknown.
    pub fn halted(&self) -> Option<HaltReason> {
        self.halted
    }

    /// Returns whether a message in which server `from` claims to lead `term` may reset the
    /// election timer. Such a message has no other effect.
    pub fn heeds_leader(&self, from: NodeId, term: Term) -> bool {
        let known = match self.node.role {
            Role::Follower { leader, .. } => leader,
            Role::PreCandidate { .. } | Role::Candidate { .. } | Role::Leader(_) => None,
        };
        match term.cmp(&self.node.current_term) {
            std::cmp::Ordering::Less => false,
            std::cmp::Ordering::Equal => known.is_none_or(|leader| leader == from),
            std::cmp::Ordering::Greater => true,
        }
    }
}
