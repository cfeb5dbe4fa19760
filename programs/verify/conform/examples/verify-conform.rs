//! The last stage of `cargo verify FILE --conform`. It is `raftgate conform`, without the build of the other commands.

use std::process::ExitCode;

use clap::Parser;
use raft_view::exit_code::Exit;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[derive(Parser)]
struct Program {
    #[command(flatten)]
    args: raft_verify_conform::Args,
}

fn main() -> ExitCode {
    let Program { args } = Program::parse();
    // The message of a panic is on stderr already.
    let exit = std::panic::catch_unwind(|| raft_verify_conform::run(&args));
    ExitCode::from(exit.unwrap_or(Exit::Internal).code())
}
