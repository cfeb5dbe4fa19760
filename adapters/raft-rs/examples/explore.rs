//! Explores raft-rs in this process: `explore '{"terms":2,"commands":0}' --pre-vote`.

use clap::Parser;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> Result<(), serde_json::Error> {
    let bounds = serde_json::from_str(&std::env::args().nth(1).unwrap_or_default())?;
    let raft = raft_rs_driver::RaftRs::parse_from(std::env::args().skip(1));
    println!("{:#?}", raft_driver::check(&raft, &bounds));
    Ok(())
}
