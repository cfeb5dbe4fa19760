//! Assigns each step to a term, and checks the [conditions](Condition) under which sorting a run by these terms yields
//! another real run.
//!
//! A step belongs to the term that its server has after the step. A step of a later term is postponed until the search
//! reaches that term. For a step of the current term, this module updates the ghost variables and builds the label.

use raft_core::{Entry, Message, Term};
use raft_trace::{DiskMode, Envelope};
use raft_view::history::Fact;
use raft_view::properties::Property;

use super::alarm::{Alarm, Condition, require, unless_broken};
use super::blocks::Blocks;
use super::ghost::{Ghost, Link, Response, State, grants_vote, is_grant, saturated};
use super::label::{Exit, Label, Letter, Need, Share, Taken};
use super::prophecy::{breaks_earlier_promise, is_in_lost_term, loses_writes};
use crate::cluster::budget::Used;
use crate::cluster::place;
use crate::cluster::server::Server;
use crate::cluster::unfolded_server::unfolded;
use crate::search::bounded_cluster::BoundedCluster;

/// The cause of a step.
#[derive(Clone, Copy)]
pub(super) enum Cause<'a> {
    /// An action that no bound counts, or the delivery of a message that every cell has, such as one of Raft's messages
    /// from an earlier term.
    Free,
    /// The delivery of a letter that carries an earlier term. It is either a variant's old message, or the reply that a
    /// server of an earlier term has given to a request of the current term (see `Sorter::is_question`).
    OldLetter,
    /// An action that counts towards a bound, with the budgets after it.
    Counted(Used),
    /// The delivery of a message of the current term, from the peer at place `from`.
    Letter { from: usize, message: &'a Message, after_read: u8 },
}

impl Cause<'_> {
    pub(super) fn is_counted(self) -> bool {
        matches!(self, Cause::Counted(_))
    }
}

/// A step that has been assigned to a term.
#[expect(clippy::large_enum_variant, reason = "it is only returned")]
pub(super) enum Sorted {
    /// The step happens in the current layer. It has this next state (`None` if the state is unchanged) and this label.
    Now(Option<State>, Label),
    /// The step enters a later term, and is postponed until the search reaches that term.
    Later(Taken),
}

#[derive(Clone, Copy)]
pub(super) struct Sorter<'a> {
    pub(super) system: &'a BoundedCluster,
    pub(super) blocks: &'a Blocks,
    /// The pre-vote requests that are delivered to every state (`all_pre_votes`), sorted. If this list is not empty, it
    /// contains every pre-vote request that a server sends, so those requests do not become letters.
    pub(super) pre_votes: &'a [Message],
    /// The current term.
    pub(super) term: Term,
}

