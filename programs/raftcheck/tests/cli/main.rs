//! `raftcheck` as its users see it: verdicts, exit codes, and the messages about wrong input.

mod baselines;
#[cfg(target_os = "linux")]
mod checkpoints;
mod configurations;
mod drivers;
mod explore;
mod files;
#[cfg(target_os = "linux")]
mod hunt;
#[cfg(target_os = "linux")]
mod init;
mod invariants;
mod keep;
mod kubernetes;
mod obligations;
mod options;
mod output;
#[cfg(target_os = "linux")]
mod pipes;
#[cfg(target_os = "linux")]
mod processes;
mod python;
mod readme;
mod saved_files;
mod scenarios;
mod shards;
#[cfg(target_os = "linux")]
mod signals;
mod support;
#[cfg(unix)]
mod tla;
mod traces;
mod verdicts;
