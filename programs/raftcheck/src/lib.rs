//! `raftcheck`: explores bounded Raft clusters exhaustively and says whether the paper's properties
//! hold.

#![deny(clippy::print_stdout, clippy::print_stderr)]

mod action_coverage;
mod args;
mod ask;
mod bench;
mod bless;
mod check;
mod check_driver;
mod chosen_configs;
mod chosen_search;
mod columns;
mod coverage;
mod drawing;
mod embedded_baseline;
mod failure;
mod first_command;
mod graph;
mod hunt;
mod init;
mod judged_run;
mod junit;
mod known;
mod lab;
mod list;
mod measurement;
mod merge;
mod mpi_job;
mod mutants;
mod mutants_by_steps;
mod prove;
mod replay;
mod scale;
mod scripts;
mod search_cost;
mod settings_as_flags;
mod skeleton;
mod smaller_bounds;
mod statement;
mod stepper;
mod steps;
mod stopped_search;
mod suite;
mod table;
mod tla;
mod tla_args;
mod trace;

use std::process::ExitCode;

use raft_view::exit_code::Exit;

use args::{Args, Command};
use failure::{Failure, refuse_without_effect};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Runs the program with the arguments of this process. It is all that this library offers.
pub fn main() -> ExitCode {
    let args = raft_cli::options::parse::<Args>();
    let outcome = std::panic::catch_unwind(|| run(args));
    let exit = match outcome {
        Ok(Ok(exit)) => exit,
        Ok(Err(failure)) => {
            failure.print();
            failure.exit()
        }
        // The panic itself is on stderr already.
        Err(_) => Exit::Internal,
    };
    ExitCode::from(exit.code())
}

fn run(args: Args) -> Result<Exit, Failure> {
    let configs = args.configs.as_deref();
    let Some(command) = args.command else { return first_command::run(configs) };
    let is_of_lab = matches!(command, Command::Lab(_) | Command::Columns(_));
    let is_useless = is_of_lab && configs.is_some();
    refuse_without_effect(is_useless, "--configs", "on a lab solution or its log")?;
    match command {
        Command::Check(args) => match args.driver.pipe() {
            Some((command, pipe)) => check_driver::run(configs, &args, command, &pipe),
            None => check::run(configs, &args),
        },
        Command::Hunt(args) => {
            refuse_without_effect(configs.is_some(), "--configs", "on a hunt")?;
            hunt::run(&args)
        }
        Command::Init(args) => {
            refuse_without_effect(configs.is_some(), "--configs", "on `raftcheck init`")?;
            init::run(&args)
        }
        Command::Merge(args) => {
            refuse_without_effect(configs.is_some(), "--configs", "on `raftcheck merge`")?;
            merge::run(&args)
        }
        Command::Steps(args) => {
            refuse_without_effect(configs.is_some(), "--configs", "on single steps")?;
            steps::run(&args)
        }
        Command::Prove(args) => {
            refuse_without_effect(configs.is_some(), "--configs", "on the proof")?;
            prove::run(&args)
        }
        Command::Lab(args) => lab::run(&args),
        Command::Columns(args) => columns::run(&args),
        Command::Ask(args) => ask::run(configs, &args),
        Command::Bless(args) => bless::run(configs, &args),
        Command::Keep(args) => {
            refuse_without_effect(configs.is_some(), "--configs", "on a trace")?;
            Ok(raft_verify_clusters::keep::run(&args)?)
        }
        Command::List(args) => list::run(configs, &args),
        Command::Replay(args) => replay::run(configs, &args),
        Command::StepThrough(args) => stepper::run(configs, &args),
        Command::Mutants(args) if args.steps => mutants_by_steps::run(&args),
        Command::Mutants(args) => mutants::run(configs, &args),
        Command::Coverage(args) => coverage::run(configs, &args),
        Command::Trace(args) => trace::run(configs, &args),
        Command::Tla(args) => tla::run(configs, &args),
        Command::Graph(args) => graph::run(configs, &args),
        Command::Bench(args) => bench::run(configs, &args),
    }
}
