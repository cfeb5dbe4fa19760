//! The obligations about commits.
//!
//! Rafts learn of a commit in many ways: from a leader, from a vote, by counting replicas. So the check asks only
//! whether the entry really is committed. The server's role then determines which obligation is reported.

use raft_core::{Index, NodeId, Term};
use raft_view::obligations::Obligation;
use raft_view::obligations::whole_log::{last, up_to};

use crate::breach::Breach;
use crate::fuzz_target::place;
use crate::safety_oracle::describe;
use crate::safety_oracle::ghost_state::{GhostState, Step, Tenure, agreement, end, log};

/// Entries that become known as committed in this step.
#[derive(Clone, Copy)]
pub(crate) struct Commit {
    /// The term whose leader has, or could have, committed them.
    pub(crate) term: Term,
    pub(crate) index: Index,
}

/// Checks the entries that a server treats as committed: by its commit index, its snapshot or its applied index.
pub(crate) fn commit(ghost: &GhostState, step: &Step<'_>) -> Result<Option<Commit>, Breach> {
    let (after, entries) = (step.after, log(step.after));
    // A durable state machine may be ahead of the log, and some views show no log at all.
    let applied = if step.applies() { after.applied.min(end(entries)) } else { Index::ZERO };
    let index = after.commit.max(applied);
    if index <= step.former_commit().max(ghost.decided_in(entries)) {
        return Ok(None);
    }
    let mut tenures = ghost.tenures.iter().rev();
    match tenures.find(|tenure| is_committed(ghost, step, tenure, index)) {
        Some(tenure) => Ok(Some(Commit { term: tenure.term, index })),
        None => Err(false_commit(ghost, step, index)),
    }
}

/// Returns the highest index that a leader may have committed in the step in which it stopped; its view then shows only its
/// disk. This matters if it removed itself: it committed under a configuration that its followers may no longer use.
pub(crate) fn of_stopped_leader(ghost: &GhostState, step: &Step<'_>) -> Option<Commit> {
    let tenure = ghost.tenure(step.after.term).filter(|_| step.leads())?;
    let mut after = step.after.clone();
    let mut indexes = (step.before.commit.0 + 1..=end(log(step.after)).0).rev().map(Index);
    let index = indexes.find(|index| {
        after.applied = *index;
        is_committed(ghost, &Step { after: &after, ..*step }, tenure, *index)
    })?;
    Some(Commit { term: tenure.term, index })
}

/// Returns whether `tenure`'s leader could commit `index`. An earlier term's entry must be on every voter (paper, 5.4.2).
fn is_committed(ghost: &GhostState, step: &Step<'_>, tenure: &Tenure, index: Index) -> bool {
    let entries = log(step.after);
    let has = |id: NodeId| tenure.kept[place(id.0)] >= index;
    let is_own = last(up_to(entries, index)).term == tenure.term;
    let is_enough = |members: &raft_core::Membership| {
        let mut voters = members.voters.iter().chain(&members.old_voters);
        if is_own { members.has_majority(has) } else { voters.all(|id| has(*id)) }
    };
    let may_count = || ghost.members_are_hidden && step.leads() && tenure.leader == step.after.id;
    agreement(entries, &tenure.log) >= index
        && (index <= tenure.commit
            || may_count()
            || ghost.counted(step, Some(index)).any(is_enough))
}

fn false_commit(ghost: &GhostState, step: &Step<'_>, index: Index) -> Breach {
    let (id, term, shown) = (step.after.id, step.after.term, step.shown);
    let entry = describe::entry(log(step.after), index);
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
    let Some(tenure) = ghost.tenure(term).filter(|_| step.leads()) else {
        return not_committed(Obligation::FollowerLearnsCommit, "raises its commit index to");
    };
    let is_majority = |reach: &[Index]| {
        let has = |id: NodeId| reach[place(id.0)] >= index;
        ghost.counted(step, Some(index)).any(|members| members.has_majority(has))
    };
    let commits = format!("{id} commits {entry} in term {term}");
    if is_majority(&tenure.kept) {
        Breach::new(Obligation::CommitInOwnTerm, format!("{commits}, by counting its replicas."))
    } else if is_majority(&tenure.acknowledged) {
        let detail = format!("{commits}. It counts a server that has lost the entry.");
        Breach::new(Obligation::PromiseWaitsForDisk, detail).by("entries")
    } else {
        let holders = ghost.servers.iter().map(|server| server.id);
        let holders = describe::servers(holders.filter(|id| tenure.kept[place(id.0)] >= index));
        let members = ghost.counted(step, Some(index)).last().unwrap_or(&ghost.initial);
        let detail = format!(
            "{commits}. In that term, only {holders} had it. Its voters are {}.",
            describe::voters(members)
        );
        // If a match index overstates a follower's log, blame the acknowledgement rather than the leader's counting.
        let believes = step.after.followers.iter().any(|known| {
            known.match_index >= index && tenure.acknowledged[place(known.follower.0)] < index
        });
        let obligation =
            if believes { Obligation::AcknowledgementIsTrue } else { Obligation::MajorityCommits };
        Breach::new(obligation, detail)
    }
}
