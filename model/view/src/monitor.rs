//! The properties in incremental form, as a runtime monitor for long runs: simulations, and logs of real servers.
//!
//! The [definitions](crate::properties) read whole logs after every step, which takes too long there. The monitor
//! looks only at what a step has changed. A test compares the two forms on the same runs.
//!
//! | property | incremental form |
//! | --- | --- |
//! | Election Safety | each term is won once |
//! | Leader Append-Only | a leader writes only behind its last entry, and keeps that one |
//! | Log Matching | an index and a term have one entry, and one term before it; prefixes follow by induction |
//! | Leader Completeness | a leader has the last entry that was committed before its term, and so all earlier ones |
//! | State Machine Safety | servers commit one term at an index, and so one entry |
//! | committed on a majority | a majority has the last committed entry, and so all earlier ones |
//!
//! The last three rest on Log Matching. Own-term commit and monotonic read no log, so their definitions are used.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::BuildHasher as _;

use itertools::Itertools as _;
use raft_core::{Effect, Index, LogPosition, LogWrite, Membership, NodeId, Term, TermAt, Write};
use rustc_hash::{FxBuildHasher, FxHashMap};

use crate::properties::{Property, monotonic, own_term_commit};
use crate::view::View;

/// A property that a step has broken.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Broken {
    /// The property.
    pub property: Property,
    /// What is wrong, in words.
    pub detail: String,
}

/// Fails with a property that a step has broken.
///
/// # Errors
///
/// Always.
pub fn broken(property: Property, detail: String) -> Result<(), Broken> {
    Err(Broken { property, detail })
}

/// The entry that leaders have committed at an index.
#[derive(Clone, Copy, Debug)]
struct Committed {
    /// The term of the entry.
    term: Term,
    /// The lowest term in which a leader committed it. It never decreases along the log.
    committed_in: Term,
}

/// What a run has shown so far. Each check fails with the property that is [`Broken`].
#[derive(Debug, Default)]
pub struct Monitor {
    /// Whether the cluster ran before the monitor began.
    resumed: bool,
    /// For each index and term, a hash of the entry and of the term before it.
    written: FxHashMap<LogPosition, u64>,
    committed: BTreeMap<Index, Committed>,
    won: BTreeMap<Term, NodeId>,
}

#[expect(clippy::missing_errors_doc, reason = "the type says it for all checks")]
impl Monitor {
    /// Returns a monitor for a cluster that has run before. See [`assume`](Monitor::assume).
    pub fn resumed() -> Monitor {
        Monitor { resumed: true, ..Monitor::default() }
    }

    /// Returns the number of elections that were won.
    pub fn elections(&self) -> usize {
        self.won.len()
    }

    /// Returns the highest index that was committed.
    pub fn committed(&self) -> Index {
        self.committed.last_key_value().map_or(Index::ZERO, |(last, _)| *last)
    }

    /// Records as committed what a server had applied before the monitor began. Each entry was committed in its own
    /// term at the earliest. A contradiction shows in the next [`check_commit`](Monitor::check_commit).
    pub fn assume(&mut self, server: &View<'_>) {
        for index in (server.log.base.index.0.max(1)..=server.applied.0).map(Index) {
            if let TermAt::Present(term) = server.log.term_at(index) {
                let _ = self.decide(LogPosition { term, index }, term);
            }
        }
    }

    /// Checks a step of one server. Its [outline](View::outline) is enough for `before`. `written` is the first index
    /// that the step has written, if it has written entries.
    ///
    /// After a commitment, the caller [checks the leaders](Monitor::check_leader) of later terms and
    /// [the disks](Monitor::check_disks).
    pub fn check_step(
        &mut self,
        before: &View<'_>,
        after: &View<'_>,
        written: Option<Index>,
    ) -> Result<(), Broken> {
        let View { id, term, commit, .. } = *after;
        let last = before.log.last();
        let overwritten = written.filter(|first| *first <= last.index);
        if after.still_leads(before)
            && let Some(index) = overwritten.or((!after.log.holds(last)).then_some(last.index))
        {
            let detail =
                format!("{id} removes or overwrites its entry {index} as leader of term {term}");
            return broken(Property::LeaderAppendOnly, detail);
        }
        if let Some(violation) = monotonic::violation(before, after) {
            return broken(Property::Monotonic, format!("{id}: {violation}"));
        }
        if own_term_commit::broken(before, after) {
            return broken(
                Property::OwnTermCommit,
                format!("{id} commits index {commit}, whose entry is not from its term {term}"),
            );
        }
        // With the former last entry, in case it was changed without a write.
        self.check_log(after, overwritten.unwrap_or(last.index))?;
        if after.leads().is_some() && !after.still_leads(before) {
            if let Some(other) = self.won.insert(term, id) {
                return broken(
                    Property::ElectionSafety,
                    format!("{other} and then {id} were both elected in term {term}"),
                );
            }
            self.check_leader(after)?;
        }
        if after.commits_as_leader(before) {
            for index in (before.commit.0 + 1..=commit.0).map(Index) {
                if let TermAt::Present(of) = after.log.term_at(index) {
                    self.decide(LogPosition { term: of, index }, term)?;
                }
            }
        } else if commit > before.commit {
            self.check_commit(after)?;
        }
        Ok(())
    }

