//! Judges each step of a run by the views before and after it, and by what earlier steps have shown.
//!
//! The theorem's obligations speak of messages and writes, which a driver does not explain. These are their
//! consequences for views. Where safe Rafts are known to differ, they ask less, and a comment says so.

pub(crate) mod clients;
mod commits;
mod damage;
mod elections;
pub(crate) mod ledger;
mod logs;
pub(crate) mod members;
mod numbers;
#[cfg(test)]
mod tests;
pub(crate) mod time;
mod words;

use std::sync::Arc;

use raft_core::{Entry, Index, LogPosition, NodeId};
use raft_driver::parts::{History, common_view};
use raft_driver::{HostOutput, Output, Role, View};
use raft_view::LogView;
use raft_view::obligations::Obligation;
use raft_view::obligations::whole_log::{last, up_to};

use crate::breach::Breach;
use crate::target::path::place;
use commits::Commit;
use ledger::{Ledger, Step, Whole, decided_log, end, log};

/// A step as a driver shows it.
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Shown<'s> {
    pub(crate) server: u64,
    pub(crate) view: &'s View,
    pub(crate) output: &'s Output,
    pub(crate) host: &'s HostOutput,
    pub(crate) restarts: bool,
    /// As in [`Step`].
    pub(crate) fails: bool,
    /// As in [`Step`].
    pub(crate) is_mute: bool,
    /// Whether the server crashes or stops in the middle of it. Then only its messages count, and the restart shows the rest.
    pub(crate) is_torn: bool,
    /// The server whose message arrives.
    pub(crate) sender: Option<u64>,
    /// Whether no message of the run was repeated or overtaken.
    pub(crate) is_in_order: bool,
    /// As in [`Step`].
    pub(crate) vote: Option<(NodeId, LogPosition)>,
}

/// What a step breaks.
#[derive(Default)]
pub(crate) struct Judgement {
    /// At most one obligation, the slips, and at most one property, in this order.
    pub(crate) breaches: Vec<Breach>,
    /// The other obligations that it breaks.
    pub(crate) further: Vec<Breach>,
    /// Whether a snapshot hides entries that no view has shown. Then nothing further can be judged.
    pub(crate) is_blind: bool,
}

/// Returns the ledger of servers at their first start, of which so many are founders. What the first one has then
/// counts as committed.
pub(crate) fn open(views: &[Arc<View>], founders: u64) -> Ledger {
    let history = History::new(&views[0]);
    let decided = decided_log(&history);
    let whole = |(id, view): (u64, &Arc<View>)| {
        let server = common_view(id, view, view);
        Arc::new(unfold(up_to(&decided, server.log.base.index), server))
    };
    let mut ledger = Ledger::new((1..).zip(views).map(whole).collect(), founders, history);
    let (restarts, fails, is_mute, vote) = (false, false, true, None);
    for (after, shown) in ledger.servers.clone().iter().zip(views) {
        ledger.note(&Step { before: after, after, shown, restarts, fails, is_mute, vote }, false);
    }
    ledger
}

fn unfold(replaced: &[Entry], mut server: Whole) -> Whole {
    let mut entries = server.log.entries.into_owned();
    entries.splice(0..0, replaced.iter().cloned());
    server.log = LogView::whole(entries);
    server
}

/// Returns the entries that a snapshot replaces: those of any log that had its last one.
fn replaced(ledger: &Ledger, base: LogPosition) -> Option<Vec<Entry>> {
    if base.index == Index::ZERO {
        return Some(Vec::new());
    }
    let decided = decided_log(&ledger.history);
    let logs = std::iter::once(&*decided).chain(ledger.reigns.iter().map(|reign| &*reign.log));
    let mut heads = logs.map(|log| up_to(log, base.index));
    heads.find(|head| last(head) == base).map(<[_]>::to_vec)
}

