//! The tests of the library, as one program. The tests of `raftcheck` are in `cli`.

use mimalloc::MiMalloc;

/// The allocator of `raftcheck`. Searches spend much of their time in it.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

mod any_network;
mod auxiliary;
mod baseline;
mod captive_leader;
mod catalog;
mod checks;
mod claims;
mod controls;
mod corpus;
mod counts;
mod coverage;
mod decisive_answers;
mod every_role;
mod fair_runs;
mod features;
mod graphs;
mod invariants;
mod kill_matrix;
mod layered;
mod layers;
mod multiplication;
mod node_log;
mod pictures;
mod progress;
mod questions;
mod reached;
mod readme;
mod renaming;
mod samples;
mod scenarios;
mod server_ids;
mod stateright_model;
mod steps;
mod variants;
