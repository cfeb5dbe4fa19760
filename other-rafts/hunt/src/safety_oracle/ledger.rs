//! What the steps of a run have shown so far. No server knows all of it, and views show it without the messages.

use std::sync::Arc;

use raft_core::{Entry, Index, LogPosition, Membership, NodeId, Term};
use raft_driver::parts::{History, counts_when_applied};
use raft_view::obligations::whole_log::{common, configurations, last, up_to};

use crate::safety_oracle::clients::Clients;
use crate::target::path::{MOST_SERVERS, place};

/// A server with its whole log: also the entries that its snapshot replaces.
pub(crate) type Whole = raft_view::View<'static>;

/// A step of one server, as views show it.
pub(crate) struct Step<'s> {
    pub(crate) before: &'s Whole,
    pub(crate) after: &'s Whole,
    /// The server after the step, as its driver shows it.
    pub(crate) shown: &'s raft_driver::View,
    pub(crate) restarts: bool,
    /// Whether an operation fails in it.
    pub(crate) fails: bool,
    /// Whether no message leaves in it.
    pub(crate) is_mute: bool,
    /// The candidate whose request gets the vote of the server in this step, and the end of that candidate's log.
    pub(crate) vote: Option<(NodeId, LogPosition)>,
}

impl Step<'_> {
    /// Returns whether the server acts as the leader of its term. One that is removed commits that, and steps down.
    pub(crate) fn leads(&self) -> bool {
        let was = self.before.leads().filter(|_| !self.restarts);
        self.after.leads().or(was) == Some(self.after.term)
    }

    /// Returns whether the server may lose what it has not stored.
    pub(crate) fn forgets(&self) -> bool {
        self.restarts || self.fails
    }

    /// Returns whether its state machine gets further. What a restart loads does not count.
    pub(crate) fn applies(&self) -> bool {
        !self.restarts && self.after.applied > self.before.applied
    }

    /// Returns the commit index from which the step begins.
    pub(crate) fn former_commit(&self) -> Index {
        if self.restarts { Index::ZERO } else { self.before.commit }
    }
}

/// A term with a leader.
#[derive(Clone)]
pub(crate) struct Reign {
    pub(crate) term: Term,
    pub(crate) leader: NodeId,
    /// Whether the leader crashed in the step in which it won, has not led since, and has won by its own vote alone or told
    /// nobody. Its term may be free.
    pub(crate) may_be_undone: bool,
    /// The longest log that the leader has had.
    pub(crate) log: Arc<[Entry]>,
    /// The highest index that the leader has committed with good reason, even if it crashed in that step.
    pub(crate) commit: Index,
    /// How much of this log each server has ever had in this term, and so may have acknowledged.
    pub(crate) acknowledged: [Index; MOST_SERVERS],
    /// The same, less what the server has lost before it saw a later term.
    pub(crate) kept: [Index; MOST_SERVERS],
}

/// The vote of a server in a term.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Vote {
    pub(crate) term: Term,
    pub(crate) voter: NodeId,
    pub(crate) candidate: NodeId,
}

#[derive(Clone)]
pub(crate) struct Ledger {
    pub(crate) founders: Arc<Membership>,
    /// Each server, or the last that was seen of it before it stopped.
    pub(crate) servers: Vec<Arc<Whole>>,
    /// Whether each has stopped. It may have stored more than was seen of it.
    pub(crate) has_stopped: [bool; MOST_SERVERS],
    pub(crate) history: History,
    pub(crate) reigns: Vec<Reign>,
    /// The votes that views have shown, each with the end of the voter's log. A candidate may count no others.
    pub(crate) shown_votes: Vec<(Vote, (Term, Index))>,
    /// The votes on which somebody may rely: those that were sent, and a leader's for itself.
    pub(crate) cast_votes: Vec<Vote>,
    /// Whether the members may have changed without an entry that says so. Then no majority is known.
    pub(crate) members_are_hidden: bool,
    /// Whether the driver says that a learner may lead.
    pub(crate) learners_campaign: bool,
    /// The clients, if the driver says what they were told.
    pub(crate) clients: Option<Clients>,
    /// Whether a command that is proposed again is a retry.
    pub(crate) has_retries: bool,
    highest_terms: [Term; MOST_SERVERS],
}

pub(crate) fn log(server: &Whole) -> &[Entry] {
    &server.log.entries
}

pub(crate) fn end(log: &[Entry]) -> Index {
    Index(log.len() as u64)
}

/// Returns what decides which of two logs is more up-to-date (paper, 5.4.1).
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

