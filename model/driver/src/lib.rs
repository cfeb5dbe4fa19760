//! Explores any Raft that a small driver can run.

mod bounds;
mod driver;
mod in_process;
mod input;
mod output;
mod paper;
mod report;
mod run;
mod view;

pub use bounds::{ANY, Bounds, Members, Recovery};
pub use driver::{About, Answer, Connection, Driver, DriverError, Request, Start};
pub use in_process::{Raft, Server};
pub use input::Input;
pub use output::{Broken, Output, ReadAnswer, Sent};
pub use raft_checker::check::Verdict;
pub use raft_checker::properties::{Property, PropertySet};
pub use report::{Difference, Forgotten, Growth, Obstacle, Report};
pub use run::{Action, Run, RunStep, Stuck};
pub use view::{Call, Entry, Follower, Position, Role, View};
