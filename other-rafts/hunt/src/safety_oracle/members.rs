//! The obligations about membership changes.

use std::collections::BTreeSet;

use raft_core::{Entry, Index, Membership, NodeId};
use raft_driver::parts::counts_when_applied;
use raft_view::obligations::Obligation;
use raft_view::obligations::whole_log::{last, up_to};

use crate::breach::{Breach, Check};
use crate::fuzz_target::MAX_SERVERS;
use crate::safety_oracle::describe;
use crate::safety_oracle::ghost_state::{GhostState, Step, end, log};

/// An entry that changes the voters. Changes to the learners alone do not count.
pub(crate) struct Change<'l> {
    pub(crate) index: Index,
    pub(crate) from: &'l Membership,
    pub(crate) to: &'l Membership,
}

/// Returns the voter changes in a log that starts at index 1.
pub(crate) fn changes<'l>(initial: &'l Membership, log: &'l [Entry]) -> Vec<Change<'l>> {
    let (mut all, mut from) = (Vec::new(), initial);
    for (index, entry) in (1..).map(Index).zip(log) {
        let Some(to) = entry.membership() else { continue };
        if (&to.voters, &to.old_voters) != (&from.voters, &from.old_voters) {
            all.push(Change { index, from, to });
        }
        from = to;
    }
    all
}

/// Checks the membership changes that a leader appends.
pub(crate) fn appended(ghost: &GhostState, step: &Step<'_>) -> Result<(), Breach> {
    let (leader, known) = (step.after, end(log(step.before)));
    if !step.leads()
        || step.restarts
        || leader.log.after(known).iter().all(|it| it.membership().is_none())
    {
        return Ok(());
    }
    let all = changes(&ghost.initial, log(leader));
    let commit = leader.commit.max(ghost.decided_in(log(leader)));
    let has_own_commit = last(up_to(log(leader), commit)).term == leader.term;
    for (place, change) in all.iter().enumerate().filter(|(_, change)| change.index > known) {
        let former = place.checked_sub(1).map_or(Index::ZERO, |former| all[former].index);
        if let Some((breach, reason)) = violation(change, former <= commit, has_own_commit) {
            let (from, to) = (describe::voters(change.from), describe::voters(change.to));
            let detail = format!("{} changes the voters from {from} to {to}. {reason}", leader.id);
            return Err(Breach { detail, ..breach });
        }
    }
    Ok(())
}

/// Returns the rule that a membership change violates, if any, with an explanation.
///
/// This is more lenient than the safety proof in one case: leaving a joint configuration needs no commit in the leader's
/// own term, because only one next configuration is possible.
pub(crate) fn violation(
    Change { from, to, .. }: &Change<'_>,
    former_is_committed: bool,
    has_own_commit: bool,
) -> Option<(Breach, &'static str)> {
    let broken = |variety| Breach::new(Obligation::ChangeAfterCommit, String::new()).by(variety);
    let pending = "The previous change is not committed.";
    let is_majority =
        |members: &Membership, set: u32| members.has_majority(|id| set >> (id.0 - 1) & 1 == 1);
    let majorities = || (0..1 << MAX_SERVERS).filter(|set| is_majority(to, *set));
    if majorities().any(|set| is_majority(from, !set)) {
        Some((broken("majorities"), "The old and new voters have disjoint majorities."))
    } else if counts_when_applied(to) {
        (!former_is_committed)
            .then(|| (Breach::new(Check::ChangeAfterApply, String::new()), pending))
    } else if majorities().all(|set| is_majority(from, set)) && (from.is_joint() || to.is_joint()) {
        None
    } else if !former_is_committed {
        Some((broken("pending"), pending))
    } else if !has_own_commit && !from.is_joint() && !to.is_joint() {
        Some((broken("own term"), "The leader has not committed an entry of its term."))
    } else {
        None
    }
}

/// Checks that an election's winner is a voter initially or in some leader's log. The winner's own log is not decisive: its
/// removal may be uncommitted (thesis, 4.2.2), or it may not have received its promotion.
pub(crate) fn only_voters_lead(ghost: &GhostState, step: &Step<'_>) -> Result<(), Breach> {
    let (id, term) = (step.after.id, step.after.term);
    let mut all = ghost.tenures.iter().flat_map(|tenure| ghost.from(&tenure.log, Index::ZERO));
    let may_lead =
        |it: &Membership| it.is_voter(id) || (ghost.learners_campaign && it.learners.contains(&id));
    if ghost.members_are_hidden || may_lead(&ghost.initial) || all.any(may_lead) {
        return Ok(());
    }
    let detail = format!("{id} leads term {term}, but no configuration has ever made it a voter.");
    Err(Breach::new(Check::OnlyVotersLead, detail))
}

/// Checks that an election's winner has at most one unapplied voter change: majorities two changes apart may be disjoint.
pub(crate) fn candidate_knows_them(ghost: &GhostState, step: &Step<'_>) -> Result<(), Breach> {
    let winner = step.after;
    let all = changes(&ghost.initial, log(winner));
    let waits = |it: &&Change<'_>| {
        counts_when_applied(it.to) && it.index > winner.applied && it.index <= end(log(step.before))
    };
    let waiting = all.iter().filter(waits).count();
    if waiting < 2 {
        return Ok(());
    }
    let detail = format!(
        "{} wins an election with {waiting} unapplied membership changes in its log.",
        winner.id
    );
    Err(Breach::new(Check::CandidateKnowsItsMembers, detail))
}

pub(crate) fn snapshot_has_them(ghost: &GhostState, step: &Step<'_>) -> Result<(), Breach> {
    let index = Index(step.shown.snapshot.index);
    let is_judged = !log(step.after).is_empty() && index > Index::ZERO && !ghost.members_are_hidden;
    let stored = &step.shown.snapshot_members;
    let Some(voters) = stored.voters.as_ref().filter(|_| is_judged) else { return Ok(()) };
    let [voters, old_voters] = [voters, &stored.old_voters]
        .map(|ids| ids.iter().copied().map(NodeId).collect::<BTreeSet<_>>());
    let right = ghost.latest(up_to(log(step.after), index));
    if (&voters, &old_voters) == (&right.voters, &right.old_voters) {
        return Ok(());
    }
    let detail = format!(
        "The snapshot of {} ends at index {index}, and stores the voters {}. The log up to there has {}.",
        step.after.id,
        describe::voters(&Membership { old_voters, ..Membership::of_voters(voters) }),
        describe::voters(right)
    );
    Err(Breach::new(Check::SnapshotHasItsMembers, detail))
}
