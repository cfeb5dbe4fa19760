//! A server with data: whether it may take part in Raft, and which other servers are cause for an alarm.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use raft_core::{LogPosition, NodeId};

use super::joining::{JoinStep, Joining, Survey};
use super::record::{Fence, Record, Seat};
use super::round::{Answers, Round, reports, with_quorum};
use super::settings::{Guard, Settings};
use crate::health::Alarm;
use crate::membership::Members;
use crate::protocol::inquiry::{Addresses, Answer, Profile, Report, Status};
use crate::protocol::wire::MAX_VOTERS;
use crate::storage::log_store::Identity;

/// What the lifecycle needs to know of the server's Raft node and its log.
#[derive(Clone, Debug, Default)]
pub struct NodeView {
    /// The latest configuration in the log.
    pub members: Members,
    /// The members that it asks to add it.
    pub contacts: Addresses,
    /// The last entry of the log.
    pub last: LogPosition,
    /// Whether the node knows a leader.
    pub has_leader: bool,
    /// Whether the log began with a backup.
    pub is_restored: bool,
    /// The random name of the disk, which a copy shares.
    pub disk: u64,
    /// The disks of the servers whose handshakes were accepted.
    pub known_disks: BTreeMap<NodeId, u64>,
}

impl NodeView {
    /// Returns the view of a node that has not talked to another yet.
    pub fn at_rest(identity: &Identity, members: Members, last: LogPosition) -> NodeView {
        let (is_restored, disk) = (identity.backup.is_some(), identity.disk);
        NodeView { members, last, is_restored, disk, ..NodeView::default() }
    }
}

/// How far a server takes part in Raft. Its host has to enforce this.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Participation {
    /// It makes and accepts no handshake, and starts no election.
    None,
    /// It follows a leader, but neither votes nor starts an election.
    Following,
    /// Without restriction.
    Full,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Phase {
    /// The directory is at a new address, and may be a copy.
    Moving,
    /// The server is the only voter after a restore or recovery, and looks for rivals.
    Claiming,
    /// The server has restarted, and asks whether it was superseded in the meantime.
    Resuming,
    Active,
}

/// A server that has a log.
///
/// Its host repeats [`begin_round`](Self::begin_round), [`receive`](Self::receive) for each
/// [unanswered](Self::unanswered) address, and [`end_round`](Self::end_round). After each call it stores a changed
/// [record](Self::record), and enforces the [participation](Self::participation).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Member {
    pub(super) settings: Arc<Settings>,
    seat: Arc<Seat>,
    record: Record,
    phase: Phase,
    /// The servers that have contacted it while it [listens](Self::listens).
    callers: BTreeSet<String>,
    round: Round,
    /// The result of the latest round.
    survey: Option<Survey>,
}

impl Member {
    /// Starts a server. There is no record at its first start, and none in the data of releases up to 0.2.0.
    pub fn new(
        settings: Arc<Settings>,
        seat: Arc<Seat>,
        record: Option<Record>,
        node: &NodeView,
    ) -> Member {
        let record = record.unwrap_or_else(|| {
            let mut record = Record { address: seat.first_address.clone(), ..Record::default() };
            // With fixed ids, the log may name a gateway.
            if let Some(in_log) = node.members.addresses(&seat.founders).get(&seat.id)
                && settings.uses_discovery()
            {
                record.move_to(in_log);
            }
            record
        });
        let (phase, round) = (Phase::Moving, Round::default());
        let mut member =
            Member { settings, seat, record, phase, callers: [].into(), round, survey: None };
        if !member.has_new_address() || !member.settings.has(Guard::CopyCheck) {
            member.settle(node);
        }
        if member.addresses_to_ask(node).is_empty() {
            member.end_round(node);
        }
        member
    }

    pub(crate) fn seat(&self) -> &Seat {
        &self.seat
    }

    pub(crate) fn uses_discovery(&self) -> bool {
        self.settings.uses_discovery()
    }

    /// Returns what has to be on the disk.
    pub fn record(&self) -> &Record {
        &self.record
    }

    /// Returns how far the server takes part in Raft.
    pub fn participation(&self) -> Participation {
        match self.phase {
            _ if self.record.fence.is_some() => Participation::None,
            Phase::Moving | Phase::Claiming => Participation::None,
            Phase::Resuming => Participation::Following,
            Phase::Active => Participation::Full,
        }
    }

