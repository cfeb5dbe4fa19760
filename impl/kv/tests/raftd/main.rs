//! Tests with real `raftd` processes on loopback: kills, damaged files and invalid input.

mod browsers;
mod clients;
mod cluster;
mod configuration;
mod connections;
mod disks;
mod exposition;
mod failures;
mod findings;
mod garbage;
mod kills;
mod member_changes;
mod members;
mod metrics;
mod moves;
mod outcomes;
mod programs;
mod raw;
mod released;
mod restores;
mod starts;
mod tls;
