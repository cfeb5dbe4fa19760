//! The obligations about logs, and about a leader's match indexes.

use raft_core::{Index, NodeId};
use raft_view::obligations::Obligation;
use raft_view::obligations::whole_log::{last, up_to};

use crate::breach::Breach;
use crate::fuzz_target::place;
use crate::safety_oracle::describe;
use crate::safety_oracle::ghost_state::{FullView, GhostState, Step, agreement, end, log};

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

/// Checks that a server truncates only entries that its leader lacks or that conflict with a commit. A leader that steps
/// down may also discard its own uncommitted entries, since a crash could lose them too.
pub(crate) fn keeps_what_agrees(ghost: &GhostState, step: &Step<'_>) -> Result<(), Breach> {
    let (before, after) = (step.before, step.after);
    let kept = agreement(log(before), log(after));
    let Some(lost) = before.log.entry(kept.next()).filter(|_| !step.forgets()) else {
        return Ok(());
    };
    let (tenure, decided) = (ghost.tenure(after.term), ghost.decided_in(log(before)));
    if tenure.is_some_and(|tenure| agreement(log(before), &tenure.log) <= kept)
        || (decided <= kept && decided < ghost.decided())
        || (before.leads() == Some(lost.term) && before.commit <= kept)
    {
        return Ok(());
    }
    let reason = match tenure {
        Some(tenure) => format!("its leader {} has that entry too", tenure.leader),
        None => format!("term {} has no leader", after.term),
    };
    let lost = describe::entry(log(before), kept.next());
    let detail = format!("{} drops {lost}, although {reason}.", after.id);
    Err(Breach::new(Obligation::FollowerKeepsWhatAgrees, detail).by("drops"))
}

/// Every log must be a prefix of the log of the leader that created its last entry.
pub(crate) fn takes_from_leader(ghost: &GhostState, step: &Step<'_>) -> Result<(), Breach> {
    let (id, entries) = (step.after.id, log(step.after));
    let Some(tenure) = ghost.tenure(last(entries).term) else { return Ok(()) };
    let differs = agreement(entries, &tenure.log).next();
    if differs > end(entries) {
        return Ok(());
    }
    let detail = format!(
        "The log of {id} ends in term {}, and has {}. {}, the leader of that term, never had this entry.",
        tenure.term,
        describe::entry(entries, differs),
        tenure.leader
    );
    Err(Breach::new(Obligation::FollowerKeepsWhatAgrees, detail).by("takes"))
}

/// Checks a leader's match indexes against the followers' logs. Skips indexes up to the commit index: they commit nothing.
pub(crate) fn matches_are_facts(ghost: &GhostState, leader: &FullView) -> Result<(), Breach> {
    let Some(tenure) = leader.leads().and_then(|term| ghost.tenure(term)) else { return Ok(()) };
    let is_shown = tenure.leader == leader.id && !log(leader).is_empty();
    for known in leader.followers.iter().filter(|it| is_shown && it.match_index > leader.commit) {
        let (id, follower, index) = (leader.id, known.follower, known.match_index);
        let believes =
            || format!("{id} believes that {follower} has {}", describe::entry(log(leader), index));
        if index > tenure.acknowledged[place(follower.0)] {
            let detail =
                format!("{}. {follower} never had that entry in term {}.", believes(), tenure.term);
            return Err(Breach::new(Obligation::AcknowledgementIsTrue, detail));
        }
        if index > tenure.kept[place(follower.0)] {
            let detail = format!("{}. {follower} has lost it.", believes());
            return Err(Breach::new(Obligation::PromiseWaitsForDisk, detail).by("entries"));
        }
    }
    Ok(())
}

/// After a crash or an I/O error, each committed entry must remain on a majority of some configuration in some log.
pub(crate) fn crash_keeps_commits(ghost: &GhostState, step: &Step<'_>) -> Result<(), Breach> {
    let (id, had) = (step.after.id, ghost.decided_in(log(step.before)));
    if !step.forgets() || ghost.members_are_hidden || ghost.decided_in(log(step.after)) >= had {
        return Ok(());
    }
    let committed = up_to(log(step.before), had);
    let holders = ghost.servers.iter().filter(|it| log(it).starts_with(committed));
    let holders: Vec<_> = holders.map(|server| server.id).collect();
    let may_have = |other: NodeId| holders.contains(&other) || ghost.has_stopped[place(other.0)];
    let logs = ghost.servers.iter().map(|server| log(server)).chain([committed]);
    // A leader may have committed under a configuration that is on no disk yet.
    let logs = logs.chain(ghost.tenures.iter().map(|tenure| &*tenure.log));
    let mut all = logs.flat_map(|log| ghost.from(log, Index::ZERO));
    if all.any(|members| members.has_majority(may_have)) {
        return Ok(());
    }
    let detail = format!(
        "{id} {} without {}, which is committed. Of the others, {} has it.",
        describe::after_loss(step),
        describe::entry(committed, had),
        describe::servers(holders)
    );
    Err(Breach::new(Obligation::PromiseWaitsForDisk, detail).by("entries"))
}