    /// Returns why the server takes no part in Raft, if that needs an operator.
    pub fn obstacle(&self) -> Option<String> {
        let unconfirmed = || {
            format!(
                "this data directory belongs to the address {:?}, and no member confirms that it has \
                 moved, so it may be a copy. Start a member that is among the seeds. If all servers \
                 have moved, stop one seed and call `Service::confirm_move` there",
                self.record.address
            )
        };
        let is_waiting = self.phase == Phase::Moving && self.survey.is_some();
        self.record.fence.as_ref().map(Fence::to_string).or(is_waiting.then(unconfirmed))
    }

    /// Returns the address at which a member answers, if the log has another.
    pub fn found_elsewhere(&self, member: NodeId) -> Option<&String> {
        self.survey.as_ref()?.moved.get(&member)
    }

    /// Returns whether the members in the log may have been replaced or moved, judging by the servers that were `seen`.
    pub(crate) fn may_be_outdated(&self, node: &NodeView, seen: &[Profile]) -> bool {
        let (own, members) = (self.profile(node), self.members(node));
        let is_unexpected = |it: &Profile| {
            it.id != own.id
                && own.shares_cluster(it)
                && it.id.and_then(|id| members.get(&id)) != Some(&it.address)
        };
        self.settings.uses_discovery() && (self.survey.is_none() || seen.iter().any(is_unexpected))
    }

    /// Returns how the server introduces itself.
    pub fn profile(&self, node: &NodeView) -> Profile {
        let (id, membership) = (self.seat.id, &node.members.membership);
        let status = match self.phase {
            _ if self.record.fence.is_some() => Status::Fenced,
            Phase::Moving => Status::Moving,
            Phase::Claiming => Status::Claiming,
            // A learner starts no election, so it remembers a leader that is long gone.
            _ if node.has_leader && membership.is_voter(id) => Status::WithLeader,
            _ => Status::Leaderless,
        };
        Profile {
            id: Some(id),
            disk: node.disk,
            address: self.settings.address.clone(),
            founders: self.seat.founders.keys().copied().collect(),
            recoveries: membership.members().contains(&id).then(|| node.members.recoveries()),
            last: node.last,
            status,
        }
    }

    /// Returns its answer to an inquiry.
    pub fn answer(&self, node: &NodeView) -> Answer {
        Answer::Member(Report {
            profile: self.profile(node),
            founders: self.seat.founders.clone(),
            members: self.members_or_contacts(node),
            learners: node.members.membership.learners.clone(),
            basis: None,
        })
    }

    /// Returns the alarm about a server that has asked or answered this one.
    pub fn alarm(&self, node: &NodeView, other: &Profile) -> Option<Alarm> {
        let (own, origin) = (self.profile(node), other.address.clone());
        match other.status {
            Status::Moving => None,
            Status::Fenced => {
                let reason = "it is fenced as a copy or as part of another cluster".to_owned();
                Some(Alarm::Stranger { origin, reason })
            }
            _ => own.conflicts_with(other).then_some(Alarm::SplitBrain(origin)),
        }
    }

    /// Returns what the server has to do next to become a voter at its present address.
    pub fn join_step(&self, members: &Members) -> JoinStep {
        if self.participation() == Participation::None {
            return JoinStep::Wait;
        }
        let (settings, seat, record) = (&*self.settings, &*self.seat, &self.record);
        Joining { settings, seat, record, members }.next_step(self.survey.as_ref())
    }

    /// Returns whether the server has to stay reachable for a while before its next round, as a newcomer does before a
    /// bootstrap. A rival that is not a seed can be found in no other way.
    pub fn listens(&self) -> bool {
        self.phase == Phase::Claiming
            && self.record.fence.is_none()
            && self.settings.seeds.iter().any(|it| *it != self.settings.address)
    }

    /// Handles an inquiry of the server with data at an address.
    pub fn contacted_by(&mut self, address: &str) {
        if self.listens()
            && self.callers.len() < MAX_VOTERS
            && !self.settings.seeds.contains(address)
        {
            self.callers.insert(address.to_owned());
        }
    }

    /// Begins a round of inquiries. Members that are `connected` at their recorded addresses are known to be in this
    /// cluster, so a healthy cluster sends no inquiries.
    pub fn begin_round(&mut self, node: &NodeView, connected: impl Fn(NodeId) -> bool) {
        let mut addresses = self.addresses_to_ask(node);
        if self.participation() == Participation::Full
            && node.members.membership.is_voter(self.seat.id)
        {
            let members = self.members(node);
            addresses.retain(|it| !members.iter().any(|(id, at)| at == it && connected(*id)));
        }
        addresses.append(&mut self.callers);
        self.round = Round::new(addresses);
    }

