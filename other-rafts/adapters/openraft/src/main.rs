//! The driver as a program, for `raftcheck check --driver`.

use clap::Parser;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::io::Result<()> {
    raft_driver::serve(&openraft_driver::Openraft::parse())
}
