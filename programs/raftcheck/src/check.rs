//! `raftcheck check`: explores configurations and reports the verdict.

use std::path::Path;
use std::time::Duration;

use raft_checker::any_network::{Hosts, Scale};
use raft_checker::bounded_network::stateright;
use raft_checker::check::{Options, Strategy, check, check_at_scale};
use raft_checker::config::{BoundedConfig, Catalog, Tier};
use raft_checker::control::StopReason;
use raft_cli::options::shell_word;
use raft_cli::text;
use raft_view::exit_code::Exit;
use raft_view::verdict::{Network, Report, Verdict};

use crate::args::{CheckArgs, StrategyArg};
use crate::baseline_comparison::Comparison;
use crate::checkpoints_and_hosts::{ReachedLimit, scale};
use crate::counterexample::{self, Traces};
use crate::failure::{Failure, refuse_without_effect};
use crate::growth_limit::GrowthLimit;
use crate::mpi_job::Job;
use crate::table;
use crate::verdict::Total;
use crate::watch::Watch;

/// The time limit of random runs, if the user gives none.
const SIMULATION_TIME: Duration = Duration::from_secs(10);

pub(crate) fn run(folder: Option<&Path>, args: &CheckArgs) -> Result<Exit, Failure> {
    let mut search = args.search.clone();
    if args.strategy == Some(StrategyArg::Simulation) {
        search.time_limit.get_or_insert(SIMULATION_TIME);
    }
    let job = if args.scale.hosts.is_some() { None } else { Job::join()? };
    for (option, path) in [("--baseline", &args.baseline), ("--transitions", &args.transitions)] {
        refuse_without_effect(job.is_some() && path.is_some(), option, "under mpirun")?;
    }
    let hosts = job.as_ref().map(|job| job.hosts.clone());
    let exit = run_watched(folder, args, hosts, &mut Watch::new(&search))?;
    if let Some(job) = job {
        job.leave();
    }
    Ok(exit)
}

/// Does what [`run`] does, with the limits of a watch. Of the processes of a job, only the first reports.
pub(crate) fn run_watched(
    folder: Option<&Path>,
    args: &CheckArgs,
    of_job: Option<Hosts>,
    watch: &mut Watch<'_>,
) -> Result<Exit, Failure> {
    let is_alone = of_job.is_none();
    let is_silent = of_job.as_ref().is_some_and(|hosts| hosts.place().0 > 0);
    let is_simulation = args.strategy == Some(StrategyArg::Simulation);
    let useless_seed = args.seed.is_some() && !is_simulation;
    refuse_without_effect(useless_seed, "--seed", "without --strategy simulation")?;
    let configs = Catalog::open(folder)?.choose(&args.names, args.tier.map(Tier::from))?;
    let network = args.network.map(Network::from);
    let is_any = |config: &BoundedConfig| network.unwrap_or(config.network) == Network::Any;
    let useless_strategy = args.strategy.is_some() && configs.iter().all(is_any);
    refuse_without_effect(useless_strategy, "--strategy", "without --network bounded")?;
    let scale = scale(&args.scale, of_job, &configs, network)?;
    let reached_limit = match &scale {
        Some(Scale { checkpoints, hosts, .. }) => {
            ReachedLimit::open(checkpoints.as_ref(), hosts.as_ref(), &args.search)?
        }
        None => None,
    };
    let (threads, symmetry) = (args.search.threads.number(), !args.no_symmetry);
    let options = Options { strategy: strategy(args), threads, symmetry, network };
    if is_silent {
        let report =
            explore(&configs[0], &configs[0].name, options, (scale.as_ref(), None), watch)?;
        reached_limit.map_or(Ok(()), |limit| limit.note(&report))?;
        return Ok(Total::new(&[report], &configs, &[]).exit());
    }
    let mut comparison = Comparison::open(args)?;
    refuse_without_effect(is_simulation && comparison.is_some(), "--baseline", "with random runs")?;
    let (mut out, json, junit) = args.junit.open_with(&args.json)?;
    let traces = Traces::open(args.traces.as_deref())?;

    let mut reports = Vec::new();
    let mut not_kept = None;
    for config in &configs {
        // The others of a job wait for this process. It tells them of an interrupt in the first round.
        if is_alone && watch.is_interrupted() {
            break;
        }
        let place = format!("{} ({} of {})", config.name, reports.len() + 1, configs.len());
        if let Err(error) = config.check_script() {
            writeln!(out, "SKIPPED a line: {error}");
        }
        watch.growth_limit =
            growth_limit(args, config).filter(|_| folder.is_none() && scale.is_none());
        let mut report =
            explore(config, &place, options, (scale.as_ref(), comparison.as_mut()), watch)?;
        let kept = traces.store(&mut report);
        let noted = reached_limit.as_ref().map_or(Ok(()), |limit| limit.note(&report));
        not_kept = not_kept.or(kept.and(noted).err());
        reports.push(report);
    }
    let changes = comparison.as_ref().map_or(&[][..], Comparison::changes);
    let total = Total::new(&reports, &configs, changes);
    let written = json.write(&total.json()).and(junit.write(&total.suite()));
    let listed = comparison.as_ref().map_or(Ok(()), Comparison::write);
    out.print(&table::results(&reports, options.strategy));
    let is_first = args.scale.process.unwrap_or_default() == 0;
    if is_first {
        counterexample::print(&mut out, &reports, &traces, &|name| by_name(folder, args, name));
    } else if total.exit() == Exit::Violated {
        writeln!(out, "\nProcess 0 shows the run.");
    }
    out.print(&total.show(options.symmetry));
    if let Some(comparison) = comparison.as_ref().filter(|_| total.verdict() == Verdict::Holds) {
        out.print(&comparison.show());
    }
    written?;
    listed?;
    out.finish()?;
    not_kept.map_or_else(|| Ok(total.exit()), Err)
}

