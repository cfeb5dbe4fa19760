//! Searches for a failing run, and shrinks it.
//!
//! | file | content |
//! | --- | --- |
//! | `random_runs` | random runs in the Go harness |
//! | `hunt` | coverage-guided fuzzing with [`raft_hunt`] |
//! | `exhaustive` | bounded exhaustive searches with [`raft_driver`] |
//! | `engines` | runs the fuzzer or a search until a deadline; also used for TinyKV |
//! | `script_of_run` | converts a run of the fuzzer or of a search into a script for the harness |
//! | `shrink_script` | minimizes a failing script |

pub(crate) mod engines;
pub(crate) mod exhaustive;
pub(crate) mod hunt;
pub(crate) mod random_runs;
pub(crate) mod script_of_run;
pub(crate) mod shrink_script;
