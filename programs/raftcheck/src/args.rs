//! The command line: the commands, and the top of the help. The options of the commands are in `args/`.

mod check;
mod driver;
mod hunt;
mod init;
mod lab;
mod obligations;
mod runs;
mod shards;
mod shared;
mod suite;

use std::fmt::Write as _;
use std::path::PathBuf;

use clap::{Parser, Subcommand};

use crate::tla_args::{GraphArgs, TlaArgs};
pub(crate) use check::{CheckArgs, ScaleArgs, StrategyArg};
pub(crate) use hunt::HuntArgs;
pub(crate) use init::{InitArgs, Language};
pub(crate) use lab::{ColumnsArgs, LabArgs};
pub(crate) use obligations::{ProveArgs, StepsArgs};
pub(crate) use runs::{AskArgs, ReplayArgs, StepThroughArgs, TraceArgs};
pub(crate) use shards::MergeArgs;
pub(crate) use shared::{DiagramArgs, SearchArgs};
pub(crate) use suite::{BenchArgs, BlessArgs, CoverageArgs, EngineArg, ListArgs, MutantArgs};

/// A model checker for Raft: explores every state of small clusters, and says whether the properties
/// of the paper hold. It checks raft-core, the transition functions that raftd runs, or your own Raft.
#[derive(Debug, Parser)]
#[command(name = "raftcheck", version, before_help = EXAMPLES, after_help = EXIT_CODES)]
#[command(help_template = help_template())]
pub(crate) struct Args {
    /// A folder with configurations [default: the built-in ones]
    #[arg(long, global = true, value_name = "DIR")]
    pub(crate) configs: Option<PathBuf>,

    #[command(subcommand)]
    pub(crate) command: Option<Command>,
}

const EXAMPLES: &str = "\
Examples:
  raftcheck                    Check raft-core: its steps, and small clusters
  raftcheck hunt ./my-driver   Find the bugs of your own Raft (docs/your-own-raft.md)
  raftcheck lab ~/6.5840       Check your solution of MIT's Raft lab

Pages such as docs/hunt.md are in the repository. `raftcheck init` writes those about your own Raft.";

const EXIT_CODES: &str = "\
Exit codes:
   0  everything holds
   1  a property or an obligation is broken, the proof fails, or an answer is not the expected one
   2  wrong usage, file or driver
   3  raft-core differs from the TLA+ specification
   4  something differs from the baseline
   5  a check is vacuous, a rule is not exercised, or a mutant survives
   6  incomplete or interrupted
  70  internal error
If several apply, the first of 70, 2, 1, 3, 6, 5, 4 counts.";

/// The commands, by what a user has come for.
const GROUPS: [(&str, &[&str]); 4] = [
    (
        "the checked Raft",
        &["check", "steps", "prove", "list", "ask", "trace", "step-through", "graph"],
    ),
    ("your own Raft", &["init", "hunt", "replay", "merge"]),
    ("your lab solution", &["lab", "columns"]),
    ("changes of raft-core and of the checker", &["mutants", "coverage", "bless", "tla", "bench"]),
];

