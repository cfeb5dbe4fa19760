//! Runs a built solution in the Go harness, and records each step.
//!
//! | file | content |
//! | --- | --- |
//! | `harness` | the entry point: probes the solution, replays scripts, and runs Go's race detector |
//! | `process` | a harness process and its JSON lines protocol; also used for the key/value lab |
//! | `script` | the input: the steps of a run |
//! | `record` | the output: each step's messages and resulting server state |
//! | `change` | the source location of a statement that changed a field |

pub(crate) mod change;
pub(crate) mod harness;
pub(crate) mod process;
pub(crate) mod record;
pub(crate) mod script;
