//! One round of inquiries.

use std::collections::{BTreeMap, BTreeSet};

use crate::protocol::inquiry::{Answer, Report, Status};
use crate::protocol::wire::MAX_VOTERS;

/// The number of addresses from which a round follows no more referrals.
const MAX_ASKED: usize = 4 * MAX_VOTERS;

/// What each address answered in one round.
pub type Answers = BTreeMap<String, Answer>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Round {
    pub(super) unanswered: BTreeSet<String>,
    answers: Answers,
}

impl Round {
    pub(super) fn new(addresses: BTreeSet<String>) -> Round {
        Round { unanswered: addresses, answers: Answers::new() }
    }

    /// Notes an answer at server `own`. An empty server refers to the servers with data that have contacted it, and the
    /// round asks those too. That is how two servers meet that are not seeds.
    pub(super) fn receive(&mut self, own: &str, address: &str, answer: Answer) {
        self.ask_also(own, answer.callers());
        self.unanswered.remove(address);
        self.answers.insert(address.to_owned(), answer);
    }

    pub(super) fn ask_also<'a>(&mut self, own: &str, addresses: impl Iterator<Item = &'a String>) {
        let room = MAX_ASKED.saturating_sub(self.answers.len() + self.unanswered.len());
        let is_new = |it: &&String| *it != own && !self.answers.contains_key(*it);
        self.unanswered.extend(addresses.filter(is_new).take(room).cloned());
    }

    /// Ends the round. An address without an answer counts as silent.
    pub(super) fn end(&mut self) -> Answers {
        let Round { unanswered, mut answers } = std::mem::take(self);
        answers.extend(unanswered.into_iter().map(|it| (it, Answer::Silent(String::new()))));
        answers
    }
}

/// Returns the answers of servers with data, each with the address that was asked.
pub(super) fn reports(answers: &Answers) -> impl Iterator<Item = (&String, &Report)> + Clone {
    answers.iter().filter_map(|(address, answer)| match answer {
        Answer::Member(report) => Some((address, report)),
        Answer::Silent(_) | Answer::Empty(_) => None,
    })
}

/// Returns the answers of servers whose cluster has a leader, or can elect one because a majority of its voters answers.
pub(super) fn with_quorum(answers: &Answers) -> impl Iterator<Item = (&String, &Report)> {
    active(answers).filter(|(_, it)| it.profile.has_leader() || has_answering_majority(answers, it))
}

/// Returns whether a majority of the voters in a report have answered, and take part in that cluster.
pub(super) fn has_answering_majority(answers: &Answers, report: &Report) -> bool {
    let voters = report.members.keys().filter(|id| !report.learners.contains(id));
    let peers = active(answers).filter(|(_, it)| it.profile.shares_cluster(&report.profile));
    let answering =
        voters.clone().filter(|id| peers.clone().any(|(_, it)| it.profile.id == Some(**id)));
    2 * answering.count() > voters.count()
}

fn active(answers: &Answers) -> impl Iterator<Item = (&String, &Report)> + Clone {
    reports(answers).filter(|(_, it)| !matches!(it.profile.status, Status::Fenced | Status::Moving))
}
