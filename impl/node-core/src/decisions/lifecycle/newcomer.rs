//! A server with an empty disk: it joins a cluster, bootstraps one, or waits.

use std::collections::BTreeSet;
use std::sync::Arc;

use raft_core::NodeId;

use super::identity::Deployment;
use super::record::MemberIdentity;
use super::round::{Answers, Round, contacts, reports};
use super::settings::{Guard, Settings};
use crate::messages::inquiry::{Answer, EmptyServer, NAMED_SEEDS, Report, Status};
use crate::types::{Addresses, MAX_VOTERS};

/// A server without a log.
///
/// Its host repeats [`begin_round`](Self::begin_round), [`receive`](Self::receive) for each
/// [unanswered](Self::unanswered) address, and [`end_round`](Self::end_round).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Newcomer {
    settings: Arc<Settings>,
    id: NodeId,
    /// The servers with data that have contacted it, other than seeds.
    callers: BTreeSet<String>,
    /// The ids in the bootstrap request that has arrived since the present round began, and in the one before that round.
    next_request: BTreeSet<u64>,
    request: BTreeSet<u64>,
    round: Round,
    /// Whether it has confirmed during this round that it is empty.
    has_confirmed: bool,
}

/// The reason why a server can neither bootstrap a cluster nor join one yet.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Obstacle {
    /// An address, and the error there.
    #[error("{0:?} does not answer ({1}). It may have data, so no cluster is bootstrapped")]
    Silent(String, String),
    /// The address of a server with data.
    #[error(
        "{0:?} has data but no leader. Start a majority of its cluster; if that is lost, recover or restore"
    )]
    NoLeader(String),
    /// The address of a server that has contacted this one.
    #[error(
        "{0:?} has data and counts this address as part of its cluster, but has other seeds. To join \
         that cluster, add its address to this server's seeds. Otherwise remove this address there"
    )]
    NotSeed(String),
    /// An address in each.
    #[error("{0:?} and {1:?} belong to different clusters with this name. Stop the wrong one")]
    TwoClusters(String, String),
    /// The address that was asked, and the one that has answered.
    #[error(
        "the server at {0:?} advertises the address {1:?}. Spell each address identically everywhere"
    )]
    OtherAddress(String, String),
    /// An address, and the seeds there.
    #[error(
        "{0:?} is also empty, but has different seeds: {1:?}. Give all initial members the same seeds"
    )]
    OtherSeeds(String, BTreeSet<String>),
    /// Two addresses.
    #[error("{0:?} and {1:?} have copies of the same data directory. Empty one of them")]
    SameId(String, String),
    /// An address, and the id that the configuration has for it.
    #[error(
        "the server at {0:?} is not {1}, or has other initial members. Give all initial members \
         the same list"
    )]
    OtherMember(String, NodeId),
    /// The request was sent.
    #[error("the initial members have not formed the cluster yet; their logs say why")]
    NotFormed,
    /// Only an operator can tell a first start from the loss of all these disks.
    #[error(
        "all seeds are empty. If this is a new cluster, call `Service::bootstrap` once. Otherwise \
         mount their volumes, start the other members, recover one of them, or restore a backup"
    )]
    NotRequested,
    /// A later round will tell.
    #[error("waiting for another round of discovery to confirm the initial members' responses")]
    Unconfirmed,
}

impl Newcomer {
    /// Starts a server whose disk has only its id.
    pub fn new(settings: Arc<Settings>, id: NodeId) -> Newcomer {
        let (callers, next_request, request, round) = Default::default();
        Newcomer { settings, id, callers, next_request, request, round, has_confirmed: false }
    }

    /// Returns its answer to an inquiry.
    pub fn answer(&self) -> Answer {
        Answer::Empty(EmptyServer {
            id: self.id,
            address: self.settings.address.clone(),
            seeds: self.settings.seeds.clone(),
            awaits_request: true,
            callers: self.callers.clone(),
        })
    }

    /// Returns its configuration.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Handles an inquiry of the server with data at an address.
    pub fn contacted_by(&mut self, address: &str) {
        if self.callers.len() < MAX_VOTERS && !self.settings.seeds.contains(address) {
            self.callers.insert(address.to_owned());
        }
    }

    /// Forgets the callers that have stopped calling, as a restart would. One of another deployment may never answer.
    pub fn retain_callers(&mut self, still_calls: impl Fn(&str) -> bool) {
        self.callers.retain(|it| still_calls(it));
    }

    /// Handles an operator's request to bootstrap a cluster of the servers with these ids. It counts for the next round.
    pub fn request_bootstrap(&mut self, ids: BTreeSet<u64>) {
        // One server decides. Two could choose different initial members, and the loser would be left without a majority.
        if self.is_first_seed() {
            self.next_request = ids;
        }
    }

    fn is_first_seed(&self) -> bool {
        self.settings.seeds.first() == Some(&self.settings.address)
    }

    /// Returns whether its round may end in a bootstrap. Its inquiries have to say so.
    pub fn seeks_confirmation(&self) -> bool {
        !self.request.is_empty()
    }

    /// Handles an inquiry that [seeks confirmation](Self::seeks_confirmation). The answers of the present round may come
    /// from a cluster whose last disk is gone by now, and this server must not become a member of both.
    pub fn confirm(&mut self) {
        self.has_confirmed = self.round != Round::default();
    }

