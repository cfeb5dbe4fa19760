//! Detects initial states whose votes or elections contradict the election restriction (paper, section 5.4.1). Such a
//! scenario is still explored, but with a warning.
//!
//! An initial state does not record what a log contained when a vote was cast. However, a server that is still in the
//! term of its vote can since have received entries only from that term's leader. So only the votes of such servers are
//! checked, and some unreachable states go undetected.

use itertools::Itertools as _;
use raft_core::{Entry, NodeId, Term, quorum};
use raft_trace::DiskMode;

use super::file::Scenario;
use crate::cluster::unfolded_server::UnfoldedServer;

/// Returns an explanation if the scenario's initial state is found to be unreachable in Raft.
pub(super) fn impossible_start(scenario: &Scenario) -> Option<String> {
    let servers = scenario.start.servers.iter().map(UnfoldedServer::of).collect_vec();
    let start = Start {
        voters: &servers[..scenario.config.settings.founders().len()],
        // With a queued disk, a leader sends entries before they are durable, so a crash can remove them from its own
        // log while followers keep them.
        keeps_own_entries: scenario.config.settings.disk == DiskMode::Atomic,
        servers: &servers,
    };
    let terms = servers.iter().flat_map(|it| it.log.iter()).map(|it| it.term).sorted().dedup();
    let of_elections = terms.filter_map(|term| start.impossible_election(term));
    of_elections.chain(servers.iter().filter_map(|it| start.impossible_vote(it))).next()
}

struct Start<'a> {
    servers: &'a [UnfoldedServer],
    /// The initial members.
    voters: &'a [UnfoldedServer],
    keeps_own_entries: bool,
}

impl Start<'_> {
    /// Returns an explanation if a log has entries of `term` although no server can have been the leader that appended
    /// them.
    fn impossible_election(&self, term: Term) -> Option<String> {
        let ends = self.servers.iter().map(|it| up_to(&it.log, term));
        let led = ends.filter(|it| last_term(it) == term).max_by_key(|it| it.len())?;
        let elected_with = before(led, term);
        let reasons = self.possible_leaders(term).map(|leader| {
            let kept = if self.keeps_own_entries { led } else { &[] };
            if leader.disk_term == term && !leader.log.starts_with(kept) {
                return Some(format!(
                    "{} lacks entries that it appended as the leader of term {term}",
                    leader.id
                ));
            }
            let voters = self.possible_voters(term, leader.id);
            let (refusing, granting): (Vec<_>, Vec<_>) =
                voters.partition(|it| it.id != leader.id && refuses(it, term, elected_with));
            let refusing = refusing.first().filter(|_| granting.len() < self.majority())?;
            Some(refusal(refusing, leader.id, term))
        });
        let nobody =
            || format!("no majority of the initial members has voted for a leader of term {term}");
        Some(reasons.collect::<Option<Vec<_>>>()?.into_iter().next().unwrap_or_else(nobody))
    }

    /// Returns an explanation if `voter` cannot have cast its vote, whether or not the candidate won.
    fn impossible_vote(&self, voter: &UnfoldedServer) -> Option<String> {
        let (term, id) = (voter.disk_term, voter.disk_vote.filter(|it| *it != voter.id)?);
        let candidate = self.servers.iter().find(|it| it.id == id && it.disk_term == term)?;
        // If another candidate may have won this term, it may have overwritten both logs since the vote.
        let is_unchanged = self.possible_leaders(term).all(|it| it.id == id);
        (is_unchanged && refuses(voter, term, before(&candidate.log, term)))
            .then(|| refusal(voter, id, term))
    }

    fn possible_voters(
        &self,
        term: Term,
        candidate: NodeId,
    ) -> impl Iterator<Item = &UnfoldedServer> {
        self.voters.iter().filter(move |it| {
            it.disk_term > term || it.disk_term == term && it.disk_vote == Some(candidate)
        })
    }

    fn possible_leaders(&self, term: Term) -> impl Iterator<Item = &UnfoldedServer> {
        self.voters.iter().filter(move |candidate| {
            let voters = || self.possible_voters(term, candidate.id);
            voters().any(|it| it.id == candidate.id) && voters().count() >= self.majority()
        })
    }

    fn majority(&self) -> usize {
        quorum::majority(self.voters.len())
    }
}

/// Returns whether `voter`, if still in `term`, must have refused its vote to a candidate with this log. Only entries
/// of earlier terms are compared: entries replicated from that candidate after the vote cannot make this prefix more up
/// to date than the candidate's.
fn refuses(voter: &UnfoldedServer, term: Term, candidate: &[Entry]) -> bool {
    let [own, other] = [before(&voter.log, term), candidate].map(|it| (last_term(it), it.len()));
    voter.disk_term == term && own > other
}

fn refusal(voter: &UnfoldedServer, candidate: NodeId, term: Term) -> String {
    format!(
        "{} cannot have voted for {candidate} in term {term}, because its own log was more up to date",
        voter.id
    )
}

fn up_to(log: &[Entry], term: Term) -> &[Entry] {
    &log[..log.partition_point(|it| it.term <= term)]
}

fn before(log: &[Entry], term: Term) -> &[Entry] {
    &log[..log.partition_point(|it| it.term < term)]
}

fn last_term(log: &[Entry]) -> Term {
    log.last().map_or(Term::ZERO, |it| it.term)
}