    /// Returns the addresses whose answers the round still needs.
    pub fn unanswered(&self) -> &BTreeSet<String> {
        &self.round.unanswered
    }

    /// Handles the answer from an address.
    pub fn receive(&mut self, node: &NodeView, address: &str, answer: Answer) {
        if let (None, Answer::Member(report)) = (&self.record.fence, &answer) {
            self.record.fence = self.fence(node, address, report);
            // The seeds may have only a part of a rival's quorum.
            if self.phase == Phase::Claiming && report.profile.status == Status::Leaderless {
                self.round.ask_also(&self.settings.address, report.members.values());
            }
        }
        self.round.receive(&self.settings.address, address, answer);
    }

    /// Handles a round that is taking long. An unreachable server must not delay elections after an ordinary restart.
    pub fn stop_waiting(&mut self) {
        if self.phase == Phase::Resuming {
            self.phase = Phase::Active;
        }
    }

    /// Ends the round.
    pub fn end_round(&mut self, node: &NodeView) {
        let (answers, own) = (self.round.end(), self.profile(node));
        self.survey = Some(Survey::of(&own, &self.members_or_contacts(node), &answers));
        let rival = with_quorum(&answers).find(|(_, it)| own.conflicts_with(&it.profile));
        match (&self.record.fence, self.phase) {
            // The phase stays, so the server looks for rivals again. Another one may have been waiting for the same.
            (Some(Fence::Rival(at)), _) if matches!(answers.get(at), Some(Answer::Empty(_))) => {
                self.record.fence = None;
            }
            (None, Phase::Moving) if self.may_move(node, &answers) => self.settle(node),
            (Some(_), _) | (None, Phase::Moving) => {}
            (None, Phase::Claiming) if rival.is_some() && self.settings.has(Guard::RivalCheck) => {
                self.record.fence = rival.map(|(at, _)| Fence::Rival(at.clone()));
            }
            (None, _) => self.phase = Phase::Active,
        }
    }

    /// Makes the present address that of the directory.
    fn settle(&mut self, node: &NodeView) {
        self.record.move_to(&self.settings.address);
        let is_new_cluster = node.is_restored || !node.members.recoveries().is_empty();
        let claims = is_new_cluster && self.votes_alone(node);
        self.phase = if claims { Phase::Claiming } else { Phase::Resuming };
    }

    /// Decides whether a directory at a new address has moved, after a round in which no original answered.
    fn may_move(&self, node: &NodeView, answers: &Answers) -> bool {
        // With fixed ids, the operator has written the id beside the new address.
        if !self.settings.uses_discovery() || self.votes_alone(node) {
            return true;
        }
        let (own, seeds, known) = (self.profile(node), &self.settings.seeds, self.peers(node));
        // Copies of all directories must not vouch for each other, unless they occupy the cluster's own addresses.
        let mut witnesses = reports(answers).filter(|(at, it)| match it.profile.status {
            _ if it.profile.id == own.id || !own.shares_cluster(&it.profile) => false,
            Status::Fenced => false,
            Status::Moving => known.contains(*at),
            _ => true,
        });
        // A staging copy can reach the production cluster too, but it has other seeds.
        witnesses.any(|(at, _)| seeds.contains(at) || !seeds.is_disjoint(&known))
    }

    /// Returns the fence that the answer from an address demands.
    fn fence(&self, node: &NodeView, address: &str, report: &Report) -> Option<Fence> {
        let (own, other) = (self.profile(node), &report.profile);
        if other.status == Status::Fenced {
            return None;
        }
        let is_trusted =
            self.settings.seeds.contains(address) || self.peers(node).contains(address);
        if self.settings.has(Guard::CopyCheck) {
            if self.is_original(node, address, report) {
                return Some(Fence::Duplicate(other.address.clone()));
            }
            if let Some(successor) = self.successor(node, report).filter(|_| is_trusted) {
                return Some(Fence::Duplicate(successor.clone()));
            }
        }
        // Fixed ids repeat from one cluster to the next, so only a member whose disk is known is believed.
        let is_related = self.settings.uses_discovery()
            || other.id.is_some_and(|id| {
                self.members(node).contains_key(&id)
                    && node.known_disks.get(&id) == Some(&other.disk)
            });
        (is_trusted && is_related && other.supersedes(&own) && self.settings.has(Guard::Superseded))
            .then(|| Fence::Superseded(address.to_owned()))
    }

