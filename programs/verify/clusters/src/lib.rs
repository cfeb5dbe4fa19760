//! The second stage of `cargo verify`: it model-checks clusters of raft-core, compares the results with the baseline
//! (the last accepted results), and prints the verdict. The first stage, `raft-verify`, checks the transitions of a
//! single server and then starts this program. To keep the build short, this crate depends on none of the code that
//! tests other Raft implementations or the production server.
//!
//! # The life of a run
//!
//! `cargo verify figure-3` takes the shortest path through the code. `command` dispatches to `figure_3`, which passes
//! one configuration to raft-checker's `check`, and prints the report with `findings` and `ending`.
//!
//! `cargo verify FILE` goes to `own_configs`, which does the same for the user's configurations.
//!
//! `cargo verify` without arguments does the following, in `command`:
//!
//! 1. If the first stage found a wrong step, `harm` searches for a run in which it does harm. Finding one ends the run.
//! 2. `keep` replays the regression corpus of saved counterexamples.
//! 3. `baseline_comparison` model-checks each configuration, and compares the results and the outputs of the steps with
//!    `specs/baseline.toml`. Meanwhile `watch` shows progress and enforces the limits.
//! 4. `counterexample` saves and prints any violation.
//! 5. `verdict` combines the reports into one verdict and an exit code, and `ending` puts them into words.
//!
//! # The other modules
//!
//! | purpose | modules |
//! | --- | --- |
//! | updating the baseline and the generated files | `bless`, `regenerate` |
//! | observing behaviour, and showing how it has changed | `explored`, `baseline_changes`, `step_changes`, `blessed_core` |
//! | limiting and scheduling searches | `growth_limit`, `fair_runs`, `memory`, `side_by_side` |
//! | saving runs | `stored_runs` |
//! | formatting results and errors | `scope`, `table`, `queries`, `liveness`, `error` |
//!
//! The modules are public only so that `raftcheck` can use them. They are hidden from the documentation because they
//! are not a stable API.

#![deny(clippy::print_stdout, clippy::print_stderr)]

mod baseline_changes;
#[doc(hidden)]
pub mod baseline_comparison;
#[doc(hidden)]
pub mod bless;
mod blessed_core;
mod cases;
#[doc(hidden)]
pub mod command;
#[doc(hidden)]
pub mod counterexample;
#[doc(hidden)]
pub mod ending;
#[doc(hidden)]
pub mod error;
mod explored;
mod fair_runs;
mod figure_3;
#[doc(hidden)]
pub mod findings;
#[doc(hidden)]
pub mod growth_limit;
#[doc(hidden)]
pub mod harm;
#[doc(hidden)]
pub mod keep;
#[doc(hidden)]
pub mod liveness;
#[doc(hidden)]
pub mod memory;
mod own_configs;
#[doc(hidden)]
pub mod queries;
mod regenerate;
mod scope;
#[doc(hidden)]
pub mod side_by_side;
mod step_changes;
#[doc(hidden)]
pub mod stored_runs;
#[doc(hidden)]
pub mod table;
#[doc(hidden)]
pub mod verdict;
#[doc(hidden)]
pub mod watch;