impl Ledger {
    /// Returns the ledger of servers that start with this history. So many of them are founders.
    pub(crate) fn new(servers: Vec<Arc<Whole>>, founders: u64, history: History) -> Ledger {
        let founders = Membership::of_voters((1..=founders).map(NodeId).collect());
        Ledger {
            founders: Arc::new(founders),
            servers,
            has_stopped: [false; MOST_SERVERS],
            history,
            reigns: Vec::new(),
            shown_votes: Vec::new(),
            cast_votes: Vec::new(),
            members_are_hidden: false,
            learners_campaign: false,
            clients: None,
            has_retries: false,
            highest_terms: [Term::ZERO; MOST_SERVERS],
        }
    }

    pub(crate) fn reign(&self, term: Term) -> Option<&Reign> {
        self.reigns.iter().rfind(|reign| reign.term == term)
    }

    /// Returns the index up to which entries are decided.
    pub(crate) fn decided(&self) -> Index {
        Index(self.history.common.decided.len() as u64)
    }

    /// Returns the index up to which a log has the decided entries.
    pub(crate) fn decided_in(&self, log: &[Entry]) -> Index {
        let both = log.iter().zip(&self.history.common.decided);
        Index(both.take_while(|(entry, decided)| **entry == decided.entry).count() as u64)
    }

    /// Returns the latest configuration of a log.
    pub(crate) fn latest<'l>(&'l self, log: &'l [Entry]) -> &'l Membership {
        configurations(log).next_back().unwrap_or(&self.founders)
    }

    /// Returns the configuration of a log at an index, and all later ones.
    pub(crate) fn from<'l>(
        &'l self,
        log: &'l [Entry],
        index: Index,
    ) -> impl Iterator<Item = &'l Membership> {
        let head = up_to(log, index);
        let later = configurations(&log[head.len()..]).map(|it| &**it);
        std::iter::once(self.latest(head)).chain(later)
    }

    /// Returns the configurations by which a server may count in a step: those that it uses before and after it,
    /// those between, and that of the index which it commits.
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

    /// Notes all that others may rightly rely on after a step, even if the server crashes in the middle of it.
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
        if step.leads() && self.reign(term).is_none() {
            // A voter may tell how far its log goes before it knows who wins, as by a fetch of KRaft.
            let mut had = [Index::ZERO; MOST_SERVERS];
            for server in self.servers.iter().filter(|server| server.term >= term) {
                had[place(server.id.0)] = agreement(log(server), entries);
            }
            let (leader, log, commit) = (after.id, entries.into(), Index::ZERO);
            let mut votes = self.shown_votes.iter().map(|(vote, _)| vote);
            let has_voters =
                votes.any(|it| (it.term, it.candidate) == (term, leader) && it.voter != leader);
            let may_be_undone = is_torn && (step.is_mute || !has_voters);
            let (acknowledged, kept) = (had, had);
            let new = Reign { term, leader, may_be_undone, log, commit, acknowledged, kept };
            self.reigns.push(new);
        }
        // A leader may append entries and leave its term in one step, when several jobs or timers end in it.
        let former = step.before.leads().filter(|former| !step.restarts && *former < term);
        for reign in
            self.reigns.iter_mut().filter(|it| Some(it.term) == former && it.leader == after.id)
        {
            let own = &entries[..entries.partition_point(|entry| entry.term <= reign.term)];
            if own.starts_with(&reign.log) {
                reign.log = own.into();
            }
        }
        // A server that takes entries and campaigns in one step has had them in the term that it leaves.
        let campaigns =
            !step.restarts && after.voted_for == Some(after.id) && term > step.before.term;
        let left = self.reigns.iter_mut().filter(|it| campaigns && it.term.0 == term.0 - 1);
        for reign in left.filter(|it| it.term >= self.highest_terms[own]) {
            reign.kept[own] = agreement(entries, &reign.log);
            reign.acknowledged[own] = reign.acknowledged[own].max(reign.kept[own]);
        }
        let highest = self.highest_terms[own].max(term);
        self.highest_terms[own] = highest;
        for reign in self.reigns.iter_mut().filter(|it| it.term == term || it.term == highest) {
            let is_own =
                (reign.leader, Some(reign.term)) == (after.id, step.leads().then_some(term));
            reign.may_be_undone &= is_torn || !is_own;
            if is_own && !reign.log.starts_with(entries) {
                reign.log = entries.into();
            }
            let has = agreement(entries, &reign.log);
            reign.acknowledged[own] = reign.acknowledged[own].max(has);
            reign.kept[own] = if reign.term == highest { has } else { has.max(reign.kept[own]) };
        }
    }
}
