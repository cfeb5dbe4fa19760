//! The obligations about logs, and about what a leader believes of them.

use raft_core::{Index, NodeId};
use raft_view::obligations::Obligation;
use raft_view::obligations::whole_log::{last, up_to};

use crate::breach::Breach;
use crate::safety_oracle::ledger::{Ledger, Step, Whole, agreement, end, log};
use crate::safety_oracle::words;
use crate::target::path::place;

pub(crate) fn leader_appends(step: &Step<'_>) -> Result<(), Breach> {
    let (id, term, before, after) =
        (step.after.id, step.after.term, log(step.before), log(step.after));
    let only_appends =
        after.starts_with(before) && after[before.len()..].iter().all(|it| it.term == term);
    if step.restarts || only_appends || !step.after.still_leads(step.before) {
        return Ok(());
    }
    let index = agreement(before, after).next();
    let detail = format!("{id} leads term {term}, and changes its log at index {index}.");
    Err(Breach::new(Obligation::LeaderOnlyAppends, detail))
}

/// A server may drop an entry that its leader does not have, or that contradicts a commit. A leader that steps down
/// may also drop what it has created and not committed, as a crash could: nobody else has counted its copy.
pub(crate) fn keeps_what_agrees(ledger: &Ledger, step: &Step<'_>) -> Result<(), Breach> {
    let (before, after) = (step.before, step.after);
    let kept = agreement(log(before), log(after));
    let Some(lost) = before.log.entry(kept.next()).filter(|_| !step.forgets()) else {
        return Ok(());
    };
    let (reign, decided) = (ledger.reign(after.term), ledger.decided_in(log(before)));
    if reign.is_some_and(|reign| agreement(log(before), &reign.log) <= kept)
        || (decided <= kept && decided < ledger.decided())
        || (before.leads() == Some(lost.term) && before.commit <= kept)
    {
        return Ok(());
    }
    let reason = match reign {
        Some(reign) => format!("its leader {} has that entry too", reign.leader),
        None => format!("term {} has no leader", after.term),
    };
    let lost = words::entry(log(before), kept.next());
    let detail = format!("{} drops {lost}, although {reason}.", after.id);
    Err(Breach::new(Obligation::FollowerKeepsWhatAgrees, detail).by("drops"))
}

/// Every log is a part of that of the leader which created its last entry.
pub(crate) fn takes_from_leader(ledger: &Ledger, step: &Step<'_>) -> Result<(), Breach> {
    let (id, entries) = (step.after.id, log(step.after));
    let Some(reign) = ledger.reign(last(entries).term) else { return Ok(()) };
    let differs = agreement(entries, &reign.log).next();
    if differs > end(entries) {
        return Ok(());
    }
    let detail = format!(
        "The log of {id} ends in term {}, and has {}. {}, the leader of that term, never had this entry.",
        reign.term,
        words::entry(entries, differs),
        reign.leader
    );
    Err(Breach::new(Obligation::FollowerKeepsWhatAgrees, detail).by("takes"))
}

/// Judges the match indexes of a leader. One that is wrong, and within the commit index, commits nothing.
pub(crate) fn matches_are_facts(ledger: &Ledger, leader: &Whole) -> Result<(), Breach> {
    let Some(reign) = leader.leads().and_then(|term| ledger.reign(term)) else { return Ok(()) };
    let is_shown = reign.leader == leader.id && !log(leader).is_empty();
    for known in leader.followers.iter().filter(|it| is_shown && it.match_index > leader.commit) {
        let (id, follower, index) = (leader.id, known.follower, known.match_index);
        let believes =
            || format!("{id} believes that {follower} has {}", words::entry(log(leader), index));
        if index > reign.acknowledged[place(follower.0)] {
            let detail =
                format!("{}. {follower} never had that entry in term {}.", believes(), reign.term);
            return Err(Breach::new(Obligation::AcknowledgementIsTrue, detail));
        }
        if index > reign.kept[place(follower.0)] {
            let detail = format!("{}. {follower} has lost it.", believes());
            return Err(Breach::new(Obligation::PromiseWaitsForDisk, detail).by("entries"));
        }
    }
    Ok(())
}

/// A crash or an error leaves each committed entry on a majority. It is enough if that is one of any configuration that a log has had.
pub(crate) fn crash_keeps_commits(ledger: &Ledger, step: &Step<'_>) -> Result<(), Breach> {
    let (id, had) = (step.after.id, ledger.decided_in(log(step.before)));
    if !step.forgets() || ledger.members_are_hidden || ledger.decided_in(log(step.after)) >= had {
        return Ok(());
    }
    let committed = up_to(log(step.before), had);
    let holders = ledger.servers.iter().filter(|it| log(it).starts_with(committed));
    let holders: Vec<_> = holders.map(|server| server.id).collect();
    let may_have = |other: NodeId| holders.contains(&other) || ledger.has_stopped[place(other.0)];
    let logs = ledger.servers.iter().map(|server| log(server)).chain([committed]);
    // A leader may commit by a change that no disk has yet.
    let logs = logs.chain(ledger.reigns.iter().map(|reign| &*reign.log));
    let mut all = logs.flat_map(|log| ledger.from(log, Index::ZERO));
    if all.any(|members| members.has_majority(may_have)) {
        return Ok(());
    }
    let detail = format!(
        "{id} {} without {}, which is committed. Of the others, {} has it.",
        words::after_loss(step),
        words::entry(committed, had),
        words::servers(holders)
    );
    Err(Breach::new(Obligation::PromiseWaitsForDisk, detail).by("entries"))
}