/// Returns the layout of the help. Clap has no groups of commands, so their lines are a part of it.
fn help_template() -> String {
    let commands = Command::augment_subcommands(clap::Command::new("raftcheck"));
    let mut template = "{before-help}{about}\n\n{usage-heading} {usage}\n".to_owned();
    for (purpose, names) in GROUPS {
        let _ = writeln!(template, "\nCommands for {purpose}:");
        for command in names.iter().filter_map(|name| commands.find_subcommand(name)) {
            let about = command.get_about().unwrap_or_default();
            let _ = writeln!(template, "  {:14}{about}", command.get_name());
        }
    }
    template + "\nOptions:\n{options}{after-help}"
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Write a driver in Rust, Go, Python, Java or C, with a small Raft and a test
    Init(InitArgs),
    /// Find the bugs of your own Raft in a minute, by long runs and small searches
    Hunt(HuntArgs),
    /// Explore all states of small clusters: of raft-core, or with --driver of your Raft
    Check(Box<CheckArgs>),
    /// Hold every step of raft-core, up to a size, to the obligations that give Figure 3
    Steps(StepsArgs),
    /// Check the proof that raft-core's algorithm has Figure 3 at any size; needs Lean
    Prove(ProveArgs),
    /// Check solutions of the Raft and key/value labs of MIT's 6.5840 (6.824), or of TinyKV
    Lab(LabArgs),
    /// Join the results of the shards of a hunt, of steps or of a class
    Merge(MergeArgs),
    /// Show what a lab solution prints, with a column for each server
    Columns(ColumnsArgs),
    /// Replay a trace, and explain it
    Replay(ReplayArgs),
    /// Step through configurations, scenarios and traces by hand, in a browser
    #[command(alias = "explore")] // the name in earlier releases
    StepThrough(StepThroughArgs),
    /// Ask what can happen in a scenario: a cluster that starts with given logs
    Ask(AskArgs),
    /// Show a shortest run to a witness: a situation in which a property is at stake
    Trace(TraceArgs),
    /// List the configurations, with what their bounds leave out
    List(ListArgs),
    /// Mutation testing: put mistakes into Raft, and show what finds each
    Mutants(MutantArgs),
    /// Show which rules of Raft made a difference in the states of the baseline
    Coverage(CoverageArgs),
    /// Accept the present behaviour of raft-core as the baseline
    Bless(BlessArgs),
    /// Compare raft-core with its TLA+ specification; needs Java
    Tla(TlaArgs),
    /// Print the state graph of a small configuration, as DOT for Graphviz
    Graph(GraphArgs),
    /// Measure the search engines, side by side
    Bench(BenchArgs),
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    /// Returns what `raftcheck`, followed by these words, prints as its help.
    fn help(words: &str) -> String {
        let words = std::iter::once("raftcheck").chain(words.split(' '));
        let help = Args::try_parse_from(words).expect_err("help ends the parsing");
        assert_eq!(help.kind(), clap::error::ErrorKind::DisplayHelp);
        help.to_string()
    }

    #[test]
    fn the_command_line_is_sound() {
        Args::command().debug_assert();
    }

    #[test]
    fn the_help_has_each_command_once() {
        let help = help("--help");
        for command in Args::command().get_subcommands() {
            let name = command.get_name();
            assert_eq!(help.matches(&format!("\n  {name} ")).count(), 1, "{name} in\n{help}");
        }
    }

    #[test]
    fn the_help_fits_into_100_columns() {
        assert_eq!(help("--help").lines().find(|line| line.len() > 100), None);
    }

    #[test]
    fn the_help_begins_with_three_examples_that_parse() {
        for help in ["--help", "-h", "check --help", "check -h"].map(help) {
            let examples = help.strip_prefix("Examples:\n").expect("the examples come first");
            let examples = examples.lines().take_while(|line| !line.is_empty());
            // Two blanks separate a command from its explanation. A narrow terminal wraps the explanation.
            let commands: Vec<_> = examples
                .filter_map(|line| line.trim().split("  ").next())
                .filter(|command| command.starts_with("raftcheck"))
                .collect();
            assert_eq!(commands.len(), 3, "{help}");
            for command in commands {
                Args::try_parse_from(command.split(' ')).expect(command);
            }
        }
    }

    #[test]
    fn the_options_for_your_own_raft_come_before_those_for_configurations() {
        let help = help("check --help");
        let places = ["--driver <", "--servers <", "--time-limit <", "--tier <", "--checkpoint <"]
            .map(|option| help.find(option).expect(option));
        assert!(places.is_sorted(), "{help}");
    }

    #[test]
    fn explore_is_another_name_of_step_through() {
        for name in ["step-through", "explore"] {
            let command =
                Args::try_parse_from(["raftcheck", name, "figure-7"]).expect(name).command;
            let Some(Command::StepThrough(args)) = command else { panic!("{command:?}") };
            assert_eq!(args.config.as_deref(), Some("figure-7"));
        }
    }

    #[test]
    fn the_help_does_not_name_the_command_explore() {
        let help = help("--help");
        assert!(help.split(|it: char| !it.is_alphabetic()).all(|word| word != "explore"), "{help}");
    }
}
