//! The entry point of `cargo verify`. It checks the transitions of a single server, and only then invokes cargo to
//! build and run the model checker, so that the first verdict does not wait for the larger build.

use std::io;
use std::process::{Command, ExitCode};

use clap::Parser as _;
use raft_cli::cargo::cargo;
use raft_cli::clone;
use raft_cli::interrupt::Interrupt;
use raft_cli::output::{Output, complain};
use raft_core::Paper;
use raft_support::text_width::wrap;
use raft_view::exit_code::Exit;

use crate::args::{self, Args, OUTPUT_HASHES, WRONG_SLICE};
use crate::steps::{Options, Steps};
use crate::wrong_step;

/// The final message of `cargo verify bless`, which accepts the current behaviour as the new baseline, when a check
/// fails.
pub const NOT_BLESSED: &str = "\nNothing was accepted: `bless` needs every check to hold.\n";

pub fn main() -> ExitCode {
    let args = Args::parse();
    let code = match std::panic::catch_unwind(|| run(&args)) {
        Ok(Ok(code)) => code,
        Ok(Err(error)) => {
            complain(format_args!("error: cannot run cargo: {error}"));
            Exit::Usage.code()
        }
        // The panic hook has already printed the message to stderr.
        Err(_) => Exit::Internal.code(),
    };
    ExitCode::from(code)
}

/// Checks the transitions of a single server if the subcommand needs that. Then starts the second stage (the cluster
/// model checker), unless the first check ends the run. Returns the exit code.
fn run(args: &Args) -> io::Result<u8> {
    let mut second_stage = cargo();
    second_stage.args(["run", "--locked", "--example", "verify-clusters", "--manifest-path"]);
    second_stage.arg(clone::path("Cargo.toml")).arg("--").args(std::env::args_os().skip(1));
    let is_bless = matches!(args.command, Some(args::Command::Bless { .. }));
    if args.command.is_none() && args.names.is_empty() || is_bless {
        let steps =
            Steps::check(&Options::all(args.threads.number()), &Paper, &Interrupt::listen());
        let is_last = steps.exit() == Exit::Incomplete
            || ((args.quick || is_bless) && steps.failure().is_some());
        Output::stdout().print(&verdict(&steps, is_last, args.verbose));
        if is_last {
            Output::stdout().print(if is_bless { NOT_BLESSED } else { "" });
            return Ok(steps.exit().code());
        }
        second_stage.env(WRONG_SLICE, steps.wrong_slice().unwrap_or_default());
        second_stage.env(OUTPUT_HASHES, serde_json::to_string(&steps.output_hashes())?);
    }
    exec(second_stage)
}

/// Replaces this process with `command`, so that signals reach the command directly.
#[cfg(unix)]
pub fn exec(mut command: Command) -> io::Result<u8> {
    Err(std::os::unix::process::CommandExt::exec(&mut command))
}

#[cfg(not(unix))]
pub fn exec(mut command: Command) -> io::Result<u8> {
    let code = command.status()?.code().and_then(|it| u8::try_from(it).ok());
    Ok(code.unwrap_or(Exit::Internal.code()))
}

/// Formats the verdict on the single-server transitions. `is_last` says whether the run ends here.
fn verdict(steps: &Steps, is_last: bool, is_verbose: bool) -> String {
    let line = |text: &str| wrap(text, "") + "\n";
    match steps.failure() {
        Some(failure) if is_last => {
            let next = line("Run `cargo verify` to search for a run in which this step does harm.");
            let next = if failure.fault.stops_server() { String::new() } else { next };
            format!(
                "{}\n{next}{}",
                wrong_step::explain(failure, None, is_verbose),
                line(&steps.sentence())
            )
        }
        Some(failure) => wrong_step::explain(failure, None, is_verbose),
        None if is_last => line(&steps.sentence()),
        None if is_verbose => line(&format!("{}.", steps.enumerated())) + "\n" + &steps.row(),
        None => steps.row(),
    }
}
