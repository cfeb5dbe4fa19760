//! Checks each step for safety, using the server's state (*view*) before and after it and the run's history: see [`judge`].
//!
//! The obligations of Raft's safety proof concern messages and disk writes, which the oracle cannot inspect. It checks
//! their visible consequences in the views instead. Invariants:
//! - A correct Raft is never flagged. Where safe implementations differ, a check is lenient, and a comment says why.
//! - A step's violations are ordered with causes before effects, so the first one names the bug.

pub(crate) mod clients;
mod commits;
mod damage;
mod describe;
mod elections;
pub(crate) mod ghost_state;
mod indexes;
mod logs;
pub(crate) mod members;
#[cfg(test)]
mod tests;
pub(crate) mod time;

use std::sync::Arc;

use raft_core::{Entry, Index, LogPosition, NodeId};
use raft_driver::parts::{History, common_view};
use raft_driver::{HostOutput, Output, Role, View};
use raft_view::LogView;
use raft_view::obligations::Obligation;
use raft_view::obligations::whole_log::{last, up_to};

use crate::breach::Breach;
use crate::fuzz_target::place;
use commits::Commit;
use ghost_state::{FullView, GhostState, Step, decided_log, end, log};

/// A step as the driver reports it. `fails`, `is_mute` and `vote` are as in [`Step`].
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Observation<'s> {
    pub(crate) server: u64,
    pub(crate) view: &'s View,
    pub(crate) output: &'s Output,
    pub(crate) host: &'s HostOutput,
    pub(crate) restarts: bool,
    pub(crate) fails: bool,
    pub(crate) is_mute: bool,
    /// Whether a crash interrupts the step. If so, only the messages sent count, and the restart shows what was persisted.
    pub(crate) is_torn: bool,
    /// The server whose message arrives.
    pub(crate) sender: Option<u64>,
    /// Whether no message of the run was duplicated or reordered.
    pub(crate) is_in_order: bool,
    pub(crate) vote: Option<(NodeId, LogPosition)>,
}

#[derive(Default)]
pub(crate) struct Verdict {
    /// In order: at most one violated obligation, any harmless index violations, and at most one violated safety property.
    pub(crate) breaches: Vec<Breach>,
    /// Any other obligations that the step violates.
    pub(crate) further: Vec<Breach>,
    /// Whether a snapshot covers entries that the oracle never saw. The rest of the run cannot be checked then.
    pub(crate) is_blind: bool,
}

/// Returns the ghost state of a new cluster with `initial` members. Server 1's initial entries count as committed.
pub(crate) fn open(views: &[Arc<View>], initial: u64) -> GhostState {
    let history = History::new(&views[0]);
    let decided = decided_log(&history);
    let whole = |(id, view): (u64, &Arc<View>)| {
        let server = common_view(id, view, view);
        Arc::new(unfold(up_to(&decided, server.log.base.index), server))
    };
    let mut ghost = GhostState::new((1..).zip(views).map(whole).collect(), initial, history);
    let (restarts, fails, is_mute, vote) = (false, false, true, None);
    for (after, shown) in ghost.servers.clone().iter().zip(views) {
        ghost.note(&Step { before: after, after, shown, restarts, fails, is_mute, vote }, false);
    }
    ghost
}

fn unfold(replaced: &[Entry], mut server: FullView) -> FullView {
    let mut entries = server.log.entries.into_owned();
    entries.splice(0..0, replaced.iter().cloned());
    server.log = LogView::whole(entries);
    server
}

/// Reconstructs the entries that a snapshot replaces, from any known log that contains its last entry.
fn replaced(ghost: &GhostState, base: LogPosition) -> Option<Vec<Entry>> {
    if base.index == Index::ZERO {
        return Some(Vec::new());
    }
    let decided = decided_log(&ghost.history);
    let logs = std::iter::once(&*decided).chain(ghost.tenures.iter().map(|tenure| &*tenure.log));
    let mut heads = logs.map(|log| up_to(log, base.index));
    heads.find(|head| last(head) == base).map(<[_]>::to_vec)
}