/// Explores one configuration: at scale, or with a comparison, or plainly.
fn explore(
    config: &BoundedConfig,
    place: &str,
    options: Options,
    how: (Option<&Scale>, Option<&mut Comparison>),
    watch: &mut Watch<'_>,
) -> Result<Report, Failure> {
    let mut report = match how {
        (Some(scale), _) => {
            let (report, peak_bytes) =
                watch.run(place, |it| check_at_scale(config, options, scale, it));
            Report { peak_bytes, ..report? }
        }
        (None, None) => {
            let (report, peak_bytes) = watch.run(place, |it| check(config, options, it));
            Report { peak_bytes, ..report }
        }
        (None, Some(comparison)) => comparison.explore(config, place, options, watch),
    };
    if let Some(limit) = watch.growth_limit
        && report.incomplete_because == Some(StopReason::MemoryLimit.sentence())
    {
        report.incomplete_because = Some(limit.sentence());
    }
    Ok(report)
}

/// Returns the limit of a built-in configuration that is explored as for its baseline, unless the user sets limits.
fn growth_limit(args: &CheckArgs, config: &BoundedConfig) -> Option<GrowthLimit> {
    let is_built_in = args.names.is_empty() || args.names.contains(&config.name);
    let is_as_usual = args.network.is_none() && args.strategy.is_none() && !args.no_symmetry;
    let has_limits = args.search.time_limit.is_some() || args.search.memory_limit.is_some();
    GrowthLimit::of(&config.name).filter(|_| is_built_in && is_as_usual && !has_limits)
}

/// Returns the arguments that make another command find the configuration of that name.
fn by_name(folder: Option<&Path>, args: &CheckArgs, name: &str) -> String {
    let is_file = |path: &&String| text::name(Path::new(path)) == name;
    let config = shell_word(args.names.iter().find(is_file).map_or(name, String::as_str));
    match folder {
        Some(folder) => format!("{config} --configs {}", shell_word(&folder.to_string_lossy())),
        None => config,
    }
}

fn strategy(args: &CheckArgs) -> Strategy {
    match args.strategy.unwrap_or_default() {
        StrategyArg::Level => Strategy::Level,
        StrategyArg::Bfs => Strategy::Stateright(stateright::Strategy::Bfs),
        StrategyArg::Dfs => Strategy::Stateright(stateright::Strategy::Dfs),
        StrategyArg::Simulation => {
            let seed = args.seed.unwrap_or_default();
            Strategy::Stateright(stateright::Strategy::Simulation { seed })
        }
    }
}
