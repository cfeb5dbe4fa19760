//! The paths and names of earlier releases. Programs that use them keep compiling.

use std::time::Duration;

use raft_core::NodeId;

use crate::decisions::node_stepper::NodeStepper;
use crate::decisions::replica::Replica;
use crate::interface::handle::NodeHandle;
use log_store::{LogStore, LogStoreError};
use peer_message::PeerMessage;
use replica_effect::{IdleWorkers, MemberChangeId, ReplicaEffect};

pub use crate::decisions::replica::{effect as replica_effect, timers};
pub use crate::interface::pending_requests;
pub use crate::messages::server_health::ServerHealth as Condition;
pub use crate::messages::{peer_message, wire};
pub use crate::net::snapshot_transfer;
pub use crate::storage::{directory, log_store, snapshot_store};
pub use crate::types::Alarm as Finding;

#[doc(hidden)]
pub mod start {
    pub use crate::runtime::startup::{
        Started, Startup, check_identity, create, open_files, start,
    };
    pub use crate::storage::{ACKNOWLEDGED_FILE as WITNESS_FILE, LOG_FILES, SNAPSHOT_DIRECTORY};
}

#[doc(hidden)]
#[deprecated(note = "its name is `node_stepper`")]
pub mod shell {
    pub use crate::decisions::node_stepper::{
        Answer, NodeStepper as Shell, Observe, ProposalId, Queues, Task,
    };
}

#[doc(hidden)]
#[deprecated(note = "its name is `replica::effect`")]
pub mod orders {
    pub use crate::decisions::replica::effect::{
        IdleWorkers as Free, MemberChangeId, ReaderId, ReplicaEffect as Order, TransferId,
    };
}

#[doc(hidden)]
impl Replica {
    #[deprecated(note = "its name is `stepper`")]
    pub fn shell(&self) -> &NodeStepper {
        self.stepper()
    }

    #[deprecated(note = "its name is `receive`")]
    pub fn hear(&mut self, now: Duration, from: NodeId, message: PeerMessage) {
        self.receive(now, from, message);
    }

    #[deprecated(note = "its name is `effects`")]
    pub fn orders(&mut self, now: Duration, idle: IdleWorkers) -> Vec<ReplicaEffect> {
        self.effects(now, idle)
    }

    pub fn condition(&self, now: Duration) -> Condition {
        self.health(now)
    }

    pub fn note_condition(&mut self, now: Duration, from: NodeId, condition: Condition) {
        self.note_health(now, from, condition);
    }

    pub fn retain_asked_changes(&mut self, wanted: impl FnMut(MemberChangeId) -> bool) {
        self.retain_queued_changes(wanted);
    }
}

#[doc(hidden)]
impl NodeHandle {
    pub fn findings(&self) -> Vec<(NodeId, Finding)> {
        self.alarms()
    }
}

#[doc(hidden)]
impl LogStore {
    pub fn tidy(&mut self) -> Result<bool, LogStoreError> {
        self.reclaim_space()
    }
}