    /// Returns whether this directory is a copy of the one that has answered at an address.
    pub(super) fn is_original(&self, node: &NodeView, address: &str, report: &Report) -> bool {
        let (own, other) = (self.profile(node), &report.profile);
        if self.phase == Phase::Moving && self.settings.uses_discovery() {
            // Release 0.2.0 does not say who it is.
            let is_unnamed = other.id.is_none() && own.shares_cluster(other);
            return own.is_twin_of(other) || (is_unnamed && address == self.record.address);
        }
        if self.phase == Phase::Moving {
            // With fixed ids, a copy that has other addresses for all its peers never talks to the original's.
            let is_shared = |(id, at)| id != self.seat.id && report.members.get(&id) == Some(&at);
            return own.is_twin_of(other) && self.members(node).into_iter().any(is_shared);
        }
        // Both have been admitted, because one could not reach the other. The later log decides.
        let members = if other.last > own.last { &report.members } else { &self.members(node) };
        own.is_twin_of(other)
            && other.status != Status::Moving
            && members.get(&self.seat.id) == Some(&other.address)
    }

    /// Returns the address of a copy that has taken this server's place while it was away. A later log then has this
    /// server's id at an address that this directory never had.
    fn successor<'r>(&self, node: &NodeView, report: &'r Report) -> Option<&'r String> {
        let (own, at) = (self.profile(node), report.members.get(&self.seat.id)?);
        let is_known = [&self.settings.address, &self.record.address].contains(&at)
            || self.record.past_addresses.contains(at)
            || self.members(node).get(&self.seat.id) == Some(at);
        let is_later = own.shares_cluster(&report.profile) && report.profile.last > own.last;
        let is_witness = report.profile.id != own.id && self.settings.uses_discovery();
        (is_witness && is_later && !is_known).then_some(at)
    }

    pub(super) fn addresses_to_ask(&self, node: &NodeView) -> BTreeSet<String> {
        let is_idle = self.phase != Phase::Moving
            && (node.members.have_removed(self.seat.id) || !self.settings.has(Guard::KeepAsking));
        if is_idle {
            return BTreeSet::new();
        }
        let mut addresses = &self.settings.seeds | &self.peers(node);
        if self.votes_alone(node) {
            // No other member would notice a second cluster at these addresses.
            let Record { former_members, past_addresses, .. } = &self.record;
            addresses.extend(former_members.iter().chain(past_addresses.last()).cloned());
        }
        if let Some(Fence::Rival(rival)) = &self.record.fence {
            addresses.insert(rival.clone());
        }
        // A new member also asks its own address, where the server that it would replace may still answer.
        if node.members.membership.is_voter(self.seat.id) || !self.settings.uses_discovery() {
            addresses.remove(&self.settings.address);
        }
        addresses
    }

    /// Returns the addresses at which the directory knows its cluster to be, including its own.
    pub(super) fn peers(&self, node: &NodeView) -> BTreeSet<String> {
        let mut members = self.members_or_contacts(node);
        if !self.settings.uses_discovery() {
            members.remove(&self.seat.id);
        }
        members.into_values().chain([self.record.address.clone()]).collect()
    }

    fn members_or_contacts(&self, node: &NodeView) -> Addresses {
        let mut members = self.members(node);
        if !members.contains_key(&self.seat.id) {
            members.extend(node.contacts.clone());
        }
        members
    }

    pub(super) fn members(&self, node: &NodeView) -> Addresses {
        node.members.addresses(&self.seat.founders)
    }

    /// Returns the id of the server that is expected at an address. With fixed ids, its certificate has to name that id.
    pub(crate) fn expected_at(&self, node: &NodeView, address: &str) -> Option<NodeId> {
        let own = [(self.seat.id, self.record.address.clone())];
        let mut known = own.into_iter().chain(self.members(node)).chain(self.seat.founders.clone());
        known.find(|(_, at)| at == address).map(|(id, _)| id)
    }

    pub(super) fn has_new_address(&self) -> bool {
        self.record.address != self.settings.address
    }

    fn votes_alone(&self, node: &NodeView) -> bool {
        let membership = &node.members.membership;
        membership.is_voter(self.seat.id) && membership.has_majority(|id| id == self.seat.id)
    }
}
