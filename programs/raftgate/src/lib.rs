//! `raftgate`: checks the production node against the model, and logs of real clusters against the
//! rules.

#![deny(clippy::print_stdout, clippy::print_stderr)]

mod chaos;
mod compare;
mod course_suite;
mod failure;
mod files;
mod log;
mod model;
mod mutate;
mod parallel_runs;
mod repository;
mod run;
mod simulate;
mod validate;

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use raft_view::exit_code::Exit;

use failure::Failure;

/// Servers start here a thousand times a second, and each allocates its own buffers. With the
/// system's allocator, `conform` takes a quarter longer.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Runs the pre-merge checks, and tests the production server and real cluster logs against the model.
#[derive(Parser)]
#[command(name = "raftgate", version, max_term_width = 100)]
struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    Run(run::Args),
    Merge(run::MergeArgs),
    Mutate(mutate::Args),
    Model(model::Args),
    Conform(raft_verify_conform::Args),
    Simulate(simulate::Args),
    Validate(validate::Args),
    Log(log::Args),
    CourseSuite(course_suite::Args),
    Compare(compare::Args),
    Chaos(chaos::Args),
}

/// Runs the program with the arguments of this process. It is all that this library offers.
pub fn main() -> ExitCode {
    // `chaos` starts this program as its servers. That is no command for users.
    if let [_, command, argument] = &std::env::args_os().collect::<Vec<_>>()[..]
        && command == raft_chaos::SERVICE_COMMAND
    {
        return raft_chaos::service_main(&argument.to_string_lossy());
    }
    let args = raft_cli::options::parse::<Args>();
    let exit = match std::panic::catch_unwind(|| run(&args)) {
        Ok(Ok(exit)) => exit,
        Ok(Err(failure)) => {
            failure.print();
            Exit::Usage
        }
        // The message of the panic is on stderr already.
        Err(_) => Exit::Internal,
    };
    ExitCode::from(exit.code())
}

fn run(args: &Args) -> Result<Exit, Failure> {
    match &args.command {
        Command::Run(args) => run::run(args),
        Command::Merge(args) => run::merge(args),
        Command::Mutate(args) => mutate::run(args),
        Command::Model(args) => model::run(args),
        Command::Conform(args) => Ok(raft_verify_conform::run(args)),
        Command::Simulate(args) => simulate::run(args),
        Command::Validate(args) => validate::run(args),
        Command::Log(args) => log::run(args),
        Command::CourseSuite(args) => course_suite::run(args),
        Command::Compare(args) => compare::run(args),
        Command::Chaos(args) => chaos::run(args),
    }
}
