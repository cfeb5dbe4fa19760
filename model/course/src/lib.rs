//! Checks a solution of the Raft lab of MIT's 6.5840 (formerly 6.824), and explains the run that breaks it.
//!
//! A copy of the solution is built with the harness in `go/`, which runs it in virtual time. Exhaustive searches by
//! [`raft_driver`] and random runs look for a violation. One rule decides what is reported: real servers, under
//! labrpc's rules, must do damage that a service can see. A search over any network only gives leads to that.

mod check;
pub mod columns;
mod deadline;
mod death;
mod error;
mod figure_2;
mod finding;
mod folder;
mod go;
mod harness;
mod head;
mod layout;
mod lead;
mod listing;
mod page;
mod report;
mod scene;
mod script;
mod search;
mod shorten;
mod sources;
mod stage;
mod story;
mod test_file;
mod text;
mod walks;
mod workshop;

pub use check::{Options, check};
pub use error::Error;
pub use finding::Finding;
pub use folder::{Solution, find};
pub use go::Go;
pub use page::{Outcome, page};
pub use report::{Report, StageReport, Verdict};
pub use stage::Stage;
