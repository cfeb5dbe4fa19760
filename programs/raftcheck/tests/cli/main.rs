//! `raftcheck` as its users see it: verdicts, exit codes, and the messages about wrong input.

mod baselines;
#[cfg(unix)]
mod cell_searches;
mod checkpoints;
mod configurations;
mod drivers;
mod except;
mod files;
#[cfg(unix)]
mod hunt;
#[cfg(unix)]
mod init;
mod invariants;
mod keep;
mod liveness;

mod obligations;
mod options;
mod output;
#[cfg(unix)]
mod pipes;
#[cfg(unix)]
mod python;
mod readme;
mod saved_files;
mod scenarios;
mod shards;
#[cfg(unix)]
mod signals;
mod step_through;
mod support;
#[cfg(unix)]
mod tla;
mod traces;
mod verdicts;
