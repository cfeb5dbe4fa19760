//! The obligations about terms and votes.

use raft_core::NodeId;
use raft_view::obligations::Obligation;
use raft_view::obligations::whole_log::last;

use crate::breach::Breach;
use crate::safety_oracle::describe;
use crate::safety_oracle::ghost_state::{GhostState, Step, Vote, log, recency};

/// Returns whether the server wins an election in this step. Resuming leadership after a restart does not count.
pub(crate) fn wins(ghost: &GhostState, step: &Step<'_>) -> bool {
    let after = step.after;
    let resumes = step.restarts && ghost.tenure(after.term).is_some_and(|it| it.leader == after.id);
    after.leads().is_some() && !resumes && !after.still_leads(step.before)
}

/// Returns the vote that becomes binding in this step.
///
/// A candidate's vote for itself is binding only if it wins. A vote for an established leader has no effect.
pub(crate) fn cast(ghost: &GhostState, step: &Step<'_>, wins: bool) -> Option<Vote> {
    let (term, voter) = (step.after.term, step.after.id);
    let leads = |id: NodeId| ghost.tenure(term).is_some_and(|tenure| tenure.leader == id);
    let answered = step.vote.map(|(candidate, _)| candidate).filter(|it| !leads(*it));
    let vote = Vote { term, voter, candidate: answered.or(wins.then_some(voter))? };
    (!ghost.cast_votes.contains(&vote)).then_some(vote)
}

/// Checks a new vote: one per term, and only for an up-to-date log.
pub(crate) fn vote(ghost: &GhostState, step: &Step<'_>, vote: Vote) -> Result<(), Breach> {
    let Vote { term, voter, candidate } = vote;
    if let Some(first) = ghost.cast_votes.iter().find(|it| (it.term, it.voter) == (term, voter)) {
        let first = first.candidate;
        let detail = format!(
            "{voter} votes for {candidate} in term {term}, but already voted for {first} in that term."
        );
        return Err(Breach::new(Obligation::OneVotePerTerm, detail));
    }
    let own = last(log(step.after));
    match step.vote {
        Some((_, theirs)) if (theirs.term, theirs.index) < (own.term, own.index) => {
            let detail = format!(
                "{voter}, whose log ends at {}@{}, votes for {candidate}, whose log ends at {}@{}.",
                own.index, own.term, theirs.index, theirs.term
            );
            Err(Breach::new(Obligation::VoteNeedsUpToDateLog, detail))
        }
        _ => Ok(()),
    }
}

/// Checks that the term never decreases. A crash or an I/O error may lose a term in which the server has not voted.
pub(crate) fn term(ghost: &GhostState, step: &Step<'_>) -> Result<(), Breach> {
    let (id, was, is) = (step.after.id, step.before.term, step.after.term);
    if is < was && !step.forgets() {
        let detail = format!("The term of {id} decreases from {was} to {is}.");
        return Err(Breach::new(Obligation::TermNeverFalls, detail));
    }
    let Some(vote) = ghost.cast_votes.iter().find(|vote| vote.voter == id && vote.term > is) else {
        return Ok(());
    };
    let detail = format!(
        "{id} {} in term {is}, without its vote for {} in term {}.",
        describe::after_loss(step),
        vote.candidate,
        vote.term
    );
    Err(Breach::new(Obligation::PromiseWaitsForDisk, detail).by("vote"))
}

/// Checks that the winner of an election had a majority of valid votes.
///
/// A view can show a vote that no request asked for: after a crash between writes, or because the server heard of a
/// candidate. Views do not show whether that vote is later sent, so it is checked here, once it has helped elect a leader.
pub(crate) fn election(ghost: &GhostState, step: &Step<'_>) -> Result<(), Breach> {
    let (candidate, term) = (step.after.id, step.after.term);
    if step.after.voted_for != Some(candidate) || ghost.members_are_hidden {
        return Ok(());
    }
    let votes =
        ghost.shown_votes.iter().filter(|(it, _)| (it.term, it.candidate) == (term, candidate));
    let is_fit =
        |(vote, end): &&(Vote, _)| vote.voter == candidate || *end <= recency(log(step.before));
    let all: Vec<NodeId> = votes.clone().map(|(vote, _)| vote.voter).collect();
    let fit: Vec<NodeId> = votes.filter(is_fit).map(|(vote, _)| vote.voter).collect();
    let elect = |voters: &[NodeId]| {
        ghost.counted(step, None).any(|it| it.has_majority(|id| voters.contains(&id)))
    };
    if elect(&fit) {
        return Ok(());
    }
    let leads = format!(
        "{candidate} leads term {term} with the votes of {}",
        describe::servers(all.iter().copied())
    );
    if elect(&all) {
        let ahead = describe::servers(all.into_iter().filter(|id| !fit.contains(id)));
        let detail = format!("{leads}. Its log is less up-to-date than that of {ahead}.");
        return Err(Breach::new(Obligation::VoteNeedsUpToDateLog, detail));
    }
    let members = ghost.counted(step, None).next().unwrap_or(&ghost.initial);
    Err(Breach::new(
        Obligation::MajorityElects,
        format!("{leads}. Its voters are {}.", describe::voters(members)),
    ))
}
