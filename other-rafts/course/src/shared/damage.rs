//! What can go wrong in a run, as a service on top of Raft sees it. The harness in `go/` decides that.

use serde::{Deserialize, Serialize};

/// A violation that a service can see. In JSON and in reports, it has the name of the property that it breaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Damage {
    #[serde(rename = "election-safety")]
    TwoLeaders,
    #[serde(rename = "state-machine-safety")]
    DifferentCommands,
    #[serde(rename = "applied-in-order")]
    AppliedOutOfOrder,
    #[serde(rename = "start-keeps-promise")]
    WrongResultOfStart,
    #[serde(rename = "snapshot-is-prefix")]
    WrongSnapshot,
    #[serde(rename = "snapshot-only-advances")]
    SnapshotGoesBack,
    #[serde(rename = "can-recover")]
    NoRecovery,
    #[serde(rename = "comes-to-rest")]
    Deadlock,
    /// The process ends with this one.
    #[serde(rename = "no-busy-loop")]
    BusyLoop,
    #[serde(rename = "no-panic")]
    Panic,
    /// No damage: a server waits for its paused service, or floods the network.
    #[serde(rename = "abandoned")]
    Abandoned,
    /// No damage, and no verdict: the harness or its virtual time has failed.
    #[serde(rename = "harness")]
    HarnessFailed,
}

/// The end of a run that breaks a property.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Failure {
    #[serde(rename = "property")]
    pub(crate) damage: Damage,
    pub(crate) text: String,
}

impl Failure {
    pub(crate) fn of_harness(text: String) -> Failure {
        Failure { damage: Damage::HarnessFailed, text }
    }
}

/// Returns the name that serde gives to a variant without fields.
pub(crate) fn name(variant: impl Serialize) -> String {
    serde_json::json!(variant).as_str().unwrap_or_default().to_owned()
}
