//! `raftcheck check`: explores configurations and reports the verdict.

use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use itertools::Itertools as _;
use raft_checker::any_network::AllToAll;
use raft_checker::check::{Options, Report};
use raft_checker::cluster::server::Server;
use raft_checker::config::{BoundedConfig, Catalog, Strategy, Tier};
use raft_checker::evidence::baseline::Baseline;
use raft_checker::evidence::mutants::Mutant;
use raft_checker::search::transitions_file::Transitions;
use raft_cli::file::{Destination, FileError};
use raft_cli::options::shell_word;
use raft_support::quantity::counted;
use raft_support::text_width::wrap;
use raft_trace::Action;
use raft_verify_clusters::baseline_comparison::{Comparison, skip_layered};
use raft_verify_clusters::counterexample::Traces;
use raft_verify_clusters::ending::Ending;
use raft_verify_clusters::findings::{self, Findings};
use raft_verify_clusters::growth_limit::GrowthLimit;
use raft_verify_clusters::memory;
use raft_verify_clusters::stored_runs::store_runs;
use raft_verify_clusters::verdict::{self, Total};
use raft_verify_clusters::watch::Watch;
use raft_view::checklist::{Case, Skip};
use raft_view::exit_code::Exit;
use raft_view::verdict::{Network, Verdict};
use serde::Serialize;

use crate::action_coverage::{self, Coverage};
use crate::args::{CheckArgs, SearchArgs};
use crate::chosen_search::ChosenSearch;
use crate::failure::{Failure, refuse_without_effect};
use crate::mpi_job;
use crate::scale::{ReachedLimit, scale};
use crate::suite::Suite;
use crate::{chosen_configs, embedded_baseline, mutants, settings_as_flags, stopped_search};

/// The time limit of random runs, if the user gives none.
const SIMULATION_TIME: Duration = Duration::from_secs(30);

pub(crate) fn run(folder: Option<&Path>, args: &CheckArgs) -> Result<Exit, Failure> {
    let search = limits(args);
    let job = mpi_job::join()?;
    for (option, path) in [("--baseline", &args.baseline), ("--transitions", &args.transitions)] {
        refuse_without_effect(job.is_some() && path.is_some(), option, "under mpirun")?;
    }
    let processes = job.as_ref().map(|job| Arc::clone(&job.processes));
    let exit = run_watched(folder, args, processes, &mut Watch::new(&search), &|it| it.text())?;
    if let Some(job) = job {
        job.leave();
    }
    Ok(exit)
}

/// Returns the user's limits, with a default time limit for random runs.
fn limits(args: &CheckArgs) -> SearchArgs {
    let mut search = args.search.clone();
    if args.strategy == Some(Strategy::Simulation) {
        search.time_limit.get_or_insert(SIMULATION_TIME);
    }
    search
}

