//! Checks the replies that clients received against the entries that the servers commit and apply.

use std::sync::Arc;

use itertools::Itertools as _;
use raft_core::{Entry, Payload};
use raft_driver::{HostOutput, View};

use crate::breach::{Breach, Check};
use crate::fuzz_target::ProtocolError;

/// The proposals of one command.
#[derive(Clone, Default)]
struct Proposals {
    command: Arc<str>,
    /// The number of proposals that were not refused.
    standing: usize,
    /// The number of proposals without an outcome.
    open: usize,
    is_done: bool,
    is_applied: bool,
}

/// The status of every proposed command. Tracked only if the driver reports the outcomes of proposals.
#[derive(Clone, Default)]
pub(crate) struct Clients(Vec<Proposals>);

fn has<'e>(entries: impl IntoIterator<Item = &'e Entry>, command: &str) -> bool {
    let is_it = |it: &Entry| matches!(&it.payload, Payload::Command(it) if it.as_slice() == command.as_bytes());
    entries.into_iter().any(is_it)
}

impl Clients {
    pub(crate) fn propose(&mut self, command: &str) {
        let first = Proposals { standing: 1, open: 1, ..Proposals::default() };
        match self.of(command) {
            Some(known) => (known.standing, known.open) = (known.standing + 1, known.open + 1),
            None => self.0.push(Proposals { command: command.into(), ..first }),
        }
    }

    /// Records an outcome. Fails if the command was never proposed, or if it has no open proposal and `may_repeat` is false.
    pub(crate) fn end(&mut self, command: &str, may_repeat: bool) -> Result<(), ProtocolError> {
        let known =
            self.of(command).ok_or_else(|| ProtocolError::NotProposed(command.to_owned()))?;
        if known.open == 0 && !may_repeat {
            return Err(ProtocolError::EndedBefore(command.to_owned()));
        }
        known.open = known.open.saturating_sub(1);
        Ok(())
    }

    fn of(&mut self, command: &str) -> Option<&mut Proposals> {
        self.0.iter_mut().find(|it| *it.command == *command)
    }

    /// Records the commands that a server has applied, and those that it has acknowledged or refused to its clients.
    pub(crate) fn record(&mut self, view: &View, host: &HostOutput) {
        for it in &mut self.0 {
            let count = |list: &[String]| list.iter().filter(|name| **name == *it.command).count();
            it.is_applied |= count(&view.commands) > 0;
            it.is_done |= count(&host.done) > 0;
            it.standing = it.standing.saturating_sub(count(&host.refused));
        }
    }

    /// Returns the acknowledged commands that are neither applied nor committed.
    fn promised<'c>(&'c self, decided: &'c [Entry]) -> impl Iterator<Item = &'c str> {
        let done = self.0.iter().filter(|it| it.is_done && !it.is_applied);
        done.map(|it| &*it.command).filter(move |command| !has(decided, command))
    }

    /// Checks the commands that a server has just acknowledged.
    pub(crate) fn done_is_committed(
        &self,
        server: u64,
        host: &HostOutput,
        decided: &[Entry],
    ) -> Result<(), Breach> {
        let Some(command) = self.promised(decided).find(|it| host.done.iter().any(|own| own == it))
        else {
            return Ok(());
        };
        let detail = format!(
            "n{server} acknowledges {command} to its client, but the command is not committed."
        );
        Err(Breach::new(Check::DoneIsCommitted, detail))
    }

    pub(crate) fn done_is_never_lost(
        &self,
        decided: &[Entry],
        logs: &[&[Entry]],
    ) -> Result<(), Breach> {
        let is_lost = |command: &&str| !logs.iter().any(|log| has(*log, command));
        let Some(command) = self.promised(decided).find(is_lost) else { return Ok(()) };
        let detail = format!("{command} was acknowledged to a client, but no server has it.");
        Err(Breach::new(Check::DoneIsNeverLost, detail))
    }

    pub(crate) fn refused_is_never_applied(&self) -> Result<(), Breach> {
        let Some(it) = self.0.iter().find(|it| it.standing == 0 && it.is_applied) else {
            return Ok(());
        };
        let detail = format!(
            "A client was told that {} was refused, but the command is applied.",
            it.command
        );
        Err(Breach::new(Check::RefusedIsNeverApplied, detail))
    }
}

pub(crate) fn retry_counts_once(server: u64, view: &View) -> Result<(), Breach> {
    let Some(command) = view.commands.iter().duplicates().next() else { return Ok(()) };
    let detail = format!("n{server} has applied {command} twice: [{}].", view.commands.join(" "));
    Err(Breach::new(Check::RetryCountsOnce, detail))
}
