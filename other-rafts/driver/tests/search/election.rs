//! Raft's election without a log, with a flaw to choose.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use raft_driver::{Bounds, Call, Input, Output, Raft, Recovery, Role, Server, View};

/// What is wrong with the servers, or with their driver.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Flaw {
    None,
    ViewWithoutVotes,
    DiskWithoutVote,
    CountsHeartbeats,
    /// The counter grows only at a heartbeat that follows the arrival of a message.
    CountsRounds,
    ClockInView,
    LogGrows,
    /// A restart takes a vote for server 2 for none.
    ForgetsVoteForTwo,
    /// A write erases the vote, and the next one stores it again.
    RewritesVote,
    SendsBeforeItStores,
    /// The same, and a leader panics at its first heartbeat, which takes fewer steps than two elections.
    SendsFirstAndPanics,
    /// A leader panics when one of its old requests is refused.
    PanicsAtLateRefusal,
    /// The same, but only if the other server has restarted after its vote in term 2.
    PanicsAtLaterRefusal,
    /// This server panics at a heartbeat, at which the others do nothing.
    PanicsAtHeartbeatOf(u64),
    /// A candidate that is refused writes an entry of its own, and tells nobody.
    DivergesQuietly,
    /// A candidate does not answer the request that makes it a follower. That only costs time.
    DropsRequestAsCandidate,
    CountsVoteAgain,
    IgnoresRestarts,
    NamesServerZero,
    /// Requests are calls, and the server panics at an answer for which none waits. Nothing is wrong with that.
    Calls,
    PanicsAtFailedCall,
}

pub(crate) fn bounds() -> Bounds {
    Bounds { commands: 0, recovery: Recovery::None, ..Bounds::default() }
}

type Disk = (u64, Option<u64>);

pub(crate) struct Voter {
    flaw: Flaw,
    id: u64,
    servers: Vec<u64>,
    view: View,
    votes: BTreeMap<u64, bool>,
    counter: u64,
    /// The disk before the last input, and after each of its writes.
    disks: Vec<Disk>,
}

impl Raft for Flaw {
    type Server = Voter;

    fn start(&self, id: u64, servers: &[u64]) -> Voter {
        let (view, votes) = Default::default();
        Voter {
            flaw: *self,
            id,
            servers: servers.to_vec(),
            view,
            votes,
            counter: 0,
            disks: vec![(0, None)],
        }
    }
}

impl Server for Voter {
    fn input(&mut self, input: &Input, out: &mut Output) {
        if let Input::Restart { writes: Some(writes) } = input {
            self.disks.truncate(usize::try_from(*writes).unwrap() + 1);
        }
        self.disks.drain(..self.disks.len() - 1);
        match (input, self.flaw) {
            (Input::ElectionTimeout, _) => self.campaign(out),
            (Input::Receive { from, message, answers }, _) => {
                if answers.is_some() {
                    self.close_call(*from);
                }
                self.receive(*from, message, out);
            }
            (Input::Fail { .. }, Flaw::PanicsAtFailedCall) => panic!("no answer"),
            (Input::Fail { to, .. }, _) => self.close_call(*to),
            (Input::Heartbeat, Flaw::PanicsAtHeartbeatOf(id)) => assert_ne!(id, self.id),
            (Input::Heartbeat, Flaw::SendsFirstAndPanics) => panic!("a heartbeat"),
            (Input::Heartbeat, Flaw::CountsHeartbeats) => self.counter += 1,
            (Input::Heartbeat, Flaw::CountsRounds) => self.counter += self.counter % 2,
            (Input::Heartbeat, Flaw::LogGrows) => {
                self.view.log.push(raft_driver::Entry::blank(self.view.term));
            }
            (Input::Restart { .. }, flaw) if flaw != Flaw::IgnoresRestarts => {
                let (term, vote) = self.disks[0];
                self.follow(term);
                let has_voted = term == 2 && vote.is_some_and(|id| id != self.id);
                self.counter |= u64::from(flaw == Flaw::PanicsAtLaterRefusal && has_voted);
                self.view.voted_for = vote.filter(|id| (*id, flaw) != (2, Flaw::ForgetsVoteForTwo));
            }
            _ => {}
        }
    }