impl Sorter<'_> {
    /// Returns whether a message is a *question*: a request that a server of an earlier term may answer without
    /// entering the request's term.
    pub(super) fn is_question(&self, message: &Message) -> bool {
        match message {
            Message::PreVote(_) => true,
            Message::RequestVote(_) => self.system.config().settings.stability.check_quorum,
            _ => false,
        }
    }

    /// Returns the form in which a state is stored: with its obsolete ghost variables reset, and renamed to its
    /// canonical form.
    pub(super) fn normal_form(&self, mut state: State) -> State {
        state.forget(self.system.config().bounds.changes > 0);
        self.blocks.canonical(state)
    }

    /// Assigns a step to its term and checks it. `before` is the server before the step, or `None` if the step was
    /// postponed from an earlier term.
    pub(super) fn sort(
        &self,
        (before, ghost): (Option<&Server>, &Ghost),
        cause: Cause<'_>,
        mut taken: Taken,
    ) -> Result<Sorted, Alarm> {
        let server = taken.after.as_deref().or(before).expect("a step that has waited has changed");
        let (term, broken) = (server.current_term(), taken.broken);
        // If a step breaks both a property and a condition, report the property, which tells the user more.
        let explained = |alarm| unless_broken(broken).err().unwrap_or(alarm);
        self.check_conditions(cause, server, &taken).map_err(explained)?;
        if !self.pre_votes.is_empty() {
            taken.sent.retain(|it| !matches!(it.message, Message::PreVote(_)));
        }
        if term > self.term {
            return Ok(Sorted::Later(taken));
        }
        if term < self.term {
            unless_broken(broken)?;
            let sent = self.letters(&Ghost::default(), taken.sent, 0);
            return Ok(Sorted::Now(None, Label { sent, ..Label::default() }));
        }
        let mut next = ghost_after(ghost, place(server.id), cause, &taken);
        if self.system.config().settings.disk == DiskMode::Queued
            && let Some((before, after)) = before.zip(taken.after.as_deref())
            && breaks_earlier_promise((before, ghost), (after, &next))
        {
            unless_broken(self.system.reported(Property::PromiseIsDurable.bit()))?;
        }
        let exit = self.exit((before, server), &mut next, cause, &taken);
        let has_won = next[place(server.id)].is_winner;
        require(has_won || !server.is_leader(), Condition::OneWinner).map_err(explained)?;
        let Taken { after, sent, mut facts, .. } = taken;
        if exit.is_none() {
            unless_broken(broken)?;
            // Recording the end of a read would change the history, and so the key. A history that still lists the read
            // does no harm, so the fact is dropped and the step stays in its cell.
            facts.retain(|it| !matches!(it, Fact::ReadEnded(_)));
        }
        let after_read = if let Cause::Letter { after_read, .. } = cause { after_read } else { 0 };
        let label = Label { sent: self.letters(&next, sent, after_read), facts, exit };
        let after = after.map(|it| *it).or_else(|| before.filter(|_| next != *ghost).cloned());
        Ok(Sorted::Now(after.map(|server| self.normal_form(State { server, ghost: next })), label))
    }

    fn check_conditions(
        &self,
        cause: Cause<'_>,
        after: &Server,
        taken: &Taken,
    ) -> Result<(), Alarm> {
        let (Taken { sent, facts, .. }, bounds) = (taken, &self.system.config().bounds);
        let (term, changes) = (after.current_term(), taken.after.is_some());
        let is_proper = |it: &Envelope| {
            let has_receiver = (1..=self.blocks.size as u64).contains(&it.to.0) && it.to != it.from;
            has_receiver && it.message.term() == term
        };
        let is_lost = is_in_lost_term(after) && after.process.as_ref().is_some_and(loses_writes);
        let has_term = after.disk.current_term == term || is_lost;
        require(has_term && sent.iter().all(is_proper), Condition::CarriesTerm)?;
        let is_known = |it: &Envelope| self.pre_votes.binary_search(&it.message).is_ok();
        let mut asks = sent.iter().filter(|it| matches!(it.message, Message::PreVote(_)));
        require(self.pre_votes.is_empty() || asks.all(is_known), Condition::KnownPreVote)?;
        if is_lost {
            let is_public = |it: &Fact| {
                matches!(it, Fact::Won(_) | Fact::Committed { .. } | Fact::ReadServed(..))
            };
            let is_silent = sent.iter().all(is_known) && !facts.iter().any(is_public);
            let has_voted = after.released_vote.is_some();
            require(is_silent && !has_voted && !after.is_leader(), Condition::LostTermIsSilent)?;
        }
        // The limit allows two more entries than raft-core can append, because a variant may append more.
        let entries = bounds.max_term + u64::from(bounds.proposals) + 2 * u64::from(bounds.changes);
        let is_bounded = term.0 <= bounds.max_term && after.log().last_index().0 <= entries + 2;
        require(is_bounded, Condition::Bounded)?;
        require(term <= self.term || !cause.is_counted(), Condition::RaisesTermFreely)?;
        let ignores_or_answers = || {
            let Cause::Letter { from, message, .. } = cause else { return false };
            let answers = |it: &Envelope| self.is_question(message) && place(it.to) == from;
            sent.iter().all(answers) && !changes && facts.is_empty()
        };
        require(term >= self.term || ignores_or_answers(), Condition::AdoptsTerm)
    }

    /// Turns the messages that a step sends into letters. `after_read` comes from the letter that caused the step, if
    /// any.
    fn letters(&self, ghost: &Ghost, sent: Vec<Envelope>, after_read: u8) -> Vec<Letter> {
        let letter = |Envelope { from, to, message }| {
            let [sender, receiver] = [from, to].map(|it| ghost[place(it)]);
            Letter {
                from: self.blocks.of_server(from),
                to: self.blocks.of_server(to),
                from_winner: sender.is_winner,
                to_winner: receiver.is_winner,
                heard: if is_grant(&message) { receiver.heard } else { 0 },
                after_read: after_read.max(sender.confirmed),
                message,
            }
        };
        let mut letters: Vec<Letter> = sent.into_iter().map(letter).collect();
        letters.sort_unstable();
        letters.dedup();
        letters
    }

    /// Returns the step's exit, or `None` if the step keeps the key. Also records a won election or an accepted read in
    /// the server's link to itself.
    fn exit(
        &self,
        (before, after): (Option<&Server>, &Server),
        ghost: &mut Ghost,
        cause: Cause<'_>,
        Taken { facts, broken, .. }: &Taken,
    ) -> Option<Exit> {
        let (own, news) = (place(after.id), News::of(facts));
        let appends =
            after.is_leader() && before.is_none_or(|it| it.log().last() != after.log().last());
        let used = if let Cause::Counted(used) = cause { Some(used) } else { None };
        let News { wins, commit, accepted, served } = news;
        (wins || appends || commit.is_some() || served.is_some() || used.is_some()).then_some(())?;

        let log = unfolded(after.log());
        let commit_epoch = commit.map(|_| before.map_or(0, |it| epoch(&unfolded(it.log()))));
        // Normally a peer is part of a commit's quorum only if it has acknowledged the last committed index. But a step
        // that changes the voters, and so the `epoch`, can commit a joint configuration with one quorum, and further
        // entries with another. Then a peer that has only the first committed index may be part of a quorum too.
        let commit = commit.map(|(first, last)| {
            (if commit_epoch == Some(epoch(&log)) { last } else { first }, last)
        });
        let peers = (0..self.blocks.size).filter(|it| *it != own);
        let need = |peer: usize| Need {
            block: self.blocks.of[peer],
            ..News { commit, ..news }.need(ghost[peer])
        };
        let mut needs: Vec<Need> = peers.map(need).collect();
        needs.sort_unstable();
        ghost[own].is_winner |= wins;
        ghost[own].confirmed = accepted.unwrap_or(ghost[own].confirmed);
        Some(Exit {
            used,
            log: (wins || appends).then_some(log),
            wins,
            serves_read: served.is_some(),
            accepts: accepted.map_or(0, |read| 1 << (read % 8)),
            commit_epoch,
            own_share: share(commit, saturated(after.disk.log.last_index().0)),
            needs,
            broken: *broken,
        })
    }
}

