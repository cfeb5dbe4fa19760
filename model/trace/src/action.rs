//! The actions that can happen in a cluster.

use std::collections::BTreeSet;

use raft_core::{
    Bytes, Config, Index, LeaderStability, Limits, Message, NodeId, ReadId, Variant, VariantInput,
};
use serde::{Deserialize, Serialize};

use crate::property_set::PropertySet;

/// What decides which actions are possible, what they do, and which properties they must keep.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Settings {
    /// How many servers there are; their ids are 1, 2, 3, ..
    pub servers: u64,
    /// How many of them do not belong to the cluster at first: those with the highest ids.
    #[serde(default, skip_serializing_if = "is_default")]
    pub spares: u64,
    /// The bounds on what one server sends and keeps.
    pub limits: Limits,
    /// The additions to Figure 2 that keep a working leader in office. A trace that says nothing of them
    /// has none.
    #[serde(default = "LeaderStability::off")]
    pub stability: LeaderStability,
    /// When writes become durable.
    pub disk: DiskMode,
    /// When committed entries are applied.
    pub apply: ApplyMode,
    /// The settings of a variant of Raft.
    #[serde(default, skip_serializing_if = "is_default")]
    pub variant: Variant,
    /// The properties that are not checked.
    #[serde(default, skip_serializing_if = "is_default")]
    pub except: PropertySet,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Settings {
    /// Returns the settings of a cluster as in Figure 2, with instant disks and state machines and the default limits.
    pub fn of_servers(servers: u64) -> Settings {
        Settings {
            servers,
            spares: 0,
            limits: Limits::default(),
            stability: LeaderStability::off(),
            disk: DiskMode::Atomic,
            apply: ApplyMode::AtOnce,
            variant: Variant::default(),
            except: PropertySet::default(),
        }
    }

    /// Returns the configuration of raft-core for one of the servers.
    #[inline]
    pub fn config(&self, id: NodeId) -> Config {
        let config = Config::new(id, self.founders(), self.limits, self.stability);
        Config { variant: self.variant.clone(), ..config }
    }

    /// Returns the settings of the variant that differ from their defaults, such as `commit_quorum = 2`.
    pub fn describe_variant(&self) -> String {
        let [own, default] = [&self.variant, &Variant::default()]
            .map(|it| serde_json::to_value(it).unwrap_or_default());
        let changed =
            own.as_object().into_iter().flatten().filter(|(key, it)| default[key] != **it);
        changed.map(|(key, value)| format!("{key} = {value}")).collect::<Vec<_>>().join(", ")
    }

    /// Returns the inputs that the variant adds.
    pub fn variant_inputs(&self) -> Vec<VariantInput> {
        self.variant.inputs(&(1..=self.servers).map(NodeId).collect::<Vec<_>>())
    }

    /// Returns the servers with which the cluster is founded.
    #[inline]
    pub fn founders(&self) -> BTreeSet<NodeId> {
        (1..=self.servers.saturating_sub(self.spares)).map(NodeId).collect()
    }
}

/// When writes become durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DiskMode {
    /// A step's write is durable when the step ends; crashes happen between steps.
    Atomic,
    /// Writes queue up; any prefix of them may become durable, and a crash loses the others.
    Queued,
}

/// When committed entries are applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ApplyMode {
    /// In the step that commits them; the state machine is volatile and snapshots take no time.
    AtOnce,
    /// One entry an action, beside everything else; a crash loses any suffix of what the state
    /// machine has applied, and storing a snapshot takes time.
    Separate,
}

/// A message on the network.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Envelope {
    /// The sender.
    pub from: NodeId,
    /// The receiver.
    pub to: NodeId,
    /// The message itself.
    pub message: Message,
}

/// One step of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Action {
    /// A server's election timer runs out.
    ElectionTimeout {
        /// The server.
        server: NodeId,
    },
    /// A leader's heartbeat timer runs out.
    Heartbeat {
        /// The leader.
        server: NodeId,
    },
    /// A follower has heard nothing from its leader for the minimum election timeout.
    LeaderSilent {
        /// The follower.
        server: NodeId,
    },
    /// A leader checks whether a majority has answered since the last check.
    CheckQuorum {
        /// The leader.
        server: NodeId,
    },
    /// An operator asks a leader to transfer leadership.
    TransferLeadership {
        /// The leader.
        server: NodeId,
        /// The server that should lead.
        to: NodeId,
    },
    /// A leader gives up a transfer that has taken too long.
    EndTransfer {
        /// The leader.
        server: NodeId,
    },
    /// An operator asks a leader to replace the members of the cluster.
    ChangeMembers {
        /// The leader.
        server: NodeId,
        /// The servers that should vote.
        voters: BTreeSet<NodeId>,
        /// The servers that should receive the log, and neither vote nor count.
        learners: BTreeSet<NodeId>,
    },
    /// A client asks a server to append a command.
    Propose {
        /// The server.
        server: NodeId,
        /// The command.
        command: Bytes,
    },
    /// A client asks a server for a linearizable read.
    Read {
        /// The server.
        server: NodeId,
        /// The id of the read, unique in the trace.
        id: ReadId,
    },
    /// A message arrives.
    Deliver(Envelope),
    /// The network loses a message.
    Drop(Envelope),
    /// The network repeats a message.
    Duplicate(Envelope),
    /// The oldest of a server's waiting writes become durable.
    Sync {
        /// The server.
        server: NodeId,
        /// The number of these writes; at least 1.
        writes: usize,
    },
    /// A server's state machine does its oldest task.
    Apply {
        /// The server.
        server: NodeId,
    },
    /// A server stops.
    Crash {
        /// The server.
        server: NodeId,
        /// The number of its waiting writes, oldest first, that still reached the disk.
        writes_kept: usize,
        /// The last entry whose effect its state machine still has after the crash.
        applied_kept: Index,
    },
    /// A stopped server starts again.
    Restart {
        /// The server.
        server: NodeId,
    },
    /// A server begins to store a snapshot of its state machine as it is now.
    StartSnapshot {
        /// The server.
        server: NodeId,
    },
    /// A server has stored the snapshot that it began.
    FinishSnapshot {
        /// The server.
        server: NodeId,
    },
    /// A server gets an input that a variant of Raft adds.
    Variant {
        /// The server.
        server: NodeId,
        /// The input.
        input: VariantInput,
    },
}

impl Action {
    /// Returns the server whose state the action may change; none for an action of the network
    /// alone.
    #[inline]
    pub fn server(&self) -> Option<NodeId> {
        match self {
            Action::ElectionTimeout { server }
            | Action::Heartbeat { server }
            | Action::LeaderSilent { server }
            | Action::CheckQuorum { server }
            | Action::TransferLeadership { server, .. }
            | Action::EndTransfer { server }
            | Action::ChangeMembers { server, .. }
            | Action::Propose { server, .. }
            | Action::Read { server, .. }
            | Action::Sync { server, .. }
            | Action::Apply { server }
            | Action::Crash { server, .. }
            | Action::Restart { server }
            | Action::StartSnapshot { server }
            | Action::FinishSnapshot { server }
            | Action::Variant { server, .. } => Some(*server),
            Action::Deliver(envelope) => Some(envelope.to),
            Action::Drop(_) | Action::Duplicate(_) => None,
        }
    }
}
