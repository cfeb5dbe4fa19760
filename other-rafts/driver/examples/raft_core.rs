//! Raft-core behind a pipe, or the mutant of it that the argument names:
//!
//! ```console
//! $ cargo build --release --example raft_core
//! $ raftcheck check --driver "target/release/examples/raft_core EL-04"
//! ```

use std::error::Error;

use raft_checker::config::Catalog;
use raft_driver::RaftCore;

fn main() -> Result<(), Box<dyn Error>> {
    let settings = Catalog::embedded()?.find("replication-3")?.settings;
    let raft = match std::env::args().nth(1) {
        None => RaftCore::new(&settings, raft_core::Paper),
        Some(id) => {
            let mutant =
                raft_checker::evidence::mutants::all().into_iter().find(|mutant| mutant.id == id);
            RaftCore::new(&settings, mutant.ok_or("`raftcheck mutants --list` has no such mutant")?)
        }
    };
    Ok(raft_driver::serve(&raft)?)
}