/// Returns the ghost variables of the server at the place `own` after a step in the current term.
fn ghost_after(ghost: &Ghost, own: usize, cause: Cause<'_>, taken: &Taken) -> Ghost {
    let mut next = *ghost;
    if let Cause::Letter { from, message, after_read } = cause {
        let (grants_vote, changes_server) = (grants_vote(&taken.sent, from), taken.after.is_some());
        next[from].receive(message, after_read, Response { grants_vote, changes_server });
    }
    let waits = next[own].waits.saturating_sub(taken.notices);
    next[own].waits = match taken.asks_after {
        Some(new) if next.iter().all(|it| it.asked == 0) => new,
        new => waits.min(new.unwrap_or(waits)),
    };
    taken.sent.iter().for_each(|it| next[place(it.to)].send(&it.message));
    next
}

/// Returns how many of a step's committed entries a server has, if it has the entries up to `index`. `commit` is `None`
/// if the step commits nothing, and otherwise holds two indexes:
///
/// 1. the lowest index that a server must have to be part of a quorum of this commit;
/// 2. the last index that the step commits.
fn share(commit: Option<(u8, u8)>, index: u8) -> Share {
    match commit {
        Some((_, last)) if index >= last => Share::All,
        Some((lowest, _)) if index >= lowest => Share::Part,
        _ => Share::Nothing,
    }
}

/// A summary of the facts of a step that affect the key.
#[derive(Clone, Copy, Default)]
struct News {
    wins: bool,
    /// The first and the last index that the step commits.
    commit: Option<(u8, u8)>,
    /// The read that begins in the step and is still pending after it.
    accepted: Option<u8>,
    /// The latest read that the step serves.
    served: Option<u8>,
}

impl News {
    fn of(facts: &[Fact]) -> News {
        let mut news = News::default();
        for fact in facts {
            match fact {
                Fact::Won(_) => news.wins = true,
                Fact::Committed { first, entries, .. } => {
                    let first_of_all = news.commit.map_or(saturated(first.0), |it| it.0);
                    news.commit =
                        Some((first_of_all, saturated(first.prev().plus(entries.len()).0)));
                }
                Fact::ReadBegan(read) if !facts.contains(&Fact::ReadEnded(*read)) => {
                    news.accepted = Some(saturated(read.0));
                }
                Fact::ReadServed(read, _) => news.served = news.served.max(Some(saturated(read.0))),
                Fact::Applied(..) | Fact::Restored(_) | Fact::ReadBegan(_) | Fact::ReadEnded(_) => {
                }
            }
        }
        news
    }

    /// Returns the messages that one peer must have sent for the step to be possible, given the server's link to that
    /// peer: the peer's vote if the step wins the election with it, and the peer's acknowledgement if the step commits
    /// with it.
    fn need(self, link: Link) -> Need {
        let mut need = Need::default();
        need.link.is_winner = link.is_winner;
        need.confirms = self.served.is_some_and(|read| link.confirmed >= read);
        if self.wins && link.counted {
            (need.link.counted, need.link.asked) = (true, link.asked);
        }
        if let Some((_, last)) = self.commit.filter(|(lowest, _)| link.credited >= *lowest) {
            need.link.credited = link.credited.min(last);
            need.share = share(self.commit, link.credited);
        }
        need
    }
}

/// Returns the *epoch* of a log: how often the voters change in it. Entering and leaving a joint configuration count
/// once each.
fn epoch(log: &[Entry]) -> u8 {
    let are_joint = log.iter().filter_map(Entry::membership).map(|it| it.is_joint());
    are_joint.fold(0, |epoch, is_joint| epoch.wrapping_add(u8::from(is_joint != (epoch % 2 == 1))))
}
