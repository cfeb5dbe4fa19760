//! The obligations about terms and votes.

use raft_core::NodeId;
use raft_view::obligations::Obligation;
use raft_view::obligations::whole_log::last;

use crate::breach::Breach;
use crate::safety_oracle::ledger::{Ledger, Step, Vote, log, recency};
use crate::safety_oracle::words;

/// Returns whether the server becomes the leader of its term. One that leads again after a restart does not.
pub(crate) fn wins(ledger: &Ledger, step: &Step<'_>) -> bool {
    let after = step.after;
    let resumes = step.restarts && ledger.reign(after.term).is_some_and(|it| it.leader == after.id);
    after.leads().is_some() && !resumes && !after.still_leads(step.before)
}

/// Returns the vote on which somebody may rely from this step on.
///
/// A candidate's vote for itself binds it only if it wins. A vote for a server that leads already decides nothing.
pub(crate) fn cast(ledger: &Ledger, step: &Step<'_>, wins: bool) -> Option<Vote> {
    let (term, voter) = (step.after.term, step.after.id);
    let leads = |id: NodeId| ledger.reign(term).is_some_and(|reign| reign.leader == id);
    let answered = step.vote.map(|(candidate, _)| candidate).filter(|it| !leads(*it));
    let vote = Vote { term, voter, candidate: answered.or(wins.then_some(voter))? };
    (!ledger.cast_votes.contains(&vote)).then_some(vote)
}

/// Judges a vote that is [`cast`].
pub(crate) fn vote(ledger: &Ledger, step: &Step<'_>, vote: Vote) -> Result<(), Breach> {
    let Vote { term, voter, candidate } = vote;
    if let Some(first) = ledger.cast_votes.iter().find(|it| (it.term, it.voter) == (term, voter)) {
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

/// A crash or an error may undo a term in which the server has promised nothing.
pub(crate) fn term(ledger: &Ledger, step: &Step<'_>) -> Result<(), Breach> {
    let (id, was, is) = (step.after.id, step.before.term, step.after.term);
    if is < was && !step.forgets() {
        let detail = format!("The term of {id} decreases from {was} to {is}.");
        return Err(Breach::new(Obligation::TermNeverFalls, detail));
    }
    let Some(vote) = ledger.cast_votes.iter().find(|vote| vote.voter == id && vote.term > is)
    else {
        return Ok(());
    };
    let detail = format!(
        "{id} {} in term {is}, without its vote for {} in term {}.",
        words::after_loss(step),
        vote.candidate,
        vote.term
    );
    Err(Breach::new(Obligation::PromiseWaitsForDisk, detail).by("vote"))
}

/// Judges a server that [`wins`].
///
/// A view can get a vote without a request: by a torn write, or because the server has heard of a candidate. Whether
/// the server then grants the request, no view shows. So such a vote is judged here, when it has counted.
pub(crate) fn election(ledger: &Ledger, step: &Step<'_>) -> Result<(), Breach> {
    let (candidate, term) = (step.after.id, step.after.term);
    if step.after.voted_for != Some(candidate) || ledger.members_are_hidden {
        return Ok(());
    }
    let votes =
        ledger.shown_votes.iter().filter(|(it, _)| (it.term, it.candidate) == (term, candidate));
    let is_fit =
        |(vote, end): &&(Vote, _)| vote.voter == candidate || *end <= recency(log(step.before));
    let all: Vec<NodeId> = votes.clone().map(|(vote, _)| vote.voter).collect();
    let fit: Vec<NodeId> = votes.filter(is_fit).map(|(vote, _)| vote.voter).collect();
    let elect = |voters: &[NodeId]| {
        ledger.counted(step, None).any(|it| it.has_majority(|id| voters.contains(&id)))
    };
    if elect(&fit) {
        return Ok(());
    }
    let leads = format!(
        "{candidate} leads term {term} with the votes of {}",
        words::servers(all.iter().copied())
    );
    if elect(&all) {
        let ahead = words::servers(all.into_iter().filter(|id| !fit.contains(id)));
        let detail = format!("{leads}. Its log is less up-to-date than that of {ahead}.");
        return Err(Breach::new(Obligation::VoteNeedsUpToDateLog, detail));
    }
    let members = ledger.counted(step, None).next().unwrap_or(&ledger.founders);
    Err(Breach::new(
        Obligation::MajorityElects,
        format!("{leads}. Its voters are {}.", words::voters(members)),
    ))
}
