//! Explores any Raft that a small driver can run, and checks the properties of the paper's Figure 3.
//!
//! Implement [`Raft`] and [`Server`], or answer through a [`Pipe`] in any language, and call [`check()`].
//! `docs/your-own-raft.md` is the guide, and `specs/drivers.md` says what a result means.
//!
//! | layer | modules |
//! | --- | --- |
//! | what a driver says | `input`, `output`, `view`, `driver`, `in_process`, `pipe`, `serve`, `well_formed` |
//! | one server, learned from the driver | `pool`, `table`, `automaton`, `symmetry` |
//! | whether the table can be trusted | `audit`, `consistency`, `growth`, `relevance` |
//! | clusters on the table | `cluster`, `properties`, `history`, `membership`, `recovery`, `search`, `check` |
//! | results | `replay`, `run`, `verdict`, `report`, `trace` |

mod audit;
mod automaton;
mod bounds;
mod check;
mod checkpoint;
mod cluster;
mod consistency;
mod driver;
mod event;
mod growth;
mod history;
mod in_process;
mod input;
mod membership;
mod observation;
mod output;
mod paper;
mod pipe;
mod pool;
mod properties;
mod recoveries;
mod recovery;
mod reference;
mod relevance;
mod replay;
mod report;
mod run;
mod search;
mod serve;
mod show;
mod symmetry;
mod table;
mod trace;
mod verdict;
mod view;
mod well_formed;
mod wire;

pub use bounds::{ANY, Bounds, Members, Recovery};
pub use check::{CheckError, check, check_with};
pub use driver::{About, Answer, Connection, Driver, DriverError, Request, Start};
pub use in_process::{Raft, Server};
pub use input::Input;
pub use output::{Broken, Output, ReadAnswer, Sent};
pub use pipe::Pipe;
pub use properties::CHECKED;
pub use raft_checker::check::Verdict;
pub use raft_checker::properties::{Property, PropertySet};
pub use raft_explore::any_network::Checkpoints;
pub use raft_explore::control::Control;
pub use reference::{RaftCore, RaftCoreServer};
pub use replay::{ReplayError, replay};
pub use report::{Difference, Forgotten, Growth, Obstacle, Report};
pub use run::{Action, ReusedAnswer, Run, RunStep, Stuck};
pub use search::Options;
pub use serve::serve;
pub use show::Style;
pub use trace::{Trace, TraceError};
pub use view::{Call, Entry, Follower, Position, Role, View};