/// Checks a step, and records it in the ghost state.
pub(crate) fn judge(ghost: &mut GhostState, shown: &Observation<'_>) -> Verdict {
    let Observation { server, view, restarts, fails, is_mute, vote, .. } = *shown;
    let before = Arc::clone(&ghost.servers[place(server)]);
    let mut folded = common_view(server, view, view);
    let has_seen_entries =
        ghost.decided() > Index::ZERO || ghost.tenures.iter().any(|it| !it.log.is_empty());
    if view.commit == 0 && view.log.is_empty() && !has_seen_entries {
        // A driver that hides its log may still report a snapshot. Ignore that, and check only the applied commands.
        (folded.log, folded.commit) = (LogView::default(), Index::ZERO);
    }
    let Some(replaced) = replaced(ghost, folded.log.base) else {
        let breaches = unknown_snapshot(ghost, &before, &folded).filter(|_| !shown.is_torn);
        let breaches = breaches.into_iter().collect();
        return Verdict { breaches, is_blind: true, ..Verdict::default() };
    };
    let after = Arc::new(unfold(&replaced, folded));
    let step = Step { before: &before, after: &after, shown: view, restarts, fails, is_mute, vote };
    let wins = elections::wins(ghost, &step);
    ghost.tenures.retain(|tenure| !(wins && tenure.may_be_undone && tenure.term == after.term));
    let wins = wins && !shown.is_torn;
    let cast = elections::cast(ghost, &step, wins);
    let voted = cast.map_or(Ok(()), |vote| elections::vote(ghost, &step, vote));
    ghost.cast_votes.extend(cast);
    ghost.note(&step, shown.is_torn);
    let commit = commits::commit(ghost, &step);
    let new = commit.as_ref().ok().copied().flatten();
    let last = (view.role == Role::Stopped).then(|| commits::of_stopped_leader(ghost, &step));
    if let Some(Commit { term, index }) = last.flatten().or(new) {
        for tenure in ghost.tenures.iter_mut().filter(|it| it.term == term) {
            tenure.commit = tenure.commit.max(index);
        }
    }
    ghost.has_stopped[place(server)] = shown.is_torn;
    if shown.is_torn {
        return Verdict { breaches: voted.err().into_iter().collect(), ..Verdict::default() };
    }
    ghost.servers[place(server)] = Arc::clone(&after);
    let kept = std::iter::once(voted).chain(obligations(ghost, &step, wins));
    let kept = kept.chain([commit.map(drop), members::appended(ghost, &step)]);
    let mut broken: Vec<Breach> = kept.filter_map(Result::err).collect();
    let safe = damage::record(ghost, &step, wins, new)
        .and_then(|()| damage::logs(ghost, &step))
        .and_then(|()| damage::reads(ghost, shown.output));
    let [is_committed, is_true] = outcomes(ghost, shown);
    broken.extend(is_committed.err());
    let (mut broken, safe) = (broken.into_iter(), safe.and(is_true));
    let slips = indexes::slips(&step, shown.is_in_order, shown.sender);
    let breaches = broken.next().into_iter().chain(slips).chain(safe.err());
    Verdict { breaches: breaches.collect(), further: broken.collect(), is_blind: false }
}

/// Records a step's replies to clients. Returns two checks: acknowledged commands are committed, and no reply proved false.
fn outcomes(ghost: &mut GhostState, shown: &Observation<'_>) -> [Result<(), Breach>; 2] {
    let Some(clients) = &mut ghost.clients else { return [Ok(()), Ok(())] };
    clients.record(shown.view, shown.host);
    let logs: Vec<&[Entry]> = ghost.servers.iter().map(|server| log(server)).collect();
    // If the driver exposes no logs, the oracle cannot tell what is committed.
    if ghost.tenures.iter().all(|tenure| tenure.log.is_empty()) {
        return [Ok(()), clients.refused_is_never_applied()];
    }
    let decided = decided_log(&ghost.history);
    let is_unseen = ghost.has_stopped.contains(&true);
    let is_kept = if is_unseen { Ok(()) } else { clients.done_is_never_lost(&decided, &logs) };
    [
        clients.done_is_committed(shown.server, shown.host, &decided),
        is_kept.and(clients.refused_is_never_applied()),
    ]
}

/// Checks the obligations about elections and logs, ordered so that a cause comes before its effects.
fn obligations(
    ghost: &GhostState,
    step: &Step<'_>,
    wins: bool,
) -> impl Iterator<Item = Result<(), Breach>> {
    let of_winner = wins.then(|| {
        [
            members::only_voters_lead(ghost, step),
            elections::election(ghost, step),
            members::candidate_knows_them(ghost, step),
        ]
    });
    let of_log = (log(step.before) != log(step.after)).then(|| {
        [
            logs::leader_appends(step),
            logs::keeps_what_agrees(ghost, step),
            logs::takes_from_leader(ghost, step),
            logs::crash_keeps_commits(ghost, step),
        ]
    });
    std::iter::once(elections::term(ghost, step))
        .chain(of_winner.into_iter().flatten())
        .chain(of_log.into_iter().flatten())
        .chain([members::snapshot_has_them(ghost, step)])
        .chain(ghost.servers.iter().map(|leader| logs::matches_are_facts(ghost, leader)))
}

/// Checks a snapshot whose last entry is in no known log. That is legal only for a sole voter, which can append, commit
/// and compact an entry in one step.
fn unknown_snapshot(ghost: &GhostState, before: &FullView, after: &FullView) -> Option<Breach> {
    let LogPosition { index, term } = after.log.base;
    let is_own = after.term == term
        && after.voted_for.is_none_or(|id| id == after.id)
        && ghost.tenure(term).is_none_or(|it| it.leader == after.id || it.may_be_undone);
    let detail = format!(
        "The snapshot of {} ends at index {index} with term {term}, but no leader ever had such an entry.",
        after.id
    );
    (!is_own || index <= end(log(before)))
        .then(|| Breach::new(Obligation::SnapshotIsCommitted, detail))
}
