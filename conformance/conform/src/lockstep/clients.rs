//! Checks production's responses to clients: a command reported as successful must just have been applied, and a
//! command reported as not executed must not be in the log.

use raft_core::{Bytes, Entry, Index, Node, Payload};
use raft_node_core::ProposeError;
use raft_simulated_store::server::ClientAnswer;

use super::divergence::Divergence;
use super::{Lockstep, Proposed};

/// The field of a wrong answer in a [`Divergence`].
const TOLD: &str = "the command outcome reported to a client";

impl Proposed {
    /// Records a command that has just been proposed to `node`.
    pub(super) fn to(node: &Node, command: Bytes) -> Proposed {
        let proposed = Proposed { term: node.current_term, command, index: None };
        let is_appended = node.log.entries().last().is_some_and(|entry| proposed.is_in(entry));
        Proposed { index: is_appended.then(|| node.log.last_index()), ..proposed }
    }

    /// Returns whether `log`, which starts at index 1, contains this proposal's entry. A server's inputs may come from
    /// different runs of the cluster, so an equal entry at another index belongs to another client.
    fn is_in_log(&self, log: &[Entry]) -> bool {
        let is_place = |index| self.index.is_none_or(|own| own == Index(index));
        (1..).zip(log).any(|(index, entry)| is_place(index) && self.is_in(entry))
    }

    /// Returns whether an entry holds this command and has the same term.
    fn is_in(&self, entry: &Entry) -> bool {
        let holds = matches!(&entry.payload, Payload::Command(held) if *held == self.command);
        holds && entry.term == self.term
    }
}

impl Lockstep<'_> {
    /// Checks answers to clients.
    pub(super) fn check_client_answers(&mut self, told: Vec<ClientAnswer>) {
        for told in told {
            match told {
                // The compared states show whether a transfer was begun, and how it ended.
                ClientAnswer::Transfer(..) | ClientAnswer::MemberChange(..) => {}
                ClientAnswer::Read(reader, result) => {
                    let read = self.clients.reads.remove(&reader);
                    self.last.served[1].extend(read.filter(|_| result.is_ok()));
                }
                ClientAnswer::Proposal(id, result) => {
                    let proposed = self.clients.proposals.remove(&id);
                    match result {
                        Ok(answer) => self.check_success(proposed.as_ref(), &answer),
                        Err(ProposeError::NotLeader { .. } | ProposeError::Superseded) => {
                            self.check_rejection(proposed.as_ref());
                        }
                        Err(_) => {}
                    }
                }
            }
        }
    }

    /// Checks that the state machine has just applied a command, and given this answer.
    fn check_success(&mut self, proposed: Option<&Proposed>, answer: &Bytes) {
        let mut applied = self.last.applied.iter().filter(|(_, given)| given == answer);
        if !applied.any(|(entry, _)| proposed.is_some_and(|proposed| proposed.is_in(entry))) {
            self.wrong_answer = Some(Divergence::of(TOLD, &self.last.applied, proposed));
        }
    }

    /// Checks the answer that a command was not applied and never will be: the command must not be
    /// in the log. Recorded runs are not checked, because a client may have proposed the same
    /// command before.
    fn check_rejection(&mut self, proposed: Option<&Proposed>) {
        let process = self.model.process.as_ref().filter(|_| !self.refinement.is_of_service());
        let Some(process) = process else { return };
        let log = &process.node.log;
        let mut entries = self.refinement.contents(log.snapshot());
        entries.extend(self.refinement.entries(log.entries()));
        if proposed.is_some_and(|proposed| proposed.is_in_log(&entries)) {
            self.wrong_answer =
                Some(Divergence::from_text(TOLD, "is in the log", "reported as not done"));
        }
    }
}
