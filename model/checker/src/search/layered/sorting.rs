//! Assigns each real step to a term, and checks the [conditions](Condition) under which that sorts a run.

use raft_core::{Entry, Message, Term};
use raft_trace::Envelope;
use raft_view::history::Fact;

use super::alarm::{Alarm, Condition, require, unless_broken};
use super::blocks::Blocks;
use super::ghost::{Ghost, Link, Response, State, grants_vote, is_grant, saturated};
use super::label::{Exit, Label, Letter, Need, Share};
use crate::cluster::budget::Used;
use crate::cluster::place;
use crate::cluster::server::Server;
use crate::cluster::unfolded_server::unfolded;
use crate::config::BoundedConfig;

/// The result of a real step.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Taken {
    pub(super) after: Server,
    pub(super) sent: Vec<Envelope>,
    pub(super) facts: Vec<Fact>,
    pub(super) broken: u64,
}

/// The cause of a step.
#[derive(Clone, Copy)]
pub(super) enum Cause<'a> {
    /// An action that no bound counts, or a message of an earlier term.
    Free,
    /// An action after which these budgets are used.
    Counted(Used),
    /// A message of the current term.
    Letter { from: usize, message: &'a Message, after_read: u8 },
}

/// A step with its term.
pub(super) enum Sorted {
    /// It belongs to the current term. The state is `None` if it stays as it is.
    Now(Option<State>, Label),
    /// It enters a later term, and waits until that begins.
    Later(Taken),
}

#[derive(Clone, Copy)]
pub(super) struct Sorter<'a> {
    pub(super) config: &'a BoundedConfig,
    pub(super) blocks: &'a Blocks,
    /// The current term.
    pub(super) term: Term,
}

