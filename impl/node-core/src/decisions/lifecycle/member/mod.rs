//! A server with data: whether it may take part in Raft, and which other servers are cause for an alarm.

mod fencing;
mod peers;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Arc;

use raft_core::{Index, LogPosition, NodeId};

use super::identity::Origin;
use super::joining::{self, JoinStep, Joining, Survey};
use super::record::{Fence, MemberIdentity, Record, is_drawn};
use super::round::{Answers, Round, Unasked, reports, unasked};
use super::settings::{Guard, Settings};
use crate::messages::inquiry::{
    Answer, Disks, NAMED_SEEDS, Profile, Report, Status, named_aliases,
};
use crate::types::{Addresses, Alarm, Identity, MAX_VOTERS, Members};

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
    /// The last index of the backup with which the log began, if it did.
    pub backup: Option<Index>,
    /// The random name of the disk, which a copy shares.
    pub disk: u64,
    /// The disks of the servers whose handshakes were accepted.
    pub known_disks: Disks,
    /// The addresses in the handshakes that were accepted since the server started.
    pub advertised: Addresses,
}

impl NodeView {
    /// Returns the view of a node that has not talked to another yet.
    pub fn at_rest(identity: &Identity, members: Members, last: LogPosition) -> NodeView {
        let (backup, disk) = (identity.backup.map(|it| it.last_included.index), identity.disk);
        NodeView { members, last, backup, disk, ..NodeView::default() }
    }

    /// Returns whether an empty server has the id of a member that this node has met with another disk.
    pub fn is_wiped_member(&self, other: &Profile) -> bool {
        other.has_empty_log() && self.member_disk(other).is_some_and(|it| it != other.disk)
    }

    /// Returns whether a server is a member whose handshake this node has accepted.
    fn has_met(&self, other: &Profile) -> bool {
        self.member_disk(other) == Some(other.disk)
    }

    /// Returns whether another server descends from the same bootstrap as this one, whose profile is `own`.
    fn origin(&self, own: &Profile, other: &Profile) -> Origin {
        let has_met = self.known_disks.get(&other.id) == Some(&other.disk);
        match Origin::of(own, other) {
            Origin::Unknown if has_met => Origin::Same,
            origin => origin,
        }
    }

    fn member_disk(&self, other: &Profile) -> Option<u64> {
        let id = Some(other.id).filter(|id| self.members.membership.members().contains(id))?;
        self.known_disks.get(&id).copied()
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
    /// The server could create a cluster, by a bootstrap, a restore or a recovery. It looks for an existing one first.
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
    identity: Arc<MemberIdentity>,
    record: Record,
    phase: Phase,
    /// The servers that have contacted it, and that the next round has to ask.
    callers: BTreeSet<String>,
    round: Round,
    /// The result of the latest round.
    survey: Option<Survey>,
    /// The servers of unknown origin to which its configuration has led in that round.
    found: Disks,
    /// What has kept a restored or recovered server from leading in that round.
    unasked: Option<Unasked>,
}

impl Member {
    /// Starts a server. There is no record at its first start.
    pub fn new(
        settings: Arc<Settings>,
        identity: Arc<MemberIdentity>,
        record: Option<Record>,
        node: &NodeView,
    ) -> Member {
        let mut record = record.unwrap_or_else(|| Record::at_first_address(&identity));
        record.awaits_bootstrap &=
            node.last.index == Index::ZERO && settings.has(Guard::BootstrapRequest);
        let (phase, (callers, round, survey, found)) = (Phase::Moving, Default::default());
        let mut member = Member {
            settings,
            identity,
            record,
            phase,
            callers,
            round,
            survey,
            found,
            unasked: None,
        };
        if !member.has_new_address() || !member.settings.has(Guard::CopyCheck) {
            member.settle(node);
        }
        if member.addresses_to_ask(node).is_empty() && !member.listens(node) {
            // It keeps the remembered members, because a salvage starts it from a log that may have lost them.
            member.judge_round(node);
        }
        member
    }