    /// Begins a round of inquiries.
    pub fn begin_round(&mut self) {
        let mut addresses = &self.settings.seeds | &self.callers;
        addresses.remove(&self.settings.address);
        self.round = Round::new(addresses);
        self.request = std::mem::take(&mut self.next_request);
    }

    /// Returns the addresses whose answers the round still needs.
    pub fn unanswered(&self) -> &BTreeSet<String> {
        &self.round.unanswered
    }

    /// Handles the answer from an address.
    pub fn receive(&mut self, address: &str, answer: Answer) {
        if Deployment::of_seeds(&self.settings).includes(&answer) {
            self.round.ask_also(&self.settings.address, answer.callers());
        }
        self.round.receive(address, answer);
    }

    /// Ends the round, and returns the identity to store. The server `has_listened` if it has been reachable for long
    /// enough that running members have contacted it.
    ///
    /// # Errors
    ///
    /// It needs another round.
    pub fn end_round(&mut self, has_listened: bool) -> Result<MemberIdentity, Obstacle> {
        let (answers, request) = (self.round.end(), std::mem::take(&mut self.request));
        let has_asked_callers = self.callers.iter().all(|it| answers.contains_key(it));
        let mut answers = Deployment::of_seeds(&self.settings).filter(answers);
        if std::mem::take(&mut self.has_confirmed) {
            return Err(Obstacle::Unconfirmed);
        }
        if let Some((with_data, _)) = reports(&answers).next() {
            return self.join(&answers, with_data);
        }
        answers.insert(self.settings.address.clone(), self.answer());
        let founders = initial_members(&self.settings.seeds, &answers)?;
        // Within one round, a server can answer and then get data, while another loses its disk and then answers. But the
        // operator found the same servers empty before this round, so all were empty at one moment.
        let is_requested = founders.keys().map(|id| id.0).eq(request)
            || self.is_first_seed() && !self.settings.has(Guard::BootstrapRequest);
        if !is_requested {
            return Err(Obstacle::NotRequested);
        }
        if !has_listened || !has_asked_callers {
            return Err(Obstacle::Unconfirmed);
        }
        Ok(self.identity(founders, Addresses::new()))
    }

    fn join(&self, answers: &Answers, with_data: &str) -> Result<MemberIdentity, Obstacle> {
        let reports = reports(answers).filter(|(_, it)| it.profile.status != Status::Fenced);
        if let Some((_, it)) = reports.clone().find(|(_, it)| it.founders.contains_key(&self.id)) {
            return Ok(self.identity(it.founders.clone(), Addresses::new()));
        }
        // Any server can contact an empty one. It counts only with the same configuration.
        let Settings { seeds, .. } = &*self.settings;
        let is_configured = |(at, it): &(&String, &Report)| {
            seeds.contains(*at)
                || it.seeds.iter().eq(seeds.iter().take(NAMED_SEEDS))
                || !self.settings.has(Guard::Identity)
        };
        // What is left of a cluster that was restored elsewhere has no leader.
        let working =
            reports.clone().filter(is_configured).filter(|(_, it)| it.profile.has_leader());
        let Some((one, first)) = working.clone().next() else {
            return Err(match (reports.clone().find(is_configured), reports.clone().next()) {
                (None, Some((at, _))) => Obstacle::NotSeed(at.clone()),
                (found, _) => Obstacle::NoLeader(found.map_or(with_data, |(at, _)| at).to_owned()),
            });
        };
        let mut others =
            working.clone().filter(|(_, it)| !it.profile.shares_cluster(&first.profile));
        if let Some((other, _)) = others.next() {
            return Err(Obstacle::TwoClusters(one.clone(), other.clone()));
        }
        Ok(self.identity(first.founders.clone(), contacts(&self.settings.address, working)))
    }

    fn identity(&self, founders: Addresses, contacts: Addresses) -> MemberIdentity {
        MemberIdentity {
            id: self.id,
            first_address: self.settings.address.clone(),
            founders,
            contacts,
        }
    }
}

/// Returns the seeds with their ids, if every server that was asked is empty and has the same seeds.
pub(super) fn initial_members(
    seeds: &BTreeSet<String>,
    answers: &Answers,
) -> Result<Addresses, Obstacle> {
    let mut founders = Addresses::new();
    for (asked, answer) in answers {
        let asked = asked.clone();
        let empty = match answer {
            Answer::Empty(empty) => empty,
            Answer::Silent(why) | Answer::Unknown(why) => {
                return Err(Obstacle::Silent(asked, why.clone()));
            }
            Answer::Member(_) => return Err(Obstacle::NoLeader(asked)),
        };
        if empty.address != asked {
            return Err(Obstacle::OtherAddress(asked, empty.address.clone()));
        }
        if empty.seeds != *seeds {
            return Err(Obstacle::OtherSeeds(asked, empty.seeds.clone()));
        }
        if seeds.contains(&asked)
            && let Some(twin) = founders.insert(empty.id, asked.clone())
        {
            return Err(Obstacle::SameId(twin, asked));
        }
    }
    Ok(founders)
}
