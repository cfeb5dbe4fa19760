//! `raftgate chaos`: runs real clusters under load, faults and an operator's procedures.

mod report;
mod runner;
mod setup;
mod shrink;

use std::fmt::Display;
use std::path::PathBuf;
use std::time::Duration;

use itertools::Itertools as _;
use raft_chaos::{Feature, Features, Plan, Target};
use raft_cli::json::JsonArgs;
use raft_cli::options::{did_you_mean, duration, similar};
use raft_cli::output::Output;
use raft_view::exit_code::Exit;

use crate::failure::Failure;
use runner::Runner;

/// Test real clusters under load, faults and operator procedures, in the style of Jepsen.
///
/// Each run starts a Service or raftd on loopback, with a random subset of the features. Two runs have every feature of a
/// target, so ten cover all targets. Needs Linux and a C compiler.
///
/// Exit codes: 0 passed; 1 a property is violated; 2 wrong usage; 5 a feature never had an effect; 6 incomplete.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// Seed of the first run [default: random]
    #[arg(long)]
    seed: Option<u32>,
    /// Number of runs.
    #[arg(long, default_value_t = 6, value_parser = clap::value_parser!(u16).range(1..))]
    runs: u16,
    /// Number of clusters at a time. Five suit two cores.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u8).range(1..))]
    jobs: u8,
    /// Kinds of cluster, separated by commas [default: all]
    #[arg(long, value_name = "TARGETS", value_delimiter = ',', value_parser = |it: &str| named(it, &Target::ALL))]
    target: Vec<Target>,
    /// Use exactly these features in every run.
    #[arg(long, value_name = "FEATURES", num_args = 0..=1, value_delimiter = ',', value_parser = |it: &str| named(it, Feature::ALL))]
    only: Option<Vec<Feature>>,
    /// Leave these features out.
    #[arg(long, value_name = "FEATURES", value_delimiter = ',', value_parser = |it: &str| named(it, Feature::ALL))]
    without: Vec<Feature>,
    /// Finish all runs after a violation.
    #[arg(long)]
    keep_going: bool,
    /// Time to search for the fewest features that the first violation needs.
    #[arg(long, value_name = "TIME", default_value = "60s", value_parser = duration)]
    shrink: Duration,
    /// Directory for the runs' files. Only those of failed runs are kept [default: the temporary directory]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Directory with raftd and raftctl [default: that of raftgate, where they are built if needed]
    #[arg(long, value_name = "DIR")]
    programs: Option<PathBuf>,
    /// List the targets and features.
    #[arg(long, exclusive = true)]
    list: bool,
    #[command(flatten)]
    json: JsonArgs,
}

fn named<T: Copy + Display>(name: &str, all: &[T]) -> Result<T, String> {
    let names = all.iter().map(ToString::to_string).collect_vec();
    names.iter().position(|it| it == name).map(|at| all[at]).ok_or_else(|| {
        did_you_mean(
            &similar(name, names.iter().map(String::as_str)),
            "`raftgate chaos --list` shows all names",
        )
    })
}

impl Args {
    fn plans(&self, seed: u64) -> Result<Vec<Plan>, Failure> {
        let mut features: Features =
            self.only.as_deref().unwrap_or(Feature::ALL).iter().copied().collect();
        features.retain(|it| !self.without.contains(it));
        let mut targets =
            if self.target.is_empty() { Target::ALL.into() } else { self.target.clone() };
        let is_exact = self.only.is_some();
        targets.retain(|target| !is_exact || features.iter().all(|it| it.applies_to(*target)));
        if targets.is_empty() {
            return Err(Failure::input(
                "no selected target has all of these features",
                "`raftgate chaos --list` shows the targets of each",
            ));
        }
        let seeds = (seed..).step_by(if is_exact { 1 } else { 2 });
        let whole =
            seeds.zip(targets.iter().cycle()).map(|(seed, it)| Plan::new(seed, *it, &features));
        Ok(whole
            .flat_map(|it| if is_exact { vec![it] } else { it.split().into() })
            .take(self.runs.into())
            .collect())
    }
}

pub(crate) fn run(args: &Args) -> Result<Exit, Failure> {
    if args.list {
        let mut out = Output::stdout();
        out.print(&report::list());
        return Ok(out.finish().map(|()| Exit::Fine)?);
    }
    let seed = args.seed.unwrap_or_else(rand::random).into();
    let plans = args.plans(seed)?;
    let programs = setup::prepare(&plans, args.programs.as_deref())?;
    let (mut out, json) = args.json.open()?;
    let runner = Runner::new(
        programs,
        args.out.clone().unwrap_or_else(std::env::temp_dir),
        args.jobs.into(),
    )?;
    out.print(&report::header());
    let mut runs = runner.run_all(&plans, args.keep_going, |it| out.print(&report::row(it)))?;
    if report::verdict(&runs) == Exit::Vacuous {
        // Timing can rob a single round of its effect. A run of its own repeats that round many times.
        let idle = report::idle_features(&runs);
        let again = idle.iter().zip(seed + plans.len() as u64..).filter_map(|(feature, seed)| {
            let target = plans.iter().find(|it| it.features.contains(feature))?.target;
            Some(Plan::new(seed, target, &[*feature].into()))
        });
        runs.extend(
            runner
                .run_all(&again.collect_vec(), args.keep_going, |it| out.print(&report::row(it)))?,
        );
    }
    out.print(&report::summary(&runs));
    let failed = runs.iter().find(|it| it.violation().is_some());
    let smallest =
        failed.map(|it| shrink::fewest_features(&runner, it, args.shrink)).transpose()?.flatten();
    out.print(&report::conclusion(&runs, smallest.as_ref()));
    let exit = report::verdict(&runs);
    json.write(&serde_json::json!({ "exit": exit.code(), "seed": seed, "runs": runs, "smallest": smallest }))?;
    out.finish()?;
    Ok(exit)
}
