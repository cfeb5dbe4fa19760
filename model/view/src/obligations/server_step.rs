//! One step of one server, with all that is needed to judge it. `specs/proof/Raft/Server.lean` has the same data.

use std::borrow::Cow;

use raft_core::{
    Entry, Index, LogPosition, Membership, NodeId, PendingRead, ReadId, ReadRound, Term,
};

use super::whole_log::up_to;
use crate::view::View;

/// All that a server has in its memory: its view, and what a view does not show.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct State<'s> {
    /// Its view. The log is [whole](crate::LogView::whole).
    pub view: View<'s>,
    /// The index up to which a snapshot has replaced the log.
    pub snapshot: Index,
    /// The entries that it has handed to its state machine, one by one or as a snapshot.
    pub machine: &'s [Entry],
    /// While it is a candidate, the votes that it has counted.
    pub votes: Vec<NodeId>,
    /// While it leads, the newest round of reads that it may have sent.
    pub round: ReadRound,
    /// While it leads, the reads that wait.
    pub reads: Vec<PendingRead>,
}

impl<'s> State<'s> {
    /// Returns a server that has nothing but its view.
    #[inline]
    pub fn new(view: View<'s>) -> State<'s> {
        let (snapshot, round) = (Index(0), ReadRound(0));
        State { view, snapshot, machine: &[], votes: Vec::new(), round, reads: Vec::new() }
    }

    /// Returns its whole log.
    #[inline]
    pub fn log(&self) -> &[Entry] {
        &self.view.log.entries
    }

    /// Returns the entries that it takes for committed.
    #[inline]
    pub fn committed(&self) -> &[Entry] {
        up_to(self.log(), self.view.commit)
    }

    /// Returns the part that belongs on its disk.
    #[inline]
    pub fn stored(&self) -> Stored<'_> {
        let View { term, voted_for, .. } = self.view;
        Stored { term, voted_for, log: self.log(), snapshot: self.snapshot }
    }
}

/// The persistent state of Figure 2.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stored<'s> {
    /// The current term.
    pub term: Term,
    /// The vote in that term.
    pub voted_for: Option<NodeId>,
    /// The whole log.
    pub log: &'s [Entry],
    /// The index up to which a snapshot has replaced the log.
    pub snapshot: Index,
}

/// AppendEntries or InstallSnapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Offer<'s> {
    /// What it stands for: the sender's whole log, up to the last entry that the request covers.
    pub log: Cow<'s, [Entry]>,
    /// The commit index that it names; for a snapshot, its last index.
    pub commit: Index,
    /// The round of reads that it carries.
    pub round: ReadRound,
}

/// The content of a message on which safety rests. All others, such as pre-votes, oblige nobody.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Body<'s> {
    /// A request for votes, with the end of the candidate's log.
    RequestVote(LogPosition),
    /// A vote for a candidate.
    Vote(NodeId),
    /// A leader's request.
    Offer(Offer<'s>),
    /// The answer to an offer. A refusal that accepts the leader's term acknowledges index 0.
    Ack(Index, ReadRound),
}

/// A message that a step sends.
#[derive(Clone, Debug)]
pub struct Outgoing<'s> {
    /// The term that it carries.
    pub term: Term,
    /// Its content.
    pub body: Body<'s>,
    /// How many more writes have to be durable before it leaves.
    pub waits: usize,
}

/// What causes a step.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Cause<'s> {
    /// A message with its sender and its term.
    Receive(NodeId, Term, Body<'s>),
    /// A client's read.
    Read(ReadId),
    /// A timeout, a proposal, a durable write, any other message, or no reason at all.
    Other,
}

/// One step of one server.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ServerStep<'s> {
    /// The configuration that is in force until a log names another.
    pub founders: &'s Membership,
    /// The server before the step.
    pub before: &'s State<'s>,
    /// The server after the step.
    pub after: &'s State<'s>,
    /// The cause of the step.
    pub cause: Cause<'s>,
    /// What a crash can leave before the step: the durable state, then the state after each write in flight.
    pub disk: &'s [Stored<'s>],
    /// How many entries of its [`machine`](State::machine) the state machine has applied.
    pub applied: Index,
    /// The new content of its disk, which becomes durable later, or never.
    pub write: Option<Stored<'s>>,
    /// The messages that it sends.
    pub sends: &'s [Outgoing<'s>],
    /// The reads that it answers from its state machine.
    pub serves: &'s [ReadId],
}

impl<'s> ServerStep<'s> {
    /// Returns a step that has no cause, no disk and no effects.
    #[inline]
    pub fn new(
        founders: &'s Membership,
        before: &'s State<'s>,
        after: &'s State<'s>,
    ) -> ServerStep<'s> {
        ServerStep {
            founders,
            before,
            after,
            cause: Cause::Other,
            disk: &[],
            applied: before.view.applied,
            write: None,
            sends: &[],
            serves: &[],
        }
    }
}