/// Does what [`run`] does, with the limits of a watch. Of the processes of a job, only the first reports.
/// `conclude` formats the ending, to which it may add the other parts of a command.
pub(crate) fn run_watched(
    folder: Option<&Path>,
    args: &CheckArgs,
    processes: Option<Arc<dyn AllToAll>>,
    watch: &mut Watch<'_>,
    conclude: &dyn Fn(Ending<'_>) -> String,
) -> Result<Exit, Failure> {
    let is_alone = processes.is_none();
    let is_silent = processes.as_ref().is_some_and(|it| it.place().0 > 0);
    let (catalog, registry) =
        (Catalog::open(folder)?.with_large_clusters(), raft_checker::evidence::mutants::all());
    let mut chosen = chosen_configs::choose(&catalog, args)?;
    let tier = args.tier.map(Tier::from).or(args.names.is_empty().then_some(Tier::Smoke));
    let tier = tier.filter(|_| args.transitions.is_some() && folder.is_none());
    let skipped = skip_layered(&mut chosen, &args.names, tier);
    let warnings = chosen.iter().map(|it| chosen_configs::check_script(it, args));
    let warnings = warnings.collect::<Result<Vec<_>, _>>()?;
    let mutant = args.own.mutant.as_ref().map(|id| mutants::find(&registry, id)).transpose()?;
    refuse_useless_options(args, &chosen)?;
    let scale = scale(&args.scale, processes, &chosen, args.network.map(Network::from))?;
    let built_in = if folder.is_none() { catalog.all() } else { &[] };
    let search = ChosenSearch { args, mutant, built_in, scale };
    search.refuse_useless_strategy(&chosen)?;
    let reached_limit = ReachedLimit::open(&search.scale, &args.search)?;
    if is_silent {
        let report = watch.check(&chosen[0].name, &chosen[0], &search.options(&chosen[0]))?;
        reached_limit.map_or(Ok(()), |limit| limit.note(&report.summary))?;
        return Ok(Total::new(&[report], &chosen, &[]).exit());
    }
    let mut comparison = comparison(args)?;
    let (mut out, json, junit) = args.junit.open_with(&args.json)?;
    let traces = Traces::open(args.traces.as_deref())?;
    chosen_configs::save(&chosen, args)?;
    if let Some(Case { name, message, .. }) = &skipped {
        writeln!(out, "{}", wrap(&format!("SKIPPED, because {message}: {name}."), ""));
    }

    let mut results = Results { mutant, shows_loop: chosen.len() == 1, ..Results::default() };
    results.skipped.extend(skipped);
    let (mut not_kept, not_written) = (None, OnceLock::new());
    let mut findings = Findings::new(&traces, mutant, args.verbose);
    for (config, warning) in chosen.iter().zip(warnings) {
        // The others of a job wait for this process. It tells them of an interrupt in the first round.
        if is_alone && watch.is_interrupted() {
            break;
        }
        let place = format!("{} ({} of {})", config.name, results.reports.len() + 1, chosen.len());
        for line in warning.iter().chain(&search.slower_engine(config)) {
            writeln!(out, "{line}");
        }
        let is_built_in = !args.has_overrides() && built_in.contains(config);
        let keep = |all: &[(&Server, Action)]| {
            let kept = args.explored.iter().try_for_each(|it| keep_transitions(it, config, all));
            kept.unwrap_or_else(|error| _ = not_written.set(error));
        };
        let on_all_transitions = args.explored.is_some().then_some(&keep as _);
        let options = Options { on_all_transitions, ..search.options(config) };
        watch.default_memory_limit = (!is_built_in).then(memory::default_limit);
        watch.growth_limit = growth_limit(args, config, &options).filter(|_| folder.is_none());
        let checked = match &mut comparison {
            Some(comparison) => comparison.explore(config, &place, &options, watch)?,
            None => watch.check(&place, config, &options)?,
        };
        let noted = reached_limit.as_ref().map_or(Ok(()), |limit| limit.note(&checked.summary));
        if !is_built_in
            || checked.asymmetry.is_some()
            || !checked.queries.is_empty()
            || !checked.idle_actions.is_empty()
        {
            results.describe(config, &checked);
        }
        let name = format!("{}: script", config.name);
        results.skipped.extend(warning.map(|why| Case::skipped(&name, Skip::NothingToCheck, &why)));
        not_kept = not_kept.or(results.add(checked, &traces).and(noted).err());
        findings.print_last(&mut out, &results.reports)?;
    }
    results.notes.extend(findings::notes_on_cells(&results.reports));
    let changes = comparison.as_ref().map_or(&[][..], Comparison::changes);
    let total = Total::new(&results.reports, &chosen, changes)
        .with_cases(std::mem::take(&mut results.skipped))
        .verbose(args.verbose);
    let coverage = results.reports.iter().filter_map(Coverage::of).collect();
    let written = json
        .write(&Json { total: total.json(), notes: &results.notes, coverage })
        .and(junit.write(&suite(&total)));
    let listed = comparison.as_ref().map_or(Ok(()), Comparison::write);
    findings.print_details(&mut out, &total, &results.notes);
    out.print(
        &results.warnings.iter().filter(|_| !args.verbose).map(|it| wrap(it, "") + "\n").join(""),
    );
    if args.coverage {
        out.print(&action_coverage::tables(&results.reports));
    }
    let compared = comparison.as_ref().filter(|_| total.verdict() == Verdict::Holds);
    out.print(&compared.map_or_default(Comparison::differences));
    let (rows, change) =
        (compared.map_or_default(Comparison::row), compared.and_then(Comparison::change));
    let next = next(args, chosen.len(), change.is_some());
    out.print(&conclude(Ending { mutant, rows, change, ..Ending::new(&total, &traces, &next) }));
    out.print(&stopped_search::advice(&results.reports, &chosen, &search));
    written?;
    listed?;
    not_written.into_inner().map_or(Ok(()), Err)?;
    out.finish()?;
    not_kept.map_or_else(|| Ok(total.exit()), Err)
}

/// Says what to do after a check of this many configurations without a violation.
fn next(args: &CheckArgs, configs: usize, has_changed: bool) -> String {
    let word = |path: &PathBuf| shell_word(&path.to_string_lossy());
    match (&args.baseline, &args.own.save) {
        (Some(path), _) if has_changed => {
            format!(
                "a refactoring changes nothing. If you meant this, accept it: raftcheck bless --baseline {}",
                word(path)
            )
        }
        (_, Some(path)) => {
            format!("the check is saved. To repeat it: raftcheck check {}", word(path))
        }
        _ if args.has_overrides() && configs == 1 => {
            "raise a bound, or add --save my.toml to keep this check as a file.".to_owned()
        }
        _ => "`raftcheck list` shows all configurations, and --verbose every property.".to_owned(),
    }
}

fn suite(total: &Total<'_>) -> Suite {
    let seconds = total.summaries().map(|report| report.seconds).sum();
    Suite { command: "check".to_owned(), seconds, checklist: total.checklist(), ..Suite::default() }
}

/// The JSON report.
#[derive(Serialize)]
struct Json<'a> {
    #[serde(flatten)]
    total: verdict::Json<'a>,
    notes: &'a [String],
    #[serde(skip_serializing_if = "Vec::is_empty")]
    coverage: Vec<Coverage<'a>>,
}

