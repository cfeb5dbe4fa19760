//! Checks for actual damage: violations of the paper's Figure 3 or of linearizable reads, as raft-view defines them.

use raft_core::{Index, ReadId};
use raft_driver::Output;
use raft_view::checks::broken_by;
use raft_view::history::Fact;
use raft_view::obligations::whole_log::up_to;
use raft_view::properties::{Property, leader_completeness, log_matching};

use crate::breach::Breach;
use crate::safety_oracle::commits::Commit;
use crate::safety_oracle::ghost_state::{GhostState, Step, agreement, decided_log, log};
use crate::safety_oracle::{clients, describe};

/// Records a step's election win, commits and applied entries. Returns the first property that they violate.
pub(crate) fn record(
    ghost: &mut GhostState,
    step: &Step<'_>,
    wins: bool,
    commit: Option<Commit>,
) -> Result<(), Breach> {
    let (after, entries) = (step.after, log(step.after));
    let (id, term) = (after.id, after.term);
    if wins && ghost.history.common.record(&Fact::Won(term)).is_some() {
        let first = ghost.tenure(term).map_or(id, |tenure| tenure.leader);
        let detail = format!("{id} wins term {term}, which {first} has already won.");
        return Err(Breach::new(Property::ElectionSafety, detail));
    }
    // Clients rely on whatever a leader commits, even if the commit was unjustified.
    let leads = step.leads() && after.commit > step.former_commit();
    let commit = commit.or(leads.then_some(Commit { term, index: after.commit }));
    let committed = commit.map(|Commit { term, index }| {
        let entries = up_to(entries, index).to_vec();
        Fact::Committed { term, first: Index(1), entries }
    });
    let applied = step.applies().then(|| Fact::Restored(up_to(entries, after.applied).to_vec()));
    for fact in committed.iter().chain(&applied) {
        if ghost.history.common.record(fact).is_some() {
            let (index, other) = (ghost.decided_in(entries).next(), decided_log(&ghost.history));
            let (own, other) = (describe::entry(entries, index), describe::entry(&other, index));
            let detail =
                format!("{id} treats {own} as committed, but {other} was already decided.");
            return Err(Breach::new(Property::StateMachineSafety, detail));
        }
    }
    let (applied, commands) = (step.shown.applied, &step.shown.commands);
    let wrong = if ghost.has_retries {
        clients::retry_counts_once(id.0, step.shown)?;
        ghost.history.record_commands_once(applied, commands)
    } else {
        ghost.history.record_commands(applied, commands)
    };
    match wrong {
        Some(wrong) => Err(Breach::new(Property::StateMachineSafety, format!("{id}: {wrong}"))),
        None => Ok(()),
    }
}

/// Checks Leader Append-Only, Log Matching and Leader Completeness after a step.
pub(crate) fn logs(ghost: &GhostState, step: &Step<'_>) -> Result<(), Breach> {
    let (before, after) = (step.before, step.after);
    if !step.restarts && after.still_leads(before) && !log(after).starts_with(log(before)) {
        let lost = describe::entry(log(before), agreement(log(before), log(after)).next());
        return Err(Breach::new(Property::LeaderAppendOnly, format!("{} loses {lost}.", after.id)));
    }
    if let Some(other) = ghost.servers.iter().find(|it| log_matching::broken(after, it)) {
        let differs = agreement(log(after), log(other)).next();
        let detail = format!(
            "{} and {} differ at index {differs}, but have the same term there or at a later index.",
            after.id, other.id
        );
        return Err(Breach::new(Property::LogMatching, detail));
    }
    let history = &ghost.history.common;
    let Some(leader) = ghost.servers.iter().find(|it| leader_completeness::broken(it, history))
    else {
        return Ok(());
    };
    let (lacking, decided) = (ghost.decided_in(log(leader)).next(), decided_log(&ghost.history));
    let (id, term, lacking) = (leader.id, leader.term, describe::entry(&decided, lacking));
    let detail = format!("{id} leads term {term} without {lacking}, which is committed.");
    Err(Breach::new(Property::LeaderCompleteness, detail))
}

/// Checks that the reads served in a step are not stale.
pub(crate) fn reads(ghost: &mut GhostState, output: &Output) -> Result<(), Breach> {
    let history = &mut ghost.history.common;
    for read in &output.reads {
        let (id, index) = (ReadId(read.id), Index(read.index));
        let committed = history.reads.get(&id).copied().unwrap_or_default();
        if !broken_by(history.record(&Fact::ReadServed(id, index))).is_empty() {
            let detail = format!(
                "Read {} sees the log up to index {index}. Index {committed} was committed before it began.",
                read.id
            );
            return Err(Breach::new(Property::Reads, detail));
        }
    }
    Ok(())
}
