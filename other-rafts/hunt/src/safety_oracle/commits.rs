//! The obligations about commits.
//!
//! Rafts learn of a commit in many ways: from a leader, from a vote, by counting. So the question is only whether the
//! commit is true, and the role of the server gives a false one its name.

use raft_core::{Index, NodeId, Term};
use raft_view::obligations::Obligation;
use raft_view::obligations::whole_log::{last, up_to};

use crate::breach::Breach;
use crate::safety_oracle::ledger::{Ledger, Reign, Step, agreement, end, log};
use crate::safety_oracle::words;
use crate::target::path::place;

/// Entries that nobody had shown as committed before.
#[derive(Clone, Copy)]
pub(crate) struct Commit {
    /// The term whose leader has, or could have, committed them.
    pub(crate) term: Term,
    pub(crate) index: Index,
}

/// Judges what a server takes for committed after a step: by its commit index, its snapshot or its state machine.
pub(crate) fn commit(ledger: &Ledger, step: &Step<'_>) -> Result<Option<Commit>, Breach> {
    let (after, entries) = (step.after, log(step.after));
    // A durable state machine may be ahead of the log, and some views show no log at all.
    let applied = if step.applies() { after.applied.min(end(entries)) } else { Index::ZERO };
    let index = after.commit.max(applied);
    if index <= step.former_commit().max(ledger.decided_in(entries)) {
        return Ok(None);
    }
    let mut reigns = ledger.reigns.iter().rev();
    match reigns.find(|reign| is_committed(ledger, step, reign, index)) {
        Some(reign) => Ok(Some(Commit { term: reign.term, index })),
        None => Err(false_commit(ledger, step, index)),
    }
}

/// Returns the most that a leader may have committed, and told the others, in the step in which it stops. Only its
/// disk is shown then. One that removes itself commits by members that its followers may have left behind.
pub(crate) fn of_stopped_leader(ledger: &Ledger, step: &Step<'_>) -> Option<Commit> {
    let reign = ledger.reign(step.after.term).filter(|_| step.leads())?;
    let mut after = step.after.clone();
    let mut indexes = (step.before.commit.0 + 1..=end(log(step.after)).0).rev().map(Index);
    let index = indexes.find(|index| {
        after.applied = *index;
        is_committed(ledger, &Step { after: &after, ..*step }, reign, *index)
    })?;
    Some(Commit { term: reign.term, index })
}

/// An entry of an earlier term is committed by counting only if every voter has it (paper, 5.4.2).
fn is_committed(ledger: &Ledger, step: &Step<'_>, reign: &Reign, index: Index) -> bool {
    let entries = log(step.after);
    let has = |id: NodeId| reign.kept[place(id.0)] >= index;
    let is_own = last(up_to(entries, index)).term == reign.term;
    let is_enough = |members: &raft_core::Membership| {
        let mut voters = members.voters.iter().chain(&members.old_voters);
        if is_own { members.has_majority(has) } else { voters.all(|id| has(*id)) }
    };
    let may_count = || ledger.members_are_hidden && step.leads() && reign.leader == step.after.id;
    agreement(entries, &reign.log) >= index
        && (index <= reign.commit
            || may_count()
            || ledger.counted(step, Some(index)).any(is_enough))
}

fn false_commit(ledger: &Ledger, step: &Step<'_>, index: Index) -> Breach {
    let (id, term, shown) = (step.after.id, step.after.term, step.shown);
    let entry = words::entry(log(step.after), index);
    let not_committed = |obligation: Obligation, verb| {
        let last = end(log(step.after));
        let wrong = if index > last {
            &format!("but its log ends at index {last}")
        } else {
            "which is not committed"
        };
        Breach::new(obligation, format!("{id} {verb} {entry}, {wrong}."))
    };
    if index.0 > shown.commit {
        return if index.0 == shown.snapshot.index {
            not_committed(Obligation::SnapshotIsCommitted, "has a snapshot up to")
        } else {
            not_committed(Obligation::AppliesWhatIsCommitted, "applies")
        };
    }
    let Some(reign) = ledger.reign(term).filter(|_| step.leads()) else {
        return not_committed(Obligation::FollowerLearnsCommit, "raises its commit index to");
    };
    let is_majority = |reach: &[Index]| {
        let has = |id: NodeId| reach[place(id.0)] >= index;
        ledger.counted(step, Some(index)).any(|members| members.has_majority(has))
    };
    let commits = format!("{id} commits {entry} in term {term}");
    if is_majority(&reign.kept) {
        Breach::new(Obligation::CommitInOwnTerm, format!("{commits}, by counting its replicas."))
    } else if is_majority(&reign.acknowledged) {
        let detail = format!("{commits}. It counts a server that has lost the entry.");
        Breach::new(Obligation::PromiseWaitsForDisk, detail).by("entries")
    } else {
        let holders = ledger.servers.iter().map(|server| server.id);
        let holders = words::servers(holders.filter(|id| reign.kept[place(id.0)] >= index));
        let members = ledger.counted(step, Some(index)).last().unwrap_or(&ledger.founders);
        let detail = format!(
            "{commits}. In that term, only {holders} had it. Its voters are {}.",
            words::voters(members)
        );
        // The leader has counted rightly, if it believes what is not so.
        let believes = step.after.followers.iter().any(|known| {
            known.match_index >= index && reign.acknowledged[place(known.follower.0)] < index
        });
        let obligation =
            if believes { Obligation::AcknowledgementIsTrue } else { Obligation::MajorityCommits };
        Breach::new(obligation, detail)
    }
}
