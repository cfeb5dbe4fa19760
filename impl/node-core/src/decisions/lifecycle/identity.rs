//! Which servers belong together. An IP address can pass to another deployment with the same cluster name and ids, so
//! reaching a server proves nothing.
//!
//! A cluster is identified by random numbers from its bootstrap: the drawn ids of its initial members, or with fixed ids
//! the names of their disks. A server that does not know these yet has only its configuration to go by.
//!
//! Behind NAT or gateways, two configurations of one cluster may have no address in common. So a member remembers the
//! *aliases* of the initial members: the addresses that they advertise in their handshakes. These connect a wiped or restored
//! server with the rest of its deployment.

use std::collections::BTreeSet;
use std::fmt;

use super::record::is_drawn;
use super::round::{Answers, reports};
use super::settings::{Guard, Settings};
use crate::messages::inquiry::{Answer, Profile, Report};

/// Whether two servers descend from the same bootstrap or restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    Same,
    Other,
    /// One of them has not learned the identity of its cluster yet.
    Unknown,
}

impl Origin {
    pub(super) fn of(one: &Profile, other: &Profile) -> Origin {
        match one.shares_founder_disk(other) {
            _ if one.founders != other.founders => Origin::Other,
            _ if one.founders.iter().all(|id| is_drawn(*id)) => Origin::Same,
            Some(true) => Origin::Same,
            Some(false) => Origin::Other,
            None => Origin::Unknown,
        }
    }
}

/// Shows an operator who a server is, and in which cluster.
pub(super) struct Described<'p>(pub(super) &'p Profile);

impl fmt::Display for Described<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Profile { id, address, founders, founder_disks, recoveries, .. } = self.0;
        let drawn = founders.first().filter(|it| is_drawn(**it)).map(|it| &it.0);
        let Some(origin) = drawn.or(founder_disks.values().next()) else {
            return write!(f, "{id} at {address:?}, of no cluster yet");
        };
        let name = recoveries.iter().flatten().fold(*origin, |all, it| all ^ it);
        write!(f, "{id} at {address:?}, of cluster {name:016x}")
    }
}

/// What a server knows of its own deployment. Every answer to an inquiry passes this filter before it is believed.
pub(super) struct Deployment<'d> {
    settings: &'d Settings,
    /// None for a server without data.
    own: Option<&'d Profile>,
    /// The addresses in its configuration, its log and its record, including aliases.
    addresses: BTreeSet<String>,
}

impl<'d> Deployment<'d> {
    pub(super) fn new(
        settings: &'d Settings,
        own: Option<&'d Profile>,
        mut addresses: BTreeSet<String>,
    ) -> Deployment<'d> {
        addresses.extend(settings.seeds.iter().cloned());
        // The previous user of this server's address may still have it in its configuration, but not the other seeds.
        if settings.is_seed() && settings.seeds.len() > 1 {
            addresses.remove(&settings.address);
        }
        Deployment { settings, own, addresses }
    }

    /// Returns the deployment of a server without data.
    pub(super) fn of_seeds(settings: &'d Settings) -> Deployment<'d> {
        Deployment::new(settings, None, BTreeSet::new())
    }

    /// Returns whether an answer comes from a server of the same origin, or with a common address.
    pub(super) fn includes(&self, answer: &Answer) -> bool {
        match answer {
            Answer::Silent(_) | Answer::Unknown(_) => true,
            Answer::Empty(it) => self.has_any(it.seeds.iter().chain([&it.address])),
            Answer::Member(it) => self.origin(it) == Origin::Same || self.knows(it),
        }
    }

    /// Returns whether the configuration, the log or the aliases of a server with data have an address of this deployment.
    pub(super) fn knows(&self, report: &Report) -> bool {
        let (profile, configured) = (&report.profile, report.members.values().chain(&report.seeds));
        self.has_any(configured.chain(&profile.aliases).chain([&profile.address]))
            || profile.has_alias(&self.settings.address)
            || self.was_added_by(report)
    }

    /// Returns whether an operator has added this new member there, with its fixed id and its address. On the host of a former
    /// initial member behind NAT, that address may be the only one in common.
    fn was_added_by(&self, report: &Report) -> bool {
        let new_member = self.own.filter(|it| it.has_empty_log() && !it.is_founder());
        let recorded = new_member.and_then(|it| report.members.get(&it.id));
        self.settings.assigns_address() && recorded == Some(&self.settings.address)
    }

    pub(super) fn has_any<'a>(&self, mut addresses: impl Iterator<Item = &'a String>) -> bool {
        addresses.any(|it| self.addresses.contains(it)) || !self.settings.has(Guard::Identity)
    }

    /// Treats the addresses at which another deployment has answered as unreachable. Of these, only seeds stay in the round.
    pub(super) fn filter(&self, answers: Answers) -> Answers {
        if self.is_behind_gateways(&answers) {
            return answers;
        }
        let judge = |(at, answer): (String, Answer)| {
            if self.includes(&answer) {
                return Some((at, answer));
            }
            self.settings.seeds.contains(&at).then(|| (at, Answer::Silent(self.mismatch(&answer))))
        };
        answers.into_iter().filter_map(judge).collect()
    }

    /// Returns whether seeds are names that their servers do not know, as those of gateways or of a load balancer are.
    /// One such answer may come from a reused IP address, so an empty server wants a majority of them.
    fn is_behind_gateways(&self, answers: &Answers) -> bool {
        let Settings { address, seeds, .. } = self.settings;
        let at_seeds = reports(answers).filter(|(at, _)| seeds.contains(*at) && *at != address);
        let (known, unknown): (Vec<_>, Vec<_>) =
            at_seeds.map(|(_, it)| it).partition(|it| self.knows(it));
        let count = unknown.len() + usize::from(self.own.is_some_and(Profile::is_founder));
        let is_enough = self.own.is_some_and(|it| !it.has_empty_log())
            || 2 * count > seeds.len() && (known.is_empty() || unknown.len() > 1);
        let all = known.iter().chain(&unknown).map(|it| &it.profile).chain(self.own);
        // Names are stale if not even the server's own one leads to it.
        let at_own = answers.get(address).and_then(Answer::profile);
        is_enough
            && unknown.iter().any(|it| self.origin(it) == Origin::Unknown)
            && all.clone().all(|one| all.clone().all(|it| Origin::of(one, it) != Origin::Other))
            && at_own.is_none_or(|it| it.address == *address)
            // With discovery, a seed knows the other seeds by the addresses that they advertise.
            && (self.settings.assigns_address() || !self.settings.is_seed())
    }

    fn origin(&self, report: &Report) -> Origin {
        self.own.map_or(Origin::Unknown, |own| Origin::of(own, &report.profile))
    }

    fn mismatch(&self, answer: &Answer) -> String {
        let stranger = match answer {
            Answer::Member(it) => Described(&it.profile).to_string(),
            Answer::Empty(it) => format!("an empty server at {:?}", it.address),
            Answer::Silent(why) | Answer::Unknown(why) => return why.clone(),
        };
        format!(
            "the address leads to {stranger}, which has no address in common with this server at \
             {:?}. If both belong together, use the address that it advertises as the seed",
            self.settings.address
        )
    }
}