    /// Checks Log Matching for the entries of a server from an index on.
    pub fn check_log(&mut self, server: &View<'_>, first: Index) -> Result<(), Broken> {
        let before = first.prev().max(server.log.base.index);
        let TermAt::Present(mut previous) = server.log.term_at(before) else { return Ok(()) };
        for (index, entry) in (before.0 + 1..).map(Index).zip(server.log.after(before)) {
            let (term, hash) = (entry.term, FxBuildHasher.hash_one((previous, entry)));
            if *self.written.entry(LogPosition { term, index }).or_insert(hash) != hash {
                let detail = format!(
                    "the log of {} shares index {index}, term {term} with another log, but differs up to there",
                    server.id
                );
                return broken(Property::LogMatching, detail);
            }
            previous = term;
        }
        Ok(())
    }

    /// Checks that a leader has what was committed before its term.
    pub fn check_leader(&self, server: &View<'_>) -> Result<(), Broken> {
        let Some(leads) = server.leads() else { return Ok(()) };
        match self.committed.iter().rfind(|(_, it)| it.committed_in < leads) {
            Some((&index, &Committed { term, committed_in }))
                if !server.log.holds(LogPosition { term, index }) =>
            {
                let id = server.id;
                let detail = format!(
                    "{id} is leader of term {leads} but lacks index {index}, committed in term {committed_in}"
                );
                broken(Property::LeaderCompleteness, detail)
            }
            _ => Ok(()),
        }
    }

    /// Checks that a leader has committed the entry at the commit index of a server.
    pub fn check_commit(&self, server: &View<'_>) -> Result<(), Broken> {
        let View { id, commit: index, .. } = *server;
        match self.committed.get(&index) {
            Some(&Committed { term, .. }) if !server.log.holds(LogPosition { term, index }) => {
                let detail = format!(
                    "{id} treats index {index} as committed, but lacks the committed entry of term {term}"
                );
                broken(Property::StateMachineSafety, detail)
            }
            None if !self.is_before_the_start(index) => {
                let detail = format!(
                    "{id} has commit index {index}, but leaders have committed only up to {}",
                    self.committed()
                );
                broken(Property::CommitIsFact, detail)
            }
            _ => Ok(()),
        }
    }

    /// Checks that a snapshot ends at a committed entry.
    pub fn check_snapshot(&self, LogPosition { term, index }: LogPosition) -> Result<(), Broken> {
        let found = match self.committed.get(&index) {
            Some(found) if found.term != term => format!("term {}", found.term),
            None if !self.is_before_the_start(index) => "nothing".to_owned(),
            _ => return Ok(()),
        };
        broken(
            Property::SnapshotIsPrefix,
            format!("a snapshot ends at index {index}, term {term}; committed there: {found}"),
        )
    }

    /// Checks that a majority of the members has the committed entries. `has` says whether a disk has an entry.
    pub fn check_disks(
        &self,
        members: &Membership,
        has: impl Fn(NodeId, LogPosition) -> bool,
    ) -> Result<(), Broken> {
        let Some((&index, &Committed { term, .. })) = self.committed.last_key_value() else {
            return Ok(());
        };
        let has = |id: NodeId| has(id, LogPosition { term, index });
        if members.has_majority(has) {
            return Ok(());
        }
        let (holders, voters) =
            (members.members().into_iter().filter(|id| has(*id)).collect(), &members.voters);
        let detail = format!(
            "committed index {index} is on the disks of {}, but the voters are {}",
            names(&holders),
            names(voters)
        );
        broken(Property::CommittedOnMajority, detail)
    }

    fn decide(
        &mut self,
        LogPosition { term, index }: LogPosition,
        committed_in: Term,
    ) -> Result<(), Broken> {
        if !self.resumed && index > self.committed().next() {
            return broken(
                Property::StateMachineSafety,
                format!("index {index} is committed, but the index before it is not"),
            );
        }
        let known = self.committed.entry(index).or_insert(Committed { term, committed_in });
        if known.term != term {
            let detail =
                format!("index {index} is committed with both term {} and term {term}", known.term);
            return broken(Property::StateMachineSafety, detail);
        }
        known.committed_in = known.committed_in.min(committed_in);
        Ok(())
    }

    /// Returns whether an index without a known entry counts as committed before the monitor began.
    fn is_before_the_start(&self, index: Index) -> bool {
        index == Index::ZERO || (self.resumed && index <= self.committed())
    }
}

/// Returns the first index that the effects of a step of raft-core write, if they write entries.
pub fn first_written(effects: &[Effect]) -> Option<Index> {
    let first = |effect: &Effect| match effect {
        Effect::Persist {
            write: Write { log: Some(LogWrite::Append { first, .. }), .. }, ..
        } => Some(*first),
        _ => None,
    };
    effects.iter().filter_map(first).min()
}

/// Returns the names of servers: `n1 n2 n3`, or `nobody`.
pub fn names(servers: &BTreeSet<NodeId>) -> String {
    if servers.is_empty() { "nobody".to_owned() } else { servers.iter().join(" ") }
}
