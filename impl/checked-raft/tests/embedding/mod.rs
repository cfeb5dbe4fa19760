//! A service within another program: with its context, on its streams, and under its operators.

mod addresses;
mod backups;
mod context;
mod discovery;
mod disk_faults;
mod divergence;
#[path = "../../examples/sqlite/main.rs"]
#[expect(dead_code, reason = "the tests call `run`, and not `main`")]
mod example;
mod feed;
mod guide;
mod import;
mod neighbours;
mod pipes;
mod poison;
pub(crate) mod process;
mod retired_servers;
mod slow_servers;
mod split_brain;
mod sqlite;
mod streams;
mod two_recoveries;
