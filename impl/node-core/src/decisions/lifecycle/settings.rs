//! The part of a server's configuration that the lifecycle depends on.

use std::collections::BTreeSet;

use crate::types::Addresses;

/// The configuration of one server.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Settings {
    /// Where the other servers reach it.
    pub address: String,
    /// The addresses at which it looks for its cluster. With fixed ids, those of the initial members.
    pub seeds: BTreeSet<String>,
    /// Where its id comes from.
    pub mode: Mode,
    /// The guards that are switched off. Empty in production.
    pub without: BTreeSet<Guard>,
}

/// Where a server's id comes from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Mode {
    /// The configuration has its id, and those of the initial members.
    #[default]
    FixedIds,
    /// It draws an id, and looks for its cluster at the seeds.
    Discovery,
}

/// A decision that the model checker can switch off, to show which property depends on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Guard {
    /// Empty servers create a cluster only at an operator's request.
    BootstrapRequest,
    /// A server with data keeps asking its seeds and the other members.
    KeepAsking,
    /// A restored or recovered server does not lead beside another cluster.
    RivalCheck,
    /// A member of a cluster that was recovered elsewhere is fenced.
    Superseded,
    /// A member that restarts does not vote while a recovered server is looking for rivals.
    AwaitRecovery,
    /// A directory at a new address looks for its original.
    CopyCheck,
    /// A voter removes nobody.
    VotersRemoveNobody,
    /// Dead learners are removed before their successor is added.
    LearnersFirst,
    /// Damaged data is moved aside only beside a live quorum.
    HealingQuorum,
    /// With fixed ids, the addresses of the initial members are the seeds, also after those members have left.
    FoundersAreSeeds,
    /// A server listens for the inquiries of a running cluster before it creates another.
    Listening,
    /// An empty initial member asks the others before it votes, and is fenced if they know its id.
    ReusedId,
    /// Members pass on the disks of the initial members, which identify the cluster.
    FounderDisks,
    /// The record has a copy of the membership, which survives damage to the log.
    RememberMembers,
    /// A joining server whose contacts have no leader turns to the members that it finds at its seeds.
    NewContacts,
    /// A server checks who has answered or dialled, and believes nothing from another deployment.
    Identity,
    /// An empty or restored initial member believes its own seeds about its id, whatever addresses they advertise.
    OwnSeeds,
    /// Members remember and name the addresses that initial members advertise behind NAT or gateways.
    Aliases,
    /// No cluster is restored or recovered beside a server that runs and cannot be asked.
    Unasked,
}

impl Settings {
    /// Returns the settings of a server whose configuration lists the initial members.
    pub fn with_fixed_ids(address: &str, founders: &Addresses, without: BTreeSet<Guard>) -> Self {
        let seeds = founders.values().filter(|_| !without.contains(&Guard::FoundersAreSeeds));
        let seeds = seeds.cloned().collect();
        Settings { address: address.to_owned(), seeds, mode: Mode::FixedIds, without }
    }

    pub(super) fn has(&self, guard: Guard) -> bool {
        !self.without.contains(&guard)
    }

    pub(super) fn is_seed(&self) -> bool {
        self.seeds.contains(&self.address)
    }

    /// Returns whether an inquiry that was sent `to` an address is meant for this server, as far as that tells.
    pub fn is_addressee(&self, to: Option<&str>) -> bool {
        to.is_none_or(|it| it == self.address || self.seeds.contains(it))
            || !self.has(Guard::Identity)
    }

    /// Returns whether an operator has written the server's id beside its address. That confirms a move, and each
    /// configuration may name another address for the same server, for example a gateway.
    pub(super) fn assigns_address(&self) -> bool {
        self.mode == Mode::FixedIds
    }
}
