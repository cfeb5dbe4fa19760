//! Hunts for bugs in any Raft that a [driver](raft_driver) can run.
//!
//! The damage of a real bug often needs five servers or four terms, which no exhaustive search reaches. Its cause is
//! one wrong step, and shows early. So a hunt takes long random runs, holds each step to the obligations from which
//! Raft's safety follows, and goes on from a wrong step to its damage. Call [`hunt()`]; `docs/hunt.md` is the manual.
//!
//! | layer | modules |
//! | --- | --- |
//! | real servers and their network | `clock`, `path`, `network`, `reaction`, `tally`, `hosts` |
//! | what a step breaks | `protocol`, `check`, `judge` |
//! | one run | `script_text`, `script`, `conventions`, `step`, `cluster`, `follow`, `capabilities`, `recovery`, `survey` |
//! | long runs | `mix`, `shapes`, `situations`, `pairs`, `mishaps`, `walk`, `host_moves`, `moves`, `absence`, `overlap`, `late_job`, `reach`, `long_run`, `long_runs` |
//! | findings | `incident`, `finding`, `board` |
//! | the hunt | `options`, `hunter`, `lender`, `searches`, `hunt`, `report`, `show` |

mod breach;
mod cluster;
mod coverage;
mod fuzzer;
mod generator;
mod liveness_oracle;
mod report;
mod safety_oracle;
mod script;
mod shrink;
mod target;

pub use breach::{Breach, Check, Harm};
pub use cluster::capabilities::Feature;
pub use cluster::network::Disorder;
pub use coverage::reach::Reach;
pub use fuzzer::options::{Method, Options};
pub use fuzzer::replay::{Error, replay};
pub use fuzzer::shared_state::Listener;
pub use fuzzer::{hunt, hunt_with};
pub use report::{End, Replay, Report, Search};
pub use script::{Script, ScriptError};
pub use shrink::finding::Finding;
pub use target::tally::Tally;
