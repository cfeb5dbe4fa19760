//! The failures that a service on top of Raft can observe. The harness in `go/` detects them.

use serde::{Deserialize, Serialize};

/// A failure that a service can observe. JSON and reports show it by the name of the violated property.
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
    /// A goroutine loops without blocking. The harness process exits after it reports this.
    #[serde(rename = "no-busy-loop")]
    BusyLoop,
    #[serde(rename = "no-panic")]
    Panic,
    /// Not a failure: the run was abandoned because a server waits for its paused service, or floods the network.
    #[serde(rename = "abandoned")]
    Abandoned,
    /// Not a failure of the solution, and so no verdict: the harness or its virtual time has failed.
    #[serde(rename = "harness")]
    HarnessFailed,
}

/// The failure that ends a run, with its description.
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