    /// Returns this server's identity.
    pub fn identity(&self) -> &MemberIdentity {
        &self.identity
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

    /// Handles an operator's request to bootstrap a cluster on these disks.
    pub fn request_bootstrap(&mut self, node: &NodeView, disks: &BTreeSet<u64>) {
        self.record.awaits_bootstrap &= !disks.contains(&node.disk);
    }

    /// Returns whether the server waits for that request, and for nothing else.
    pub fn awaits_bootstrap(&self) -> bool {
        self.record.awaits_bootstrap && self.record.fence.is_none()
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
        match &self.record.fence {
            Some(fence) => fence.needs_operator().then(|| fence.to_string()),
            None if is_waiting => Some(unconfirmed()),
            None => self.unasked.as_ref().map(Unasked::to_string),
        }
    }

    /// Returns the address at which a member answers, if the log has another.
    pub fn found_elsewhere(&self, member: NodeId) -> Option<&String> {
        self.survey.as_ref()?.moved.get(&member)
    }

    /// Returns the members that a joining server has to ask instead of those in its identity.
    pub fn new_contacts(&self) -> Option<&Addresses> {
        self.survey.as_ref()?.new_contacts.as_ref()
    }

    /// Returns how the server introduces itself.
    pub fn profile(&self, node: &NodeView) -> Profile {
        let (id, membership) = (self.identity.id, &node.members.membership);
        let was_removed = matches!(self.record.fence, Some(Fence::Removed(_)));
        let status = match self.phase {
            // It looks like a server that has its removal in its log, so that its peers raise no alarm.
            _ if was_removed => Status::Leaderless,
            _ if self.record.fence.is_some() => Status::Fenced,
            Phase::Moving => Status::Moving,
            Phase::Claiming => Status::Claiming,
            // A learner skips elections, so it may remember a leader that is long gone.
            _ if node.has_leader && membership.is_voter(id) => Status::WithLeader,
            _ => Status::Leaderless,
        };
        Profile {
            id,
            disk: node.disk,
            address: self.settings.address.clone(),
            founders: self.identity.founders.keys().copied().collect(),
            recoveries: (membership.members().contains(&id) && !was_removed)
                .then(|| node.members.recoveries()),
            last: node.last,
            status,
            founder_disks: self.founder_disks(node),
            aliases: named_aliases(&self.record.cluster.aliases),
        }
    }

    /// Returns its answer to an inquiry, whose sender may have named its id.
    pub fn answer(&self, node: &NodeView, asker: Option<NodeId>) -> Answer {
        Answer::Member(Report {
            profile: self.profile(node),
            founders: self.identity.founders.clone(),
            members: self.members_or_contacts(node),
            learners: node.members.membership.learners.clone(),
            basis: None,
            has_removed_asker: asker.is_some_and(|id| node.members.have_removed(id)),
            seeds: self.settings.seeds.iter().take(NAMED_SEEDS).cloned().collect(),
        })
    }

    /// Returns the alarm about a server that has asked or answered this one.
    pub fn alarm(&self, node: &NodeView, other: &Profile) -> Option<Alarm> {
        let (own, origin) = (self.profile(node), other.address.clone());
        match other.status {
            Status::Moving => None,
            // The status shows it as a refused member.
            _ if node.is_wiped_member(other) => None,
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
        let (settings, identity, record) = (&*self.settings, &*self.identity, &self.record);
        Joining { settings, identity, record, members }.next_step(self.survey.as_ref())
    }

    /// Returns whether the server has to stay reachable for a while before its next round, as a newcomer does before a
    /// bootstrap. A rival that is not a seed can be found in no other way.
    pub fn listens(&self, node: &NodeView) -> bool {
        // No configuration can name a port that the system chooses.
        let can_be_found = !self.settings.address.ends_with(":0");
        self.phase == Phase::Claiming
            && self.record.fence.is_none()
            && !self.is_established(node)
            && can_be_found
            && self.settings.has(Guard::Listening)
    }

    /// Returns whether a restored or recovered cluster has run. From then on, a stranger must not stop it.
    fn is_established(&self, node: &NodeView) -> bool {
        self.votes_alone(node)
            && self.remembered().is_some_and(|it| it.recoveries() == node.members.recoveries())
    }

    /// Handles an inquiry that it [heeds](Self::heeds_inquiry).
    pub fn contacted_by(&mut self, node: &NodeView, caller: &Profile) {
        let is_unknown =
            || self.needs_founder_disks() && peers::has_to_find(node, &self.profile(node), caller);
        // An initial member may wait for its majority long after it has listened.
        let is_waiting =
            self.phase != Phase::Claiming && self.record.fence.is_none() && self.may_reuse_id(node);
        if self.callers.len() < MAX_VOTERS
            && !self.settings.seeds.contains(&caller.address)
            && (self.listens(node) || is_waiting || is_unknown())
        {
            self.callers.insert(caller.address.clone());
        }
    }

    /// Begins a round of inquiries. Members that are `connected` at their recorded addresses are known to be in this
    /// cluster, so they are not asked once the server has learned the cluster's identity from one of them.
    pub fn begin_round(&mut self, node: &NodeView, connected: impl Fn(NodeId) -> bool) {
        let mut addresses = self.addresses_to_ask(node);
        if self.participation() == Participation::Full
            && node.members.membership.is_voter(self.identity.id)
            && (self.record.cluster.founder_disks.is_some() || !self.needs_founder_disks())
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
        let (own, is_heeded) = (&self.settings.address, self.heeds_answer(node, &answer));
        if is_heeded {
            self.round.ask_also(own, answer.callers());
        } else if !self.round.answers.contains_key(own) {
            // That tells a gateway from a stale name.
            self.round.unanswered.insert(own.clone());
        }
        if let (Answer::Member(report), true) = (&answer, is_heeded) {
            // The seeds may have only a part of a rival's quorum. A server that a rival has fenced asks as many, or
            // else it would lift its fence in one round and set it again in the next.
            if self.phase == Phase::Claiming
                && matches!(self.record.fence, None | Some(Fence::Rival(_)))
                && report.profile.status == Status::Leaderless
            {
                self.round.ask_also(&self.settings.address, report.members.values());
            }
            if self.record.fence.is_none() {
                self.record.fence = self.fence(node, address, report);
                self.learn_founder_disks(node, &report.profile);
            }
        }
        if let (Answer::Member(report), None) = (&answer, &self.record.fence) {
            self.record.fence = self.contested_id(node, address, report);
        }
        self.round.receive(address, answer);
    }

    /// Copies the latest configuration and aliases into the record. The end of a round does that too.
    pub fn remember_members(&mut self, node: &NodeView) {
        self.learn_aliases(node);
        if self.participation() != Participation::None
            && node.last.index > Index::ZERO
            && self.settings.has(Guard::RememberMembers)
        {
            self.record.cluster.membership = Some(node.members.membership.clone());
        }
    }

    /// Handles a round that is taking long. An unreachable server must not delay elections after an ordinary restart.
    pub fn stop_waiting(&mut self, node: &NodeView) {
        let own = self.profile(node);
        let answers = self.heeded(node, &own, self.round.answers.clone());
        self.find_peers(node, &own, &answers);
        if self.phase == Phase::Resuming && !self.awaits_recovery(node, &answers) {
            self.phase = Phase::Active;
        }
    }

    /// Returns whether a recovery of this cluster is about to be admitted or fenced. That server may have found this one
    /// down a moment ago, so this one must not complete a quorum meanwhile.
    fn awaits_recovery(&self, node: &NodeView, answers: &Answers) -> bool {
        let own = self.profile(node);
        let is_deciding = |(at, it): (&String, &Report)| {
            it.profile.status == Status::Claiming
                && it.profile.is_recovered_from(&own)
                && self.believes(node, at, &it.profile)
        };
        self.settings.has(Guard::AwaitRecovery) && reports(answers).any(is_deciding)
    }

    /// Ends the round.
    pub fn end_round(&mut self, node: &NodeView) {
        self.judge_round(node);
        self.remember_members(node);
    }

    fn judge_round(&mut self, node: &NodeView) {
        let (answers, own) = (self.round.end(), self.profile(node));
        let answers = self.heeded(node, &own, answers);
        self.find_peers(node, &own, &answers);
        let mut survey = Survey::of(&own, &self.members_or_contacts(node), &answers);
        let is_joining =
            !self.members(node).contains_key(&self.identity.id) && !node.contacts.is_empty();
        if is_joining && self.settings.has(Guard::NewContacts) {
            survey.new_contacts = joining::new_contacts(&own, &node.contacts, &answers);
        }
        self.survey = Some(survey);
        // A lifted fence leaves the phase, so the server looks for rivals again. Another one may have been waiting for the same.
        let was_fenced = self.record.fence.is_some();
        self.record.fence = self.fence_after_round(&own, &answers);
        // It may have missed the request. A cluster without a leader is not enough: it may need this server's lost votes.
        let has_formed = |it: &Profile| it.has_leader() && it.founders == own.founders;
        self.record.awaits_bootstrap &= !reports(&answers).any(|(_, it)| has_formed(&it.profile));
        // A bootstrap needs only a majority, whatever runs at the other addresses.
        let is_new =
            self.phase == Phase::Claiming && !own.has_empty_log() && !self.is_established(node);
        self.unasked = unasked(&answers).filter(|_| is_new && self.settings.has(Guard::Unasked));
        match self.phase {
            _ if was_fenced || self.record.fence.is_some() => {}
            Phase::Moving if self.may_move(node, &answers) => self.settle(node),
            Phase::Moving => {}
            Phase::Claiming if self.record.awaits_bootstrap || self.unasked.is_some() => {}
            Phase::Resuming if self.awaits_recovery(node, &answers) => {}
            _ => self.phase = Phase::Active,
        }
    }

    /// Makes the present address that of the directory.
    fn settle(&mut self, node: &NodeView) {
        self.record.move_to(&self.settings.address);
        let is_new_cluster = node.backup.is_some() || !node.members.recoveries().is_empty();
        let claims = self.record.awaits_bootstrap
            || self.may_reuse_id(node)
            || node.backup == Some(node.last.index)
            || (is_new_cluster && self.votes_alone(node));
        self.phase = if claims { Phase::Claiming } else { Phase::Resuming };
    }

    /// Returns whether the server is an initial member that cannot tell its first start from the loss of its disk.
    fn may_reuse_id(&self, node: &NodeView) -> bool {
        node.last.index == Index::ZERO
            && self.is_fixed_founder()
            && self.settings.has(Guard::ReusedId)
    }

    /// Returns whether the server is an initial member whose id can have been used before.
    fn is_fixed_founder(&self) -> bool {
        self.identity.founders.contains_key(&self.identity.id) && !is_drawn(self.identity.id)
    }

    /// Decides whether a directory at a new address has moved, after a round in which no original answered.
    fn may_move(&self, node: &NodeView, answers: &Answers) -> bool {
        if self.settings.assigns_address() || self.votes_alone(node) {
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

    pub(super) fn addresses_to_ask(&self, node: &NodeView) -> BTreeSet<String> {
        let is_idle = self.phase != Phase::Moving
            && (node.members.have_removed(self.identity.id)
                || !self.settings.has(Guard::KeepAsking));
        if is_idle {
            return BTreeSet::new();
        }
        let mut addresses = self.known_addresses(node);
        // A new member also asks its own address, where the server that it would replace may still answer.
        if node.members.membership.is_voter(self.identity.id) {
            addresses.remove(&self.settings.address);
        }
        addresses
    }

    /// Returns the addresses at which the directory knows its cluster to be, including its own.
    pub(super) fn peers(&self, node: &NodeView) -> BTreeSet<String> {
        self.members_or_contacts(node).into_values().chain([self.record.address.clone()]).collect()
    }

    /// Returns the members in the record. They differ from those in the log if a salvage drops membership changes.
    pub(super) fn remembered_members(&self) -> Addresses {
        self.remembered().map_or_default(|it| it.addresses(&self.identity.founders))
    }

    fn remembered(&self) -> Option<Members> {
        self.record.cluster.membership.clone().map(Members::at_rest)
    }

    fn members_or_contacts(&self, node: &NodeView) -> Addresses {
        let mut members = self.members(node);
        if !members.contains_key(&self.identity.id) {
            members.extend(node.contacts.clone());
        }
        members
    }

    pub(super) fn members(&self, node: &NodeView) -> Addresses {
        node.members.addresses(&self.identity.founders)
    }

    /// Returns the id of the server that is expected at an address. With fixed ids, its certificate has to name that id.
    pub fn expected_at(&self, node: &NodeView, address: &str) -> Option<NodeId> {
        let own = [(self.identity.id, self.record.address.clone())];
        let referred = reports(&self.round.answers).flat_map(|(_, it)| it.members.clone());
        let in_files =
            [self.members(node), self.remembered_members(), self.identity.founders.clone()];
        let mut known = own.into_iter().chain(in_files.into_iter().flatten()).chain(referred);
        known.find(|(_, at)| at == address).map(|(id, _)| id)
    }

    pub(super) fn has_new_address(&self) -> bool {
        self.record.address != self.settings.address
    }

    fn votes_alone(&self, node: &NodeView) -> bool {
        let membership = &node.members.membership;
        membership.is_voter(self.identity.id)
            && membership.has_majority(|id| id == self.identity.id)
    }
}
