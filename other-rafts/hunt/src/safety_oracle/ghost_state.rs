//! The oracle's ghost state: the history of leaders, votes and commits, inferred from views. No server knows all of it.

use std::sync::Arc;

use raft_core::{Entry, Index, LogPosition, Membership, NodeId, Term};
use raft_driver::parts::{History, counts_when_applied};
use raft_view::obligations::whole_log::{common, configurations, last, up_to};

use crate::fuzz_target::{MAX_SERVERS, place};
use crate::safety_oracle::clients::Clients;

/// A server's view with its full log, including the entries that its snapshot replaces.
pub(crate) type FullView = raft_view::View<'static>;

/// One step of one server, described by its views before and after.
pub(crate) struct Step<'s> {
    pub(crate) before: &'s FullView,
    pub(crate) after: &'s FullView,
    /// The raw view that the driver reported after the step.
    pub(crate) shown: &'s raft_driver::View,
    pub(crate) restarts: bool,
    /// Whether an I/O error was injected.
    pub(crate) fails: bool,
    /// Whether the step sends no message.
    pub(crate) is_mute: bool,
    /// If the step grants a vote: the candidate and its last log position.
    pub(crate) vote: Option<(NodeId, LogPosition)>,
}

impl Step<'_> {
    /// Returns whether the server acts as leader. This includes committing its own removal and stepping down.
    pub(crate) fn leads(&self) -> bool {
        let was = self.before.leads().filter(|_| !self.restarts);
        self.after.leads().or(was) == Some(self.after.term)
    }

    /// Returns whether the server may lose unpersisted state in this step.
    pub(crate) fn forgets(&self) -> bool {
        self.restarts || self.fails
    }

    /// Returns whether the step applies entries. Loading state at a restart does not count.
    pub(crate) fn applies(&self) -> bool {
        !self.restarts && self.after.applied > self.before.applied
    }

    /// Returns the commit index before the step, or 0 for a restart.
    pub(crate) fn former_commit(&self) -> Index {
        if self.restarts { Index::ZERO } else { self.before.commit }
    }
}

/// One leader's term of office.
#[derive(Clone)]
pub(crate) struct Tenure {
    pub(crate) term: Term,
    pub(crate) leader: NodeId,
    /// Whether the term may legitimately be won again: the leader crashed in the step in which it won, has not led since,
    /// and either sent no message in that step or needed only its own vote.
    pub(crate) may_be_undone: bool,
    /// The longest log that the leader has had.
    pub(crate) log: Arc<[Entry]>,
    /// The highest index that the leader legitimately committed, even if it crashed in that step.
    pub(crate) commit: Index,
    /// For each server, the longest prefix of `log` that it ever held in this term, and so may have acknowledged.
    pub(crate) acknowledged: [Index; MAX_SERVERS],
    /// Like `acknowledged`, but without the entries that a server lost before it saw a later term.
    pub(crate) kept: [Index; MAX_SERVERS],
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Vote {
    pub(crate) term: Term,
    pub(crate) voter: NodeId,
    pub(crate) candidate: NodeId,
}

#[derive(Clone)]
pub(crate) struct GhostState {
    pub(crate) initial: Arc<Membership>,
    /// The latest view of each server. For a stopped server, its last view while running.
    pub(crate) servers: Vec<Arc<FullView>>,
    /// Whether each server stopped or crashed mid-step. Its disk may then hold more than its view in `servers` shows.
    pub(crate) has_stopped: [bool; MAX_SERVERS],
    pub(crate) history: History,
    pub(crate) tenures: Vec<Tenure>,
    /// Every vote seen in a view, with the voter's least up-to-date log position. A candidate may count only these votes.
    pub(crate) shown_votes: Vec<(Vote, (Term, Index))>,
    /// The binding votes: those that were sent, and each leader's vote for itself.
    pub(crate) cast_votes: Vec<Vote>,
    /// Whether the membership may have changed without a log entry. Majority checks are then skipped.
    pub(crate) members_are_hidden: bool,
    /// Whether the driver says that a learner may lead.
    pub(crate) learners_campaign: bool,
    /// The outcomes of client proposals, if the driver reports them.
    pub(crate) clients: Option<Clients>,
    /// Whether proposing the same command again is a client retry, which must be applied only once.
    pub(crate) has_retries: bool,
    highest_terms: [Term; MAX_SERVERS],
}

pub(crate) fn log(server: &FullView) -> &[Entry] {
    &server.log.entries
}

pub(crate) fn end(log: &[Entry]) -> Index {
    Index(log.len() as u64)
}

/// Returns the sort key for the up-to-date comparison of logs (paper, 5.4.1).
pub(crate) fn recency(log: &[Entry]) -> (Term, Index) {
    (last(log).term, end(log))
}

pub(crate) fn decided_log(history: &History) -> Vec<Entry> {
    history.common.decided.iter().map(|decided| decided.entry.clone()).collect()
}

/// Returns the index up to which two logs agree.
pub(crate) fn agreement(log: &[Entry], other: &[Entry]) -> Index {
    end(common(log, other))
}

impl GhostState {
    /// Creates the ghost state of a cluster whose initial members are the servers 1 to `initial`.
    pub(crate) fn new(servers: Vec<Arc<FullView>>, initial: u64, history: History) -> GhostState {
        let initial = Membership::of_voters((1..=initial).map(NodeId).collect());
        GhostState {
            initial: Arc::new(initial),
            servers,
            has_stopped: [false; MAX_SERVERS],
            history,
            tenures: Vec::new(),
            shown_votes: Vec::new(),
            cast_votes: Vec::new(),
            members_are_hidden: false,
            learners_campaign: false,
            clients: None,
            has_retries: false,
            highest_terms: [Term::ZERO; MAX_SERVERS],
        }
    }

