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

mod absence;
mod board;
mod capabilities;
mod check;
mod clock;
mod cluster;
mod conventions;
mod finding;
mod follow;
mod host_moves;
mod hosts;
mod hunt;
mod hunter;
mod incident;
mod judge;
mod late_job;
mod lender;
mod long_run;
mod long_runs;
mod mishaps;
mod mix;
mod moves;
mod network;
mod options;
mod overlap;
mod pairs;
mod path;
mod protocol;
mod reach;
mod reaction;
mod recovery;
mod report;
mod script;
mod script_text;
mod searches;
mod shapes;
mod show;
mod situations;
mod step;
mod survey;
mod tally;
mod walk;

pub use board::Listener;
pub use capabilities::Feature;
pub use check::{Breach, Check, Harm};
pub use finding::Finding;
pub use hunt::{Error, hunt, hunt_with, replay};
pub use network::Disorder;
pub use options::{Method, Options};
pub use reach::Reach;
pub use report::{Replay, Report};
pub use script::{Script, ScriptError};
pub use searches::{End, Search};
pub use tally::Tally;
