//! One round of inquiries.

use std::collections::{BTreeMap, BTreeSet};

use crate::messages::inquiry::{Answer, Profile, Report, Status};
use crate::types::{Addresses, MAX_VOTERS};

/// The number of addresses from which a round follows no more referrals.
const MAX_ASKED: usize = 4 * MAX_VOTERS;

/// What each address answered in one round.
pub type Answers = BTreeMap<String, Answer>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Round {
    pub(super) unanswered: BTreeSet<String>,
    pub(super) answers: Answers,
}

impl Round {
    pub(super) fn new(addresses: BTreeSet<String>) -> Round {
        Round { unanswered: addresses, answers: Answers::new() }
    }

    pub(super) fn receive(&mut self, address: &str, answer: Answer) {
        self.unanswered.remove(address);
        self.answers.insert(address.to_owned(), answer);
    }

    /// Follows the referrals in an answer to server `own`. An empty server refers to the servers with data that have
    /// contacted it. That is how two servers meet that are not seeds.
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
        Answer::Silent(_) | Answer::Unknown(_) | Answer::Empty(_) => None,
    })
}

/// An address at which something runs that could not be asked, and the error there.
#[derive(Clone, Debug, PartialEq, Eq, Hash, thiserror::Error)]
#[error(
    "something runs at {0:?}, but cannot be asked ({1}). If it is a server of this cluster, a second \
     cluster would be a split brain. Correct that error, or stop what runs there"
)]
pub struct Unasked(String, String);

/// Returns an address at which a quorum could hide.
pub(super) fn unasked(answers: &Answers) -> Option<Unasked> {
    answers.iter().find_map(|(at, answer)| match answer {
        Answer::Unknown(why) => Some(Unasked(at.clone(), why.clone())),
        Answer::Silent(_) | Answer::Empty(_) | Answer::Member(_) => None,
    })
}

/// Returns the servers that a new member at address `own` can ask to add it, according to the answers of some members.
pub(super) fn contacts<'a>(
    own: &str,
    members: impl Iterator<Item = (&'a String, &'a Report)> + Clone,
) -> Addresses {
    let mut contacts: Addresses = members.clone().flat_map(|(_, it)| it.members.clone()).collect();
    // A server that has just moved is not where the logs say.
    let present = members.filter(|(at, it)| **at == it.profile.address);
    contacts.extend(present.map(|(at, it)| (it.profile.id, at.clone())));
    contacts.retain(|_, at| at != own);
    contacts
}

/// Returns the answers of servers whose cluster has a leader, or can elect one because a majority of its voters answers.
pub(super) fn with_quorum(answers: &Answers) -> impl Iterator<Item = (&String, &Report)> {
    active(answers).filter(|(_, it)| it.profile.has_leader() || has_answering_majority(answers, it))
}

/// Returns the address of a cluster beside which the restored or recovered server `own` must not lead.
pub(super) fn rival<'a>(own: &Profile, answers: &'a Answers) -> Option<&'a String> {
    // The members of a cluster do not ask a server that they have removed, so its recovery would never fence them.
    let removers = active(answers)
        .filter(|(_, it)| it.has_removed_asker && own.is_recovered_from(&it.profile));
    let rivals = with_quorum(answers).filter(|(_, it)| own.conflicts_with(&it.profile));
    // The fence ends when the server that it names is wiped, so it should name one that is not.
    let rival = rivals.chain(removers).min_by_key(|(_, it)| is_bystander(&it.profile));
    // A bootstrap needs only a majority, whatever runs at the other addresses.
    rival.filter(|_| !own.has_empty_log()).map(|(at, _)| at)
}

/// Returns whether an answer comes from an empty directory that cannot bootstrap a cluster unnoticed.
pub(super) fn is_wiped(answer: &Answer) -> bool {
    match answer {
        Answer::Silent(_) | Answer::Unknown(_) => false,
        Answer::Empty(_) => true,
        Answer::Member(it) => is_bystander(&it.profile),
    }
}

/// Returns whether a server has an empty log and no vote.
fn is_bystander(server: &Profile) -> bool {
    server.has_empty_log() && (server.recoveries.is_none() || server.status == Status::Fenced)
}

/// Returns whether a majority of the voters in a report have answered, and take part in that cluster.
pub(super) fn has_answering_majority(answers: &Answers, report: &Report) -> bool {
    let voters = report.members.keys().filter(|id| !report.learners.contains(id));
    let peers = active(answers).filter(|(_, it)| it.profile.shares_cluster(&report.profile));
    let answering = voters.clone().filter(|id| peers.clone().any(|(_, it)| it.profile.id == **id));
    2 * answering.count() > voters.count()
}

fn active(answers: &Answers) -> impl Iterator<Item = (&String, &Report)> + Clone {
    reports(answers).filter(|(_, it)| !matches!(it.profile.status, Status::Fenced | Status::Moving))
}
