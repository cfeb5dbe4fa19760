//! When a member is fenced, and when its fence is lifted.

use super::{Member, NodeView, Phase};
use crate::decisions::lifecycle::identity::Origin;
use crate::decisions::lifecycle::record::Fence;
use crate::decisions::lifecycle::round::{Answers, is_wiped, reports, rival};
use crate::decisions::lifecycle::settings::Guard;
use crate::messages::inquiry::{Profile, Report, Status};

impl Member {
    /// Returns the fence after a whole round, which a rival needs to show its quorum.
    pub(super) fn fence_after_round(&self, own: &Profile, answers: &Answers) -> Option<Fence> {
        let rival = rival(own, answers);
        let is_gone = |at| rival.is_none() && answers.get(at).is_some_and(is_wiped);
        match &self.record.fence {
            Some(Fence::Rival(at)) if is_gone(at) => None,
            Some(Fence::ContestedId(_)) if self.was_stale_name(own, answers) => None,
            None if self.phase == Phase::Claiming && self.settings.has(Guard::RivalCheck) => {
                rival.cloned().map(Fence::Rival)
            }
            fence => fence.clone(),
        }
    }

    /// Returns the fence for an empty initial member, if the answer from an address shows that its id was used before.
    fn reused_id(&self, node: &NodeView, address: &str, report: &Report) -> Option<Fence> {
        let (witness, was_removed) = (address, report.has_removed_asker);
        (self.may_reuse_id(node) && self.has_reused_id(&self.profile(node), report))
            .then(|| Fence::ReusedId { witness: witness.to_owned(), was_removed })
    }

    /// Returns the fence that the answer from an address demands.
    pub(super) fn fence(&self, node: &NodeView, address: &str, report: &Report) -> Option<Fence> {
        let (own, other) = (self.profile(node), &report.profile);
        // A fenced server has still met the earlier disk, and may have the last copy of the data.
        if let Some(fence) = self.reused_id(node, address, report) {
            return Some(fence);
        }
        if other.status == Status::Fenced {
            return None;
        }
        if self.settings.has(Guard::CopyCheck) {
            if self.is_original(node, report) {
                return Some(Fence::Duplicate(other.address.clone()));
            }
            if let Some(successor) = self.successor(node, report)
                && self.believes(node, address, other)
            {
                return Some(Fence::Duplicate(successor.clone()));
            }
        }
        if !other.is_admitted() || !self.believes(node, address, other) {
            return None;
        }
        // A staging cluster that was recovered from a copy has the same origin, but other addresses.
        let is_here =
            || self.settings.assigns_address() || self.deployment(node, &own).knows(report);
        if other.is_recovered_from(&own) && is_here() && self.settings.has(Guard::Superseded) {
            return Some(Fence::Superseded(address.to_owned()));
        }
        // A recovery can bring a removed server back, so both have to know that they are in the same history.
        let knows_history = own.recoveries.is_some() && other.recoveries.is_some();
        (report.has_removed_asker && knows_history && own.shares_cluster(other))
            .then(|| Fence::Removed(address.to_owned()))
    }

    /// Returns the fence for an initial member that has nothing of its own to lose, if a seed that advertises another address
    /// says that its id is taken.
    ///
    /// That seed may be a stranger's. But behind NAT, nothing else tells this server that its cluster exists, or whether
    /// that cluster has a quorum. So the new cluster waits, and the existing one is never put at risk.
    pub(super) fn contested_id(
        &self,
        node: &NodeView,
        address: &str,
        report: &Report,
    ) -> Option<Fence> {
        let is_unused_restore = node.backup == Some(node.last.index) && self.is_fixed_founder();
        let is_contested = (self.may_reuse_id(node) || is_unused_restore)
            && self.other_seeds().any(|seed| seed == address)
            && report.profile.address != address
            && self.has_reused_id(&self.profile(node), report)
            && self.settings.has(Guard::OwnSeeds);
        is_contested.then(|| Fence::ContestedId(address.to_owned()))
    }

    /// Returns whether no seed can be the server that has contested this one's id: each answers at the address that it
    /// advertises, and has no objection. Silence proves nothing, and neither does a wiped server behind the same gateway.
    fn was_stale_name(&self, own: &Profile, answers: &Answers) -> bool {
        self.other_seeds().all(|seed| {
            reports(answers).any(|(at, it)| {
                at == seed && it.profile.address == *seed && !self.has_reused_id(own, it)
            })
        })
    }

    fn other_seeds(&self) -> impl Iterator<Item = &String> {
        self.settings.seeds.iter().filter(|it| **it != self.settings.address)
    }

    /// Returns whether an answer shows that this initial member is not the first server with its id.
    fn has_reused_id(&self, own: &Profile, report: &Report) -> bool {
        let other = &report.profile;
        // A cluster that never had this member must not stop a bootstrap.
        let expects_this = own.founders == other.founders
            || [&report.founders, &report.members]
                .iter()
                .any(|it| it.get(&self.identity.id) == Some(&own.address));
        own.id != other.id
            && expects_this
            && (report.has_removed_asker || other.knows_other_disk_of(own))
    }

    /// Returns whether the server that has answered is no stranger: the address is in this server's
    /// configuration or log, and both descend from one bootstrap.
    pub(super) fn believes(&self, node: &NodeView, address: &str, other: &Profile) -> bool {
        let own = self.profile(node);
        (self.settings.seeds.contains(address) || self.peers(node).contains(address))
            && !other.knows_other_disk_of(&own)
            && node.origin(&own, other) == Origin::Same
    }

    /// Returns whether this directory is a copy of the one that has answered at an address.
    pub(in super::super) fn is_original(&self, node: &NodeView, report: &Report) -> bool {
        let (own, other) = (self.profile(node), &report.profile);
        if self.phase == Phase::Moving {
            return own.is_twin_of(other);
        }
        // Both have been admitted, because one could not reach the other. The later log decides.
        let members = if other.last > own.last { &report.members } else { &self.members(node) };
        own.is_twin_of(other)
            && other.status != Status::Moving
            && members.get(&self.identity.id) == Some(&other.address)
    }

    /// Returns the address of a copy that has taken this server's place while it was away. A later log then has this
    /// server's id at an address that this directory never had.
    fn successor<'r>(&self, node: &NodeView, report: &'r Report) -> Option<&'r String> {
        let (own, at) = (self.profile(node), report.members.get(&self.identity.id)?);
        let is_known = [&self.settings.address, &self.record.address].contains(&at)
            || self.record.past_addresses.contains(at)
            || self.members(node).get(&self.identity.id) == Some(at);
        let is_later = own.shares_cluster(&report.profile) && report.profile.last > own.last;
        let is_witness = report.profile.id != own.id && !self.settings.assigns_address();
        (is_witness && is_later && !is_known).then_some(at)
    }
}
