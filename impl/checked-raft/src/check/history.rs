//! What the clients of a cluster have seen, and whether it is linearizable.
//!
//! The log gives the order, so nothing has to be searched. A command takes effect at its index, and a query at the index
//! that its server had applied. That order has to keep real time, and a fresh copy has to give the same results in it.

use std::collections::BTreeMap;

use raft_core::{Bytes, Index, NodeId};

use super::application::Given;
use super::diagnosis::Diagnosis;
use super::instance::{Instance, reply};
use super::mismatch::Mismatch;
use super::results::{delivered, wrong_answer, wrong_reply};
use super::shown::Shown;
use super::step::{Checkable, Step, StepOf};
use super::subject::{FRESH_COPY, Subject};

/// What the client of a step knows.
#[derive(Clone, Debug)]
pub(super) enum Seen {
    /// The command has had no effect, and will have none.
    NotDone,
    Unknown,
    /// The command was applied. Its answer may be lost.
    Done(Option<Bytes>),
    Read(Index, Shown),
}

/// The state of a member at the end.
pub(super) struct Final {
    pub(super) server: NodeId,
    pub(super) state: Vec<u8>,
    pub(super) description: Option<String>,
}

#[derive(Debug, Default)]
pub(super) struct History {
    /// By the number of the step.
    pub(super) seen: BTreeMap<usize, Seen>,
    /// The latest index that a call which has ended has seen.
    latest: Index,
    /// That index, when each call began.
    after: BTreeMap<usize, Index>,
}

pub(super) fn wrong(line: String) -> Mismatch {
    Mismatch::new(Diagnosis::Cluster, line)
}

impl History {
    pub(super) fn begin(&mut self, step: usize) {
        self.after.insert(step, self.latest);
    }

    pub(super) fn end(&mut self, step: usize, seen: Seen, given: &Given) -> Result<(), Mismatch> {
        let number = step + 1;
        let index = match &seen {
            Seen::Read(index, _) => *index,
            Seen::Done(_) => indexes(given, step).next().ok_or_else(|| {
                wrong(format!("The command of step {number} was acknowledged, but never applied."))
            })?,
            Seen::NotDone | Seen::Unknown => self.latest,
        };
        let after = self.after[&step];
        if index < after {
            return Err(wrong(format!(
                "Step {number} is stale: it saw index {index}, but an earlier request had already seen {after}."
            )));
        }
        self.latest = self.latest.max(index);
        self.seen.insert(step, seen);
        Ok(())
    }

    /// Gives a fresh copy what the servers were given, and compares all results and the final states with its own.
    pub(super) fn judge<S: Checkable>(
        &self,
        subject: &Subject<S>,
        steps: &[StepOf<S>],
        given: &Given,
        finals: &[Final],
    ) -> Result<(), Mismatch> {
        for step in 0..steps.len() {
            let max = usize::from(!matches!(self.seen.get(&step), Some(Seen::NotDone)));
            if let count = indexes(given, step).count()
                && count > max
            {
                let number = step + 1;
                return Err(wrong(format!(
                    "The command of step {number} was applied {count} times; expected at most {max}."
                )));
            }
        }
        let (mut copy, mut log) = (Instance::fresh(subject, FRESH_COPY)?, Vec::new());
        for (index, (step, entry)) in given {
            let expected = copy.apply_one(entry)?;
            log.push(entry.clone());
            if step.is_some() {
                delivered::<S>(&expected)?;
            }
            for (number, seen) in &self.seen {
                let line = match (&steps[*number], seen) {
                    (Step::Command(_, command), Seen::Done(Some(found)))
                        if *step == Some(*number) =>
                    {
                        wrong_answer::<S>(command, &expected, found)?
                    }
                    (Step::Query(_, query), Seen::Read(at, found)) if at == index => {
                        wrong_reply(subject, &log, query, &reply::<S>(&copy.reader, query)?, found)?
                    }
                    _ => None,
                };
                line.map_or(Ok(()), |line| Err(wrong(line)))?;
            }
        }
        let expected = copy.state()?;
        let Some(Final { server, description, .. }) = finals.iter().find(|it| it.state != expected)
        else {
            return Ok(());
        };
        let mismatch = wrong(format!(
            "The state of {server} differs from a fresh copy that applied the same commands."
        ));
        Err(mismatch.with("At the end", copy.describe().as_deref(), description.as_deref()))
    }
}

/// Returns the indexes at which the command of a step was applied.
fn indexes(given: &Given, step: usize) -> impl Iterator<Item = Index> {
    given.iter().filter(move |(_, (of, _))| *of == Some(step)).map(|(index, _)| *index)
}
