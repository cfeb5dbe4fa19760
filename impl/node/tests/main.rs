//! The tests of raft-node, as one program. They need no other process.

mod embedded;
mod layout;
mod panics;
mod startup;
mod support;
mod threads;
