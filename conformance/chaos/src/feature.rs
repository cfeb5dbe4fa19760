//! What a run can exercise: the kinds of cluster, and the features, faults and procedures.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

/// A kind of cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Target {
    /// The key-value server.
    Raftd,
    /// A `Service` with an in-memory state and fixed ids.
    MemoryFixed,
    /// A `Service` with an on-disk state and discovery.
    DiskDiscovery,
    /// A `Service` with an in-memory state and discovery.
    MemoryDiscovery,
    /// A `Service` with an on-disk state and fixed ids.
    DiskFixed,
}

impl Target {
    /// Every target.
    pub const ALL: [Target; 5] = [
        Target::Raftd,
        Target::MemoryFixed,
        Target::DiskDiscovery,
        Target::MemoryDiscovery,
        Target::DiskFixed,
    ];

    pub(crate) fn is_service(self) -> bool {
        self != Target::Raftd
    }

    pub(crate) fn uses_discovery(self) -> bool {
        matches!(self, Target::MemoryDiscovery | Target::DiskDiscovery)
    }

    pub(crate) fn is_in_memory(self) -> bool {
        matches!(self, Target::MemoryFixed | Target::MemoryDiscovery)
    }
}

/// The part that a feature plays in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A setting or a kind of client, for the whole run.
    Setting,
    /// A fault that ends by itself. It has a round of its own, and also strikes during procedures.
    Fault,
    /// A procedure of the manual, with the fault that calls for it.
    Procedure,
    /// An operator error that the manual says is refused or harmless.
    OperatorError,
}

/// A set of features.
pub type Features = BTreeSet<Feature>;

macro_rules! features {
    ($($kind:ident { $($name:ident: $about:literal,)* })*) => {
        /// Something that a run can exercise or leave out.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        #[non_exhaustive]
        pub enum Feature {
            $($(#[doc = $about] $name,)*)*
        }

        impl Feature {
            /// Every feature.
            pub const ALL: &[Feature] = &[$($(Feature::$name,)*)*];

            /// Returns the part that the feature plays.
            pub fn kind(self) -> Kind {
                match self { $($(Feature::$name)|* => Kind::$kind,)* }
            }

            /// Returns what the report counts as one effect of the feature.
            pub fn effect(self) -> &'static str {
                match self { $($(Feature::$name => $about,)*)* }
            }
        }
    };
}

features! {
    Setting {
        IdempotencyKeys: "a repeated command got its first answer",
        Reads: "a read was answered",
        StreamedWrites: "a follower lost the leader's reply to a write that it had forwarded",
        Subscriptions: "a resumed subscription delivered commands",
        Backups: "a backup was written under load",
        Snapshots: "a server compacted its log",
        ConsistencyChecks: "all members compared their states",
        LargeState: "a value of several snapshot chunks was read back",
        Learner: "a learner caught up",
        TwoVersions: "the version gate rejected a command",
        Tls: "the CA and all certificates were rotated",
        Nat: "a cluster was healthy behind NAT or gateways",
        Proxies: "a proxy without a backend accepted a connection, and closed it",
        StrictDurability: "a server started with strict durability",
        RelativePaths: "a server changed its working directory",
        OwnDatabase: "a server opened a database beside its state directory",
    }
    Fault {
        Kill: "a server was killed",
        KillAll: "all servers were killed at once",
        CrashAtFsync: "a server or an offline procedure was killed at an fsync",
        Pause: "a server was paused",
        Partition: "connections were stalled, reset, silenced or misdirected",
        SlowDisk: "fsyncs were delayed",
        FailingDisk: "an fsync failed",
        FullDisk: "a server reported its disk as nearly full",
        NoDescriptors: "a server could not open a file",
    }
    Procedure {
        RollingRestart: "every server was drained, stopped and started",
        Transfer: "the leadership was transferred",
        SlowLink: "large commands and a snapshot crossed slow links",
        SlowClients: "a write got past uploads that trickle",
        ReplaceServer: "a member was added and another removed",
        ReplaceDisk: "an empty server took the place of a member",
        MoveServer: "a member got a new address",
        MoveAll: "all members got new addresses",
        Damage: "a damaged, emptied or deleted file was detected at startup",
        Scrub: "a running server repaired a file",
        SelfHealing: "a damaged server replaced itself",
        Divergence: "a diverged server was found",
        FullLog: "a full log was made writable again",
        Poison: "a cluster got past a poison command",
        Restore: "a backup was restored",
        Import: "a state was imported",
        Recover: "a cluster was recovered from one survivor",
        Salvage: "a damaged log was salvaged",
    }
    OperatorError {
        OverwriteData: "a command was refused at a directory that has data",
        RecoverBesideQuorum: "a recovery was refused while the cluster ran",
        StartRemoved: "a removed server ran again, without harm",
        StartCopy: "a copy of a directory was fenced",
        StartSuperseded: "the old members of a recovered cluster were fenced",
        ReuseId: "a wiped server ran with its old id, without harm",
        SalvageBesideQuorum: "a salvage was refused while the cluster ran",
        ReinitFounders: "replaced initial members ran empty, and formed no cluster",
        WipeMajority: "a wiped or restored majority was fenced, also behind NAT and gateways",
    }
}

impl Feature {
    /// Returns whether a target has this feature.
    pub fn applies_to(self, target: Target) -> bool {
        use Feature as F;
        match self {
            F::Subscriptions
            | F::TwoVersions
            | F::RelativePaths
            | F::FullLog
            | F::Poison
            | F::Import => target.is_service(),
            F::StreamedWrites | F::SlowClients => !target.is_service(),
            F::SelfHealing => target.uses_discovery(),
            F::OwnDatabase => target.is_service() && !target.is_in_memory(),
            F::Nat | F::ReuseId | F::ReinitFounders | F::WipeMajority => !target.uses_discovery(),
            _ => true,
        }
    }

    /// Returns whether the feature has a round of its own. Two settings have one: an upgrade, and a rotation.
    pub(crate) fn has_round(self) -> bool {
        self.kind() != Kind::Setting || matches!(self, Feature::TwoVersions | Feature::Tls)
    }
}

impl fmt::Display for Feature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}