impl Sorter<'_> {
    /// Returns whether a server of an earlier term may answer this message without entering its term.
    pub(super) fn is_question(&self, message: &Message) -> bool {
        match message {
            Message::PreVote(_) => true,
            Message::RequestVote(_) => self.config.settings.stability.check_quorum,
            _ => false,
        }
    }

    /// Forgets what no longer matters in a state, and renames it to its canonical form.
    pub(super) fn normal_form(&self, mut state: State) -> State {
        state.forget(self.config.bounds.changes > 0);
        self.blocks.canonical(state)
    }

    /// Sorts a step. `before` is `None` if the step has waited for this term.
    pub(super) fn sort(
        &self,
        (before, ghost): (Option<&Server>, &Ghost),
        cause: Cause<'_>,
        taken: Taken,
    ) -> Result<Sorted, Alarm> {
        let (term, changes_server) = (taken.after.disk.current_term, before != Some(&taken.after));
        // A violation explains more than the condition that it breaks too.
        let broken = taken.broken;
        self.check_conditions(cause, &taken, changes_server)
            .map_err(|alarm| unless_broken(broken).err().unwrap_or(alarm))?;
        if term > self.term {
            return Ok(Sorted::Later(taken));
        }
        if term < self.term {
            unless_broken(broken)?;
            let sent = self.letters(&Ghost::default(), taken.sent, 0);
            return Ok(Sorted::Now(None, Label { sent, ..Label::default() }));
        }
        let (mut next, mut after_read) = (*ghost, 0);
        if let Cause::Letter { from, message, after_read: read } = cause {
            let response = Response { grants_vote: grants_vote(&taken.sent, from), changes_server };
            next[from].receive(message, read, response);
            after_read = read;
        }
        taken.sent.iter().for_each(|it| next[place(it.to)].send(&it.message));
        let exit = self.exit(before, &mut next, cause, &taken);
        let Taken { after, sent, mut facts, .. } = taken;
        if exit.is_none() {
            unless_broken(broken)?;
            // It does no harm if the history keeps a read that has ended, and the step can stay in its cell.
            facts.retain(|it| !matches!(it, Fact::ReadEnded(_)));
        }
        let label = Label { sent: self.letters(&next, sent, after_read), facts, exit };
        let state = (changes_server || next != *ghost)
            .then(|| self.normal_form(State { server: after, ghost: next }));
        Ok(Sorted::Now(state, label))
    }

    fn check_conditions(
        &self,
        cause: Cause<'_>,
        taken: &Taken,
        changes: bool,
    ) -> Result<(), Alarm> {
        let (Taken { after, sent, facts, .. }, bounds) = (taken, &self.config.bounds);
        let term = after.disk.current_term;
        let is_proper = |it: &Envelope| {
            let has_receiver = (1..=self.blocks.size as u64).contains(&it.to.0) && it.to != it.from;
            has_receiver && it.message.term() == term
        };
        require(
            after.current_term() == term && sent.iter().all(is_proper),
            Condition::CarriesTerm,
        )?;
        // A variant of Raft may append more than raft-core does.
        let entries = bounds.max_term + u64::from(bounds.proposals) + 2 * u64::from(bounds.changes);
        let is_bounded = term.0 <= bounds.max_term && after.log().last_index().0 <= entries + 2;
        require(is_bounded, Condition::Bounded)?;
        let is_counted = matches!(cause, Cause::Counted(_));
        require(term <= self.term || !is_counted, Condition::RaisesTermFreely)?;
        let ignores_or_answers = || {
            let Cause::Letter { from, message, .. } = cause else { return false };
            let answers = |it: &Envelope| self.is_question(message) && place(it.to) == from;
            sent.iter().all(answers) && !changes && facts.is_empty()
        };
        require(term >= self.term || ignores_or_answers(), Condition::AdoptsTerm)
    }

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

    /// Returns how a step changes the key, if it does, and updates the server's link to itself.
    fn exit(
        &self,
        before: Option<&Server>,
        ghost: &mut Ghost,
        cause: Cause<'_>,
        Taken { after, facts, broken, .. }: &Taken,
    ) -> Option<Exit> {
        let (own, news) = (place(after.id), News::of(facts));
        let appends =
            after.is_leader() && before.is_none_or(|it| it.log().last() != after.log().last());
        let used = if let Cause::Counted(used) = cause { Some(used) } else { None };
        let News { wins, commit, accepted, served } = news;
        (wins || appends || commit.is_some() || served.is_some() || used.is_some()).then_some(())?;

        let log = unfolded(after.log());
        let commit_epoch = commit.map(|_| before.map_or(0, |it| epoch(&unfolded(it.log()))));
        // One step can commit a joint configuration and more. Then a peer that has only a part has been counted too.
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
            needs,
            broken: *broken,
        })
    }
}

/// The facts of a step that concern the key.
#[derive(Clone, Copy, Default)]
struct News {
    wins: bool,
    /// The first and the last index that it commits.
    commit: Option<(u8, u8)>,
    accepted: Option<u8>,
    /// The latest read that it serves.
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

    /// Returns the part of a link that the step relies on.
    fn need(self, link: Link) -> Need {
        let mut need = Need::default();
        need.link.is_winner = link.is_winner;
        need.confirms = self.served.is_some_and(|read| link.confirmed >= read);
        if self.wins && link.counted {
            (need.link.counted, need.link.asked) = (true, link.asked);
        }
        if let Some((_, last)) = self.commit.filter(|(lowest, _)| link.credited >= *lowest) {
            need.link.credited = link.credited.min(last);
            need.share = if link.credited >= last { Share::All } else { Share::Part };
        }
        need
    }
}

/// Counts how often the voters change in a log. Entering and leaving a joint configuration count once each.
fn epoch(log: &[Entry]) -> u8 {
    let are_joint = log.iter().filter_map(Entry::membership).map(|it| it.is_joint());
    are_joint.fold(0, |epoch, is_joint| epoch.wrapping_add(u8::from(is_joint != (epoch % 2 == 1))))
}