    fn view(&self) -> View {
        static CLOCK: AtomicU64 = AtomicU64::new(0);
        let mut view = View { disk: Some(format!("{:?}", self.disks.last())), ..self.view.clone() };
        view.more("votes", &self.votes);
        view.more("counter", &self.counter);
        match self.flaw {
            Flaw::ViewWithoutVotes => view.more.clear(),
            Flaw::DiskWithoutVote => view.disk = Some(String::new()),
            Flaw::ClockInView if view.role == Role::Leader => {
                view.more("since", &CLOCK.fetch_add(1, Ordering::Relaxed));
            }
            Flaw::NamesServerZero => view.leader = Some(0),
            _ => {}
        }
        view
    }
}

impl Voter {
    fn has_calls(&self) -> bool {
        matches!(self.flaw, Flaw::Calls | Flaw::PanicsAtFailedCall)
    }

    fn close_call(&mut self, to: u64) {
        let place = self.view.calls.iter().position(|call| call.to == to);
        self.view.calls.remove(place.expect("the call is open"));
    }

    fn follow(&mut self, term: u64) {
        self.view = View { term, ..View::default() };
        self.votes.clear();
    }

    fn store(&mut self, vote: Option<u64>, out: &mut Output) {
        self.disks.push((self.view.term, vote));
        out.write();
    }

    fn campaign(&mut self, out: &mut Output) {
        self.follow(self.view.term + 1);
        (self.view.role, self.view.voted_for) = (Role::Candidate, Some(self.id));
        self.store(Some(self.id), out);
        for to in self.servers.iter().copied().filter(|to| *to != self.id) {
            let message = format!("vote? {}", self.view.term);
            out.send(to, &message);
            self.view.calls.extend(self.has_calls().then_some(Call { to, message }));
        }
        self.count(self.id, true);
    }

    fn receive(&mut self, from: u64, message: &str, out: &mut Output) {
        let (kind, term) = message.split_once(' ').unwrap();
        let term: u64 = term.parse().unwrap();
        let is_new = term > self.view.term;
        let drops = is_new
            && self.view.role == Role::Candidate
            && self.flaw == Flaw::DropsRequestAsCandidate;
        if is_new {
            self.follow(term);
            self.store(None, out);
        }
        let leads = self.view.role == Role::Leader;
        self.counter |= u64::from(self.flaw == Flaw::CountsRounds && leads);
        match kind {
            _ if drops => {}
            "yes" if self.flaw == Flaw::CountsVoteAgain => {
                self.count(10 + self.votes.len() as u64, true);
            }
            "vote?" => self.answer(from, term, is_new, out),
            "restarted" => assert!(!leads, "a later refusal"),
            "no" if self.flaw == Flaw::DivergesQuietly => {
                self.view.log = vec![raft_driver::Entry::command(term, self.id.to_string())];
            }
            "stale" => assert!(!leads || self.flaw != Flaw::PanicsAtLateRefusal, "a late refusal"),
            _ if term == self.view.term => self.count(from, kind == "yes"),
            _ => {}
        }
    }

    fn answer(&mut self, from: u64, term: u64, is_new: bool, out: &mut Output) {
        let answer = match self.view.voted_for {
            _ if term < self.view.term
                && self.flaw == Flaw::PanicsAtLaterRefusal
                && self.counter == 1 =>
            {
                "restarted"
            }
            _ if term < self.view.term => "stale",
            Some(other) if other != from => "no",
            _ => "yes",
        };
        if answer == "yes" {
            self.view.voted_for = Some(from);
            if self.flaw == Flaw::RewritesVote {
                self.store(None, out);
            }
            self.store((is_new || self.flaw != Flaw::DiskWithoutVote).then_some(from), out);
        }
        let sent = out.send(from, format!("{answer} {}", self.view.term));
        sent.answers = self.has_calls().then(|| format!("vote? {term}"));
        if matches!(self.flaw, Flaw::SendsBeforeItStores | Flaw::SendsFirstAndPanics) {
            sent.after_writes = 0;
        }
    }

    fn count(&mut self, voter: u64, granted: bool) {
        if self.view.role == Role::Candidate {
            self.votes.insert(voter, granted);
            if 2 * self.votes.values().filter(|vote| **vote == granted).count() > self.servers.len()
            {
                self.view.role = if granted { Role::Leader } else { Role::Follower };
                self.votes.clear();
            }
        }
    }
}