    pub(crate) fn tenure(&self, term: Term) -> Option<&Tenure> {
        self.tenures.iter().rfind(|tenure| tenure.term == term)
    }

    /// Returns the highest index that any server has committed.
    pub(crate) fn decided(&self) -> Index {
        Index(self.history.common.decided.len() as u64)
    }

    /// Returns the length of the committed prefix of a log.
    pub(crate) fn decided_in(&self, log: &[Entry]) -> Index {
        let both = log.iter().zip(&self.history.common.decided);
        Index(both.take_while(|(entry, decided)| **entry == decided.entry).count() as u64)
    }

    /// Returns the latest configuration of a log.
    pub(crate) fn latest<'l>(&'l self, log: &'l [Entry]) -> &'l Membership {
        configurations(log).next_back().unwrap_or(&self.initial)
    }

    /// Returns the configuration in effect at `index` of a log, followed by all later configurations.
    pub(crate) fn from<'l>(
        &'l self,
        log: &'l [Entry],
        index: Index,
    ) -> impl Iterator<Item = &'l Membership> {
        let head = up_to(log, index);
        let later = configurations(&log[head.len()..]).map(|it| &**it);
        std::iter::once(self.latest(head)).chain(later)
    }

    /// Returns the configurations in which a server may count a majority during a step: those in effect before, during
    /// and after it, and the configuration at the index that it commits.
    pub(crate) fn counted<'l>(
        &'l self,
        step: &Step<'l>,
        commits: Option<Index>,
    ) -> impl Iterator<Item = &'l Membership> {
        let (before, after) = (step.before, step.after);
        let (first, last) = if counts_when_applied(self.latest(log(after))) {
            (before.applied, after.applied.max(before.applied))
        } else {
            (end(log(before)).min(commits.unwrap_or(end(log(before)))), end(log(after)))
        };
        self.from(up_to(log(after), last), first)
    }

    /// Records a step's votes, leadership and entries, even if a crash interrupts it (`is_torn`): peers may rely on them.
    pub(crate) fn note(&mut self, step: &Step<'_>, is_torn: bool) {
        let (after, own) = (step.after, place(step.after.id.0));
        let (term, entries) = (after.term, log(after));
        if let Some(candidate) = after.voted_for {
            let vote = Vote { term, voter: after.id, candidate };
            let own = recency(entries);
            match self.shown_votes.iter_mut().find(|(shown, _)| *shown == vote) {
                Some((_, least)) => *least = own.min(*least),
                None => self.shown_votes.push((vote, own)),
            }
        }
        if step.leads() && self.tenure(term).is_none() {
            // A voter may report its log position before it knows the winner, as with a fetch in KRaft.
            let mut had = [Index::ZERO; MAX_SERVERS];
            for server in self.servers.iter().filter(|server| server.term >= term) {
                had[place(server.id.0)] = agreement(log(server), entries);
            }
            let (leader, log, commit) = (after.id, entries.into(), Index::ZERO);
            let mut votes = self.shown_votes.iter().map(|(vote, _)| vote);
            let has_voters =
                votes.any(|it| (it.term, it.candidate) == (term, leader) && it.voter != leader);
            let may_be_undone = is_torn && (step.is_mute || !has_voters);
            let (acknowledged, kept) = (had, had);
            let new = Tenure { term, leader, may_be_undone, log, commit, acknowledged, kept };
            self.tenures.push(new);
        }
        // A leader may append entries and leave its term in one step, if several background jobs or timers finish in it.
        let former = step.before.leads().filter(|former| !step.restarts && *former < term);
        for tenure in
            self.tenures.iter_mut().filter(|it| Some(it.term) == former && it.leader == after.id)
        {
            let own = &entries[..entries.partition_point(|entry| entry.term <= tenure.term)];
            if own.starts_with(&tenure.log) {
                tenure.log = own.into();
            }
        }
        // A server that accepts entries and campaigns in one step may have acknowledged them in its previous term.
        let campaigns =
            !step.restarts && after.voted_for == Some(after.id) && term > step.before.term;
        let left = self.tenures.iter_mut().filter(|it| campaigns && it.term.0 == term.0 - 1);
        for tenure in left.filter(|it| it.term >= self.highest_terms[own]) {
            tenure.kept[own] = agreement(entries, &tenure.log);
            tenure.acknowledged[own] = tenure.acknowledged[own].max(tenure.kept[own]);
        }
        let highest = self.highest_terms[own].max(term);
        self.highest_terms[own] = highest;
        for tenure in self.tenures.iter_mut().filter(|it| it.term == term || it.term == highest) {
            let is_own =
                (tenure.leader, Some(tenure.term)) == (after.id, step.leads().then_some(term));
            tenure.may_be_undone &= is_torn || !is_own;
            if is_own && !tenure.log.starts_with(entries) {
                tenure.log = entries.into();
            }
            let has = agreement(entries, &tenure.log);
            tenure.acknowledged[own] = tenure.acknowledged[own].max(has);
            tenure.kept[own] = if tenure.term == highest { has } else { has.max(tenure.kept[own]) };
        }
    }
}
