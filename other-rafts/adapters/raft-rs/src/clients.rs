//! The proposals and reads that wait at a server.

use raft::{ReadState, prelude::Entry};
use raft_driver::{HostOutput, Output};

/// A command that a leader has appended.
struct Proposal {
    command: String,
    index: u64,
    term: u64,
}

#[derive(Default)]
pub(crate) struct Clients {
    proposals: Vec<Proposal>,
    /// The reads that have their index, and wait until it is applied.
    reads: Vec<ReadState>,
    outcomes: HostOutput,
}

impl Clients {
    pub(crate) fn accept(&mut self, command: &str, index: u64, term: u64) {
        self.proposals.push(Proposal { command: command.into(), index, term });
    }

    pub(crate) fn refuse(&mut self, command: &str) {
        self.outcomes.refused.push(command.into());
    }

    /// Ends the proposals at the index of an entry. Its term tells whether it is theirs.
    pub(crate) fn note_applied(&mut self, entry: &Entry) {
        let HostOutput { done, refused, .. } = &mut self.outcomes;
        for it in self.proposals.extract_if(.., |it| it.index == entry.index) {
            if it.term == entry.term { done.push(it.command) } else { refused.push(it.command) }
        }
    }

    /// Ends the proposals that a snapshot up to this index may or may not contain.
    pub(crate) fn skip_to(&mut self, index: u64) {
        let covered = self.proposals.extract_if(.., |it| it.index <= index);
        self.outcomes.unknown.extend(covered.map(|it| it.command));
    }

    pub(crate) fn take_outcomes(&mut self) -> HostOutput {
        std::mem::take(&mut self.outcomes)
    }

    pub(crate) fn confirm_reads(&mut self, reads: Vec<ReadState>) {
        self.reads.extend(reads);
    }

    pub(crate) fn answer_reads(&mut self, applied: u64, out: &mut Output) {
        for read in self.reads.extract_if(.., |read| read.index <= applied) {
            out.answer_read(read.request_ctx.try_into().map_or(0, u64::from_be_bytes), read.index);
        }
    }
}