/// What the configurations have shown so far.
#[derive(Default)]
struct Results<'a> {
    mutant: Option<&'a Mutant>,
    reports: Vec<Report>,
    /// Whether to save and show the loop of a recovery that holds only with probability 1.
    shows_loop: bool,
    /// The bounds, the settings and the reductions of checks that the user has defined.
    notes: Vec<String>,
    /// The notes that limit the verdict, which are shown also without `--verbose`.
    warnings: Vec<String>,
    /// A case for each script and each configuration that the command has skipped.
    skipped: Vec<Case>,
}

impl Results<'_> {
    /// Says what the verdict on a configuration of the user is about.
    fn describe(&mut self, config: &BoundedConfig, checked: &Report) {
        let config = BoundedConfig { network: checked.summary.network, ..config.clone() };
        let mut scope = findings::notes(&config, checked);
        scope.insert(1, settings_as_flags::sentence(&config));
        self.notes.extend(scope);
        let skipped = (checked.lines_skipped_by_mutant > 0).then(|| {
            let lines = counted(checked.lines_skipped_by_mutant as u64, "line");
            format!("SKIPPED {lines} of the script, which the mutant has made impossible.")
        });
        let idle = self.mutant.filter(|_| checked.is_mutant_idle);
        let warnings = skipped
            .into_iter()
            .chain(idle.map(|it| settings_as_flags::idle_mutant(it, &config)))
            .collect_vec();
        self.notes.extend(warnings.iter().cloned());
        self.warnings.extend(warnings);
    }

    /// Adds a result even if its runs cannot be stored.
    fn add(&mut self, mut report: Report, traces: &Traces) -> Result<(), Failure> {
        let stored = store_runs(&mut report, self.shows_loop, self.mutant, traces);
        self.reports.push(report);
        Ok(stored?)
    }
}