/// Judges a step, and enters it into the ledger.
pub(crate) fn judge(ledger: &mut Ledger, shown: &Shown<'_>) -> Judgement {
    let Shown { server, view, restarts, fails, is_mute, vote, .. } = *shown;
    let before = Arc::clone(&ledger.servers[place(server)]);
    let mut folded = common_view(server, view, view);
    let has_seen_entries =
        ledger.decided() > Index::ZERO || ledger.reigns.iter().any(|it| !it.log.is_empty());
    if view.commit == 0 && view.log.is_empty() && !has_seen_entries {
        // A view without a log may still show its snapshot. Then only its commands can be judged.
        (folded.log, folded.commit) = (LogView::default(), Index::ZERO);
    }
    let Some(replaced) = replaced(ledger, folded.log.base) else {
        let breaches = unknown_snapshot(ledger, &before, &folded).filter(|_| !shown.is_torn);
        let breaches = breaches.into_iter().collect();
        return Judgement { breaches, is_blind: true, ..Judgement::default() };
    };
    let after = Arc::new(unfold(&replaced, folded));
    let step = Step { before: &before, after: &after, shown: view, restarts, fails, is_mute, vote };
    let wins = elections::wins(ledger, &step);
    ledger.reigns.retain(|reign| !(wins && reign.may_be_undone && reign.term == after.term));
    let wins = wins && !shown.is_torn;
    let cast = elections::cast(ledger, &step, wins);
    let voted = cast.map_or(Ok(()), |vote| elections::vote(ledger, &step, vote));
    ledger.cast_votes.extend(cast);
    ledger.note(&step, shown.is_torn);
    let commit = commits::commit(ledger, &step);
    let new = commit.as_ref().ok().copied().flatten();
    let last = (view.role == Role::Stopped).then(|| commits::of_stopped_leader(ledger, &step));
    if let Some(Commit { term, index }) = last.flatten().or(new) {
        for reign in ledger.reigns.iter_mut().filter(|it| it.term == term) {
            reign.commit = reign.commit.max(index);
        }
    }
    ledger.has_stopped[place(server)] = shown.is_torn;
    if shown.is_torn {
        return Judgement { breaches: voted.err().into_iter().collect(), ..Judgement::default() };
    }
    ledger.servers[place(server)] = Arc::clone(&after);
    let kept = std::iter::once(voted).chain(obligations(ledger, &step, wins));
    let kept = kept.chain([commit.map(drop), members::appended(ledger, &step)]);
    let mut broken: Vec<Breach> = kept.filter_map(Result::err).collect();
    let safe = damage::record(ledger, &step, wins, new)
        .and_then(|()| damage::logs(ledger, &step))
        .and_then(|()| damage::reads(ledger, shown.output));
    let [is_committed, is_true] = outcomes(ledger, shown);
    broken.extend(is_committed.err());
    let (mut broken, safe) = (broken.into_iter(), safe.and(is_true));
    let slips = numbers::slips(&step, shown.is_in_order, shown.sender);
    let breaches = broken.next().into_iter().chain(slips).chain(safe.err());
    Judgement { breaches: breaches.collect(), further: broken.collect(), is_blind: false }
}

/// Records what a step tells clients. Returns whether that is founded, and whether all that they were told is still true.
fn outcomes(ledger: &mut Ledger, shown: &Shown<'_>) -> [Result<(), Breach>; 2] {
    let Some(clients) = &mut ledger.clients else { return [Ok(()), Ok(())] };
    clients.record(shown.view, shown.host);
    let logs: Vec<&[Entry]> = ledger.servers.iter().map(|server| log(server)).collect();
    // Views without a log do not show what is committed.
    if ledger.reigns.iter().all(|reign| reign.log.is_empty()) {
        return [Ok(()), clients.refused_is_never_applied()];
    }
    let decided = decided_log(&ledger.history);
    let is_unseen = ledger.has_stopped.contains(&true);
    let is_kept = if is_unseen { Ok(()) } else { clients.done_is_never_lost(&decided, &logs) };
    [
        clients.done_is_committed(shown.server, shown.host, &decided),
        is_kept.and(clients.refused_is_never_applied()),
    ]
}

/// Judges by the obligations that come before a commit, causes before their effects.
fn obligations(
    ledger: &Ledger,
    step: &Step<'_>,
    wins: bool,
) -> impl Iterator<Item = Result<(), Breach>> {
    let of_winner = wins.then(|| {
        [
            members::only_voters_lead(ledger, step),
            elections::election(ledger, step),
            members::candidate_knows_them(ledger, step),
        ]
    });
    let of_log = (log(step.before) != log(step.after)).then(|| {
        [
            logs::leader_appends(step),
            logs::keeps_what_agrees(ledger, step),
            logs::takes_from_leader(ledger, step),
            logs::crash_keeps_commits(ledger, step),
        ]
    });
    std::iter::once(elections::term(ledger, step))
        .chain(of_winner.into_iter().flatten())
        .chain(of_log.into_iter().flatten())
        .chain([members::snapshot_has_them(ledger, step)])
        .chain(ledger.servers.iter().map(|leader| logs::matches_are_facts(ledger, leader)))
}

/// Judges a snapshot whose last entry no log has had. A leader that decides alone can create, commit and replace an
/// entry in one step.
fn unknown_snapshot(ledger: &Ledger, before: &Whole, after: &Whole) -> Option<Breach> {
    let LogPosition { index, term } = after.log.base;
    let is_own = after.term == term
        && after.voted_for.is_none_or(|id| id == after.id)
        && ledger.reign(term).is_none_or(|it| it.leader == after.id || it.may_be_undone);
    let detail = format!(
        "The snapshot of {} ends at index {index} with term {term}, but no leader ever had such an entry.",
        after.id
    );
    (!is_own || index <= end(log(before)))
        .then(|| Breach::new(Obligation::SnapshotIsCommitted, detail))
}
