//! Whom a member accepts as a peer, and how it learns the identity of its cluster.

use std::collections::BTreeSet;

use super::{Member, NodeView};
use crate::decisions::lifecycle::handshake::Mismatch;
use crate::decisions::lifecycle::identity::{Deployment, Described, Origin};
use crate::decisions::lifecycle::record::{Fence, is_drawn};
use crate::decisions::lifecycle::round::{Answers, reports};
use crate::decisions::lifecycle::settings::Guard;
use crate::messages::inquiry::{Answer, Disks, Profile, Report, is_address};

impl Member {
    /// Checks that the other end of a connection is in this server's cluster, and is the server that has had its id so
    /// far. Both ends do that before they believe anything else.
    ///
    /// # Errors
    ///
    /// The connection must not be used. Another attempt may succeed.
    pub fn recognize(&self, node: &NodeView, other: &Profile) -> Result<(), Mismatch> {
        let (own, id) = (self.profile(node), other.id);
        let names = || (Described(&own).to_string(), Described(other).to_string());
        let origin = node.origin(&own, other);
        let is_checked = self.settings.has(Guard::Identity);
        if is_checked && (origin == Origin::Other || !own.shares_cluster(other)) {
            let (here, there) = names();
            Err(Mismatch::OtherIdentity { here, there })
        } else if node.known_disks.get(&id).is_some_and(|it| *it != other.disk) {
            Err(Mismatch::OtherDisk(id))
        } else if is_checked
            && origin == Origin::Unknown
            && self.found.get(&id) != Some(&other.disk)
        {
            let (here, there) = names();
            Err(Mismatch::Unconfirmed { here, there })
        } else {
            Ok(())
        }
    }

    /// Returns whether an answer comes from this server's deployment. Any other counts as silence.
    pub fn heeds_answer(&self, node: &NodeView, answer: &Answer) -> bool {
        self.deployment(node, &self.profile(node)).includes(answer)
    }

    /// Returns whether an inquiry that was sent `to` an address is meant for this server. Any other is only answered.
    pub fn heeds_inquiry(&self, node: &NodeView, sender: &Profile, to: Option<&str>) -> bool {
        self.settings.is_addressee(to) || sender.has_alias(&self.settings.address) || {
            let own = self.profile(node);
            node.origin(&own, sender) == Origin::Same
                || self.deployment(node, &own).has_any([&sender.address].into_iter())
        }
    }

    pub(super) fn deployment<'d>(&'d self, node: &NodeView, own: &'d Profile) -> Deployment<'d> {
        let mut addresses = self.known_addresses(node);
        addresses.insert(self.settings.address.clone());
        addresses.extend(self.record.cluster.aliases.values().cloned());
        Deployment::new(&self.settings, Some(own), addresses)
    }

    /// Returns the answers that count in a round.
    pub(super) fn heeded(&self, node: &NodeView, own: &Profile, answers: Answers) -> Answers {
        let mut answers = self.deployment(node, own).filter(answers);
        if self.needs_founder_disks() && is_new(own) {
            // A cluster that its configuration does not lead to counts only if an operator has added this server there.
            let known = self.known_addresses(node);
            let id = self.identity.id;
            let has_added =
                |it: &Answer| matches!(it, Answer::Member(it) if it.members.contains_key(&id));
            answers.retain(|at, it| known.contains(at) || has_added(it));
        }
        answers
    }

    /// Returns the addresses at which it looks for its cluster, or for a second one.
    pub(super) fn known_addresses(&self, node: &NodeView) -> BTreeSet<String> {
        let (record, mut addresses) = (&self.record, &self.settings.seeds | &self.peers(node));
        if self.votes_alone(node) {
            // No other member would notice a second cluster at these addresses.
            addresses
                .extend(record.former_members.iter().chain(record.past_addresses.last()).cloned());
        }
        if let Some(Fence::Rival(rival)) = &record.fence {
            addresses.insert(rival.clone());
        }
        addresses
    }

    /// Notes to whom the server's own dials have led, given the answers of its deployment. Being dialled proves nothing.
    pub(super) fn find_peers(&mut self, node: &NodeView, own: &Profile, answers: &Answers) {
        self.found.clear();
        let mut working = reports(answers).map(|(_, it)| &it.profile).filter(|it| it.has_leader());
        let first = working.next();
        // Like a newcomer, it takes no side if it finds two clusters.
        if !self.needs_founder_disks()
            || working.any(|it| first.is_some_and(|first| !first.shares_cluster(it)))
        {
            return;
        }
        // A new member presents the identity of the cluster that it has found. Without a log, it may still find another.
        if is_new(own)
            && self.settings.has(Guard::FounderDisks)
            && let Some(cluster) = first.filter(|it| it.founders == own.founders)
        {
            self.record.cluster.founder_disks = Some(cluster.founder_disks.clone());
        }
        let (own, members) = (self.profile(node), self.members_or_contacts(node));
        let found = |(at, Report { profile, .. }): (&String, &Report)| {
            let id = Some(profile.id).filter(|id| members.get(id).is_none_or(|it| it == at))?;
            has_to_find(node, &own, profile).then_some((id, profile.disk))
        };
        self.found = reports(answers).filter_map(found).collect();
    }

    /// Returns the disks of the initial members. What the server has seen itself counts more than what it was told.
    pub(super) fn founder_disks(&self, node: &NodeView) -> Disks {
        let mut disks = self.record.cluster.founder_disks.clone().unwrap_or_default();
        disks.extend(node.known_disks.iter().chain([(&self.identity.id, &node.disk)]));
        disks.retain(|id, _| self.identity.founders.contains_key(id) && !is_drawn(*id));
        disks
    }

    /// Adopts what another member knows. So the identity of a cluster outlives the members that have met its initial
    /// members.
    pub(super) fn learn_founder_disks(&mut self, node: &NodeView, other: &Profile) {
        if self.needs_founder_disks()
            && self.settings.has(Guard::FounderDisks)
            && node.has_met(other)
            && other.has_leader()
            && self.profile(node).shares_cluster(other)
        {
            // The first member that it has asked may have known none.
            let known = self.record.cluster.founder_disks.get_or_insert_default();
            for (id, disk) in &other.founder_disks {
                known.entry(*id).or_insert(*disk);
            }
            // A salvage of a lost log needs it, and the other member may not have met this one yet.
            if self.identity.founders.contains_key(&self.identity.id) {
                known.insert(self.identity.id, node.disk);
            }
        }
    }

    /// Notes which initial members advertise another address than the one in this server's configuration.
    pub(super) fn learn_aliases(&mut self, node: &NodeView) {
        if !self.settings.assigns_address() || !self.settings.has(Guard::Aliases) {
            return;
        }
        let (aliases, founders) = (&mut self.record.cluster.aliases, &self.identity.founders);
        aliases.extend(node.advertised.clone().into_iter().filter(|(_, it)| is_address(it)));
        aliases.retain(|id, alias| founders.get(id).is_some_and(|configured| configured != alias));
    }

    /// Returns false if the ids of the initial members were drawn, and so identify the cluster by themselves.
    pub(super) fn needs_founder_disks(&self) -> bool {
        !self.identity.founders.keys().all(|id| is_drawn(*id))
    }
}

/// Returns whether server `own` accepts another only after its own dial has reached that one.
pub(super) fn has_to_find(node: &NodeView, own: &Profile, other: &Profile) -> bool {
    // Two new members have nothing to say to each other.
    node.origin(own, other) == Origin::Unknown && !(is_new(own) && is_new(other))
}

fn is_new(server: &Profile) -> bool {
    server.has_empty_log() && !server.is_founder()
}
