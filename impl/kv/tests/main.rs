//! The tests of raft-kv, as one program. `raftd` and `command_line` start the real programs.

mod backup;
mod client;
mod command;
mod command_line;
mod config;
mod forwarding;
mod production;
mod raftd;
mod routes;
mod store;
mod support;