fn keep_transitions(
    folder: &Path,
    config: &BoundedConfig,
    all: &[(&Server, Action)],
) -> Result<(), FileError> {
    // If this fails, the file says why.
    let _ = std::fs::create_dir_all(folder);
    let path = Transitions::path(folder, config);
    Destination::new(&path, path.exists())?.write(&Transitions::encode(all))
}

/// Opens the files of --baseline and --transitions, if they are given.
fn comparison(args: &CheckArgs) -> Result<Option<Comparison>, Failure> {
    let CheckArgs { baseline, transitions, scale, .. } = args;
    if baseline.is_none() && transitions.is_none() {
        return Ok(None);
    }
    let option = if baseline.is_some() { "--baseline" } else { "--transitions" };
    let is_part = scale.resume.is_some() || scale.checkpoint.is_some();
    refuse_without_effect(is_part, option, "with checkpoints")?;
    refuse_without_effect(args.no_symmetry, option, "with --no-symmetry")?;
    let new = |path: &PathBuf| Destination::new(path, false);
    let read = |path: &PathBuf| Ok::<_, Failure>((path.clone(), Baseline::read(path)?));
    let (baseline, transitions) = (baseline.as_ref().map(read), transitions.as_ref().map(new));
    Ok(Some(Comparison::new(baseline.transpose()?, transitions.transpose()?)))
}

fn refuse_useless_options(args: &CheckArgs, configs: &[BoundedConfig]) -> Result<(), Failure> {
    let is_simulation = args.strategy == Some(Strategy::Simulation);
    refuse_without_effect(
        args.seed.is_some() && !is_simulation,
        "--seed",
        "without --strategy simulation",
    )?;
    let compares = args.baseline.is_some() || args.transitions.is_some();
    refuse_without_effect(is_simulation && compares, "--baseline", "with --strategy simulation")?;
    refuse_without_effect(
        is_simulation && args.coverage,
        "--coverage",
        "with --strategy simulation",
    )?;
    let network = args.network.map(Network::from);
    let is_any = |config: &BoundedConfig| network.unwrap_or(config.network) == Network::Any;
    let useless_strategy =
        matches!(args.strategy, Some(Strategy::Level | Strategy::Bfs | Strategy::Dfs))
            && configs.iter().all(is_any);
    refuse_without_effect(
        useless_strategy,
        "--strategy level, bfs or dfs",
        "without --network bounded",
    )
}

/// Returns the limit of a built-in configuration that is explored as for its baseline, unless the user sets limits.
fn growth_limit(
    args: &CheckArgs,
    config: &BoundedConfig,
    options: &Options<'_>,
) -> Option<GrowthLimit> {
    let is_built_in = args.names.is_empty() || args.names.contains(&config.name);
    let is_as_usual = args.network.is_none()
        && args.strategy.is_none()
        && matches!(options.strategy_for(config), Strategy::Exact | Strategy::Dfs)
        && options.scale.is_plain()
        && !args.no_symmetry
        && !args.has_overrides();
    let has_limits = args.search.time_limit.is_some() || args.search.memory_limit.is_some();
    embedded_baseline::growth_limit(&config.name)
        .filter(|_| is_built_in && is_as_usual && !has_limits)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_limit_overrides_the_default_of_a_simulation() {
        let mut args = CheckArgs { strategy: Some(Strategy::Simulation), ..CheckArgs::default() };
        assert_eq!(limits(&args).time_limit, Some(SIMULATION_TIME));
        args.search.time_limit = Some(Duration::from_millis(100));
        assert_eq!(limits(&args).time_limit, args.search.time_limit);
    }
}
