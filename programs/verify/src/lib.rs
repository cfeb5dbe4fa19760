//! The first stage of `cargo verify`: it checks each step (one transition of one raft-core server) against the
//! conditions that the safety proof assumes, and against conditions that require the server to make progress. This
//! crate does not depend on the model checker, so after an edit its verdict arrives long before the model checker has
//! compiled. The second stage is `raft-verify-clusters`.
//!
//! # The life of a run
//!
//! 1. The alias starts `raft-verify-launcher`, which finds the root of the clone and starts this program.
//!    `command` parses the command line, which `args` defines. `figure-3` and `keep` go straight to the second stage.
//! 2. `steps` calls raft-steps to enumerate the states and inputs of one server, and turns the results into a verdict.
//! 3. If a step is faulty, `wrong_step` explains it, and `--quick` and `bless` stop here. `moved_step` adds the details
//!    for a step that fails only with large numbers.
//! 4. Otherwise `command` replaces this process with `cargo run --example verify-clusters`, which model-checks
//!    clusters. Environment variables tell it where a faulty step was found, and the hashes of all steps' outputs.
//!
//! # The other modules
//!
//! These decide whether the final summary may claim that the Lean proof covers the current code.
//!
//! | module | purpose |
//! | --- | --- |
//! | `proof_record` | records the source hashes for which the proof and the differential tests last passed |
//! | `thresholds`, `tokens` | find numeric thresholds in raft-core that differential testing might never cross |
//! | `claims` | says whether the proof covers this code |
//!
//! The modules are public only so that `raftcheck` and `raftgate` can use them. They are hidden from the documentation
//! because they are not a stable API.

#![deny(clippy::print_stdout, clippy::print_stderr)]

#[doc(hidden)]
pub mod args;
#[doc(hidden)]
pub mod claims;
#[doc(hidden)]
pub mod command;
mod moved_step;
#[doc(hidden)]
pub mod proof_record;
#[doc(hidden)]
pub mod steps;
#[doc(hidden)]
pub mod thresholds;
mod tokens;
#[doc(hidden)]
pub mod wrong_step;
