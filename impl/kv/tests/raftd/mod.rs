//! Tests with real `raftd` processes on loopback: kills, damaged files and invalid input.

mod alarms;
mod browsers;
mod clients;
mod configuration;
mod connections;
mod disks;
mod failures;
mod garbage;
mod member_changes;
mod members;
mod metrics;
mod moves;
mod outcomes;
mod programs;
mod released;
mod requests;
mod restores;
mod starts;
mod tls;
