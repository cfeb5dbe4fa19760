//! Explains a failing run of the Raft lab, and confirms it with a Go test on the unchanged solution.
//!
//! | file | content |
//! | --- | --- |
//! | `counterexample` | the entry point: records the run, explains it, and runs its test |
//! | `observer` | translates the recorded steps into the server states that the obligations refer to |
//! | `cause` | finds the first step that violates an obligation |
//! | `look_at` | fault localization: the source locations that the report points to |
//! | `stall` | describes a cluster that does not recover |
//! | `run_table` | formats the run as a table and as a log |
//! | `test_file` | generates the Go test |

pub(crate) mod cause;
pub(crate) mod counterexample;
mod look_at;
mod observer;
mod run_table;
mod stall;
pub(crate) mod test_file;
