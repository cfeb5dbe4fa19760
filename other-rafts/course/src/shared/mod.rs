//! The types and helpers that several layers use.
//!
//! | file | content |
//! | --- | --- |
//! | `options`, `stage` | the options of a check, the stages of the Raft lab, and a solution's features |
//! | `deadline` | time limits and interrupts |
//! | `damage` | the failures that a service can observe |
//! | `exit_cause` | classifies a process's exit as a failure of the solution or of the harness |
//! | `verdict`, `part` | verdicts, and the results of the key/value lab and of TinyKV |
//! | `error` | the errors that prevent a check |
//! | `wrap` | line wrapping |

pub(crate) mod damage;
pub(crate) mod deadline;
pub(crate) mod error;
pub(crate) mod exit_cause;
pub(crate) mod options;
pub(crate) mod part;
pub(crate) mod stage;
pub(crate) mod verdict;
pub(crate) mod wrap;
